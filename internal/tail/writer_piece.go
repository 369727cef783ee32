package tail

import (
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
)

// This file reads the next piece from the hot files.

// usualPiece is the most bytes of frames in a piece, unless one round has more.
const usualPiece = 16 << 20

// skip moves the writer on to the newest hot file before which the head has everything. The head has the decisions of
// the files before open. It has packs for the records up to reach.
func (w *Writer) skip(files []*journal.File, open, reach uint64) {
	for _, f := range slices.Backward(files) {
		if f.ID <= w.at.File {
			return
		}
		if f.ID <= open && f.Place() != 0 && f.Place()-1 <= reach {
			w.at = journal.Reach{File: f.ID, End: segment.HeaderBytes}
			return
		}
	}
}

// prepare makes the next piece before goal the pending one. It returns false if there is none.
func (w *Writer) prepare(files []*journal.File, goal journal.Reach, claim uint64) (more bool, err error) {
	for _, f := range files {
		if f.Follows() == w.at {
			w.at = journal.Reach{File: f.ID, End: segment.HeaderBytes}
		}
		end := f.End()
		if f.ID == goal.File {
			end = goal.End
		}
		for f.ID == w.at.File && w.at.End < end {
			if w.full() || end-w.at.End > usualPiece && w.isCut(f) {
				return false, ErrPacksFirst
			}
			if err := w.read(f, end, claim); err != nil {
				return false, fmt.Errorf("%w: %s: %w", ErrPacksFirst, f.Name(), err)
			}
			if w.pending != nil {
				return true, nil
			}
		}
	}
	if w.at != goal {
		return false, ErrPacksFirst // the file has been recycled
	}
	return false, nil
}

// isCut reports whether a pack has the records of a file. It is uploaded anyway, and has fewer bytes.
func (w *Writer) isCut(f *journal.File) (is bool) {
	w.ledger.Read(func(c *catalog.Catalog) { known, _ := c.File(f.ID); is = known.Pack != 0 })
	return is
}

// read moves the writer on by one piece of a file. The piece becomes pending unless it has only marks.
func (w *Writer) read(f *journal.File, end int64, claim uint64) error {
	p := &Piece{Claim: claim, File: f.ID, Nonce: f.Nonce, Offset: w.at.End}
	var buf []byte
	for most := int64(usualPiece); len(p.Frames) == 0; most *= 2 {
		if most > maxPiece {
			return errors.New("a group commit is too large, or damaged")
		}
		buf = make([]byte, headerBytes+min(most, end-p.Offset))
		if err := segment.ReadFull(f.Stored(), buf[headerBytes:], p.Offset); err != nil {
			return err
		}
		if p.Frames = buf[headerBytes:]; most < end-p.Offset {
			p.Frames = p.Frames[:p.wholeRounds()]
		}
	}
	l, err := p.link()
	if err != nil {
		return err
	}
	if w.at.End += int64(len(p.Frames)); l.place == 0 && l.decided == 0 {
		return nil
	}
	l = w.add(l)
	life, _ := w.ledger.LifeAt(l.place)
	p.Name, p.Place, p.Decided, p.Life = l.name, l.place, l.decided, life.Number
	if w.encoder == nil {
		w.encoder = newEncoder()
	}
	w.pending = p.encode(buf[:headerBytes+len(p.Frames)], w.encoder)
	return nil
}

// wholeRounds returns the length of the frames before the last round that begins in the piece. Only whole rounds are a
// prefix of the store's order: within a round, frames are arranged by stream. The frames of a round have one watermark.
func (p *Piece) wholeRounds() (length int64) {
	watermark := int64(-1)
	_ = p.walk(func(w *segment.Walker) error { // the bytes end in the middle of a frame
		if fr := w.FrameRef(); fr.Watermark != watermark {
			length, watermark = fr.Offset-p.Offset, fr.Watermark
		}
		return nil
	})
	return length
}

// link verifies the frames, and notes their records and decisions.
func (p *Piece) link() (link, error) {
	l := link{file: p.File, bytes: len(p.Frames), records: map[uint32]span{}}
	err := p.walk(func(w *segment.Walker) error {
		switch fr := w.FrameRef(); {
		case fr.Kind == segment.KindControl:
			l.decided = fr.Last()
		case fr.Kind == segment.KindData && !fr.Placed():
			return errors.New("it has records of format 1")
		case fr.Kind == segment.KindData:
			l.place = max(l.place, w.NextPlace()-1)
			extend(l.records, fr.Ordinal, span{fr.First, fr.Last()})
		}
		return w.Check()
	})
	return l, err
}
