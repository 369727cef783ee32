package aof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/memory"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
)

// ReaderOptions specify where a Reader begins and ends. The zero value reads everything from the oldest record on, and
// then waits for new records.
type ReaderOptions struct {
	// Where to begin. Set at most one of these; the default is the oldest record.
	From     Seq       // at this record; with the stream's Next, the Reader waits for the next append
	Last     uint64    // this many records before the end
	FromTime time.Time // the first record that the store accepted at this time or later: see Stream.SeqAt
	// FromCursor begins after this cursor. If another record has the cursor's seq now, Stream.Reader or the first read
	// returns ErrDiverged. The zero Cursor counts as not set.
	FromCursor Cursor

	// Where to end, with io.EOF. By default there is no end: the Reader waits for new records. If an end is set, records
	// in the bucket are fetched ahead up to that end, until the Reader seeks.
	To       Seq  // after this record, which may not exist yet; 0 means no end
	ToNewest bool // after the newest record at the time of the call; at once if there is none

	// Types selects records by their type, as in aof.Types("paid", "sent"). The Reader skips the others, and its Cursor
	// moves over them. The beginning and the end count all records: Last: 100 gives the selected ones among the last
	// 100.
	Types TypeSet

	// LocalOnly reads only from the local disk. For a record that is only in the bucket, the Reader returns a
	// *NotLocalError and stays before that record.
	LocalOnly bool

	// Undurable returns records as soon as they are accepted, up to the stream's Next instead of Durable. Each record
	// is returned once and in order, whether it is durable by then or not.
	//
	// Records that are not durable can be lost: with the process, with the power, or because the disk fails. If the
	// disk fails, the Reader returns an *UnsettledError that names the records whose durability is unknown, returned or
	// not. From then on it returns none of these records. Those that survived can be read after the store is reopened.
	// Resuming at the Cursor of a lost record then gives ErrDiverged, even if another record has its seq.
	//
	// While such a Reader is open, the store keeps a copy of the stream's records that are not durable yet.
	Undurable bool

	// InBucket returns a record only once it is in the bucket, where it survives the loss of the disk or the machine.
	// Use it where a record has an external effect, such as a payment. Last and ToNewest count from the newest record
	// in the bucket. The Reader starts no upload: a record appears after the next one.
	//
	// The first such Reader after Open reads the bucket, and fails with ErrUnavailable if it does not respond. If
	// another store has claimed the bucket, or this one is read-only, the Reader returns ErrFenced or ErrReadOnly in
	// place of the first record that the bucket lacks.
	InBucket bool
}

// check refuses more than one beginning, and more than one end.
func (o *ReaderOptions) check() error {
	var set []string
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"From", o.From != 0},
		{"Last", o.Last != 0},
		{"FromTime", !o.FromTime.IsZero()},
		{"FromCursor", o.FromCursor != Cursor{}},
	} {
		if f.set {
			set = append(set, f.name)
		}
	}
	if len(set) > 1 {
		return invalidf("ReaderOptions has %s; use one of them", strings.Join(set, " and "))
	}
	if o.To != 0 && o.ToNewest {
		return invalidf("ReaderOptions has To and ToNewest; use one of them")
	}
	if o.Undurable && o.InBucket {
		return invalidf("ReaderOptions has Undurable and InBucket; use one of them")
	}
	return o.Types.Check()
}

// Reader reads the records of one stream in order: the durable ones, or with ReaderOptions.Undurable all accepted ones.
// It is not safe for concurrent use.
//
// A Reader keeps no file open and holds at most one buffer of 256 KiB, or one larger batch; while it waits for the next
// record it holds none. At most 128 Readers of a process hold more than 64 KiB; the others use smaller buffers.
//
// Damage is reported as a *CorruptError that names the records which cannot be read. The error is returned once, and
// the next call continues after these records. A caller that ignores the error does not learn that they are missing.
type Reader struct {
	j       *journal.Journal
	lane    *journal.Lane
	name    string
	to      Seq  // the last record to read, if ends is set
	ends    bool // the reader ends after to, which is 0 if the stream had no record
	end     bool // the reader belongs to a view: it returns io.EOF and never waits for new records
	cursor  *read.Cursor
	at      Cursor          // after the record that was returned last; settle completes it
	seen    *segment.Record // the record returned last, until its life and digest are copied into at
	epochs  epochs
	gate    *bucketGate // nil without InBucket
	origin  *origin     // nil unless the reader is of a life that follows
	resumes bool        // the record that at names must be compared before reading continues
	fetches *fetchPool
	account memory.Account // from the context that the reader was opened with
	fetch   *fetch         // the fetch whose result has not been taken yet, or nil
	closed  bool
	jumped  bool   // after a seek: the reader may not be reading in order
	place   uint64 // of the record that was returned last

	types    TypeSet
	lastType string // the records of one type in a row share this string

	undurable bool
	localOnly bool
	lends     bool   // the data of a returned record is overwritten by the next call
	lent      []byte // the data of the record returned last, if lends is set
}

func newReader(ctx context.Context, j *journal.Journal, known *ledger.Ledger, l *journal.Lane, name string, createdMs int64, o ReaderOptions, p *fetchPool, gate *bucketGate) (*Reader, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	r := &Reader{j: j, lane: l, name: name, to: o.To, ends: o.To != 0, fetches: p, account: memory.AccountOf(ctx), undurable: o.Undurable, localOnly: o.LocalOnly, epochs: epochs{ledger: known}}
	r.at.Stream, r.gate, r.types = j.Identity(l, name, createdMs), gate, o.Types
	r.newCursor(1)
	if err := r.begin(ctx, &o); err != nil {
		r.cursor.Release()
		r.cursor.Detach()
		return nil, err
	}
	if o.ToNewest {
		r.to, r.ends = r.newest(bounds(j, l)), true
		r.want()
	}
	return r, nil
}

// begin positions the reader as the options say.
func (r *Reader) begin(ctx context.Context, o *ReaderOptions) error {
	b := bounds(r.j, r.lane)
	from := o.From
	switch {
	case o.FromCursor != Cursor{}:
		return r.resume(o.FromCursor, b)
	case o.Last != 0:
		next := r.newest(b) + 1
		from = next - Seq(min(o.Last, uint64(next-b.First)))
	case !o.FromTime.IsZero():
		seq, err := r.findTime(ctx, 1, ceilMilli(o.FromTime))
		if err != nil {
			return err
		}
		b = bounds(r.j, r.lane)
		from = max(seq, b.First) // records trimmed during the search are skipped without an error
	case from == 0:
		from = b.First
	}
	if err := r.check(from, b); err != nil {
		return err
	}
	r.stand(from)
	return nil
}

// check returns an error if the reader cannot be positioned before record seq.
func (r *Reader) check(seq Seq, b Bounds) error {
	switch {
	case seq < b.First:
		return &TrimmedError{First: b.First}
	case seq > b.Next:
		return invalidf("stream %q has no record %d yet: the next one will be %d", r.name, seq, b.Next)
	}
	return nil
}

// Seek makes seq the next record to be read. The errors are those of Stream.Reader; after an error the reader stays
// where it was.
func (r *Reader) Seek(seq Seq) error {
	if seq != 0 && r.outlived(ErrClosed) {
		if err := r.moveOn(ReaderOptions{From: seq}); err != nil {
			return err
		}
		r.jump(seq)
		return nil
	}
	if r.closed || r.j.Closed() && !r.outlived(ErrClosed) {
		return ErrClosed
	}
	if seq == 0 {
		return invalidf("cannot seek to record 0: the first record is 1")
	}
	if there := uint64(seq) >= r.lane.First() && uint64(seq) <= r.lane.Durable(); !there {
		if err := r.check(seq, bounds(r.j, r.lane)); err != nil {
			return err
		}
	}
	r.jump(seq)
	return nil
}

// jump is stand for a seek: it also notes that the reader no longer reads in order.
func (r *Reader) jump(seq Seq) {
	r.stand(seq)
	r.anchor()
	r.jumped = true
	r.want()
}

// stand makes seq the record that is read next.
func (r *Reader) stand(seq Seq) {
	r.leaveFetch()
	r.takeBack()
	r.resumes, r.seen = false, nil
	r.cursor.Seek(uint64(seq))
	r.at = r.before(seq)
}

// next returns the seq that the cursor reads next. It is right even if the cursor was left to a fetch.
func (r *Reader) next() uint64 {
	if r.resumes {
		return uint64(r.at.Seq)
	}
	return uint64(r.at.Seq) + 1
}

// Place returns the global position of the last record returned: its number among the records of all streams. Global
// positions increase in the order in which the store accepted the records, so they can order the records of several
// readers. Place is 0 if no record has been returned yet, and for records that version 0.0 wrote, which come before all
// others.
func (r *Reader) Place() uint64 { return r.place }

// Close releases the buffer. Records that the Reader returned are no longer valid.
func (r *Reader) Close() error {
	if r.closed {
		return nil
	}
	r.closed = true
	r.takeBack()
	r.settle()
	r.leaveFetch()
	r.cursor.Release()
	r.cursor.Detach()
	return nil
}

// errFill says that the next record has to be fetched.
var errFill = errors.New("not in memory")

// step is find that stores the record in rec.
func (r *Reader) step(rec *Record) error {
	found, err := r.find()
	if err != nil {
		return err
	}
	return r.record(rec, found)
}

// find returns the next record if it is in memory. It returns errFill if the record is durable and has to be
// fetched, io.EOF if the reader is past its end, and a *WouldBlockError if there is no further record yet. If
// the record has another type than those asked for, find moves over it and returns errPassed.
func (r *Reader) find() (*segment.Record, error) {
	if r.lent != nil {
		r.takeBack()
	}
	if r.closed || r.j.Closed() {
		return nil, ErrClosed
	}
	seq := r.cursor.Seq()
	if r.ends && seq > uint64(r.to) {
		return nil, io.EOF
	}
	if r.undurable {
		if err := r.givenUp(seq); err != nil {
			return nil, err
		}
	}
	var held error
	if r.gate != nil {
		if held = r.gate.holds(seq); held != nil {
			r.settle() // the record is read all the same, so that damage is reported
		}
	}
	if r.cursor.Holds() {
		if r.resumes {
			if err := r.confirm(); err != nil {
				return nil, err
			}
			return r.find()
		}
		found, err := r.cursor.Next()
		if err != nil {
			r.settle()
			if errors.Is(err, read.ErrRefill) {
				return nil, errFill
			}
			return nil, r.failed(err)
		}
		if held != nil {
			return nil, r.holdBack(seq, held)
		}
		r.at.Seq, r.at.Epoch, r.seen = Seq(found.Seq), r.cursor.Epoch(), found
		if r.types.types != nil && r.types.passes(found.Attrs) {
			return nil, errPassed
		}
		r.place = found.Place
		return found, nil
	}
	r.settle()
	if r.undurable && seq > r.lane.Durable() && r.cursor.FillAhead() {
		return r.find()
	}
	if seq <= r.lane.Durable() {
		return nil, errFill
	}
	r.cursor.Release()
	if r.end {
		return nil, io.EOF
	}
	tail, err := r.tail(seq)
	if err != nil {
		return nil, err
	}
	if r.lane.Tail().Ended() {
		return nil, r.gone()
	}
	return nil, &WouldBlockError{Kind: BlockTail, mark: tail, target: seq}
}

// record converts rec to its public form in out.
func (r *Reader) record(out *Record, rec *segment.Record) error {
	out.Seq, out.Time, out.EventTime, out.Data = Seq(rec.Seq), time.UnixMilli(rec.TimeMs), time.Time{}, rec.Payload
	out.Type, out.Headers, out.Key, out.Null, out.Commit = "", nil, nil, false, CommitRef{}
	out.after = r.cursorOf(rec)
	if len(rec.Attrs) > 0 {
		if err := out.setAttributes(rec, &r.lastType); err != nil {
			*out = Record{}
			return fmt.Errorf("stream %q, record %d: %w", r.name, rec.Seq, translate(err))
		}
	}
	if r.lends {
		out.Data = r.lend(out.Data)
	}
	return nil
}

// gone returns the reason why no further record will come: the store is closed, or the stream is deleted.
func (r *Reader) gone() error {
	if r.j.Closed() {
		return ErrClosed
	}
	return fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, r.name)
}

// TryNext returns the next record if it is in memory. Otherwise it returns a WouldBlockError: with BlockHydration after
// starting to fetch the record, or with BlockTail if there is no further record yet. With Types, it also returns
// BlockHydration after skipping a few thousand records. At the end set in ReaderOptions it returns io.EOF.
func (r *Reader) TryNext() (rec Record, err error) {
	for range mostPassed {
		if err = r.tryNext(&rec); err == errPassed {
			continue
		}
		if err == nil || r.origin == nil {
			return rec, err
		}
		if err = r.goesOn(err); err != nil {
			return rec, err
		}
	}
	return Record{}, passedMany()
}

// tryNext is TryNext within one life, and for one record: it may return errPassed. It stores the record in rec.
func (r *Reader) tryNext(rec *Record) error {
	err := r.fetched()
	if err != nil {
		return err
	}
	if err = r.step(rec); err == nil || err == errPassed {
		return err
	}
	if err != errFill {
		var b *WouldBlockError
		if errors.As(err, &b) {
			r.fetches.tails.Add(1)
		}
		return err
	}
	f := &fetch{}
	cursor := r.cursor
	if !r.fetches.run(r.fetches.local, func() { r.fetches.fill(f, cursor, r.localOnly) }) {
		return ErrClosed
	}
	r.fetch = f
	r.fetches.started.Add(1)
	return r.fetching()
}

// Next returns the next record. It reads from the disk in the calling goroutine, and waits for the bucket, or for a new
// record, until ctx ends or the store closes. If ctx ends during a fetch, the fetch continues, and the next call uses
// its result. At the end set in ReaderOptions it returns io.EOF.
func (r *Reader) Next(ctx context.Context) (rec Record, err error) {
	_, err = r.nextInto(ctx, &rec)
	return rec, err
}

// nextInto is find that fetches and waits. Unless rec is nil, it stores the record there: copying a Record costs as
// much as verifying a small record. After an error, rec holds no part of a record.
func (r *Reader) nextInto(ctx context.Context, rec *Record) (*segment.Record, error) {
	if ctx.Err() != nil {
		return nil, ctxerr.Error(ctx)
	}
	if r.fetch != nil {
		if err := r.goesOn(r.takeFetch(ctx)); err != nil {
			return nil, err
		}
	}
	for {
		found, err := r.find()
		if err == nil && rec == nil {
			return found, nil
		} else if err == nil {
			return found, r.record(rec, found)
		}
		if err = r.goesOn(r.await(ctx, err)); err != nil {
			return nil, err
		}
	}
}

// await handles err, an error of find: it fetches or waits until find is worth another try. If that is of no use or
// fails, it returns the error for the caller.
func (r *Reader) await(ctx context.Context, err error) error {
	if err == errFill {
		return r.fill(ctx)
	}
	if err == errPassed {
		if ctx.Err() != nil {
			return ctxerr.Error(ctx)
		}
		return nil
	}
	var b *WouldBlockError
	if !errors.As(err, &b) {
		return err
	}
	select {
	case <-b.Ready():
		return nil
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

// translate gives errors of the journal their public names.
func (r *Reader) translate(err error) error {
	var d *read.DamageError
	var t *read.TrimmedError
	var far *read.RemoteError
	switch {
	case errors.Is(err, journal.ErrClosed) || r.j.Closed() && errors.Is(err, fs.ErrClosed):
		return ErrClosed
	case errors.As(err, &d):
		c := &CorruptError{File: d.File, Offset: d.Offset, Stream: r.name, First: Seq(d.First), Last: Seq(d.Last)}
		c.Problem = problemOf(r.epochs.ledger, r.lane.Ordinal, d)
		return c
	case errors.As(err, &t):
		return &TrimmedError{First: Seq(t.First)}
	case errors.As(err, &far):
		return &NotLocalError{Stream: r.name, First: Seq(far.First), Last: Seq(far.Last)}
	case errors.Is(err, cold.ErrUnavailable):
		return fmt.Errorf("%w: stream %q: %w", ErrUnavailable, r.name, notEOF(err))
	case errors.Is(err, read.ErrStale):
		return fmt.Errorf("%w: %w", ErrStale, err)
	case errors.Is(err, journal.ErrGone):
		return r.gone()
	case errors.Is(err, segment.ErrVersion):
		return fmt.Errorf("%w: %w", ErrVersion, err)
	}
	return err
}
