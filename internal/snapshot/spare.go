package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
)

// spareSlack is how many bytes a snapshot may grow beyond what is foreseen when its room is set aside: by what is
// decided in the files that are prepared already.
const spareSlack = 128 << 10

// slackOf is how much room a snapshot is left to grow.
func slackOf(fileSize int64) int64 { return min(spareSlack, 2*fileSize) }

// Least is what the snapshots of a small store with hot files of that size take, and MostLeastSnapshots what that is at most.
func Least(fileSize int64) int64 { return (keeps + 1) * slackOf(fileSize) }

// MostLeast is the most that LeastSnapshots says.
const MostLeast = (keeps + 1) * spareSlack

// Room is how much snapshots of a catalog take: those that are kept, and what is set aside for the next.
func Room(c *catalog.Catalog) int64 {
	bound := int64(c.SnapshotBound())
	return keeps*bound + bound + bound/2
}

// spares are the files that the next snapshots will be written into. Their blocks are their own before another hot
// file is prepared, so that a disk without a free byte never keeps the store from the snapshots that let it give room
// back. With the kept snapshots they are one more than is kept.
type spares [keeps + 1]int64 // bytes set aside; 0: the file is not there, or not looked at in this life

func spareName(i int) string { return fmt.Sprintf("%s/spare-%d", Dir, i) }

// isSpare reports whether a name in the directory is that of a spare file.
func isSpare(base string) bool { return strings.HasPrefix(base, "spare-") }

// bySize lists them, the largest first.
func (s *spares) bySize() []int {
	order := make([]int, len(s))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(s[b], s[a]) })
	return order
}

// findSpares looks once in a life which spare files the last one left, and which snapshots Load has rejected.
func (s *Set) findSpares() error {
	if s.found {
		return nil
	}
	entries, err := s.cfg.FS.List(Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("look for spare files: %w", err)
	}
	s.mu.Lock()
	loaded := slices.Clone(s.mu.files)
	s.mu.Unlock()
	for _, e := range entries {
		name := Dir + "/" + e.Name
		if _, ok := serialOf(e); ok && !slices.ContainsFunc(loaded, func(k kept) bool { return k.name == name }) {
			s.Replace(name)
		}
		for i := range s.spares {
			if name == spareName(i) && !e.Dir {
				s.spares[i] = min(e.Size, e.Allocated)
			}
		}
	}
	s.found = true
	return nil
}

// Reserve sets the room for the next snapshots aside, unless it has been. It is left half as large again as the
// catalog could become now, and made larger when a quarter is left. It asks the budget, because it is for snapshots that come later:
// one that is written does not.
func (s *Set) Reserve() error {
	defer s.noteSpare()
	if err := s.findSpares(); err != nil {
		return err
	}
	var bound int64
	s.cfg.Ledger.Read(func(cat *catalog.Catalog) { bound = int64(cat.SnapshotBound()) })
	slack := slackOf(s.cfg.Journal.FileSize())
	s.mu.Lock()
	missing := max(1, len(s.spares)-len(s.mu.files))
	s.mu.Unlock()
	for _, size := range s.spares {
		if size >= bound+bound/4+slack/2 {
			missing--
		}
	}
	if missing <= 0 {
		return nil
	}
	if err := s.makeDir(); err != nil {
		return fmt.Errorf("make %s: %w", Dir, err)
	}
	for _, i := range s.spares.bySize() { // what is there already is made larger
		if missing == 0 || s.spares[i] >= bound+bound/4+slack/2 {
			continue
		}
		if err := s.allocateSpare(i, bound+bound/2+slack); err != nil {
			return err
		}
		missing--
	}
	return nil
}

// allocateSpare makes a spare file at least so large, if need be with the room of files kept for appends.
func (s *Set) allocateSpare(i int, size int64) error {
	f, err := OpenOrCreate(s.cfg.FS, spareName(i))
	if err != nil {
		return fmt.Errorf("reserve space for the next snapshot: %w", err)
	}
	for {
		if err = s.cfg.Journal.Room.Fits(size - s.spares[i]); err == nil {
			err = f.Allocate(size)
		}
		if !errors.Is(err, fsys.ErrNoSpace) {
			break
		}
		if dropped, dropErr := s.cfg.Journal.Directory.DropFree(); !dropped {
			err = errors.Join(err, dropErr)
			break
		}
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("reserve %d bytes for the next snapshot: %w", size, err)
	}
	s.spares[i] = size
	return nil
}

// noteSpare tells Lacks of what is set aside.
func (s *Set) noteSpare() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.spare = slices.Max(s.spares[:])
}

// Lacks is how much larger a snapshot of so many bytes is than the file that is set aside for the next one.
func (s *Set) Lacks(bytes int) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(0, int64(bytes)-s.mu.spare)
}

// keepAsSpare gives the room of a snapshot that is no longer needed to the next one. The old name must be gone from
// the disk before anything is written under the new one, or a crash would show it with what the next snapshot holds.
func (s *Set) keepAsSpare(i int, old kept) error {
	err := s.cfg.FS.Rename(old.name, spareName(i))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		if err = s.cfg.FS.SyncDir(Dir); err != nil {
			err = errors.Join(err, s.cfg.FS.Remove(spareName(i)))
		}
	}
	if err != nil {
		return fmt.Errorf("keep the space of %s: %w", old.name, err)
	}
	s.spares[i] = old.bytes
	return nil
}

// Blank makes sure that nothing in the directory is from before a decision: what was forgotten by then must not be in the room of former
// snapshots either. As long as one is kept that is older, it does nothing: that many have to be written first.
func (s *Set) Blank(seq uint64) error {
	s.mu.Lock()
	older := slices.ContainsFunc(s.mu.files, func(k kept) bool { return k.seq < seq })
	s.mu.Unlock()
	if older {
		return nil
	}
	for i := range s.spares {
		if err := blank(s.cfg.FS, spareName(i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("clear %s: %w", spareName(i), err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.Since = seq
	return nil
}

// blank writes zeros over a file, which keeps its room.
func blank(fsy fsys.FS, name string) error {
	f, err := fsy.OpenWrite(name)
	if err != nil {
		return err
	}
	size, err := f.Size()
	zeros := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size && err == nil; off += int64(len(zeros)) {
		_, err = f.WriteAt(zeros[:min(int64(len(zeros)), size-off)], off)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// writeFile writes a snapshot into a spare file, syncs it, gives it its name and syncs the directory.
func writeFile(fsy fsys.FS, spare, name string, b []byte) error {
	f, err := OpenOrCreate(fsy, spare)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, 0); err == nil {
		err = f.Truncate(int64(len(b)))
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = fsy.Rename(spare, name)
	}
	if err == nil {
		err = fsy.SyncDir(Dir)
	}
	return err
}

// OpenOrCreate opens a file to be written, which it makes if it is not there.
func OpenOrCreate(fsy fsys.FS, name string) (fsys.File, error) {
	f, err := fsy.OpenWrite(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fsy.Create(name)
	}
	return f, err
}
