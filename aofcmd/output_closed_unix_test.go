//go:build linux || darwin

package aofcmd

import (
	"testing"

	"github.com/aof2/aof"
)

// Who follows a stream in a pipe goes with the reader, also if nothing comes any more, and is in nobody's way until then.
func TestAFollowerEndsWithItsReader(t *testing.T) {
	t.Parallel()
	for _, mode := range [][]string{nil, {"--read-only"}, {"--read-only=false"}} {
		c := ten(t)
		p := c.start(append([]string{"cat", "orders", "-f", "--last", "1", "--cursor"}, mode...)...)
		if got := p.line(); got != "10" {
			t.Fatalf("got %q", got)
		}
		if len(mode) == 0 {
			c.okPipe("11\n", "append", "orders")
			if got := p.line(); got != "11" {
				t.Errorf("got %q", got)
			}
		}
		if err := p.out.Close(); err != nil {
			t.Fatal(err)
		}
		if r := p.end(); r.code != exitDone || r.stderr != "" {
			t.Errorf("%q: exit code %d, stderr %q", mode, r.code, r.stderr)
		}
		c.okPipe("12\n", "append", "orders")
	}
}

// A program that has the store open is followed without being asked whether it may be.
func TestAFollowerNeedsNoLock(t *testing.T) {
	t.Parallel()
	c := ten(t)
	c.writing(&aof.Options{HotFileSize: aof.MinHotFileSize}, func(*aof.Stream) {
		if r := c.run("cat", "orders", "-f", "--last", "1", "--limit", "1"); r.code != exitDone || r.stdout != "10\n" {
			t.Errorf("%+v", r)
		}
		c.fails(exitUnavailable, []string{"locked"}, "cat", "orders", "-f", "--read-only=false")
	})
}
