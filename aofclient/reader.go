package aofclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"strconv"
	"sync/atomic"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// Read returns an iterator over the records of the stream that the options select. The caller may keep the records. The
// loop ends at the end set in the options, when ctx ends, or after it has yielded an error. Nothing has to be closed,
// and each loop starts from the beginning again. To resume after a record, save its Cursor.
//
// [aof.Stream.Read] has the same signature, so one consumer can use either.
func (st *Stream) Read(ctx context.Context, o aof.ReaderOptions) iter.Seq2[aof.Record, error] {
	return func(yield func(aof.Record, error) bool) {
		r, err := st.Reader(ctx, o)
		if err != nil {
			yield(aof.Record{}, err)
			return
		}
		defer func() { _ = r.Close() }() // which never fails
		for rec, err := range r.All(ctx) {
			if err == nil {
				rec = rec.Clone()
			}
			if !yield(rec, err) {
				return
			}
		}
	}
}

// Reader reads the records of one stream in order. It is not safe for concurrent use.
//
// After a connection failure or a server restart, it resumes after the last record that it returned. It holds one
// record and the data received after it, and little memory while it waits. The server sends records ahead, as many as
// the connection can buffer.
type Reader struct {
	st      *Stream
	ctx     context.Context // ends with Close, and with the Client
	cancel  context.CancelCauseFunc
	begin   url.Values // how to begin, as long as at is not known
	patient bool
	bucket  bool     // InBucket
	types   []string // nil is all

	at      aof.Cursor // behind the record that was returned last
	begun   bool       // at is known
	to      aof.Seq    // the last record, if it ends
	ends    bool
	scans   bool // up to the newest record, and waits for none
	newest  bool // to is what the first answer says
	closed  bool
	before  wire.Before // the items of the next record
	tail    bool        // the server has no further record
	done    bool        // the server has sent all up to the end
	cut     bool        // the last answer was cut off
	answer  *answer     // that is being read; nil is none
	window  window
	pause   pause
	step    *step // under way in another goroutine
	trouble *atomic.Pointer[string]
}

// Reader returns a reader of the stream's durable records. The options are those of [aof.Stream.Reader], except that
// the server does not support LocalOnly and Undurable, which are refused.
func (st *Stream) Reader(ctx context.Context, o aof.ReaderOptions) (*Reader, error) {
	r := &Reader{st: st, to: o.To, ends: o.To != 0 || o.ToNewest, newest: o.ToNewest, scans: o.ToNewest, begin: url.Values{}}
	r.bucket, r.types = o.InBucket, o.Types.List()
	if err := o.Types.Check(); err != nil {
		return nil, err
	}
	var begins []string
	set := func(is bool, name, param, value string) {
		if is {
			begins = append(begins, name)
			r.begin.Set(param, value)
		}
	}
	set(o.From != 0, "From", "from", strconv.FormatUint(uint64(o.From), 10))
	set(o.Last != 0, "Last", "last", strconv.FormatUint(o.Last, 10))
	set(!o.FromTime.IsZero(), "FromTime", "since", momentOf(o.FromTime))
	set(o.FromCursor != aof.Cursor{}, "FromCursor", "after", o.FromCursor.String())
	switch {
	case len(begins) > 1:
		return nil, fmt.Errorf("%w: ReaderOptions has %s and %s; use one of them", aof.ErrInvalid, begins[0], begins[1])
	case o.To != 0 && o.ToNewest:
		return nil, fmt.Errorf("%w: ReaderOptions has To and ToNewest; use one of them", aof.ErrInvalid)
	case o.LocalOnly, o.Undurable:
		return nil, fmt.Errorf("%w: a server supports neither LocalOnly nor Undurable", aof.ErrInvalid)
	case ctx.Err() != nil:
		return nil, ctxerr.Error(ctx)
	}
	r.at = o.FromCursor // for the errors about it
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	return r, nil
}

// open waits until the server has said where the reader stands.
func (r *Reader) open(ctx context.Context) error {
	_, r.patient = ctx.Deadline()
	r.ctx, r.cancel = r.st.c.within(context.WithoutCancel(ctx))
	r.trouble = new(atomic.Pointer[string])
	for !r.begun {
		if err := r.more(ctx); err != nil {
			_ = r.Close() // which never fails
			return err
		}
	}
	return nil
}

// Seek makes seq the next record to be read, and returns when the server has confirmed the position. The errors are
// those of Stream.Reader; the reader then stays where it was.
func (r *Reader) Seek(ctx context.Context, seq aof.Seq) error {
	if r.closed {
		return aof.ErrClosed
	}
	if seq == 0 {
		return fmt.Errorf("%w: cannot seek to record 0: the first record is 1", aof.ErrInvalid)
	}
	if ctx.Err() != nil {
		return ctxerr.Error(ctx)
	}
	r.leave() // first, because the server may have no other place for a reader
	there := &Reader{st: r.st, to: r.to, ends: r.ends, scans: r.scans, begin: url.Values{"from": {strconv.FormatUint(uint64(seq), 10)}}}
	there.bucket, there.types = r.bucket, r.types
	if err := there.open(ctx); err != nil {
		r.ctx, r.cancel = r.st.c.within(context.WithoutCancel(ctx))
		return err
	}
	*r = *there
	return nil
}

// leave ends what is under way, and forgets what has arrived behind the last record that was returned.
func (r *Reader) leave() {
	r.cancel(ctxerr.Because(aof.ErrClosed))
	if r.step != nil {
		<-r.step.done
		r.step = nil
	}
	r.hangUp()
}

// Close ends the reader. Records that it returned are no longer valid.
func (r *Reader) Close() error {
	if r.closed {
		return nil
	}
	r.closed = true
	r.leave()
	r.window = window{}
	return nil
}

// Cursor returns the position right after the last record returned, or where the reader begins if it has returned none.
// With ReaderOptions.Types, a call that returns no record advances it over the records that the server has skipped. The
// server reports these when it reaches the end of the stream, and every five seconds.
func (r *Reader) Cursor() aof.Cursor { return r.at }

// Buffered reports whether the next record has arrived, so that Next returns it at once. If not, Next may wait, so this
// is the time to flush or save the results so far. The record that was returned last stays valid.
func (r *Reader) Buffered() bool {
	if r.closed || r.step != nil || r.isBehind() {
		return false
	}
	for ahead := r.window; ; { // a copy, from which items can be taken
		switch kind, _, err := ahead.item(); {
		case err != nil, kind == wire.ItemProblem, kind == wire.ItemEnd:
			return false
		case kind == wire.ItemRecord:
			return true
		}
	}
}

// All yields the records that Next would return. It stops at the end set in ReaderOptions, and after yielding an error.
// Each record is valid until the next iteration; use Clone to keep it.
func (r *Reader) All(ctx context.Context) iter.Seq2[aof.Record, error] {
	return func(yield func(aof.Record, error) bool) {
		for {
			rec, err := r.Next(ctx)
			if errors.Is(err, io.EOF) {
				return
			}
			if !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// Next returns the next record, whose Data is valid until the next call. It waits until there is one or ctx ends; data
// received by then is kept for the next call. At the end set in ReaderOptions it returns io.EOF.
//
// Damage is reported as an *aof.CorruptError that names the records which cannot be read. The next call continues after
// them.
func (r *Reader) Next(ctx context.Context) (rec aof.Record, err error) {
	if ctx.Err() != nil {
		return rec, ctxerr.Error(ctx)
	}
	for {
		if err = r.take(&rec); err != errMore {
			return rec, err
		}
		if err = r.more(ctx); err != nil {
			return aof.Record{}, err
		}
	}
}

// TryNext returns the next record if it has arrived. Otherwise it returns an *aof.WouldBlockError: BlockTail if there
// is no further record yet, BlockHydration if it is in transit.
func (r *Reader) TryNext() (rec aof.Record, err error) {
	for {
		if err = r.take(&rec); err != errMore {
			return rec, err
		}
		s := r.start()
		select {
		case <-s.done:
			if r.step = nil; s.err != nil {
				return aof.Record{}, s.err
			}
		default:
			kind := aof.BlockHydration
			if r.tail {
				kind = aof.BlockTail
			}
			return aof.Record{}, aof.NewWouldBlock(kind, s.done)
		}
	}
}

// errMore says that the next record has not arrived.
var errMore = errors.New("more has to arrive")

// take makes rec the next record, if it has arrived as a whole.
func (r *Reader) take(rec *aof.Record) error {
	if r.closed {
		return aof.ErrClosed
	}
	if r.step != nil {
		return errMore // the window belongs to that
	}
	if r.isBehind() {
		return io.EOF
	}
	for {
		kind, content, err := r.window.item()
		if err == errMore {
			return err
		} else if err != nil {
			return r.broken(err)
		}
		switch kind {
		case wire.ItemRecord:
			return r.record(rec, content)
		case wire.ItemPassed:
			at, err := aof.ParseCursor(string(content))
			if err != nil || r.types == nil || at.Stream != r.at.Stream || at.Seq < r.at.Seq {
				return r.broken(fmt.Errorf("%.100q is not a cursor after record %d", content, r.at.Seq))
			}
			r.at, r.pause = at, pause{}
		case wire.ItemTail:
			r.tail = true
		case wire.ItemEnd:
			r.answer.whole = true
		case wire.ItemProblem:
			if err := r.problem(content); err != nil {
				return err
			}
		default:
			if err := r.before.TakeOfAnswer(kind, content); err != nil {
				return r.broken(err)
			}
		}
	}
}

// isBehind reports whether the reader has come to its end. An answer that ends there too is read to its end, so that its connection can be used
// again.
func (r *Reader) isBehind() bool {
	if r.answer != nil && r.answer.ends {
		return false
	}
	return r.done || r.ends && !r.newest && r.at.Seq >= r.to
}

// record takes a record, which has to be the next one unless only some types are read.
func (r *Reader) record(rec *aof.Record, content []byte) error {
	at := r.at
	if err := wire.ParseItemRecord(content, rec, &at); err != nil {
		return r.broken(err)
	}
	if at.Seq <= r.at.Seq || at.Seq != r.at.Seq+1 && r.types == nil {
		*rec = aof.Record{}
		return r.broken(fmt.Errorf("record %d follows record %d", at.Seq, r.at.Seq))
	}
	r.before.Fill(rec)
	*rec = rec.WithCursor(at)
	r.at, r.tail, r.pause = at, false, pause{}
	return nil
}

// broken is the error of an answer that cannot be understood. The next call asks again.
func (r *Reader) broken(err error) error {
	r.hangUp()
	return fmt.Errorf("aof: stream %q: the response of %s cannot be read: %w", r.st.name, r.st.c.address, err)
}

// problem is why the server cannot go on, or nil if it is worth asking again by itself.
func (r *Reader) problem(content []byte) error {
	var p problem
	if err := json.Unmarshal(content, &p); err != nil {
		return r.broken(err)
	}
	r.hangUp()
	f := (&request{stream: r.st.name, cursor: r.at}).refused(&p)
	if f.passes || p.Kind == "token" { // there may be another one by now, and who asks again with the same one is told
		r.cut = true
		if p.Kind == "busy" { // somebody else has its place now, and is to have it for a while
			r.pause.n = max(r.pause.n, unhurried)
			r.trouble.Store(new(f.err.Error()))
		}
		return nil
	}
	if p.Kind == "corrupt" {
		r.at = r.at.Past(p.Last)
	}
	return f.err
}
