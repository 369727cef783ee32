package aofcmd

import (
	"testing"

	"github.com/aof2/aof"
)

func TestMendExitsWithZeroOnlyIfTheStoreAcceptsAppends(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.okPipe("one\ntwo\n", "append", "orders")
	backup, open := c.backedUp(), c.takeApart(aof.FileOpen)
	c.garble(open.path, 50)
	for _, args := range [][]string{{"mend"}, {"mend", backup}, {"mend", "--give-up", "--yes"}} {
		if r := c.run(args...); r.code == exitDone {
			t.Errorf("aof %q: %+v", args, r)
		}
	}
	c.flip(open.path, 50) // one changed byte is left
	c.wantFailure(c.run("verify"), exitDamage, "no record is damaged")
	c.ok2("mend", backup)
	c.ok("verify")
	c.okPipe("more\n", "append", "orders")
}
