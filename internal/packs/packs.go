// Package packs hides how a pack is read, wherever its bytes lie. A tier supplies the stored bytes of a copy, from a
// disk or a bucket. This package turns them into the pack's content. It checks the seek table against the catalog's
// decision, decodes each frame once for all readers, caches frames within a budget, and reports damage as exact ranges.
//
// The copies of a pack share its frames, and nothing else. A frame that verified is right for every copy, but damage to
// one copy says nothing about another.
//
// Concurrency: only Expect starts goroutines, which Clear waits for. No lock is held while a source or the codec is at
// work. All methods may be called at the same time. Readers of a frame that is being decoded wait for that, until their
// context ends.
package packs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"runtime"
	"sync"

	"github.com/aof2/aof/internal/seekable"
)

// ErrDamaged is wrapped by every DamageError. A Source returns it for bytes that do not exist.
var ErrDamaged = errors.New("packs: damaged")

// DamageError says which bytes of a copy of a pack are damaged, and which part of the pack's content is therefore
// unreadable from this copy. All the rest is readable.
type DamageError struct {
	Pack                 string // the copy's name: a file or an object
	StoredOff, StoredLen int64  // in the file
	Off, Len             int64  // in the uncompressed content; Len is 0 if only the file's metadata is damaged
	Err                  error
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("%s: %d bytes at %d are damaged, which hold %d bytes at %d: %v",
		e.Pack, e.StoredLen, e.StoredOff, e.Len, e.Off, e.Err)
}

// Unwrap makes it ErrDamaged.
func (e *DamageError) Unwrap() []error { return []error{ErrDamaged, e.Err} }

// Known is a pack that has been decided.
type Known struct {
	ID       uint64
	Size     int64  // of the file
	Raw      int64  // uncompressed
	Checksum uint64 // CRC64-NVME of the file
}

// Source supplies the stored bytes of one copy of a pack. Its errors name the copy. They are ErrDamaged if bytes do not
// exist; other errors are not damage.
type Source interface {
	// Size returns the length of the copy. If finding that out costs more than a read, Size returns the decided length,
	// and reading shows whether it is true.
	Size(ctx context.Context) (int64, error)
	// ReadStored fills b with the stored bytes at off.
	ReadStored(ctx context.Context, b []byte, off int64) error
	// ReadFrame fills b with a frame as it is stored. The same caller is going to want all frames up to the one with
	// index last.
	ReadFrame(ctx context.Context, b []byte, t *seekable.Table, f seekable.Frame, last int) error
	// Suspect notes that the bytes supplied for this range did not verify. It returns true if reading them again may give
	// other bytes.
	Suspect(off, length int64) bool
}

const keptScratch = 1 << 20 // larger buffers are not pooled

// Cache holds the decoded frames and seek tables of all packs. Tiers share one.
type Cache struct {
	decoder *seekable.Decoder
	frames  *frames
	tables  tables
	scratch sync.Pool // of *[]byte: frames as they are stored
}

// NewCache makes a cache of so many bytes for frames and for seek tables.
func NewCache(frameBytes, tableBytes int64) (*Cache, error) {
	d, err := seekable.NewDecoder()
	if err != nil {
		return nil, err
	}
	c := &Cache{decoder: d, frames: newFrames(frameBytes)}
	c.tables.limit = tableBytes
	return c, nil
}

// Clear lets go of all frames, once those that are being decoded ahead are complete. Reads that are at work go on.
func (c *Cache) Clear() { c.frames.clear() }

func (c *Cache) take(n int64) *[]byte {
	b, _ := c.scratch.Get().(*[]byte)
	if b == nil {
		b = new([]byte)
	}
	if int64(cap(*b)) < n {
		*b = make([]byte, n)
	}
	*b = (*b)[:n]
	return b
}

func (c *Cache) give(b *[]byte) {
	if cap(*b) <= keptScratch {
		c.scratch.Put(b)
	}
}

// Copy is one copy of a pack.
type Copy struct {
	cache  *Cache
	name   string
	known  Known
	source Source
	tail   int64
}

// Copy describes a copy, whose end is read tail bytes at a time when its seek table is looked for.
func (c *Cache) Copy(name string, k Known, s Source, tail int64) *Copy {
	return &Copy{cache: c, name: name, known: k, source: s, tail: tail}
}

func (p *Copy) key(f seekable.Frame) frameKey {
	return frameKey{p.known.ID, p.known.Checksum, f}
}

// Forget lets go of the copy's seek table.
func (p *Copy) Forget() { p.cache.tables.forget(p) }

// ForgetPack lets go of the copy's seek table and of the pack's frames, when no copy is read any more.
func (p *Copy) ForgetPack() {
	p.cache.frames.forget(p.known)
	p.Forget()
}

// ReadAt reads the pack's content, as if it were a file of the pack's raw size. Frames that b covers are decoded
// straight into b. Other frames are decoded whole, once, and cached. If a frame is damaged, the error is a
// *DamageError, and the n bytes before it are right.
func (p *Copy) ReadAt(ctx context.Context, b []byte, off int64) (n int, err error) {
	return p.ReadFrom(ctx, p.source, b, off)
}

// ReadFrom is ReadAt with the frames supplied by s instead of the copy's source. s may know more about the reader.
func (p *Copy) ReadFrom(ctx context.Context, s Source, b []byte, off int64) (n int, err error) {
	if off < 0 {
		return 0, fmt.Errorf("%s: read at %d: %w", p.name, off, fs.ErrInvalid)
	}
	table, err := p.Table(ctx)
	last := -1
	for err == nil && n < len(b) {
		f, ok := table.Find(off + int64(n))
		if !ok {
			err = io.EOF
			break
		}
		if last < 0 {
			last = lastFrame(table, f, off+int64(len(b)))
		}
		from := off + int64(n) - f.Off
		part := b[n : n+int(min(f.Len-from, int64(len(b)-n)))]
		if err = p.read(ctx, s, part, table, f, from, len(b)-n, last); err == nil {
			n += len(part)
		}
	}
	return n, err
}

// lastFrame is the index of the frame that a read, which begins in f, ends in.
func lastFrame(t *seekable.Table, f seekable.Frame, end int64) int {
	if end <= f.End() {
		return f.Index
	}
	if l, ok := t.Find(end - 1); ok {
		return l.Index
	}
	return t.Len() - 1
}

// read fills part with the bytes at offset from of one frame. It may write past part, up to room bytes from part's
// start.
func (p *Copy) read(ctx context.Context, s Source, part []byte, t *seekable.Table, f seekable.Frame, from int64, room, last int) error {
	if int64(len(part)) == f.Len {
		if there, err := p.cache.frames.copyOf(ctx, p.key(f), part, last); there || err != nil {
			return err
		}
		return p.decode(ctx, s, part[:len(part):room], t, f, last)
	}
	e, err := p.cache.frames.get(ctx, p, f, from, from+int64(len(part)), last, func(dst []byte) error { return p.decode(ctx, s, dst, t, f, last) })
	if err != nil {
		return err
	}
	copy(part, e.data[from:])
	p.cache.frames.release(e)
	return nil
}

// decode reads a frame from the source and decodes it into dst. It yields first. Otherwise a scan that never blocks
// would keep other goroutines, above all appends, from a processor for ten milliseconds at a time.
func (p *Copy) decode(ctx context.Context, s Source, dst []byte, t *seekable.Table, f seekable.Frame, last int) error {
	runtime.Gosched()
	stored := p.cache.take(f.StoredLen)
	defer p.cache.give(stored)
	return p.frame(ctx, s, dst, *stored, t, f, last)
}

// frame reads a frame into stored and decodes it into dst. If the source may give other bytes the next time, the frame
// counts as damaged only after both the frame and the seek table were read twice.
func (p *Copy) frame(ctx context.Context, s Source, dst, stored []byte, t *seekable.Table, f seekable.Frame, last int) error {
	for again := false; ; again = true {
		if err := s.ReadFrame(ctx, stored, t, f, last); err != nil {
			return p.judge(f, err)
		}
		err := p.cache.decoder.Decode(dst, stored, f)
		if err == nil || !s.Suspect(f.StoredOff, f.StoredLen) {
			return p.judge(f, err)
		}
		if again {
			return p.judge(f, p.decodeAnew(ctx, dst, stored, t, f, err))
		}
	}
}

// decodeAnew reads the seek table again, and decodes the frame if its entry differs from that in t. Otherwise it
// returns err. The table has checksums of frames but none of its own, so a bit of it that flipped in transit is noticed
// here.
func (p *Copy) decodeAnew(ctx context.Context, dst, stored []byte, t *seekable.Table, f seekable.Frame, err error) error {
	p.source.Suspect(p.known.Size-t.Stored(), t.Stored())
	fresh, failed := p.readTable(ctx)
	switch {
	case failed != nil && !lost(failed):
		return failed // it is unknown whether the frame is damaged
	case failed != nil || fresh.Len() != t.Len():
		return err
	}
	g := fresh.Frame(f.Index)
	if g == f || g.Len != f.Len || g.StoredLen != f.StoredLen {
		return err
	}
	if err = p.cache.decoder.Decode(dst, stored, g); err == nil {
		p.Forget()
		p.cache.tables.put(p, fresh)
	}
	return err
}

// judge turns an error that means damage into a *DamageError for the frame. Other errors stay as they are.
func (p *Copy) judge(f seekable.Frame, err error) error {
	if lost(err) {
		return &DamageError{p.name, f.StoredOff, f.StoredLen, f.Off, f.Len, err}
	}
	return err
}

// damaged returns the error for damage that makes the whole copy unreadable.
func (p *Copy) damaged(off, length int64, err error) error {
	return &DamageError{p.name, off, length, 0, p.known.Raw, err}
}

// WrongSize returns the error for a copy whose size differs from the decided one.
func (p *Copy) WrongSize(size int64) error {
	short, long := min(size, p.known.Size), max(size, p.known.Size)
	return p.damaged(short, long-short, fmt.Errorf("the file has %d bytes, not %d", size, p.known.Size))
}

// KnownTable is the seek table if it is in memory, else nil.
func (p *Copy) KnownTable() *seekable.Table { return p.cache.tables.get(p) }

// Table is the seek table, from memory or from the source.
func (p *Copy) Table(ctx context.Context) (*seekable.Table, error) {
	if t := p.cache.tables.get(p); t != nil {
		return t, nil
	}
	t, err := p.readTable(ctx)
	if err == nil {
		p.cache.tables.put(p, t)
	}
	return t, err
}

// readTable reads the seek table and checks it against the pack's known sizes.
func (p *Copy) readTable(ctx context.Context) (*seekable.Table, error) {
	size, err := p.source.Size(ctx)
	if err != nil {
		return nil, err
	}
	if size != p.known.Size {
		return nil, p.WrongSize(size)
	}
	t, err := p.tableOf(ctx, size)
	if lost(err) && p.source.Suspect(0, size) {
		t, err = p.tableOf(ctx, size)
	}
	var known *DamageError
	switch {
	case err == nil:
		return t, nil
	case errors.As(err, &known):
		return nil, known
	case lost(err):
		return nil, p.damaged(0, size, err)
	}
	return nil, err
}

func (p *Copy) tableOf(ctx context.Context, size int64) (*seekable.Table, error) {
	t, err := seekable.ReadTable(storedReader{ctx, p.source}, size, p.tail)
	if err == nil && t.Size() != p.known.Raw {
		err = fmt.Errorf("the table speaks of %d bytes, not %d: %w", t.Size(), p.known.Raw, seekable.ErrDamaged)
	}
	return t, err
}

// lost reports whether an error means damaged bytes.
func lost(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, seekable.ErrDamaged) || errors.Is(err, seekable.ErrNotSeekable)
}

// storedReader is a source as a file, for one call: that is why it holds a context.
type storedReader struct {
	ctx    context.Context
	source Source
}

func (r storedReader) ReadAt(b []byte, off int64) (int, error) {
	if err := r.source.ReadStored(r.ctx, b, off); err != nil {
		return 0, err
	}
	return len(b), nil
}
