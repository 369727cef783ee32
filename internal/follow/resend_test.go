package follow

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Lines that a stream had and lacks are sent again, by a follower that goes on and by its successor. Unless somebody
// deleted them.
func TestLinesAreSentAgainThatAStreamHasLost(t *testing.T) {
	many := ""
	for i := range 3000 {
		many += fmt.Sprintf("%d\nok\n", i/2)
	}
	for name, row := range map[string]struct {
		before, since string // of the copy, lines that are sent
		do            func(c *site, s *Follower, older string)
		want          string // without "next"
	}{
		"an older copy": {
			"1\n2\n", "3\n4\n", func(c *site, _ *Follower, older string) { c.put(older) }, "1\n2\n3\n4\n",
		},
		"restored": {
			"1\n2\n", "3\n4\n", func(c *site, _ *Follower, older string) { c.restored(older) }, "1\n2\n3\n4\n",
		},
		"others are ahead by now": {
			"1\n2\n", "3\n4\n",
			func(c *site, _ *Follower, older string) { c.put(older); c.append("web", "x\ny\nz\n") },
			"1\n2\nx\ny\nz\n3\n4\n",
		},
		"others are as far": {
			"1\n2\n", "3\n4\n",
			func(c *site, _ *Follower, older string) { c.put(older); c.append("web", "x\ny\n") },
			"1\n2\nx\ny\n3\n4\n",
		},
		"rotated since": {
			"1\n2\n", "3\n4\n", func(c *site, s *Follower, older string) { c.rotated(s); c.put(older) }, "1\n2\n3\n4\n",
		},
		"many that are alike": {
			many, many, func(c *site, _ *Follower, older string) { c.put(older) }, many + many,
		},
		"the stream is younger": {
			"", "3\n4\n", func(c *site, _ *Follower, older string) { c.restored(older) }, "3\n4\n",
		},
		"another store": {
			"1\n2\n", "3\n4\n", func(c *site, _ *Follower, _ string) { c.must(os.RemoveAll(c.dir)) }, "1\n2\n3\n4\n",
		},
		"deleted": {
			"1\n2\n", "3\n4\n", func(c *site, _ *Follower, _ string) { c.deleteStream() }, "",
		},
		"deleted, and begun by others": {"1\n2\n", "3\n4\n", func(c *site, _ *Follower, _ string) {
			c.deleteStream()
			c.append("web", "1\n2\n3\n4\n5\n")
		}, "1\n2\n3\n4\n5\n"},
	} {
		for _, successor := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", after a restart"}[successor], func(t *testing.T) {
				c := newSite(t)
				c.append("other", "")
				s := c.ofLog(c.file("web.log", ""))
				if row.before != "" {
					c.writes(s, row.before)
				}
				older := filepath.Join(t.TempDir(), "older")
				c.must(os.CopyFS(older, os.DirFS(c.dir)))
				for line := range strings.Lines(row.since) {
					if c.writes(s, line); row.since == many {
						c.writes(s, strings.TrimPrefix(many, line))
						break
					}
				}
				row.do(c, s, older)
				if successor {
					s.Close()
					s = c.ofLog(s.path)
				}
				defer func() { s.Close() }()
				c.writes(s, "next\n")
				c.writes(s, "and one more\n")
				if got := c.cat(); got != row.want+"next\nand one more\n" {
					t.Errorf("the stream holds %.200q, %d bytes of %d; it said %s", got, len(got), len(row.want), &c.said)
				}
			})
		}
	}
}

// rotated renames a log to which nobody writes any more.
func (c *site) rotated(s *Follower) {
	c.t.Helper()
	long := time.Now().Add(-time.Minute)
	c.must(os.Chtimes(s.path, long, long))
	c.must(os.Rename(s.path, s.path+".1"))
}

// What a loss of power leaves of the notes is nothing, or zeros. Then the stream tells how far the lines were sent.
func TestALostNoteIsFoundInTheStream(t *testing.T) {
	for name, row := range map[string]struct {
		left, others string
		want, said   string
	}{
		"empty":                 {"", "", "1\n2\n3\n4\n", "Resuming after the last line"},
		"zeros":                 {strings.Repeat("\x00", 4096), "", "1\n2\n3\n4\n", "Resuming after the last line"},
		"others wrote to it":    {"", "x\ny\n", "1\n2\n3\nx\ny\n4\n", "Resuming after the last line"},
		"behind an older note":  {"{\"stream\":\"web\"}\n\x00\x00", "", "1\n2\n3\n3\n4\n", ""},
		"nobody knows any more": {"", "forget", "x\n3\n4\n", "Sending the whole file"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSite(t)
			s := c.ofLog(c.file("web.log", ""))
			c.writes(s, "1\n2\n")
			c.rotated(s)
			c.writes(s, "3\n")
			s.Close()
			if row.others == "forget" {
				c.deleteStream()
				row.others = "x\n"
			}
			if row.others != "" {
				c.append("web", row.others)
			}
			c.must(os.WriteFile(statePath(s.path), []byte(row.left), 0o600))
			c.ofLog(s.path).Close() // before it has asked
			s = c.ofLog(s.path)
			defer s.Close()
			c.writes(s, "4\n")
			if got := c.cat(); got != row.want {
				t.Errorf("the stream holds %q, want %q; it said %s", got, row.want, &c.said)
			}
			c.wantText(c.said.String(), row.said)
		})
	}
}
