package kept

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// A kept store is made in kept/NAME.tmp. One rename commits it: the old journal moves to kept/NAME.tmp/old/journal.
// Before that rename the old store is whole, and the copy counts for nothing. After it there is no old store, and
// Finish can be repeated until the copy has its name.

const (
	// Dir is the directory of the kept stores, in the directory of a store.
	Dir = backup.KeptDir
	// Old is the directory in a kept store for files of the old store that could not be read, or are not its own.
	Old = "old"

	unfinished = ".tmp"
	committed  = "committed" // a file that takes the place of old/journal as the proof, before that is cleared
)

var (
	isName = regexp.MustCompile(`^[0-9]{8}T[0-9]{6}Z(-[0-9]+)?(\.tmp)?$`)
	isOwn  = regexp.MustCompile(`^([0-9a-f]{16}(-[0-9a-f]{4}|\.aof|\.pack\.zst)|spare-[0-9]|current)(\.tmp)?$`)
	parts  = []string{journal.Dir, snapshot.Dir, warm.Dir}
)

// list is FS.List, but a missing directory is empty.
func list(fsy fsys.FS, dir string) ([]fsys.Entry, error) {
	entries, err := fsy.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}

// holds reports whether a directory has one of the names.
func holds(fsy fsys.FS, dir string, names ...string) (bool, error) {
	entries, err := list(fsy, dir)
	return slices.ContainsFunc(entries, func(e fsys.Entry) bool { return slices.Contains(names, e.Name) }), err
}

// HasJournal reports whether there is an old store that Commit can replace.
func HasJournal(fsy fsys.FS) (bool, error) {
	if err := backup.Unfinished(fsy); errors.Is(err, backup.ErrUnfinished) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return holds(fsy, ".", journal.Dir)
}

// Stores returns the paths of the kept stores, the oldest first. begun are the copies that were never committed.
func Stores(fsy fsys.FS) (stores, begun []string, err error) {
	entries, err := list(fsy, Dir)
	for _, e := range entries {
		if !e.Dir || !isName.MatchString(e.Name) {
			continue
		}
		dir := Dir + "/" + e.Name
		counts := !strings.HasSuffix(dir, unfinished)
		if !counts {
			counts, err = holds(fsy, dir, committed)
		}
		if !counts && err == nil {
			counts, err = holds(fsy, dir+"/"+Old, journal.Dir)
		}
		switch {
		case err != nil:
			return nil, nil, err
		case counts:
			stores = append(stores, dir)
		default:
			begun = append(begun, dir)
		}
	}
	return stores, begun, err
}

// Begin makes the directory for a copy, and returns its path.
func Begin(fsy fsys.FS, now time.Time) (dir string, err error) {
	stamp := now.UTC().Format("20060102T150405Z")
	name := stamp
	for n := 2; ; n++ {
		if taken, err := holds(fsy, Dir, name); err != nil {
			return "", err
		} else if !taken {
			break
		}
		name = fmt.Sprintf("%s-%d", stamp, n)
	}
	dir = Dir + "/" + name + unfinished
	if err := mkdir(fsy, Dir); err != nil {
		return "", err
	}
	return dir, mkdir(fsy, dir)
}

func mkdir(fsy fsys.FS, dir string) error {
	if err := fsy.Mkdir(dir); err != nil {
		return err
	}
	return fsy.SyncDir(path.Dir(dir))
}

// Commit ends the old store. The copy in dir has to be durable. Finish does the rest.
func Commit(fsy fsys.FS, dir string, n *Note) error {
	if err := WriteNote(fsys.Sub(fsy, dir), n); err != nil {
		return err
	}
	if err := mkdir(fsy, dir+"/"+Old); err != nil {
		return err
	}
	if err := backup.Mark(fsy); err != nil { // nothing opens the snapshots and packs without their journal
		return err
	}
	return fsy.Rename(journal.Dir, dir+"/"+Old+"/"+journal.Dir)
}

// Finish removes the copies that were not committed, and completes those that were. It returns the paths of the kept
// stores that it has completed. The caller holds the lock of the directory.
func Finish(fsy fsys.FS) (made []string, err error) {
	stores, begun, err := Stores(fsy)
	if err != nil {
		return nil, err
	}
	for _, dir := range begun {
		if err := RemoveAll(fsy, dir); err != nil {
			return nil, err
		}
	}
	for _, dir := range stores {
		name, pending := strings.CutSuffix(dir, unfinished)
		if !pending {
			continue
		}
		if stays, err := complete(fsy, dir, name); err != nil {
			return nil, err
		} else if stays {
			made = append(made, name)
		}
	}
	if there, err := holds(fsy, ".", Dir); err != nil || !there {
		return made, err
	}
	if err := fsy.SyncDir(Dir); err != nil {
		return nil, err
	}
	return made, removeEmpty(fsy, Dir)
}

// complete clears the old store, and gives the copy its name. A copy that holds nothing is removed.
func complete(fsy fsys.FS, dir, name string) (stays bool, err error) {
	if done, err := holds(fsy, dir, committed); err != nil {
		return false, err
	} else if !done {
		if err := moveRest(fsy, dir); err != nil {
			return false, err
		}
	}
	store := fsys.Sub(fsy, dir)
	if err := store.SyncDir("."); err != nil {
		return false, err
	}
	if n, found := ReadNote(store); found && n.Problem == "" {
		if err := clearOld(store, n.Damaged); err != nil {
			return false, err
		}
	}
	if stays, err = holds(fsy, dir, Old, journal.Dir); err != nil {
		return false, err
	} else if !stays {
		return false, RemoveAll(fsy, dir)
	}
	return true, fsy.Rename(dir, name)
}

// moveRest moves the snapshots and packs of the old store to its journal, and leaves a directory without a store.
func moveRest(fsy fsys.FS, dir string) error {
	old := dir + "/" + Old
	settle := func() error { return errors.Join(fsy.SyncDir(old), fsy.SyncDir(".")) }
	if err := settle(); err != nil {
		return err
	}
	entries, err := fsy.List(".")
	if err != nil {
		return err
	}
	// A restore may have begun another store here since the commit. Its files stay.
	if !slices.ContainsFunc(entries, func(e fsys.Entry) bool { return e.Name == journal.Dir }) {
		for _, e := range entries {
			switch strings.TrimSuffix(e.Name, unfinished) {
			case snapshot.Dir, warm.Dir:
				err = errors.Join(err, fsy.Rename(e.Name, old+"/"+e.Name))
			case notes.HomeName, notes.ClockName:
				err = errors.Join(err, fsy.Remove(e.Name))
			}
		}
		if err = errors.Join(err, settle()); err == nil {
			err = backup.Unmark(fsy)
		}
		if err != nil {
			return err
		}
	}
	f, err := fsy.Create(dir + "/" + committed)
	if err != nil {
		return err
	}
	return f.Close()
}

// clearOld removes the files of the old store, except for the damaged ones and those with names that no store gives.
func clearOld(store fsys.FS, damaged []string) error {
	for _, part := range parts {
		entries, err := list(store, Old+"/"+part)
		for _, e := range entries {
			if name := part + "/" + e.Name; !e.Dir && isOwn.MatchString(e.Name) && !slices.Contains(damaged, name) {
				err = errors.Join(err, store.Remove(Old+"/"+name))
			}
		}
		if err = errors.Join(err, removeEmpty(store, Old+"/"+part)); err != nil {
			return err
		}
	}
	return removeEmpty(store, Old)
}

// removeEmpty makes the removals in a directory durable, and removes the directory if it is empty.
func removeEmpty(fsy fsys.FS, dir string) error {
	entries, err := fsy.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fsy.SyncDir(dir)
	}
	if err != nil || len(entries) > 0 {
		return err
	}
	if err := fsy.Remove(dir); err != nil {
		return err
	}
	return fsy.SyncDir(path.Dir(dir))
}

// RemoveAll removes a directory and everything in it, durably.
func RemoveAll(fsy fsys.FS, dir string) error {
	entries, err := fsy.List(dir)
	for _, e := range entries {
		if name := dir + "/" + e.Name; e.Dir {
			err = errors.Join(err, RemoveAll(fsy, name))
		} else {
			err = errors.Join(err, fsy.Remove(name))
		}
	}
	return errors.Join(err, removeEmpty(fsy, dir))
}

// Files returns the paths of the files in a directory and below it, and the space that they take.
func Files(fsy fsys.FS, dir string) (paths []string, bytes int64, err error) {
	entries, err := list(fsy, dir)
	for _, e := range entries {
		below, size, failed := []string{path.Join(dir, e.Name)}, max(e.Size, e.Allocated), error(nil)
		if e.Dir {
			below, size, failed = Files(fsy, below[0])
		}
		paths, bytes, err = append(paths, below...), bytes+size, errors.Join(err, failed)
	}
	return paths, bytes, err
}
