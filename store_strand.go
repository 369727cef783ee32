package aof

import (
	"context"
	"errors"
	"io"
	"math"
	"sort"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// order says where a record stands among those of all streams. Records of format 1 have no place: they come first,
// stream by stream.
type order struct {
	place   uint64
	ordinal uint32
}

func (o order) less(p order) bool {
	return o.place < p.place || o.place == p.place && o.ordinal < p.ordinal
}

// strand is one of the streams of a StoreReader. It is in one of four states:
//
//	due      its next record has to be found
//	ready    its next record is known, or a lower bound for the place of that record
//	returned the StoreReader has returned its record last
//	idle     it has no further record yet
type strand struct {
	order   // of the next record if known is set; otherwise a lower bound for it
	lane    *journal.Lane
	name    string
	created int64
	known   bool
	passed  bool // the known record has another type than those asked for; record has only its seq
	record  Record
	gate    *bucketGate // nil without InBucket

	reader *Reader // nil while no record of the stream is in memory
	next   Seq     // the record to begin with, while reader is nil
	asked  bool    // the next record is being fetched
	idle   bool
}

// leave closes the strand's reader, and remembers the record to continue with.
func (s *strand) leave() {
	if s != nil && s.reader != nil {
		_ = s.reader.Close() // which never fails
		s.next, s.reader = Seq(s.reader.next()), nil
	}
}

// know finds the next record of each stream that is due. The fetches of several streams run concurrently.
func (r *StoreReader) know(read func(*Reader, *Record) error) (blocked error) {
	for i := len(r.due) - 1; i >= 0; i-- {
		s := r.due[i]
		err := r.find(s, read)
		if errors.Is(err, ErrWouldBlock) {
			if blocked = err; s.asked {
				return err
			}
			s.asked = true
			continue
		}
		if err != nil {
			return err
		}
		last := len(r.due) - 1
		r.due[i], r.due[last] = r.due[last], nil
		r.due, s.asked = r.due[:last], false
	}
	return blocked
}

// find makes a stream that is due ready or idle.
func (r *StoreReader) find(s *strand, read func(*Reader, *Record) error) error {
	for {
		if s.reader == nil {
			if later, err := r.open(s); later || err != nil {
				return s.missing(err)
			}
		}
		err := read(s.reader, &s.record)
		if s.passed = err == errPassed; s.passed {
			s.place, s.known, s.record = s.reader.seen.Place, true, Record{Seq: s.reader.at.Seq}
			r.ready.push(s)
			return nil
		}
		if errors.Is(err, io.EOF) {
			s.leave()
			continue
		}
		if err != nil {
			if err = s.missing(err); err != nil && r.options.KeepGoing && errors.Is(err, ErrCorrupt) {
				continue
			}
			return err
		}
		s.place, s.known = s.reader.place, true
		r.ready.push(s)
		return nil
	}
}

// missing handles an error from reading the stream, and returns the error for the caller: nil if the stream was
// deleted. The next call continues after the records that cannot be read.
func (s *strand) missing(err error) error {
	var trimmed *TrimmedError
	var far *NotLocalError
	switch {
	case errors.As(err, &trimmed):
		s.leave()
		s.next = trimmed.First
		return &TrimmedError{Stream: s.name, First: trimmed.First}
	case errors.As(err, &far):
		s.leave()
		s.next = far.Last + 1
	case errors.Is(err, ErrNotFound):
		s.leave()
		s.next, s.idle = math.MaxUint64, true
		return nil
	}
	return err
}

// open gives s a reader for its next records, as far as they are in the same pack, or in no pack. It returns true and
// opens nothing if the stream has no further record yet, or if its next record is known to come later than s.place. In
// that case it raises s.place to the new lower bound.
func (r *StoreReader) open(s *strand) (later bool, err error) {
	durable := Seq(s.lane.Durable())
	if s.next > durable {
		s.idle = true
		return true, nil
	}
	first, last := r.firstPlace(s, uint64(s.next), uint64(durable))
	if first > s.place {
		s.place = first
		r.ready.push(s)
		return true, nil
	}
	s.reader, err = r.reader(context.Background(), s, ReaderOptions{From: s.next, To: Seq(last), Types: r.options.Types})
	return false, err
}

func (r *StoreReader) reader(ctx context.Context, s *strand, o ReaderOptions) (*Reader, error) {
	o.LocalOnly = r.options.LocalOnly
	ctx = withAccount(ctx, r.account)
	reader, err := newReader(ctx, r.j, r.ledger, s.lane, s.name, s.created, o, r.fetches, nil)
	if err != nil {
		return nil, err
	}
	reader.lends = r.lends
	return reader, nil
}

// packed describes the packs that existed when a StoreReader began.
type packed struct {
	lowest uint64 // the first place of a record in a pack
	last   uint64 // the last place of a record in a pack
	file   uint64 // the newest hot file that was cut into a pack
}

func packedIn(c *catalog.Catalog) (p packed) {
	p.lowest = math.MaxUint64
	for head := range c.Stored() {
		if head.Places.First != 0 {
			p.lowest = min(p.lowest, head.Places.First)
		}
		p.last, p.file = max(p.last, head.Places.Last), max(p.file, head.File)
	}
	return p
}

// firstPlace returns a lower bound for the place of record seq. It also returns the last record, at most durable, of
// the range from seq on that is in the same pack, or in no pack.
//
// The oldest pack that has records with places may also have records without. So the bound for its records is 0.
func (r *StoreReader) firstPlace(s *strand, seq, durable uint64) (first, last uint64) {
	last = durable
	r.ledger.Read(func(c *catalog.Catalog) {
		state, _ := c.ByOrdinal(s.ordinal)
		i := sort.Search(len(state.Segments), func(i int) bool { return state.Segments[i].Last >= seq })
		if i < len(state.Segments) && state.Segments[i].First <= seq {
			run := state.Segments[i]
			last = min(last, run.Last)
			if p := c.PlacesIn(run.Pack); p.First > r.packed.lowest {
				first = p.First
			}
			return
		}
		if i < len(state.Segments) {
			last = min(last, state.Segments[i].First-1)
		}
		if run, ok := s.lane.RunAt(seq); ok && r.packed.last != 0 && run.File.ID > r.packed.file {
			first = r.packed.last + 1
		}
	})
	return first, last
}

// strands is a heap: the strand whose record comes next is the first.
type strands []*strand

func (h *strands) push(s *strand) {
	*h = append(*h, s)
	for i := len(*h) - 1; i > 0; {
		parent := (i - 1) / 2
		if !(*h)[i].less((*h)[parent].order) {
			return
		}
		(*h)[i], (*h)[parent] = (*h)[parent], (*h)[i]
		i = parent
	}
}

func (h *strands) pop() *strand {
	all := *h
	first, last := all[0], len(all)-1
	all[0], all[last] = all[last], nil
	all = all[:last]
	*h = all
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			return first
		}
		if child+1 < last && all[child+1].less(all[child].order) {
			child++
		}
		if !all[child].less(all[i].order) {
			return first
		}
		all[i], all[child] = all[child], all[i]
		i = child
	}
}
