package follow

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

// checkpoint says how far the log was sent. It is one line of JSON in the state file.
type checkpoint struct {
	Stream    string       `json:"stream"`
	Next      aof.Seq      `json:"next"`            // the seq that the next line is to get
	At        aof.Position `json:"at"`              // A stream that has the record of At has all lines before Past.
	Past      logfile.Past `json:"past"`            // the offset in the log
	Pending   *pending     `json:"sends,omitempty"` // the lines after Past, if the stream may have them
	StateLost bool         `json:"lost,omitempty"`  // The state file was found empty. Only the stream shows the offset.

	OldText *logfile.Text `json:"place,omitempty"` // Earlier versions wrote this instead of Past.
}

// pending is a batch whose result is not known.
type pending struct {
	Lines  series       `json:"lines"`
	AnySeq bool         `json:"free,omitempty"` // It has no expected seq, so records of other writers may precede it.
	After  logfile.Text `json:"after"`          // the offset in the log after the batch
}

// StateError is a trouble with the state file.
type StateError struct {
	Problem Problem
	Path    string // of the state file
	Stream  string // for OtherStream
	Err     error  // nil for OtherStream
}

// Problem is the kind of a StateError.
type Problem string

// The problems of a state file.
const (
	InUse       Problem = "is in use"
	Unwritable  Problem = "cannot be written"
	Damaged     Problem = "is damaged"
	OtherStream Problem = "belongs to another stream"
)

func (e *StateError) Error() string { return "the state file " + e.Path + " " + string(e.Problem) }
func (e *StateError) Unwrap() error { return e.Err }

// stateFile has the checkpoints, one a line. The last complete line counts. The older lines serve a stream that has
// lost records. The lock on the file keeps a second follower from sending the same log.
type stateFile struct {
	path string
	dir  *os.Root // Another user may own the directory, so no link may lead out of it.
	name string   // in dir
	f    *os.File
	size int64        // 0 if the next write replaces the file
	base int64        // the size after the last replacement
	old  []checkpoint // The next replacement begins with these.
}

// mostGrowth is how many bytes are added to the file before it is thinned out.
const mostGrowth = 1 << 20

var errInUse = errors.New("another aof append --follow uses the same state file")

// dirOf opens the directory of a file, and returns the name of the file in it.
func dirOf(path string) (dir *os.Root, name string, err error) {
	target, err := fsys.Followed(path)
	if err != nil {
		return nil, "", err
	}
	dir, err = os.OpenRoot(filepath.Dir(target))
	return dir, filepath.Base(target), err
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

// openState locks the file, and makes it if necessary. If only the reading fails, it returns the file with the error.
func openState(path string) (s *stateFile, c checkpoint, err error) {
	dir, name, err := dirOf(path)
	if err != nil {
		return nil, c, err
	}
	defer func() {
		if s == nil {
			_ = dir.Close()
		}
	}()
	_, missing := dir.Stat(name)
	for { // Another follower may replace the file between the opening and the locking.
		f, err := dir.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			return nil, c, err
		}
		if err = lockFile(f); err == nil {
			mine, statErr := f.Stat()
			if info, err := dir.Stat(name); statErr == nil && err == nil && os.SameFile(info, mine) {
				s = &stateFile{path: path, dir: dir, name: name, f: f}
				c, err = s.last()
				// A file that was there without a checkpoint has lost its content. A missing file means a first run.
				c.StateLost = c.StateLost || c.Stream == "" && err == nil && missing == nil
				return s, c, err
			}
		}
		f.Close()
		if err != nil {
			return nil, c, err
		}
	}
}

// last reads the last complete checkpoint. The next write overwrites the leftovers of a crash, such as zeros.
func (s *stateFile) last() (c checkpoint, err error) {
	text, err := s.dir.ReadFile(s.name)
	text = bytes.TrimRight(text, "\x00")
	for len(text) > 0 && err == nil {
		begin := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
		c = checkpoint{}
		if err = json.Unmarshal(text[begin:], &c); err == nil && text[len(text)-1] == '\n' {
			s.size = int64(len(text))
		}
		if err == nil || begin == 0 {
			break
		}
		text, err = text[:begin], nil
	}
	return c, err
}

// checkpoints reads all checkpoints, the oldest first.
func (s *stateFile) checkpoints() (all []checkpoint, err error) {
	text, err := io.ReadAll(io.NewSectionReader(s.f, 0, s.size)) // The file may have no name any more.
	for line := range bytes.Lines(text) {
		var c checkpoint
		if json.Unmarshal(line, &c) == nil { // Other lines are leftovers of a crash.
			all = append(all, c)
		}
	}
	return all, err
}

// thinned drops checkpoints. One goes if its neighbours are no more records apart than the later neighbour is from the
// newest checkpoint. So the gaps grow with age. The first and the last checkpoint stay.
func thinned(all []checkpoint) []checkpoint {
	for i := len(all) - 2; i > 0; i-- {
		if before, next := all[i-1].Next, all[i+1].Next; next <= before || next-before <= all[len(all)-1].Next-next {
			all = slices.Delete(all, i, i+1)
		}
	}
	return all
}

// replaceNext makes the next write replace the file. The new file begins with the checkpoints in keep.
func (s *stateFile) replaceNext(keep []checkpoint) { s.size, s.old = 0, keep }

// removed reports whether the open file, or its directory, has been removed or replaced. Another file under the same
// name belongs to another follower.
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
		return false, errInUse
	}
	if _, away := os.Stat(s.path); errors.Is(away, fs.ErrNotExist) { // The next run would not find the file.
		return s.findDir() == nil, err
	}
	return false, err
}

// write adds a checkpoint, and returns when it is durable.
func (s *stateFile) write(c *checkpoint) error {
	removed, err := s.removed()
	if err != nil {
		return err
	}
	if removed || s.size > s.base+mostGrowth {
		all, err := s.checkpoints()
		if err != nil {
			return err
		}
		s.replaceNext(thinned(all))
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
	if err := enc.Encode(c); err != nil {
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

// replace replaces the file. The new file is locked before it gets the name.
func (s *stateFile) replace(text []byte) error {
	next := s.name + ".tmp"
	if err := s.dir.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // A crash or a link may have the name.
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
	s.f, s.size, s.base, s.old = f, int64(len(text)), int64(len(text)), nil
	return nil
}

func (s *stateFile) close() {
	unlockFile(s.f)
	s.f.Close()
	_ = s.dir.Close()
}

// statePath is the default path of the state file of a log.
func statePath(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".aof")
}
