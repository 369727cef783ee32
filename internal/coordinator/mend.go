package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// A hot file with unreadable records stays beside its pack, which lacks them. The file is read again in each life,
// and when an intact copy was put in its place. If it has records that the pack lacks, it is cut again, and the new
// pack replaces the old one. While there is a Source, packs without a hot file are made again too.

// looksAgain reports whether a file is to be searched for records that its pack lacks.
func (co *core) looksAgain(cat *catalog.Catalog, st *sched.State, f *catalog.FileState) bool {
	open, _ := cat.MissingIn(f.Pack)
	return len(open) > 0 && !st.Files.Of(f.File).Searched && st.Merges.ID == 0 // a merge may want the next id
}

// Source has copies of records that cannot be read here.
type Source = sched.Source

// LookAgain has all files searched again for records that their packs lack, and has failed cuts tried again.
// Unreadable records are taken from the source, nil for none. With objects, a pack is also made again if only a
// damaged object is left of it. Looked ends this.
func (c *Coordinator) LookAgain(from Source, objects bool) {
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		for _, f := range st.Files.All() {
			f.Searched, f.Uncut = false, sched.Uncut{}
		}
		for _, p := range st.Packs.All() {
			p.Refilled, p.Rescued = false, false
		}
		st.Repair.Asked, st.Repair.Objects, st.Repair.Source = true, objects, from
	})
	c.cfg.Journal.FilesMayBeFree()
}

// GiveUpAbsent makes the records of absent objects count as lost, until Looked.
func (c *Coordinator) GiveUpAbsent() {
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Repair.GivesUp = true })
}

// Looked ends what LookAgain has begun.
func (c *Coordinator) Looked() {
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Repair = sched.Repair{Asked: st.Repair.Asked} })
}

// Looks reports whether a file is being looked at, or is still to be, for records that its pack lacks.
func (c *Coordinator) Looks() (due bool) {
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		due = !c.cfg.HotOnly && c.toRefill(cat, st) != 0
		for f := range cat.Files() {
			open, _ := cat.MissingIn(f.Pack)
			due = due || !c.cfg.HotOnly && len(open) > 0 && !st.Files.Of(f.File).Searched
		}
		due = due || st.Mending
	})
	return due
}

// toRefill returns a pack without a hot file that is to be made again, 0 for none. The pack is damaged, or it lacks
// records that the source may have.
func (co *core) toRefill(cat *catalog.Catalog, st *sched.State) uint64 {
	for _, pack := range co.cfg.Warm.Doubted() {
		if co.isSalvaged(cat, st, pack) && !st.Packs.Of(pack).Refilled {
			return pack
		}
	}
	if co.mover.Bucket != nil {
		for _, pack := range co.mover.Bucket.Packs.Doubted() { // and so may be its hot file
			f, _ := cat.PackFile(pack)
			if p := st.Packs.Of(pack); f.Needed && !co.cfg.Warm.Sound(pack) && p.Recut && !p.Refilled && cat.Weight(pack).Hot {
				return pack
			}
		}
	}
	for _, pack := range co.OnlyDamaged(cat) {
		if st.Repair.Objects && !st.Packs.Of(pack).Refilled {
			return pack
		}
	}
	for _, pack := range cat.LackingPacks() {
		open, givenUp := cat.MissingIn(pack)
		asks := st.Repair.Source != nil && len(open)+len(givenUp) > 0 && (len(open) == 0 || !cat.Weight(pack).Hot)
		if asks && !st.Packs.Of(pack).Refilled || !st.Packs.Of(pack).Rescued && co.mover.Tail.Rescued(open) {
			return pack
		}
	}
	return 0
}

// OnlyDamaged returns the packs whose object is damaged or gone, and that have no sound file on the disk.
func (co *core) OnlyDamaged(cat *catalog.Catalog) (packs []uint64) {
	if co.mover.Bucket == nil {
		return nil
	}
	return slices.DeleteFunc(co.mover.Bucket.Packs.Doubted(), func(pack uint64) bool {
		f, _ := cat.PackFile(pack)
		return !f.Needed || co.cfg.Warm.Sound(pack) || cat.Weight(pack).Hot
	})
}

// isSalvaged reports whether a damaged pack is made again without its unreadable records. No other copy has the other
// records, except a hot file that is damaged too. They have to get into the bucket, or mending was asked for.
func (co *core) isSalvaged(cat *catalog.Catalog, st *sched.State, pack uint64) bool {
	f, known := cat.PackFile(pack)
	if !known || !f.Needed {
		return false
	}
	w := cat.Weight(pack)
	return !w.Copied && (!w.Hot || st.Packs.Of(pack).Recut) && (co.mover.Bucket != nil || st.Repair.Asked)
}

// beginMending notes that a file or a pack is being examined. It refuses during a merge, which may want the next id.
func (co *core) beginMending(pack uint64) (ok bool) {
	co.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if ok = st.Merges.ID == 0; ok {
			st.Mending, st.Packs.Edit(pack).Refilled = true, true
		}
	})
	return ok
}

// source returns the source for the records that a pack lacks, nil for none. The tail of the bucket comes first.
func (co *core) source(st *sched.State, pack uint64, open []catalog.Range) Source {
	if !st.Packs.Of(pack).Rescued && co.mover.Tail.Rescued(open) {
		st.Packs.Edit(pack).Rescued = true
		return co.mover.Tail.Records
	}
	return st.Repair.Source
}

// mend makes a pack again if some of the records that it lacks can be read by now, or the source has them. The new
// pack is made from the hot file f, or from the old pack if f is nil.
func (ct *cutter) mend(f *journal.File, was uint64) (err error) {
	if err := ct.takeID(byCutter); err != nil {
		return err
	}
	defer ct.giveID()
	if !ct.beginMending(was) {
		return nil // it is looked at again behind the merge
	}
	defer ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Mending = false })
	if repaired, err := ct.mendsAlone(was); repaired || err != nil {
		return err
	}
	k := packer{c: ct, file: f}
	var last, generation uint64
	var p catalog.PackState
	defer func() { ct.mendLater(p.File, was, err) }()
	var open []catalog.Range
	var runs []catalog.Run
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		k.pack, last = cat.NextPack(), cat.LastSeq()
		p, _ = cat.Pack(was)
		open, _ = cat.MissingIn(was)
		k.from = ct.source(st, was, open)
		if f != nil {
			runs, generation = liveRuns(cat, f.ID), st.Files.Of(f.ID).Generation
			return
		}
		for _, g := range p.Segments {
			if r := (catalog.Run{Ordinal: g.Ordinal, First: g.First, Last: g.Last, Newest: g.Newest}); cat.Live(r) {
				runs = append(runs, r)
			}
		}
	})
	name, size := warm.Name(was), p.Size
	if f != nil {
		ct.lookedAt(f, generation, true)
		name, size = f.Name(), ct.foreseenPack(f, runs)
	} else {
		k.in = ct.copiesOf(&p)[0]
	}
	gone := p.Evicted && ct.mover.Bucket != nil && !ct.mover.Bucket.Packs.Sound(was)
	harmed := !p.Evicted && !ct.cfg.Warm.Sound(was)
	if f != nil && (gone || harmed) {
		gone = true // and the file has what is left
	} else if gone {
		name = "the object of " + name
	} else if harmed {
		if is, err := ct.isLost(was); !is {
			return err // the disk may give these bytes another time
		}
		gone = true
	} else if k.from == nil {
		if found, err := k.finds(open); err != nil {
			return ct.uncut(p.File, err)
		} else if !found {
			return nil
		}
	}
	if r := ct.cfg.WarmRoom; r != nil {
		if err := r.Admit(size, ct.spare(size)); err != nil {
			return fmt.Errorf("compress %s again: %w", name, err)
		}
	}
	return ct.remake(&k, runs, &p, last, name, gone)
}

// isLost reports whether a pack on the disk is damaged. A pack that is gone may be put back, so it counts only once
// mending was asked for.
func (ct *cutter) isLost(pack uint64) (bool, error) {
	damage, err := ct.cfg.Warm.Verify(context.Background(), pack, func() {})
	if errors.Is(err, fs.ErrNotExist) {
		asked := false
		ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { asked = st.Repair.Asked })
		return asked, nil
	}
	return err == nil && len(damage) > 0, err
}

// orPack returns a source that reads records in a copy of a pack. For records that the copy lacks, it asks from,
// unless that is nil.
func (ct *cutter) orPack(p *catalog.PackState, in func(ordinal uint32) *read.File, from Source) Source {
	old := packer{c: ct, in: in}
	return func(ordinal uint32, first, last uint64, add func(segment.Record, uint64) error) error {
		lost := func(a, b uint64) error {
			if a, b = max(a, first), min(b, last); from == nil || a > b {
				return nil
			}
			return from(ordinal, a, b, add)
		}
		i := slices.IndexFunc(p.Segments, func(g catalog.Segment) bool { return g.Ordinal == ordinal })
		if i < 0 || catalog.Within(p.Missing, catalog.Range{Ordinal: ordinal, First: first, Last: last}) {
			return lost(first, last)
		}
		info, _, err := old.runOf(catalog.Run{Ordinal: ordinal, First: p.Segments[i].First, Last: p.Segments[i].Last})
		if err != nil {
			return err
		}
		return ct.cfg.Journal.Records.ReadRun(old.of(ordinal), &info, func(rec segment.Record, epoch uint64) error {
			if rec.Seq < first || rec.Seq > last {
				return nil
			}
			return add(rec, epoch)
		}, lost)
	}
}

// mendLater has a pack made again when there is room, if there was none.
func (ct *cutter) mendLater(file, pack uint64, err error) {
	if !errors.Is(err, fsys.ErrNoSpace) {
		return
	}
	ct.cutShort = file // it may take more than was foreseen
	ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		p := st.Packs.Edit(pack)
		st.Files.Edit(file).Searched, p.Refilled, p.Rescued = false, false, false
	})
}

// remake writes a pack that replaces p. name is the file or object that is read. last is the last decision that was
// known when the runs were chosen. If p is gone, the new pack need not have more records than p had.
func (ct *cutter) remake(k *packer, runs []catalog.Run, p *catalog.PackState, last uint64, name string, gone bool) error {
	was := p.Pack
	for i, in := range slices.Backward(ct.copiesOf(p)) {
		if i > 0 || k.file != nil { // a file may have lost more since its cut; without a file, copy 0 is cut
			k.from = ct.orPack(p, in, k.from)
		}
	}
	w, err := ct.cfg.Warm.Write(k.pack, k.pass, ct.cutting.Calm, func(add func([]byte) error) error { return k.runs(runs, add) })
	if err == nil { // records that are left out must be durably trimmed or deleted before their last copy goes
		err = ct.cfg.Journal.WaitDecided(context.Background(), last)
	}
	if err == nil {
		err = ct.checkBadSector(p, k.missing)
	}
	if err == nil && ct.objectMayReturn(p, k.missing) {
		return ct.unwrite(k.pack)
	}
	if err != nil {
		err = fmt.Errorf("compress %s again: %w", name, errors.Join(err, ct.unwrite(k.pack)))
		if k.file == nil && errors.Is(err, fsys.ErrNoSpace) {
			return err // an overtaken cut is tried again at once, and this one would be for as long as the disk is full
		}
		return ct.uncut(p.File, err)
	}
	if !gone && slices.Equal(catalog.Joined(k.missing), p.Missing) || k.file == nil && ct.awaitsObject(p, runs, k.missing) {
		return ct.unwrite(k.pack) // the source has none of them either
	}
	err = ct.decide(byCutter, func(*catalog.Catalog) (catalog.Decision, error) {
		return catalog.Merged{Pack: k.pack, From: []uint64{was}, Size: w.Size, Checksum: w.Checksum, Hash: w.Hash, Segments: k.segments, Places: k.places, Missing: catalog.Joined(k.missing)}, nil
	})
	if err != nil {
		return ct.uncut(p.File, fmt.Errorf("record that pack %d replaces pack %d: %w",
			k.pack, was, errors.Join(err, ct.unwrite(k.pack))))
	}
	ct.event(Event{Action: Action{Kind: Cut, File: p.File, Pack: k.pack}, Mended: len(k.missing) == 0, Detail: fmt.Sprintf(
		"pack %d has records that pack %d lacked", k.pack, was)})
	return ct.replaced([]uint64{was})
}

// awaitsObject reports whether an evicted pack stays because its object may still be put back. That is so if the pack
// lacks all records of these runs, the new pack lacks them too, and some of them are not given up.
func (ct *cutter) awaitsObject(p *catalog.PackState, runs []catalog.Run, lacks []catalog.Range) bool {
	var open []catalog.Range
	ct.cfg.Ledger.Read(func(cat *catalog.Catalog) { open, _ = cat.MissingIn(p.Pack) })
	lacks = catalog.Joined(lacks)
	return p.Evicted && len(open) > 0 && !slices.ContainsFunc(runs, func(r catalog.Run) bool {
		all := catalog.Range{Ordinal: r.Ordinal, First: r.First, Last: r.Last}
		return !catalog.Within(p.Missing, all) || !catalog.Within(lacks, all)
	})
}

// objectMayReturn reports whether a pack stays because the new pack would lack records that its object has, and that
// object is absent rather than damaged. It may have been moved, or its disk may not be mounted. Only a repair without a
// backup, the first step of giving records up, counts it as lost.
func (ct *cutter) objectMayReturn(p *catalog.PackState, lacks []catalog.Range) bool {
	var f catalog.PackFile
	var ordered bool
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		f, _ = cat.PackFile(p.Pack)
		ordered = st.Repair.GivesUp
	})
	loses := slices.ContainsFunc(lacks, func(r catalog.Range) bool { return !catalog.Within(p.Missing, r) })
	if ordered || !loses || !f.Uploaded || ct.mover.Bucket == nil {
		return false
	}
	err := ct.mover.Bucket.Packs.Has(ct.mover.Context(), locator.Object(p.Pack, f))
	return !errors.Is(err, cold.ErrForeign)
}

// checkBadSector returns why a pack stays although a new pack is ready that lacks these records. They may lie in a bad
// sector, which the disk may read another time.
func (ct *cutter) checkBadSector(p *catalog.PackState, lacks []catalog.Range) error {
	file, err := ct.cfg.Warm.Pack(p.Pack)
	if err != nil || !slices.ContainsFunc(lacks, func(r catalog.Range) bool { return !catalog.Within(p.Missing, r) }) {
		return nil //nolint:nilerr // there is no file that could have more
	}
	if _, err := ct.cfg.Warm.Verify(context.Background(), p.Pack, func() {}); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !file.HasBadSector() {
		return nil
	}
	return fmt.Errorf("%w%s, and its records have no other copy: it is left unchanged", packs.ErrDamaged, fsys.BadSector)
}

// copiesOf returns the copies of a pack, the nearest first. Each gives the segment of a stream as a file.
func (ct *cutter) copiesOf(p *catalog.PackState) (copies []func(ordinal uint32) *read.File) {
	cfg := locator.Config{Ledger: ct.cfg.Ledger, Warm: ct.cfg.Warm, Store: ct.cfg.Store}
	at := ct.cfg.Ledger.Location(p.Pack)
	run := func(ordinal uint32) catalog.PackRun {
		i, _ := slices.BinarySearchFunc(p.Segments, ordinal, func(g catalog.Segment, o uint32) int { return cmp.Compare(g.Ordinal, o) })
		return p.Run(p.Segments[i])
	}
	if ct.mover.Bucket != nil && at.Evicted {
		cfg.Cold = ct.mover.Bucket.Packs
	}
	loc := locator.New(cfg)
	copies = append(copies, func(ordinal uint32) *read.File {
		r := run(ordinal)
		return loc.File(ordinal, r, at, read.Wanted{End: r.Last, All: true})
	})
	if ct.mover.Bucket == nil || at.Evicted || !at.Uploaded {
		return copies
	}
	if o, err := ct.mover.Bucket.Packs.Pack(p.Pack); err == nil {
		copies = append(copies, func(ordinal uint32) *read.File {
			return loc.In(ordinal, run(ordinal), o.Name(), o.Part(0, o.Size(), false, nil))
		})
	}
	return copies
}

// finds reports whether one of the records can be read.
func (k *packer) finds(open []catalog.Range) (found bool, err error) {
	for i, r := range open {
		if i > 0 && open[i-1].Ordinal == r.Ordinal {
			continue // its stream was read
		}
		info, _, err := k.runOf(catalog.Run{Ordinal: r.Ordinal, First: r.First, Last: r.Last})
		if err != nil {
			return false, err
		}
		err = k.c.cfg.Journal.Records.ReadRun(k.of(r.Ordinal), &info, func(rec segment.Record, _ uint64) error {
			if catalog.Within(open, catalog.Range{Ordinal: r.Ordinal, First: rec.Seq, Last: rec.Seq}) {
				return errFound
			}
			return k.pass(len(rec.Payload))
		}, func(uint64, uint64) error { return nil })
		if errors.Is(err, errFound) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}

var errFound = errors.New("coordinator: found")

// replaced queues packs that a merged pack has replaced. The keeper removes each once it has no readers left.
func (co *core) replaced(packs []uint64) (err error) {
	var retired []sched.Replaced
	for _, id := range packs {
		switch ended, e := co.cfg.Warm.Retire(id); {
		case e == nil:
			retired = append(retired, sched.Replaced{Pack: id, Ended: ended})
		case !errors.Is(e, warm.ErrUnknown):
			err = errors.Join(err, e)
		}
	}
	co.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Merges.Replaced = append(st.Merges.Replaced, retired...)
	})
	return err
}

// liveRuns are the runs of a file that can still be read.
func liveRuns(cat *catalog.Catalog, file uint64) (runs []catalog.Run) {
	f, _ := cat.File(file)
	for _, r := range f.Runs {
		if cat.Live(r) {
			runs = append(runs, r)
		}
	}
	return runs
}
