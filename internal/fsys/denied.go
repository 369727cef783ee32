package fsys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// DeniedError names the owner of the file or directory that this process may not use. It wraps the system's error,
// which is fs.ErrPermission. Users are given as uids.
type DeniedError struct {
	Path   string      // the file or directory that denies access
	Owner  int         // of Path
	Mode   fs.FileMode // of Path
	User   int         // the user of this process
	Dir    string      // the tree
	Keeper int         // the owner of the tree
	Err    error
}

// Error implements error.
func (e *DeniedError) Error() string {
	if e.Owner == e.User {
		return fmt.Sprintf("%v: %s has the mode %v", e.Err, e.Path, e.Mode)
	}
	return fmt.Sprintf("%v: %s belongs to %s, but this program runs as %s",
		e.Err, e.Path, account(e.Owner), account(e.User))
}

// Unwrap returns the system's error.
func (e *DeniedError) Unwrap() error { return e.Err }

// Advice says how to fix the error, or is "" if the mode explains it.
func (e *DeniedError) Advice() string {
	switch {
	case e.Owner == e.User:
		return ""
	case e.Keeper == e.User:
		return fmt.Sprintf("give it back to %s: `sudo chown -R %s %s`", account(e.Keeper), account(e.Keeper), shellWord(e.Dir))
	case e.Keeper == 0:
		return fmt.Sprintf("run the same command as root, or let %s have the directory: `sudo chown -R %s %s`", account(e.User), account(e.User), shellWord(e.Dir))
	case accountName(e.Keeper) == "":
		return fmt.Sprintf("run the same command as the owner of %s: `sudo -u '#%d' ...`", e.Dir, e.Keeper)
	}
	return fmt.Sprintf("run the same command as the owner of %s: `sudo -u %s ...`", e.Dir, account(e.Keeper))
}

// shellWord quotes a path, if needed, so that a shell takes it as one word.
func shellWord(path string) string {
	if !strings.ContainsAny(path, " \t\n'\"\\$`&|;()<>*?[]{}#~!") {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}

// account is the name of a user, or their number where there is none.
func account(uid int) string {
	if name := accountName(uid); name != "" {
		return name
	}
	return strconv.Itoa(uid)
}

// denied turns a permission error into a *DeniedError that names the obstacle to one of the paths in the tree dir.
func denied(err error, dir string, paths ...string) error {
	if !errors.Is(err, fs.ErrPermission) || errors.As(err, new(*DeniedError)) {
		return err
	}
	e := &DeniedError{User: os.Geteuid(), Dir: dir, Keeper: keeper(dir), Err: err}
	for _, at := range paths {
		info := nearest(&at)
		if info == nil {
			continue
		}
		if uid, _, known := ownerOf(info); known && (e.Path == "" || uid != e.User) {
			e.Path, e.Owner, e.Mode = at, uid, info.Mode()
		}
	}
	if e.Path == "" {
		return err
	}
	return e
}

// nearest describes the file at path, or else the first visible directory above it, and sets path to that.
func nearest(path *string) fs.FileInfo {
	for {
		info, err := os.Lstat(*path)
		if err == nil {
			return info
		}
		above := filepath.Dir(*path)
		if above == *path {
			return nil
		}
		*path = above
	}
}

// keeper returns the owner of a tree.
func keeper(dir string) (uid int) {
	for _, name := range owned {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil {
			if uid, _, _ = ownerOf(info); uid != 0 {
				return uid
			}
		}
	}
	return 0
}

func (d *dirFS) denied(err error, names ...string) error {
	if err == nil {
		return nil
	}
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = d.path(name)
		err = d.linked(err, name)
	}
	return denied(err, d.path("."), paths...)
}

// path returns the system's path for a name in the tree.
func (d *dirFS) path(name string) string {
	dir := d.tree.path
	if dir == "" {
		dir = d.root.Name()
	}
	return filepath.Join(dir, filepath.FromSlash(name))
}

// unmade explains the error of creating a file or directory.
func (d *dirFS) unmade(err error, name string) error {
	if err = wrapNoSpace(err); !errors.Is(err, ErrNoSpace) {
		return d.denied(err, path.Dir(name))
	}
	if dir, openErr := d.root.Open("."); openErr == nil {
		defer dir.Close()
		if inodesOut(dir) {
			return &noInodesError{err}
		}
	}
	return err
}

// noInodesError says that a disk has no inode for another file, although it may have many free bytes.
type noInodesError struct{ err error }

func (e *noInodesError) Error() string {
	return e.err.Error() + ": the disk has run out of inodes"
}

func (e *noInodesError) Unwrap() error { return e.err }

// Advice says how to fix the error.
func (e *noInodesError) Advice() string {
	return "remove unneeded files from that disk: `df -i` shows its inode usage"
}
