package tail

import (
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
)

// Sequel continues the catalog of a head with the pieces of that head's chain. It leaves out the decisions and the
// records that the head knows of.
type Sequel struct {
	// Catalog is from catalog.Restored or catalog.Shown. Add changes it.
	Catalog *catalog.Catalog
	// Lenient ignores decisions and records that do not fit the catalog. It is for a catalog that has lost decisions.
	Lenient bool
	// Decided is called with each decision that Add applies. It may be nil.
	Decided func(catalog.Decision)
	Gaps    *Gaps // takes the records that lie before the last pack and in none; without it they are left out

	Place   uint64          // of the newest record in the pieces so far
	Streams map[uint32]*Run // the records that were added, by the ordinal of their stream
}

// Run is consecutive records of one stream in the tail.
type Run struct {
	First, Last uint64
	Bytes       int64 // of their frames
	Newest      int64 // no record has a later time, in milliseconds
}

// Add applies the decisions of the next piece, and calls records with each frame that continues a stream. The frame's
// bytes are a part of the piece. The error is cold.ErrDamaged if the piece does not follow, or that of records.
func (s *Sequel) Add(p *Piece, records func(fr *segment.Frame, frame []byte) error) error {
	err := p.walk(func(w *segment.Walker) error {
		fr := w.FrameRef()
		if fr.Kind == segment.KindControl {
			return s.decisions(w)
		}
		if fr.Kind != segment.KindData {
			return nil
		}
		if taken, err := s.Gaps.takes(s.Catalog, p.File, w); taken {
			return err
		}
		if counts, err := s.continues(fr); !counts {
			return err
		}
		return records(fr, p.Frames[fr.Offset-p.Offset:][:fr.Length])
	})
	if err != nil {
		return fmt.Errorf("%s: %w", p.Key(), err)
	}
	s.Place = max(s.Place, p.Place)
	return nil
}

func (s *Sequel) decisions(w *segment.Walker) error {
	for w.NextRecord() {
		rec := w.RecordRef()
		if rec.Seq <= s.Catalog.LastSeq() {
			continue
		}
		d, err := catalog.Decode(rec.Payload)
		if err != nil {
			return fmt.Errorf("metadata change %d: %w", rec.Seq, err)
		}
		if err := s.Catalog.Follow(rec.Seq, d); err != nil && !s.Lenient {
			return fmt.Errorf("%w: %w", cold.ErrDamaged, err)
		}
		if s.Catalog.Lose(rec.Seq); s.Decided != nil {
			s.Decided(d)
		}
	}
	return w.RecordErr()
}

// continues reports whether a frame has the next records of its stream, and counts them.
func (s *Sequel) continues(fr *segment.Frame) (bool, error) {
	run := s.Streams[fr.Ordinal]
	if run == nil {
		stream, known := s.Catalog.ByOrdinal(fr.Ordinal)
		switch {
		case s.Catalog.Gone(fr.Ordinal), known && fr.Last() < stream.SealedNext, !known && s.Lenient:
			return false, nil
		case !known || !s.Catalog.GoesOn(fr.Ordinal, fr.First):
			return false, fmt.Errorf("%w: its records of stream %d do not follow the packs", cold.ErrDamaged, fr.Ordinal)
		}
		if run = (&Run{First: fr.First, Last: fr.First - 1}); s.Streams == nil {
			s.Streams = map[uint32]*Run{}
		}
		s.Streams[fr.Ordinal] = run
	}
	if fr.First != run.Last+1 {
		return false, fmt.Errorf("%w: record %d of stream %d follows %d", cold.ErrDamaged, fr.First, fr.Ordinal, run.Last)
	}
	run.Last, run.Bytes, run.Newest = fr.Last(), run.Bytes+fr.Length, max(run.Newest, fr.TimeMs)
	return true, nil
}
