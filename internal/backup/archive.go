package backup

import (
	"archive/tar"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// Archive is a tar archive as a target. What cannot be taken back is put again behind it: the last file of a name counts.
type Archive struct {
	w     *tar.Writer
	owner fsys.Owner
	now   time.Time
}

// NewArchive begins an archive of what belongs to owner. Until its last file has been extracted nobody takes the directory for a
// store.
func NewArchive(w io.Writer, owner fsys.Owner) (*Archive, error) {
	now := time.Now().Truncate(time.Second) // package tar would round it, and half of the files would be from the future
	a := &Archive{tar.NewWriter(w), owner, now}
	err := a.file(UnfinishedMark, nil)
	for _, dir := range []string{journal.Dir, warm.Dir, snapshot.Dir} {
		if err == nil {
			err = a.header(tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o700})
		}
	}
	return a, err
}

// Room implements Target.
func (a *Archive) Room(int64) error { return nil }

// Put implements Target.
func (a *Archive) Put(name string, size int64, write func(io.Writer) error) error {
	if err := a.begin(name, size); err != nil {
		return err
	}
	w := &counter{w: a.w}
	err := write(w)
	if w.err == nil { // the file has its size, whatever became of it
		_, w.err = io.CopyN(a.w, zeros{}, size-w.n)
	}
	return errors.Join(err, w.err)
}

// Remove implements Target. A hot file that is not part of the journal would be looked at when the store is opened, and an empty one is
// none. Packs that nobody knows go by themselves.
func (a *Archive) Remove(name string) error {
	if !strings.HasPrefix(name, journal.Dir) {
		return nil
	}
	return a.file(name, nil)
}

// Finish implements Target.
func (a *Archive) Finish(b Beginning) error {
	for _, s := range b.Snapshots() {
		if err := snapshot.Fits(s.Content); err != nil {
			return err
		}
		if err := a.file(s.Name, s.Content); err != nil {
			return err
		}
	}
	if err := a.file(b.Journal.CurrentFile()); err != nil {
		return err
	}
	return a.w.Close()
}

// header writes what is the same for all that is in the archive, and h.
func (a *Archive) header(h tar.Header) error {
	h.Uid, h.Gid, h.Uname, h.Gname, h.ModTime = a.owner.UID, a.owner.GID, a.owner.User, a.owner.Group, a.now
	return a.w.WriteHeader(&h)
}

func (a *Archive) begin(name string, size int64) error {
	return a.header(tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600})
}

func (a *Archive) file(name string, content []byte) error {
	err := a.begin(name, int64(len(content)))
	if err == nil {
		_, err = a.w.Write(content)
	}
	return err
}

// counter counts what is written, and keeps the error of that.
type counter struct {
	w   io.Writer
	n   int64
	err error
}

// Write implements io.Writer.
func (c *counter) Write(b []byte) (n int, err error) {
	n, err = c.w.Write(b)
	c.n, c.err = c.n+int64(n), err
	return n, err
}

// zeros are as many as somebody reads.
type zeros struct{}

// Read implements io.Reader.
func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}
