package coordinator

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/merge"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/segment"
)

// cutter cuts sealed files into packs.
type cutter struct {
	*core
	cutting  turns
	watch    stopwatch
	cutShort uint64 // the hot file whose pack has run out of room, 0 for none
}

// cut writes each live run of a sealed file as a segment into a pack, and decides that the pack has them. From then on
// the file may be recycled when its room is needed. Unreadable records are missing in the pack, and the decision lists
// them. A file that has died may be recycled during its cut.
func (ct *cutter) cut(file uint64) error {
	f := ct.cfg.Journal.Hot(file)
	if f == nil {
		return nil
	}
	ct.cutting.since = f.FullAt()
	defer func() { ct.cutting.since = time.Time{} }() // a pack that is mended does not wait
	ct.sitOut(&ct.cutting.burst, byCutter)
	ct.startWatch(file)
	if err := ct.takeID(byCutter); err != nil {
		return err
	}
	defer ct.giveID()
	ct.countBacklog()
	var pack, generation uint64
	var runs []catalog.Run
	size, forForget := int64(0), false
	defer ct.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Cutting = 0 })
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		st.Cutting, generation, forForget = file, st.Files.Of(file).Generation, ct.forgetNeedsRoom(st, file)
		if pack = cat.NextPack(); pack == st.Merges.ID {
			pack++
		}
		if state, _ := cat.File(file); state.Pack == 0 {
			runs = liveRuns(cat, file)
		}
	})
	if len(runs) == 0 || pack > packs.MaxID {
		return nil
	}
	if r := ct.cfg.WarmRoom; r != nil {
		size = ct.foreseenPack(f, runs)
		err := r.Admit(size, ct.spare(size))
		if err != nil && forForget {
			err = ct.admitForgetting(size)
		}
		if err != nil {
			return fmt.Errorf("compress %s: %w", f.Name(), err)
		}
	}
	k := packer{c: ct, file: f, pack: pack}
	w, err := ct.cfg.Warm.Write(pack, k.pass, ct.cutting.Calm, func(add func([]byte) error) error { return k.runs(runs, add) })
	if err == nil && w.Size > size && ct.cutShort != file && !forForget {
		err = ct.checkSpare(pack, w.Size)
	}
	if errors.Is(err, fsys.ErrNoSpace) {
		ct.cutShort = file
	}
	if overtaken := ct.noteUncut(file, generation, k.unread); err != nil {
		return ct.uncut(file, fmt.Errorf("compress %s: %w", f.Name(), errors.Join(err, overtaken)))
	}
	err = ct.decide(byCutter, func(cat *catalog.Catalog) (catalog.Decision, error) {
		return catalog.Packed{Pack: pack, File: file, Size: w.Size, Checksum: w.Checksum, Hash: w.Hash, Segments: k.segments, Places: k.places, Missing: catalog.Joined(k.missing)}, nil
	})
	if err != nil {
		return ct.uncut(file, fmt.Errorf("record that %s is in pack %d: %w",
			f.Name(), pack, errors.Join(err, ct.unwrite(pack))))
	}
	ct.stopWatch(f.End())
	if len(k.missing) > 0 || k.found != nil {
		ct.lookedAt(f, generation, true)
		if err := ct.cfg.Journal.Sealer.TellDamage(f); err != nil && !errors.Is(err, read.ErrStale) {
			return err
		}
	}
	ct.event(Event{Action: Action{Kind: Cut, File: file, Pack: pack}, Detail: fmt.Sprintf(
		"journal file %d was compressed into pack %d, from %d to %d bytes (streams: %d)",
		file, pack, k.off, w.Size, len(k.segments))})
	return nil
}

// checkSpare removes a new pack that is larger than foreseen, if it has used room that must stay free.
func (ct *cutter) checkSpare(pack uint64, size int64) error {
	spare := ct.spare(size)
	if spare == 0 {
		return nil
	}
	err := ct.cfg.WarmRoom.Admit(spare, 0)
	if err == nil {
		return nil
	}
	return errors.Join(err, ct.unwrite(pack))
}

// foreseenPack estimates the size of a hot file's pack: one and a half times its size at the compression ratio of the
// newest pack. If the file's pack has run out of room before, no compression is assumed. Dead records do not count.
func (ct *cutter) foreseenPack(f *journal.File, runs []catalog.Run) (bytes int64) {
	bytes = min(f.Size(), ct.liveBytes(f, runs))
	if ct.cutShort != f.ID {
		ct.cfg.Ledger.Read(func(cat *catalog.Catalog) { bytes = compressed(cat, bytes) })
	}
	return bytes
}

func compressed(cat *catalog.Catalog, bytes int64) int64 {
	id, ok := cat.NewestPack()
	if !ok {
		return bytes
	}
	w := cat.Weight(id)
	return min(bytes, int64(1.5*float64(bytes)*float64(w.Size)/float64(max(1, w.Raw)))+8<<10)
}

// liveBytes returns the uncompressed size of the segments for a file's live runs. If that is not known, it returns the
// size of the file.
func (ct *cutter) liveBytes(f *journal.File, runs []catalog.Run) (bytes int64) {
	var all int
	ct.cfg.Ledger.Read(func(cat *catalog.Catalog) { state, _ := cat.File(f.ID); all = len(state.Runs) })
	if len(runs) == all {
		return f.Size()
	}
	for _, r := range runs {
		run, err := ct.cfg.Journal.Records.RunOf(f.File, r.Ordinal)
		if err != nil {
			return f.Size()
		}
		bytes += run.Bytes() + segmentMore
	}
	return withMore(bytes)
}

// segmentMore is the size of a segment without its records: mostly zeros, which compress.
const segmentMore = 512

// uncut returns the error of a cut. If the file was recycled meanwhile, the cut counts as overtaken, not as failed.
func (ct *cutter) uncut(file uint64, err error) error {
	ct.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if _, there := cat.File(file); !there {
			st.Files.Edit(file).Uncut = sched.Uncut{}
			err = fmt.Errorf("%w: %w", errOvertaken, err)
		}
	})
	return err
}

// takeID takes the token for giving a pack its id, because the catalog offers only one id at a time. The cutter holds
// the token until its pack is decided.
func (co *core) takeID(who string) error {
	select {
	case co.ids <- struct{}{}:
		return nil
	default:
	}
	select {
	case co.ids <- struct{}{}:
		co.yield(who)
		return nil
	case <-co.stop:
		return errStopped
	}
}

func (co *core) giveID() { <-co.ids }

// makesRoom reports whether room is about to be made for an action that found none. That is the normal way in which
// files and packs are displaced, and no failure. If making the room fails, that failure is reported.
func (c *Coordinator) makesRoom(a Action) bool {
	return a.Kind == Cut && c.RoomComes() || a.Kind == Prepare && MayFreeRoom(c.state(workers[0].does, c.cfg.Journal.Changed().At()), everything)
}

// unwrite removes a written pack whose decision was refused. If the decision was accepted, the pack stays, even if the
// decision failed later.
func (co *core) unwrite(pack uint64) error {
	decided := false
	co.cfg.Ledger.Read(func(cat *catalog.Catalog) { _, decided = cat.PackFile(pack) })
	if decided {
		return nil
	}
	return co.cfg.Warm.Drop(pack)
}

// noteUncut notes that a file stays uncut because reading it failed with unread. If the file has been replaced since
// that generation, it notes nothing and returns errOvertaken. A nil error clears the note.
func (co *core) noteUncut(file, generation uint64, unread error) (overtaken error) {
	final := errors.As(unread, new(*read.DamageError)) || errors.Is(unread, segment.ErrTooLong)
	co.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if f := st.Files.Edit(file); f.Generation == generation {
			f.Uncut = sched.Uncut{Err: unread, Final: final}
		} else {
			overtaken = errOvertaken
		}
	})
	return overtaken
}

// packer makes the segments of one pack.
type packer struct {
	c        *cutter
	file     *journal.File                   // the file being cut, nil if the records come from elsewhere
	in       func(ordinal uint32) *read.File // the file of each stream, if file is nil
	pack     uint64
	off      int64
	passed   int
	segments []catalog.Segment
	missing  []catalog.Range             // the records of these segments that cannot be read
	from     Source                      // another source for missing records, nil for none
	found    map[uint32][]segment.Extent // record offsets, if the run index does not verify
	places   catalog.Places              // of the records in the segments
	builder  segment.Builder
	unread   error // an error of the file, as opposed to one of the pack
	other    bool  // the last error was not about the file
}

func (k *packer) runs(runs []catalog.Run, add func([]byte) error) error {
	for _, r := range runs {
		err := k.run(r, func(unit []byte) error { return k.others(add(unit)) })
		if err != nil {
			if !k.other {
				k.unread = err
			}
			return err
		}
	}
	return nil
}

// others notes that an error is not about the file that is cut.
func (k *packer) others(err error) error {
	k.other = err != nil
	return err
}

// runOf returns where the records of a run are. If the run index does not verify, indexed is false, the file is
// searched for the records, and their digest is unknown. If the file is missing, the run has no extents.
func (k *packer) runOf(r catalog.Run) (info segment.Run, indexed bool, err error) {
	file := k.of(r.Ordinal)
	info, err = k.c.cfg.Journal.Records.RunOf(file, r.Ordinal)
	var damage *read.DamageError
	if !errors.As(err, &damage) {
		return info, true, err
	}
	if file.State() != read.StateMissing && (k.found == nil || k.in != nil) {
		if k.found, err = file.Extents(); err != nil {
			return info, false, err
		}
	}
	return segment.Run{Ordinal: r.Ordinal, First: r.First, Last: r.Last, Restarted: r.First > 1, Extents: k.found[r.Ordinal]}, false, nil
}

// of is the file that has the records of a stream.
func (k *packer) of(ordinal uint32) *read.File {
	if k.in != nil {
		return k.in(ordinal)
	}
	return k.file.File
}

// run makes the segment of one run. The segment's digest must equal the digest taken when the file was sealed. If
// records are missing, the remaining records are verified by their checksums.
func (k *packer) run(r catalog.Run, add func([]byte) error) error {
	info, indexed, err := k.runOf(r)
	if err != nil {
		return err
	}
	head := segment.Header{
		Store: k.c.cfg.Store, ID: packs.SegmentID(k.pack, k.off), Nonce: segment.SegmentNonce(k.c.cfg.Store, k.pack, r.Ordinal),
	}
	start := segment.Start{Ordinal: r.Ordinal, First: r.First, Restarted: info.Restarted, Before: info.Before}
	b := &k.builder
	if err := b.Reset(head, start, add); err != nil {
		return err
	}
	if !indexed {
		err = b.Skip(r.First)
	}
	if err == nil {
		err = k.c.cfg.Journal.Records.ReadRun(k.of(r.Ordinal), &info, func(rec segment.Record, epoch uint64) error {
			if err := k.others(k.pass(len(rec.Payload))); err != nil {
				return err
			}
			return b.Add(rec, epoch)
		}, func(first, last uint64) error { return k.miss(r.Ordinal, first, last) })
	}
	if err != nil {
		return err
	}
	built, err := b.Finish(info.After)
	if err != nil {
		return err
	}
	if built.Last != r.Last || len(info.After) > 0 && !bytes.Equal(built.After, info.After) {
		return &read.DamageError{
			File: k.of(r.Ordinal).Name(), First: r.First, Last: r.Last, Problem: "the digest of the records does not match",
		}
	}
	k.segments = append(k.segments, catalog.Segment{
		Ordinal: r.Ordinal, First: r.First, Last: r.Last, Off: k.off, Len: built.Size, Newest: r.Newest,
	})
	k.places = merge.ExtendPlaces(k.places, &built)
	if k.off += built.Size; k.off > packs.MaxBytes {
		return fmt.Errorf("a pack of %d bytes: %w", k.off, segment.ErrTooLong)
	}
	return nil
}

// miss leaves out records that cannot be read, unless another source has them.
func (k *packer) miss(ordinal uint32, first, last uint64) error {
	skip := func(to uint64) error {
		if to == first {
			return nil
		}
		k.missing = append(k.missing, catalog.Range{Ordinal: ordinal, First: first, Last: to - 1})
		return k.builder.Skip(to)
	}
	if k.from != nil {
		err := k.from(ordinal, first, last, func(rec segment.Record, epoch uint64) error {
			err := skip(rec.Seq)
			first = rec.Seq + 1
			return errors.Join(err, k.builder.Add(rec, epoch))
		})
		if err != nil {
			return err
		}
	}
	return skip(last + 1)
}

// pass counts what has been cut, and lets appends in.
func (k *packer) pass(payload int) error { return k.c.pass(&k.passed, payload, &k.c.cutting, byCutter) }

// mostDropped is how many packs are dropped at once.
const mostDropped = 64
