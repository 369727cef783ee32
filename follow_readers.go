package aof

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/journal"
)

// This file moves the readers of a follower from a life that has ended to the present one. A reader finds that out by
// an error, so reading a record costs nothing more.

// outlived reports whether err may come from the end of the life with journal j, and a later life answers for that
// one. The other errors have moved their reader past some records, or say that it has read all.
func outlived(life *instance, j *journal.Journal, err error) bool {
	return life != nil && j.Closed() && life.front.instance() != life && !errors.Is(err, io.EOF) &&
		!errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrTrimmed) && !errors.Is(err, ErrNotLocal)
}

// origin is the stream and the options of a Reader that was opened while its store followed.
type origin struct {
	stream              *Stream
	undurable, inBucket bool
}

// outlived reports whether the reader has to move on to another life because of err.
func (r *Reader) outlived(err error) bool {
	return r.origin != nil && !r.closed && outlived(r.origin.stream.store, r.j, err)
}

// moveOn opens the reader again in the present life, where o says. It waits for no request unless o has FromTime. After
// an error the reader is as it was, so each further call reports the same.
func (r *Reader) moveOn(o ReaderOptions) error {
	st, err := handleIn(r.origin.stream.store.front.instance(), r.origin.stream)
	if err != nil {
		return err
	}
	o.LocalOnly, o.Undurable, o.InBucket, o.Types = r.localOnly, r.origin.undurable, r.origin.inBucket, r.types
	next, err := st.open(withAccount(context.Background(), r.account), o)
	if err != nil {
		return err
	}
	_ = r.Close() // which never fails
	next.to, next.ends, next.place, next.jumped = r.to, r.ends, r.place, r.jumped
	*r = *next
	r.want()
	return nil
}

// goesOn handles an error of a read. It returns nil if the reader has moved on, and continues behind its last record.
func (r *Reader) goesOn(err error) error {
	if err == nil || !r.outlived(err) {
		return err
	}
	return r.moveOn(ReaderOptions{FromCursor: r.Cursor()})
}

// moveOn makes the reader continue in the present life. Each stream goes on where it was, so nothing has to be read.
// After an error the reader is as it was.
func (r *StoreReader) moveOn() error {
	life := r.life.front.instance()
	known, now := positionAt(r.id, r.placed, &epochs{ledger: r.ledger}), endOf(life.journal, life.ledger)
	e := epochs{ledger: life.ledger}
	other := known.Store != now.Store || known.Place > now.Place || e.strange(known.Record.Epoch, known.Place)
	if other && known.Place > 0 {
		return fmt.Errorf("%w: the bucket's history has been replaced", ErrDiverged)
	}
	r.goOn()
	r.news.Close()
	r.j, r.ledger, r.fetches, r.news = life.journal, life.ledger, life.fetches, life.journal.Order.Follow()
	if r.life, r.id = life, now.Store; r.options.InBucket {
		r.uploads = life.uploads
	}
	if r.ends != nil {
		began := r.ends
		r.ends = make(map[*journal.Lane]uint64, len(began))
		for l, last := range began {
			r.ends[r.j.Lane(l.Ordinal)] = last
		}
	}
	was := r.strands
	ends, placed := r.j.Order.Ends(false)
	r.placed, r.strands, r.due, r.ready = placed, make(map[uint32]*strand, len(was)), nil, nil
	for _, s := range was {
		if s.leave(); s != nil && s.known {
			s.next = s.record.Seq
		}
	}
	for l := range ends {
		before, met := was[l.Ordinal]
		if met && before == nil {
			r.strands[l.Ordinal] = nil // the options do not select it
		} else if r.add(l); met && r.strands[l.Ordinal] != nil {
			r.strands[l.Ordinal].next = before.next
		}
	}
	return nil
}
