package aofcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/logfile"
)

// noted is what a shipper notes for its next run.
type noted struct {
	Stream string       `json:"stream"`
	Next   aof.Seq      `json:"next"` // the record that follows those of the lines that were read
	At     aof.Position `json:"at"`   // behind a record by which the stream is known, which has these lines by then
	Past   logfile.Past `json:"past"`
	Sends  *sending     `json:"sends,omitempty"` // the lines that follow, if they may have been appended since
	Lost   bool         `json:"lost,omitempty"`  // the notes were lost, and only the stream tells what was sent

	Place *logfile.Text `json:"place,omitempty"` // in a file that was written before there was a past
}

// sending is an append that nobody knows the end of yet.
type sending struct {
	Lines series       `json:"lines"`
	Free  bool         `json:"free,omitempty"` // records of others may be before it
	After logfile.Text `json:"after"`          // what was read of the file once it is done
}

// stateFile is the file with the notes. Each is a line of its own, and the last complete one counts. The older ones are for a stream that lacks the last records. The lock of the file
// keeps a second shipper from sending the same lines.
type stateFile struct {
	path string
	dir  *os.Root // which may belong to somebody else: nothing in it leads out of it
	name string   // in it
	f    *os.File
	size int64   // 0 if the next note begins the file anew
	kept int64   // of this, what it was begun with
	old  []noted // with which it is to be begun
}

// mostNotes is how much is added to the file before it is begun anew.
const mostNotes = 1 << 20

var errShipped = errors.New("another aof append --follow uses the same state file")

// dirOf opens the directory of a file, and returns what that is called there.
func dirOf(path string) (dir *os.Root, name string, err error) {
	place, err := fsys.Followed(path)
	if err != nil {
		return nil, "", err
	}
	dir, err = os.OpenRoot(filepath.Dir(place))
	return dir, filepath.Base(place), err
}

// findDir opens the directory again, which may have been removed and made anew.
func (s *stateFile) findDir() error {
	dir, name, err := dirOf(s.path)
	if err != nil {
		return err
	}
	_ = s.dir.Close()
	s.dir, s.name = dir, name
	return nil
}

// openState locks the file, and makes one if there is none.
func openState(path string) (s *stateFile, n noted, err error) {
	dir, name, err := dirOf(path)
	if err != nil {
		return nil, n, err
	}
	defer func() {
		if s == nil {
			_ = dir.Close()
		}
	}()
	_, missing := dir.Stat(name)
	for {
		f, err := dir.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, n, err
		}
		if err = lockFile(f); err == nil {
			mine, statErr := f.Stat()
			if info, err := dir.Stat(name); statErr == nil && err == nil && os.SameFile(info, mine) {
				s = &stateFile{path: path, dir: dir, name: name, f: f}
				n, err = s.last()
				n.Lost = n.Lost || n.Stream == "" && err == nil && missing == nil
				return s, n, err
			}
		}
		f.Close()
		if err != nil {
			return nil, n, err
		}
	}
}

// last reads the last complete note. What a crash left behind that is written over, and that may be zeros or nothing at all.
func (s *stateFile) last() (n noted, err error) {
	text, err := s.dir.ReadFile(s.name)
	text = bytes.TrimRight(text, "\x00")
	for len(text) > 0 && err == nil {
		begin := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
		n = noted{}
		if err = json.Unmarshal(text[begin:], &n); err == nil && text[len(text)-1] == '\n' {
			s.size = int64(len(text))
		}
		if err == nil || begin == 0 {
			break
		}
		text, err = text[:begin], nil
	}
	return n, err
}

// notes reads all notes, the oldest first.
func (s *stateFile) notes() (all []noted, err error) {
	text, err := io.ReadAll(io.NewSectionReader(s.f, 0, s.size)) // which somebody may have removed
	for line := range bytes.Lines(text) {
		var n noted
		if json.Unmarshal(line, &n) == nil { // or it is what a crash left
			all = append(all, n)
		}
	}
	return all, err
}

// sparse leaves out notes: the longer ago, the fewer are kept.
func sparse(all []noted) []noted {
	for i := len(all) - 2; i > 0; i-- {
		if before, next := all[i-1].Next, all[i+1].Next; next <= before || next-before <= all[len(all)-1].Next-next {
			all = slices.Delete(all, i, i+1)
		}
	}
	return all
}

// begin has the file begun anew with the next note, behind some others.
func (s *stateFile) begin(notes []noted) { s.size, s.old = 0, notes }

// removed reports whether somebody has removed the file, which is still open, or has put another directory in the place of its own. If there is another one by now, that belongs to another shipper.
func (s *stateFile) removed() (bool, error) {
	mine, err := s.f.Stat()
	if err != nil {
		return false, err
	}
	now, err := s.dir.Stat(s.name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return true, s.findDir()
	case err == nil && !os.SameFile(mine, now):
		return false, errShipped
	}
	if _, away := os.Stat(s.path); errors.Is(away, fs.ErrNotExist) { // the next run would not find it
		return s.findDir() == nil, err
	}
	return false, err
}

// write adds a note. It is durable before any lines are sent that it tells of.
func (s *stateFile) write(n *noted) error {
	removed, err := s.removed()
	if err != nil {
		return err
	}
	if removed || s.size > s.kept+mostNotes {
		notes, err := s.notes()
		if err != nil {
			return err
		}
		s.begin(sparse(notes))
	}
	var text bytes.Buffer
	enc := json.NewEncoder(&text)
	if s.size == 0 {
		for i := range s.old {
			if err := enc.Encode(&s.old[i]); err != nil {
				return err
			}
		}
	}
	if err := enc.Encode(n); err != nil {
		return err
	}
	if s.size == 0 {
		return s.replace(text.Bytes())
	}
	if _, err := s.f.WriteAt(text.Bytes(), s.size); err != nil {
		return err
	}
	if err := s.f.Sync(); err != nil {
		return err
	}
	s.size += int64(text.Len())
	return nil
}

// replace puts a file in the place of this one that is locked already.
func (s *stateFile) replace(text []byte) error {
	next := s.name + ".tmp"
	if err := s.dir.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a crash, or a link
		return err
	}
	f, err := s.dir.OpenFile(next, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), lockFile(f)); err == nil {
		f, err = renameOpen(s.dir, f, s.f, next, s.name)
	}
	if err != nil {
		f.Close()
		return err
	}
	s.f, s.size, s.kept, s.old = f, int64(len(text)), int64(len(text)), nil
	return nil
}

func (s *stateFile) close() {
	s.f.Close()
	_ = s.dir.Close()
}

// stateOf is the state file of a log for which none is named.
func stateOf(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".aof")
}
