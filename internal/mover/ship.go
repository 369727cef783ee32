package mover

import (
	"errors"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tier/cold"
)

// tellsWithin is how long decisions about streams may stay unshipped if no pack is uploaded meanwhile. Then one request
// ships all decisions of that time.
const tellsWithin = time.Minute

// isLate reports whether it is time to ship the decisions up to changed, because no other ship has included them.
func (o *owner) isLate(changed uint64) bool {
	switch shipped := o.Shipped(); {
	case shipped == 0 || changed <= shipped: // nothing was ever shipped, the head was not read yet, or nothing has changed
		o.late = time.Time{}
	case o.late.IsZero():
		o.late = time.Now().Add(tellsWithin)
	default:
		return !time.Now().Before(o.late)
	}
	return false
}

// changes is closed once there is a decision to ship after seen. It is nil if a ship is scheduled already, or no
// earlier ship is known.
func (o *owner) changes(seen uint64) <-chan struct{} {
	if !o.late.IsZero() || o.Shipped() == 0 {
		return nil
	}
	return o.Ledger.Changed().Reached(seen + 1)
}

// Tell makes the mover ship decisions about streams at once, instead of with the next upload.
func (m *Mover) Tell() {
	m.Ledger.Read(func(c *catalog.Catalog) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.wanted = max(m.mu.wanted, c.Changed())
	})
	m.Wake()
}

// Renew makes the mover ship snapshots until the bucket holds no state of the catalog from before decision seq. It
// returns the keys of the objects that still hold such a state, or may.
func (m *Mover) Renew(seq uint64) (before []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.renews < seq {
		m.mu.renews = seq
		m.Wake()
	}
	state := m.Bucket.Head.State()
	return append(m.beforeLocked(), state.OldKeys()...)
}

// beforeLocked returns the keys of the objects that Renew wants replaced.
func (s *shared) beforeLocked() []string {
	var state cold.State // snapshots that another life has shipped do not count
	switch {
	case s.mu.renews == 0:
		return nil
	case s.mu.claimed:
		state = s.Bucket.Head.State()
	}
	return state.Before(s.mu.renews)
}

// owesLocked is the last decision that the bucket is to be told of, 0 when there is none.
func (cs *Copies) owesLocked(c *catalog.Catalog) uint64 {
	cs.mu.wanted = cs.reachableLocked(c, cs.mu.wanted) // otherwise the next decision would be owed, unnoticed
	return max(c.Owed(), cs.mu.wanted)
}

// reachableLocked limits seq to what a ship can reach. Lead and TellAll count the claim as a decision to come, although
// it may be decided already.
func (cs *Copies) reachableLocked(c *catalog.Catalog, seq uint64) uint64 {
	if cs.mu.claimed {
		return min(seq, c.LastSeq())
	}
	return seq
}

// outdatedLocked reports whether a ship is owed because the head lists an object as missing that the bucket does not
// lack any more. One ship follows all uploads of missing objects. The bucket is not taken for that alone.
func (cs *Copies) outdatedLocked(c *catalog.Catalog) bool {
	if !cs.mu.claimed || cs.toUploadAgainLocked(c) != 0 {
		return false
	}
	listed := cs.Bucket.Head.State().Head.Missing
	return slices.ContainsFunc(listed, func(pack uint64) bool { return !cs.mu.confirm.again[pack] })
}

// ship sends decisions to the bucket. They must be durable locally first. Otherwise a restore after a loss of power
// would know more than the store itself.
func (o *owner) ship() error {
	o.Bucket.Head.Lacks(o.Copies.missing())
	cat, at, err := o.tells(o.taking)
	if err != nil {
		return err
	}
	if err := o.Journal.WaitDecided(o.ctx, at.Seq); err != nil {
		return err
	}
	first, last := o.Shipped()+1, at.Seq
	err = cold.ErrWantsSnapshot
	if decisions, _, whole := o.Ledger.Since(first); whole && first <= last && !o.renews() {
		err = o.Bucket.Head.ShipDecisions(o.ctx, first, decisions[:last+1-first])
	}
	if errors.Is(err, cold.ErrWantsSnapshot) {
		err = o.Bucket.Head.ShipSnapshot(o.ctx, last, catalog.EncodeSnapshot(nil, cat, at, o.Store))
	}
	if err != nil {
		return err
	}
	o.Ledger.Shipped(last)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.toldLocked(cat)
	return nil
}

// renews reports whether a new snapshot has to be shipped: Renew wants one, or the newest is lost.
func (o *owner) renews() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.beforeLocked()) > 0 || o.Bucket.Head.State().Lost()
}

// UploadFirst has the packs with records of hot files before below uploaded before the next ship. Otherwise the bucket
// would learn of a trim without having the records that replace the trimmed ones.
func (cs *Copies) UploadFirst(below uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.mu.first == 0 || cs.failureLocked() != nil { // otherwise a slow bucket would postpone the ship for ever
		cs.mu.first = max(cs.mu.first, below)
	}
}

// firstLocked reports whether packs have to be uploaded before the next ship. The hot files from uncut on count too,
// because they are cut soon.
func (cs *Copies) firstLocked(c *catalog.Catalog, uncut uint64) bool {
	if cs.mu.first == 0 {
		return false
	}
	if uncut != 0 && uncut < cs.mu.first {
		return true
	}
	for pack := range c.PacksToUpload() {
		if cs.mu.lost[pack] == nil && c.Weight(pack).Oldest < cs.mu.first {
			return true
		}
	}
	cs.mu.first = 0
	return false
}
