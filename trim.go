package aof

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// TrimBefore removes the records below seq and returns when the trim is durable. With the stream's Next as seq it
// empties the stream; the seqs continue where they were. A seq at or below First changes nothing; one above Next gives
// ErrInvalid.
//
// A reader whose next record is below seq gets a *TrimmedError, at the latest after the records that it had already
// fetched. So does a consumer, even one that holds back retention. Disk space is freed in whole journal files and
// packs, not record by record.
func (st *Stream) TrimBefore(ctx context.Context, seq Seq) error {
	st, s, err := st.leader(ctx)
	if err != nil {
		return err
	}
	if seq == 0 {
		return invalidf("cannot trim before record 0: the first record is 1")
	}
	return s.trim(ctx, st.lane, uint64(seq), s.consumers.trimPlace(ctx, st.lane.Ordinal, uint64(seq)-1))
}

// trim durably removes the records below first. place gives catalog.Trimmed.Place, and may be nil.
func (s *writer) trim(ctx context.Context, l *journal.Lane, first uint64, place func(*catalog.Catalog) uint64) error {
	t, err := s.decide(ctx, func(c *catalog.Catalog) (catalog.Decision, error) {
		if _, _, next := s.journal.Bounds(l); first > next {
			return nil, invalidf("cannot trim before record %d: the next record will be %d", first, next)
		}
		state, ok := c.ByOrdinal(l.Ordinal)
		if !ok || state.Deleted {
			return nil, fmt.Errorf("%w: the stream has been deleted", ErrNotFound)
		}
		if state.First >= first {
			return nil, errTrimmedAlready
		}
		d := catalog.Trimmed{Ordinal: l.Ordinal, First: first, TimeMs: s.opts.Now().UnixMilli()}
		if place != nil {
			d.Place = place(c)
		}
		return d, nil
	}, ledger.Hooks{Durable: func() {
		l.Trim(first)
		s.journal.FilesMayBeFree()
	}})
	if errors.Is(err, errTrimmedAlready) {
		return allDecided(ctx, s)
	}
	if err != nil {
		return err
	}
	return s.settled(ctx, t)
}

var errTrimmedAlready = errors.New("trimmed already")

// allDecided waits until all decisions so far are durable.
func allDecided(ctx context.Context, s *writer) error {
	var last uint64
	s.ledger.Read(func(c *catalog.Catalog) { last = c.LastSeq() })
	if err := s.journal.WaitDurable(ctx, s.journal.Lane(0), last); err != nil {
		return &UnsettledError{Err: translate(err)}
	}
	return nil
}
