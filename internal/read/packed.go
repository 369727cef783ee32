package read

import (
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/segment"
)

// Packed finds records that have been cut into segments, on the disk or in the bucket. The journal caches none of
// the answers, and asks each time.
type Packed interface {
	// Find returns the segment that holds record seq of a stream, or else the first later segment.
	Find(ordinal uint32, seq uint64, w Wanted) (Segment, bool)
	// FindNewest returns the first segment that ends at or after seq and may hold a record not older than timeMs.
	FindNewest(ordinal uint32, seq uint64, timeMs int64) (Segment, bool)
	// Lacks reports whether it is known that no segment has any of these records.
	Lacks(ordinal uint32, first, last uint64) bool
}

// Wanted describes the records that a reader has announced it will read.
type Wanted struct {
	End uint64 // the reader wants no record after this one
	All bool   // the reader wants every record up to End
}

// Segment is records of one stream that lie in a pack.
type Segment struct {
	File        *File
	First, Last uint64
	Lacks       bool // it lacks the record that was looked for
}

// Body is the bytes of a segment, wherever they are. A lease keeps them from being removed.
type Body interface {
	io.ReaderAt
	Acquire() bool // false: they have been given up
	Release()
	// Until says that the reader of the segment reads nothing at or after off.
	Until(off int64)
	// Expect says that the reader is scanning, and will read this range next.
	Expect(off, length int64)
	// Where converts an offset in the segment to one in the file or object that holds it, for reports.
	Where(off int64) int64
	// Within converts a range of that file or object to the segment's bytes in it. to is 0 if there are none.
	Within(off, length int64) (from, to int64)
}

// NewSegmentFile makes a File of a segment. Uncompressed, a segment is a sealed file like any other. Reading a remote
// segment takes requests to another machine.
func NewSegmentFile(id, nonce uint64, name string, size int64, body Body, remote bool) *File {
	f := &File{ID: id, Nonce: nonce, name: name, body: body, remote: remote}
	f.SetState(StateSealed)
	f.end.Store(size - segment.FooterBytes)
	f.size.Store(size)
	return f
}

// SetPacked sets where records in packs are found. It is called before the first reader.
func (r *Records) SetPacked(p Packed) { r.packed = p }

// findPacked looks for record seq in the packs, and takes a lease. The loop ends, because a segment that was given up
// is not found again.
func (r *Records) findPacked(ordinal uint32, seq uint64, w Wanted) (Run, bool) {
	if r.packed == nil {
		return Run{}, false
	}
	for {
		s, ok := r.packed.Find(ordinal, seq, w)
		if !ok {
			return Run{}, false
		}
		if s.File.Acquire() {
			return Run{File: s.File, First: s.First, Last: s.Last}, true
		}
	}
}

// findRun finds the run that holds the next record, or else the first later run, and takes a lease on its file. It
// prefers hot files to packs. If it gets no lease, ok is false.
func (c *Cursor) findRun() (r Run, ok bool) {
	if c.next <= c.packedTo {
		if r, ok = c.r.findPacked(c.s.Ordinal, c.next, c.wanted); ok && r.First <= c.next {
			return r, true
		} else if ok {
			r.File.Release()
		}
	}
	r, ok = c.s.find(c.next, &c.some)
	if ok && r.First <= c.next {
		return r, true
	}
	b, found := c.r.findPacked(c.s.Ordinal, c.next, c.wanted)
	switch {
	case !found:
		return r, ok
	case ok && r.First <= b.First:
		b.File.Release()
		return r, true
	case ok:
		r.File.Release()
	}
	return b, true
}

// announce tells a segment what will be read of it, beginning with extent i.
func (c *Cursor) announce(r *Run, extents []segment.Extent, i int) {
	last := extents[len(extents)-1]
	if c.wanted.End < r.Last {
		at := locate(len(extents), c.wanted.End, r.First, r.Last, func(i int) uint64 { return extents[i].First })
		if last = extents[max(at, i)]; at >= i {
			r.File.body.Until(last.Off + last.Len)
		}
	}
	// The window itself is left out: the reader would only wait for it, and other scans would find no room.
	if from, end := extents[i].Off+windowBytes, last.Off+last.Len; c.reach == reachScan && from < end {
		r.File.body.Expect(from, min(aheadBytes, end-from))
	}
}

// switchToPack is called when records next..last are damaged in a hot file. It makes the cursor read them from a
// segment, as far as the segment has them. It reports this once for each file.
func (c *Cursor) switchToPack(off int64, last uint64, problem string) bool {
	if c.r.packed == nil || c.file.body != nil {
		return false
	}
	s, ok := c.r.packed.Find(c.s.Ordinal, c.next, c.wanted)
	if !ok || s.Lacks || s.First > c.next || c.next <= c.packedTo {
		return false
	}
	c.packedTo = min(last, s.Last)
	c.empty()
	if c.file.told.CompareAndSwap(false, true) {
		d := Damage{
			File: c.file.name, Offset: off, Ordinal: c.s.Ordinal, First: c.next, Last: c.packedTo, Problem: problem,
		}
		c.r.cfg.Aside(c.file.ID, d, fmt.Sprintf("%s at %d: %s: records %d..%d are read from %s instead",
			c.file.name, off, problem, c.next, c.packedTo, s.File.name))
	}
	return true
}

// readFailed handles the error of a piece that could not be read. If the stored bytes of a segment do not decode, the
// extents are tried one by one, so that only the records of the bad extent count as damaged.
func (c *Cursor) readFailed(r *Run, where *located, p piece, err error) error {
	switch {
	case errors.Is(err, ErrElsewhere):
		return ErrRefill
	case r.File.body != nil && c.r.cfg.View && r.File.stale(err) != nil:
		return r.File.stale(err)
	case r.File.body != nil && errors.Is(err, segment.ErrDamaged) && c.reach >= reachWindow:
		c.reach = reachExtent
		return c.load(r, where)
	case r.File.body != nil && errors.Is(err, segment.ErrDamaged):
		return c.damage(p.off, p.n, p.last, err.Error())
	case !errors.Is(err, ErrClosed) && c.switchToPack(p.off, p.last, err.Error()):
		return ErrRefill // the disk may never return these bytes again
	}
	return fmt.Errorf("read %s at %d: %w", r.File.name, p.off, err)
}

// newestPacked returns the first run in a pack that ends at or after the next record, begins before record before, and
// may hold a record not older than timeMs.
func (c *Cursor) newestPacked(before uint64, timeMs int64) (Run, bool) {
	if c.r.packed == nil {
		return Run{}, false
	}
	s, ok := c.r.packed.FindNewest(c.s.Ordinal, max(c.next, c.s.First()), timeMs)
	if !ok || s.First >= before {
		return Run{}, false
	}
	return Run{File: s.File, First: s.First, Last: s.Last}, true
}
