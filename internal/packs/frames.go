package packs

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/seekable"
)

// frames caches decoded frames within a budget of bytes. Concurrent readers of a frame share one decoding, whichever
// copies of its pack they read.
//
// A scan does not push out frames that are read often. A new frame is fresh. Fresh frames have an eighth of the budget,
// first in, first out, plus the size of those decoded ahead, which would otherwise leave before they are read.
// A frame is kept, in the rest of the budget, if it is read again while fresh, or decoded again soon after its removal.
// A read that begins where the frame's last read ended continues a scan, and does not count as reading again. Kept
// frames that were not read since their last check are removed first.
type frames struct {
	limit int64
	mu    struct {
		sync.Mutex
		entries map[frameKey]*entry
		fresh   []*entry // oldest first
		kept    []*entry
		bytes   int64           // of fresh and kept
		young   int64           // of fresh
		early   int64           // bytes of unread frames that were, or are being, decoded ahead
		filling map[*entry]bool // that are being decoded ahead, also if they were dropped meanwhile
		reads   uint64
		went    map[frameKey]uint64
		order   []frameKey // keys of went, oldest first; some may no longer be in went
		turn    uint64
	}
}

// frameKey identifies a frame by all that a copy claims about it. So a frame decoded from a copy with a damaged seek
// table, or from another pack altogether, does not serve other copies.
type frameKey struct {
	pack, sum uint64 // the pack's number and the checksum of its file
	frame     seekable.Frame
}

// entry is a frame that is cached, or is being decoded.
type entry struct {
	key  frameKey
	by   *Copy // the copy that it is decoded from
	data []byte
	done chan struct{} // closed when data or err is set
	err  error
	quit bool // other readers retry after err: the decoder's context ended, or it decoded ahead

	// Under the cache's mutex:
	pins   int   // readers at work
	end    int64 // where in the frame the last read ended
	reread bool
	keep   bool // the frame is or will be in kept
	queued bool
	gone   bool           // no longer in the cache; readers may still be at work
	early  func(last int) // if decoded ahead: called at the first read, and nil afterwards
	since  uint64         // the value of reads when decoding ahead began
}

const (
	freshShare  = 8   // of the budget, one part for fresh frames
	largeShare  = 8   // a frame larger than such a part of the budget is not kept at all
	earlyShare  = 4   // of the budget, one part for what was decoded ahead and is not read yet
	idleReads   = 256 // after so many other reads, an unread frame that was decoded ahead may be removed
	bufferSteps = 16 << 10
)

func newFrames(limit int64) *frames {
	c := &frames{limit: limit}
	c.mu.entries, c.mu.went, c.mu.filling = map[frameKey]*entry{}, map[frameKey]uint64{}, map[*entry]bool{}
	return c
}

// get returns the frame, and calls load to decode it if it is not cached. The caller reads the bytes [from, to) of it,
// will continue up to frame last, and must call release. An error is always the caller's own: never that of another
// copy, of another reader's context, or of decoding ahead.
func (c *frames) get(ctx context.Context, by *Copy, f seekable.Frame, from, to int64, last int, load func(dst []byte) error) (*entry, error) {
	for {
		c.mu.Lock()
		e, buf, found := c.lookLocked(by, f, from, to)
		tell := c.readLocked(e)
		c.mu.Unlock()
		if tell != nil {
			tell(last)
		}
		if !found {
			c.fill(e, f, buf, load)
			e.quit = e.err != nil && ctx.Err() != nil
			c.loaded(e)
		}
		select {
		case <-e.done:
		default:
			select {
			case <-e.done:
			case <-ctx.Done():
				c.release(e)
				return nil, ctxerr.Error(ctx)
			}
		}
		if e.err == nil {
			return e, nil
		}
		c.release(e)
		if !found || e.by == by && !e.quit {
			return nil, e.err
		}
	}
}

// fill makes load decode a new entry.
func (c *frames) fill(e *entry, f seekable.Frame, buf []byte, load func(dst []byte) error) {
	if room := seekable.Room(f); cap(buf) < room {
		buf = make([]byte, 0, (room+bufferSteps-1)/bufferSteps*bufferSteps)
	}
	e.data = buf[:f.Len]
	e.err = load(e.data)
}

// ahead adds an entry for a frame that a reader will need, and returns the function that has load decode it, which must
// be called. If the frame is cached, that function is nil. ok is false if there is no room until some frames that were
// decoded ahead have been read. The frame's first reader calls taken with the last frame that it will read. Errors are
// not reported: the reader then decodes the frame itself.
func (c *frames) ahead(by *Copy, f seekable.Frame, taken func(last int)) (fill func(load func([]byte) error), ok bool) {
	size := int64(seekable.Room(f))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.entries[by.key(f)] != nil {
		return nil, true
	}
	if c.mu.early+size > c.limit/earlyShare {
		c.dropWhereLocked(func(e *entry) bool { return e.early != nil && c.mu.reads-e.since > idleReads })
	}
	if f.Len > c.limit/largeShare || c.mu.early+size > c.limit/earlyShare {
		return nil, false
	}
	e := &entry{key: by.key(f), by: by, done: make(chan struct{}), early: taken, since: c.mu.reads}
	c.mu.entries[e.key], c.mu.filling[e] = e, true
	c.mu.early += size
	buf := c.roomLocked(size)
	return func(load func([]byte) error) {
		c.fill(e, f, buf, load)
		e.quit = true
		c.loaded(e)
	}, true
}

// readLocked notes that an entry is read. If this is the first read after decoding ahead, it returns the callback.
func (c *frames) readLocked(e *entry) (tell func(last int)) {
	if tell = e.early; tell != nil {
		e.early = nil
		c.mu.early -= int64(seekable.Room(e.key.frame))
	}
	return tell
}

// lookLocked returns the frame's entry. If none is found, it makes one, and may return memory to reuse for it.
func (c *frames) lookLocked(by *Copy, f seekable.Frame, from, to int64) (e *entry, buf []byte, found bool) {
	k := by.key(f)
	c.mu.reads++
	if e = c.mu.entries[k]; e != nil {
		e.pins++
		e.reread = e.reread || e.early == nil && from != e.end
		e.end = to
		return e, nil, true
	}
	e = &entry{key: k, by: by, done: make(chan struct{}), pins: 1, end: to}
	c.mu.entries[k] = e
	if f.Len > c.limit/largeShare {
		return e, nil, false // too large to cache: decoded only for its present readers
	}
	if _, e.keep = c.mu.went[k]; e.keep {
		delete(c.mu.went, k)
	}
	return e, c.roomLocked(int64(seekable.Room(f))), false
}

// loaded adds a decoded entry to the cache, unless it failed or is too large.
func (c *frames) loaded(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.filling, e)
	close(e.done)
	size := int64(cap(e.data))
	switch {
	case e.gone:
	case e.err != nil || int64(len(e.data)) > c.limit/largeShare:
		c.dropLocked(e)
	default:
		c.roomLocked(size)
		e.queued = true
		c.mu.bytes += size
		if e.keep {
			c.mu.kept = append(c.mu.kept, e)
		} else {
			c.mu.young += size
			c.mu.fresh = append(c.mu.fresh, e)
		}
	}
}

// roomLocked removes frames until size bytes fit. It returns the memory of a removed frame if that can be reused.
func (c *frames) roomLocked(size int64) (buf []byte) {
	for c.mu.bytes+size > c.limit && len(c.mu.fresh)+len(c.mu.kept) > 0 {
		var e *entry
		if len(c.mu.kept) == 0 || c.mu.young+size > c.limit/freshShare+c.mu.early && len(c.mu.fresh) > 0 {
			e = c.mu.fresh[0]
			c.mu.fresh = c.mu.fresh[1:]
			c.mu.young -= int64(cap(e.data))
			if e.reread {
				e.reread, e.keep = false, true
				c.mu.kept = append(c.mu.kept, e)
				continue
			}
			c.rememberLocked(e.key)
		} else {
			e = c.mu.kept[0]
			c.mu.kept = c.mu.kept[1:]
			if e.reread {
				e.reread = false
				c.mu.kept = append(c.mu.kept, e)
				continue
			}
		}
		c.mu.bytes -= int64(cap(e.data))
		e.queued = false
		c.dropLocked(e)
		if have := int64(cap(e.data)); e.pins == 0 && have >= size && have <= 2*size {
			buf = e.data[:0]
		}
	}
	return buf
}

// rememberLocked notes that a fresh frame was removed without being read again. It remembers only as many keys as the
// cache has frames. With more, frames that are scanned twice would count as read often.
func (c *frames) rememberLocked(k frameKey) {
	c.mu.turn++
	c.mu.went[k] = c.mu.turn
	c.mu.order = append(c.mu.order, k)
	for len(c.mu.order) > len(c.mu.entries) {
		delete(c.mu.went, c.mu.order[0])
		c.mu.order = c.mu.order[1:]
	}
}

// dropLocked takes an entry out of the map. Its present readers continue.
func (c *frames) dropLocked(e *entry) {
	e.gone = true
	c.readLocked(e)
	if c.mu.entries[e.key] == e {
		delete(c.mu.entries, e.key)
	}
}

// release ends a read that get began.
func (c *frames) release(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.pins--
}

// copyOf copies a whole frame to dst if it is cached, or is being decoded ahead. The caller will continue up to frame
// last. Scans read this way, so it does not count as reading the frame again.
func (c *frames) copyOf(ctx context.Context, k frameKey, dst []byte, last int) (bool, error) {
	c.mu.Lock()
	c.mu.reads++
	e := c.mu.entries[k]
	if e == nil || !e.queued && e.early == nil {
		c.mu.Unlock()
		return false, nil
	}
	e.pins++
	tell := c.readLocked(e)
	c.mu.Unlock()
	if tell != nil {
		tell(last)
	}
	defer c.release(e)
	select {
	case <-e.done:
	case <-ctx.Done():
		return false, ctxerr.Error(ctx)
	}
	if e.err != nil {
		return false, nil
	}
	copy(dst, e.data)
	return true, nil
}

// forget drops the frames of a pack.
func (c *frames) forget(k Known) {
	c.drop(func(e *entry) bool { return e.key.pack == k.ID && e.key.sum == k.Checksum })
}

// clear drops all frames, and waits for those that are being decoded ahead.
func (c *frames) clear() {
	c.mu.Lock()
	c.dropWhereLocked(func(*entry) bool { return true })
	filling := slices.Collect(maps.Keys(c.mu.filling))
	c.mu.Unlock()
	for _, e := range filling {
		<-e.done
	}
}

func (c *frames) drop(which func(e *entry) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropWhereLocked(which)
}

// dropWhereLocked drops the entries that which selects. It may ask twice about an entry, and expects the same answer.
func (c *frames) dropWhereLocked(which func(e *entry) bool) {
	filter := func(queue []*entry) []*entry {
		left := queue[:0]
		for _, e := range queue {
			if !which(e) {
				left = append(left, e)
				continue
			}
			c.mu.bytes -= int64(cap(e.data))
			if !e.keep {
				c.mu.young -= int64(cap(e.data))
			}
			e.queued = false
		}
		clear(queue[len(left):])
		return left
	}
	c.mu.fresh, c.mu.kept = filter(c.mu.fresh), filter(c.mu.kept)
	for _, e := range c.mu.entries {
		if which(e) {
			c.dropLocked(e)
		}
	}
}
