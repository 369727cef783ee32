package aofcmd

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aof2/aof"
)

// A store that takes nothing because damage may hide records says so first, with the command that saves what is intact, and that does.
func TestWhatIsIntactInAStoreWithHiddenRecordsIsSaved(t *testing.T) {
	t.Parallel()
	for name, harm := range map[string]func(open hotFile) int{
		"a frame":       func(open hotFile) int { return open.ofKind(1)[1].off + 30 },
		"the beginning": func(hotFile) int { return 100 },
	} {
		t.Run(name, func(t *testing.T) {
			c := layered(t)
			open := c.takeApart(aof.FileOpen)
			c.garble(open.path, harm(open))
			want := map[string]string{}
			for _, stream := range []string{"orders", "other"} {
				want[stream] = c.run("cat", stream, "--keep-going").stdout
			}
			s := c.serve("--cold", "file://"+t.TempDir())
			if found := s.gives(200, "GET", "/v1/store", ""); !strings.Contains(found, `"findings":[{"kind":"read-only"`) || !strings.Contains(found, "copy the intact records to another disk with `aof backup DIR --all`") {
				t.Errorf("the page says %s", found)
			}
			for _, verb := range []string{"info", "upload", "append orders"} {
				if r := c.pipe("41\n", strings.Fields(verb)...); !strings.Contains(r.stderr, "`aof backup DIR`") {
					t.Errorf("%s says %s", verb, r.stderr)
				}
			}
			saved := filepath.Join(t.TempDir(), "saved")
			if r := c.run("backup", saved); r.code != exitDamage {
				t.Fatalf("%+v", r)
			}
			if name == "the beginning" {
				is, err := os.ReadFile(filepath.Join(saved, "unread-"+filepath.Base(open.path)))
				was, readErr := os.ReadFile(filepath.Join(c.dir, open.path))
				if err != nil || readErr != nil || !bytes.Equal(is, was) {
					t.Errorf("%s is not beside the backup: %v, %v", open.path, err, readErr)
				}
			}
			for stream, records := range want {
				if got := c.run("cat", stream, "--keep-going", "--dir", saved).stdout; got != records || len(records) < 50 {
					t.Errorf("of %s it has %d bytes of %d", stream, len(got), len(records))
				}
			}
		})
	}
}
