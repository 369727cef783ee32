package cold

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// Pack is one pack. It is read under a lease.
type Pack struct {
	// ID is the number of the pack.
	ID uint64

	*packs.Leases // the object stays until all leases are released
	tier          *Tier
	key           string
	known         Known
	copy          *packs.Copy
	whole         *Part

	readAt atomic.Pointer[time.Time] // when the bucket last supplied a frame; nil after a failed read
	quiet  atomic.Int64              // running reads whose fetches are not counted
	stored stored                    // under the mutex of the tier's spans
}

func newPack(t *Tier, k Known) *Pack {
	p := &Pack{ID: k.ID, tier: t, key: Key(k.Claim, k.ID), known: k, Leases: packs.NewLeases()}
	guess := seekable.TableBytes(k.Raw/guessFrameBytes + 1)
	p.whole = p.Part(0, k.Raw, false, nil)
	p.copy = t.cache.Copy(p.key, k.Known, source{p.whole}, guess)
	return p
}

// Quietly keeps fetches of the pack from being reported to Config.Fetched, until end is called.
func (p *Pack) Quietly() (end func()) {
	p.quiet.Add(1)
	return func() { p.quiet.Add(-1) }
}

// verifiedFor is how long a read shows that the bucket has an object.
const verifiedFor = time.Hour

// Verified reports whether frames of a pack's object were read recently, all of them matched their checksums, and no
// read has failed since. Sound only says that no damage is known.
func (t *Tier) Verified(id uint64) bool {
	p, err := t.Pack(id)
	if err != nil || !t.Sound(id) || t.Health().Down {
		return false
	}
	at := p.readAt.Load()
	return at != nil && time.Since(*at) < verifiedFor
}

// Name is the key of the pack's object.
func (p *Pack) Name() string { return p.key }

// Size is the length of the pack's content, which ReadAt reads.
func (p *Pack) Size() int64 { return p.known.Raw }

// ReadAt is ReadContext without a deadline.
func (p *Pack) ReadAt(b []byte, off int64) (n int, err error) {
	return p.ReadContext(context.Background(), b, off)
}

// ReadContext reads the pack's content as if it were a file of Size bytes. The caller has a lease. ReadContext waits
// for the bucket until ctx ends. If a frame is damaged, the error is a *packs.DamageError, and the n bytes before it
// are right. If the object is missing, the error is ErrMissing. If the bucket cannot be asked or is missing itself, the
// error is ErrUnavailable.
func (p *Pack) ReadContext(ctx context.Context, b []byte, off int64) (n int, err error) {
	return p.whole.readContext(ctx, b, off)
}

// Part is the range of a pack that a reader is going to read. Nothing beyond it is fetched for that reader, except the
// part that it reads next.
type Part struct {
	*Pack
	off, len int64
	all      bool         // all of it will be read, up to until
	until    atomic.Int64 // the offset in the pack where the reader stops, 0 if not known
	next     func() *Part
	once     sync.Once
	found    *Part
}

// Part returns length bytes of the pack's content from off on. all says that they will certainly be read, up to the
// offset given to Until. They are then fetched from the first read on. next returns the part that a sequential reader
// reads after this one. next may be nil or return nil. It is called at most once, when the reader nears the end, and
// must not ask the bucket.
func (p *Pack) Part(off, length int64, all bool, next func() *Part) *Part {
	return &Part{Pack: p, off: off, len: length, all: all, next: next}
}

// Until says that the reader is going to stop at about this offset in the pack. Nothing beyond the offset is fetched,
// unless the reader goes on after all.
func (p *Part) Until(off int64) { p.until.Store(off) }

// ReadAt is Pack.ReadAt: off is an offset in the pack.
func (p *Part) ReadAt(b []byte, off int64) (n int, err error) {
	return p.readContext(context.Background(), b, off)
}

func (p *Part) readContext(ctx context.Context, b []byte, off int64) (n int, err error) {
	if p.tier.isClosed() {
		return 0, ErrClosed
	}
	n, err = p.copy.ReadFrom(ctx, source{p}, b, off)
	err = p.tier.missing(ctx, err)
	switch {
	case p.tier.isClosed():
		return 0, ErrClosed
	case p.Over(): // read without a lease
		return 0, fmt.Errorf("%s: %w", p.key, ErrUnknown)
	case lost(err):
		p.tier.doubts.Set(p.ID, true)
		if p.tier.damaged != nil {
			p.tier.damaged()
		}
	}
	return n, err
}

// behind is the index after the part's last frame.
func (p *Part) behind(t *seekable.Table) int {
	if f, ok := t.Find(p.off + p.len - 1); ok {
		return f.Index + 1
	}
	return t.Len()
}

// goal is the index after the last frame to fetch for a reader of the frames below index before. That frame is the one
// in which the reader has said it stops, unless it has passed it. Otherwise it is the part's last.
func (p *Part) goal(t *seekable.Table, before int) int {
	if until := p.until.Load(); until > 0 {
		if f, ok := t.Find(until - 1); ok && f.Index+1 >= before {
			return f.Index + 1
		}
	}
	return p.behind(t)
}

// follows is the part that is read next, nil when that is not known.
func (p *Part) follows() *Part {
	p.once.Do(func() {
		if p.next != nil {
			p.found = p.next()
		}
	})
	return p.found
}

// source supplies the bytes of a pack's object.
type source struct{ *Part }

// Size is the size that was decided: asking the bucket would cost a request.
func (s source) Size(context.Context) (int64, error) { return s.known.Size, nil }

func (s source) ReadStored(ctx context.Context, b []byte, off int64) error {
	size, err := s.tier.spans.readEnd(ctx, s.Pack, b, off)
	if err != nil && ctx.Err() == nil {
		s.readAt.Store(nil)
	}
	if err == nil && size != s.known.Size {
		return s.copy.WrongSize(size)
	}
	return err
}

func (s source) ReadFrame(ctx context.Context, b []byte, t *seekable.Table, f seekable.Frame, last int) error {
	err := s.tier.spans.readFrame(ctx, s.Part, b, t, f, last)
	if now := time.Now(); err == nil {
		s.readAt.Store(&now)
	} else if ctx.Err() == nil {
		s.readAt.Store(nil)
	}
	return err
}

// Suspect drops the range from memory and returns true: a bit may have flipped in transit.
func (s source) Suspect(off, length int64) bool {
	s.tier.spans.drop(s.Pack, off, off+length)
	return true
}
