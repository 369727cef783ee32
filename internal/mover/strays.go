package mover

import (
	"context"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tier/cold"
)

// A stray is a pack or a snapshot in the bucket that neither the catalog nor the head knows. An owner leaves one if it
// is replaced between a put and the head that would have told of it. That owner still has the records on its disk,
// because a pack is evicted only after that head. Such strays are deleted after a takeover: see notes.Untold.
//
// Other unknown packs may be last copies: those of another copy of the store, and those that an incomplete restore or
// an older head does not know. Only a person deletes them.

// Strays deletes the strays that may be deleted, and returns the keys of the others. Until the time that it returns, a
// put of another stray may arrive; the time is zero if none can.
func (m *Mover) Strays(ctx context.Context) (left []string, until time.Time, err error) {
	untold, packs := m.Bucket.Home.Untold(), m.Bucket.Packs
	if end := untold.At.Add(cold.LandsWithin); time.Now().Before(end) {
		until = end
	}
	known, state := m.knownKeys(), m.Bucket.Head.State()
	var all []cold.Stray
	err = packs.Patiently(ctx, func() (err error) { all, err = cold.ListStrays(ctx, packs.Objects()); return err })
	since := m.knownKeys() // objects come and go during the listing
	for _, o := range all {
		switch {
		case known[o.Key], since[o.Key], o.Claim == state.Claim:
		case err == nil && state.Claim > o.Claim && (cold.IsSnapshot(o.Key) || untold.Has(o.Claim)):
			if err = packs.DeleteStray(ctx, m.Bucket.Head, o); err == nil {
				continue
			}
			fallthrough
		default:
			left = append(left, o.Key)
		}
	}
	return left, until, err
}

// knownKeys returns the keys of the objects that the catalog or the head knows of.
func (m *Mover) knownKeys() map[string]bool {
	keys, h := map[string]bool{}, m.Bucket.Head.State().Head
	for _, k := range slices.Concat(h.Old, []cold.SnapshotKey{h.Snapshot.SnapshotKey, h.Former.SnapshotKey}) {
		keys[k.String()] = true
	}
	m.Ledger.Read(func(c *catalog.Catalog) {
		for pack := range c.PackIDs() {
			keys[cold.Key(c.Location(pack).Claim, pack)] = true
		}
		for _, o := range c.ObjectsToGo() {
			keys[cold.Key(o.Claim, o.Pack)] = true
		}
	})
	return keys
}

// straysAgain is the pause after a search for strays that has failed.
const straysAgain = 10 * time.Minute

// sweepStrays deletes the strays of a takeover: once this life has the bucket, and again when no put can arrive.
func (m *Mover) sweepStrays() {
	for m.Bucket.Home.Untold().From != 0 {
		var again <-chan time.Time
		moved := m.Moved().Reached(m.Moved().At() + 1)
		if m.Leads() {
			_, until, err := m.Strays(m.ctx)
			if err == nil && until.IsZero() || IsFenced(err) {
				return
			} else if err != nil {
				until = time.Now().Add(straysAgain)
			}
			again, moved = time.After(time.Until(until)), nil
		}
		select {
		case <-moved:
		case <-again:
		case <-m.ctx.Done():
			return
		}
	}
}
