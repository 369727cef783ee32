package aof

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/memory"
	"github.com/aof2/aof/internal/segment"
)

// Ack is the durability level at which an append is acknowledged.
type Ack uint8

// The acknowledgement levels. The zero value is AckDurable.
const (
	// AckDurable acknowledges records once they have been fsynced.
	AckDurable Ack = iota
	// AckAccepted acknowledges records once they have their seqs and are in memory. A crash of the process can lose
	// them. WaitDurable waits until they are fsynced.
	AckAccepted
	// AckBucket acknowledges records once they are durable and in the bucket, where they survive the loss of the disk
	// or the machine. The append starts an upload and waits for it: see [Stream.WaitInBucket].
	AckBucket
)

// String returns the level as one word.
func (a Ack) String() string {
	switch a {
	case AckDurable:
		return "durable"
	case AckAccepted:
		return "accepted"
	case AckBucket:
		return "bucket"
	}
	return "unknown"
}

// Entry is one record to append.
type Entry struct {
	Data []byte // copied by the append; may be empty

	// EventTime is an optional time from the caller, stored to the nanosecond beside the time that the store assigns.
	// Records are neither ordered nor searched by it. Its location is not stored; the zero Time means none.
	EventTime time.Time

	// Type is the kind of record, such as "order.paid". Readers can filter by type. It is UTF-8 without control
	// characters, of at most MaxType bytes. The empty type means none.
	Type string

	// Headers are metadata about the record, such as its cause. They keep their order, and their names must be unique.
	Headers []Header

	// Key says what the record is about, such as a customer. It is any bytes, at most MaxKey, and need not be unique. A
	// nil Key means none, which differs from an empty one. It is unrelated to idempotency keys.
	Key []byte

	// Null marks a record that has no value, as opposed to an empty one. Data must then be empty. By convention, such a
	// record says that its key was deleted; the store removes nothing because of it.
	Null bool
}

// Batch is a group of records that are appended atomically: after a crash, either all of them exist or none does.
type Batch struct {
	Records []Entry

	// ExpectNext makes the append conditional: the batch is accepted only if its first record gets this seq. Otherwise it
	// is refused without effect, with a *MismatchError. The value 1 expects a stream to which nothing was ever appended; 0
	// means no condition.
	ExpectNext Seq

	Ack Ack // only for AppendBatch

	// IdempotencyKey makes the append safe to retry, as Commit.IdempotencyKey does. A repeat appends nothing and returns
	// the seq that the first append returned. To learn whether an append was a repeat, use a Commit.
	IdempotencyKey string
}

// batchRoom is the largest MaxBatch for hot files of size bytes.
func batchRoom(size int64) int64 { return journal.BatchRoom(size) }

// recordRoom is the largest MaxRecord for batches of at most size bytes. It leaves room for an EventTime.
func recordRoom(size int64) int64 {
	return size - segment.FrameLength(1, segment.TimeAttributeBytes) - segment.FrameAlign
}

// Stream is a named sequence of records. It is safe for concurrent use by multiple goroutines.
type Stream struct {
	store    *instance
	lane     *journal.Lane
	ticket   journal.Ticket // of the decision that created the stream
	name     string
	created  time.Time
	metadata []byte
	account  memory.Account // counts the memory of its readers; nil in the handle that the store keeps
}

// Name returns the stream's name.
func (st *Stream) Name() string { return st.name }

// Delete is like [Store.DeleteStream] for exactly this stream. If the stream has been deleted already, Delete returns
// ErrNotFound, even if a later stream has the same name.
func (st *Stream) Delete(ctx context.Context) error {
	st, s, err := st.leader(ctx)
	if err != nil {
		return err
	}
	return s.deleteExactly(ctx, st.lane.Ordinal, st.name)
}

// Info describes the stream.
func (st *Stream) Info() StreamInfo {
	st = st.current()
	state := catalog.StreamState{
		Ordinal: st.lane.Ordinal, Name: st.name, CreatedMs: st.created.UnixMilli(), Options: st.metadata,
	}
	st.store.ledger.Read(func(c *catalog.Catalog) {
		known, _ := c.ByOrdinal(state.Ordinal)
		state.Segments = known.Segments
	})
	return describe(st.store.journal, st.lane, state, st.store.ledger)
}

// Bounds returns a consistent snapshot of where the stream begins and ends.
func (st *Stream) Bounds() Bounds {
	st = st.current()
	return bounds(st.store.journal, st.lane)
}

func bounds(j *journal.Journal, l *journal.Lane) Bounds {
	first, durable, next := j.Bounds(l)
	if durable+1 < first {
		durable = first - 1
	}
	return Bounds{First: Seq(first), Durable: Seq(durable), Next: Seq(next)}
}

// TryAppend accepts the records as one batch, or refuses them without effect. It returns the seq of the first record;
// the others follow consecutively. It copies the records and never waits for the disk, so they are not durable yet: use
// WaitDurable for that.
//
// After ErrWouldBlock, wait for the error's Ready channel and try again. The other errors are ErrTooLarge (the batch
// can never fit), ErrFull (there is no space), ErrReadOnly, ErrNotFound (the stream has been deleted), ErrInvalid
// (there are no records) and ErrClosed.
func (st *Stream) TryAppend(recs ...[]byte) (Seq, error) {
	t, err := st.try(journal.Batch{Records: recs}, false, nil)
	return Seq(t.First), err
}

// Append appends the records as one batch and returns when they are durable, with the seq of the first. Under
// backpressure it waits, in order with all other waiting appends.
//
// If Append returns seq 0 with an error, nothing was appended. If it returns another seq with an error, the error is an
// *UnsettledError: the records were accepted, but the wait for their durability ended early. Do not append them again.
// The other errors are the context's, and those of TryAppend except ErrWouldBlock.
func (st *Stream) Append(ctx context.Context, recs ...[]byte) (Seq, error) {
	return st.append(ctx, journal.Batch{Records: recs}, AckDurable)
}

// TryAppendBatch is like TryAppend for a Batch, whose Ack it ignores. If ExpectNext is not the stream's Next, it
// returns a *MismatchError. It also returns the errors of [Entry.Check].
func (st *Stream) TryAppendBatch(b *Batch) (Seq, error) {
	if b != nil && b.IdempotencyKey != "" {
		return st.appendKeyed(b, st.store.front.tryCommit)
	}
	batch, err := b.journal()
	if err != nil {
		return 0, err
	}
	t, err := st.try(batch, false, nil)
	return Seq(t.First), err
}

// AppendBatch is like Append for a Batch, and returns when the records have reached the level b.Ack. If ExpectNext is
// not the stream's Next, or no longer is after waiting under backpressure, it returns a *MismatchError.
//
// AckBucket is refused without effect if the store has no bucket (ErrInvalid), or is known to have lost it to another
// store (ErrFenced). Once the records are accepted, the errors are those of WaitInBucket, and are returned with the
// seq.
func (st *Stream) AppendBatch(ctx context.Context, b *Batch) (Seq, error) {
	if b == nil {
		b = &Batch{}
	}
	if b.IdempotencyKey != "" {
		return st.appendKeyed(b, func(m *committing) (Receipt, error) { return st.store.front.commit(ctx, m) })
	}
	batch, err := b.journal()
	if err != nil {
		return 0, err
	}
	return st.append(ctx, batch, b.Ack)
}

// append waits for room, and then until the records have reached the level ack. An append may lead a round only if it
// waits for durability with a context that cannot end.
func (st *Stream) append(ctx context.Context, b journal.Batch, ack Ack) (Seq, error) {
	if st.store.writer == nil && ack <= AckBucket { // a follower does not wait with a batch that the leader would refuse
		err := st.store.opts.checkBatch(&b)
		if err == nil {
			st, _, err = st.leader(ctx)
		}
		if err != nil {
			return 0, err
		}
	}
	if err := st.store.uploads.checkAck(ack); err != nil {
		return 0, err
	}
	if ctx.Err() != nil {
		return 0, ctxerr.Error(ctx)
	}
	mayLead := ack != AckAccepted && ctx.Done() == nil
	begin := time.Now()
	t, err := st.try(b, mayLead, nil)
	if err != nil {
		t, err = inLine(ctx, st.store.journal, st.lane, err, func(w *journal.Waiter) (journal.Ticket, error) {
			return st.try(b, mayLead, w)
		})
	}
	if err != nil || ack == AckAccepted {
		return Seq(t.First), err
	}
	if err := st.store.journal.Wait(ctx, t); err != nil {
		return Seq(t.First), unsettled(t, len(b.Records), err)
	}
	st.store.appendTime.Since(begin)
	if ack == AckBucket {
		err = st.store.uploads.await(ctx, st, Seq(t.First), Seq(t.First)+Seq(len(b.Records))-1)
	}
	return Seq(t.First), err
}

// journal converts the batch to the journal's form, and refuses an entry that fails its Check. A nil Batch has no
// records.
func (b *Batch) journal() (journal.Batch, error) {
	if b == nil {
		return journal.Batch{}, nil
	}
	out := journal.Batch{Records: make([][]byte, len(b.Records)), Expect: uint64(b.ExpectNext)}
	for i := range b.Records {
		e := &b.Records[i]
		out.Records[i] = e.Data
		if e.EventTime.IsZero() && e.Type == "" && len(e.Headers) == 0 && e.Key == nil && !e.Null {
			continue
		}
		if err := e.Check(); err != nil {
			return journal.Batch{}, fmt.Errorf("record %d of the batch: %w", i+1, err)
		}
		if out.Attrs == nil {
			out.Attrs = make([][]byte, len(b.Records))
		}
		out.Attrs[i] = e.attributes()
	}
	return out, nil
}

// try makes one attempt.
func (st *Stream) try(b journal.Batch, mayLead bool, w *journal.Waiter) (journal.Ticket, error) {
	if err := st.store.opts.checkBatch(&b); err != nil {
		return journal.Ticket{}, err
	}
	if st.store.writer == nil {
		now, err := st.tryLeader()
		if err != nil {
			return journal.Ticket{}, err
		}
		st = now
	}
	t, err := st.store.journal.TryAppend(st.lane, b, mayLead, w)
	if err == journal.ErrFirst {
		t, err = st.store.ledger.Append(journal.CommitOf(st.lane, b), nil, w)
	}
	if err != nil {
		return journal.Ticket{}, st.refused(b.Expect, err)
	}
	return t, nil
}

// checkBatch refuses a batch that is empty or too large.
func (o *Options) checkBatch(b *journal.Batch) error {
	if len(b.Records) == 0 {
		return invalidf("an append needs at least one record")
	}
	for i, r := range b.Records {
		size := len(r)
		if b.Attrs != nil && int64(size+len(b.Attrs[i])) > o.MaxRecord {
			var a segment.Attributes
			_ = a.Decode(b.Attrs[i]) // this program has encoded them
			size += a.Labels
		}
		if int64(size) > o.MaxRecord {
			return fmt.Errorf("%w: record %d of the batch has %d bytes, MaxRecord is %d",
				ErrTooLarge, i+1, size, o.MaxRecord)
		}
	}
	if n := b.Length(); n > o.MaxBatch {
		return fmt.Errorf("%w: %d records take %d bytes as one batch, MaxBatch is %d; split them", ErrTooLarge, len(b.Records), n, o.MaxBatch)
	}
	return nil
}

// refused converts the journal's refusal of a batch to a public error. expected is the batch's ExpectNext.
func (st *Stream) refused(expected uint64, err error) error {
	var mismatch *journal.MismatchError
	if errors.As(err, &mismatch) {
		return &MismatchError{Stream: st.name, Expected: Seq(expected), Next: Seq(mismatch.Next)}
	}
	return st.store.writer.refusal(err)
}

func unsettled(t journal.Ticket, records int, err error) error {
	return &UnsettledError{First: Seq(t.First), Last: Seq(t.First) + Seq(records) - 1, Err: translate(err)}
}

// WaitDurable returns when record seq and all records before it are durable. The wait ends early if ctx ends, or if the
// store fails or is closed (ErrReadOnly, ErrClosed). WaitDurable then returns an *UnsettledError, because the record
// was accepted; after a failure or Close, the next Open shows whether it survived. It returns ErrInvalid if no such
// record has been accepted.
func (st *Stream) WaitDurable(ctx context.Context, seq Seq) error {
	st = st.current()
	b := st.Bounds()
	switch {
	case seq == 0 || seq >= b.Next:
		return invalidf("record %d has not been accepted: the next one will be %d", seq, b.Next)
	case seq <= b.Durable:
		return nil
	}
	begin := time.Now()
	if err := st.store.journal.WaitDurable(ctx, st.lane, uint64(seq)); err != nil {
		return &UnsettledError{First: seq, Last: seq, Err: translate(err)}
	}
	st.store.appendTime.Since(begin)
	return nil
}

// Reader returns a reader of the stream's records: the durable ones, unless the options select others too. With
// FromTime, if the record is only in the bucket, Reader waits for the bucket; to wait with a context, use Read or
// SeqAt.
func (st *Stream) Reader(o ReaderOptions) (*Reader, error) {
	return st.reader(context.Background(), o)
}

func (st *Stream) reader(ctx context.Context, o ReaderOptions) (*Reader, error) {
	return onStream(ctx, st, func(st *Stream) (*Reader, error) {
		if err := st.store.use(ctx); err != nil {
			return nil, err
		}
		if o.InBucket {
			if err := st.store.role.learnBucket(ctx); err != nil {
				return nil, err
			}
		}
		r, err := st.open(withAccount(ctx, st.account), o)
		if v, c := st.store.view, o.FromCursor; err != nil && v != nil && c.Stream == st.Begin().Stream {
			if uint64(c.Seq) > st.lane.Durable() {
				err = v.notYet(c, err)
			}
		}
		if err == nil && o.FromCursor == (Cursor{}) {
			r.anchor()
		}
		return r, err
	})
}

// open makes a reader in the life of st.
func (st *Stream) open(ctx context.Context, o ReaderOptions) (*Reader, error) {
	s := st.store
	var gate *bucketGate
	var from *origin
	if o.InBucket {
		gate = s.uploads.gate(st.lane)
	}
	if s.writer == nil {
		from = &origin{stream: st, undurable: o.Undurable, inBucket: o.InBucket}
		o.Undurable = o.Undurable && o.InBucket // a follower has only durable records; both options are refused
	}
	r, err := newReader(ctx, s.journal, s.ledger, st.lane, st.name, st.created.UnixMilli(), o, s.fetches, gate)
	if err != nil {
		return nil, err
	}
	r.lends, r.origin = lendsOf(s.opts.FS), from
	return r, nil
}

// withAccount is memory.WithAccount for an account that may be nil.
func withAccount(ctx context.Context, in memory.Account) context.Context {
	if in == nil {
		return ctx
	}
	return memory.WithAccount(ctx, in)
}
