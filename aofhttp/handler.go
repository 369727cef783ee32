// Package aofhttp serves a store over HTTP: records are appended with POST and read with GET, page by page or as they come.
// A Handler is an http.Handler for any program that has a store open; the command `aof serve` is one such program.
//
//	tokens, err := tokenfile.Open(filepath.Join(dir, tokenfile.Name), nil) // what `aof token create` made
//	h, err := aofhttp.New(store, aofhttp.Options{Allow: tokens.Allow})
//	mux.Handle("/aof/", http.StripPrefix("/aof", h))
//	server.RegisterOnShutdown(h.Drain)
//
// The example has all of a program that does this.
//
// docs/reference/http.md has the routes. The package hides how names of streams travel in paths, how a body becomes records, and how
// memory, slow clients and the end of the server are dealt with.
package aofhttp

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/sent"
)

// Defaults of Options.
const (
	DefaultMaxMemory = 256 << 20 // or a quarter of what the process may take, if that is less
	DefaultMaxLive   = 5000
)

// Options configure a Handler. Only Allow is required.
type Options struct {
	// Allow says who sent a request, and what that may do. Tokens.Allow asks for a token; Everybody lets anybody do anything.
	// Its error refuses the request, with 401 unless it is a *Problem.
	//
	// It is asked again every few seconds about an answer that lasts, such as that of a follower, which ends when it refuses. So it should
	// be quick, and must not read the body.
	Allow func(*http.Request) (Caller, error)
	// MaxBody is the size in bytes of the largest body of an append, after decompression. 0 means the store's largest batch, or an
	// eighth of what the process may take if that is less.
	MaxBody int64
	// MaxMemory limits the bytes of all bodies and answers that are held at the same time. Beyond it, requests are answered with 503.
	// Answers get half of it at most: clients that take them slowly leave room for appends. One Caller, known by its name, gets half of what there
	// is for each. 0 means DefaultMaxMemory.
	MaxMemory int64
	// MaxLive limits the requests that follow a stream or wait for its next record. 0 means DefaultMaxLive. Each may need a connection: so there are
	// fewer if the process may have few files open (`ulimit -n`), about a third of them, or little memory. Where more want to follow, those
	// of package aofclient and of browsers take turns, and get some records late: see "Limits" in docs/reference/http.md. Others are refused.
	MaxLive int
	// Command runs a command line of aof on the store, and returns the exit code: aofcmd.Command does. It refuses what Command.Caller may not
	// do. nil runs none. Its context ends with ErrInterrupted as its cause; with a *Problem, if the caller may not do any more what it
	// does; or because nobody waits for it any more.
	Command func(context.Context, *Command) (code int)
	// Metrics answers GET /metrics for callers with that right; nil answers 404.
	Metrics http.Handler
	// Certificate returns the one that clients see, and what those say who refuse it, nil if none does. What is wrong with it is shown with what is
	// wrong with the store: it keeps clients out, and they cannot say so here. nil, or a nil certificate, is none.
	Certificate func() (_ *x509.Certificate, refused error)
	// History has the numbers of the last hour for GET /v1/history; nil answers 404.
	History *History
	// Origins are the web pages, such as https://app.example, whose scripts may use the handler from a browser.
	Origins []string
	// Logger receives requests that failed because of the server, who changed more than records, and with slog.LevelDebug every request. nil
	// logs nothing.
	Logger *slog.Logger
}

// Handler serves one store. Any number of goroutines may use it.
type Handler struct {
	store    *aof.Store
	o        Options
	memory   *allowance
	seats    seats
	waits    seats           // of the requests that wait for the bucket
	fewFiles bool            // and so fewer places than Options.MaxLive
	paired   bool            // the store has a lease
	sees     atomic.Bool     // as a follower, it has read the bucket
	ending   context.Context // ends with Drain
	drain    func()
	logs     thrift
	counts   counts
	audits   atomic.Uint64
	events   *events
	streamed *events // that tell of streams
	life     string  // a word that no other Handler has
	census   census
	sent     *sent.Server
	senders  atomic.Pointer[sent.Health] // the last result of checkSenders
	watch    *watch
	refused  *refused
	dir      atomic.Pointer[string] // of the store, once ServeLocal has named it
	began    time.Time
	api      func() object // its description, which has the routes, and is one
}

// New returns a Handler for a store that stays open as long as it is used. Closing the store is left to its owner.
func New(store *aof.Store, o Options) (*Handler, error) {
	if store == nil {
		return nil, errors.New("aofhttp: there is no store")
	}
	if o.Allow == nil {
		return nil, errors.New("aofhttp: Options.Allow says who may do what, and is missing; aofhttp.Everybody lets anybody do anything")
	}
	if o.MaxMemory == 0 {
		o.MaxMemory = min(DefaultMaxMemory, memoryLimit()/4)
	}
	if o.MaxBody == 0 {
		o.MaxBody = min(store.Options().MaxBatch, memoryLimit()/8) // the store needs memory for a batch too
	}
	if o.MaxLive == 0 {
		o.MaxLive = DefaultMaxLive
	}
	wanted := o.MaxLive
	o.MaxLive = min(wanted, conns.Followers(), max(1, fitting())) // or their connections would leave no files for the store, or no memory
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.Origins = slices.Clone(o.Origins)
	for i, origin := range o.Origins {
		if err := checkOrigin(origin); err != nil {
			return nil, err
		}
		o.Origins[i] = strings.ToLower(origin) // as browsers send it
	}
	memory := &allowance{whole: o.MaxMemory, alone: max(o.MaxMemory, memoryLimit()/4), requests: mostRequests(o.MaxLive), shares: map[string]*share{}}
	h := &Handler{store: store, o: o, memory: memory, api: describeAPI, life: rand.Text(), began: time.Now(), refused: newRefused(), fewFiles: o.MaxLive < wanted}
	h.paired, h.sent = store.Options().Lease > 0, sent.NewServer(store)
	if o.History != nil {
		h.watch, h.events, h.streamed = o.History.watch, o.History.events, o.History.streams
	} else {
		h.events, h.streamed = eventsOf(store, nil)
		h.watch, _ = watchOf(store) // for as long as the store is open
	}
	h.ending, h.drain = context.WithCancel(context.Background())
	if o.Command != nil {
		h.o.Command = h.auditedCommand(o.Command)
	}
	return h, nil
}

// Drain ends all requests that follow a stream or wait for its next record, each behind a whole record, and refuses new ones:
// their clients go on elsewhere from their cursors. Other requests are served, and each ends its connection. Without it,
// http.Server.Shutdown waits for followers for ever: use http.Server.RegisterOnShutdown. Waits for the bucket end too.
func (h *Handler) Drain() { h.drain() }

// Draining reports whether Drain was called.
func (h *Handler) Draining() bool { return h.ending.Err() != nil }

// ServeHTTP answers one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	now := time.Now()
	c := &call{h: h, w: w, r: r, began: now, asked: now}
	if r.Body == http.NoBody && r.ProtoMajor == 1 {
		c.readBy(time.Time{}) // what has no body is read; or a server's ReadTimeout would end the answer
	}
	if h.Draining() {
		w.Header().Set("Connection", "close") // or a client would send another request while the server closes the connection
	}
	if h.crosses(c) {
		return
	}
	err := c.prepare()
	if err == nil {
		err = checkTurn(c)
	}
	if err == nil {
		err = afterTurn(c, c.shared())
	}
	if c.noteWrite(err); err != nil {
		c.refuse(err)
	}
	if c.route != nil && c.route.talks {
		c.endBothWays()
	}
	h.counts.add(c)
	if h.o.Logger.Enabled(r.Context(), slog.LevelDebug) {
		h.o.Logger.LogAttrs(r.Context(), slog.LevelDebug, "request", slog.String("method", r.Method), slog.String("route", c.label()),
			slog.Int("status", c.status), slog.String("caller", c.caller.Name), slog.Duration("took", time.Since(c.began)))
	}
}
