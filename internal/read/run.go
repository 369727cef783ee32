package read

import (
	"errors"
	"io"
	"iter"
	"slices"
	"sort"

	"github.com/aof2/aof/internal/segment"
)

// RunsIn yields each stream that has a run in f, with the run, in no order. The stream of decisions is included.
func (r *Records) RunsIn(f *File) iter.Seq2[*Stream, Run] {
	return func(yield func(*Stream, Run) bool) {
		for _, s := range r.cfg.Streams() {
			if run, ok := s.RunIn(f); ok && !yield(s, run) {
				return
			}
		}
	}
}

// RunBytes returns the length of a run's frames. If the length is not known yet, it reads the run index of the sealed
// file.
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

// RunOf returns a stream's run from the run index of a sealed file. If the run or the index is missing, the error is a
// *DamageError.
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

// ReadRun calls each for the records of a run in a sealed file, in order, with the epoch in which the record was
// accepted. The record is valid until each returns. The callback may do anything, even give up the file: ReadRun then
// returns ErrStale.
//
// Bytes that do not verify are read once more, bypassing the page cache. If they still do not verify, lost is called
// with the records that cannot be read, and reading continues after them. If lost is nil, a missing record is a
// *DamageError, and the run counts as not read.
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
	from   int64 // the offset of the current frame, or of the next one
	each   func(r segment.Record, epoch uint64) error
	lost   func(first, last uint64) error // nil if no record may be missing
	again  bool                           // the window is read for the second time
	met    *DamageError                   // the damage found in the first read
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

// memory returns n bytes: from a window, or newly allocated if no window fits.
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

// isBad reports whether a read failed because its bytes are damaged. A read of other bytes may succeed.
func isBad(err error) bool { return errors.Is(err, segment.ErrDamaged) }

// badStep is how many bytes are read at once after a larger read has failed.
const badStep = 4 << 10

// fetch reads bytes of the file. If records may be missing, bytes that cannot be read are set to zero.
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
		if err := readAround(file, piece, off); err != nil {
			return err
		}
		off += int64(len(piece))
	}
	return nil
}

// readAround reads b, and sets a stretch of damaged bytes in it to zero. It finds the exact edges of that stretch,
// because a frame whose header is next to it would be lost as a whole.
func readAround(file io.ReaderAt, b []byte, off int64) (err error) {
	reads := func(from, to int) bool {
		if from == to || err != nil {
			return true
		}
		n, failed := file.ReadAt(b[from:to], off+int64(from))
		clear(b[from+n : to])
		if !isBad(failed) && !errors.Is(failed, io.EOF) {
			err = failed
		}
		return !isBad(failed)
	}
	if reads(0, len(b)) {
		return err
	}
	begin, end := 0, len(b) // of the damage
	if reads(0, 1) {
		begin = sort.Search(len(b), func(i int) bool { return !reads(0, i+1) })
	}
	if reads(len(b)-1, len(b)) {
		end = sort.Search(len(b), func(i int) bool { return reads(i, len(b)) })
	}
	clear(b)
	reads(0, begin)
	reads(end, len(b))
	return err
}

// walk goes over the frames in a window, from offset r.from on.
func (r *runReader) walk(b []byte, off int64) error {
	w := &r.walker
	w.ResetBytes(b, off, r.file.Nonce)
	w.SeekTo(r.from)
	for w.Next() || w.Resync() { // the bad bytes may be a mark frame: the next frame shows whether records are missing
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
		return nil // the next frame, or the end of the run, shows whether records are missing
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
