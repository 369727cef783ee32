package mover

import (
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// unerasable describes the retired objects that may not be erased yet, because another copy of the store may need them
// or a put of them may still arrive.
type unerasable struct {
	objects int       // the number of retired objects when none was found erasable
	shaped  uint64    // the catalog's count of changes to packs at that time
	until   time.Time // when some may be erased, zero if there are none
	putRuns bool      // one is being put, and the fields above do not show when the put ends
	keeps   bool      // Home.Keeps at that time
	hurried bool      // a caller was waiting: objects of which a put may still arrive were emptied if possible
}

// toErase is the pack whose object is to be erased next, 0 for none. An object that cannot be erased does not hold up
// the others.
func (o *owner) toErase(c *catalog.Catalog, st *sched.State) uint64 {
	// The last search found nothing, and its result holds until the time is over or what it rests on changes.
	k := unerasable{objects: c.RetiredCount(), shaped: c.Shaped(), keeps: o.Bucket.Home.Keeps(), hurried: st.Hurried > 0}
	if was := o.unerasable; k.objects == was.objects && k.shaped == was.shaped && k.keeps == was.keeps &&
		k.hurried == was.hurried && !was.putRuns && time.Now().Before(was.until) {
		return 0
	}
	busy := []uint64{st.Merges.InBucket, st.Sending} // a running put may arrive after the erasure
	defer func() { o.unerasable = k }()
	var wait []uint64
	last := o.erased // the search begins after the last attempt, and wraps around
	for range k.objects {
		r, _ := c.NextRetired(last)
		last = r.Pack
		_, emptied := st.Emptied[r.Pack] // the bucket has answered a request to empty the object
		switch lands := o.Bucket.Packs.Lands(cold.Object(r)); {
		case slices.Contains(busy, r.Pack):
			k.putRuns = true
		case !o.Bucket.Home.MayErase(r.Pack, r.Claim):
			wait = append(wait, r.Pack)
		case !lands.IsZero() && (!k.hurried || emptied):
			k.until = pace.Earliest(k.until, lands)
		default:
			k.until = time.Time{}
			return r.Pack
		}
	}
	// Another copy of the store may need the objects in wait, so they stay for notes.Grace. That time begins only when
	// no other object waits for a put.
	if len(wait) > 0 && !k.putRuns && k.until.IsZero() {
		slices.Sort(wait)
		k.until = time.Now().Add(o.Bucket.Home.Wait(wait))
	}
	return 0
}

// Awaits is how many retired objects may not be erased yet, because another copy of the store may need them.
func (cs *Copies) Awaits(c *catalog.Catalog) (n int) {
	if cs.Bucket == nil || !cs.Bucket.Home.Keeps() {
		return 0
	}
	for r := range c.Retired() {
		if !cs.Bucket.Home.MayErase(r.Pack, r.Claim) {
			n++
		}
	}
	return n
}

// HurryErasing has retired objects emptied if they cannot be erased yet because a put of them may still arrive. It is
// for a caller that waits until no object holds their records. The caller calls end when it stops waiting.
func (m *Mover) HurryErasing() (end func()) {
	add := func(n int) {
		m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Hurried += n })
	}
	add(1)
	return func() { add(-1) }
}

// toClear reports whether a caller waits for old snapshots to be deleted. Otherwise their deletion is retried after the
// next ship.
func (o *owner) toClear(st *sched.State) bool { return st.Hurried > 0 && o.Bucket.Head.State().Old > 0 }

// erase deletes the object of a dropped pack, once the drop has been shipped. If a put of the object may still arrive,
// erase empties the object instead.
func (o *owner) erase(pack uint64) (string, error) {
	var retired catalog.Object
	o.Ledger.Read(func(c *catalog.Catalog) { retired, _ = c.NextRetired(pack - 1) })
	o.erased = pack
	if !o.Bucket.Packs.Lands(cold.Object(retired)).IsZero() {
		empty, err := o.Bucket.Packs.Empty(o.ctx, cold.Object(retired))
		if err == nil {
			o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Emptied[pack] = empty })
		}
		return "", err
	}
	if err := o.Bucket.Packs.Erase(o.ctx, pack, retired.Claim); err != nil {
		return "", err
	}
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { delete(st.Emptied, pack) })
	err := o.decide(func(c *catalog.Catalog) (catalog.Decision, error) { return catalog.Erased{Pack: pack}, nil })
	if err != nil {
		return "", fmt.Errorf("record that the object of pack %d is erased: %w", pack, err)
	}
	return fmt.Sprintf("pack %d has no object any more", pack), nil
}
