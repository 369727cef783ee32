package mover

import (
	"context"
	"errors"
	"maps"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tail"
)

// Flush puts the durable records and decisions into the tail. Its errors are those of tail.Writer.Flush.
func (m *Mover) Flush(ctx context.Context) error {
	m.mu.Lock()
	open, fenced, claimed, before := m.mu.toldOpen, m.mu.fenced, m.mu.claimed, m.mu.flush.err
	m.mu.Unlock()
	if fenced != nil {
		return fenced
	}
	if !claimed {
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
	m.mu.Lock()
	if m.mu.flush = (trouble{failed, m.now()}); IsFenced(failed) {
		m.mu.confirm.toConfirmBucket = true // that move finds the successor, and ends this life's changes
		m.Wake()
	}
	m.mu.Unlock()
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

// TellAll makes the mover ship all decisions at once, also those about files. The tail can then continue behind the
// sealed files, and its older pieces become superfluous.
func (m *Mover) TellAll() {
	m.Ledger.Read(func(c *catalog.Catalog) {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.mu.wanted = c.LastSeq(); !m.mu.claimed && m.mu.shipped == m.mu.wanted {
			m.mu.wanted++ // the claim, without which the chain of an earlier life stays
		}
	})
	m.Wake()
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

// toldLocked takes note of a ship that has succeeded.
func (o *owner) toldLocked(cat *catalog.Catalog) {
	o.mu.shipped, o.mu.told, o.mu.behind = cat.LastSeq(), cat, false
	o.mu.toldOpen = o.telling
	maps.DeleteFunc(o.mu.uploaded, func(_, seq uint64) bool { return seq <= o.mu.shipped })
	head := o.Bucket.Head.State().Head
	o.Tail.Told(&head)
}
