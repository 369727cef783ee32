package aof

import (
	"context"
	"errors"
	"iter"
)

// Log is a store, embedded or behind a server: *Store and *aofclient.Client implement it, so [Update] and [Consume]
// work with either. The methods are documented at [Store].
//
// Later versions may add methods, so do not implement Log yourself. To wrap one, embed it.
type Log interface {
	Read(context.Context, StoreReaderOptions) iter.Seq2[StreamRecord, error]
	Commit(context.Context, *Commit) (Receipt, error)

	// For Update:
	ReadStream(ctx context.Context, name string, o ReaderOptions) iter.Seq2[Record, error]
	StreamEnd(ctx context.Context, name string) (Cursor, error)
	Receipt(context.Context, *Commit) (Receipt, error)
	Paired(context.Context) (bool, error)

	// For Consume:
	SetConsumer(ctx context.Context, name string, o ConsumerOptions) error
	Fetch(context.Context, Session) (Fetched, error)
	KeepAlive(context.Context, Session) error
	Leave(context.Context, Session) error

	// For managing consumers:
	Consumers(context.Context) ([]ConsumerInfo, error)
	ResetConsumer(ctx context.Context, name string, to Start) error
	DeleteConsumer(ctx context.Context, name string) error
}

var _ Log = (*Store)(nil)

// Paired reports whether the store has a Lease. A failover can then roll back records that are not in the bucket.
func (s *Store) Paired(context.Context) (bool, error) { return s.opts.Lease > 0, nil }

// ReadStream is [Stream.Read] for the stream with that name. It yields ErrNotFound if there is none.
func (s *Store) ReadStream(ctx context.Context, name string, o ReaderOptions) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		st, err := s.Stream(ctx, name)
		if err != nil {
			yield(Record{}, err)
			return
		}
		st.Read(ctx, o)(yield)
	}
}

// StreamEnd waits until the accepted records of a stream are durable, and returns the cursor after the last of them,
// for Condition.After. It returns ErrNotFound if there is no stream of that name. On a follower it waits for the
// promotion, because only the leader knows the end.
func (s *Store) StreamEnd(ctx context.Context, name string) (Cursor, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return Cursor{}, err
	}
	st, err := wr.stream(ctx, name)
	if err != nil {
		return Cursor{}, withoutEffect(err)
	}
	last := st.Bounds().Next - 1
	if last == 0 {
		return st.Begin(), nil
	}
	if err := st.WaitDurable(ctx, last); err != nil {
		return Cursor{}, withoutEffect(err)
	}
	return st.cursorAtEnd(ctx, last)
}

// cursorAtEnd returns the cursor after the durable record last, even if that record was trimmed or is damaged.
func (st *Stream) cursorAtEnd(ctx context.Context, last Seq) (Cursor, error) {
	end, err := st.CursorAfter(ctx, last)
	if errors.Is(err, ErrTrimmed) || errors.Is(err, ErrCorrupt) {
		return st.Begin().Past(last), nil
	}
	return end, err
}

// withoutEffect returns the cause of an *UnsettledError, for a call that has itself changed nothing.
func withoutEffect(err error) error {
	if u := (*UnsettledError)(nil); errors.As(err, &u) {
		return u.Err
	}
	return err
}
