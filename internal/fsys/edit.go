package fsys

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

const (
	editWait  = 10 * time.Second // for another edit of the same file
	editPause = 10 * time.Millisecond
)

// Edit replaces the content of a small file by the result of change. old is nil if there is no such file. A concurrent
// reader gets the old content or the new one.
//
// A concurrent edit of the file waits. An existing file keeps its owner and mode. A new file that root makes belongs to
// the owner of its directory. If path is a symbolic link, the link stays and its target is replaced: see Followed.
func Edit(path string, change func(old []byte) ([]byte, error)) error {
	return edit(path, false, change)
}

// WriteSecret is Edit for content that only the file's owner may read, whatever the directory allows. It replaces a
// symbolic link instead of following it.
func WriteSecret(path string, content []byte) error {
	return edit(path, true, func([]byte) ([]byte, error) { return content, nil })
}

func edit(path string, secret bool, change func(old []byte) ([]byte, error)) (err error) {
	if !secret {
		if path, err = Followed(path); err != nil {
			return err
		}
	}
	dir, name := filepath.Split(path)
	if err := makeDurably(dir, (*dirFS).findHeir); err != nil {
		return err
	}
	d, err := openTree(dir, owned, (*dirFS).findHeir)
	if err != nil {
		return err
	}
	defer func() { _ = d.Close() }()
	unlock, err := LockEdits(d, name)
	if err != nil {
		return fmt.Errorf("change %s: %w", path, err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	return d.edit(name, secret, change)
}

// LockSuffix ends the name of the lock that LockEdits takes for a file. A process that is killed can leave the lock's
// file behind, which does no harm.
const LockSuffix = ".lock"

// LockEdits lets the goroutines and processes that change a small file take turns. It waits ten seconds at most, and
// then fails with ErrLocked.
func LockEdits(fsy FS, name string) (unlock func() error, err error) {
	lock := name + LockSuffix
	for end := time.Now().Add(editWait); ; {
		held, err := fsy.Lock(lock, nil)
		if err == nil {
			return func() error {
				_ = fsy.Remove(lock) // while still locked
				return held.Close()
			}, nil
		}
		// Root makes the file and then gives it away, and may have been killed in between.
		foreign := errors.Is(err, fs.ErrPermission) && fsy.Remove(lock) == nil
		if !foreign && !errors.Is(err, ErrLocked) && !errors.Is(err, errMoved) {
			return nil, err
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("another change of %s has not ended within %s: %w", name, editWait, err)
		}
		time.Sleep(editPause) // there is no notification when a lock is released
	}
}

// edit writes a new file, and gives it the name of the old one.
func (d *dirFS) edit(name string, secret bool, change func([]byte) ([]byte, error)) error {
	var content []byte
	var old *osFile
	err := error(fs.ErrNotExist)
	if !secret {
		old, err = d.open(name, os.O_RDONLY)
	}
	if err == nil {
		defer old.Close()
		content, err = io.ReadAll(io.NewSectionReader(old.f, 0, old.info.Size()))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if content, err = change(content); err != nil {
		return err
	}
	next := name + ".tmp"
	if err := d.Remove(next); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a killed process
		return err
	}
	f, err := d.open(next, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	if err = d.bequeath(f.f); err == nil && old != nil {
		err = d.resemble(f.f, old.info)
	}
	if err == nil && secret {
		err = f.f.Chmod(0o600)
	}
	if err == nil {
		_, err = f.WriteAt(content, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = d.Rename(next, name)
	}
	if err != nil {
		return errors.Join(err, d.Remove(next))
	}
	return d.SyncDir(".")
}

// resemble gives a file the owner and the mode of the file that it replaces. If the old file was root's and the tree
// has an heir, the new file stays the heir's.
func (d *dirFS) resemble(f *os.File, old fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	uid, gid, known := ownerOf(old)
	if now, group, _ := ownerOf(info); known && (now != uid || group != gid) && (uid != 0 || !d.heir().gets) {
		if err := f.Chown(uid, gid); err != nil {
			return fmt.Errorf("leave it to %s: %w", account(uid), err)
		}
	}
	return f.Chmod(old.Mode().Perm())
}

// Followed resolves a path that may be a symbolic link. The target need not exist. Only links owned by the process's
// user or by root are followed. Otherwise any user with write access to a directory could get this user's files
// overwritten.
func Followed(path string) (string, error) {
	const mostLinks = 40 // as many as systems follow
	path, err := filepath.Abs(path)
	for range mostLinks {
		if err != nil {
			return "", err
		}
		info, linkErr := os.Lstat(path)
		if linkErr != nil || info.Mode()&fs.ModeSymlink == 0 {
			return path, nil
		}
		if uid, _, known := ownerOf(info); known && uid != 0 && uid != os.Geteuid() {
			return "", fmt.Errorf("%s is a symbolic link of %s, and is not followed", path, account(uid))
		}
		to, linkErr := os.Readlink(path)
		if linkErr != nil {
			return "", linkErr
		}
		if !filepath.IsAbs(to) {
			var dir string
			dir, err = filepath.EvalSymlinks(filepath.Dir(path))
			to = filepath.Join(dir, to)
		}
		path = to
	}
	return "", fmt.Errorf("%s: too many symbolic links", path)
}
