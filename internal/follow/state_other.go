//go:build !linux && !darwin

package follow

import "os"

// lockFile does nothing: on these systems an open file cannot be replaced.
func lockFile(*os.File) error { return nil }

func unlockFile(*os.File) {}

// renameOpen renames f over the file old. These systems rename closed files only, so it opens f again.
func renameOpen(in *os.Root, f, old *os.File, from, to string) (*os.File, error) {
	old.Close()
	if err := f.Close(); err != nil {
		return f, err
	}
	if err := in.Rename(from, to); err != nil {
		return f, err
	}
	return in.OpenFile(to, os.O_RDWR, 0o600)
}
