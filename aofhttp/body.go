package aofhttp

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

const (
	zstdWindow = 8 << 20  // the largest that decoders have to support, by RFC 8878
	gzipReader = 64 << 10 // what one takes
)

// body reads the whole body. Memory is taken for what has arrived, and not for what a header promises,
// except by awaitMemory.
func (c *call) body() (*buffer, error) {
	limit := c.h.o.MaxBody
	if c.r.ContentLength > limit {
		return nil, c.tooLong()
	}
	b := &buffer{in: &c.Bodies}
	c.awaitMemory(b)
	from, done, err := c.decoded()
	if err != nil {
		return nil, err
	}
	defer done()
	if err = c.fill(b, from, limit); err == nil {
		c.readBy(time.Time{}) // or the connection would count as broken while the records become durable
		err = c.due()         // it may have taken days
	}
	if err != nil {
		b.keep()
		return nil, err
	}
	return b, nil
}

// awaitMemory waits, for roomWait at most, while other bodies of the caller fill its share. A request that has waited
// takes the first MiB of its body at once, or all requests behind it would see the same memory as free.
func (c *call) awaitMemory(b *buffer) {
	length := c.r.ContentLength
	if taken, _ := c.Bodies.State(); length <= 0 || taken > 0 || c.Bodies.HasRoomForBody(length) {
		return
	}
	ctx, done := context.WithTimeout(c.ctx(), roomWait)
	defer done()
	_ = c.Bodies.WaitUntil(ctx, func() bool { // after the time, the body is refused if it does not fit
		return c.Bodies.HasRoomForBody(length) && b.grow(int(min(length+1, 1<<20))) == nil
	})
}

func (c *call) fill(b *buffer, from io.Reader, limit int64) error {
	most, known := limit+1, from == io.Reader(c.r.Body) && c.r.ContentLength >= 0 // the last byte is for the end to be seen
	if known {
		most = c.r.ContentLength + 1
	}
	for {
		if has := int64(len(b.data)); len(b.data) == cap(b.data) {
			size := min(max(2*has, 1<<20), has+8<<20)
			if has == 0 {
				size = 32 << 10
			}
			if known && most <= 2*size { // which spares a copy
				size = most
			}
			if err := b.grow(int(min(size, most))); err != nil {
				return err
			}
		}
		c.readBy(time.Now().Add(quiet))
		n, err := from.Read(b.data[len(b.data):cap(b.data)])
		b.data = b.data[:len(b.data)+n]
		switch {
		case int64(len(b.data)) > limit:
			return c.tooLong()
		case errors.Is(err, io.EOF):
			c.pacer.moved(inputWeight * len(b.data))
			return nil
		case err != nil:
			return c.cutOff(err)
		}
	}
}

func (c *call) tooLong() error {
	return limited(c.h.o.MaxBody, "the body exceeds %d bytes after decompression: split the request", c.h.o.MaxBody)
}

// cutOff says what ended a body before its end.
func (c *call) cutOff(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return problem("slow", "the request body stalled for %s; nothing was appended", quiet)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return problem("invalid", "the body is truncated; nothing was appended")
	}
	return problem("invalid", "the body cannot be read, and nothing was appended: %v", err)
}

// decoded is the body without its compression. done ends what that takes.
func (c *call) decoded() (from io.Reader, done func(), err error) {
	nothing := func() {}
	header := c.r.Header["Content-Encoding"]
	if len(header) == 0 {
		return c.r.Body, nothing, nil
	}
	switch coding := strings.ToLower(strings.TrimSpace(strings.Join(header, ","))); coding {
	case "", "identity":
		return c.r.Body, nothing, nil
	case "gzip", "x-gzip":
		if err := c.Bodies.Hold(gzipReader); err != nil {
			return nil, nil, err
		}
		c.readBy(time.Now().Add(quiet)) // its header is read here
		z, err := gzip.NewReader(c.r.Body)
		if err != nil {
			return nil, nil, c.cutOff(err)
		}
		return z, nothing, nil
	case "zstd":
		if err := c.Bodies.Hold(zstdWindow); err != nil {
			return nil, nil, err
		}
		z, err := zstd.NewReader(c.r.Body, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(zstdWindow))
		if err != nil {
			return nil, nil, c.cutOff(err)
		}
		return z, func() { z.Close(); c.Bodies.Give(zstdWindow) }, nil
	default:
		c.w.Header().Set("Accept-Encoding", "gzip, zstd")
		return nil, nil, problem("media-type", "unsupported Content-Encoding %.40q: use gzip, zstd or no compression", coding)
	}
}
