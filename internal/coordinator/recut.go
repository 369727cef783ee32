package coordinator

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// If a pack has no intact copy on the disk or in the bucket, it is cut again while its hot file still exists. The
// result must equal the original byte for byte. Then the catalog is right again, and the hot file may be recycled when
// its room is needed.

// toRecut returns a pack to cut again that was not tried in this life, or 0.
func (ct *cutter) toRecut(cat *catalog.Catalog, st *sched.State) uint64 {
	if ct.cfg.HotOnly {
		return 0
	}
	for _, pack := range ct.cfg.Warm.Doubted() {
		if f, _ := cat.PackFile(pack); !f.Evicted && st.CanRecut(cat, pack, f) && !ct.mover.MayFetch(st, pack, f) {
			return pack
		}
	}
	if ct.mover.Bucket == nil {
		return 0
	}
	for _, pack := range ct.mover.Bucket.Packs.Doubted() {
		if f, _ := cat.PackFile(pack); f.Evicted && st.CanRecut(cat, pack, f) {
			return pack
		}
	}
	return 0
}

// Recuts reports whether a pack is being made again, or is due to be, from its hot file or from its own readable
// records.
func (c *Coordinator) Recuts() (due bool) {
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		due = st.Mending || c.toRecut(cat, st) != 0 || !c.cfg.HotOnly && c.toRefill(cat, st) != 0
	})
	return due
}

// cutFor cuts a file, or cuts a pack again. The pack is made from its hot file or, if that is damaged too, from the
// records that can still be read.
func (ct *cutter) cutFor(a Action) error {
	if a.Pack != 0 {
		f, refills := ct.refills(a.Pack)
		if !refills {
			err := ct.cutAgain(a.Pack)
			if f, refills = ct.refills(a.Pack); err == nil || !refills {
				return err
			}
		}
		return ct.mend(f, a.Pack)
	}
	was := uint64(0)
	ct.cfg.Ledger.Read(func(cat *catalog.Catalog) { f, _ := cat.File(a.File); was = f.Pack })
	if f := ct.cfg.Journal.Hot(a.File); was != 0 && f != nil {
		return ct.mend(f, was)
	}
	return ct.cut(a.File)
}

// mendsAlone repairs a damaged pack on the disk from its own bytes, and reports whether that made the pack intact.
// After an error the pack must stay, because a later repair may still save all its records.
func (ct *cutter) mendsAlone(pack uint64) (bool, error) {
	var p catalog.PackState
	var f catalog.PackFile
	var generation uint64
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		p, _ = cat.Pack(pack)
		f, _ = cat.PackFile(pack)
		generation = st.Files.Of(p.File).Generation
	})
	k := packer{c: ct}
	known := packs.Known{ID: pack, Size: p.Size, Raw: f.Raw, Checksum: p.Checksum}
	if p.Evicted || ct.cfg.Warm.Sound(pack) {
		return false, nil
	}
	if repaired, err := ct.cfg.Warm.RepairAlone(known, p.Hash, k.pass); !repaired {
		if f := ct.cfg.Journal.Hot(p.File); err != nil && f != nil {
			ct.lookedAt(f, generation, false) // or Looks stays true for as long as the disk fails
		}
		ct.mendLater(p.File, pack, err)
		return false, err
	}
	// The pack may be made again should it be damaged once more.
	ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Packs.Edit(pack).Refilled = false })
	ct.mover.IsBack(pack)
	detail := fmt.Sprintf("pack %d was damaged, and was repaired without a loss", pack)
	ct.event(Event{Action: Action{Kind: Cut, File: p.File, Pack: pack}, Detail: detail})
	return true, ct.mover.RemoveIfGivenUp(pack)
}

// refills reports whether a pack is to be made again from its readable records. It also returns the pack's hot file, or
// nil if the file is gone or not needed.
func (ct *cutter) refills(pack uint64) (f *journal.File, is bool) {
	hot := uint64(0)
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		is = ct.toRefill(cat, st) == pack
		if is && st.Packs.Of(pack).Recut && cat.Weight(pack).Hot { // other files may be recycled at any moment
			p, _ := cat.PackFile(pack)
			hot = p.File
		}
	})
	if hot != 0 {
		f = ct.cfg.Journal.Hot(hot)
	}
	return f, is
}

// cutAgain makes a pack anew from its hot file.
func (ct *cutter) cutAgain(pack uint64) error {
	var p catalog.PackState
	var raw int64
	ct.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		p, _ = cat.Pack(pack)
		f, _ := cat.PackFile(pack)
		raw = f.Raw
	})
	f := ct.cfg.Journal.Hot(p.File)
	if f == nil {
		return nil
	}
	ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Recutting = pack })
	defer ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Recutting = 0 })
	if r := ct.cfg.WarmRoom; r != nil {
		if err := r.Admit(p.Size, 0); err != nil {
			return fmt.Errorf("compress %s again: %w", f.Name(), err)
		}
	}
	k := packer{c: ct, file: f, pack: pack}
	known := packs.Known{ID: pack, Size: p.Size, Raw: raw, Checksum: p.Checksum}
	fetch := ct.cfg.Warm.Encode(p.Places == catalog.Places{}, func(add func([]byte) error) error {
		var runs []catalog.Run
		for _, s := range p.Segments {
			runs = append(runs, catalog.Run{Ordinal: s.Ordinal, First: s.First, Last: s.Last, Newest: s.Newest})
		}
		return k.runs(runs, add)
	})
	var err error
	if p.Evicted {
		if err = ct.cfg.Warm.Hydrate(known, p.Hash, k.pass, fetch); err == nil {
			err = ct.mover.Settle(byCutter, known)
		}
	} else {
		err = ct.cfg.Warm.Repair(known, p.Hash, k.pass, fetch)
	}
	// The pack is being fetched right now, and the fetched copy may be damaged too.
	fetched := errors.Is(err, fs.ErrExist) || errors.Is(err, warm.ErrUnknown)
	needed := false
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		st.Packs.Edit(pack).Recut = !errors.Is(err, fsys.ErrNoSpace) && !errors.Is(err, errStopped) && !fetched
		now, _ := cat.PackFile(pack)
		_, there := cat.File(p.File)
		needed = now.Needed && there
	})
	if err != nil && !needed {
		return fmt.Errorf("%w: %w", errOvertaken, err)
	}
	if err != nil {
		return fmt.Errorf("pack %d has no intact copy, and %s, which has its records, cannot be compressed again: %w",
			pack, f.Name(), err)
	}
	ct.mover.IsBack(pack)
	ct.event(Event{Action: Action{Kind: Cut, File: f.ID, Pack: pack}, Detail: fmt.Sprintf("pack %d had no intact copy, "+
		"and was rebuilt from file %d", pack, f.ID)})
	return ct.mover.RemoveIfGivenUp(pack)
}
