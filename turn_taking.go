package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// holding is what the directory of a candidate holds.
type holding struct {
	cold.Standing      // Store is zero if the directory holds no store
	blank         bool // the store has never had a stream
	moved         bool // the store last took its bucket in another directory, or on another machine
}

// suspicions are what failed attempts to lead have shown about a directory.
type suspicions struct {
	copied   bool // it is not known to be the directory that the head's owner uses
	outdated bool // the bucket has refused its store
}

// readHolding reads a directory. It changes nothing, but for completing a copy into kept/ that was interrupted.
func readHolding(ctx context.Context, fsy fsys.FS, opts *Options) (*holding, error) {
	if err := finishKept(ctx, fsy, opts); err != nil {
		return nil, err
	}
	h := new(holding)
	if errors.Is(backup.Unfinished(fsy), backup.ErrUnfinished) {
		return h, nil
	}
	o := *opts
	o.Cold = nil
	l, err := load(ctx, source{fs: fsy, packs: fsy}, &o, loadToView, newEventFeed(&Options{Now: o.Now}))
	if err != nil {
		return nil, err
	}
	begun, err := journal.Begun(fsy)
	if begun {
		l.ledger.Read(func(c *catalog.Catalog) {
			h.Store, h.Parted, h.blank = l.store, c.Parted(), c.NextOrdinal() == catalog.New().NextOrdinal()
			for _, t := range c.Terms() {
				h.Terms = append(h.Terms, cold.Term(t))
			}
		})
		h.blank = h.blank && l.report.ReadOnly == nil && len(l.report.Damage) == 0
		h.moved = notes.OpenHome(fsy, 1, o.Now).Came() != ""
	}
	return h, errors.Join(err, l.journal.CloseView(), l.closeTiers())
}

// standing is how a directory stands to a head.
type standing uint8

const (
	noStore    standing = iota // it holds no store, or an empty one that another machine's has beaten to the bucket
	atHome                     // it is the owner's own: no other machine acknowledges while it is locked
	aCopy                      // it can go on from the head, but the owner may be running elsewhere
	leftBehind                 // it holds this store, and the bucket has gone on without it
)

// stand says how the directory stands to a head, or why the two do not belong together.
func (h *holding) stand(head *cold.Head, o *Options, past suspicions) (standing, error) {
	switch {
	case h.Store == [16]byte{}, h.Store != head.Store && h.blank:
		return noStore, nil
	case h.Store != head.Store:
		return 0, fmt.Errorf("%w: its owner is store %x, and the directory holds store %x; name an empty directory, "+
			"or the bucket of this store", cold.ErrOtherStore, head.Store, h.Store)
	}
	switch goesOn, err := h.Follows(head); {
	case err != nil:
		return 0, err
	case !goesOn || past.outdated:
		return leftBehind, nil
	case head.Lease.Length == 0: // as in a life without a lease
		return atHome, nil
	case h.moved || past.copied || head.Lease.Name != o.Name:
		return aCopy, nil
	}
	return atHome, nil
}

// getReady does the work that need not wait for a takeover, so that its failures show while the leader is well.
func (c *candidate) getReady(ctx context.Context, head *cold.Head, stand standing) error {
	if stand == leftBehind && head.Lease.Length > 0 && !c.holds.Knows(head.Claim) && head.LastSeq() > 0 {
		k, err := c.source.Fold(ctx, head)
		if err == nil && k.Catalog.Claim() == head.Claim { // before that, it does not say where our records end
			err = c.vacate(ctx, winner{catalog: k.Catalog, store: head.Store, name: head.Lease.Name})
		}
		if err != nil {
			c.again = time.Now().Add(10 * triesAgain) // an attempt may read and write many records
			return err
		}
	}
	c.kept.look(ctx, c, head)
	if err := c.fit(ctx); err != nil || stand == aCopy || head.Lease.Length == 0 || head.LastSeq() == 0 {
		return err
	}
	return c.rehearse(ctx, head)
}

// fit says why this machine could not take over: its directory is gone or full, or it cannot rely on the bucket.
func (c *candidate) fit(ctx context.Context) error {
	if err := cmp.Or(c.lock.Lost(), c.hasRoom(0)); err != nil {
		return err
	}
	return c.probe(ctx)
}

// probe finds out whether this machine may write to the bucket and list it, and whether its server honours conditions.
func (c *candidate) probe(ctx context.Context) error {
	if c.probed != nil {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	tier := cold.Open(cold.Config{Store: c.opts.Cold, Random: c.random})
	_, err := tier.Probe(limited)
	if err == nil {
		err = cold.MayList(limited, c.opts.Cold)
	}
	if err != nil && limited.Err() != nil {
		err = fmt.Errorf("probe the bucket: %w: no response within %v", object.ErrUnavailable, probeWithin)
	}
	if errors.Is(err, object.ErrDenied) {
		c.again = time.Now().Add(10 * triesAgain)
	}
	if err == nil {
		c.probed = tier
	}
	return errors.Join(err, tier.Close())
}

// vacate leaves the directory without a store. The records that only it has are kept.
func (c *candidate) vacate(ctx context.Context, theirs winner) error {
	h := c.holds
	if h.Store == [16]byte{} {
		return nil
	}
	if h.blank && h.Store != theirs.store {
		theirs = winner{catalog: catalog.New(), store: h.Store}
	}
	c.holds, c.took = nil, takeover{}
	err := keepAndClear(ctx, fsys.Guard(c.fs, c.lock), c.opts, theirs)
	if err == nil {
		c.past = suspicions{}
	}
	return err
}

// takeOver takes the bucket by replacing head, and restores the store into the directory. It leaves the renewals of
// the lease running for the store that opens next. A crash leaves a directory without a store, one that was left
// behind, or one that is at home.
func (c *candidate) takeOver(ctx context.Context, head *cold.Head) error {
	if err := c.fit(ctx); err != nil {
		return err
	}
	r, done := c.newRestore(head)
	defer done()
	k, err := r.judge(ctx, head) // a bucket that cannot be restored from stays with its owner
	if err != nil {
		if c.hasMoved(ctx, head) { // its owner may have deleted the objects of this head
			return cold.ErrAlive
		}
		c.again = time.Now().Add(c.jitter(2 * triesAgain))
		return err
	}
	// A machine whose failover has failed also gives the lease back, but it has never led.
	handedOver := head.Lease.GivenBack && k.Catalog.Claim() == head.Claim
	r.leased = cold.NewBucket(c.opts.Cold, c.random)
	renewals := &interim{bucket: r.leased}
	renewals.holder = lease.Hold(r.leased, lease.Config{
		Lease: c.opts.lease(), Replaces: head, Now: c.opts.Now, Disk: renewals.overdue,
	})
	r.vacate = func(taken *cold.Head, theirs *catalog.Catalog) error {
		if c.holds.Store == taken.Store { // the records of the tail are not kept a second time
			sequel := &tail.Sequel{Catalog: theirs, Gaps: tail.NewGaps(theirs)}
			_, err := r.readTail(ctx, taken.Chain, sequel, func(uint64, *segment.Frame, []byte) error { return nil })
			if err == nil {
				_, err = sequel.Gaps.Fill(theirs, taken.Store, nil)
			}
			if err != nil {
				return err
			}
			theirs.EndAt(max(taken.Reach, sequel.Place))
			for _, o := range r.result.Missing { // this directory may have the last copy
				theirs.NoteGone(idIn(o.Key))
			}
		}
		if err := c.vacate(ctx, winner{catalog: theirs, store: head.Store, name: head.Lease.Name}); err != nil {
			return err
		}
		c.kept.hear(ctx, c, winner{catalog: theirs, store: head.Store})
		c.holds, c.past = nil, suspicions{}
		return notes.Settle(r.fs, c.opts.Now, c.replaced(ctx, k.Catalog, taken.Claim))
	}
	renewals.holder.Start()
	err = r.fill(ctx, *head, k)
	if err == nil {
		c.took = takeover{c.opts.Now(), head.Lease}
		c.took.from.GivenBack = handedOver
		c.interim = renewals
		renewals.restored.Store(new(time.Now()))
		return nil
	}
	if renewals.holder.Stop(); r.leased.State().Claim != 0 { // other machines get the first chance
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = renewals.holder.GiveBack(limited) // otherwise the lease runs out
		c.again = time.Now().Add(min(c.opts.Lease, time.Minute) + 2*triesAgain)
	}
	return err
}

// replaced returns the leaders whose unknown objects the new store may delete, and records them in the bucket for the
// next failover. was is the catalog of the last leader.
func (c *candidate) replaced(ctx context.Context, was *catalog.Catalog, claim uint64) notes.Untold {
	u := notes.Untold{From: max(was.Claim(), 1), Before: claim, At: c.opts.Now()}
	_ = lease.Amend(ctx, c.opts.Cold, func(h *lease.History) bool { // if it fails, Forget names such objects
		// After a restore or an adoption, unknown objects of earlier leaders may be last copies.
		if u.Has(h.Claim) || slices.ContainsFunc(was.Terms(), func(t catalog.Term) bool { return t.Claim == h.Claim }) {
			u.Earlier = h.Replaced
		}
		h.Claim, h.Replaced = claim, u.All()
		return true
	})
	return u
}

// interim renews the lease of a failover until the restored store has taken the bucket itself. Before that, the store
// reads its directory and the journal tail, which can take longer than the lease.
type interim struct {
	bucket   *cold.Bucket
	holder   *lease.Holder
	restored atomic.Pointer[time.Time]
}

// opensWithin is how long a restored store may take to open before another machine gets its chance.
const opensWithin = 2 * time.Minute

// overdue is the lease.Config.Disk of the holder.
func (i *interim) overdue() (uint64, error) {
	if at := i.restored.Load(); at != nil && time.Since(*at) > opensWithin {
		return 0, errors.New("the restored store has not opened in time")
	}
	return 0, nil
}

// endInterim ends the renewals of the last failover, if they still run.
func (c *candidate) endInterim() {
	if c.interim != nil {
		c.interim.holder.Stop()
		c.interim = nil
	}
}

// hasMoved reports whether the bucket is known to have another head by now.
func (c *candidate) hasMoved(ctx context.Context, head *cold.Head) bool {
	limited, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	now, err := c.bucket.Look(limited)
	return err == nil && !now.Is(head)
}
