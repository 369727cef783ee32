package read

import "sync"

// piece is a range of a file that a window is filled from.
type piece struct {
	off, n int64
	first  uint64 // the first record in it
	last   uint64 // and the last one
}

const (
	gatherBytes = 64 << 10 // the most that a window holds if it is filled from several pieces
	maxPieces   = 64
)

// gather returns the pieces to fetch besides p, and their total length including p. They are the extents from index
// from on, whose records follow those in p. Records of other streams lie between them. A sequential reader wants these
// extents next, so one call of TryNext that has to wait is enough for all of them.
func (c *Cursor) gather(r *Run, where *located, from int, p piece) (more []piece, total int64) {
	if c.reach < reachWindow || r.Extents != nil || p.n >= gatherBytes {
		return nil, p.n // it is not known yet whether more is wanted, or where it lies
	}
	extents := where.extents
	more, total = c.pieces[:0], p.n
	for from < len(extents) && len(more) < maxPieces {
		side, bytes := adjacent(extents[from+1:], extents[from], gatherBytes)
		next := piece{extents[from].Off, bytes, extents[from].First, r.Last}
		if total+bytes > gatherBytes || next.off+next.n > r.File.Size() {
			break
		}
		if from += side + 1; from < len(extents) {
			next.last = extents[from].First - 1
		}
		more, total = append(more, next), total+bytes
	}
	if c.pieces = more; !c.hold(total) {
		return nil, p.n
	}
	return more, total
}

// fetchAll fills b with the pieces, and stops at the first that cannot be read. A later fill reports the error.
func fetchAll(f *File, pieces []piece, b []byte) (read []piece, bytes []byte) {
	at := b
	for i := 0; i < len(pieces); {
		n := 1
		if f.body == nil {
			n = nearby(pieces[i:])
		}
		if !fetchSpan(f, pieces[i:i+n], at) {
			return pieces[:i], b
		}
		for ; n > 0; n, i = n-1, i+1 {
			at = at[pieces[i].n:]
		}
	}
	return pieces, b
}

// nearby returns how many pieces one read should cover. Copying a short gap costs less than another system call.
func nearby(pieces []piece) (n int) {
	const mostGap = 2 << 10
	for n = 1; n < len(pieces); n++ {
		gap := pieces[n].off - pieces[n-1].off - pieces[n-1].n
		if gap < 0 || gap > mostGap || pieces[n].off+pieces[n].n-pieces[0].off > gatherBytes {
			break
		}
	}
	return n
}

var spans = sync.Pool{New: func() any { return new([gatherBytes]byte) }}

// fetchSpan copies pieces to b with one read, and reports whether that has succeeded.
func fetchSpan(f *File, pieces []piece, b []byte) bool {
	first, last := pieces[0], pieces[len(pieces)-1]
	if len(pieces) == 1 {
		n, err := f.ReadAt(b[:first.n], first.off)
		return err == nil && int64(n) == first.n
	}
	array, _ := spans.Get().(*[gatherBytes]byte)
	defer spans.Put(array)
	span := array[:last.off+last.n-first.off]
	if n, err := f.ReadAt(span, first.off); err != nil || n < len(span) {
		return false
	}
	for _, p := range pieces {
		b = b[copy(b, span[p.off-first.off:][:p.n]):]
	}
	return true
}

// nextPiece moves to the next piece in the window. It returns false if there is none, or the next record was trimmed.
func (c *Cursor) nextPiece() bool {
	if len(c.more) == 0 || c.next < c.s.First() {
		return false
	}
	p := c.more[0]
	c.walker.ResetBytes(c.rest[:p.n], p.off, c.file.Nonce)
	c.last, c.inside = p.last, false
	c.more, c.rest = c.more[1:], c.rest[p.n:]
	return true
}
