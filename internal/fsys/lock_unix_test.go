//go:build linux || darwin

package fsys

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// flocked takes the lock of flock on a path, as programs do that know of no other.
func flocked(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestProgramsThatKnowOnlyOfTheFileExclude(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "LOCK"), []byte("by an older one"), 0o600); err != nil {
		t.Fatal(err)
	}
	older := flocked(t, filepath.Join(dir, "LOCK"))
	tree, err := Dir(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	var locked *LockedError
	if _, err := tree.Lock("LOCK", []byte("by us")); !errors.As(err, &locked) || string(locked.Note) != "by an older one" {
		t.Errorf("lock: %v", err)
	}
	older.Close()
	lock, err := tree.Lock("LOCK", []byte("by us"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	f, err := os.Open(filepath.Join(dir, "LOCK"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
		t.Errorf("an older program: %v", err)
	}
}

// People keep their commands apart with `flock DIR command`.
func TestFlockOfTheDirectoryIsInNobodysWay(t *testing.T) {
	dir := t.TempDir()
	flocked(t, dir)
	tree, err := Dir(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	lock, err := tree.Lock("LOCK", nil)
	if err != nil {
		t.Fatal(err)
	}
	lock.Close()
}

// Some file systems give a file another number after a while.
func TestAFileWithAnotherNumberIsTheSameByItsContent(t *testing.T) {
	dir := t.TempDir()
	tree, err := Dir(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	lock, err := tree.Lock("LOCK", []byte("by us"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	other, err := os.Stat(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	lock.(*heldLock).info = other
	if err := lock.Lost(); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "copy"), []byte("by us"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "copy"), filepath.Join(dir, "LOCK")); err != nil {
		t.Fatal(err)
	}
	if err := lock.Lost(); err == nil {
		t.Error("a copy that nobody has locked is taken for the lock")
	}
}

// A process that has given itself another root finds other names, or none.
func TestAnotherRootSaysNothing(t *testing.T) {
	dir := t.TempDir()
	tree, err := Dir(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	if err := tree.Lost(); err == nil {
		t.Error("a directory that was removed is still there")
	}
	d := tree.(*dirFS)
	if d.tree.top, err = os.Stat(os.DevNull); err != nil {
		t.Fatal(err)
	}
	if err := tree.Lost(); err != nil {
		t.Error(err)
	}
}

// Where the lock keeps others from reading the file too, as on a share of Windows, whoever asks is told of the holder without
// a note.
func TestANoteThatCannotBeReadIsEmpty(t *testing.T) {
	f, err := os.OpenFile(filepath.Join(t.TempDir(), "LOCK"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("a note"); err != nil {
		t.Fatal(err)
	}
	if note := noteOf(f); len(note) > 0 {
		t.Errorf("%q", note)
	}
}

// From its fork until its exec, a child process has a duplicate of every descriptor.
func TestAClosedLockIsFreeWhileAForkedChildHasItsDescriptors(t *testing.T) {
	fsy, err := Dir(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer fsy.Close()
	held, err := fsy.Lock("LOCK", nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []*os.File{held.(*heldLock).f, held.(*heldLock).dir} {
		duplicate, err := unix.Dup(int(f.Fd()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = unix.Close(duplicate) }()
	}
	if err := held.Close(); err != nil {
		t.Fatal(err)
	}
	if locked, _, err := fsy.Locked("LOCK"); locked || err != nil {
		t.Errorf("locked after Close: %t, %v", locked, err)
	}
}
