package aof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"sort"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// begin positions the reader as the options say. If that fails, it closes the reader.
func (r *StoreReader) begin(ctx context.Context, o StoreReaderOptions) error {
	err := o.check()
	if err == nil {
		err = r.stand(ctx, o)
	}
	if err != nil {
		_ = r.Close() // which never fails
	}
	return err
}

func (r *StoreReader) stand(ctx context.Context, o StoreReaderOptions) error {
	r.options, r.id, r.strands = o, endOf(r.j, r.ledger).Store, map[uint32]*strand{}
	r.ledger.Read(func(c *catalog.Catalog) { r.packed = packedIn(c) })
	// The position is before all records. It may come from a store that had not been written to yet.
	if o.After.Place == 0 && o.After.ID == 0 {
		o.After = Position{}
		r.options.After = o.After
	}
	ends, placed := r.j.Order.Ends(o.Last != 0 || o.After != Position{})
	r.placed, r.end, r.at = placed, placed, Position{Store: r.id}
	if !o.ToNewest && r.news != nil {
		r.end = math.MaxUint64
	}
	if o.After != (Position{}) {
		r.ends = ends
		if err := r.resume(ctx, o.After); err != nil {
			return err
		}
	}
	for l := range ends {
		if !r.passed(l) {
			r.add(l)
		}
	}
	var records uint64
	for _, s := range r.due {
		if s.ordinal == o.After.ID {
			s.next = max(s.next, o.After.Record.Seq+1)
			continue
		}
		durable := ends[s.lane]
		// ErrNotFound means that the stream was deleted meanwhile.
		if err := r.seek(ctx, s, durable); err != nil && !errors.Is(err, ErrNotFound) {
			return err
		}
		records += durable + 1 - min(uint64(s.next), durable+1)
	}
	if o.Last != 0 {
		r.skip = records - min(records, o.Last)
	}
	r.began, r.isOpen = placed, true
	return nil
}

// passed reports whether a stream has no record yet after the place where the reader resumes. Such a stream needs no
// strand for now. For a reader of the newest records, that is true of most streams.
func (r *StoreReader) passed(l *journal.Lane) bool {
	return r.ends != nil && r.j.Order.LastPlace(l) <= r.behind.place
}

// add creates a strand for a stream and makes it due, if the options select the stream.
func (r *StoreReader) add(l *journal.Lane) {
	var state catalog.StreamState
	var known bool
	r.ledger.Read(func(c *catalog.Catalog) { state, known = c.ByOrdinal(l.Ordinal) })
	if !known || state.Deleted {
		return
	}
	if !r.options.selects(state.Name) {
		r.strands[l.Ordinal] = nil
		return
	}
	s := &strand{order: order{ordinal: l.Ordinal}, lane: l, name: state.Name, created: state.CreatedMs, next: Seq(l.First())}
	s.gate = r.uploads.gate(l)
	if from := r.options.FromSeq; from != nil {
		s.next = max(s.next, from(s.name, Cursor{Stream: r.j.Identity(l, s.name, s.created)}))
	}
	if last, there := r.ends[l]; there && r.isOpen {
		s.next = max(s.next, Seq(last+1)) // the stream was skipped at the start: see passed
	}
	r.strands[l.Ordinal] = s
	r.due = append(r.due, s)
}

// look makes the streams due that have new durable records. It returns false if nothing new has become durable.
func (r *StoreReader) look() bool {
	if r.placed >= r.end {
		return false
	}
	lanes, placed := r.news.Look()
	if len(lanes) == 0 && placed == r.placed {
		return false
	}
	r.placed = placed
	r.sweep()
	for l := range lanes {
		if s, known := r.strands[l.Ordinal]; !known {
			r.add(l)
		} else if s != nil && s.idle {
			s.idle = false
			r.due = append(r.due, s)
		}
	}
	return true
}

// sweep forgets deleted streams, once the number of strands has about doubled since the last sweep.
func (r *StoreReader) sweep() {
	if len(r.strands) < r.many {
		return
	}
	maps.DeleteFunc(r.strands, func(ordinal uint32, s *strand) bool { return (s == nil || s.idle) && r.j.Lane(ordinal) == nil })
	r.many = 2*len(r.strands) + 1024
}

// resume makes the reader continue after p. It returns ErrDiverged if p does not match the store.
func (r *StoreReader) resume(ctx context.Context, p Position) error {
	diverged := func(format string, args ...any) error {
		return fmt.Errorf("%w: "+format, append([]any{ErrDiverged}, args...)...)
	}
	if p.Store != r.id {
		return diverged("the position is from another store")
	}
	if p.Place > r.placed {
		return diverged("the position is after record %d of all streams, and the last one is %d", p.Place, r.placed)
	}
	if e := (epochs{ledger: r.ledger}); e.strange(p.Record.Epoch, p.Place) {
		return diverged(anotherLife)
	}
	r.at, r.behind = p, order{place: p.Place, ordinal: math.MaxUint32}
	if p.Place == 0 && p.ID != 0 {
		r.behind.ordinal = p.ID - 1 // the stream of p continues at p's cursor
	}
	var state catalog.StreamState
	var there bool
	var next uint32
	r.ledger.Read(func(c *catalog.Catalog) {
		state, there = c.ByOrdinal(p.ID)
		next = c.NextOrdinal()
	})
	l := r.j.Lane(p.ID)
	if p.ID >= next {
		return diverged("there was no stream %d yet", p.ID)
	}
	if !there || state.Deleted || l == nil || p.ID == 0 {
		return nil // nothing is left to compare with
	}
	if r.j.Identity(l, state.Name, state.CreatedMs) != p.Record.Stream {
		return diverged("the last record was in another stream than %d is", p.ID)
	}
	return r.confirm(ctx, &strand{lane: l, name: state.Name, created: state.CreatedMs}, p.Record)
}

// confirm checks that the record after which the reader resumes still matches c, even if its stream is not selected.
func (r *StoreReader) confirm(ctx context.Context, s *strand, c Cursor) error {
	at, err := r.reader(ctx, s, ReaderOptions{FromCursor: c, To: c.Seq})
	if err == nil {
		_, err = at.Next(ctx)
		_ = at.Close() // which never fails
	}
	if errors.Is(err, io.EOF) || errors.Is(err, ErrTrimmed) || errors.Is(err, ErrCorrupt) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrNotLocal) {
		return nil // the record is the same, or cannot be compared
	}
	return err
}

// seek makes s begin where the options say. durable is the last record that is to be taken into account.
func (r *StoreReader) seek(ctx context.Context, s *strand, durable uint64) error {
	o := &r.options
	switch {
	case o.Last != 0:
		s.next = max(s.next, Seq(durable+1-min(durable, o.Last)))
	case !o.FromTime.IsZero():
		at, err := r.reader(ctx, s, ReaderOptions{FromTime: o.FromTime})
		if err != nil {
			return err
		}
		s.next = Seq(at.next())
		return at.Close()
	case r.behind != order{}:
		return r.seekPlace(ctx, s, durable)
	}
	return nil
}

// seekPlace makes s begin with its first record after the place where the reader resumes.
func (r *StoreReader) seekPlace(ctx context.Context, s *strand, durable uint64) error {
	at, err := r.reader(ctx, s, ReaderOptions{To: Seq(durable)})
	if err != nil {
		return err
	}
	defer func() { _ = at.Close() }() // which never fails
	behind := func(seq uint64) (is bool) {
		if err == nil {
			is, err = r.isBehind(ctx, at, Seq(seq))
		}
		return is || err != nil
	}
	for from := uint64(s.next); ; {
		var to uint64
		r.ledger.Read(func(c *catalog.Catalog) { from, to = r.around(c, s.ordinal, from, durable) })
		if from <= to && !behind(to) {
			from = to + 1
			continue
		}
		if from < to {
			from += uint64(sort.Search(int(to-from), func(i int) bool { return behind(from + uint64(i)) }))
		}
		s.next = Seq(from)
		return err
	}
}

// isBehind reports whether record seq of at's stream comes after the place where the StoreReader resumes. If the record
// cannot be read, the next readable record decides.
func (r *StoreReader) isBehind(ctx context.Context, at *Reader, seq Seq) (bool, error) {
	err := at.Seek(seq)
	for err == nil {
		var far *NotLocalError
		_, err = at.Next(ctx)
		switch {
		case err == nil:
			return r.behind.less(order{at.place, at.lane.Ordinal}), nil
		case errors.As(err, &far):
			err = at.Seek(far.Last + 1)
		case errors.Is(err, ErrCorrupt): // Next continues after the damage
			err = nil
		}
	}
	switch {
	case errors.Is(err, ErrTrimmed):
		return false, nil
	case errors.Is(err, io.EOF):
		return true, nil
	}
	return false, err
}

// around narrows the search of seekPlace. It returns the next range of records, within seq to durable, that may hold
// the stream's first record after the place where the reader resumes. If from is known to be that record, to is less
// than from.
func (r *StoreReader) around(c *catalog.Catalog, ordinal uint32, seq, durable uint64) (from, to uint64) {
	state, _ := c.ByOrdinal(ordinal)
	for _, run := range state.Segments {
		p := c.PlacesIn(run.Pack)
		switch {
		case run.Last < seq:
		case p.Last != 0 && p.Last <= r.behind.place:
			seq = run.Last + 1
		case p.First > r.packed.lowest && p.First > r.behind.place && run.First <= seq:
			return seq, seq - 1
		default:
			return seq, min(run.Last, durable)
		}
	}
	return seq, durable
}
