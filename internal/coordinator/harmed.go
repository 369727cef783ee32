package coordinator

import (
	"maps"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// The coordinator remembers which hot files are damaged. Such a file is recycled as soon as no record is sought in it.

// lookedAt notes that a file was looked at for records that cannot be read, and whether it is damaged.
func (co *core) lookedAt(f *journal.File, harmed bool) {
	var unlisted bool
	if harmed {
		_, runs, err := co.cfg.Journal.Sealer.SealedAs(f)
		co.cfg.Ledger.Read(func(cat *catalog.Catalog) {
			known, _ := cat.File(f.ID)
			unlisted = err != nil || len(runs) > len(known.Runs)
		})
	}
	co.mu.Lock()
	defer co.mu.Unlock()
	if co.mu.looked[f.ID] = true; harmed {
		co.mu.harmed[f.ID], co.mu.unlisted[f.ID] = true, unlisted
	}
}

// mayHoldDead reports whether a damaged hot file may hold deleted or trimmed records. The mutex of core is held.
func (co *core) mayHoldDead(cat *catalog.Catalog, file uint64) bool {
	f, _ := cat.File(file)
	return co.mu.unlisted[file] || slices.ContainsFunc(f.Runs, func(r catalog.Run) bool {
		r.Last = r.First // Live looks at the last record, and here the first one counts
		return !cat.Live(r)
	})
}

// Harmed says that a hot file is damaged. If its pack has all that is looked for, the file goes.
func (c *Coordinator) Harmed(file uint64) {
	c.mu.Lock()
	news := !c.mu.harmed[file]
	c.mu.harmed[file] = true
	c.mu.Unlock()
	if news {
		c.cfg.Journal.FilesMayBeFree()
	}
}

// noteHarmed notes the hot files in which earlier lives have missed records. Once these records are trimmed, the
// catalog no longer says that the file is damaged.
func (c *Coordinator) noteHarmed() {
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		if !cat.Lacking() {
			return
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		for f := range cat.Files() {
			if open, givenUp := cat.MissingIn(f.Pack); len(open)+len(givenUp) > 0 {
				c.mu.harmed[f.File] = true
			}
		}
	})
}

// RecyclesHarmed reports whether a damaged hot file is about to be recycled, and no failure has prevented that.
func (c *Coordinator) RecyclesHarmed() (due bool) {
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) { due = c.harmedFile(cat) != 0 || c.harmedLingers(cat) })
	return due && c.LastError(Recycle) == nil && c.LastError(Snapshot) == nil
}

// harmedLingers reports whether the journal still has a damaged hot file whose recycling has been decided.
func (co *core) harmedLingers(cat *catalog.Catalog) bool {
	co.mu.Lock()
	harmed := slices.Collect(maps.Keys(co.mu.harmed))
	co.mu.Unlock()
	unsealed, _ := co.cfg.Journal.OldestUnsealed()
	return slices.ContainsFunc(harmed, func(file uint64) bool {
		_, known := cat.File(file)
		return !known && file < unsealed && co.cfg.Journal.Hot(file) != nil
	})
}

// harmedFile is a damaged hot file whose pack has all that is looked for, 0 for none.
func (co *core) harmedFile(cat *catalog.Catalog) uint64 {
	co.mu.Lock()
	defer co.mu.Unlock()
	for file := range co.mu.harmed {
		if cat.Packed(file) && co.mover.GoesSoon(cat, file) {
			return file
		}
	}
	return 0
}
