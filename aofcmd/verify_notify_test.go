package aofcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A server tells of damage that a command has met beside it or from another machine, until one has read everything and met none.
func TestCommandsTellTheServerWhatTheyMet(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.serve("--hot-only", "--remote-admin")
	s.gives(201, "POST", "/v1/streams/orders/records?create=true", strings.Repeat("x", 3000))
	s.gives(200, "POST", "/v1/store/seal", "")
	files, err := filepath.Glob(filepath.Join(c.dir, "journal", "*.aof"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	flip := func() {
		f, err := os.OpenFile(files[0], os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, 5000); err != nil {
			t.Fatal(err)
		}
		b[0] ^= 1
		if _, err := f.WriteAt(b, 5000); err != nil {
			t.Fatal(err)
		}
	}
	isTold := func() bool { return strings.Contains(s.gives(200, "GET", "/v1/store", ""), `"kind":"damage"`) }
	for name, from := range map[string]*cli{"beside it": c, "from another machine": s.away()} {
		for _, verb := range []string{"verify", "cat orders", "cat *", "cat * --keep-going", "backup " + filepath.Join(t.TempDir(), "copy")} {
			if strings.HasPrefix(verb, "backup") && from != c {
				continue // which is made where the store is
			}
			flip()
			if r := from.run(strings.Fields(verb)...); r.code != exitDamage || !isTold() {
				t.Fatalf("%s, %s, damaged: %+v", verb, name, r)
			}
			flip()
			if r := from.run("verify"); r.code != 0 || isTold() {
				t.Errorf("%s, whole again: %+v", name, r)
			}
		}
	}
}
