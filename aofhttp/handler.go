// Package aofhttp serves a store over HTTP: clients append records with POST and read them with GET, in pages or live.
// A Handler is an http.Handler for any program that has a store open; `aof serve` is one such program.
//
//	tokens, err := tokenfile.Open(filepath.Join(dir, tokenfile.Name), nil) // what `aof token create` made
//	h, err := aofhttp.New(store, aofhttp.Options{Allow: tokens.Allow})
//	mux.Handle("/aof/", http.StripPrefix("/aof", h))
//	server.RegisterOnShutdown(h.Drain)
//
// The package example is a complete program.
//
// docs/reference/http.md lists the routes. The package hides how stream names are encoded in paths, how a body becomes
// records, and how memory limits, slow clients and shutdown are handled.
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
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/sent"
)

// Defaults of Options.
const (
	DefaultMaxMemory = 256 << 20 // or a quarter of the process's memory limit, if that is less
	DefaultMaxLive   = 5000
)

// Options configure a Handler. Only Allow is required.
type Options struct {
	// Allow authenticates a request and returns the caller's permissions. Tokens.Allow requires a token; Everybody allows
	// everything. An error refuses the request, with status 401 unless it is a *Problem.
	//
	// Allow is called again every few seconds during a long response, such as a live read, and an error ends that
	// response. It should therefore be fast, and must not read the body.
	Allow func(*http.Request) (Caller, error)
	// MaxBody is the maximum size of an append's body in bytes, after decompression. 0 means the store's maximum batch
	// size, or an eighth of the process's memory limit if that is less.
	MaxBody int64
	// MaxMemory limits the bytes of all request and response bodies held at once; further requests get status 503.
	// Responses may use at most half, so that slow readers cannot block appends. One Caller, identified by name, may use
	// half of each allowance. 0 means DefaultMaxMemory.
	MaxMemory int64
	// MaxLive limits concurrent live reads and long polls. 0 means DefaultMaxLive. The limit is lowered to about a third
	// of the open file limit (`ulimit -n`), and if memory is short. Beyond it, aofclient and browser readers share the
	// slots and get some records late, and other clients are refused: see docs/reference/http.md.
	MaxLive int
	// Command runs an aof command line on the store and returns the exit code; aofcmd.Command provides one, and nil
	// disables commands. It must enforce the permissions of Command.Caller. Its context ends when the user interrupts it
	// (the cause is ErrInterrupted), the caller loses a permission (the cause is a *Problem), or the client disconnects.
	Command func(context.Context, *Command) (code int)
	// Metrics serves GET /metrics to callers with the metrics permission. If it is nil, the route returns 404.
	Metrics http.Handler
	// Certificate, if set, returns the server's TLS certificate (or nil), and the error reported by clients that reject
	// it, if any. The health checks use it to report problems that keep clients from connecting.
	Certificate func() (_ *x509.Certificate, refused error)
	// History supplies the last hour's statistics for GET /v1/history. If it is nil, the route returns 404.
	History *History
	// NoRequestNumbers refuses the numbers with which aofclient makes its requests safe to retry. The client then
	// reports a lost response as an error. The first numbered request upgrades the store's format.
	NoRequestNumbers bool
	// Origins lists the origins, such as https://app.example, that may use the handler from a browser (CORS).
	Origins []string
	// Logger, if set, receives server errors, audit lines and, at slog.LevelDebug, every request.
	Logger *slog.Logger
}

// Handler serves one store. It is safe for concurrent use.
type Handler struct {
	store     *aof.Store
	o         Options
	memory    *access.Budget
	seats     seats
	waits     seats           // of the requests that wait for the bucket
	fewFiles  bool            // and so fewer places than Options.MaxLive
	paired    bool            // the store has a lease
	sees      atomic.Bool     // as a follower, it has read the bucket
	ending    context.Context // ends with Drain
	drain     func()
	logs      thrift
	counts    counts
	audits    atomic.Uint64
	events    *events
	streamed  *events // that tell of streams
	life      string  // a word that no other Handler has
	census    census
	sent      *sent.Server
	senders   atomic.Pointer[sent.Health]       // the last result of checkSenders
	consumers atomic.Pointer[checkup.Consumers] // the last result of checkConsumers
	kafka     atomic.Pointer[checkup.Kafka]     // the last failure of a Kafka request
	watch     *watch
	refused   *refused
	dir       atomic.Pointer[string] // of the store, once ServeLocal has named it
	began     time.Time
	api       func() object // its description, which has the routes, and is one
}

// New returns a Handler for a store. The caller must keep the store open while the Handler is in use, and close it.
func New(store *aof.Store, o Options) (*Handler, error) {
	if store == nil {
		return nil, errors.New("aofhttp: the store is nil")
	}
	if o.Allow == nil {
		return nil, errors.New("aofhttp: Options.Allow is required; use aofhttp.Everybody to allow every request")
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
	memory := access.NewBudget(o.MaxMemory, max(o.MaxMemory, memoryLimit()/4), mostRequests(o.MaxLive))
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

// Drain ends all live reads, long polls and waits for the bucket, and refuses new ones. Readers stop after a complete
// record and can resume elsewhere from their cursors. Other requests are still served, and close their connections.
// Register Drain with http.Server.RegisterOnShutdown, or Shutdown waits for live readers indefinitely.
func (h *Handler) Drain() { h.drain() }

// Draining reports whether Drain was called.
func (h *Handler) Draining() bool { return h.ending.Err() != nil }

// ServeHTTP implements http.Handler.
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
