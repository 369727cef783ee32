package tail

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/tier/cold"
)

// former is the chain of an earlier life. It stays in the head until packs have its records.
type former struct {
	cold.Chain        // End is not 0
	place      uint64 // of its newest record
}

// Inherit finds where the chain of an earlier life ends. strange says why this directory is not the one that put the
// chain, or an older copy of it; then the chain is not inherited. Inherit is called before the bucket is taken, so that
// a copy leaves it to the original, and again with taken, because the original may have gone on until then.
func (w *Writer) Inherit(ctx context.Context, c cold.Chain, taken bool) (strange string, err error) {
	give, err := take(ctx, w.turn) // an adoption inherits the chain of this very life
	if err != nil {
		return "", err
	}
	defer give()
	b := w.bucket()
	l, err := b.List(ctx, c)
	if err != nil {
		return "", err
	}
	f := former{Chain: l.Chain}
	if l.End > l.First {
		p, err := b.Get(ctx, c.Claim, l.End-1)
		switch {
		case isLost(err):
			end, _ := w.journal.FirstPlaces()
			f.place = end - 1 // no record of an earlier life is later
		case err != nil:
			return "", err
		case c.End != 0: // the life that set the end had all of the chain, and the head is of this history
			f.place = p.Place
		default:
			f.place, strange = p.Place, w.lacks(p)
		}
	}
	if strange != "" {
		f.place = 0
	} else if end := cold.TailObject(c.Claim, l.End); taken && l.End != c.End && !w.packs.Lands(end).IsZero() {
		b.Close(ctx, c.Claim, l.End)
	}
	w.at, w.pending = journal.Reach{}, nil
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.rescue = rescue{}
	w.mu.former, w.mu.chain, w.mu.links, w.mu.has, w.mu.sure = f, cold.Chain{}, nil, nil, link{}
	return strange, nil
}

// lacks says which record or decision up to a piece this directory does not have, or returns "".
func (w *Writer) lacks(p *Piece) string {
	if life, _ := w.ledger.LifeAt(p.Place); p.Life != 0 && life.Number != p.Life {
		return fmt.Sprintf("%s has records that this directory lacks, so the directory is an older copy", p.Key())
	}
	end := uint64(math.MaxUint64)
	w.ledger.Read(func(c *catalog.Catalog) {
		for _, t := range c.Terms() {
			if t.Claim == p.Claim {
				end = t.End
			}
		}
	})
	if p.Decided >= end {
		return fmt.Sprintf("%s has metadata changes that this directory lacks, so the directory is an older copy", p.Key())
	}
	return ""
}

// Recall makes Has know the records in the chain of an earlier life. h is the last head that this life has seen. Recall
// reads that chain once, as far as it is whole.
func (w *Writer) Recall(ctx context.Context, h *cold.Head) error {
	give, err := take(ctx, w.recalls)
	if err != nil {
		return err
	}
	defer give()
	w.mu.Lock()
	known := w.mu.recalled != nil
	w.mu.Unlock()
	if known || h.Chain.Claim == 0 || h.Chain.Claim == w.head.State().Claim {
		return nil
	}
	b, records := w.bucket(), map[uint32]span{}
	listing, err := b.List(ctx, h.Chain)
	if err == nil {
		_, err = b.Read(ctx, listing, func(p *Piece) error {
			l, err := p.link()
			if err != nil || h.Chain.End == 0 && w.lacks(p) != "" {
				return cold.ErrDamaged
			}
			for ordinal, s := range l.records {
				extend(records, ordinal, s)
			}
			return nil
		})
	}
	if err != nil && !isLost(err) {
		return err
	}
	if h.Chain.End == 0 { // a piece that was put after a takeover does not count
		if other, err := w.packs.Successor(ctx, w.head, h.Claim); err != nil || other != nil {
			return cmp.Or(err, ErrSucceeded)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.recalled = records
	return nil
}
