package fsys

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"time"
)

const (
	lockTries    = 5                    // a probe by Locked may be in the way for an instant
	lockPause    = 2 * time.Millisecond // between two tries
	maxNoteBytes = 4096                 // of a note read back
)

// errMoved says that the name led elsewhere by the time that its file was locked.
var errMoved = errors.New("the file was removed or replaced while it was being locked")

// heldLock is a file that is locked, and its name with it.
type heldLock struct {
	*osFile // nil until it is open
	name    string
	dir     *os.File // the directory that holds the name
}

// Note implements Held.
func (h *heldLock) Note(note []byte) error { return h.write(note) }

// Lost implements Held.
func (h *heldLock) Lost() error { return h.tree.lost(h.name, h.info, h.same) }

// Glance implements Held.
func (h *heldLock) Glance(d time.Duration) error { return h.glance(d, h.Lost) }

// same reports whether a path leads to this file. A copy would have the same note, but would not be locked.
func (h *heldLock) same(path string) bool {
	f, err := os.OpenFile(path, os.O_RDONLY|openFlags, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	held, err := tryLock(f, false)
	return err == nil && held && h.osFile.same(path)
}

// Close implements Held.
func (h *heldLock) Close() error {
	unclaim(h.dir, path.Base(h.name))
	err := h.dir.Close()
	if h.osFile != nil {
		unlock(h.f)
		err = errors.Join(h.osFile.Close(), err)
	}
	return err
}

func (d *dirFS) Lock(name string, note []byte) (Held, error) {
	for try := 1; ; try++ {
		h, err := d.lock(name, note)
		if err == nil {
			return h, nil
		}
		if again := errors.Is(err, ErrLocked) || errors.Is(err, errMoved); !again || try == lockTries {
			return nil, err
		}
		time.Sleep(lockPause)
	}
}

// lock locks the file first and then the name in its directory. Every process that locks names uses this order. If the
// name is taken already, no file is made.
func (d *dirFS) lock(name string, note []byte) (Held, error) {
	if err := checkName("lock", name); err != nil {
		return nil, err
	}
	if err := d.heir().err; err != nil {
		return nil, err
	}
	dir, err := d.openDir("lock", path.Dir(name))
	if err != nil {
		return nil, err
	}
	h := &heldLock{name: name, dir: dir}
	err = h.unclaimed(d, claimant(dir, path.Base(name)))
	if err == nil {
		err = h.open(d)
	}
	if err == nil {
		err = h.unclaimed(d, claim(dir, path.Base(name)))
	}
	if err == nil {
		err = h.write(note)
	}
	if err != nil {
		return nil, errors.Join(err, h.Close())
	}
	return h, nil
}

// open opens and locks the file. A symbolic link is not followed, because its target may be any file.
func (h *heldLock) open(d *dirFS) error {
	if !d.mayLock(h.name) {
		return fmt.Errorf("%s is no regular file: %w", h.name, ErrForeign)
	}
	file, err := d.OpenWrite(h.name)
	if errors.Is(err, fs.ErrNotExist) {
		if file, err = d.Create(h.name); errors.Is(err, fs.ErrExist) {
			return fmt.Errorf("lock %s: %w", h.name, errMoved)
		}
	}
	if err != nil {
		return err
	}
	h.osFile = file.(*osFile)
	held, err := tryLock(h.f, true)
	if err != nil {
		return fmt.Errorf("lock %s: %w", h.name, err)
	}
	if held {
		return &LockedError{Name: h.name, Note: noteOf(h.f)}
	}
	if info, err := d.root.Lstat(h.name); err != nil || !os.SameFile(info, h.info) {
		return fmt.Errorf("lock %s: %w", h.name, errMoved)
	}
	return nil
}

// mayLock reports whether a name is free, or that of a file.
func (d *dirFS) mayLock(name string) bool {
	info, err := d.root.Lstat(name)
	return err != nil || info.Mode().IsRegular()
}

// unclaimed refuses the lock if a process holds the name. The error has the holder's own note if that still exists.
func (h *heldLock) unclaimed(d *dirFS, holder int) error {
	if holder == 0 {
		return nil
	}
	note := claimNote(h.name, holder)
	if h.osFile == nil { // otherwise the file's lock is this call's own
		if held, own, err := d.noted(h.name); err == nil && held {
			note = own
		}
	}
	return &LockedError{Name: h.name, Note: note}
}

// write overwrites the old note and then truncates the file, so that a full disk does not stop the lock from being
// taken. Content that is not a note is left alone.
func (h *heldLock) write(note []byte) error {
	if len(note) == 0 {
		return nil
	}
	old, err := readNote(h.f)
	if err != nil {
		return err
	}
	if Foreign(old, note) {
		return fmt.Errorf("%s has other content: %w", h.name, ErrForeign)
	}
	_, err = h.f.WriteAt(note, 0)
	if err == nil {
		err = h.f.Truncate(int64(len(note)))
	}
	if err = wrapNoSpace(err); errors.Is(err, ErrNoSpace) {
		return nil
	}
	return err
}

// Foreign reports whether content was written by something other than a writer of such notes. All notes begin with the
// same word. A crash may leave a note empty, or with zeros at its beginning.
func Foreign(content, note []byte) bool {
	word, _, _ := bytes.Cut(note, []byte(" "))
	for i, b := range content[:min(len(content), len(word))] {
		if b != 0 && b != word[i] {
			return true
		}
	}
	return false
}

func (d *dirFS) Locked(name string) (held bool, note []byte, err error) {
	if held, note, err = d.noted(name); err != nil || held {
		return held, note, err
	}
	dir, err := d.openDir("lock", path.Dir(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil, nil
	}
	if err != nil {
		return false, nil, err
	}
	defer dir.Close()
	if holder := claimant(dir, path.Base(name)); holder != 0 {
		return true, claimNote(name, holder), nil
	}
	return false, nil, nil
}

// noted reports whether the file is locked, and returns the holder's note.
func (d *dirFS) noted(name string) (held bool, note []byte, err error) {
	if !d.mayLock(name) {
		return false, nil, nil
	}
	file, err := d.open(name, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil, nil
	}
	if err != nil {
		return false, nil, err
	}
	defer file.Close()
	f := file.f
	if held, err = tryLock(f, false); err != nil || !held {
		return false, nil, err
	}
	return true, noteOf(f), nil
}

// noteOf returns the note of a file that another holder has locked. It is empty if the file cannot be read: on a
// Windows share the lock blocks readers too.
func noteOf(f *os.File) []byte {
	note, err := readNote(f)
	if err != nil {
		return nil
	}
	return note
}

// claimNote describes a holder whose own note is unavailable.
func claimNote(name string, holder int) []byte {
	return fmt.Appendf(nil, "pid %d, whose file %s has been removed or replaced", holder, name)
}

func readNote(f *os.File) ([]byte, error) {
	return io.ReadAll(io.NewSectionReader(f, 0, maxNoteBytes))
}
