package aofhttp

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/memory"
	"github.com/aof2/aof/internal/wire"
)

// call is one request on its way.
type call struct {
	h       *Handler
	w       http.ResponseWriter
	r       *http.Request
	began   time.Time
	asked   time.Time // when Options.Allow was asked last
	route   *route
	caller  Caller
	name    string // of the stream in the path
	seq     aof.Seq
	query   url.Values
	status  int   // of the answer, 0 as long as there is none
	timed   bool  // the client was given a time to take the answer in
	endless bool  // it lasts as long as the client wants, or as what was asked for takes
	failed  error // what the last line of an answer says that had begun well

	access.Ticket // its memory is given back when the request ends
	pacer         pacer
}

// prepare finds out what is asked for, by whom, and whether that one may.
func (c *call) prepare() (err error) {
	if err = c.find(); err != nil {
		return err
	}
	if c.route.open {
		return c.parseQuery()
	}
	if c.caller, err = c.admit(); err != nil {
		return err
	}
	return c.parseQuery()
}

// admit finds out who asks, and whether that one may have what the route gives.
func (c *call) admit() (caller Caller, err error) {
	caller, err = c.identify()
	if c.noteRefusal("", err); err != nil {
		return caller, err
	}
	of := c.name
	if c.route.right.ofStore() {
		of = ""
	}
	if c.route.each { // who asks gets what there is a right for
		return caller, nil
	}
	if c.route.right == Create && (caller.may(Append, of) == nil || caller.may(Read, of) == nil) { // who may find it: see create
		return caller, nil
	}
	return caller, caller.may(c.route.right, of)
}

// identify finds out who asks.
func (c *call) identify() (caller Caller, err error) {
	if c.isOwner() {
		return withoutReserved(owner), nil
	}
	if caller, err = c.h.o.Allow(c.r); err != nil {
		return caller, unknownCaller(err)
	}
	return withoutReserved(caller), nil
}

// isOwner reports whether the request came through the socket of the store.
func (c *call) isOwner() bool { return c.ctx().Value(ownerKey{}) != nil }

// may refuses what the caller has no right to. Whether there is such a stream is not said.
func (c *call) may(right Right, stream string) error { return c.caller.may(right, stream) }

func (caller *Caller) may(right Right, stream string) error {
	if caller.May != nil && caller.May(right, stream) {
		return nil
	}
	p := forbidden(right, stream)
	if aof.IsReservedStream(stream) {
		p.Detail += `; ` + wire.WhyReserved(stream) + `. All other access also requires the permission "admin"`
	} else if caller.Hint != nil {
		p.Detail += caller.Hint(right, stream)
	}
	return p
}

// stream is the stream that the path names.
func (c *call) stream() (*aof.Stream, error) { return c.h.store.Stream(c.counted(), c.name) }

// counted is the context to open streams and readers with: large records that these read count as the answer.
func (c *call) counted() context.Context { return memory.WithAccount(c.ctx(), &c.Answers) }

// label names the route in logs and metrics.
func (c *call) label() string {
	if c.route == nil {
		return "none"
	}
	return c.route.pattern
}

// head sends the status. The body follows.
func (c *call) head(status int, contentType string) {
	h := c.w.Header()
	if contentType != "" {
		h["Content-Type"] = []string{contentType}
	}
	h["X-Content-Type-Options"] = noSniff
	if _, set := h["Cache-Control"]; !set {
		h["Cache-Control"] = noStore
	}
	c.status = status
	if !c.timed && time.Since(c.began) > time.Second { // a server's WriteTimeout counts from the beginning of the request
		c.writeBy(time.Now().Add(quiet))
	}
	c.w.WriteHeader(status)
}

var (
	noSniff = []string{"nosniff"}
	noStore = []string{"no-store"}
)

const typeJSON = "application/json"

// answer sends v as JSON.
func (c *call) answer(status int, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if status == http.StatusOK {
		if len(b) > chunkBytes { // which the report of a change never is
			if err := c.Answers.Hold(int64(len(b))); err != nil {
				return err
			}
		}
		return c.sendPage(typeJSON, &text{buffer: buffer{data: append(b, '\n')}})
	}
	return c.send(status, typeJSON, append(b, '\n'))
}

// send sends a whole answer. Whether it arrives is the client's concern: what was asked for is done.
func (c *call) send(status int, contentType string, body []byte) error {
	c.w.Header()["Content-Length"] = []string{strconv.Itoa(len(body))}
	c.head(status, contentType)
	switch {
	case c.r.Method == http.MethodHead:
	case len(body) < 4<<10: // it does not wait for the client
		_, _ = c.w.Write(body)
	default:
		_, _ = delivery{c, chunkBytes}.Write(body)
	}
	return nil
}

// delivery writes to the client piece by piece, and gives it some time to take each: a large answer may take long, and a client that takes nothing
// may not.
type delivery struct {
	c     *call
	piece int
}

// Write implements io.Writer.
func (d delivery) Write(b []byte) (n int, err error) {
	for err == nil && n < len(b) {
		var wrote int
		d.c.pacer.moved(min(len(b)-n, d.piece))
		d.c.writeBy(time.Now().Add(quiet))
		wrote, err = d.c.w.Write(b[n:min(len(b), n+d.piece)])
		n += wrote
	}
	return n, err
}

// quiet is how long a client may take or send nothing before its request is given up.
const quiet = 30 * time.Second

// writeBy gives the client until then to take what is written next. A zero time is no limit.
func (c *call) writeBy(t time.Time) {
	c.timed = true
	_ = http.NewResponseController(c.w).SetWriteDeadline(t)
}

// readBy gives the client until then to send what is read next. A zero time is no limit.
func (c *call) readBy(t time.Time) { _ = http.NewResponseController(c.w).SetReadDeadline(t) }

// ctx ends when the client has gone.
func (c *call) ctx() context.Context { return c.r.Context() }
