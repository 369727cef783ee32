package cold

import (
	"slices"
	"time"
)

// LandsWithin is how long a put may still take effect after it ended without an answer. An object that appeared after
// its erasure would stay for ever, because the catalog has forgotten it.
const LandsWithin = 2 * time.Minute

// Object names the object of a pack, or one of the tail: see TailObject.
type Object struct {
	Pack  uint64
	Claim uint64 // of the life that put it first
}

// Landing is which objects may still appear because of unanswered puts. One life hands it to the next.
type Landing struct {
	For   time.Duration // for how long
	Packs []uint64      // the objects of these packs
	Claim uint64        // and all objects with a claim up to this one
}

// Lands returns until when a late put may still create an object, even after its erasure. The zero time says that no
// put of it can arrive, except one that Upload is making.
func (t *Tier) Lands(o Object) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	until := t.mu.lands[o]
	if e := t.mu.earlier; (o.Claim <= e.Claim || slices.Contains(e.Packs, o.Pack)) && t.mu.earlierLands.After(until) {
		until = t.mu.earlierLands
	}
	if !time.Now().Before(until) {
		delete(t.mu.lands, o)
		return time.Time{}
	}
	return until
}

// unanswered notes that a put of an object has just ended, and that its effect is unknown.
func (t *Tier) unanswered(o Object) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.lands[o] = time.Now().Add(LandsWithin)
}

// Await takes over the unanswered puts of earlier lives.
func (t *Tier) Await(l Landing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.earlier, t.mu.earlierLands = l, time.Now().Add(min(l.For, LandsWithin))
}

// Landing is what the next life has to wait for, when this one puts nothing any more.
func (t *Tier) Landing() (l Landing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if e := t.mu.earlier; now.Before(t.mu.earlierLands) {
		l = Landing{For: t.mu.earlierLands.Sub(now), Packs: slices.Clone(e.Packs), Claim: e.Claim}
	}
	for o, until := range t.mu.lands {
		if now.Before(until) {
			l.For, l.Packs = max(l.For, until.Sub(now)), append(l.Packs, o.Pack)
		}
	}
	slices.Sort(l.Packs)
	l.Packs = slices.Compact(l.Packs)
	return l
}
