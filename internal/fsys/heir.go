package fsys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"syscall"
)

// Files that root makes in a tree belong to the tree's owner, and those of a copy to the original's owner. With root's
// files in its store, a program could not open the store any more. Only the owner has access to new files. The
// exception is a directory that has the setgid bit and lets its group read: that group can read new files too.

// heir is the user that gets the files that root makes in a tree.
type heir struct {
	uid, gid int
	gets     bool  // if false, new files stay root's
	spared   bool  // if the system refuses to change the owner, the file stays root's without an error
	err      error // why the tree's user cannot be given the files
}

// owned lists the names that identify the owner of a tree, best first: its directory, and if that is root's, the lock
// of a store or of a bucket. The tree's user has made that lock.
var owned = []string{".", "LOCK", ".lock"}

// findHeir runs once, before the first file is made in the tree. If root cannot give files away here, that is no error
// as long as the lock is root's too, as when a service runs as root in a container.
func (d *dirFS) findHeir(owned []string) heir {
	if !overrules() {
		return heir{}
	}
	var refused error
	for i, name := range owned {
		uid, gid, err := d.giveAgain(name)
		switch {
		case uid == 0:
			continue
		case errors.Is(err, syscall.EROFS):
			return heir{} // nothing can be made at all, and each attempt reports that
		case err == nil && refused == nil:
			return heir{uid: uid, gid: gid, gets: true}
		case i > 0:
			err = fmt.Errorf("cannot change the owner of files that root creates: %w", errors.Join(refused, err))
			return heir{err: &DeniedError{Path: d.path("."), Owner: uid, Keeper: uid, Dir: d.path("."), Err: err}}
		}
		refused = err
	}
	return heir{}
}

// finder finds the heir of a tree, from the names that identify the tree's owner.
type finder func(tree *dirFS, owned []string) heir

// finderOf returns the finder for a tree that becomes a copy of original. For any other tree, original is nil. The copy
// belongs to the original's owner, in any user's directory, so that no other user can read it. On a disk without
// owners, a copy that belongs to root is better than none.
func finderOf(original FS) finder {
	if _, isDir := original.(*dirFS); !isDir {
		return (*dirFS).findHeir
	}
	o := OwnerOf(original)
	h := heir{uid: o.UID, gid: o.GID, gets: o.UID != 0 && overrules(), spared: true}
	return func(*dirFS, []string) heir { return h }
}

// Owner is the owner of a tree. The names are "" if the system does not know them.
type Owner struct {
	UID, GID    int
	User, Group string
}

// OwnerOf returns the owner of a tree of the operating system. Any other tree counts as root's.
func OwnerOf(tree FS) Owner {
	d, isDir := tree.(*dirFS)
	if !isDir {
		return Owner{}
	}
	for _, name := range owned {
		if info, err := d.root.Lstat(name); err == nil {
			if uid, gid, _ := ownerOf(info); uid != 0 {
				return Owner{uid, gid, accountName(uid), groupName(gid)}
			}
		}
	}
	return Owner{User: accountName(0), Group: groupName(0)}
}

// giveAgain sets a file's owner to its present owner. That changes nothing, and shows whether root may give files away.
// A file that cannot be opened counts as root's.
func (d *dirFS) giveAgain(name string) (uid, gid int, err error) {
	f, err := d.root.OpenFile(name, os.O_RDONLY|openFlags, 0)
	if err != nil {
		return 0, 0, nil
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, 0, nil
	}
	if uid, gid, _ = ownerOf(info); uid != 0 {
		err = f.Chown(uid, gid)
	}
	return uid, gid, err
}

// bequeath gives a new file or directory to the tree's heir. It uses the open file, because the directory's owner may
// have pointed the name elsewhere by now.
func (d *dirFS) bequeath(made *os.File) error {
	h := d.heir()
	if h.err != nil || !h.gets {
		return h.err
	}
	if err := made.Chown(h.uid, h.gid); err != nil && !h.spared {
		return fmt.Errorf("give it to %s: %w", account(h.uid), err)
	}
	return nil
}

// modes returns the modes for a new file and for a new directory of that name.
func (d *dirFS) modes(name string) (file, dir fs.FileMode) {
	const groupReads = 0o040
	info, err := d.root.Stat(path.Dir(name))
	if err == nil && info.Mode()&fs.ModeSetgid != 0 && info.Mode()&groupReads != 0 {
		return 0o640, 0o750
	}
	return 0o600, 0o700
}
