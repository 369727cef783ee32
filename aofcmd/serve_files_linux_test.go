package aofcmd

import (
	"context"
	"net"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/aof2/aof/internal/conns"
)

// Many follow a server that may have few files open. The store has what it needs, and those who append get in, on the address and on the socket.
func TestFollowersLeaveFilesForAppends(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	like := c.command("serve", "--json", "--listen", "127.0.0.1:0")
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", `ulimit -n 100; exec "$0" "$@"`}, like.Args...)...)
	cmd.Env = like.Env
	s := c.serveBy(cmd)
	s.gives(http.StatusCreated, "POST", "/v1/streams/orders/records?create=true", "a")
	for name, dial := range map[string]func(ctx context.Context, network, address string) (net.Conn, error){
		"address": new(net.Dialer).DialContext,
		"socket":  func(ctx context.Context, _, _ string) (net.Conn, error) { return conns.DialSocket(ctx, c.dir) },
	} {
		transport := &http.Transport{DialContext: dial, ResponseHeaderTimeout: time.Minute}
		follow, refused := 0, 0
		for range 100 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+"/v1/streams/orders/records?follow=true", nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header = s.header.Clone()
			res, err := transport.RoundTrip(r)
			if err != nil {
				t.Fatalf("%s, behind %d who follow and %d who do not: %v", name, follow, refused, err)
			}
			defer res.Body.Close() // and so long each keeps its connection
			if res.StatusCode == http.StatusOK {
				follow++
			} else {
				refused++
			}
		}
		if refused == 0 {
			t.Errorf("%s: all may follow", name)
		}
	}
	s.gives(http.StatusCreated, "POST", "/v1/streams/orders/records", "b")
	c.okPipe("c\n", "append", "orders")
	c.ok("seal")
}
