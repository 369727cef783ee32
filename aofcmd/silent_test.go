package aofcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
)

// Who asks which streams have gone silent is told with an exit code, so that a timer can ask. A name that selects nothing is no silence.
func TestSilentStreamsAreNamed(t *testing.T) {
	t.Parallel()
	everywhere(t, func(t *testing.T) *cli {
		c := newCLI(t)
		c.writing(&aof.Options{Now: func() time.Time { return time.Now().Add(-2 * time.Hour) }}, func(st *aof.Stream) {
			if _, err := st.Append(t.Context(), []byte("old")); err != nil {
				t.Error(err)
			}
		})
		c.okPipe("new\n", "append", "web1")
		c.ok("append", "web2")
		return c
	}, func(t *testing.T, c *cli) {
		r := c.run("ls", "--silent", "1h")
		if r.code != exitDamage || !strings.Contains(r.stdout, "\norders ") || strings.Contains(r.stdout, "web") || !strings.Contains(r.stderr, "nothing was appended to 1 stream for 1h or more") {
			t.Errorf("%+v", r)
		}
		for _, args := range [][]string{{"--silent", "3h"}, {"web*", "--silent", "1h"}, {"web1", "web2", "--silent", "1h"}} {
			if r := c.run(append([]string{"ls"}, args...)...); r.code != exitDone || r.stdout != "" {
				t.Errorf("ls %q: %+v", args, r)
			}
		}
		if r := c.run("ls", "web*", "--json"); r.code != exitDone || len(decode[lsReport](t, r.stdout).Streams) != 2 {
			t.Errorf("by a prefix: %+v", r)
		}
		for _, name := range []string{"web3", "wbe*"} {
			c.fails(exitNotFound, []string{"there is no stream", name}, "ls", "web1", name, "--silent", "1h")
		}
		c.fails(exitUsage, []string{"requires a duration"}, "ls", "--silent", "none")
	})
}
