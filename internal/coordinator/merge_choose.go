package coordinator

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
)

// addMerge adds the next merge, if any, to s. seen is the journal's count of changes. Unless there are many packs,
// files that wait to be sealed or cut come first. The merger checks again when that work is done or has failed.
func (mg *merger) addMerge(s *State, seen uint64) {
	m := &mg.merging
	s.MergeFrees, m.defers = false, false
	if isPast(m.until) {
		mg.retryMerges()
		s.Failed[Merge] = false // though nothing has changed
		mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Actions[Merge].FailedAt = 0 })
	}
	many := false
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) { many = cat.PackCount() > manyMore*mg.cfg.Merge.From })
	if m.defers = Plan(*s, 1<<Seal|1<<Retain|1<<Cut).Kind != Sleep; m.defers && !many {
		return
	}
	if !m.defers { // a running cut may find no room, and then other packs are chosen
		defer mg.choices.Advance(seen)
	}
	if mg.cfg.HotOnly || mg.cfg.Journal.Err() != nil {
		return // after a journal error, no more decisions are accepted
	}
	var forgets []*sched.Forget
	mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		mg.lookWhetherShort(st)
		forgets = slices.Clone(st.Forgets)
	})
	mg.chooseForgotten(forgets)
	if g := mg.chooseForRoom(); len(g.packs) > 0 && !m.next.ripe {
		m.next = g
	} else if mg.chooseRipe(); !m.next.ripe {
		mg.chooseMerge()
	}
	waiting := len(m.next.packs)
	if m.far != nil {
		waiting += len(m.far.g.packs)
	}
	switch {
	case mg.farEnds():
		s.ToMerge = m.far.g.packs[0]
	case len(m.next.packs) > 0 && mg.isReady():
		s.ToMerge, s.MergeFrees = m.next.packs[0], m.next.frees
	}
	mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Merges.Frees, st.Merges.Waiting = s.ToMerge != 0 && s.MergeFrees && !s.Failed[Merge], waiting
		if waiting == 0 {
			m.due.Leave(theGroup)
		} else {
			m.due.Due(theGroup)
		}
	})
}

// chooseMerge chooses packs to merge anew if something relevant has changed: packs were added, removed, uploaded or
// evicted, or lost half of their bytes; a merge that lacked room now has it; or merging in the bucket became possible
// or impossible. Local packs come before evicted packs. Only one group is merged in the bucket at a time.
func (mg *merger) chooseMerge() {
	m, near := &mg.merging, &mg.near
	anew, roomier := false, mg.roomier(false)
	mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		quiet := mg.quiet(cat, st)
		at := cat.Shaped() + 1
		if anew = at >= m.wait && (at != m.seen || quiet != m.quiet || near.went != m.went || roomier); !anew {
			return
		}
		m.seen, m.quiet, m.went = at, quiet, near.went
		single, many := cat.PackCount() <= mg.cfg.Merge.From, cat.PackCount() > manyMore*mg.cfg.Merge.From
		if !near.on || m.single && !single || !m.many && many {
			near.begin(cat, mg.retention.Limits)
		}
		m.single, m.many = single, many
	})
	if !anew {
		return
	}
	if m.next = mg.choose(false); len(m.next.packs) == 0 && m.quiet && m.far == nil {
		if m.next = mg.choose(true); len(m.next.packs) == 0 {
			m.next = mg.chooseTight()
		}
	}
}

// roomier reports whether there is room now for a merge that lacked it. The files of replaced packs are removed when
// their last reader leaves, and no decision reports that.
func (mg *merger) roomier(away bool) bool {
	var lacks int64
	mg.cfg.Ledger.Read(func(*catalog.Catalog) { lacks = mg.near.side(away).lacks })
	return lacks > 0 && mg.cfg.WarmRoom.Admit(lacks, 0) == nil
}

// choose chooses among the local packs or, with away, the evicted packs. It looks only near packs that have changed
// since the last search found nothing.
func (mg *merger) choose(away bool) (g group) {
	near := &mg.near
	if mg.roomier(away) {
		mg.cfg.Ledger.Read(func(*catalog.Catalog) { near.retry(away) })
	}
	for found := false; !found; {
		var l nearby
		mg.cfg.Ledger.Read(func(cat *catalog.Catalog) { l = near.look(cat, away) })
		if len(l.places) == 0 {
			break
		}
		g, found = mg.chooseFrom(&l)
		mg.cfg.Ledger.Read(func(cat *catalog.Catalog) { near.looked(cat, &l, found) })
	}
	return g
}

// chooseTight chooses a half-dead local pack that has no room to be written again on the disk. It is merged in the
// bucket, because nothing else may ever make that room.
func (mg *merger) chooseTight() group {
	tight := &mg.near.here.tight
	for {
		var p place
		var w catalog.Weight
		mg.cfg.Ledger.Read(func(cat *catalog.Catalog) {
			if len(*tight) > 0 {
				p = (*tight)[0]
				w = cat.Weight(p.pack)
			}
		})
		if p == (place{}) {
			return group{}
		}
		if w.LiveSegments > 0 && !w.Evicted && mg.mayMerge(w) {
			g := group{tight: true}
			g.add(w)
			g.far = true
			return g
		}
		mg.cfg.Ledger.Read(func(*catalog.Catalog) { tight.remove(p) }) // reconsidered when it changes
	}
}

// chooseFrom chooses among the packs in l, and notes how much room the rejected groups lack.
func (mg *merger) chooseFrom(l *nearby) (group, bool) {
	m, often := &mg.merging, mg.cfg.Merge
	often.From -= l.others
	may := func(w catalog.Weight) bool { return w.Evicted == l.away && mg.mayMerge(w) }
	follows := func(w catalog.Weight) bool { return !l.apart[w.Pack] && !m.parted[w.Pack] }
	g, ok := planMerge(l.packs, often, may, follows, func(g group) bool {
		g.joins, g.frees = min(g.joins, l.streams), g.frees || m.short && !l.away
		fits, lacks := mg.couldMerge(g)
		if l.lacks = least(l.lacks, lacks); lacks > 0 && g.frees {
			l.tight = append(l.tight, g.packs...)
		}
		return fits && (len(g.packs) == 1 || mg.limitsLet(g.packs))
	})
	g.joins, g.frees = min(g.joins, l.streams), g.frees || m.short && !l.away
	return g, ok
}

// mayMerge reports whether a pack can be merged. Its hot file must be gone, and it must be readable on the disk or in
// the bucket. If there is a bucket, the pack must be uploaded, so that no upload is overtaken (see mayReplace).
// Hydrated packs are not merged.
func (mg *merger) mayMerge(w catalog.Weight) bool {
	switch {
	case w.Hot || w.Hydrated || mg.whyLeftOut(w.Pack) != nil || mg.merging.far.has(w.Pack) || !mg.mayReplace(w):
		return false
	case w.Evicted:
		return mg.merging.quiet
	}
	return mg.cfg.Warm.Whole() || mg.cfg.Warm.Sound(w.Pack)
}

// couldMerge reports whether a group has room. The bucket always has room, but a pack that is too large could not be
// hydrated. Such a pack is worth making only if there are many packs. lacks is the room that the group needs and may
// get later, or 0.
func (mg *merger) couldMerge(g group) (ok bool, lacks int64) {
	switch {
	case !mg.decidable(g), !g.far && mg.isTooLarge(g):
		return false, 0
	case g.far:
		return len(g.packs) == 1 || mg.merging.many || mg.hydratable(g.bytes), 0
	case mg.roomFor(g):
		return true, 0
	}
	return false, mg.needs(g)
}

// hydratable reports whether a pack of this size can fit on the local disk at all.
func (co *core) hydratable(bytes int64) bool {
	r := co.cfg.WarmRoom
	return r == nil || r.Limit() == 0 || bytes <= HydrateLimit(r.Limit(), co.cfg.Journal.FileSize())
}

// decidable reports whether the decision of a merge has room in a file.
func (co *core) decidable(g group) bool {
	return int64(catalog.MergedBound(len(g.packs), g.joins, g.lacks)) <= journal.BatchRoom(co.cfg.Journal.FileSize())/2
}

// roomFor reports whether a group's new pack has room on the disk, and its decision has room in a hot file.
func (co *core) roomFor(g group) bool {
	return co.decidable(g) && (co.cfg.WarmRoom == nil || co.cfg.WarmRoom.Admit(co.needs(g), 0) == nil)
}

// needs returns the room that a merge needs beside its source packs. Unless the merge frees room or is ripe, this
// includes room for another cut.
func (co *core) needs(g group) int64 {
	another := packs.Most(co.cfg.Journal.FileSize())
	switch spare := co.spare(g.bytes); {
	case !g.frees && !g.ripe:
		return g.bytes + another + spare
	case len(g.packs) > 1 && spare > co.spare(0): // the new pack is larger than all others, so more must stay free
		return max(g.bytes, another+spare)
	}
	return g.bytes
}

// isReady reports whether the chosen group can be merged now. A group whose packs are no longer on the disk, or that
// has no room, is given up.
func (mg *merger) isReady() bool {
	m := &mg.merging
	gone := func(p uint64) bool { return !mg.cfg.Warm.Sound(p) }
	switch {
	case m.next.far && mg.decidable(m.next):
		return true
	case !m.next.far && !slices.ContainsFunc(m.next.packs, gone) && mg.roomFor(m.next):
		return true
	}
	mg.missRipe(m.next)
	m.next, m.seen = group{}, 0 // other packs may be merged
	mg.cfg.Journal.FilesMayBeFree()
	return false
}

// mayReplace reports whether a merged pack may replace this pack. If there is a bucket, the pack must be uploaded
// first, unless merging.without is set.
func (mg *merger) mayReplace(w catalog.Weight) bool {
	return mg.mover.Bucket == nil || (w.Uploaded || mg.merging.without) && mg.mover.Bucket.Home.MayMerge(w.Claim)
}
