package aof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
)

// UpdateOptions configure [Update]. The zero value is useful.
type UpdateOptions struct {
	// IdempotencyKey makes the update safe to retry: see Commit.IdempotencyKey. The key is stored only if the function
	// succeeds and appends something.
	IdempotencyKey string
	// Request describes what the caller has asked for. It is compared instead of the records, which may differ from run
	// to run. The same key with another Request gives ErrKeyReused.
	Request []byte
	// InBucket selects whether Update waits for the bucket (AckBucket) or only for the disk. With nil, it waits for the
	// bucket in a pair.
	InBucket *bool
}

// Update calls fn, and commits its appends on condition that no stream that it has read has changed. After a conflict
// it calls fn again, until ctx ends, so fn must have no effects outside tx. If fn returns an error, nothing is appended
// and Update returns that error, unless fn may have seen its streams at different moments. If fn appends nothing, the
// receipt has no parts.
//
// If the key has been used, Update returns the first receipt, with Repeated, and does not call fn. The other errors are
// those of Log.Commit.
func Update(ctx context.Context, log Log, o UpdateOptions, fn func(tx *Tx) error) (Receipt, error) {
	c, err := o.commit(ctx, log)
	if err != nil {
		return Receipt{}, err
	}
	first := func() (r Receipt, known bool, err error) {
		if c.IdempotencyKey == "" {
			return r, false, nil
		}
		r, err = log.Receipt(ctx, &c)
		return r, !errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnsettled), err
	}
	if r, known, err := first(); known {
		return r, err
	}
	for pause := (backoff{next: 100 * time.Microsecond, most: 50 * time.Millisecond}); ; {
		tx := &Tx{ctx: ctx, log: log, ends: map[string]Cursor{}}
		err := fn(tx)
		switch {
		case tx.stale, (err != nil || len(tx.parts) == 0) && tx.torn():
		case err != nil || tx.failed != nil || len(tx.parts) == 0:
			if r, known, lookup := first(); known { // a concurrent repeat may be why fn has appended nothing
				return r, lookup
			} else if err == nil {
				err = tx.failed
			}
			return Receipt{}, err
		default:
			commit := c
			commit.If, commit.Append = tx.conditions, tx.parts
			r, err := log.Commit(ctx, &commit)
			if !errors.Is(err, ErrMismatch) || errors.Is(err, ErrUnsettled) {
				return r, err
			}
		}
		if err := pause.wait(ctx); err != nil {
			return Receipt{}, err
		}
	}
}

// commit returns a commit with the key and the acknowledgement level of the options.
func (o *UpdateOptions) commit(ctx context.Context, log Log) (c Commit, err error) {
	if err := checkKey(o.IdempotencyKey, o.Request); err != nil {
		return c, err
	}
	if c.IdempotencyKey = o.IdempotencyKey; c.IdempotencyKey != "" {
		c.Request = append([]byte{}, o.Request...) // never nil, or the records would be compared
	}
	inBucket := o.InBucket != nil && *o.InBucket
	if o.InBucket == nil {
		inBucket, err = log.Paired(ctx)
	}
	if inBucket {
		c.Ack = AckBucket
	}
	return c, err
}

// backoff is a pause that doubles each time. It is randomised, so that callers do not collide again.
type backoff struct{ next, most time.Duration }

func (b *backoff) wait(ctx context.Context) error {
	t := time.NewTimer(b.next/2 + rand.N(b.next))
	defer t.Stop()
	b.next = min(2*b.next, b.most)
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

// Tx collects the reads and appends of one run of an [Update] function. All reads of a stream end at the record that
// was its last when it was first read, and do not include the Tx's own appends. If a read fails, the update fails too,
// even if the function ignores the error. A Tx is not safe for concurrent use.
type Tx struct {
	ctx context.Context
	log Log

	ends       map[string]Cursor // the zero Cursor for a stream that does not exist
	conditions []Condition
	parts      []Part
	failed     error // of the first read that failed
	stale      bool  // a stream was replaced or rolled back during a read, so the function runs again
}

// Append adds records to the commit, and copies their data. The commit creates the stream if it does not exist.
func (tx *Tx) Append(stream string, records ...Entry) {
	tx.parts = appendPart(tx.parts, stream, records)
}

// appendPart adds copies of records to the last part if that is for their stream, and otherwise as a new part.
func appendPart(parts []Part, stream string, records []Entry) []Part {
	for _, e := range records {
		if n := len(parts); n == 0 || parts[n-1].Stream != stream {
			parts = append(parts, Part{Stream: stream})
		}
		e.Data, e.Key, e.Headers = bytes.Clone(e.Data), bytes.Clone(e.Key), slices.Clone(e.Headers)
		last := &parts[len(parts)-1]
		last.Records = append(last.Records, e)
	}
	return parts
}

// Read returns an iterator over all records of a stream, and makes the commit depend on the stream's end. The loop may
// stop early. A stream that does not exist is empty. If the stream's beginning was trimmed, the loop yields ErrTrimmed.
func (tx *Tx) Read(stream string) iter.Seq2[Record, error] {
	return tx.read(stream, ReaderOptions{From: 1})
}

// ReadAfter is like Read for the records after a cursor, such as that of a snapshot. It yields ErrDiverged if the
// stream no longer has the cursor's record.
func (tx *Tx) ReadAfter(stream string, after Cursor) iter.Seq2[Record, error] {
	if after == (Cursor{}) {
		return tx.Read(stream)
	}
	return tx.read(stream, ReaderOptions{FromCursor: after})
}

// Last returns the last record of a stream, or the last of the given types, and makes the commit depend on the
// stream's end. It searches backwards, and returns ErrTrimmed if the record may have been trimmed.
func (tx *Tx) Last(stream string, types ...string) (last Record, found bool, err error) {
	end, err := tx.end(stream)
	first := Seq(1) // the oldest record, as far as is known
	for to, window := end.Seq, Seq(1); to > 0 && !found && err == nil; window *= 8 {
		from := min(to, max(first, to-min(window, to)+1))
		for rec, failed := range tx.readRange(stream, ReaderOptions{From: from}, to) {
			if err = failed; err == nil && (len(types) == 0 || slices.Contains(types, rec.Type)) {
				last, found = rec, true
			}
		}
		if trimmed := (*TrimmedError)(nil); errors.As(err, &trimmed) && from < trimmed.First && trimmed.First <= to {
			first, err = trimmed.First, nil // the rest of the window is still there
		} else {
			to = from - 1
		}
	}
	return last, found && err == nil, tx.fail(err)
}

// end returns the end of a stream, and adds its condition on first use.
func (tx *Tx) end(stream string) (Cursor, error) {
	if end, known := tx.ends[stream]; known {
		return end, nil
	}
	end, err := tx.log.StreamEnd(tx.ctx, stream)
	switch {
	case err != nil && !errors.Is(err, ErrNotFound):
		return end, err
	case end.Seq == 0: // whether it exists or not
		tx.conditions = append(tx.conditions, Condition{Stream: stream, Next: 1})
	default:
		tx.conditions = append(tx.conditions, Condition{Stream: stream, After: end})
	}
	tx.ends[stream] = end
	return end, nil
}

func (tx *Tx) read(stream string, o ReaderOptions) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		end, err := tx.end(stream)
		if after := o.FromCursor; err == nil && o.From == 0 && (after.Stream != end.Stream || after.Seq > end.Seq) {
			err = &DivergedError{Stream: stream, Seq: after.Seq, Why: "the stream does not have the cursor's record"}
		}
		if err != nil {
			yield(Record{}, tx.fail(err))
			return
		}
		for rec, err := range tx.readRange(stream, o, end.Seq) {
			if !yield(rec, tx.fail(err)) {
				return
			}
		}
	}
}

// readRange yields the records from the start in o up to record to. If the stream does not have them all, it was
// replaced after its end was read.
func (tx *Tx) readRange(stream string, o ReaderOptions, to Seq) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		if to == 0 {
			return
		}
		o.ToNewest = true // To would wait for records that a failover has rolled back
		reached := max(o.FromCursor.Seq+1, o.From) - 1
		for rec, err := range tx.log.ReadStream(tx.ctx, stream, o) {
			if errors.Is(err, ErrNotFound) || errors.Is(err, ErrInvalid) || err == nil && rec.Seq > to {
				break
			}
			if reached = rec.Seq; !yield(rec, err) || err != nil || reached == to {
				return
			}
		}
		if reached < to {
			tx.stale = true
			yield(Record{}, fmt.Errorf("%w: stream %q has changed during the read", ErrStale, stream))
		}
	}
}

// torn reports whether the function may have seen streams at different moments. A commit's conditions reveal that, but
// an error or an empty result has no commit. The streams are consistent if none has changed before the last was read.
func (tx *Tx) torn() bool {
	for i := 0; i < len(tx.conditions)-1 && tx.failed == nil; i++ {
		stream := tx.conditions[i].Stream
		end, err := tx.log.StreamEnd(tx.ctx, stream)
		if err != nil && !errors.Is(err, ErrNotFound) {
			tx.failed = err
		} else if was := tx.ends[stream]; end != was && end.Seq+was.Seq > 0 {
			return true
		}
	}
	return false
}

// fail remembers the first error of a read, and returns err.
func (tx *Tx) fail(err error) error {
	if tx.failed == nil {
		tx.failed = err
	}
	return err
}
