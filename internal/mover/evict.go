package mover

import (
	"cmp"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/sched"
)

// A pack is evicted for one of four reasons. A cut finds no room: see Outlook. A caller has asked for the eviction, a
// hydration finds no room, or the pack has been on the disk for LocalAge: see ToEvict. In every case Copies has to
// allow the removal, and rank says which pack is first.

// Evictor says which packs are evicted next. Copies says whether a pack may be evicted at all.
type Evictor struct {
	*shared
	Copies *Copies

	staying staying // used by the keeper only
	// packs newly both on the disk and in the bucket, not yet seen by the keeper; under the ledger's mutex
	arrived []uint64
}

// Begin notes which packs are both on the disk and in the bucket when a life begins.
func (ev *Evictor) Begin(c *catalog.Catalog) {
	if ev.Bucket != nil && ev.LocalAge != 0 {
		ev.arrived = slices.Collect(c.EvictablePacks())
	}
}

// Follow notes which packs come to be both on the disk and in the bucket.
func (ev *Evictor) Follow(d catalog.Decision, _ *catalog.Catalog) {
	if ev.Bucket == nil || ev.LocalAge == 0 {
		return
	}
	switch d := d.(type) {
	case catalog.Uploaded:
		ev.arrived = append(ev.arrived, d.Pack)
	case catalog.Hydrated:
		ev.arrived = append(ev.arrived, d.Pack)
	}
}

// ToEvict is the pack to evict now although no cut needs its room, 0 for none. short says that a hydration finds no
// room.
func (ev *Evictor) ToEvict(cat *catalog.Catalog, st *sched.State, short bool) uint64 {
	if pack := ev.requested(cat, st); pack != 0 {
		return pack
	}
	if short {
		if pack := ev.displaced(cat, st); pack != 0 {
			return pack
		}
	}
	return ev.outstayed(cat, st)
}

// Eviction is a caller's request to evict packs. A pack that the bucket is not known to have stays, and is not waited
// for.
type Eviction struct {
	ev  *Evictor
	req *sched.Eviction
}

// Evict asks for packs to be evicted, in the given order. The caller calls Withdraw when it stops waiting.
func (ev *Evictor) Evict(packs []uint64) *Eviction {
	req := &sched.Eviction{Left: packs}
	ev.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Evictions = append(st.Evictions, req) })
	ev.Journal.FilesMayBeFree()
	return &Eviction{ev, req}
}

// Done is the mark that reaches 1 when the eviction has finished.
func (e *Eviction) Done() *mark.Mark { return &e.req.Done }

// Withdraw takes the request back.
func (e *Eviction) Withdraw() {
	e.ev.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Evictions = slices.DeleteFunc(st.Evictions, func(o *sched.Eviction) bool { return o == e.req })
	})
}

// requested is the next pack to evict at a caller's request, 0 for none.
func (ev *Evictor) requested(cat *catalog.Catalog, st *sched.State) uint64 {
	for _, e := range st.Evictions {
		for len(e.Left) > 0 {
			v := onlyHere
			if at := cat.Location(e.Left[0]); !at.Evicted {
				v = ev.Copies.MayRemove(st, at, e.Left[0])
			}
			switch {
			case v == Spare:
				if len(e.Left) > 1 {
					ev.Copies.MayRemove(st, cat.Location(e.Left[1]), e.Left[1]) // has the next pack confirmed meanwhile
				}
				return e.Left[0]
			case verdicts[v].open:
				return 0 // the verdict is not final yet
			}
			e.Left = e.Left[1:]
		}
		e.Done.Advance(1)
	}
	return 0
}

// Outlook returns the first pack that may be evicted for a cut, 0 for none. The bucket may still have to confirm it.
// working says that pending work, none of which has failed, may make another pack evictable.
func (ev *Evictor) Outlook(c *catalog.Catalog, st *sched.State) (evict uint64, working bool) {
	if ev.Bucket == nil {
		return 0, false
	}
	more := toUpload(c, st) != 0 || st.Sending != 0
	evict = ev.next(c, st, forCut)
	if st.Hydrating != 0 {
		return evict, true // the pack being hydrated may be evicted again at once
	}
	if st.CutOff() {
		return evict, false
	}
	unknown := !st.Looked && c.Owed() > 0 // if nothing is owed, the bucket is not looked at
	return evict, more || unknown || st.Behind || len(st.Unshipped) > 0
}

// displaced is the pack to evict to make room for a hydration, 0 for none. It is also 0 until the bucket has confirmed
// the pack.
func (ev *Evictor) displaced(cat *catalog.Catalog, st *sched.State) uint64 {
	pack := ev.makesWay(cat, st, st.Wants)
	if pack == 0 || ev.Copies.MayRemove(st, cat.Location(pack), pack) != Spare {
		return 0
	}
	return pack
}

// makesWay is the pack that would be evicted to make room for w, 0 if none may be.
func (ev *Evictor) makesWay(c *catalog.Catalog, st *sched.State, w sched.Want) uint64 {
	if w.Pack == 0 {
		return 0
	}
	if w.Asked {
		return ev.next(c, st, forWish)
	}
	return ev.next(c, st, forReaders)
}

// purpose is what an eviction makes room for.
type purpose uint8

const (
	forCut     purpose = iota // a pack that is to be cut
	forWish                   // a pack that is hydrated at a caller's request
	forReaders                // a pack that is hydrated because it is read often
)

// rank orders the packs that may be evicted.
type rank uint8

const (
	inOrder rank = iota // hydrated packs first, then the oldest
	last                // only if no other pack may be evicted
	never
)

// rank ranks a pack that may be evicted.
func (ev *Evictor) rank(st *sched.State, pack uint64, why purpose) rank {
	young := time.Since(ev.Warm.BackSince(pack)) < leastResidency
	switch {
	case why != forCut && st.IsWished(pack): // callers want both packs on the disk
		return never
	case young && why == forReaders:
		return never
	case young:
		return last
	}
	return inOrder
}

// next is the first pack to evict for a purpose, 0 if none may be evicted.
func (ev *Evictor) next(c *catalog.Catalog, st *sched.State, why purpose) (next uint64) {
	if judgeBucket(st) != Spare {
		return 0 // the bucket's verdict keeps every pack
	}
	for p := range c.EvictablePacks() {
		if !ev.Copies.Judge(st, c.Location(p), p).isNear() {
			continue
		}
		switch ev.rank(st, p, why) {
		case inOrder:
			return p
		case last:
			next = cmp.Or(next, p)
		}
	}
	return next
}
