package segment

import (
	"errors"
	"io"
)

// Hole is a range of a file that does not verify. There are two kinds. If no frame can be recognized, the bytes do not
// show which records were there. If there is a frame and some of its records do not verify, Records says which.
type Hole struct {
	Off, End int64
	Frame    Frame         // the frame, without its extensions, if there is one
	Records  *RecordsError // the faults of its records; nil if there is no frame
	Reason   string
}

// A Scan goes over a whole file: over its frames, and over the holes between them where no frame can be recognized. At
// a frame, the methods of its Walker describe that frame and its records.
type Scan struct {
	*Walker
	hole Hole
	at   bool // at a hole
	done bool
	err  error
}

// NewScan scans the file r from the frame at from. No frame may end beyond to, and no byte there is read.
func NewScan(r io.ReaderAt, nonce uint64, from, to int64, opts WalkerOptions) *Scan {
	return &Scan{Walker: NewWalker(r, nonce, from, to, opts)}
}

// Next goes to the next frame or hole. It returns false at the end, if a read fails, or if a frame needs a newer
// program. Err says which.
func (s *Scan) Next() bool {
	s.at = false
	if s.done {
		return false
	}
	if s.Walker.Next() {
		return true
	}
	if s.done = s.Walker.Err() == nil || !s.pass(); s.done {
		return s.at
	}
	return true
}

// pass moves the walker from a hole to the frame after it. It returns false if there is none.
func (s *Scan) pass() bool {
	var invalid *InvalidError
	if !errors.As(s.Walker.Err(), &invalid) {
		s.err = s.Walker.Err()
		return false
	}
	s.hole = Hole{Off: s.Offset(), End: s.to, Reason: "not a frame: " + invalid.Reason}
	found := s.Resync()
	if found {
		s.hole.End = s.Offset()
	} else if !errors.As(s.Walker.Err(), &invalid) {
		s.err = s.Walker.Err()
		return false
	}
	s.at = true
	return found
}

// Hole is the hole that Next found, nil if it found a frame.
func (s *Scan) Hole() *Hole {
	if !s.at {
		return nil
	}
	return &s.hole
}

// Err is why the scan ended early. Holes are not errors.
func (s *Scan) Err() error { return s.err }

// CheckFrame verifies the records of the current frame. It returns nil if all verify, and else the frame as a hole.
func (s *Scan) CheckFrame() (*Hole, error) {
	err := s.Check()
	if err == nil {
		return nil, nil // before bad, which lives on the heap
	}
	var bad *RecordsError
	if !errors.As(err, &bad) {
		return nil, err
	}
	fr := s.Frame()
	fr.Ext = nil // that memory belongs to the Walker
	return &Hole{Off: fr.Offset, End: fr.End(), Frame: fr, Records: bad, Reason: bad.Error()}, nil
}
