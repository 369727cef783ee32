package aof

import (
	"context"
	"errors"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// BeginStream creates a stream together with its first records, which get the seqs 1, 2, 3 and so on. The Ack of the
// batch decides when it returns.
//
// If it fails, there is no new stream, so no caller finds an empty one. There are two exceptions. After an
// *UnsettledError, both the stream and the records were accepted. And if the records alone fill a hot file, the stream
// is created first, and stays if the append fails.
//
// The errors are those of CreateStream and AppendBatch. ErrExists: a stream of that name exists; append to it.
func (s *Store) BeginStream(ctx context.Context, name string, o *StreamOptions, b *Batch) (*Stream, error) {
	if err := inTurn(ctx, &s); err != nil {
		return nil, err
	}
	batch := b.journal()
	if err := s.opts.checkBatch(&batch); err != nil {
		return nil, err
	}
	if err := s.uploads.checkAck(b.Ack); err != nil {
		return nil, err
	}
	st, build, err := s.newStream(name, o)
	if err != nil {
		return nil, err
	}
	t, err := wait(ctx, func() (journal.Ticket, error) {
		t, err := s.ledger.Begin(func(c *catalog.Catalog) (catalog.Decision, error) {
			d, err := build(c)
			if err == nil && batch.Expect > 1 {
				err = &MismatchError{Stream: name, Expected: b.ExpectNext, Next: 1}
			}
			return d, err
		}, batch, func(lane *journal.Lane, made journal.Ticket) {
			st.lane, st.ticket = lane, made
			st.keep()
			s.streamed.add(made, Event{Kind: EventCreated, Time: st.created, Stream: name, StreamID: lane.Ordinal})
		})
		return t, s.refusal(err)
	})
	switch {
	case errors.Is(err, ErrTooLarge): // the records alone fill a hot file
		return s.createFor(ctx, name, o, b)
	case err != nil:
		return nil, err
	case b.Ack == AckAccepted:
		return st, nil
	}
	if err := s.journal.Wait(ctx, t); err != nil {
		return st, unsettled(t, len(b.Records), err)
	}
	if b.Ack == AckBucket {
		return st, s.uploads.await(ctx, st, 1, Seq(len(b.Records)))
	}
	return st, nil
}

// createFor creates a stream, and then appends its first records in a separate step.
func (s *Store) createFor(ctx context.Context, name string, o *StreamOptions, b *Batch) (*Stream, error) {
	st, err := s.CreateStream(ctx, name, o)
	if err != nil {
		return nil, err
	}
	_, err = st.AppendBatch(ctx, b)
	return st, err
}
