package mover

import (
	"context"
	"errors"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tail"
)

// Flush puts the durable records and decisions into the tail. Its errors are those of tail.Writer.Flush.
func (m *Mover) Flush(ctx context.Context) error {
	status := m.Sched.Status()
	open, before := status.ToldOpen, status.Flush.Err
	if status.Fenced != nil {
		return status.Fenced
	}
	if !status.Claimed {
		open = 0
	}
	if before != nil {
		m.Bucket.Packs.RetrySoon()
	}
	err := m.Journal.Here()
	if err == nil && m.Bucket.Head.State().Gone { // even with nothing to put, the records are not in the bucket
		_, err = m.Bucket.Head.Look(ctx)
	}
	if err == nil {
		err = m.Tail.Flush(ctx, open)
	}
	failed := err
	if errors.Is(err, tail.ErrPacksFirst) || ctx.Err() != nil || m.Journal.Err() != nil {
		failed = nil
	}
	// Appends wait for this call, so it usually takes no lock here. Another flush may have failed since it began.
	if failed != nil || m.Sched.Status().Flush.Err != nil {
		m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
			if st.Flush = (sched.Trouble{Err: failed, At: m.now()}); IsFenced(failed) {
				st.ToConfirmBucket = true // that move finds the successor, and ends this life's changes
			}
		})
	}
	if failed != nil && before == nil && !IsFenced(failed) {
		m.Event(Event{Move: Move{Kind: Upload}, Err: failed})
	}
	m.Journal.FilesMayBeFree() // readers that wait for the bucket look again
	return err
}

// LookAll is Look, and also reads the chain that an earlier life has left in the head.
func (m *Mover) LookAll(ctx context.Context) error {
	if err := m.Look(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	head := m.Bucket.Head.State().Head
	return m.Tail.Recall(ctx, &head)
}

// inherit finds the end of the chain that an earlier life has left in the head. If the chain has records that this
// directory lacks, this life may not change the bucket, unless it adopts it.
func (o *owner) inherit(taken bool) error {
	strange, err := o.Tail.Inherit(o.ctx, o.Bucket.Head.State().Chain, taken)
	if strange != "" && !o.adopts {
		return o.Bucket.Head.Fence(strange)
	}
	return err
}

// tells prepares the next ship, and returns the catalog that it is to tell of.
func (o *owner) tells(claim uint64) (*catalog.Catalog, catalog.Position, error) {
	o.telling = o.Journal.OpenID()
	cat, at, reach := o.Ledger.FreezeWithReach()
	if err := o.Tail.Rescue(o.ctx, cat.Unsaved()); err != nil {
		return nil, at, err
	}
	o.Bucket.Head.Reaches(reach)
	o.Bucket.Head.Chains(o.Tail.Chain(claim, reach, at.Seq))
	return cat, at, nil
}

// noteShipped records a ship that has succeeded. Readers and Flush take no lock, so the order matters. The catalog is
// published before pieces leave the tail, or a record would seem to be in neither. The rest is published once the tail
// continues behind this ship.
func (o *owner) noteShipped(cat *catalog.Catalog) {
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Told = cat })
	head := o.Bucket.Head.State().Head
	o.Tail.Told(&head)
	o.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.SetShipped(cat.LastSeq(), o.telling) })
}
