package read

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"

	"github.com/aof2/aof/internal/memory"
	"github.com/aof2/aof/internal/segment"
)

// Cursor reads the records of one stream in order, through a window that it fills with positional reads. It belongs to
// one goroutine at a time.
type Cursor struct {
	r      *Records
	s      *Stream
	next   uint64 // the record wanted next
	wanted Wanted
	last   uint64 // the last record that the window should hold; less than next if the window is used up
	reach  reach  // how much is fetched at once
	window *window
	file   *File // where the window is from
	walker segment.Walker
	inside bool   // the walker is in a frame
	epoch  uint64 // of the frame the walker is in, or was

	scout segment.Walker // used by learn and batchOf

	more   []piece // the further pieces in the window, in order
	rest   []byte  // their bytes
	pieces []piece // memory of more

	held     *segment.Batch // the batch whose records the window holds; nil if the window holds frames
	batch    segment.Batch  // of the large frame that is read in order
	batchKey extentKey
	large    []byte // memory for reads that fit no window

	account memory.Account
	counted struct{ large, batch int64 } // bytes charged to account
	refused error                        // the account's refusal in the current fill

	where    *located // the stream's extents in the sealed file that was read last
	sealed   uint64   // the id of that file
	packedTo uint64   // records up to this one are read from packs, because a hot file has them damaged
	unsealed located  // the extents in the unsealed file that was read last
	some     [16]segment.Extent

	uneven uint8 // random reads until fetchEven is tried again
	short  uint8 // random reads until fetchFront is tried again

	early undurable
}

// reach is how much a cursor fetches at once. It grows with each window that was used to its end.
type reach uint8

const (
	reachFrames reach = iota // around the one record that was asked for
	reachExtent
	reachWindow // extents that touch
	reachScan   // the same, and the next ones of a pack are decoded meanwhile
)

// aheadBytes is how far a scan has a pack decoded ahead of its window.
const aheadBytes = 2 * windowBytes

// Cursor returns a cursor that stands before record seq.
func (r *Records) Cursor(s *Stream, seq uint64) *Cursor {
	return &Cursor{r: r, s: s, next: seq, wanted: Wanted{End: math.MaxUint64}}
}

// Want announces which records will be read, so that only those are fetched ahead.
func (c *Cursor) Want(w Wanted) { c.wanted = w }

// Seq is the record that is wanted next.
func (c *Cursor) Seq() uint64 { return c.next }

// Seek makes seq the record that is wanted next.
func (c *Cursor) Seek(seq uint64) {
	c.empty()
	c.next, c.reach, c.packedTo = seq, reachFrames, 0
}

// empty forgets the contents of the window.
func (c *Cursor) empty() { c.last, c.inside, c.held, c.more, c.rest = 0, false, nil, nil, nil }

// Epoch returns the epoch of the life that accepted the record that Next returned last.
func (c *Cursor) Epoch() uint64 { return c.epoch }

// Release gives the window back. The last record is no longer valid.
func (c *Cursor) Release() {
	c.empty()
	c.pieces, c.large, c.batch, c.batchKey = nil, nil, segment.Batch{}, extentKey{}
	c.count(&c.counted.large, 0)
	c.count(&c.counted.batch, 0)
	c.walker.Release()
	c.scout.Release()
	c.window.giveBack()
	c.window = nil
}

// Holds reports whether Next would find the next record, or its damage, without
// a read.
func (c *Cursor) Holds() bool { return c.next <= c.last || len(c.more) > 0 && c.nextPiece() }

// HoldsMore reports whether the next record is in the same piece of the window as the previous one. Unlike Holds, it
// never moves to the next piece, so the previous record stays valid.
func (c *Cursor) HoldsMore() bool { return c.next <= c.last }

// Next returns the next record from the window. Holds must be true. A *DamageError names records that exist and cannot
// be read; the cursor then stands after them. After ErrRefill the window is empty, and the cursor has not moved. The
// record and its payload are valid until the cursor is used again.
func (c *Cursor) Next() (*segment.Record, error) {
	if c.held != nil {
		if !c.walker.Pick(c.held, c.next) {
			return nil, c.badRecord(c.walker.RecordErr())
		}
		c.next++
		return c.walker.RecordRef(), nil
	}
	if fr := c.walker.FrameRef(); !c.inside && fr.First+1 == c.next && fr.Ordinal == c.s.Ordinal &&
		c.walker.NextSuccessor() {
		c.next, c.epoch = c.next+1, fr.Epoch
		return c.walker.RecordRef(), nil
	}
	for {
		if !c.inside {
			if err := c.enter(); err != nil {
				return nil, err
			}
		}
		if c.walker.NextRecord() {
			c.next++
			c.inside = c.walker.More()
			return c.walker.RecordRef(), nil
		}
		if err := c.walker.RecordErr(); err != nil {
			return nil, c.badRecord(err)
		}
		c.inside = false
	}
}

// enter goes to the frame that holds the next record.
func (c *Cursor) enter() error {
	for c.walker.Next() {
		fr := c.walker.FrameRef()
		if fr.Ordinal != c.s.Ordinal || fr.Count == 0 || fr.First+uint64(fr.Count) <= c.next {
			continue
		}
		if fr.First > c.next {
			off, last := fr.Offset, fr.First-1
			c.walker.SeekTo(off)
			return c.damage(off, 0, last, "a frame is missing")
		}
		c.inside, c.epoch = true, fr.Epoch
		if c.next > fr.First {
			c.walker.SkipTo(c.next)
		}
		return nil
	}
	return c.hole()
}

// badRecord passes over a record that does not verify.
func (c *Cursor) badRecord(err error) error {
	var bad *segment.RecordError
	if !errors.As(err, &bad) {
		return err
	}
	return c.damage(bad.Offset, bad.Length, bad.Seq, "the record's checksum does not match")
}

// unneeded returns an error if the next record was trimmed, its stream was deleted, or the journal is closed. Files and
// packs are given up only after the Stream shows this. So a caller that misses a record calls unneeded after the failed
// lookup, and before it reports damage.
func (c *Cursor) unneeded() error {
	if first := c.s.First(); c.next < first {
		c.empty()
		return &TrimmedError{First: first}
	}
	if !c.s.tail.Ended() {
		return nil
	}
	c.empty()
	if c.r.cfg.Closed() {
		return ErrClosed
	}
	return ErrGone
}

// damage returns the error for records next..last and moves past them, unless they are no longer needed or a pack has
// them too. If the cursor reads a pack because a hot file is damaged, the error ends at c.packedTo. Later records are
// looked for in the hot file again.
func (c *Cursor) damage(off, length int64, last uint64, problem string) error {
	if err := c.unneeded(); err != nil {
		return err
	}
	if c.switchToPack(off, last, problem) {
		return ErrRefill
	}
	if c.next <= c.packedTo && c.packedTo < last {
		last = c.packedTo
		c.empty()
	}
	return c.damaged(c.file.name, c.file.where(off), length, last, c.file.explain(problem))
}

// damaged returns the error for records next..last, of which no copy is intact. It reports them and moves past them.
func (c *Cursor) damaged(file string, off, length int64, last uint64, problem string) error {
	err := &DamageError{File: file, Offset: off, Length: length, First: c.next, Last: last, Problem: problem}
	c.next = last + 1
	c.r.cfg.Damaged(Damage{File: file, Offset: off, Length: length, Ordinal: c.s.Ordinal, First: err.First, Last: last, Problem: problem})
	return err
}

// hole is called when no frame verifies where one should begin. The damage extends to the next frame that verifies, or
// to the end of the window. If the next record lies after the hole, hole returns nil and Next continues there: the bad
// bytes were a mark frame, or came before the target of a seek.
func (c *Cursor) hole() error {
	at, reason := c.walker.Offset(), "the data ends early"
	if err := c.walker.Err(); err != nil {
		var invalid *segment.InvalidError
		if !errors.As(err, &invalid) {
			return fmt.Errorf("%s at %d: %w", c.file.name, at, err)
		}
		reason = "not a frame: " + invalid.Reason
	}
	for c.walker.Resync() && c.walker.Next() {
		fr := c.walker.Frame()
		if fr.Ordinal != c.s.Ordinal || fr.Last() < c.next {
			continue
		}
		if c.walker.SeekTo(fr.Offset); fr.First <= c.next {
			return nil
		}
		return c.damage(at, fr.Offset-at, fr.First-1, reason)
	}
	return c.damage(at, c.walker.Offset()-at, c.last, reason)
}

// Fill reads the window that holds the next record, which must be durable. This is where a reader waits for the disk.
// The errors are *TrimmedError, *DamageError (the cursor then stands after the damage), ErrStale in a view, ErrGone,
// ErrClosed, a refusal of the account, or an error of the disk.
func (c *Cursor) Fill() error { return c.fillFrom(true) }

// FillLocal is Fill, but returns a *RemoteError if a request to another machine would be needed.
func (c *Cursor) FillLocal() error { return c.fillFrom(false) }

func (c *Cursor) fillFrom(remote bool) error {
	for {
		if err := c.fill(remote); !errors.Is(err, ErrRefill) {
			return err
		}
	}
}

func (c *Cursor) fill(remote bool) error {
	if c.last != 0 {
		c.reach = min(c.reach+1, reachScan)
	} else {
		c.reach = reachFrames
	}
	c.empty()
	c.refused = nil
	if err := c.unneeded(); err != nil {
		return err
	}
	r, ok := c.findRun()
	if !ok {
		return c.absent(r)
	}
	defer r.File.Release()
	if r.File.remote && !remote && r.First <= c.next {
		return &RemoteError{First: c.next, Last: r.Last}
	}
	c.file = r.File
	if r.First > c.next {
		return c.damage(0, 0, r.First-1, "no file holds these records")
	}
	c.unsealed.extents = r.Extents
	where := &c.unsealed
	if where.extents == nil {
		found, err := c.fromIndex(r.File)
		if err != nil && c.r.cfg.View {
			if stale := r.File.stale(err); stale != nil {
				return stale
			}
		}
		if errors.Is(err, ErrElsewhere) {
			return ErrRefill
		} else if errors.Is(err, segment.ErrDamaged) {
			return c.damage(0, 0, r.Last, err.Error())
		} else if err != nil && !errors.Is(err, ErrClosed) && c.switchToPack(0, r.Last, err.Error()) {
			return ErrRefill
		} else if err != nil {
			return err // not damage: bytes that cannot be read now may be intact
		}
		where = found
	}
	return c.load(&r, where)
}

// absent says why no run holds the next record.
func (c *Cursor) absent(r Run) error {
	if err := c.unneeded(); err != nil {
		return err
	}
	if r.File == nil {
		return c.damaged(c.r.cfg.Dir, 0, 0, max(c.next, c.s.Durable()), "no file holds these records")
	}
	return ErrStale
}

// fromIndex returns the extents of the stream in a sealed file.
func (c *Cursor) fromIndex(f *File) (*located, error) {
	if c.sealed == f.ID { // ids are never used again
		return c.where, nil
	}
	if f.State() == StateMissing {
		return nil, fmt.Errorf("the file is missing: %w", segment.ErrDamaged)
	}
	where, err := c.r.extentsOf(f, c.s.Ordinal)
	if err != nil {
		return nil, err
	}
	c.sealed, c.where = f.ID, where
	return where, nil
}

// adjacent returns how many extents follow e without a gap, and their length including e. The length is at most limit,
// unless e alone is longer.
func adjacent(extents []segment.Extent, e segment.Extent, limit int64) (more int, bytes int64) {
	for more < len(extents) && e.Join(extents[more], limit) {
		more++
	}
	return more, e.Len
}

// load reads the piece that begins at or before the next record, and further pieces if that pays off.
func (c *Cursor) load(r *Run, where *located) error {
	extents := where.extents
	if len(extents) == 0 {
		return c.damage(0, 0, r.Last, "nothing is left of these records")
	}
	i := locate(len(extents), c.next, r.First, r.Last, func(i int) uint64 { return extents[i].First })
	if i < 0 {
		return c.damage(0, 0, min(extents[0].First-1, r.Last), "the run index does not list these records")
	}
	e := extents[i]
	if r.File.body != nil {
		c.announce(r, extents, i)
	}
	last := r.Last
	if i+1 < len(extents) {
		last = extents[i+1].First - 1
	}
	if c.reach == reachFrames && c.fetchEven(r, e, last) || c.fetchBatch(r, e, last) {
		return nil
	}
	p, behind, narrowed := c.choose(r, where, i)
	if c.reach == reachFrames && c.fetchFront(r.File, p) {
		return nil
	}
	if left := r.File.Size() - p.off; left <= 0 {
		return c.damage(p.off, p.n, p.last, "the file is too short")
	} else if left < p.n { // the file was cut short, or the index is wrong; whole frames before the end can be read
		p.n, narrowed = left, true
	}
	more, total := c.gather(r, where, behind, p)
	b := c.memory(total)
	if c.refused != nil {
		return c.refused
	}
	got, err := r.File.ReadAt(b[:p.n], p.off)
	if err != nil && !errors.Is(err, io.EOF) {
		return c.readFailed(r, where, p, err)
	}
	more, rest := fetchAll(r.File, more, b[p.n:])
	if c.r.cfg.View && r.File.body == nil {
		if err := r.File.checkIdentity(); err != nil {
			return err
		}
	}
	if b = b[:p.n]; got < len(b) {
		return c.damage(p.off+int64(got), p.n-int64(got), p.last, "the file is too short")
	}
	c.more, c.rest = more, rest
	c.walker.ResetBytes(b, p.off, r.File.Nonce)
	c.last = p.last
	if c.reach == reachFrames && !narrowed {
		c.learn(r.File, e, b, where.table(i))
	}
	return nil
}

// choose returns the piece to fetch for the next record, which is in extent i of the run. The piece is a few frames (if
// their offsets are known), the extent, or the extent and those adjacent to it. behind is the first extent that is not
// in the piece.
func (c *Cursor) choose(r *Run, where *located, i int) (p piece, behind int, narrowed bool) {
	extents := where.extents
	e := extents[i]
	p = piece{e.Off, e.Len, e.First, r.Last}
	if i++; c.reach >= reachWindow {
		more, bytes := adjacent(extents[i:], e, windowBytes)
		if bytes > ExtentBytes && !c.hold(bytes) {
			more, bytes = adjacent(extents[i:], e, ExtentBytes)
		}
		i, p.n = i+more, bytes
	}
	if i < len(extents) {
		p.last = extents[i].First - 1
	}
	if c.reach == reachFrames {
		p, narrowed = c.narrow(r.File, e, p, where.table(i-1))
	}
	return p, i, narrowed
}

// stale is called when a view cannot read the file. It returns ErrStale if the file was recycled or removed.
func (f *File) stale(err error) error {
	switch {
	case f.body != nil && errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: %w", f.name, ErrStale)
	case f.body != nil, f.State() == StateMissing:
		return nil
	}
	return f.checkIdentity()
}

// checkIdentity reads the header again: a file that was recycled under a view
// has another nonce or is gone.
func (f *File) checkIdentity() error {
	b := make([]byte, segment.HeaderBytes)
	if _, err := f.ReadAt(b, 0); errors.Is(err, ErrClosed) {
		return err
	} else if err != nil {
		return fmt.Errorf("%s: %w", f.name, ErrStale)
	}
	h, err := segment.DecodeHeader(b)
	if err != nil && f.State() == StateSealed { // its footer has the nonce too
		_, _, footer, _ := segment.LastSegment(f, f.Size())
		h.Nonce = footer.Nonce
	}
	if h.Nonce != f.Nonce {
		return fmt.Errorf("%s: %w", f.name, ErrStale)
	}
	return nil
}
