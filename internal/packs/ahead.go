package packs

import (
	"context"
	"runtime"

	"github.com/aof2/aof/internal/seekable"
)

// This file decodes frames before a scan needs them. Their memory is a fixed share of the cache: see earlyShare.

// Ahead decodes a frame from its stored bytes, for a reader that will need it. It returns false if there is no room
// until some frames that were decoded ahead have been read. The frame's first reader does not ask the source; it calls
// taken with the last frame that it will read. If the bytes do not verify, the reader fetches and decodes the frame
// itself.
func (p *Copy) Ahead(f seekable.Frame, stored []byte, taken func(last int)) bool {
	fill, ok := p.cache.frames.ahead(p, f, taken)
	if fill != nil {
		fill(func(dst []byte) error { return p.cache.decoder.Decode(dst, stored, f) })
	}
	return ok
}

// Expect has other processors decode the frames of a range that the caller will read next, as far as there is room. It
// reads the source in the calling goroutine, so the source must be a local one. Errors are left to the reader.
func (p *Copy) Expect(off, length int64) {
	t := p.KnownTable()
	if t == nil || runtime.GOMAXPROCS(0) == 1 {
		return
	}
	c := p.cache
	for f, found := t.Find(off); found && f.Off < off+length; f, found = t.Find(f.End()) {
		fill, ok := c.frames.ahead(p, f, func(int) {})
		if !ok {
			return
		} else if fill == nil {
			continue
		}
		stored := c.take(f.StoredLen)
		if err := p.source.ReadFrame(context.Background(), *stored, t, f, f.Index); err != nil {
			c.give(stored)
			fill(func([]byte) error { return err }) // not in a goroutine, which could outlast a closed source
			return
		}
		go fill(func(dst []byte) error {
			defer c.give(stored)
			return c.decoder.Decode(dst, *stored, f)
		})
	}
}
