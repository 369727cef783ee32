package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// A caller may have to be sure that some records are gone. Forget does at once, for some streams, what happens to all
// dead records after DeletedAge: hot files that hold them are recycled, packs are rewritten without them, and the old
// objects are erased.

// Forgetting is a caller's handle of a request to remove every copy of some dead records.
type Forgetting struct {
	c    *Coordinator
	req  *sched.Forget
	calm func() // ends the mover's hurry for this request
}

// mostTries is how often a pack is written again for one request. Work that overtook an attempt comes first.
const mostTries = 3

// Forget asks to remove every copy of each stream's records before the given seq. The records must be durably deleted
// or trimmed, and their hot files sealed. The caller calls Withdraw when it stops waiting. Hot files with records of
// streams that the catalog no longer knows are recycled too.
func (c *Coordinator) Forget(before map[uint32]uint64) *Forgetting {
	req := &sched.Forget{Before: before, Tries: map[uint64]int{}, Why: map[uint64]error{}}
	f := &Forgetting{c: c, req: req, calm: func() {}}
	if c.mover.Bucket != nil {
		f.calm = c.mover.HurryErasing()
	}
	cat, _ := c.cfg.Ledger.Freeze()
	holds := func(ordinal uint32, first uint64) bool {
		_, known := cat.ByOrdinal(ordinal)
		upTo, asked := before[ordinal]
		return !known || asked && first < upTo
	}
	req.Files = c.cfg.Journal.Holding(holds, func(decision []byte) bool {
		ordinal := catalog.Names(decision)
		return ordinal != 0 && holds(ordinal, math.MaxUint64-1) // as if the decision were the stream's last record
	})
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Forgets = append(st.Forgets, req) })
	c.cfg.Journal.FilesMayBeFree()
	return f
}

// Withdraw takes the request back.
func (f *Forgetting) Withdraw() {
	f.calm()
	f.c.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Forgets = slices.DeleteFunc(st.Forgets, func(o *sched.Forget) bool { return o == f.req })
	})
}

// Told counts up when the result of Step has changed without an action or a move. The merger advances it: no pack holds
// the records any more, or a pack cannot be written again. It has nothing to do with telling the bucket.
func (f *Forgetting) Told() *mark.Mark { return &f.req.Told }

// forgottenFile returns a hot file to recycle for a Forget request, or 0.
func (co *core) forgottenFile(cat *catalog.Catalog, st *sched.State) uint64 {
	for _, f := range st.Forgets {
		for _, file := range f.Files {
			if !cat.Packed(file) {
				continue
			}
			if co.mover.LetGo(cat, st, file); co.mover.GoesSoon(cat, st, file) { // Forget is a person's order
				return file
			}
		}
	}
	return 0
}

// forgetNeedsRoom reports whether a Forget request waits for this hot file or a later one, on a disk that packs and hot
// files share. Then the file's pack need not leave spare room. In return, the free files are removed as soon as this
// file is recycled, which gives the room back.
func (co *core) forgetNeedsRoom(st *sched.State, file uint64) bool {
	return co.cfg.WarmRoom != nil && co.cfg.WarmRoom.Limit() == 0 &&
		slices.ContainsFunc(st.Forgets, func(f *sched.Forget) bool {
			return slices.ContainsFunc(f.Files, func(id uint64) bool { return id >= file })
		})
}

// admitForgetting asks for room for a pack that replaces a file or pack with records to forget. If packs share the disk
// with the journal, free files of the journal are removed to make room.
func (co *core) admitForgetting(size int64) error {
	for r := co.cfg.WarmRoom; ; {
		err := r.Admit(size, 0)
		if err == nil || r.Limit() > 0 {
			return err
		}
		if dropped, _ := co.cfg.Journal.Directory.DropFree(); !dropped {
			return err
		}
	}
}

// ForgetNeeds returns the size of the largest pack that must be written before the file or pack it replaces can be
// removed. others has the sizes of the surviving records, by hot file and stream. packs lists the packs that are
// written again.
func ForgetNeeds(cat *catalog.Catalog, others [][]int64, packs []uint64) (most int64) {
	for _, streams := range others {
		bytes := int64(0)
		for _, n := range streams {
			bytes += n + segmentMore
		}
		if len(streams) > 0 {
			most = max(most, compressed(cat, withMore(bytes)))
		}
	}
	for _, id := range packs {
		most = max(most, foreseen(cat.Weight(id)))
	}
	return most
}

// chooseForgotten chooses a pack to write again for a Forget request, unless a merge is running in the bucket.
func (mg *merger) chooseForgotten(forgets []*sched.Forget) {
	m := &mg.merging
	for _, f := range forgets {
		var packs []catalog.Weight
		quiet := false
		mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
			quiet = mg.quiet(cat, st)
			for _, id := range mg.packsToForget(cat, f) {
				packs = append(packs, cat.Weight(id))
			}
			// No merge is running on the disk, so the replaced packs are already queued for removal.
			if settled := len(packs) == 0; settled != f.Settled {
				f.Settled = settled
				f.Told.Advance(f.Told.At() + 1)
			}
		})
		for _, w := range packs {
			if m.far != nil || len(m.next.packs) > 0 {
				return
			}
			if w.Hot || w.LiveSegments == 0 || mg.mover.Bucket != nil && !mg.mayReplace(w) {
				continue // the pack has to wait, or will be dropped
			}
			g := mg.alone(w)
			obstacle := mg.obstacleTo(g)
			switch {
			case g.far && !quiet:
				mg.bucketConfirmed() // makes this life claim the bucket
			case !mg.mayRewrite(w):
				mg.noteFailed(f, w.Pack, cmp.Or(mg.whyLeftOut(w.Pack), errNotRewritten))
			case obstacle != nil && (mg.RoomComes() || mg.removalComes()):
				m.defers = true // the pack is checked again after that work
			case f.Tries[w.Pack] == 0:
				f.Tries[w.Pack]++
				m.next = mg.together(g, packs)
			case f.Tries[w.Pack] < mostTries:
				f.Tries[w.Pack]++
				m.next = g
			default:
				mg.noteFailed(f, w.Pack, cmp.Or(mg.LastError(Merge), obstacle, errOvertaken))
			}
		}
	}
}

// obstacleTo returns the error that would end a merge of the group now, or nil.
func (mg *merger) obstacleTo(g group) error {
	if mg.cfg.WarmRoom != nil && !g.far {
		if err := mg.admitForgetting(mg.needs(g)); err != nil {
			return err
		}
	}
	return mg.overtakes(g)
}

// together extends a pack that is written again by the packs of others that follow it, as far as they can be merged. A
// merge costs the same few syncs for any number of packs.
func (mg *merger) together(first group, others []catalog.Weight) group {
	if first.far {
		return first
	}
	var packs []catalog.Weight
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		if !mg.near.on {
			mg.near.begin(cat, mg.retention.Limits)
		}
		packs = mg.near.from(cat, first.packs[0])
	})
	packs = slices.DeleteFunc(packs, func(w catalog.Weight) bool { return w.LiveSegments == 0 }) // they are dropped
	may := func(w catalog.Weight) bool {
		return slices.ContainsFunc(others, func(o catalog.Weight) bool { return o.Pack == w.Pack }) && mg.mayRewrite(w)
	}
	follows := func(w catalog.Weight) bool { return !mg.merging.parted[w.Pack] }
	g := joined(packs, 1, may, follows, func(g group) bool {
		g.ripe, g.frees = first.ripe, first.frees
		return !mg.isTooLarge(g) && mg.roomFor(g) && mg.limitsLet(g.packs)
	})
	if len(g.packs) == 0 {
		return first
	}
	g.ripe, g.frees = first.ripe, first.frees
	return g
}

var errNotRewritten = errors.New("it does not verify")

// packsToForget returns the packs that hold records of a request. A store without a bucket skips evicted packs: it is a
// backup, and their objects belong to the original.
func (co *core) packsToForget(cat *catalog.Catalog, f *sched.Forget) (packs []uint64) {
	for _, ordinal := range slices.Sorted(maps.Keys(f.Before)) {
		packs = append(packs, cat.LeftoversOf(ordinal, f.Before[ordinal])...)
	}
	if co.mover.Bucket == nil {
		packs = slices.DeleteFunc(packs, func(id uint64) bool { return cat.Location(id).Evicted })
	}
	slices.Sort(packs)
	return slices.Compact(packs)
}

// noteFailed notes the first reason why a pack cannot be written again. Step returns it to the caller.
func (mg *merger) noteFailed(f *sched.Forget, pack uint64, err error) {
	mg.sched.Update(func(*catalog.Catalog, *sched.State) {
		if f.Why[pack] == nil {
			f.Why[pack] = err
			f.Told.Advance(f.Told.At() + 1)
		}
	})
}

// Sweep removes files that belong to no pack, because they may hold such records too.
func (f *Forgetting) Sweep() error { return f.c.cfg.Warm.RemoveLeft() }

// Settle makes the removal of files durable. Otherwise a loss of power could bring them back.
func (f *Forgetting) Settle() error {
	for _, dir := range []string{journal.Dir, warm.Dir, snapshot.Dir} {
		if err := f.c.cfg.FS.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("sync %s: %w", dir, err)
		}
	}
	return nil
}

// Holders lists the files and objects that may still hold some records.
type Holders struct {
	Files   []string  // below the store's directory
	Objects []string  // their keys
	Kept    int       // how many of these stay because another copy of the store may need the objects
	Until   time.Time // when the last of those may be removed; zero if there are none
	None    bool      // nothing holds the records any more
}

// noteKept notes that the last n holders stay until the given time, unless that time is zero.
func (h *Holders) noteKept(n int, until time.Time) {
	if until.IsZero() {
		return
	}
	if h.Kept += n; until.After(h.Until) {
		h.Until = until
	}
}

// Step returns the files and objects that may still hold such records. err is the first reason why some of them will
// stay for good. It is nil while the work can go on.
//
// Step also drives the request, which has two stages. In the first, hot files and packs hold the records. The call that
// finds none of them begins the second: it fixes the objects to wait for, and has the snapshots written anew.
func (f *Forgetting) Step() (h Holders, err error) {
	c, asks := f.c, false
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		for _, id := range f.req.Files {
			if s, there := cat.File(id); there {
				h.Files = append(h.Files, journal.FileName(id))
				if u := st.Files.Of(id).Uncut; s.LiveRuns > 0 && (u.Err != nil || c.cfg.HotOnly) {
					err = cmp.Or(err, fmt.Errorf("journal file %d holds other records that are not in a pack: %w",
						id, orHotOnly(u.Err)))
				}
				if c.mover.Bucket == nil && s.LiveRuns > 0 && s.Pack != 0 && cat.Location(s.Pack).Evicted {
					err = cmp.Or(err, fmt.Errorf("journal file %d holds other records: %w", id, ErrOriginals))
				}
			}
		}
		for _, id := range c.packsToForget(cat, f.req) {
			at, before := cat.Location(id), len(h.Files)+len(h.Objects)
			if !at.Evicted {
				h.Files = append(h.Files, warm.Name(id))
			}
			if at.Claim != 0 && c.mover.Bucket != nil {
				h.Objects = append(h.Objects, cold.Key(at.Claim, id))
				h.noteKept(len(h.Files)+len(h.Objects)-before, c.mover.MergesFrom(at.Claim))
			}
			if why := cmp.Or(f.req.Why[id], st.Packs.Of(id).Lost); why != nil {
				err = cmp.Or(err, fmt.Errorf("write pack %d again: %w", id, why))
			}
		}
		for _, g := range st.Merges.Replaced {
			h.Files = append(h.Files, warm.Name(g.Pack))
		}
		settled := f.req.Settled || c.cfg.HotOnly // with HotOnly nothing is merged
		if settled && len(h.Files)+len(h.Objects) == 0 || f.req.Objects != nil {
			// This is the second stage.
			f.addObjects(cat, st, &h)
			asks = f.addSnapshots(cat, st, &h)
		}
		h.None = settled && len(h.Files)+len(h.Objects) == 0
	})
	if asks { // not under the lock
		c.cfg.Journal.FilesMayBeFree()
	}
	return h, err
}

// addSnapshots adds the snapshots, on the disk and in the bucket, that may still have the names and metadata of deleted
// streams. It also has them written anew. asks means that the keeper has yet to be woken for this.
func (f *Forgetting) addSnapshots(cat *catalog.Catalog, st *sched.State, h *Holders) (asks bool) {
	c := f.c
	if f.keepsNames() {
		return false
	}
	if asks = f.req.Unnamed == 0; asks {
		f.req.Unnamed = cat.LastSeq()
		c.rewrites.Store(max(c.rewrites.Load(), f.req.Unnamed))
	}
	if c.snapshots.Kept().Since < f.req.Unnamed {
		h.Files = append(h.Files, snapshot.Dir)
	}
	if c.mover.Bucket != nil {
		h.Objects = append(h.Objects, c.mover.Renew(st, f.req.Unnamed)...)
	}
	return asks
}

// keepsNames reports whether the request removes only records, and no whole stream.
func (f *Forgetting) keepsNames() bool {
	for _, before := range f.req.Before {
		if before == math.MaxUint64 {
			return false
		}
	}
	return len(f.req.Before) > 0
}

// ErrHotOnly means that records stay because their hot file holds live records too, and nothing is cut.
var ErrHotOnly = errors.New("no packs are written, because of HotOnly")

// ErrOriginals means that records stay in a backup's hot file, because it has the only local copy of other records.
var ErrOriginals = errors.New("their pack is only in the bucket of the original")

func orHotOnly(err error) error {
	if err == nil {
		return ErrHotOnly
	}
	return err
}

// addObjects adds the remaining objects of those that were to be erased when no pack held such records any more. It is
// not known which of these objects hold the records.
func (f *Forgetting) addObjects(cat *catalog.Catalog, st *sched.State, h *Holders) {
	if f.c.mover.Bucket == nil {
		return
	}
	all := cat.ObjectsToGo()
	if f.req.Objects == nil {
		f.req.Objects = map[uint64]bool{}
		for _, o := range all {
			f.req.Objects[o.Pack] = true
		}
	}
	for _, o := range all {
		if !f.req.Objects[o.Pack] || st.Emptied[o.Pack] {
			continue
		}
		h.Objects = append(h.Objects, cold.Key(o.Claim, o.Pack))
		h.noteKept(1, f.c.mover.Bucket.Home.Until(o.Pack, o.Claim))
	}
}

// Stuck returns the error that keeps the remaining holders from being removed.
func (f *Forgetting) Stuck(w *Wait) error {
	m := f.c.mover
	return cmp.Or(m.Fenced(), w.Obstacle(append(reclaiming, Cut)...), m.LastFailure(), m.LastError(mover.Erase))
}

// removalComes reports whether a hot file cut for Forget, or a replaced pack, is about to be removed, which frees room.
func (co *core) removalComes() (comes bool) {
	co.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		comes = co.forgottenFile(cat, st) != 0 || len(st.Merges.Replaced) > 0
	})
	return comes
}
