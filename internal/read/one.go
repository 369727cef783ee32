package read

import (
	"sync/atomic"

	"github.com/aof2/aof/internal/segment"
)

// A reader that seeks wants one record out of an extent. Where every few frames of the extent begin is kept once it has
// been found out, so that the next such read fetches those few frames and nothing else.

// place names an extent: file ids are never used again, and what a file holds never changes.
type place struct {
	file uint64
	off  int64
}

// frameTable is where frames of one extent begin. It is one line of a processor's cache, because a random read finds none of
// what it needs there: of the first number the low byte counts the others, 0 while nothing is known, and each of those is
// where a frame begins, in units of frames' alignment in its high half, and in its low half which record it begins with;
// both are relative to the extent. Who writes it writes the first number last.
type frameTable [tableEntries]atomic.Uint32

// openTable is that of an extent of an unsealed file.
type openTable struct {
	length int64 // of the extent when it was made: it still grows
	frameTable
}

const (
	tableEntries    = 16
	frameTableBytes = tableEntries * 4
	strideBytes     = ExtentBytes / tableEntries // frames that are in the table are not nearer to each other
)

// entry is frame i of those in the table; the first one is where the extent begins.
func (t *frameTable) entry(i int) (off int64, first uint64) {
	if i == 0 {
		return 0, 0
	}
	v := t[i].Load()
	return int64(v>>16) * segment.FrameAlign, uint64(v & 0xffff)
}

// runKey names the run of a stream in a sealed file.
type runKey struct {
	file    uint64
	ordinal uint32
}

// locate is the last of n ascending numbers that is not above seq, or -1. They begin at first, and none is above last.
// Records of a stream are often of like size, so the place where it would lie then is looked at first.
func locate(n int, seq, first, last uint64, at func(int) uint64) int {
	low, high := 0, n // all below low are not above seq, all from high on are
	i := 0
	if seq > first && last >= first {
		i = int(min(float64(seq-first)/float64(last-first+1), 1) * float64(n))
	}
	i = min(i, n-1)
	for step := 1; low < high; step *= 2 {
		if at(i) <= seq {
			low = i + 1
			i = min(i+step, high-1)
		} else {
			high = i
			i = max(i-step, low)
		}
		if low > 0 && high < n {
			i = (low + high) / 2
		}
	}
	return low - 1
}

// table is where what is known of the frames of extent i is kept, or nil.
func (l *located) table(i int) *frameTable {
	if l.tables == nil {
		return nil
	}
	return &l.tables[i]
}

// unevenReads are not tried with even after one that it was wrong about: where frames are not alike, the next ones are not
// either as a rule.
const unevenReads = 16

// even fetches the frame of the next record alone, in an extent up to record last whose frames look as if they were of one length and had
// one record each: then where it lies is a multiplication, and nothing has to be known of the extent. It is false where
// they do not, or are not, or where the frame does not verify: then the extent is read in the usual way, which also
// tells what is wrong.
func (c *Cursor) even(r *Run, e segment.Extent, last uint64) bool {
	n := int64(last - e.First + 1)
	each := e.Len / n
	if each*n != e.Len || each%segment.FrameAlign != 0 || n == 1 || r.File.body != nil || c.r.cfg.View {
		return false
	}
	if c.uneven > 0 {
		c.uneven--
		return false
	}
	off := e.Off + int64(c.next-e.First)*each
	if off+each > r.File.Size() {
		return false
	}
	b := c.memory(each)
	if b == nil {
		return false
	}
	if got, err := r.File.ReadAt(b, off); err != nil || got < len(b) {
		return false
	}
	c.walker.ResetBytes(b, off, r.File.Nonce)
	fr := c.walker.FrameRef()
	if !c.walker.Next() || fr.Ordinal != c.s.Ordinal || fr.First != c.next || fr.Length != each {
		c.uneven = unevenReads
		return false
	}
	c.inside, c.epoch, c.last = true, fr.Epoch, c.next
	return true
}

// Where front is worth it:
const (
	spareBytes = 1 << 10 // has to be spared at least
	shortReads = 6       // are not tried after one that was too short: it cost as much as three others spare
)

// front fetches a piece that is one frame with a batch in it, without most of what comes behind the next record. Where that ends is a
// guess: one record behind where it would if all had the same length. It is false if that is too short, if the frame does not verify, or if
// little would be spared: then the piece is read as a whole.
func (c *Cursor) front(f *File, p piece) bool {
	records := int64(p.last-p.first) + 1
	head := segment.FrameHeaderBytes + records*segment.RecordHeaderBytes
	n := head + int64(c.next-p.first+2)*((p.n-head)/records)
	if n < head || n+spareBytes > p.n || p.n > ExtentBytes || f.body != nil || c.r.cfg.View || p.off+p.n > f.Size() {
		return false
	}
	if c.short > 0 {
		c.short--
		return false
	}
	b := c.memory(n)
	if b == nil {
		return false
	}
	if got, err := f.ReadAt(b, p.off); err != nil || got < len(b) {
		return false
	}
	fr := c.walker.FrameRef()
	if !c.walker.ResetFront(b, p.off, p.n, f.Nonce, c.next) || fr.Ordinal != c.s.Ordinal {
		c.short = shortReads
		return false
	}
	c.inside, c.epoch, c.last = true, fr.Epoch, c.next
	return true
}

// narrow makes p, the extent e of the file, those frames of it that hold the next record, when it is known where they are.
func (c *Cursor) narrow(f *File, e segment.Extent, p piece, t *frameTable) (piece, bool) {
	if t == nil {
		open, ok := c.r.tables.get(place{f.ID, e.Off})
		if !ok || open.length != e.Len {
			return p, false
		}
		t = &open.frameTable
	}
	others := int(t[0].Load())
	if others == 0 {
		return p, false
	}
	i := 0
	for i < others {
		if _, first := t.entry(i + 1); first > c.next-e.First {
			break
		}
		i++
	}
	off, first := t.entry(i)
	end := e.Len
	if i < others {
		var behind uint64
		end, behind = t.entry(i + 1)
		p.last = e.First + behind - 1
	}
	p.off, p.n, p.first = e.Off+off, end-off, e.First+first
	return p, true
}

// learn notes where the frames of an extent begin that has just been read as a whole. An extent that does not verify is not
// worth it: reading it as a whole says what is wrong.
func (c *Cursor) learn(f *File, e segment.Extent, b []byte, t *frameTable) {
	if e.Len > ExtentBytes {
		return // one frame
	}
	w := &c.scout
	defer w.Release() // what is left in it would keep the window alive behind Cursor.Release
	w.ResetBytes(b, e.Off, f.Nonce)
	var starts [tableEntries]uint32
	n, stride := 0, int64(0)
	for w.Next() {
		fr := w.FrameRef()
		if fr.Kind == segment.KindMark {
			continue
		}
		off, first := fr.Offset-e.Off, fr.First-e.First
		if fr.Ordinal != c.s.Ordinal || fr.Count == 0 || first > 0xffff {
			return
		}
		if off >= stride+strideBytes {
			n++
			starts[n], stride = uint32(off/segment.FrameAlign)<<16|uint32(first), off
		}
	}
	if w.Err() != nil || n == 0 {
		return
	}
	if t != nil {
		t.note(starts[:n+1])
		return
	}
	key := place{f.ID, e.Off}
	c.r.tables.drop(key)
	open := &openTable{length: e.Len}
	open.note(starts[:n+1])
	c.r.tables.put(key, open, frameTableBytes+128)
}

// note fills the table. Several may do so at once: they write the same.
func (t *frameTable) note(starts []uint32) {
	for i, v := range starts[1:] {
		t[i+1].Store(v)
	}
	t[0].Store(uint32(len(starts) - 1))
}
