package read

import (
	"errors"
	"io"
	"iter"
	"slices"

	"github.com/aof2/aof/internal/segment"
)

// RunsIn yields the streams that have a run in a file, with that run, in no order. That of decisions is among them.
func (r *Records) RunsIn(f *File) iter.Seq2[*Stream, Run] {
	return func(yield func(*Stream, Run) bool) {
		for _, s := range r.cfg.Streams() {
			if run, ok := s.RunIn(f); ok && !yield(s, run) {
				return
			}
		}
	}
}

// RunBytes is how many bytes of frames a run of the stream has. For a sealed file that nobody
// has looked at yet this reads its run index.
func (r *Records) RunBytes(s *Stream, run Run) int64 {
	if run.Bytes != 0 {
		return run.Bytes
	}
	where, err := r.extentsOf(run.File, s.Ordinal)
	if err != nil {
		return 0
	}
	n := (&segment.Run{Extents: where.extents}).Bytes()
	for x := range s.Back {
		if x.File == run.File && x.First == run.First {
			x.Bytes = n
		}
	}
	return n
}

// RunBytesAt is RunBytes of the stream's run that holds a record, 0 when there is none.
func (r *Records) RunBytesAt(s *Stream, seq uint64) int64 {
	run, ok := s.RunAt(seq)
	if !ok {
		return 0
	}
	return r.RunBytes(s, run)
}

// RunOf is what the run index of a sealed file says of one stream. That there is no
// such run, or no such index, is a *DamageError.
func (r *Records) RunOf(f *File, ordinal uint32) (segment.Run, error) {
	if !f.Acquire() {
		return segment.Run{}, ErrStale
	}
	defer f.Release()
	x, err := r.Index(f)
	var run segment.Run
	ok := false
	if err == nil {
		run, ok, err = x.Find(ordinal)
	}
	switch {
	case f.State() == StateMissing:
		return run, &DamageError{File: f.name, Length: f.Size(), Problem: "the file is missing or is not what it should be"}
	case err == nil && !ok, errors.Is(err, ErrNoFooter), errors.Is(err, segment.ErrDamaged), errors.Is(err, segment.ErrNotSegment):
		return run, &DamageError{File: f.name, Offset: f.End(), Problem: "the run index does not verify"}
	}
	return run, err
}

// ReadRun calls each for the records of a run of a sealed file, in their order, with
// the epoch in which each was accepted. The record is valid until each returns.
// Each may do what it likes, also give up the file: then it is ErrStale.
//
// What does not verify is read once more, past the page cache. If it still does not, lost is told which records cannot be read, and the run
// goes on behind them. Without lost, nothing may be missing: that is a *DamageError, and the run counts as not read.
func (r *Records) ReadRun(f *File, run *segment.Run, each func(rec segment.Record, epoch uint64) error, lost func(first, last uint64) error) error {
	rr := runReader{file: f, run: run, next: run.First, each: each, lost: lost}
	defer func() { rr.buf.giveBack() }()
	for i := 0; i < len(run.Extents); {
		more, bytes := adjacent(run.Extents[i+1:], run.Extents[i], windowBytes)
		off, last := run.Extents[i].Off, run.Last
		if i += 1 + more; i < len(run.Extents) {
			last = run.Extents[i].First - 1
		}
		if err := rr.window(off, bytes, last); err != nil {
			return err
		}
	}
	if len(run.Extents) == 0 {
		rr.again = true // there is nothing to read twice
		return rr.miss(run.Last, f.End(), "nothing is left of the run")
	}
	return nil
}

// runReader reads the windows of one run.
type runReader struct {
	file   *File
	run    *segment.Run
	next   uint64
	from   int64 // where the frame lies that is read, or the next one
	each   func(r segment.Record, epoch uint64) error
	lost   func(first, last uint64) error // nil where nothing may be missing
	again  bool                           // the window is read for the second time
	met    *DamageError                   // what was met the first time
	walker segment.Walker
	buf    *window
}

// miss notes that the records up to last are missing.
func (r *runReader) miss(last uint64, off int64, problem string) error {
	if r.lost != nil && r.again {
		first := r.next
		r.next = last + 1
		return r.lost(first, last)
	}
	r.met = &DamageError{File: r.file.name, Offset: off, First: r.next, Last: max(r.next, last), Problem: problem}
	return r.met
}

// memory returns n bytes: of a window, or made for a frame that fits none.
func (r *runReader) memory(n int64) []byte {
	if r.buf == nil || n > int64(len(r.buf.b)) {
		r.buf.giveBack()
		if r.buf = borrow(n); r.buf == nil {
			return make([]byte, n)
		}
	}
	return r.buf.b[:n]
}

// window reads n bytes at off, which hold whole frames with the records up to last.
func (r *runReader) window(off, n int64, last uint64) error {
	r.again, r.met, r.from = false, nil, off
	b := r.memory(n)
	err := r.frames(b, off, last)
	if err == nil || r.met == nil && !isBad(err) {
		return err
	}
	r.again = true
	if err := r.file.dropCache(); err != nil {
		return err
	}
	return r.frames(b, off, last)
}

// frames reads a window and goes over its frames.
func (r *runReader) frames(b []byte, off int64, last uint64) error {
	if err := r.fetch(b, off); err != nil {
		return err
	}
	if err := r.walk(b, off); err != nil || r.next > last {
		return err
	}
	return r.miss(last, r.from, "a frame is missing")
}

// isBad reports whether a read failed because of the bytes that it was to read: another one may go well.
func isBad(err error) bool { return errors.Is(err, segment.ErrDamaged) }

// badStep is how many bytes are read at once where more of them cannot be read.
const badStep = 4 << 10

// fetch reads bytes of the file. Where some of them may be missing, those that cannot be read are zero.
func (r *runReader) fetch(b []byte, off int64) error {
	file := leased{r.file}
	n, err := file.ReadAt(b, off)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF):
		clear(b[n:])
		return nil
	case r.lost == nil || !r.again || !isBad(err):
		return err
	}
	for piece := range slices.Chunk(b, badStep) {
		if n, err := file.ReadAt(piece, off); err != nil {
			if !isBad(err) && !errors.Is(err, io.EOF) {
				return err
			}
			clear(piece[n:])
		}
		off += int64(len(piece))
	}
	return nil
}

// walk goes over the frames in a window, from where the reader is.
func (r *runReader) walk(b []byte, off int64) error {
	w := &r.walker
	w.ResetBytes(b, off, r.file.Nonce)
	w.SeekTo(r.from)
	for w.Next() || w.Resync() { // what does not verify may be a mark: the next frame tells whether the run goes on there
		fr := w.Frame()
		if fr.Ordinal != r.run.Ordinal || fr.Count == 0 {
			continue
		}
		if fr.First > r.next {
			if err := r.miss(fr.First-1, fr.Offset, "a frame is missing"); err != nil {
				return err
			}
		} else if fr.First < r.next && !(r.again && fr.Offset == r.from && w.SkipTo(r.next)) {
			continue // such records are not the stream's
		}
		r.from = fr.Offset
		if err := r.records(&fr); err != nil {
			return err
		}
		r.from = fr.End()
	}
	var invalid *segment.InvalidError
	if err := w.Err(); errors.As(err, &invalid) {
		return nil // the next frame, or the end of the run, tells whether records were there
	} else if err != nil {
		return err
	}
	return nil
}

// records goes over the records of a frame, from the next one on.
func (r *runReader) records(fr *segment.Frame) error {
	w := &r.walker
	for {
		if w.NextRecord() {
			if err := r.each(w.Record(), fr.Epoch); err != nil {
				return err
			}
			r.next++
			continue
		}
		err := w.RecordErr()
		if err == nil {
			return nil
		}
		if err := r.miss(r.next, fr.Offset, err.Error()); err != nil {
			return err
		}
	}
}
