package aof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/statelog"
)

// stateRecord is a record of a state stream.
type stateRecord struct {
	data []byte
	age  time.Duration // by the wall clock, when it was read; 0 if it was just written
}

// stateContents is the part of a stateTable that depends on the meaning of its records. The table's lock is held
// during each call.
type stateContents struct {
	reset func()
	check func(record []byte) error // refuses a stored record that apply cannot use
	apply func(r stateRecord, seq uint64)
	size  func() int               // the number of records in a snapshot; nil if the table has none
	parts func() []func() [][]byte // see statelog.Config.Parts
}

// stateTable is a statelog.Table in one of the store's state streams. Once it is loaded, no call waits with its lock.
type stateTable struct {
	*statelog.Table[stateRecord]
	stateContents
	name string
	from *readState
	now  func() time.Time

	stream  atomic.Pointer[stateStream] // nil until the stream is known to exist
	loaded  atomic.Bool
	loading atomic.Pointer[fetch] // the load that a Try call has started

	freeUpTo uint64 // the table needs no journal file up to this one; only the stateKeeper uses it
}

// stateStream is the stream of a stateTable.
type stateStream struct {
	lane      *journal.Lane
	createdMs int64
	read      func(context.Context, statelog.Cursor, func(stateRecord, uint64)) (statelog.Cursor, error)
}

func newStateTable(from *readState, now func() time.Time, name string, c stateContents) *stateTable {
	t := &stateTable{stateContents: c, name: name, from: from, now: now}
	t.Table = statelog.New(statelog.Config[stateRecord]{
		Open: t.open, Diverged: ErrTrimmed, Reset: c.reset, Apply: c.apply, Size: c.size, Parts: t.snapshotParts,
	})
	return t
}

// find returns the table's stream, or nil if the table was never written.
func (t *stateTable) find() *stateStream {
	if s := t.stream.Load(); s != nil {
		return s
	}
	t.from.ledger.Read(func(c *catalog.Catalog) {
		s, _ := c.ByName(t.name)
		if lane := t.from.journal.Lane(s.Ordinal); s.Ordinal != 0 && lane != nil {
			t.stream.Store(&stateStream{lane, s.CreatedMs, t.read})
		}
	})
	return t.stream.Load()
}

func (t *stateTable) open(context.Context) (statelog.Stream[stateRecord], error) {
	s := t.find()
	if s == nil {
		return statelog.Stream[stateRecord]{}, nil
	}
	return statelog.Stream[stateRecord]{
		ID: uint64(s.lane.Ordinal), First: s.lane.First(), Durable: s.lane.Durable(), Next: math.MaxUint64, Read: s.read,
	}, nil
}

// read applies the durable records after a cursor. It skips damaged records only if they were marked as lost.
func (t *stateTable) read(
	ctx context.Context, at statelog.Cursor, apply func(stateRecord, uint64),
) (statelog.Cursor, error) {
	l, s, o := t.from, t.find(), ReaderOptions{ToNewest: true}
	if at.Seq != 0 {
		o.From = Seq(at.Seq + 1)
	}
	r, err := newReader(ctx, l.journal, l.ledger, s.lane, t.name, s.createdMs, o, l.fetches, nil)
	if err != nil {
		return at, err
	}
	defer func() { _ = r.Close() }() // which never fails
	for now := t.now(); ; at.Seq = uint64(r.at.Seq) {
		rec, err := r.Next(ctx)
		if err == nil {
			if err = t.check(rec.Data); err != nil {
				err = &CorruptError{Problem: err.Error()}
			}
		}
		switch {
		case err == nil:
			apply(stateRecord{rec.Clone().Data, now.Sub(rec.Time)}, uint64(rec.Seq))
		case errors.Is(err, io.EOF):
			at.Seq = uint64(r.at.Seq)
			return at, nil
		case l.givenUp(err):
		case errors.Is(err, ErrCorrupt):
			return at, fmt.Errorf("the state in %s cannot be read: %w. Run `aof repair`", t.label(), err)
		default:
			return at, err
		}
	}
}

// label is the stream's name for messages.
func (t *stateTable) label() string { return strings.TrimSuffix(t.name, "\x00") }

// givenUp reports whether err is about damaged records that were marked as lost.
func (l *readState) givenUp(err error) (is bool) {
	var d *CorruptError
	if !errors.As(err, &d) {
		return false
	}
	l.ledger.Read(func(c *catalog.Catalog) {
		s, _ := c.ByName(d.Stream)
		_, lost := c.MissingOf(s.Ordinal)
		is = catalog.Within(lost, catalog.Range{Ordinal: s.Ordinal, First: uint64(d.First), Last: uint64(d.Last)})
	})
	return is
}

// load reads the table, unless that has been done.
func (t *stateTable) load(ctx context.Context) error {
	if t.loaded.Load() {
		return nil
	}
	return t.With(ctx, func() error {
		t.loaded.Store(true)
		return nil
	})
}

// tryLoad is load for a Try call. It reads in the background, and returns a *WouldBlockError meanwhile.
func (t *stateTable) tryLoad() error {
	if t.loaded.Load() || t.find() == nil {
		return t.load(context.Background())
	}
	f := new(fetch)
	if t.loading.CompareAndSwap(nil, f) {
		finish := func(err error) { f.err = err; f.done.Advance(1) }
		if !t.from.fetches.run(t.from.fetches.remote, func() { finish(t.load(context.Background())) }) {
			finish(ErrClosed)
		}
	} else if f = t.loading.Load(); f == nil {
		return t.tryLoad()
	}
	if f.done.At() == 0 {
		return &WouldBlockError{Kind: BlockHydration, mark: &f.done, target: 1}
	}
	t.loading.CompareAndSwap(f, nil) // after a failure, the next call begins again
	return f.err
}

// locked calls do with the lock of a table that is loaded.
func (t *stateTable) locked(do func() error) error { return t.With(context.Background(), do) }

func (t *stateTable) snapshotParts() (parts []func() []stateRecord) {
	for _, part := range t.parts() {
		parts = append(parts, func() (records []stateRecord) {
			for _, data := range part() {
				records = append(records, stateRecord{data: data})
			}
			return records
		})
	}
	return parts
}

// tryWrite makes one attempt to accept m together with records of the table, and then applies them. The caller holds
// the table's lock.
func (t *stateTable) tryWrite(m *committing, w *journal.Waiter, records ...stateRecord) (journal.Ticket, error) {
	own := m.withState(t)
	for _, r := range records {
		own.Records = append(own.Records, r.data)
	}
	var ticket journal.Ticket
	err := t.Write(records, func(after statelog.Cursor) (_ statelog.Cursor, err error) {
		if ticket, err = m.accept(w); err != nil {
			return after, err
		}
		m.stateSeq = own.First + uint64(len(records)) - 1
		m.store.keeper.wrote(t, own.First, m.stateSeq)
		return statelog.Cursor{Stream: uint64(own.Lane.Ordinal), Seq: m.stateSeq}, nil
	})
	return ticket, err
}

// tryChange is tryWrite for records that need no commit of other records.
func (t *stateTable) tryChange(s *writer, records ...stateRecord) (journal.Ticket, error) {
	return t.tryWrite(stateCommit(s), nil, records...)
}

// stateCommit returns a commit that has only the records of a table.
func stateCommit(s *writer) *committing {
	return &committing{creation: creation{store: s}, asked: &Commit{}, all: make([]journal.Part, 1)}
}
