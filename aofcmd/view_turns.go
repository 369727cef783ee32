package aofcmd

import (
	"context"
	"runtime"

	"github.com/aof2/aof"
)

// viewTurns has an element for each verb of a token that is loading a view in the server. Loading verifies the open
// file, and takes a processor for tens of milliseconds without a pause. Half of the processors stay free for appends.
type viewTurns chan struct{}

func newViewTurns() viewTurns { return make(viewTurns, max(1, runtime.GOMAXPROCS(0)/2)) }

// inspect is aof.Inspect in its turn. With nil viewTurns, it does not wait.
func (v viewTurns) inspect(ctx context.Context, dir string, o *aof.Options) (*aof.View, error) {
	if v != nil {
		select {
		case v <- struct{}{}:
			defer func() { <-v }()
		case <-ctx.Done(): // Inspect returns the error
		}
	}
	return aof.Inspect(ctx, dir, o)
}
