package aofkafka

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/access"
)

// requestWait is how long a request waits for the store, unless it names a time.
const requestWait = 30 * time.Second

// request is one request, from its first byte to its response.
type request struct {
	s           *Server
	c           *conn
	api         *api
	version     int16
	correlation int32
	clientID    string
	began       time.Time

	caller    aofhttp.Caller
	login     login
	notLeader error           // set if this machine did not lead when the request arrived
	term      context.Context // ends when it stops leading
	ctx       context.Context // also ends when the request has taken too long
	cancel    context.CancelFunc

	ticket       access.Ticket // unused by open APIs
	body, answer account

	response kmsg.Response // nil if the client expects none
	later    func()        // completes the response, in the writing goroutine; may be nil
	lent     *[]byte       // from buffers, while the response refers to it; may be nil
	hangUp   bool          // the connection ends after the response
	fatal    error         // the connection ends without a response
	failure  *kerr.Error   // the first one in the response
}

// begin reads the request and carries it out, except for its waits.
func (r *request) begin(size int) (err error) {
	r.began = time.Now()
	if !r.api.open {
		if r.caller, err = r.c.login.identify(); err != nil {
			return err
		}
		if err := r.s.host.Budget.Enter(&r.ticket, r.caller.Name, 1, true, overLimit); err != nil {
			return r.noteFailure(err)
		}
		r.body.holding, r.answer.holding, r.login = &r.ticket.Bodies, &r.ticket.Answers, r.c.login
	}
	buf := new([]byte)
	if r.api.key == kmsg.Produce { // the store copies the records, and nothing else refers to the buffer
		buf = buffers.Get().(*[]byte)
		defer putBuffer(buf)
	}
	if err := r.c.readBody(r, size, buf); err != nil {
		return err
	}
	header := kbin.Reader{Src: (*buf)[4:]}
	r.correlation = header.Int32()
	r.clientID = *cmp.Or(header.NullableString(), new(""))
	if r.term = *r.s.term.Load(); r.term.Err() != nil || !r.s.leads() {
		r.term, r.notLeader = r.s.dead, errNotLeader
	}
	if r.api.key != kmsg.Produce { // which names its own time; a timer is a noticeable part of its cost
		r.within(requestWait)
	}
	if err := r.api.serve(r, &header); err != nil {
		return fmt.Errorf("the %s request is malformed: %w", r.api.key.Name(), err)
	}
	return r.fatal
}

// leads checks the lease by the clock, because the machine may have been paused.
func (s *Server) leads() bool {
	t := s.store.Turn()
	return t.Leads && !t.Lapsed
}

// within limits the request's waits for the store, from now on.
func (r *request) within(d time.Duration) {
	if r.cancel != nil {
		r.cancel()
	}
	r.ctx, r.cancel = context.WithTimeout(r.term, d)
}

// finish completes and writes the response, unless the connection has failed before.
func (r *request) finish(before error) (err error) {
	if r.later != nil {
		r.later()
	}
	if err = cmp.Or(before, r.fatal); err == nil {
		err = r.c.respond(r)
	}
	r.end(err)
	return err
}

// end counts the request, and releases what it holds.
func (r *request) end(err error) {
	if r.cancel != nil {
		r.cancel()
	}
	if r.body.holding != nil {
		r.ticket.Leave()
	}
	if r.lent != nil {
		putBuffer(r.lent)
	}
	result := "NONE"
	if r.failure != nil {
		result = r.failure.Message
	} else if err != nil {
		result = "CONNECTION_CLOSED"
	}
	r.s.stats.add(r.api, result, r.began)
	if log := r.s.host.Logger; log.Enabled(r.s.dead, slog.LevelDebug) {
		log.Debug("kafka request", "request", r.api.key.Name(), "version", r.version, "result", result,
			"caller", r.caller.Name, "took", time.Since(r.began))
	}
}

// may reports whether the caller has a permission.
func (r *request) may(right aofhttp.Right, name string) bool {
	return r.caller.May != nil && r.caller.May(right, name)
}

// need returns the refusal for a permission that the caller lacks, or nil.
func (r *request) need(right aofhttp.Right, name string) (err error) {
	if !r.may(right, name) {
		code, kind, hint := kerr.TopicAuthorizationFailed, "topic", ""
		if right == aofhttp.Consume {
			code, kind = kerr.GroupAuthorizationFailed, "group"
		}
		if r.caller.Hint != nil {
			hint = r.caller.Hint(right, name)
		}
		err = refusef(code, "this requires the permission %q for %s %q%s", right, kind, name, hint)
	}
	if right == aofhttp.Append {
		r.s.host.Admitted(r.login.attempt(r.caller.Name, name), err)
	}
	return err
}

// audit makes a change and logs it, as the HTTP API does: beforehand too, unless it only creates something.
func (r *request) audit(kind, name, settings string, do func() error) error {
	who := []slog.Attr{
		slog.String("kafka", r.api.key.Name()), slog.String("caller", r.caller.Name),
		slog.String("from", r.c.net.RemoteAddr().String()), slog.String(kind, name),
	}
	if settings != "" {
		who = append(who, slog.String("settings", fmt.Sprintf("%.500s", settings)))
	}
	creates := r.api.key == kmsg.CreateTopics || r.api.key == kmsg.Metadata
	return r.s.host.Audit(r.ctx, who, !creates, func() (string, error) {
		if err := do(); err != nil {
			code, _ := r.classify(err)
			return code.Message, err
		}
		return "done", nil
	})
}
