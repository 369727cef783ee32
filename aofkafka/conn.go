package aofkafka

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/table"
)

const (
	loginWait = 10 * time.Second // until a client has authenticated
	idleWait  = 10 * time.Minute // between two requests, as in Kafka
	quiet     = 30 * time.Second // for each piece of a request or a response
	piece     = 1 << 20
	inFlight  = 64 // requests of one connection
)

// conn is a client's connection. One goroutine reads requests and begins them, in order. Another waits for their
// results and writes the responses in the same order, so a Produce is accepted while the one before waits for its sync.
type conn struct {
	s     *Server
	net   net.Conn
	gone  context.Context // ends when no further request will be read
	queue chan *request

	// Of the reading goroutine:
	in      *bufio.Reader
	login   login
	refused map[partitionName]table.Batch // see noteBatch

	// Of the writing goroutine:
	remote     remoteReaders
	fetchFirst int // the partition with which the next fetch begins, so that none starves
}

// buffers holds the memory of large requests and responses for reuse, as *[]byte.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

func putBuffer(b *[]byte) {
	if cap(*b) <= 4*piece {
		buffers.Put(b)
	}
}

func serveConn(s *Server, nc net.Conn) {
	s.stats.connections.Add(1)
	defer s.stats.connections.Add(-1)
	defer func() { _ = nc.Close() }() // all responses have been written, or cannot be
	gone, leave := context.WithCancel(s.ending)
	c := &conn{s: s, net: nc, gone: gone, queue: make(chan *request, inFlight), in: bufio.NewReader(nc)}
	c.login = newLogin(s, nc.RemoteAddr())
	defer context.AfterFunc(gone, func() { _ = nc.SetReadDeadline(time.Now()) })() // it fails only once nc is closed
	defer context.AfterFunc(s.dead, func() { _ = nc.Close() })()
	var writing sync.WaitGroup
	writing.Go(func() {
		defer c.remote.close()
		var err error
		for r := range c.queue {
			if err = r.finish(err); err != nil {
				leave()
			}
		}
		c.report(err)
	})
	var err error
	for err == nil {
		err = c.next()
	}
	if gone.Err() == nil {
		c.report(err)
	}
	leave()
	close(c.queue)
	writing.Wait()
}

// errHangUp closes a connection without a warning.
var errHangUp = errors.New("the connection is not needed any more")

// report logs why the connection ends, unless that is nothing unusual.
func (c *conn) report(err error) {
	usual := []error{nil, errHangUp, io.EOF, io.ErrClosedPipe, net.ErrClosed, syscall.ECONNRESET, syscall.EPIPE}
	if !slices.ContainsFunc(usual, func(e error) bool { return errors.Is(err, e) }) {
		words := strings.Fields(err.Error()) // the first two tell causes apart, so that one does not suppress another
		c.s.host.Warn(fmt.Sprint("kafka", words[:min(len(words), 2)]), "a Kafka connection was closed",
			slog.String("from", c.net.RemoteAddr().String()), slog.String("error", err.Error()))
	}
}

// readBy sets the deadline for the next read.
func (c *conn) readBy(t time.Time) error {
	if err := c.net.SetReadDeadline(t); err != nil {
		return err
	}
	return c.gone.Err() // the deadline that its end has set may just have been replaced
}

// next reads a request and begins it. An error ends the connection after the responses that are queued.
func (c *conn) next() error {
	deadline := c.login.until
	if deadline.IsZero() {
		deadline = time.Now().Add(idleWait)
	}
	if err := c.readBy(deadline); err != nil {
		return err
	}
	if c.login.bare {
		return c.bareLogin()
	}
	head, err := c.in.Peek(8)
	if errors.Is(err, os.ErrDeadlineExceeded) && len(head) == 0 {
		return errHangUp
	} else if err != nil {
		return err
	}
	size, key, version := int(int32(binary.BigEndian.Uint32(head))), head[4:6], int16(binary.BigEndian.Uint16(head[6:]))
	a := apis[int16(binary.BigEndian.Uint16(key))]
	switch {
	case size < 8 || size > maxProduce:
		return fmt.Errorf("the request begins with %q, which is not a Kafka request of at most %d MiB; the client may be "+
			"using HTTP or TLS", head[:4], maxProduce>>20)
	case a == nil || !a.supports(version) && a.key != kmsg.ApiVersions:
		name := kmsg.NameForKey(int16(binary.BigEndian.Uint16(key)))
		return fmt.Errorf("aof does not support version %d of the request %s (key %x)", version, name, key)
	case size > a.maxBytes:
		return fmt.Errorf("the %s request has %d bytes, and the limit is %d", a.key.Name(), size, a.maxBytes)
	}
	r := &request{s: c.s, c: c, api: a, version: version}
	if err = r.begin(size); err != nil || r.response == nil {
		r.end(err)
		return err
	}
	hangUp := r.hangUp
	if c.queue <- r; hangUp {
		return errHangUp
	}
	return nil
}

// readBody reads a request of that size into buf. It takes memory as the bytes arrive, so that a wrong length keeps out
// no other request. A large request first waits for others to end, or many could each get a part of the budget.
func (c *conn) readBody(r *request, size int, buf *[]byte) error {
	_, _ = c.in.Discard(4) // these bytes are buffered
	if size > 2*piece {
		r.await(&r.body, func() bool { return r.ticket.Bodies.HasRoomForBody(int64(size)) })
	}
	for b, held := (*buf)[:0], 0; len(b) < size; *buf = b {
		if len(b) == held {
			more := min(size-held, max(held, freeBytes))
			if err := r.reserve(&r.body, more); err != nil {
				return err
			}
			if held += more; cap(b) < held {
				b = append(make([]byte, 0, held), b...)
			}
		}
		end := min(held, len(b)+piece)
		if end-len(b) > c.in.Buffered() && !r.api.open { // open requests stay within the time to authenticate
			if err := c.readBy(time.Now().Add(quiet)); err != nil {
				return err
			}
		}
		if _, err := io.ReadFull(c.in, b[len(b):end]); err != nil {
			return err
		}
		b = b[:end]
	}
	return r.reserve(&r.body, size*(r.api.weight-1))
}

// respond writes the response to a request.
func (c *conn) respond(r *request) error {
	buf := buffers.Get().(*[]byte)
	defer putBuffer(buf)
	b := kbin.AppendInt32(append((*buf)[:0], 0, 0, 0, 0), r.correlation)
	if r.response.IsFlexible() && r.api.key != kmsg.ApiVersions { // which clients read before they know the version
		b = append(b, 0) // no tagged fields
	}
	b = r.response.AppendTo(b)
	*buf = b
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return c.write(b)
}

func (c *conn) write(b []byte) (err error) {
	for n := 0; len(b) > 0 && err == nil; b = b[n:] {
		if err = c.net.SetWriteDeadline(time.Now().Add(quiet)); err == nil {
			n, err = c.net.Write(b[:min(len(b), piece)])
		}
	}
	return err
}
