package sched

import (
	"iter"
	"maps"
	"time"

	"github.com/aof2/aof/internal/catalog"
)

// PackStatus is what this instance has learnt about the health of a pack. The zero value is a pack without problems.
type PackStatus struct {
	// Generation grows when the pack's file is replaced. An upload remembers it, and discards an error of an older file.
	Generation uint64

	// Replacing the file clears these:
	Lost       error     // why the pack cannot be read for its upload
	Rechecked  bool      // its object was checked since it became suspect
	FetchAfter time.Time // fetching it has failed, and no repair fetches it before this time
	Beyond     bool      // its object is missing or beyond repair: only a wish fetches it

	// These are about the object, or keep a repair from being repeated endlessly:
	SkipUntil time.Time // a confirmation has failed, and the bucket is not asked again before this time
	Bound     error     // why the object cannot be read, so that the pack has to stay on the disk
	Recut     bool      // this instance has rebuilt the pack from its journal file, or failed to
	Refilled  bool      // this instance has tried to rebuild it from its readable records and the source
	Rescued   bool      // this instance has tried to rebuild it with records from the journal tail
}

// FileStatus is what this instance has learnt about the health of a sealed journal file. The zero value is a file
// without problems.
type FileStatus struct {
	// Generation grows when the file is replaced. A job remembers it, and discards its findings about an older file.
	Generation uint64

	// Replacing the file clears these:
	Uncut    Uncut
	Searched bool // the file was searched for records that its pack lacks

	Harmed   bool // the file was found damaged; it is removed once its pack has all records that are sought
	Unlisted bool // it is damaged, and may hold streams that were deleted before it was sealed
	Yields   bool // it may be removed although its pack lacks records
}

// Uncut is why a sealed file could not be compressed. Other files come first.
type Uncut struct {
	Err   error
	Final bool // the file does not verify: only a repair or the next instance tries it again
}

// Table holds statuses by id. It has entries only for packs or files with problems, so it is cheap to scan.
type Table[S any] struct {
	entries map[uint64]*S
	edited  bool // since the last pruning
}

// Of returns a copy of a status.
func (t *Table[S]) Of(id uint64) (status S) {
	if s := t.entries[id]; s != nil {
		status = *s
	}
	return status
}

// Edit returns a status for changing. The pointer is valid until the lock is released.
func (t *Table[S]) Edit(id uint64) *S {
	if t.edited = true; t.entries == nil {
		t.entries = map[uint64]*S{}
	}
	if t.entries[id] == nil {
		t.entries[id] = new(S)
	}
	return t.entries[id]
}

// All yields the entries in no particular order. They may be changed.
func (t *Table[S]) All() iter.Seq2[uint64, *S] { return maps.All(t.entries) }

// Delete deletes an entry.
func (t *Table[S]) Delete(id uint64) { delete(t.entries, id) }

// prune deletes the entries that say nothing, if one was edited.
func (t *Table[S]) prune(isEmpty func(uint64, *S) bool) {
	if t.edited {
		maps.DeleteFunc(t.entries, isEmpty)
		t.edited = false
	}
}

// PackReplaced records that a pack has a new, intact file. Every repair and hydration calls it.
func (st *State) PackReplaced(pack uint64) {
	p := st.Packs.Edit(pack)
	p.Generation++
	p.Lost, p.Rechecked, p.FetchAfter, p.Beyond = nil, false, time.Time{}, false
}

// FileReplaced records that a journal file was replaced by an intact copy.
func (st *State) FileReplaced(file uint64) {
	f := st.Files.Edit(file)
	f.Generation++
	f.Uncut, f.Searched = Uncut{}, false
}

// CanRecut reports whether a pack is still needed, its journal file exists, and this instance has not rebuilt it yet.
func (st *State) CanRecut(cat *catalog.Catalog, pack uint64, f catalog.PackFile) bool {
	hot, there := cat.File(f.File)
	return f.Needed && there && hot.Pack == pack && !st.Packs.Of(pack).Recut
}

// follow deletes the statuses of packs that leave the catalog. The status of a file outlives the decision to recycle
// it, because a repair waits until the damaged file is gone. The keeper deletes that status.
func (st *State) follow(d catalog.Decision, _ *catalog.Catalog) {
	switch d := d.(type) {
	case catalog.Dropped:
		st.Packs.Delete(d.Pack)
	case catalog.Merged:
		for _, pack := range d.From {
			st.Packs.Delete(pack)
		}
	}
}

// prune keeps the tables small. Every hydration advances a generation, which matters only during the pack's upload.
func (st *State) prune() {
	st.Packs.prune(func(pack uint64, p *PackStatus) bool {
		now := time.Now()
		if p.SkipUntil.After(now) || p.FetchAfter.After(now) || pack == st.Sending {
			return false
		}
		return *p == PackStatus{Generation: p.Generation, SkipUntil: p.SkipUntil, FetchAfter: p.FetchAfter}
	})
	st.Files.prune(func(_ uint64, f *FileStatus) bool { return *f == FileStatus{} })
}
