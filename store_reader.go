package aof

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/memory"
)

// SendersStream is the stream in which a server records the store-and-forward progress of each store that sends to it.
// Do not change it: without it, senders send their records a second time. A StoreReader reads it only if Names contains
// its exact name.
const SendersStream = "_aof.sent"

// IsReservedStream reports whether a server keeps its own state in the stream of that name, as it does in
// SendersStream. Retention never trims a reserved stream, it is never sent, and a StoreReader reads it only if Names
// has its exact name. The methods of a Store do not refuse it, so a program that changes every stream must skip it.
func IsReservedStream(name string) bool { return catalog.IsReserved(name) }

// StoreReaderOptions specify which records a StoreReader reads. The zero value reads all streams from the oldest record
// on, and then waits for new records, including those of streams that are created later.
type StoreReaderOptions struct {
	// Which streams to read. A stream must meet all of these conditions. They are checked once for each stream.
	Prefix string // the name has this prefix
	// Names lists the names to read. An entry that ends in * matches every name that begins with the rest of the entry.
	// nil means any name.
	Names []string
	Only  func(name string) bool // nil means every stream

	// Types selects records by their type, as in ReaderOptions. The reader's Position moves over the others, and Last
	// counts them too.
	Types TypeSet

	// Where to begin. Set at most one of these; the default is the oldest record.
	After    Position  // after this position; ErrDiverged if another record is there now
	FromTime time.Time // in each stream, the first record that the store accepted at this time or later
	Last     uint64    // this many records before the end, as it is when the reader begins
	// FromSeq returns the seq at which to begin a stream, for a consumer that saves a cursor for each stream. The
	// argument begin is the result of Stream.Begin. Divergence is not checked, and a seq below the oldest record
	// selects the oldest.
	FromSeq func(name string, begin Cursor) Seq

	ToNewest bool // end, with io.EOF, after the newest record at the time of the call

	// LocalOnly reads only from the local disk, and skips records that are only in the bucket. Each skipped range is
	// reported once, as a *NotLocalError.
	LocalOnly bool

	// KeepGoing skips damaged records instead of returning a *CorruptError. EventDamage and Store.Verify report them.
	KeepGoing bool

	// InBucket returns a record only once the bucket has it, as ReaderOptions.InBucket does. With ToNewest, the reader
	// ends before the first record that the bucket lacks. Last counts from the newest durable record.
	InBucket bool
}

func (o *StoreReaderOptions) check() error {
	begins := 0
	for _, set := range []bool{o.After != Position{}, !o.FromTime.IsZero(), o.Last != 0, o.FromSeq != nil} {
		if set {
			begins++
		}
	}
	if begins > 1 {
		return invalidf("StoreReaderOptions has more than one of After, FromTime, Last and FromSeq; use one of them")
	}
	return o.Types.Check()
}

func (o *StoreReaderOptions) selects(name string) bool {
	if IsReservedStream(name) && (catalog.IsState(name) || !slices.Contains(o.Names, name)) {
		return false
	}
	return strings.HasPrefix(name, o.Prefix) && catalog.Selects(o.Names, name) && (o.Only == nil || o.Only(name))
}

// StreamRecord is a record together with its stream.
type StreamRecord struct {
	Record
	Stream string
	Place  uint64 // global position: see [Reader.Place]

	store uint64
	id    uint32
	from  *StoreReader // the reader that returned the record; nil if the record may be kept
}

// Position returns the position right after the record. Save it with what you derived from the record, and pass it as
// StoreReaderOptions.After to continue there.
func (r StreamRecord) Position() Position {
	if r.from != nil {
		if p := r.from.Position(); p.Place == r.Place && p.ID == r.id && p.Record.Seq == r.Seq {
			return p
		}
	}
	return Position{Store: r.store, Place: r.Place, ID: r.id, Record: r.Cursor()}
}

// WithPosition returns a copy of the record whose Position method returns p. It is for packages that build records
// themselves, such as aofclient.
func (r StreamRecord) WithPosition(p Position) StreamRecord {
	r.Record, r.Place, r.store, r.id, r.from = r.WithCursor(p.Record), p.Place, p.Store, p.ID, nil
	return r
}

// Read returns an iterator over the records of all streams, or of those that the options select, in the order in which
// the store accepted them. Records written in format 1, before an upgrade, come first, stream by stream. The caller may
// keep the records. The loop ends at the end set in the options, when ctx ends, or after it has yielded an error.
// Nothing has to be closed.
//
//	for rec, err := range store.Read(ctx, aof.StoreReaderOptions{Prefix: "orders/", After: saved}) {
//		...
//		saved = rec.Position()
//	}
func (s *Store) Read(ctx context.Context, o StoreReaderOptions) iter.Seq2[StreamRecord, error] {
	return func(yield func(StreamRecord, error) bool) {
		r, err := s.Reader(ctx, o)
		if err != nil {
			yield(StreamRecord{}, err)
			return
		}
		defer func() { _ = r.Close() }() // which never fails
		for rec, err := range r.All(ctx) {
			if err == nil {
				rec.Record, rec.from = rec.keep(r.last.reader.Cursor()), nil
			}
			if !yield(rec, err) {
				return
			}
		}
	}
}

// StoreReader reads the durable records of many streams in the order in which the store accepted them. It is not safe
// for concurrent use.
//
// Records that were trimmed, or whose stream was deleted, while no StoreReader was open are skipped without an error,
// so retain records for longer than a consumer may be down. If records are trimmed before an open StoreReader has read
// them, it returns a *TrimmedError. Damage is reported as a *CorruptError, as by a Reader. After either error, the next
// call continues after the missing records.
//
// A StoreReader holds one record ahead for each stream that has records in a journal file, or in the same pack as the
// record that comes next. That takes at most 16 KiB for each of these streams, unless their records are larger.
type StoreReader struct {
	j       *journal.Journal
	ledger  *ledger.Ledger
	fetches *fetchPool
	account memory.Account // counts the memory of the readers of its streams
	uploads *uploads       // nil without InBucket
	life    *instance      // nil in a view
	lends   bool
	options StoreReaderOptions

	id     uint64        // identifies the store
	news   *journal.News // nil in a view
	placed uint64        // the reader knows of all records up to this place; above it, there may be gaps
	end    uint64        // the last place, with ToNewest
	packed packed

	strands map[uint32]*strand // by their ordinals
	many    int                // the number of strands at which sweep runs next
	due     []*strand          // the strands whose next record is not known
	ready   strands
	last    *strand // of the record that was returned last
	skip    uint64  // how many of the next records are skipped
	at      Position
	behind  order                    // of the record after which the reader resumes
	ends    map[*journal.Lane]uint64 // each stream's last record at the start; only with options.After
	began   uint64                   // the last place when the reader began
	isOpen  bool                     // begin has succeeded
	closed  bool
}

// Reader returns a reader of the records of all streams, or of those that the options select. To find where each stream
// begins, it may read a few records of that stream.
func (s *Store) Reader(ctx context.Context, o StoreReaderOptions) (*StoreReader, error) {
	return onInstance(ctx, s, func(in *instance) (*StoreReader, error) { return in.reader(ctx, o) })
}

func (s *instance) reader(ctx context.Context, o StoreReaderOptions) (*StoreReader, error) {
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	if o.InBucket {
		if err := s.role.learnBucket(ctx); err != nil {
			return nil, err
		}
	}
	r := &StoreReader{j: s.journal, ledger: s.ledger, fetches: s.fetches, account: memory.AccountOf(ctx), lends: lendsOf(s.opts.FS), news: s.journal.Order.Follow()}
	if o.InBucket {
		r.uploads = s.uploads
	}
	r.life = s
	err := r.begin(ctx, o)
	if s.view != nil && (o.After.Store == r.id || isBlank(s)) && o.After.Place > r.placed {
		err = s.view.notYet(o.After.Record, err)
	}
	return r, err
}

// StoreReader is like [Store.Reader] for the records of the view; after the last one it returns io.EOF.
func (v *View) StoreReader(ctx context.Context, o StoreReaderOptions) (*StoreReader, error) {
	if o.InBucket && v.bucket == nil {
		return nil, errViewInBucket
	}
	r := &StoreReader{j: v.journal, ledger: v.ledger, fetches: v.fetches, lends: lendsOf(v.fs)}
	err := r.begin(ctx, o)
	if o.After.Store == r.id && o.After.Place > r.placed {
		err = v.notYet(o.After.Record, err)
	}
	return r, err
}

// TryNext returns the next record if it is in memory. Otherwise it returns a WouldBlockError: with BlockHydration after
// starting to fetch the records that determine which is next, or with BlockTail if there is no further record yet. With
// Types, it also returns BlockHydration after skipping a few thousand records. At the end set in the options it returns
// io.EOF.
func (r *StoreReader) TryNext() (rec StreamRecord, err error) {
	for range mostPassed {
		if err = r.next((*Reader).tryNext, &rec); err != errPassed {
			return rec, err
		}
	}
	return StreamRecord{}, passedMany()
}

// Next returns the next record. It reads from the disk in the calling goroutine, and waits for the bucket, or for a new
// record, until ctx ends or the store closes. At the end set in the options it returns io.EOF.
func (r *StoreReader) Next(ctx context.Context) (rec StreamRecord, err error) {
	for {
		if ctx.Err() != nil {
			return StreamRecord{}, ctxerr.Error(ctx)
		}
		if err = r.next((*Reader).nextHere, &rec); err == nil {
			return rec, nil
		} else if err == errPassed {
			continue
		}
		var b *WouldBlockError
		if !errors.As(err, &b) {
			return rec, err
		}
		select {
		case <-b.Ready():
		case <-ctx.Done():
			return StreamRecord{}, ctxerr.Error(ctx)
		}
	}
}

// All yields the records that Next would return. It stops at the end set in the options, and after yielding an error.
// Each record is valid until the next iteration; [Store.Read] copies them.
func (r *StoreReader) All(ctx context.Context) iter.Seq2[StreamRecord, error] {
	return func(yield func(StreamRecord, error) bool) {
		for {
			if rec, err := r.Next(ctx); errors.Is(err, io.EOF) || !yield(rec, err) || err != nil {
				return
			}
		}
	}
}

// next stores the next record in rec, or returns errPassed after one of another type. It calls read to get the next
// record of one stream. Records are passed by pointer, because copying one costs as much as verifying a small one.
func (r *StoreReader) next(read func(*Reader, *Record) error, rec *StreamRecord) error {
	for {
		err := r.step(read)
		if s := r.last; err == nil {
			rec.Record = s.record
			rec.Stream, rec.Place, rec.store, rec.id, rec.from = s.name, s.place, r.id, s.ordinal, r
		}
		if err == nil || r.closed || !outlived(r.life, r.j, err) {
			return err
		}
		if err = r.moveOn(); err != nil {
			return err
		}
	}
}

// step is next within one life. It leaves the record in r.last.
func (r *StoreReader) step(read func(*Reader, *Record) error) error {
	if r.closed || r.j.Closed() {
		return ErrClosed
	}
	r.goOn()
	for {
		if err := r.know(read); err != nil {
			return err
		}
		if len(r.ready) == 0 || r.ready[0].place > r.placed {
			if r.look() {
				continue
			}
			return r.ended()
		}
		s := r.ready.pop()
		if !s.known {
			r.due = append(r.due, s)
			continue
		}
		if s.place > r.end {
			r.ready.push(s)
			return r.ended()
		}
		if r.skip > 0 && s.place <= r.began {
			r.last = s
			r.skip--
			r.goOn()
			continue
		}
		if held := s.gate.holds(uint64(s.record.Seq)); held != nil {
			if err := r.holdBack(s, held); err != nil {
				return err
			}
			continue
		}
		if r.last = s; s.passed {
			r.goOn()
			return errPassed
		}
		return nil
	}
}

// holdBack puts back a strand whose record may not be returned, given the error of its gate. It returns nil if the
// reader goes on. With ToNewest, the reader ends before a record that has to wait.
func (r *StoreReader) holdBack(s *strand, err error) error {
	if errors.Is(err, errReadAgain) {
		s.leave()
		s.next, s.known, s.record = s.record.Seq, false, Record{}
		r.due = append(r.due, s)
		return nil
	}
	if r.ready.push(s); r.options.ToNewest && errors.Is(err, ErrWouldBlock) {
		if r.at.Place == 0 && r.at.ID == 0 && s.place > 0 { // nothing was returned: see ended
			r.at = positionAt(r.id, s.place-1, &epochs{ledger: r.ledger})
		}
		return io.EOF // the position stays before the record
	}
	return err
}

// ended returns the error for when there is no next record: io.EOF, or a *WouldBlockError.
func (r *StoreReader) ended() error {
	if r.placed >= r.end {
		if r.at.Place == 0 { // nothing was returned: a reader that resumes here gets only later records
			if r.at.Place = r.end; r.at.ID == 0 {
				r.at = positionAt(r.id, r.end, &epochs{ledger: r.ledger})
			}
		}
		return io.EOF
	}
	return &WouldBlockError{Kind: BlockTail, mark: r.j.Order.PlacedTail(), target: r.placed + 1}
}

// goOn moves past the record that was returned last, and makes its stream due.
func (r *StoreReader) goOn() {
	if s := r.last; s != nil {
		r.at = r.Position()
		r.last, s.known, s.record = nil, false, Record{}
		r.due = append(r.due, s)
	}
}

// Position returns the position right after the last record returned. If the reader has returned none, it is the
// position where the reader begins or, after io.EOF, the position after all records that existed then. The last record
// returned stays valid. With Types, a call that returns no record moves the position over the records that it has
// skipped.
func (r *StoreReader) Position() Position {
	if s := r.last; s != nil {
		return Position{Store: r.id, Place: s.place, ID: s.ordinal, Record: s.reader.Cursor()}
	}
	return r.at
}

// Close releases the reader's memory. Records that it returned are no longer valid.
func (r *StoreReader) Close() error {
	if r.closed {
		return nil
	}
	r.at, r.closed = r.Position(), true
	if r.news != nil {
		r.news.Close()
	}
	for _, s := range r.strands {
		s.leave()
	}
	r.strands, r.due, r.ready, r.last = nil, nil, nil, nil
	return nil
}
