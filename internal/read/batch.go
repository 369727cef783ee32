package read

import "github.com/aof2/aof/internal/segment"

// A frame that is larger than an extent holds a large batch. A reader that wants one of its records fetches only that
// record. If the frame is larger than a window, a sequential reader fetches a window at a time. The record headers are
// read first, once: 16 bytes for each record, of which 8 usually stay in memory.

// batchBytes is the memory that each record takes while the record headers are read.
const batchBytes = segment.RecordHeaderBytes + 8

// batchOf returns the record table of an extent that is one large frame. It returns nil if the extent is not, or does
// not verify. After a random read the table is cached, because the next read may hit any frame. The table of a
// sequential read stays only in the cursor.
func (c *Cursor) batchOf(f *File, e segment.Extent, last uint64) *segment.Batch {
	single := c.reach == reachFrames
	key := extentKey{f.ID, e.Off}
	if b, ok := c.r.batches.get(key); ok {
		return b
	}
	b := &c.batch
	if single {
		b = new(segment.Batch)
	} else if c.batchKey == key {
		return b
	}
	c.batchKey = extentKey{}
	if bytes := int64(last-e.First+1) * batchBytes; bytes > max(windowBytes, c.counted.batch) && !c.count(&c.counted.batch, bytes) {
		return nil
	}
	if !c.scout.OpenBatch(b, f, f.Nonce, e.Off, e.Len, int(last-e.First)+1) || b.First != e.First {
		return nil
	}
	if !single {
		c.batchKey = key
		return b
	}
	c.scout.Release()
	c.r.batches.put(key, b, b.Bytes())
	return b
}

// fetchBatch fetches records from an extent that is one large frame: from the next record on, as far as the cursor's
// reach. It returns false if the extent is not such a frame, or if the read fails. Then the caller reads the whole
// extent, which also reports the error.
func (c *Cursor) fetchBatch(r *Run, e segment.Extent, last uint64) bool {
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
	case reachWindow, reachScan:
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
