package read

import "github.com/aof2/aof/internal/segment"

// A frame that is larger than an extent holds a large batch. Who wants one of its records fetches that alone, and who reads on in one
// that is larger than a window fetches a window at a time. Where the records lie is read first, once: 16 bytes of each, of which 4 are
// kept as a rule.

// batchBytes is what each record takes while that is read.
const batchBytes = segment.RecordHeaderBytes + 8

// batchOf returns what is known of the records of an extent that is one large frame, nil if it is not, or does not verify. What was
// found out for a single record is kept, because the next one that is wanted may lie in any frame. For who reads in order, nothing is.
func (c *Cursor) batchOf(f *File, e segment.Extent, last uint64) *segment.Batch {
	single := c.reach == reachFrames
	key := place{f.ID, e.Off}
	if b, ok := c.r.batches.get(key); ok {
		return b
	}
	b := &c.batch
	if single {
		b = new(segment.Batch)
	} else if c.batchAt == key {
		return b
	}
	c.batchAt = place{}
	if bytes := int64(last-e.First+1) * batchBytes; bytes > max(windowBytes, c.counted.batch) && !c.count(&c.counted.batch, bytes) {
		return nil
	}
	if !c.scout.OpenBatch(b, f, f.Nonce, e.Off, e.Len, int(last-e.First)+1) || b.First != e.First {
		return nil
	}
	if !single {
		c.batchAt = key
		return b
	}
	c.scout.Release()
	c.r.batches.put(key, b, b.Bytes())
	return b
}

// part fetches records of an extent that is one large frame, from the next one on: as much as the cursor reaches. It is false if the
// extent is not, or if that does not go well: then it is read as a whole, which also tells what is wrong.
func (c *Cursor) part(r *Run, e segment.Extent, last uint64) bool {
	if r.File.remote || e.Len <= ExtentBytes || c.reach != reachFrames && e.Len <= windowBytes {
		return false
	}
	b := c.batchOf(r.File, e, last)
	if b == nil {
		return false
	}
	last = c.next
	switch c.reach {
	case reachExtent:
		last = b.Within(c.next, ExtentBytes)
	case reachWindow:
		last = b.Within(c.next, windowBytes)
	}
	off, n := b.Span(c.next, last)
	bytes := c.memory(int64(n))
	if c.refused != nil {
		return false
	}
	if got, err := r.File.ReadAt(bytes, off); err != nil && got < n || c.r.cfg.View && r.File.body == nil && r.File.checkIdentity() != nil {
		return false
	}
	c.walker.ResetBytes(bytes, off, r.File.Nonce)
	c.held, c.last, c.epoch = b, last, b.Epoch
	return true
}
