package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// This file builds a store in an empty directory, for restores and backups. A mark keeps the directory from being
// opened as a store until it is complete.

// UnfinishedMark marks a directory in which a store is being made.
const UnfinishedMark = "RESTORING"

// KeptDir holds the records that a machine had alone when another took over. A store can begin beside it.
const KeptDir = "kept"

var (
	// ErrUnfinished says that a store was being made in the directory, and not to the end: there is none yet.
	ErrUnfinished error = unfinishedError{}
	// ErrNotEmpty says that a directory holds something already.
	ErrNotEmpty = errors.New("the directory is not empty")
)

type unfinishedError struct{}

func (unfinishedError) Error() string {
	return "a restore or a backup into this directory was interrupted: run it again, or empty the directory"
}

// Advice is what to do about it. There is no damage, and nothing that another backup would have to replace.
func (unfinishedError) Advice() string {
	return "the same `aof backup` or `aof restore` starts over there; nothing was changed"
}

// CutShort is why a directory cannot be opened as a store, whose journal is damaged. If the directory is marked, nobody has ever used
// it as one: it is a copy that ends too early, as from an archive that was cut short.
func CutShort(fsy fsys.FS, damage error) error {
	if marked, err := isMarked(fsy); err != nil || !marked {
		return damage
	}
	return &cutShortError{damage}
}

type cutShortError struct{ damage error }

func (e *cutShortError) Error() string {
	return "a restore or a backup into this directory was interrupted: " + e.damage.Error()
}

func (e *cutShortError) Unwrap() error { return e.damage }

// Advice is what to do about it. What began the store does not start over by itself, because there is more than its leftovers.
func (e *cutShortError) Advice() string {
	return "empty the directory, then unpack the whole archive there, or run the same `aof backup` or `aof restore` again. Nothing was changed"
}

// Beginning is what a store begins with that was not made by using it.
type Beginning struct {
	Catalog *catalog.Catalog
	Journal journal.Beginning
	First   uint64 // the oldest hot file that is not sealed, 0 if there is none
}

// Clear makes a directory that MayBegin accepts into one in which files of a store can be put. Until Finish has come to its end nobody takes it for
// a store, because of a mark that was there first, and another one can begin there.
func Clear(fsy fsys.FS) error {
	if err := Mark(fsy); err != nil {
		return fmt.Errorf("mark the directory: %w", err)
	}
	for _, dir := range []string{snapshot.Dir, journal.Dir, warm.Dir} {
		if err := clearDir(fsy, dir); err != nil {
			return err
		}
	}
	return nil
}

// Finish makes a store of the hot files and packs that are there, which b tells of. Its last step is one rename, which makes the
// journal's "current".
func Finish(fsy fsys.FS, b Beginning) error {
	if err := snapshot.WriteFirst(fsy, b.Snapshots()); err != nil {
		return err
	}
	if err := journal.Begin(fsy, b.Journal); err != nil {
		return err
	}
	return Unmark(fsy)
}

// Snapshots are those that the store begins with.
func (b *Beginning) Snapshots() []snapshot.Content {
	return snapshot.First(b.Catalog, catalog.Position{File: b.First, Epoch: b.Journal.Epoch}, b.Journal.Store)
}

// MayBegin says why no store can begin in the directory. What was left by who did not come to the end does not keep another one from
// it. allowed are names that may be there.
func MayBegin(fsy fsys.FS, allowed ...string) error {
	entries, err := fsy.List(".")
	if err != nil {
		return err
	}
	if slices.ContainsFunc(entries, func(e fsys.Entry) bool { return e.Name == UnfinishedMark }) {
		allowed = append(slices.Clip(allowed), UnfinishedMark, journal.Dir, snapshot.Dir, warm.Dir)
	}
	for _, e := range entries {
		if !slices.Contains(allowed, e.Name) && (e.Name != KeptDir || !e.Dir) && !fsys.OfSending(e.Name) {
			return fmt.Errorf("%w: it holds %q", ErrNotEmpty, e.Name)
		}
	}
	if begun, err := journal.Begun(fsy); err != nil || begun {
		return errors.Join(err, fmt.Errorf("%w: it holds a store", ErrNotEmpty))
	}
	return nil
}

// Unfinished returns ErrUnfinished for a directory in which a store was being made, and not to the end.
func Unfinished(fsy fsys.FS) error {
	marked, err := isMarked(fsy)
	if err != nil || !marked {
		return err
	}
	if begun, err := journal.Begun(fsy); err != nil || begun {
		return err
	}
	return ErrUnfinished
}

func isMarked(fsy fsys.FS) (bool, error) {
	entries, err := fsy.List(".")
	for _, e := range entries {
		if e.Name == UnfinishedMark {
			return true, err
		}
	}
	return false, err
}

// Unmark takes the mark away, once the journal is durably there.
func Unmark(fsy fsys.FS) error {
	if marked, err := isMarked(fsy); err != nil || !marked {
		return err
	}
	if err := fsy.Remove(UnfinishedMark); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", UnfinishedMark, err)
	}
	return fsy.SyncDir(".")
}

// Mark makes the UnfinishedMark, durably.
func Mark(fsy fsys.FS) error {
	f, err := snapshot.OpenOrCreate(fsy, UnfinishedMark)
	if err == nil {
		err = f.Close()
	}
	if err == nil {
		err = fsy.SyncDir(".")
	}
	return err
}

// clearDir removes what was left in a directory by who did not come to the end.
func clearDir(fsy fsys.FS, dir string) error {
	entries, err := fsy.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list %s: %w", dir, err)
	}
	for _, e := range entries {
		if e.Dir || !isLeft.MatchString(e.Name) {
			return fmt.Errorf("%w: it holds %s/%s", ErrNotEmpty, dir, e.Name)
		}
		if err := fsy.Remove(dir + "/" + e.Name); err != nil {
			return fmt.Errorf("remove %s/%s: %w", dir, e.Name, err)
		}
	}
	return fsy.SyncDir(dir)
}

// isLeft knows the names that files have while a store is being made: snapshots and the spare files they are written into, hot files,
// packs, and what has no name of its own yet.
var isLeft = regexp.MustCompile(`^([0-9a-f]{16}-[0-9a-f]{4}|spare-[0-9]|[0-9a-f]{16}\.(aof|pack\.zst)|current\.tmp)$`)
