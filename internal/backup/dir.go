package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// Dir is a directory as a target.
type Dir struct{ fs fsys.FS }

// NewDir returns a target in a directory where a store may begin. What somebody has left there who did not finish is removed.
func NewDir(fsy fsys.FS) (*Dir, error) {
	err := Clear(fsy)
	for _, name := range []string{journal.Dir, warm.Dir} {
		if err == nil {
			err = fsy.Mkdir(name)
		}
	}
	return &Dir{fsy}, err
}

// Room implements Target.
func (d *Dir) Room(bytes int64) error {
	u, err := d.fs.Usage()
	if err == nil && u.Free < bytes {
		return fmt.Errorf("%w: the copy needs %d more bytes, and %d are free", fsys.ErrNoSpace, bytes, u.Free)
	}
	return err
}

// Put implements Target.
func (d *Dir) Put(name string, size int64, write func(io.Writer) error) error {
	if err := d.Remove(name); err != nil {
		return err
	}
	f, err := d.fs.Create(name)
	if err != nil {
		return err
	}
	if err = f.Allocate(size); err == nil {
		err = write(&writer{file: f})
	}
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = f.Confirm()
	}
	if err == nil {
		err = f.DropCache() // nobody reads it soon, and others need the memory
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// Remove implements Target.
func (d *Dir) Remove(name string) error {
	if err := d.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Finish implements Target.
func (d *Dir) Finish(b Beginning) error {
	for _, name := range []string{journal.Dir, warm.Dir, "."} {
		if err := d.fs.SyncDir(name); err != nil {
			return fmt.Errorf("sync %s: %w", path.Clean(name), err)
		}
	}
	return Finish(d.fs, b)
}

// Abort removes what was put: a copy that found no room must not keep that from others. The mark stays, so that nobody opens the
// directory and takes it for a store without records.
func (d *Dir) Abort() error {
	err := Clear(d.fs)
	for _, name := range []string{journal.Dir, warm.Dir, snapshot.Dir} {
		if err == nil {
			err = d.Remove(name)
		}
	}
	return err
}

// writeBackBytes is how much is written before the disk is asked to begin with it, so that no sync has to wait for all of it.
const writeBackBytes = 4 << 20

// writer writes a file from its beginning.
type writer struct {
	file fsys.File
	off  int64
	told int64 // up to here the disk has been asked to begin
}

// Write implements io.Writer.
func (w *writer) Write(b []byte) (int, error) {
	n, err := w.file.WriteAt(b, w.off)
	w.off += int64(n)
	if err == nil && w.off-w.told >= writeBackBytes {
		err = w.file.WriteBack(w.told, w.off-w.told)
		w.told = w.off
	}
	return n, err
}
