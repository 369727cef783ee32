package mover

import (
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/pace"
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
	hurried bool      // isHurried at that time: objects of which a put may still arrive were emptied if possible
}

// toErase is the pack whose object is to be erased next, 0 for none. An object that cannot be erased does not hold up
// the others.
func (o *owner) toErase(c *catalog.Catalog) uint64 {
	// The last search found nothing, and its result holds until the time is over or what it rests on changes.
	k := unerasable{objects: c.RetiredCount(), shaped: c.Shaped(), keeps: o.Bucket.Home.Keeps(), hurried: o.isHurried()}
	if was := o.unerasable; k.objects == was.objects && k.shaped == was.shaped && k.keeps == was.keeps &&
		k.hurried == was.hurried && !was.putRuns && time.Now().Before(was.until) {
		return 0
	}
	o.mu.Lock()
	busy := []uint64{o.mu.merges, o.mu.sending} // a running put may arrive after the erasure
	o.mu.Unlock()
	defer func() { o.unerasable = k }()
	var wait []uint64
	last := o.erased // the search begins after the last attempt, and wraps around
	for range k.objects {
		r, _ := c.NextRetired(last)
		last = r.Pack
		switch lands := o.Bucket.Packs.Lands(cold.Object(r)); {
		case slices.Contains(busy, r.Pack):
			k.putRuns = true
		case !o.Bucket.Home.MayErase(r.Pack, r.Claim):
			wait = append(wait, r.Pack)
		case !lands.IsZero() && !(k.hurried && o.toEmpty(r.Pack)):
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
		m.mu.Lock()
		m.mu.hurried += n
		m.mu.Unlock()
		m.Wake()
	}
	add(1)
	return func() { add(-1) }
}

// isHurried reports whether a caller of HurryErasing is waiting.
func (o *owner) isHurried() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.hurried > 0
}

// toClear reports whether a caller waits for old snapshots to be deleted. Otherwise their deletion is retried after the
// next ship.
func (o *owner) toClear() bool { return o.isHurried() && o.Bucket.Head.State().Old > 0 }

// toEmpty reports whether the bucket has not yet answered a request to empty the object of a pack.
func (o *owner) toEmpty(pack uint64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	_, tried := o.mu.emptied[pack]
	return !tried
}

// IsEmpty reports whether the object of a dropped pack has no bytes any more, and gets none before it is erased.
func (cs *Copies) IsEmpty(pack uint64) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.mu.emptied[pack]
}

// erase deletes the object of a dropped pack, once the drop has been shipped. If a put of the object may still arrive,
// erase empties the object instead.
func (o *owner) erase(pack uint64) (string, error) {
	var retired catalog.Object
	o.Ledger.Read(func(c *catalog.Catalog) { retired, _ = c.NextRetired(pack - 1) })
	o.erased = pack
	if !o.Bucket.Packs.Lands(cold.Object(retired)).IsZero() {
		empty, err := o.Bucket.Packs.Empty(o.ctx, cold.Object(retired))
		if err == nil {
			o.mu.Lock()
			o.mu.emptied[pack] = empty
			o.mu.Unlock()
		}
		return "", err
	}
	if err := o.Bucket.Packs.Erase(o.ctx, pack, retired.Claim); err != nil {
		return "", err
	}
	o.mu.Lock()
	delete(o.mu.emptied, pack)
	o.mu.Unlock()
	err := o.decide(func(c *catalog.Catalog) (catalog.Decision, error) { return catalog.Erased{Pack: pack}, nil })
	if err != nil {
		return "", fmt.Errorf("record that the object of pack %d is erased: %w", pack, err)
	}
	return fmt.Sprintf("pack %d has no object any more", pack), nil
}
