//go:build linux || darwin

package follow

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// lockFile locks a file as long as it is open. On a file system without locks, nothing stops a second follower.
func lockFile(f *os.File) error {
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return errInUse
	}
	return nil
}

// unlockFile releases the lock at once. A child process that has just been forked would keep it after Close.
func unlockFile(f *os.File) { _ = unix.Flock(int(f.Fd()), unix.LOCK_UN) }

// renameOpen renames f over the file old, and closes old.
func renameOpen(in *os.Root, f, old *os.File, from, to string) (*os.File, error) {
	if err := in.Rename(from, to); err != nil {
		return f, err
	}
	old.Close()
	dir, err := in.Open(".")
	if err == nil {
		err = errors.Join(dir.Sync(), dir.Close())
	}
	return f, err
}
