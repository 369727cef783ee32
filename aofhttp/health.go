package aofhttp

import (
	"cmp"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/aof2/aof/internal/human"
)

// alive answers as long as the process does. It looks at neither disk nor bucket: a restart mends neither.
func (c *call) alive() error { return c.send(http.StatusOK, typeText, []byte("alive\n")) }

// metrics answers with what Options.Metrics knows.
func (c *call) metrics() error {
	if c.h.o.Metrics == nil {
		return problem("no-route", "this program does not serve metrics here")
	}
	c.status = http.StatusOK
	c.h.o.Metrics.ServeHTTP(c.w, c.r)
	return nil
}

const typeText = "text/plain; charset=utf-8"

// ready says whether requests should be sent here; with for=append, whether appends should.
func (c *call) ready() error {
	if c.h.Draining() {
		return problem("closing", "the server is shutting down")
	}
	switch what := c.query.Get("for"); what {
	case "", "read":
		if err := c.h.checkReady(); err != nil {
			return err
		}
	case "append":
		if err := cmp.Or(notLeader(c.h.turn()), c.h.store.Writable(), c.h.superseded()); err != nil {
			return err
		}
	default:
		return problem("invalid", "the for parameter must be read or append, not %.40q", what)
	}
	return c.send(http.StatusOK, typeText, []byte("ready\n"))
}

// Starting serves requests while a store is being opened, and Stopping while it is being closed. Both pass the liveness
// check, and respond to every other request with a retryable error.
var (
	Starting http.Handler = away{"starting", "the store is being opened"}
	Stopping http.Handler = away{"closing", "the server is shutting down"}
)

type away struct{ kind, why string }

func (a away) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c := &call{h: &Handler{o: Options{Logger: slog.New(slog.DiscardHandler)}}, w: w, r: r, began: time.Now()}
	if r.URL.Path == "/livez" {
		_ = c.alive()
		return
	}
	if c.find() != nil { // the route says how its requests are refused
		w.Header().Del("Allow")
	}
	c.refuse(problem(a.kind, "%s", a.why))
}

func parseMoment(s string, now time.Time) (time.Time, error) {
	if ago, ok := human.ParseAge(s); ok {
		return now.Add(-ago), nil
	}
	if t, ok := human.ParseDate(s, time.UTC); ok {
		return t, nil
	}
	return time.Time{}, errors.New("no time")
}
