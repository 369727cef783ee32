package mover

import (
	"errors"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tier/cold"
)

// tellsWithin is for how long the bucket may not know what became of streams, where no pack is uploaded meanwhile. Then a
// request tells it of all that was decided in that time.
const tellsWithin = time.Minute

// isLate reports whether it is time to tell the bucket of changes up to a decision that nothing else has told it of.
func (o *owner) isLate(changed uint64) bool {
	switch shipped := o.Shipped(); {
	case shipped == 0 || changed <= shipped: // nothing was ever uploaded, or nobody has looked
		o.late = time.Time{}
	case o.late.IsZero():
		o.late = time.Now().Add(tellsWithin)
	default:
		return !time.Now().Before(o.late)
	}
	return false
}

// changes is closed once there is something to tell the bucket of, nil where that is known or there is nobody to tell.
func (o *owner) changes() <-chan struct{} {
	if !o.late.IsZero() || o.Shipped() == 0 {
		return nil
	}
	return o.Ledger.Changed().Reached(o.seen + 1)
}

// Tell makes the mover tell the bucket at once what became of streams, where that could wait for the next upload.
func (m *Mover) Tell() {
	m.Ledger.Read(func(c *catalog.Catalog) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.mu.wanted = c.Changed()
	})
	m.Wake()
}

// Renew makes the mover write anew what the bucket was told of streams, until nothing of it is from before a decision. It returns the keys of
// what still is, or may be.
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

// beforeLocked are the objects that are to be written anew because of that.
func (s *shared) beforeLocked() []string {
	var state cold.State // what another life has told the bucket says nothing
	switch {
	case s.mu.renews == 0:
		return nil
	case s.mu.claimed:
		state = s.Bucket.Head.State()
	}
	return state.Before(s.mu.renews)
}

// owesLocked is the last decision that the bucket is to be told of, 0 when there is none.
func (cs *Copies) owesLocked(c *catalog.Catalog) uint64 { return max(c.Owed(), cs.mu.wanted) }

// ship tells the bucket what has been decided. That must be durable here before: or
// after a loss of power a restore would know more than the store itself.
func (o *owner) ship() error {
	o.Bucket.Head.Lacks(o.Copies.missing())
	o.Bucket.Head.Reaches(o.Ledger.Reach())
	told := o.decided() // by what is told then
	first := o.Shipped() + 1
	decisions, last, whole := o.Ledger.Since(first)
	err := cold.ErrWantsSnapshot
	if whole && !o.renews() {
		if err = o.Journal.WaitDecided(o.ctx, last); err == nil {
			err = o.Bucket.Head.ShipDecisions(o.ctx, first, decisions)
		}
	}
	if errors.Is(err, cold.ErrWantsSnapshot) {
		cat, at := o.Ledger.Freeze()
		if last, err = at.Seq, o.Journal.WaitDecided(o.ctx, at.Seq); err == nil {
			err = o.Bucket.Head.ShipSnapshot(o.ctx, at.Seq, catalog.EncodeSnapshot(nil, cat, at, o.Store))
		}
	}
	if err != nil {
		return err
	}
	o.Ledger.Shipped(last)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.shipped, o.mu.behind = last, false
	for _, pack := range told {
		delete(o.mu.uploaded, pack)
	}
	return nil
}

// renews reports whether something in the bucket is to be written anew.
func (o *owner) renews() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.beforeLocked()) > 0 || o.Bucket.Head.State().Lost()
}

// decided are the packs of which it is decided that they were uploaded, and of which the bucket has not been told.
func (o *owner) decided() (packs []uint64) {
	o.Ledger.Read(func(c *catalog.Catalog) {
		o.mu.Lock()
		defer o.mu.Unlock()
		for pack := range o.mu.uploaded {
			if _, known := c.PackFile(pack); !known || c.Place(pack).Uploaded {
				packs = append(packs, pack)
			}
		}
	})
	return packs
}

// UploadFirst has the packs uploaded that have records of hot files below one, before the bucket is told of what has been trimmed: it has
// nothing in place of that.
func (cs *Copies) UploadFirst(below uint64) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.mu.first == 0 || cs.failureLocked() != nil { // else that would never end where the bucket is too slow
		cs.mu.first = max(cs.mu.first, below)
	}
}

// firstLocked reports whether packs are to be uploaded first. Files that are cut soon, from uncut on, become such packs.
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
