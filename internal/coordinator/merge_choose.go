package coordinator

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/packs"
)

// addMerge looks whether packs are to be merged, where so many changes are known. Files that wait to be sealed or cut come first,
// unless there are many packs: it looks again when they are done, or have failed.
func (mg *merger) addMerge(s *State, seen uint64) {
	m := &mg.merging
	s.MergeFrees, m.defers = false, false
	if isPast(m.until) {
		mg.retryMerges()
		mg.mu.Lock()
		mg.mu.failed[Merge] = 0 // though nothing has changed
		mg.mu.Unlock()
		s.Failed[Merge] = false
	}
	many := false
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) { many = cat.PackCount() > manyMore*mg.cfg.Merge.From })
	if m.defers = Plan(*s, 1<<Seal|1<<Retain|1<<Cut).Kind != Sleep; m.defers && !many {
		return
	}
	if !m.defers { // a cut that is still at work may find no room, and then other packs are chosen
		defer mg.choices.Advance(seen)
	}
	if mg.cfg.HotOnly || mg.cfg.Journal.Err() != nil {
		return // or nothing is decided any more
	}
	mg.lookWhetherShort()
	mg.chooseForgotten()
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
	mg.mu.Lock()
	defer mg.mu.Unlock()
	mg.mu.merging.frees = s.ToMerge != 0 && s.MergeFrees && !s.Failed[Merge]
	if mg.mu.merging.waiting = waiting; waiting == 0 {
		m.due.Leave(theGroup)
		return
	}
	m.due.Due(theGroup)
}

// chooseMerge thinks over which packs are to be merged when others have come, gone, got into the bucket, left the local disk or lost
// half of their bytes, when there is room for what had none, and when packs may be merged there that could not before, or the other way
// round. What is here comes before what is away, of which one group is merged at a time.
func (mg *merger) chooseMerge() {
	m, near := &mg.merging, &mg.near
	anew, roomier := false, mg.roomier(false)
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		quiet := mg.quiet(cat)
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

// roomier reports whether there is room by now for packs that would have been merged if there had been. The files of merged packs go
// when nobody reads them any more, and no decision tells of that.
func (mg *merger) roomier(away bool) bool {
	var lacks int64
	mg.cfg.Ledger.Read(func(*catalog.Catalog) { lacks = mg.near.side(away).lacks })
	return lacks > 0 && mg.cfg.WarmRoom.Admit(lacks, 0) == nil
}

// choose chooses among the packs that are here, or those that are away, where something has changed since nothing was found.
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

// chooseTight chooses a pack that is here and half dead, and has no room to be written again here: that is done in the bucket. Nothing else
// may ever make that room.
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
		mg.cfg.Ledger.Read(func(*catalog.Catalog) { tight.remove(p) }) // it is looked at again when it changes
	}
}

// chooseFrom chooses among the packs that were looked at, and notes for how much room others wait.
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

// mayMerge reports whether a pack can be merged: its hot file is gone, it can be read here or in the bucket, and where there is one
// it is in it, so that nothing that is on its way is overtaken. What came back did so for somebody, and stays as it is.
func (mg *merger) mayMerge(w catalog.Weight) bool {
	switch {
	case w.Hot || w.Hydrated || mg.leaves(w.Pack) != nil || mg.merging.far.has(w.Pack) || !mg.mayReplace(w):
		return false
	case w.Evicted:
		return mg.merging.quiet
	}
	return mg.cfg.Warm.Whole() || mg.cfg.Warm.Sound(w.Pack)
}

// couldMerge reports whether a group has room. In the bucket there always is, but one that is too large could not be hydrated any more:
// that is worth it only where there are many packs. lacks is how much it needs that it may have later, else 0.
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

// hydratable reports whether a pack of so many bytes can be here at all.
func (co *core) hydratable(bytes int64) bool {
	r := co.cfg.WarmRoom
	return r == nil || r.Limit() == 0 || bytes <= HydrateLimit(r.Limit(), co.cfg.Journal.FileSize())
}

// decidable reports whether the decision of a merge has room in a file.
func (co *core) decidable(g group) bool {
	return int64(catalog.MergedBound(len(g.packs), g.joins, g.lacks)) <= journal.BatchRoom(co.cfg.Journal.FileSize())/2
}

// roomFor reports whether a group has room, and its decision in a file.
func (co *core) roomFor(g group) bool {
	return co.decidable(g) && (co.cfg.WarmRoom == nil || co.cfg.WarmRoom.Admit(co.needs(g), 0) == nil)
}

// needs is how much room a merge needs beside the packs that it is made of. Unless it gives room back, or is ripe, as much is left
// as another cut may need.
func (co *core) needs(g group) int64 {
	another := packs.Most(co.cfg.Journal.FileSize())
	switch spare := co.spare(g.bytes); {
	case !g.frees && !g.ripe:
		return g.bytes + another + spare
	case len(g.packs) > 1 && spare > co.spare(0): // there is none as large yet, as one that is written again is
		return max(g.bytes, another+spare)
	}
	return g.bytes
}

// isReady reports whether the chosen group can be merged now. One that is not here any more, or has no room, is given up.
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
	m.next, m.seen = group{}, 0 // others may be merged
	mg.cfg.Journal.Nudge()
	return false
}

// mayReplace reports whether a pack may become part of another one. Where there is a bucket, it has to be there first, unless packs have
// to do without.
func (mg *merger) mayReplace(w catalog.Weight) bool {
	return mg.mover.Bucket == nil || (w.Uploaded || mg.merging.without) && mg.mover.Bucket.Home.MayMerge(w.Claim)
}
