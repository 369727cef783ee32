package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
)

// WaitInBucket waits until record seq is in the bucket, where it survives the loss of the disk or the machine. If
// necessary it starts an upload, which usually needs one write to the bucket and one check. Callers that arrive during
// an upload share the next one. A trimmed or deleted record counts as uploaded once the trim or deletion is.
//
// The bucket then has the earlier records of the stream too, except those that are missing: see [Store.Missing]. If an
// earlier record cannot be read from the disk for its upload, WaitInBucket returns that error.
//
// While the bucket is unreachable, WaitInBucket keeps waiting. If the wait ends early, the error is an *UnsettledError,
// whose Durable field reports whether the record is durable on this disk. It wraps the reason: the error of ctx,
// ErrFenced, ErrReadOnly, ErrClosed, or ErrCorrupt if the record was damaged before it reached the bucket. WaitInBucket
// returns ErrInvalid if the store has no bucket, or no such record has been accepted.
func (st *Stream) WaitInBucket(ctx context.Context, seq Seq) error {
	st = st.current()
	return st.store.role.waitInBucket(ctx, st, seq)
}

func (f *follower) waitInBucket(ctx context.Context, st *Stream, seq Seq) error {
	if err := st.WaitDurable(ctx, seq); err != nil || !f.emptied() {
		return err // a follower knows only of records that the bucket has had
	}
	return &UnsettledError{First: seq, Last: seq, Err: errEmptied}
}

func (s *writer) waitInBucket(ctx context.Context, st *Stream, seq Seq) error {
	if s.uploads == nil {
		return errNoBucket("WaitInBucket")
	}
	if err := st.WaitDurable(ctx, seq); err != nil {
		return err
	}
	u, r := s.uploads, catalog.Range{Ordinal: st.lane.Ordinal, First: uint64(seq), Last: uint64(seq)}
	if err := u.waitFrom(ctx, r, func() uint64 { return min(r.First, u.mover.Pending(r.Ordinal)) }); err != nil {
		return &UnsettledError{First: seq, Last: seq, Durable: true, Err: err}
	}
	return nil
}

// InBucket returns the newest record for which WaitInBucket would return at once. It returns 0 if there is none, or
// once the bucket is found to have been emptied. The first call after Open reads the bucket, and fails with
// ErrUnavailable if it does not respond. InBucket returns ErrInvalid if the store has no bucket.
func (st *Stream) InBucket(ctx context.Context) (Seq, error) {
	st = st.current()
	if err := st.store.role.learnBucket(ctx); err != nil {
		return 0, err
	}
	return st.store.role.newestInBucket(st.lane), nil
}

func (s *writer) newestInBucket(l *journal.Lane) Seq { return Seq(s.mover.NewestInBucket(l.Ordinal)) }

func (f *follower) newestInBucket(l *journal.Lane) Seq {
	if f.emptied() {
		return 0
	}
	return Seq(l.Durable())
}

var errEmptied = fmt.Errorf("%w: it was emptied, or is not mounted", ErrUnavailable)

// emptied reports whether the follower's last read of the bucket found no manifest.
func (f *follower) emptied() bool {
	_, trouble := f.sight()
	return errors.Is(trouble, errEmptied)
}

func errNoBucket(needs string) error {
	return invalidf("%s needs a bucket, and the store was opened without Options.Cold, or with HotOnly", needs)
}

// checkAck refuses an append whose acknowledgement cannot be given. u is nil in a store without a bucket.
func (u *uploads) checkAck(ack Ack) error {
	switch {
	case ack > AckBucket:
		return errAckLevel(ack)
	case ack != AckBucket:
		return nil
	case u == nil:
		return errNoBucket("AckBucket")
	}
	return translate(u.mover.Fenced())
}

func errAckLevel(ack Ack) error { return invalidf("acknowledgement level %d", ack) }

func (s *writer) learnBucket(ctx context.Context) error {
	if s.uploads == nil {
		return errNoBucket("InBucket")
	}
	err := s.mover.LookAll(ctx)
	return cmp.Or(s.use(ctx), translate(err))
}

// await returns when no takeover can take back the durable records first to last of a stream.
func (u *uploads) await(ctx context.Context, st *Stream, first, last Seq) error {
	records := catalog.Range{Ordinal: st.lane.Ordinal, First: uint64(first), Last: uint64(last)}
	if err := u.wait(ctx, records); err != nil {
		return &UnsettledError{First: first, Last: last, Durable: true, Err: err}
	}
	return nil
}

// wait asks for uploads until the bucket keeps the records, or never will.
func (u *uploads) wait(ctx context.Context, r catalog.Range) error {
	return u.waitFrom(ctx, r, func() uint64 { return r.First })
}

// waitFrom is wait for the records from first on, which may change with each upload.
func (u *uploads) waitFrom(ctx context.Context, r catalog.Range, first func() uint64) error {
	for asked := uint64(0); ; {
		moved, ended := u.mover.Moved().At(), u.ended.Load()
		unknown := u.mover.Look(ctx)
		if u.mover.Keeps(r.Ordinal, first(), r.Last) {
			return nil
		}
		if err := u.hopeless(); err != nil {
			return err
		}
		if ended.no >= asked {
			switch succeeded := asked != 0 && ended.err == nil && unknown == nil; {
			case succeeded && ended.tail: // the tail began behind the records
				u.packs.Store(true)
			case succeeded:
				return u.leftBehind(r, ended.passed)
			}
			asked = u.ask()
		}
		select {
		case <-u.mover.Moved().Reached(moved + 1):
		case <-u.done.Reached(asked):
		case <-ctx.Done():
			return withTrouble(ctxerr.Error(ctx), cmp.Or(u.store.uploadErr(), ended.err))
		}
	}
}

// hopeless returns why no further record reaches the bucket in this life, or nil.
func (u *uploads) hopeless() error {
	s := u.store
	return cmp.Or(s.use(context.Background()), translate(u.mover.Fenced()), translate(s.journal.Err()))
}

// leftBehind says why an upload that has succeeded did not bring records into the bucket. passed has the errors of the
// files and packs that it skipped.
func (u *uploads) leftBehind(r catalog.Range, passed []error) error {
	for _, m := range missingIn(u.store.ledger) {
		if m.ID == r.Ordinal && uint64(m.First) <= r.Last && r.First <= uint64(m.Last) {
			m.GivenUp = false
			return missingError([]MissingRecords{m})
		}
	}
	return cmp.Or(errors.Join(passed...), fmt.Errorf("%w: their object is missing or damaged", ErrCorrupt))
}

// withTrouble adds the failure of the last upload to the error of a wait that has run out. The result matches
// ErrUnavailable if the failure does. It never matches ErrCorrupt, which would say that the records are damaged.
func withTrouble(err, trouble error) error {
	switch {
	case trouble == nil:
		return err
	case errors.Is(trouble, ErrCorrupt):
		trouble = errors.New(trouble.Error())
	}
	return fmt.Errorf("%w; the last upload failed: %w", err, trouble)
}

// bucketGate holds a reader back from the records of one stream that are not in the bucket.
type bucketGate struct {
	uploads     *uploads
	lane        *journal.Lane
	first, last uint64 // the records that were last found in the bucket
}

// gate returns a gate for a stream, or nil if u is nil.
func (u *uploads) gate(lane *journal.Lane) *bucketGate {
	if u == nil {
		return nil
	}
	return &bucketGate{uploads: u, lane: lane}
}

// errReadAgain says that a record was trimmed or deleted after it was read. Another read of it says which.
var errReadAgain = errors.New("the record is gone")

// holds returns nil if a reader may return record seq. Otherwise the error is WouldBlock(Tail), errReadAgain, or the
// reason why the record will not reach the bucket.
func (g *bucketGate) holds(seq uint64) error {
	if g == nil || g.first <= seq && seq <= g.last {
		return nil
	}
	u := g.uploads
	changed := u.store.journal.Changed() // counts moves, trims, deletions and failures, and ends with the store
	at := changed.At()
	if g.first, g.last = seq, u.mover.InBucket(g.lane.Ordinal, seq); g.last != 0 {
		return nil
	}
	if err := u.hopeless(); err != nil {
		return err
	}
	if seq < g.lane.First() || g.lane.Tail().Ended() {
		return errReadAgain
	}
	return &WouldBlockError{Kind: BlockTail, mark: changed, target: at + 1}
}

// holdBack makes the reader stand before record seq again, which it has read and may not return. It returns the error
// for step, given that of the gate.
func (r *Reader) holdBack(seq uint64, err error) error {
	r.cursor.Seek(seq)
	r.cursor.Release()
	if errors.Is(err, errReadAgain) {
		return errFill
	}
	return err
}

// errViewInBucket refuses InBucket for a view of a directory.
var errViewInBucket = invalidf("a view of a directory does not know what the bucket has: omit InBucket, " +
	"or read the bucket itself")
