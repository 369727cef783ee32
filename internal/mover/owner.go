package mover

import (
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// owner takes the bucket for this life, ships decisions, and erases retired objects.
type owner struct {
	*shared
	Copies *Copies

	taking     uint64    // the claim that was decided in this life, 0 for none
	telling    uint64    // the hot file that was open when the last ship began
	late       time.Time // when decisions that can wait are shipped, zero if there are none
	erased     uint64    // the pack whose object the owner last tried to erase
	unerasable unerasable
	adopts     bool // the bucket is being adopted
}

// look finds out what has been shipped to the bucket, and whether the bucket may be taken. It returns the decision that
// has to precede taking it.
func (o *owner) look() (take catalog.Claimed, err error) {
	known := cold.Standing{Store: o.Store, Anew: o.Bucket.Anew || o.adopts, Adopts: o.adopts}
	var owed uint64
	there, err := o.headless()
	if err != nil {
		return take, err
	}
	o.Ledger.Read(func(c *catalog.Catalog) {
		known.Parted = c.Parted()
		known.Anew = known.Anew || known.Parted
		for _, t := range c.Terms() {
			known.Terms = append(known.Terms, cold.Term(t))
		}
		known.Uploaded, _ = c.Uploaded()
		for pack := range c.Stored() {
			// packs that are not needed are about to be dropped
			if f, _ := c.PackFile(pack.Pack); f.Evicted && f.Needed && there[cold.Key(f.Claim, pack.Pack)] != f.Size {
				known.Evicted++
			}
		}
		owed = c.Owed()
	})
	if take.Claim, take.After, err = o.Bucket.Head.Claim(o.ctx, known); err != nil {
		return take, err
	}
	state := o.Bucket.Head.State()
	if !o.looked() {
		if err := o.compare(state, owed > state.Shipped, there); err != nil {
			return take, err
		}
	}
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if !st.Looked {
			st.Looked, st.Shipped, st.Behind = true, state.Shipped, owed > state.Shipped
			st.AddLacking(state.Missing...)
		}
	})
	return take, nil
}

// claim takes the bucket for this life. The claim is decided and durable before it is written to the bucket. So a store
// that finds a higher claim there than it has decided knows that it is no longer the owner.
func (o *owner) claim() (string, error) {
	if o.taking == 0 {
		take, err := o.look()
		if err == nil {
			err = o.inherit(false)
		}
		if err != nil {
			return "", err
		}
		err = o.decide(func(*catalog.Catalog) (catalog.Decision, error) { return take, nil })
		if err != nil {
			return "", fmt.Errorf("record the fencing token: %w", err)
		}
		o.taking = take.Claim
	}
	claim := o.taking // a retry uses the same claim: the head of the first try may still arrive
	o.comesHome()
	_, epoch := o.Journal.OldestUnsealed()
	var err error
	if o.adopts {
		err = o.takeBack(claim, epoch)
	} else if err = o.Bucket.Head.Take(o.ctx, claim, epoch); err == nil {
		err = o.inherit(true)
	}
	if err != nil {
		return "", err
	}
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Claimed = true })
	return fmt.Sprintf("with fencing token %016x", claim), nil
}

// Adopt makes the mover take the bucket for this directory, even from another owner. The adoption is complete once all
// earlier decisions are shipped.
func (m *Mover) Adopt() {
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		st.Adopt, st.Checkpoint = true, everything(c)
		st.Fenced, st.Looked, st.Claimed, st.Wrote, st.Shipped = nil, false, false, false, 0
	})
	m.Retry()
}

// beginAdopting forgets what this life knows of the bucket, if an adoption was requested. It returns false while the
// adoption has to wait for a running upload.
func (o *owner) beginAdopting() (begins bool) {
	var asked, sending bool
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { asked, sending = st.Adopt, st.Sending != 0 })
	if !asked || sending {
		return !asked
	}
	// An upload that starts now must not use the head before Release, which may wait and so cannot run under the lock.
	_ = o.holdingHead(func() error { // it fails only if the mover stops
		o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
			if begins = st.Sending == 0; begins {
				st.Adopt, st.Adoptions = false, st.Adoptions+1
				st.Looked, st.Claimed, st.Wrote, st.Shipped = false, false, false, 0 // a move may have ended since
			}
		})
		if begins {
			o.adopts, o.taking = true, 0
			o.Bucket.Head.Release()
		}
		return nil
	})
	return begins
}

// takeBack takes the bucket from its present owner, and ships the whole catalog.
func (o *owner) takeBack(claim, epoch uint64) error {
	o.Bucket.Head.Lacks(o.Copies.missing())
	cat, at, err := o.tells(claim)
	if err != nil {
		return err
	}
	if err := o.Journal.WaitDecided(o.ctx, at.Seq); err != nil {
		return err
	}
	if err := o.Bucket.Head.Adopt(o.ctx, claim, epoch, at.Seq, catalog.EncodeSnapshot(nil, cat, at, o.Store)); err != nil {
		return err
	}
	o.Ledger.Shipped(at.Seq)
	if o.Bucket.Head.State().Others {
		o.Bucket.Home.Share(claim)
	} else {
		o.Bucket.Home.Confirm()
	}
	o.adopts = false
	o.noteShipped(cat)
	return nil
}

// comesHome notes where the store is before it changes the bucket, and reports an event if the store was elsewhere
// before. If the note cannot be written, the store goes on, and its next life finds the same.
func (o *owner) comesHome() {
	if from := o.Bucket.Home.Came(); from != "" {
		o.Event(Event{Move: Move{Kind: Arrive}, Detail: fmt.Sprintf(
			"the store was last used in %s: existing objects stay in the bucket for at least %d days after they become "+
				"obsolete, because another copy of the store may need them",
			from, int(notes.Grace.Hours())/24)})
	}
	_ = o.Bucket.Home.Save()
}

// probe finds out whether the bucket can be relied on.
func (o *owner) probe() (string, error) {
	found, err := o.Bucket.Packs.Probe(o.ctx)
	if err != nil {
		return "", err
	}
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Probed = true })
	return found, nil
}
