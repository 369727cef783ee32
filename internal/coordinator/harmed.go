package coordinator

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/sched"
)

// The coordinator remembers which hot files are damaged. Such a file is recycled as soon as no record is sought in it.

// lookedAt notes that a file was looked at for records that cannot be read, and whether it is damaged. If the file has
// been replaced since that generation, it is searched again.
func (co *core) lookedAt(f *journal.File, generation uint64, harmed bool) {
	var runs int
	var err error
	if harmed {
		_, sealed, e := co.cfg.Journal.Sealer.SealedAs(f)
		runs, err = len(sealed), e
	}
	co.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		status := st.Files.Edit(f.ID)
		if status.Searched = status.Generation == generation; harmed {
			known, _ := cat.File(f.ID)
			status.Harmed, status.Unlisted = true, err != nil || runs > len(known.Runs)
		}
	})
}

// mayHoldDead reports whether a damaged hot file may hold deleted or trimmed records.
func (co *core) mayHoldDead(cat *catalog.Catalog, st *sched.State, file uint64) bool {
	f, _ := cat.File(file)
	return st.Files.Of(file).Unlisted || slices.ContainsFunc(f.Runs, func(r catalog.Run) bool {
		r.Last = r.First // Live looks at the last record, and here the first one counts
		return !cat.Live(r)
	})
}

// Harmed says that a hot file is damaged. If its pack has all that is looked for, the file goes.
func (c *Coordinator) Harmed(file uint64) {
	news := false
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		f := st.Files.Edit(file)
		news, f.Harmed = !f.Harmed, true
	})
	if news {
		c.cfg.Journal.FilesMayBeFree()
	}
}

// Replaced says that a damaged hot file was replaced by an intact copy.
func (c *Coordinator) Replaced(file uint64) {
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.FileReplaced(file) })
}

// noteHarmed notes the hot files in which earlier lives have missed records. Once these records are trimmed, the
// catalog no longer says that the file is damaged.
func (c *Coordinator) noteHarmed() {
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if !cat.Lacking() {
			return
		}
		for f := range cat.Files() {
			if open, givenUp := cat.MissingIn(f.Pack); len(open)+len(givenUp) > 0 {
				st.Files.Edit(f.File).Harmed = true
			}
		}
	})
}

// RecyclesHarmed reports whether a damaged hot file is about to be recycled, and no failure has prevented that.
func (c *Coordinator) RecyclesHarmed() (due bool) {
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		due = (c.harmedFile(cat, st) != 0 || c.harmedLingers(cat, st)) &&
			st.Actions[Recycle].Err == nil && st.Actions[Snapshot].Err == nil
	})
	return due
}

// harmedLingers reports whether the journal still has a damaged hot file whose recycling has been decided.
func (co *core) harmedLingers(cat *catalog.Catalog, st *sched.State) bool {
	unsealed, _ := co.cfg.Journal.OldestUnsealed()
	for file, f := range st.Files.All() {
		if _, known := cat.File(file); f.Harmed && !known && file < unsealed && co.cfg.Journal.Hot(file) != nil {
			return true
		}
	}
	return false
}

// harmedFile is a damaged hot file whose pack has all that is looked for, 0 for none.
func (co *core) harmedFile(cat *catalog.Catalog, st *sched.State) uint64 {
	for file, f := range st.Files.All() {
		if f.Harmed && cat.Packed(file) && co.mover.GoesSoon(cat, st, file) {
			return file
		}
	}
	return 0
}
