package mover

import (
	"errors"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// tellsWithin is how long decisions about streams may stay unshipped if no pack is uploaded meanwhile. Then one request
// ships all decisions of that time.
const tellsWithin = time.Minute

// isLate reports whether it is time to ship the latest changes, because no other ship has included them.
func (o *owner) isLate(c *catalog.Catalog, st *sched.State) bool {
	switch shipped, changed := st.Shipped, c.Changed(); {
	case shipped == 0 || changed <= shipped: // nothing was ever shipped, the head was not read yet, or nothing has changed
		o.late = time.Time{}
	case o.late.IsZero():
		o.late = time.Now().Add(tellsWithin)
	default:
		return !time.Now().Before(o.late)
	}
	return false
}

// Tell makes the mover ship decisions about streams at once, instead of with the next upload.
func (m *Mover) Tell() {
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		st.Checkpoint = st.Checkpoint.With(sched.Checkpoint{Upto: c.Changed()})
	})
}

// TellAll makes the mover claim the bucket and checkpoint all decisions at once, even if the store is empty. The
// journal tail can then continue after the sealed files, and the chain of an earlier instance becomes superfluous.
func (m *Mover) TellAll() {
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) { st.Checkpoint = everything(c) })
}

func everything(c *catalog.Catalog) sched.Checkpoint {
	return sched.Checkpoint{Upto: c.LastSeq(), Claim: true}
}

// Leads reports whether this instance has claimed the bucket, and another machine could restore the store from it.
func (m *Mover) Leads() bool {
	status := m.Sched.Status()
	return status.Claimed && status.Shipped > 0
}

// Renew makes the mover ship snapshots until the bucket holds no state of the catalog from before decision seq. It
// returns the keys of the objects that still hold such a state, or may.
func (m *Mover) Renew(st *sched.State, seq uint64) (before []string) {
	st.Renews = max(st.Renews, seq)
	state := m.Bucket.Head.State()
	return append(m.toRenew(st), state.OldKeys()...)
}

// toRenew returns the keys of the objects that Renew wants replaced.
func (s *shared) toRenew(st *sched.State) []string {
	var state cold.State // snapshots that another life has shipped do not count
	switch {
	case st.Renews == 0:
		return nil
	case st.Claimed:
		state = s.Bucket.Head.State()
	}
	return state.Before(st.Renews)
}

// owes returns the checkpoint that callers have requested or that the catalog needs.
func owes(c *catalog.Catalog, st *sched.State) sched.Checkpoint {
	return st.Checkpoint.With(sched.Checkpoint{Upto: c.Owed()})
}

// isOutdated reports whether a ship is owed because the head lists an object as missing that the bucket does not
// lack any more. One ship follows all uploads of missing objects. The bucket is not taken for that alone.
func (cs *Copies) isOutdated(c *catalog.Catalog, st *sched.State) bool {
	if !st.Claimed || toUploadAgain(c, st) != 0 {
		return false
	}
	listed := cs.Bucket.Head.State().Head.Missing
	return slices.ContainsFunc(listed, func(pack uint64) bool { return !st.Lacking[pack] })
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
	first, last, renews := o.Shipped()+1, at.Seq, false
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { renews = o.renews(st) })
	err = cold.ErrWantsSnapshot
	if decisions, _, whole := o.Ledger.Since(first); whole && first <= last && !renews {
		err = o.Bucket.Head.ShipDecisions(o.ctx, first, decisions[:last+1-first])
	}
	if errors.Is(err, cold.ErrWantsSnapshot) {
		err = o.Bucket.Head.ShipSnapshot(o.ctx, last, catalog.EncodeSnapshot(nil, cat, at, o.Store))
	}
	if err != nil {
		return err
	}
	o.Ledger.Shipped(last)
	o.noteShipped(cat)
	return nil
}

// renews reports whether a new snapshot has to be shipped: Renew wants one, or the newest is lost.
func (o *owner) renews(st *sched.State) bool {
	return len(o.toRenew(st)) > 0 || o.Bucket.Head.State().Lost()
}

// UploadFirst has the packs with records of hot files before below uploaded before the next ship. Otherwise the bucket
// would learn of a trim without having the records that replace the trimmed ones.
func (cs *Copies) UploadFirst(below uint64) {
	cs.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if st.First == 0 || st.Moves.Failure() != nil { // otherwise a slow bucket would postpone the ship for ever
			st.First = max(st.First, below)
		}
	})
}

// uploadsFirst reports whether packs have to be uploaded before the next ship. Hot files that are cut soon count too.
func (cs *Copies) uploadsFirst(c *catalog.Catalog, st *sched.State) bool {
	if st.First == 0 {
		return false
	}
	if uncut := cs.oldestUncut(c, st); uncut != 0 && uncut < st.First {
		return true
	}
	for pack := range c.PacksToUpload() {
		if st.Packs.Of(pack).Lost == nil && c.Weight(pack).Oldest < st.First {
			return true
		}
	}
	st.First = 0
	return false
}

// oldestUncut returns the oldest complete file that will be cut soon, or 0. Files that cannot be cut are skipped. If
// there is no room for a pack, it returns 0: room may come only after other packs have been shipped.
func (cs *Copies) oldestUncut(c *catalog.Catalog, st *sched.State) uint64 {
	if st.NoSpace(sched.Cut) {
		return 0
	}
	for f := range c.Files() {
		if f.LiveRuns > 0 && f.Pack == 0 && st.Files.Of(f.File).Uncut.Err == nil {
			return f.File
		}
	}
	if f := cs.Journal.Sealer.Rolled(); f != nil && st.Actions[sched.Seal].Err == nil {
		return f.ID
	}
	return 0
}
