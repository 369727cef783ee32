package read

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/segment"
)

// verifyEvery is how many frames are verified between two looks at the context.
const verifyEvery = 1024

const scanWindow = 1 << 20 // the memory of a scan

// Verifier verifies files, in their order, against all of their checksums.
type Verifier struct {
	Frames  uint64
	Records uint64 // each record counts once, even if both a hot file and a pack have it
	Bytes   int64
	Damage  []Damage

	Give func() // is called after each 128 KiB, and may wait to let appends in

	passed int64 // bytes verified since Give was last called
	r      *Records
	only   map[uint32]bool      // the streams to verify; nil means all, and the journal's own frames
	after  map[uint32]digestEnd // the digests at the end of the previous file
	gaps   *segment.Gaps
	next   map[uint32]uint64 // for each stream, the first record that was not counted
	ahead  *Checked          // collects the results if the file is verified ahead of its order
}

// NewVerifier returns a verifier of the streams in only, or of everything.
func (r *Records) NewVerifier(only map[uint32]bool) *Verifier {
	return &Verifier{Give: func() {}, r: r, only: only, after: map[uint32]digestEnd{}, gaps: segment.NewGaps(), next: map[uint32]uint64{}}
}

// File verifies one file up to the end of its data. progress is called with the number of bytes read so far. If the
// file has been given up meanwhile, there is false, and its remaining records are in packs. A view does not learn that
// a file was given up, so its error is ErrStale.
func (v *Verifier) File(ctx context.Context, f *File, progress func(int64)) (there bool, err error) {
	known := len(v.Damage)
	err = v.file(ctx, f, v.held(f), progress) // list the runs before reading the end: an open file keeps growing
	if v.r.cfg.View && (err != nil || len(v.Damage) > known) {
		if stale := f.stale(err); stale != nil {
			v.Damage = v.Damage[:known]
			return false, stale
		}
	}
	for i := known; i < len(v.Damage); i++ {
		v.Damage[i].Problem = f.explain(v.Damage[i].Problem)
	}
	return wasThere(err)
}

// Segment verifies one segment of a stream, which ends with record last. If this copy of the segment has been given up
// meanwhile, there is false.
func (v *Verifier) Segment(ctx context.Context, f *File, s *Stream, last uint64, progress func(int64)) (there bool, err error) {
	return wasThere(v.file(ctx, f, []heldRun{{s, last}}, progress))
}

// Alone verifies one file, and does not report records of earlier files as missing. If the file has been given up
// meanwhile, the error is ErrStale.
func (r *Records) Alone(ctx context.Context, f *File) ([]Damage, error) {
	v := r.NewVerifier(nil)
	for s, run := range r.RunsIn(f) {
		v.Passed(s, run.First-1)
	}
	there, err := v.File(ctx, f, func(int64) {})
	if err == nil && !there {
		err = ErrStale
	}
	return v.Damage, err
}

// wasThere reports, from the error of a verification, whether the file existed until the verification ended.
func wasThere(err error) (bool, error) {
	if errors.Is(err, ErrStale) {
		return false, nil
	}
	return true, err
}

// Report adds damage that was found elsewhere.
func (v *Verifier) Report(d Damage) { v.add(d) }

// Passed notes that records of a stream up to last have been dealt with elsewhere.
func (v *Verifier) Passed(s *Stream, last uint64) {
	v.gaps.Expect(s.Ordinal, last+1)
}

func (v *Verifier) file(ctx context.Context, f *File, held []heldRun, progress func(int64)) error {
	if !f.Acquire() {
		return ErrStale
	}
	if f.State() == StateSealed {
		_ = f.dropCache() // verify the disk, not the page cache; the reads report any error
	}
	runs, err := v.footer(f)
	f.Release()
	v.gaps.Begin()
	switch {
	case f.InPacks:
		return nil // its segments are verified
	case f.State() == StateMissing:
		v.missing(f, held)
		return nil
	case err != nil:
		return err
	}
	if v.ahead != nil {
		v.ahead.runs = runs
	}
	end := f.End()
	r := &segment.SummingReader{File: f.Stored()}
	if err := v.header(f, r); err != nil {
		return err
	}
	digests := newDigests(runs)
	s := segment.NewScan(r, f.Nonce, segment.HeaderBytes, min(end, f.Size()), segment.WalkerOptions{Window: scanWindow})
	for n := 1; s.Next(); n++ {
		if h := s.Hole(); h != nil {
			v.gaps.Hole(*h)
			continue
		}
		if err := v.frame(f, s, digests); err != nil {
			return err
		}
		v.pass(s.Frame())
		if n%verifyEvery == 0 {
			if ctx.Err() != nil {
				return ctxerr.Error(ctx)
			}
			progress(s.Offset())
		}
	}
	if s.Err() != nil {
		return fmt.Errorf("%s: %w", f.name, s.Err())
	}
	if f.Size() < end {
		v.gaps.Hole(segment.Hole{Off: f.Size(), End: end, Reason: "the file is too short"})
	}
	v.attribute(f, held, end)
	v.Bytes += end
	progress(end)
	return v.finish(f, r, runs, digests)
}

// header verifies the header of a file. If the file is not sealed, nothing else checks the header, and without it the
// next life cannot tell which store the file belongs to.
func (v *Verifier) header(f *File, r io.ReaderAt) error {
	b := make([]byte, segment.HeaderBytes)
	if _, err := r.ReadAt(b, 0); err != nil {
		return fmt.Errorf("read %s: %w", f.name, err)
	}
	if h, err := segment.DecodeHeader(b); err != nil || h.Nonce != f.Nonce {
		v.add(Damage{File: f.name, Length: segment.HeaderBytes, Problem: "the header does not verify"})
	}
	return nil
}

// heldRun is a stream and its last record in a file.
type heldRun struct {
	stream *Stream
	last   uint64
}

// digestEnd is the digest of a stream after record last.
type digestEnd struct {
	last  uint64
	state []byte
}

// held lists the runs of the streams in a file, by ordinal.
func (v *Verifier) held(f *File) (held []heldRun) {
	for s, r := range v.r.RunsIn(f) {
		if s.Ordinal != 0 {
			held = append(held, heldRun{s, r.Last})
		}
	}
	slices.SortFunc(held, func(a, b heldRun) int { return cmp.Compare(a.stream.Ordinal, b.stream.Ordinal) })
	return held
}

// missing reports the records of a missing file as damage.
func (v *Verifier) missing(f *File, held []heldRun) {
	v.gaps.Hole(segment.Hole{End: f.Size(), Reason: "the file is missing or is not what it should be"})
	v.attribute(f, held, f.Size()+1)
}

// attribute reports the holes of a file, with the records that lay in them if those can be determined.
func (v *Verifier) attribute(f *File, held []heldRun, end int64) {
	for _, r := range held {
		v.excuse(r.stream, r.last+1)
		if gap, ok := v.gaps.Reach(r.stream.Ordinal, r.last+1, end); ok {
			v.gap(f, r.stream, gap)
		}
	}
	v.gaps.Holes(func(h segment.Hole, known bool) {
		if !known {
			v.add(Damage{File: f.name, Offset: h.Off, Length: h.End - h.Off, Problem: h.Reason})
		}
	})
}

// excuse keeps records before seq from being reported as missing if they may have been removed. These are trimmed
// records, and all records of a deleted stream, whose files and packs are given up in any order.
func (v *Verifier) excuse(s *Stream, seq uint64) {
	gone := s.First()
	if s.tail.Ended() {
		gone = seq
	}
	v.gaps.Expect(s.Ordinal, gone)
}

// gap reports records of a stream that are missing, unless it is known that the segment lacks them.
func (v *Verifier) gap(f *File, s *Stream, g segment.Gap) {
	if f.body != nil && v.r.packed.Lacks(s.Ordinal, g.First, g.Last) {
		return
	}
	problem := g.Reason
	if problem == "" {
		problem = "records are missing before this place"
	}
	v.add(Damage{File: f.name, Offset: g.Off, Length: g.Len, Ordinal: s.Ordinal, First: g.First, Last: g.Last, Problem: problem})
}

// footer returns the runs of a sealed file, nil for one that is not sealed.
func (v *Verifier) footer(f *File) ([]segment.Run, error) {
	if f.State() != StateSealed {
		return nil, nil
	}
	ft, err := f.StoredFooter(f.Size())
	if errors.Is(err, ErrNoFooter) {
		v.add(Damage{File: f.name, Offset: f.End(), Length: f.Size() - f.End(), Problem: "the footer does not verify"})
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	b := make([]byte, ft.IndexLen)
	if _, err := f.ReadAt(b, ft.IndexOff); err != nil {
		return nil, fmt.Errorf("read the run index of %s: %w", f.name, err)
	}
	runs, err := segment.DecodeIndex(b)
	if err != nil || sha256.Sum256(b) != ft.IndexHash {
		v.add(Damage{File: f.name, Offset: ft.IndexOff, Length: ft.IndexLen, Problem: "the run index does not verify"})
		return nil, nil
	}
	return runs, nil
}

// frame verifies the walker's frame.
func (v *Verifier) frame(f *File, s *segment.Scan, digests map[uint32]*runDigest) error {
	fr := s.Frame()
	if of := v.r.cfg.Stream(fr.Ordinal); of != nil && fr.Kind == segment.KindData {
		v.excuse(of, fr.First)
		if gap, ok := v.gaps.Frame(&fr); ok {
			v.gap(f, of, gap)
		}
	}
	if !v.wanted(fr.Ordinal) {
		return nil
	}
	v.Frames++
	if fr.Kind == segment.KindData {
		if first := max(fr.First, v.next[fr.Ordinal]); first <= fr.Last() {
			v.Records += fr.Last() + 1 - first
			v.next[fr.Ordinal] = fr.Last() + 1
		}
	}
	bad, err := s.CheckFrame()
	if err != nil {
		return fmt.Errorf("%s: %w", f.name, err)
	}
	if bad != nil {
		if len(bad.Records.Faults) == 0 {
			v.add(Damage{File: f.name, Offset: fr.Offset, Length: fr.Length, Ordinal: fr.Ordinal, Problem: "the bytes behind the records are not zero"})
		}
		for _, fault := range bad.Records.Faults {
			v.add(Damage{
				File: f.name, Offset: fault.Offset, Length: fault.Length, Ordinal: fr.Ordinal,
				First: fault.Seq, Last: fault.Seq + uint64(fault.Count) - 1, Problem: "the record's checksum does not match",
			})
		}
		return nil
	}
	if d := digests[fr.Ordinal]; d != nil && d.next == fr.First {
		for s.NextRecord() {
			d.Add(*s.RecordRef())
		}
		d.next = fr.Last() + 1
	}
	return nil
}

func (v *Verifier) wanted(ordinal uint32) bool { return v.only == nil || v.only[ordinal] }

func (v *Verifier) add(damage ...Damage) {
	for _, d := range damage {
		if d.Ordinal == 0 || v.wanted(d.Ordinal) {
			v.Damage = append(v.Damage, d)
		}
	}
}

// runDigest is the digest of a run, as far as its records were read. It stops at a missing record, even if that record
// is no longer needed.
type runDigest struct {
	*segment.Digester
	next uint64
}

// newDigests begins the digests of a sealed file's runs.
func newDigests(runs []segment.Run) map[uint32]*runDigest {
	digests := make(map[uint32]*runDigest, len(runs))
	for _, r := range runs {
		if r.Ordinal == 0 || len(r.After) == 0 {
			continue
		}
		if d, err := segment.NewDigester(r.Before); err == nil {
			digests[r.Ordinal] = &runDigest{d, r.First}
		}
	}
	return digests
}

// finish verifies the bytes of a sealed file against the footer's checksum, and its records against the digests.
func (v *Verifier) finish(f *File, r *segment.SummingReader, runs []segment.Run, digests map[uint32]*runDigest) error {
	if runs == nil {
		return nil
	}
	for _, run := range runs {
		if before, ok := v.after[run.Ordinal]; ok && !run.Restarted && run.Ordinal != 0 && v.wanted(run.Ordinal) &&
			before.last == run.First-1 && len(before.state) > 0 && !bytes.Equal(before.state, run.Before) {
			v.add(Damage{File: f.name, Offset: f.End(), Ordinal: run.Ordinal, First: run.First, Last: run.Last, Problem: "the digest does not continue that of the file before"})
		}
		v.after[run.Ordinal] = digestEnd{run.Last, run.After}
		if d := digests[run.Ordinal]; d != nil && d.next == run.Last+1 && v.wanted(run.Ordinal) && !bytes.Equal(d.State(), run.After) {
			v.add(Damage{
				File: f.name, Offset: segment.HeaderBytes, Length: f.End() - segment.HeaderBytes, Ordinal: run.Ordinal,
				First: run.First, Last: run.Last, Problem: "the digest of the records does not match",
			})
		}
	}
	if v.only != nil {
		return nil
	}
	ft, err := f.ReadFooter(f.Size())
	if err != nil {
		return err
	}
	sum, err := r.Finish(f.End())
	if err != nil {
		return fmt.Errorf("read %s: %w", f.name, err)
	}
	if sum != ft.Checksum && digests != nil {
		v.wholeFile(f)
	}
	return nil
}

// wholeFile reports that the checksum of the whole file does not match, unless more exact damage was reported.
func (v *Verifier) wholeFile(f *File) {
	for _, d := range v.Damage {
		if d.File == f.name {
			return
		}
	}
	v.add(Damage{File: f.name, Length: f.End(), Problem: "the checksum of the file's bytes does not match"})
}
