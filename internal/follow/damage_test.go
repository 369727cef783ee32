package follow

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Where the stream is compared with the file, records that cannot be read are passed over and told once. The lines
// behind them are there once.
func TestAFollowedFileGoesOnBehindDamage(t *testing.T) {
	const begin, end = "line 0001\nline 0002\n", "line 0003\n"
	for name, row := range map[string]struct {
		lines string // that the older copy lacks
		harm  []string
		do    func(c *site, s *Follower) // before they are compared
		want  string                     // of them; what is at the end of the stream is sent again
	}{
		"one":       {numbered(10, 20), []string{"line 0015"}, nil, numbered(10, 14) + numbered(16, 20)},
		"the first": {numbered(10, 20), []string{"line 0010"}, nil, numbered(11, 20)},
		"several": {
			numbered(10, 20),
			[]string{"line 0012", "line 0013", "line 0018"},
			nil,
			numbered(10, 11) + numbered(14, 17) + numbered(19, 20),
		},
		"among alike": {"a\na\nharmed\na\na\nb\n", []string{"harmed"}, nil, "a\na\na\na\nb\n"},
		"of others": {
			numbered(10, 20),
			[]string{"of others"},
			func(c *site, _ *Follower) { c.append("web", "x\nof others\ny\n") },
			numbered(10, 20) + "x\ny\n",
		},
		"over a rotation": {
			numbered(10, 20),
			[]string{"line 0020", "line 0021"},
			func(c *site, s *Follower) { c.rotated(s); c.writes(s, numbered(21, 30)) },
			numbered(10, 19) + numbered(22, 30),
		},
		"at the end": {numbered(10, 20), []string{"line 0020"}, nil, numbered(10, 20)},
	} {
		t.Run(name, func(t *testing.T) {
			c := newSite(t)
			s := c.ofLog(c.file("web.log", ""))
			defer func() { s.Close() }()
			older, newer := filepath.Join(t.TempDir(), "older"), filepath.Join(t.TempDir(), "newer")
			c.writes(s, begin)
			c.must(os.CopyFS(older, os.DirFS(c.dir)))
			c.writes(s, row.lines)
			if row.do != nil {
				row.do(c, s)
			}
			c.must(os.CopyFS(newer, os.DirFS(c.dir)))
			c.put(older)
			c.writes(s, end)
			c.put(newer)
			for _, text := range row.harm {
				c.harm(text)
			}
			c.writes(s, "line 0004\n")
			if got, want := c.cat(), begin+row.want+end+"line 0004\n"; got != want {
				t.Errorf("the stream holds %q, want %q; it said %s", got, want, &c.said)
			}
			const note = "skipped unreadable records of stream web: seq"
			if said := c.said.String(); strings.Count(said, note) != len(row.harm) {
				t.Errorf("it said %s", said)
			}
		})
	}
}

// An append whose end nobody heard of is looked for among its records, of which some may be damaged by then.
func TestDamageInAnAppendThatIsInDoubt(t *testing.T) {
	c := newSite(t)
	log := c.file("web.log", numbered(1, 9))
	s := c.ofLog(log)
	_, err := s.Step(t.Context())
	c.must(err)
	s.Close() // before it notes that they have arrived
	c.harm("line 0004")
	s = c.ofLog(log)
	defer func() { s.Close() }()
	c.writes(s, numbered(10, 12))
	if got := c.cat(); got != numbered(1, 3)+numbered(5, 12) {
		t.Errorf("the stream holds %q; it said %s", got, &c.said)
	}
}

// A follower that has lost its state file knows its lines again by the records, although some of these are damaged.
func TestALostNoteIsFoundBehindDamage(t *testing.T) {
	c := newSite(t)
	s := c.ofLog(c.file("web.log", ""))
	c.writes(s, numbered(1, 9)+"alike\nalike\n"+numbered(10, 12))
	s.Close()
	c.harm("line 0003")
	c.harm("line 0011")
	c.must(os.WriteFile(statePath(s.path), nil, 0o600))
	s = c.ofLog(s.path)
	defer func() { s.Close() }()
	c.writes(s, "next\n")
	got := c.cat()
	if want := numbered(1, 2) + numbered(4, 9) + "alike\nalike\nline 0010\nline 0012\nnext\n"; got != want {
		t.Errorf("the stream holds %q, want %q; it said %s", got, want, &c.said)
	}
}
