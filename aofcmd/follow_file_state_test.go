package aofcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Somebody cleans up beside the log while it is followed.
func TestTheNotesOfAShipperAreRemoved(t *testing.T) {
	c := newCLI(t)
	s := c.ofLog(c.file("web.log", "1\n"))
	c.sends(s)
	c.must(os.Remove(s.state.path))
	c.writes(s, "2\n")
	s.die()
	s = c.ofLog(s.path)
	c.writes(s, "3\n")
	if got := c.ok("cat", "web"); got != "1\n2\n3\n" {
		t.Errorf("got %q", got)
	}
	if said := fmt.Sprint(s.err); said != "" {
		t.Errorf("it said %s", said)
	}
	c.must(os.Remove(s.state.path))
	c.must(os.WriteFile(s.state.path, nil, 0o600)) // as that of another shipper
	if err := s.keep(); !errors.Is(err, errShipped) {
		t.Errorf("got %v", err)
	}
}

// The notes go with the path of a log whose directory is replaced.
func TestTheDirectoryOfALogIsReplaced(t *testing.T) {
	needSignals(t) // and directories that can be renamed while files in them are open
	c := newCLI(t)
	dir := filepath.Join(t.TempDir(), "logs")
	c.must(os.Mkdir(dir, 0o700))
	s := c.ofLog(filepath.Join(dir, "web.log"))
	c.writes(s, "1\n")
	long := time.Now().Add(-time.Minute) // nobody writes to the old file any more
	c.must(errors.Join(os.Chtimes(s.path, long, long), os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700)))
	for c.writes(s, "2\n"); s.noted.Next < 3; {
		c.sends(s)
	}
	s.die()
	s = c.ofLog(s.path)
	defer s.die()
	c.writes(s, "3\n")
	if got := c.ok("cat", "web"); got != "1\n2\n3\n" {
		t.Errorf("got %q; it said %s", got, s.err)
	}
}
