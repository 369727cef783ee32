package aof

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"time"
)

// Read returns an iterator over the records of the stream that the options select. The caller may keep the records. The
// loop ends at the end set in the options, when ctx ends, or after it has yielded an error. Nothing has to be closed,
// and each loop starts from the beginning again.
//
// To resume after a restart, save the last record's [Record.Cursor]. Read copies each record; a Reader does not.
func (st *Stream) Read(ctx context.Context, o ReaderOptions) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		r, err := st.reader(ctx, o)
		if err != nil {
			yield(Record{}, err)
			return
		}
		defer func() { _ = r.Close() }() // which never fails
		r.each(ctx, true, yield)
	}
}

// Cursor returns the cursor right after the record. Save it with what you derived from the record, and pass it as
// ReaderOptions.FromCursor to continue there. For a record from a Reader, the cursor has no Digest.
func (r Record) Cursor() Cursor { return r.after }

// WithCursor returns a copy of the record whose Cursor method returns c. It is for packages that build records
// themselves, such as aofclient.
func (r Record) WithCursor(c Cursor) Record {
	r.after = c
	return r
}

// keep returns the record with a copy of its Data, and with its Cursor.
func (r Record) keep(c Cursor) Record {
	r.Data, r.after = copyOf(r.Data), c
	return r
}

// copyOf returns a copy that is never nil, and has no spare capacity.
func copyOf(data []byte) []byte {
	own := make([]byte, len(data))
	copy(own, data)
	return own
}

// Clone returns the record with a copy of its Data, which may be kept.
func (r Record) Clone() Record {
	r.Data = bytes.Clone(r.Data)
	return r
}

// All yields the records that Next would return. It stops at the end set in ReaderOptions, and after yielding an error.
//
// Each record is valid until the next iteration. To keep it, use Record.Clone, or Stream.Read instead of a Reader.
func (r *Reader) All(ctx context.Context) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) { r.each(ctx, false, yield) }
}

// each is the loop of All. With keep, each record has its own Data, and a complete Cursor.
func (r *Reader) each(ctx context.Context, keep bool, yield func(Record, error) bool) {
	for more := true; more; {
		found, err := r.nextInto(ctx, nil)
		// A Record that is built in the call is not copied, which saves up to a third for small records.
		switch plain := err == nil && len(found.Attrs) == 0; {
		case plain && keep:
			more = yield(Record{
				Seq: Seq(found.Seq), Time: time.UnixMilli(found.TimeMs), Data: copyOf(found.Payload), after: r.Cursor(),
			}, nil)
		case plain && !r.lends:
			more = yield(Record{
				Seq: Seq(found.Seq), Time: time.UnixMilli(found.TimeMs), Data: found.Payload, after: r.cursorOf(found),
			}, nil)
		default:
			var rec Record
			if err == nil {
				err = r.record(&rec, found)
			}
			if err == nil && keep {
				rec = rec.keep(r.Cursor())
			}
			more = !errors.Is(err, io.EOF) && yield(rec, err) && err == nil
		}
	}
}

// Buffered reports whether the next record is in memory, so that Next returns it at once. If not, Next may wait, so
// this is the time to flush or save the results so far. The record that was returned last stays valid. With
// ReaderOptions.Types the result is always false, because all records in memory may have other types.
//
//	for rec, err := range r.All(ctx) {
//		...
//		if !r.Buffered() {
//			w.Flush()
//		}
//	}
func (r *Reader) Buffered() bool {
	next := r.cursor.Seq()
	return !r.closed && !r.resumes && r.cursor.HoldsMore() && !(r.ends && next > uint64(r.to)) &&
		(r.gate == nil || next <= r.gate.last) && r.types == TypeSet{}
}

// overwritten is the text that, in stores for tests, replaces the data of a record that is no longer valid.
const overwritten = "this record was kept after the next call on its Reader: use Record.Clone or Stream.Read; "

// lend returns a copy of a record's data that the next call overwrites. Stores for tests use it to expose callers that
// keep a record too long: without it, most such records stay intact in small tests and change in production.
func (r *Reader) lend(data []byte) []byte {
	r.lent = append(make([]byte, 0, len(data)), data...)
	return r.lent
}

// takeBack overwrites the copy that lend returned.
func (r *Reader) takeBack() {
	for b := r.lent; len(b) > 0; {
		b = b[copy(b, overwritten):]
	}
	r.lent = nil
}
