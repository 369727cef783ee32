package aof

import (
	"fmt"

	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/read"
)

// newCursor gives the reader a cursor before record seq.
func (r *Reader) newCursor(seq Seq) {
	r.cursor = r.anotherCursor(seq)
	r.want()
}

// anotherCursor returns a cursor before record seq that sees what the reader is to see.
func (r *Reader) anotherCursor(seq Seq) *read.Cursor {
	if r.undurable {
		return r.j.UndurableCursor(r.lane, uint64(seq))
	}
	c := r.j.Records.Cursor(&r.lane.Stream, uint64(seq))
	c.CountIn(r.account)
	return c
}

// want tells the cursor what the reader is going to read. Who has gone from one record to another may want a record here
// and one there; that they stop at To is no reason then to fetch all up to there.
func (r *Reader) want() {
	if r.ends {
		r.cursor.Want(read.Wanted{End: uint64(r.to), All: !r.jumped})
	}
}

// newest is the newest record that the reader is to see.
func (r *Reader) newest(b Bounds) Seq {
	if r.undurable {
		return b.Next - 1
	}
	return b.Durable
}

// before is the place before record seq, where no record was seen. What is accepted and not durable may be lost, and another
// record may come in its place: only a cursor that says which it was, and of which life, tells that later. So does that of who
// sees durable records only, and waits for one behind those.
func (r *Reader) before(seq Seq) Cursor {
	at := Cursor{Stream: r.at.Stream, Seq: seq - 1}
	if uint64(at.Seq) > r.lane.Durable() {
		at.Epoch, at.Digest = r.seenAhead(at.Seq)
	}
	return at
}

// seenAhead is what a Cursor says of a record that is accepted and not durable. The digest is 0 if that has become durable by
// now, or was given up.
func (r *Reader) seenAhead(seq Seq) (epoch, digest uint64) {
	epoch = r.j.Epoch()
	c := r.j.UndurableCursor(r.lane, uint64(seq))
	defer c.Detach()
	defer c.Release()
	if !c.FillAhead() {
		return epoch, 0
	}
	rec, err := c.Next()
	if err != nil {
		return epoch, 0 // it is in memory, and nobody has seen it yet: whoever reads it is told
	}
	return r.epochs.of(rec.Place, epoch), rec.Fingerprint()
}

// givenUp says that record seq, which is not durable, and others around it were accepted and may be lost: the store has
// failed and will not write them. It is nil for who sees durable records only.
func (r *Reader) givenUp(seq uint64) error {
	if !r.undurable || seq <= r.lane.Durable() {
		return nil
	}
	select {
	case <-r.j.Failed():
	default:
		return nil
	}
	b := bounds(r.j, r.lane)
	if Seq(seq) <= b.Durable || b.Durable+1 == b.Next {
		return nil
	}
	return fmt.Errorf("stream %q: %w", r.name, &UnsettledError{First: b.Durable + 1, Last: b.Next - 1, Err: translate(r.j.Err())})
}

// tail is what the reader waits for where there is no further record: durable ones, or accepted ones as long as the store
// takes any.
func (r *Reader) tail(seq uint64) (*mark.Mark, error) {
	if !r.undurable {
		return r.lane.Tail(), nil
	}
	if m := r.cursor.Accepted(); !m.Ended() {
		return m, nil
	}
	return r.lane.Tail(), r.givenUp(seq)
}
