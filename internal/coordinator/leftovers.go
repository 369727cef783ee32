package coordinator

import (
	"cmp"
	"math"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
)

// Deleted or trimmed records leave a pack when half of the pack is dead, and at the latest after Config.DeletedAge. The
// pack is then ripe, and is merged alone, however much that writes. The clock decides only when this happens: a wrong
// clock never removes a readable record.

// leftovers is the merger's progress in a pass over the ripe packs. It visits them in the order of catalog.Leftovers.
type leftovers struct {
	behind catalog.Leftovers // this pack and those before it have had their turn
	missed bool              // one of those packs could not be written again
	done   bool              // one of those packs was written again
	away   bool              // one of those packs needs a merge in the bucket, which was not possible
	rest   time.Time         // the next pass over the ripe packs does not begin before this time
	next   int64             // when the next pack is due, in milliseconds, or Never
	roused bool              // the journal was made ready for decisions because of a ripe pack
}

// missedAgain is how long a pack that could not be written again waits for its next attempt.
const missedAgain = time.Hour

// ripe returns the next ripe pack that is due.
func (mg *merger) ripe(cat *catalog.Catalog, st *sched.State) (r catalog.Leftovers, ok bool) {
	k := &mg.leftovers
	if k.next = retention.Never; mg.cfg.DeletedAge == 0 {
		return r, false
	}
	now, age := mg.nowMs(), mg.cfg.DeletedAge.Milliseconds()
	r, ripens, ok := mg.nextLeftovers(cat)
	if k.behind != (catalog.Leftovers{}) && (!ok || ripens > now) {
		mg.endRound()
		r, ripens, ok = mg.nextLeftovers(cat)
	}
	if !ok {
		return r, false
	}
	if k.away && time.Until(k.rest) > 0 && mg.quiet(cat, st) {
		k.away, k.rest = false, time.Time{}
	}
	due := max(ripens, now+time.Until(k.rest).Milliseconds())
	if due > now {
		k.next = retention.Late(due, age)
		return r, false
	}
	k.next = retention.DueAt(now, missedAgain.Milliseconds()) // or when something changes
	return r, true
}

// nextLeftovers returns the pack that ripens first among those not yet tried in this pass, and when it ripens. Records
// that died while the clock was ahead come last in the catalog, but may ripen before records that died later.
func (mg *merger) nextLeftovers(cat *catalog.Catalog) (r catalog.Leftovers, ripens int64, ok bool) {
	age := mg.cfg.DeletedAge.Milliseconds()
	if r, ok = cat.NextLeftovers(mg.leftovers.behind); !ok {
		return r, retention.Never, false
	}
	ripens = retention.DueAt(mg.dates.By(r.Since), age)
	now := mg.nowMs()
	future, there := cat.NextLeftovers(catalog.Leftovers{Pack: math.MaxUint64, Since: max(r.Since, now+notes.ClockSlack.Milliseconds())})
	if there && ripens > now {
		if due := retention.DueAt(mg.dates.By(future.Since), age); due < ripens {
			return future, due, true
		}
	}
	return r, ripens, true
}

// endRound ends a pass over the ripe packs. After a failure, the next pass waits for missedAgain. If packs only waited
// for the bucket, it begins as soon as they can be merged there. If a pack was written again, the free files are
// released: they may still hold the removed records, and may not be overwritten for a long time.
func (mg *merger) endRound() {
	k := &mg.leftovers
	if k.missed || k.away {
		k.rest = time.Now().Add(missedAgain)
	}
	if k.done {
		mg.release.Store(true)
		mg.cfg.Journal.FilesMayBeFree()
	}
	k.behind, k.away, k.missed, k.done = catalog.Leftovers{}, k.away && !k.missed, false, false
}

// clearing says when hot files are recycled because they may hold dead records, and when free files are released. A
// recycled file keeps its bytes until appends overwrite them, so only the release takes dead records off the disk for
// sure. The times are in milliseconds.
type clearing struct {
	recycleAt int64 // when the oldest file that was cut is to be recycled
	recycled  int64 // first recycling since the last release; Never if none, 0 until this life has checked
	rolled    bool  // the open file was ended because of its contents from before its reuse
	releaseAt int64 // when the free files are to be released
}

// unwantedFile returns a hot file to recycle because it is damaged or may hold dead records, or 0. For dead records, it
// is the file of a ripe pack, or the oldest file that was cut. The oldest file may have records of streams that were
// deleted before its cut. So it is recycled at DeletedAge in any store in which records have died.
func (kp *keeper) unwantedFile(cat *catalog.Catalog, st *sched.State, oldest uint64) uint64 {
	if file := cmp.Or(kp.forgottenFile(cat, st), kp.harmedFile(cat, st)); file != 0 {
		return file
	}
	if file := st.Merges.Unwanted; cat.Packed(file) && kp.mayRecycle(cat, st, file, true) {
		return file
	}
	kp.clearing.recycleAt = retention.Never
	if kp.cfg.DeletedAge == 0 || oldest == 0 || !cat.AnyDied() {
		return 0
	}
	if kp.isOld(cat, oldest) {
		return oldest
	}
	age := kp.cfg.DeletedAge.Milliseconds()
	kp.clearing.recycleAt = retention.Late(retention.DueAt(kp.dates.By(cat.NewestInFile(oldest)), age), age)
	return 0
}

// clearFiles asks to release the free files once DeletedAge has passed since the first of them was recycled. Their old
// records may have died since. Free files of earlier lives count from this life's first check.
func (kp *keeper) clearFiles(cat *catalog.Catalog) {
	s, age := &kp.clearing, kp.cfg.DeletedAge.Milliseconds()
	if s.releaseAt = retention.Never; age == 0 || s.recycled == retention.Never || !cat.AnyDied() {
		return
	}
	now := kp.nowMs()
	if s.recycled == 0 || s.recycled > now { // the clock was ahead
		s.recycled = now
	}
	if retention.DueAt(s.recycled, age) <= now {
		s.recycled = retention.Never
		kp.release.Store(true)
		return
	}
	s.releaseAt = retention.Late(retention.DueAt(s.recycled, age), age)
}

// recycles notes that a file is recycled. old means that it may hold records that have been dead for DeletedAge. Then
// the free files are released too, because they may not be overwritten for a long time.
func (kp *keeper) recycles(old bool) {
	if kp.clearing.recycled == retention.Never {
		kp.clearing.recycled = kp.nowMs()
	}
	if old {
		kp.release.Store(true)
	}
}

// isOld reports whether a hot file is old enough to hold records that have been dead for DeletedAge.
func (co *core) isOld(cat *catalog.Catalog, file uint64) bool {
	return co.cfg.DeletedAge != 0 && retention.DueAt(co.dates.By(cat.NewestInFile(file)), co.cfg.DeletedAge.Milliseconds()) <= co.nowMs()
}

// rouseForRipe makes the journal ready for decisions when a pack is ripe.
func (mg *merger) rouseForRipe() {
	ok := false
	mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) { _, ok = mg.ripe(cat, st) })
	if ok && !mg.leftovers.roused {
		mg.leftovers.roused = true
		mg.cfg.Journal.GetReady()
	}
}

// chooseRipe chooses the next ripe pack to merge, unless a merge is running in the bucket. Packs that cannot be merged
// are skipped. If a pack's hot file still exists, the pack is written again after that file is recycled.
func (mg *merger) chooseRipe() {
	m, k := &mg.merging, &mg.leftovers
	for m.far == nil && len(m.next.packs) == 0 {
		var w catalog.Weight
		var ok, quiet, asks bool
		mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
			var r catalog.Leftovers
			was := st.Merges.Unwanted
			st.Merges.Unwanted = 0
			if r, ok = mg.ripe(cat, st); !ok {
				return
			}
			w, quiet = cat.Weight(r.Pack), mg.quiet(cat, st)
			stuck := st.Actions[Recycle].Err != nil || st.Actions[Snapshot].Err != nil
			if w.Hot && w.LiveSegments > 0 && !stuck && mg.mayRecycle(cat, st, w.File, true) {
				st.Merges.Unwanted, asks, ok = w.File, w.File != was, false
			} else {
				k.behind = r
			}
		})
		if asks { // the keeper recycles that file
			mg.cfg.Journal.FilesMayBeFree()
		}
		if !ok {
			return
		}
		g := mg.alone(w)
		switch {
		case g.far && !quiet:
			k.away = true
			mg.bucketConfirmed() // makes this life claim the bucket
		case mg.mayRewrite(w):
			m.next = g
		default:
			k.missed = true
		}
	}
}

// alone returns the group of a single pack that is written again to remove its dead records. If the local disk has no
// room for it, the pack is merged in the bucket.
func (mg *merger) alone(w catalog.Weight) group {
	g := group{ripe: true}
	g.add(w)
	g.far = mg.mover.Bucket != nil && (w.Evicted || !mg.roomFor(g))
	g.frees = !g.far && w.Live <= w.Raw/2
	return g
}

// mayRewrite reports whether a pack can be merged alone. Unlike mayMerge, it accepts hydrated packs.
func (mg *merger) mayRewrite(w catalog.Weight) bool {
	if w.LiveSegments == 0 || w.Hot || mg.whyLeftOut(w.Pack) != nil || !mg.mayReplace(w) {
		return false
	}
	return mg.cfg.Warm.Sound(w.Pack) || w.Evicted && mg.mover.Bucket != nil
}

// missRipe notes that a ripe pack was not merged. If it was read in the bucket for nothing, the next ripe pack waits.
func (mg *merger) missRipe(g group) {
	if !g.ripe {
		return
	}
	if mg.leftovers.missed = true; g.far {
		mg.leftovers.rest = time.Now().Add(missedAgain)
	}
	mg.cfg.Journal.FilesMayBeFree()
}
