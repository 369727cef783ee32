package aofhttp

import (
	"context"
	"math"
	"net"

	"github.com/aof2/aof/internal/conns"
)

// Listen is like net.Listen for TCP, but limits concurrent connections so that the store does not run out of file
// descriptors. Further connections wait.
func Listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return conns.Limit(l, math.MaxInt32), nil
}
