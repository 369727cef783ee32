package aofcmd

import (
	"strings"
	"testing"

	"github.com/aof2/aof"
)

func TestAppendFinishesTheCutsThatItInherits(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	lines := strings.Repeat(strings.Repeat("and so on ", 100)+"\n", 8000)
	c.pipe(lines, "append", "s", "--hot-file-size", "1MiB", "--hot-only")
	waiting := func() int {
		v, err := aof.Inspect(t.Context(), c.dir, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		return v.Queues().Cut.Waiting
	}
	c.ok("seal", "--hot-only")
	before := waiting()
	c.okPipe("one more\n", "append", "s")
	if after := waiting(); before < 8 || after != 0 {
		t.Errorf("%d files waited to be cut, and %d still do", before, after)
	}
}
