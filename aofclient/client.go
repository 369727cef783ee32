// Package aofclient is a client for `aof serve`, and for every program that serves a store with package aofhttp. It has the shape of package
// aof: the same calls with the same options, records, cursors and errors.
//
//	client, err := aofclient.New("https://logs.example", &aofclient.Options{Token: secret})
//	orders := client.Stream("orders")
//	seq, err := orders.Append(ctx, []byte("first")) // durable when it returns
//	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) { ... }
//
// # When the connection fails
//
// Calls try again what had no effect and passes by itself: a server that is being restarted, or has too much to do. They do so until their
// context ends; a [Reader] goes on behind the last record that it returned. Where more readers follow than the server lets follow at once
// (max_followers), they take turns, and get some records a few seconds late, or by up to half a minute where all streams are busy.
//
// An append whose answer was lost may have been carried out or not. It is not sent again, because its records could be there twice. The error
// is a [*LostError], which matches [aof.ErrUnsettled], as those of package aof do after which records must not be appended again. With
// [Options.SoleWriter] such appends are sent again, and are there once. The appends after it wait until the server answers: a proxy in front of
// one that is being restarted leaves only those in doubt that were on their way.
//
// # A pair
//
// With the addresses of both machines, the client finds the leader, and the next one after a takeover. Calls wait
// meanwhile, and readers go on at the other machine. While requests are under way, the client asks each machine about
// once a second whether it leads. So a machine that hangs holds them until the other one has taken over, and at most
// three seconds longer. An append that was on its way then has lost its answer.
//
// A read returns every record that was acknowledged with [aof.AckBucket] before it began, or fails: the machine first
// confirms with the bucket that it is current. See [Options.StaleReads]. If the addresses belong to different stores,
// calls fail with [aof.ErrInvalid]; a client that is already using one of the stores stays with it.
//
// A takeover may take back records that the bucket did not have. With [Options.SoleWriter] and [aof.AckBucket], an
// append is there once if it returns no error, also across a takeover. See docs/server/failover.md.
//
// # What differs from package aof
//
//   - What has to ask the server takes a context, such as [Reader.Seek] and [Stream.Begin].
//   - A seq of 0 does not say that nothing was appended. The error says so: see [aof.ErrUnsettled] and [aof.Retryable].
//   - A [Stream] is a name. After its stream was deleted, it stands for the next one of that name. Cursors tell the two apart.
//   - There is no TryAppend and no WaitDurable: goroutines append at the same time, and their records travel together.
package aofclient

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// DefaultFirstWait is used where Options.FirstWait is zero.
const DefaultFirstWait = 30 * time.Second

// Options configure a Client. The zero value reaches a server that asks for no token.
type Options struct {
	// Token is the secret that `aof token create` printed. It is sent with every request, without spaces and line breaks around it.
	Token string
	// TokenFunc returns the token for a request, for tokens that change. It replaces Token. Its error is that of the call.
	TokenFunc func(context.Context) (string, error)
	// HTTP sends the requests; nil means a client of the package's own, which uses the proxy that the environment names. It must not have a
	// Timeout, which would cut off whoever follows a stream. Redirects are never followed: they are errors that name where they lead.
	HTTP *http.Client
	// FirstWait is how long a call whose context has no deadline waits for a server that has never answered this Client: it may be about to
	// start, or the address may be wrong. 0 means DefaultFirstWait; a negative time is no wait. Calls with a deadline wait until then, and once a
	// server has answered, all calls wait until their context ends.
	FirstWait time.Duration
	// MostWait limits how long any call waits for a server that is not reached, or is being stopped or started. It is for programs that have
	// something else to do meanwhile. 0 is no limit; a negative time is no wait. A server that is only busy is waited for all the same.
	MostWait time.Duration
	// SoleWriter promises that nobody else appends the same records at the same place. That holds if this Client is the only writer of the
	// streams that it appends to, and also if each record has something of its own in it, such as an id.
	//
	// Then every append says which seq it expects; before the first one to a stream, the client asks for that. If an answer is lost, the append
	// is sent again, and the server says whether the records are there already. So they are there once, also if a proxy sends a request twice. Only
	// if they have been trimmed by then can the server not say it, and the error is a *LostError: in a queue, trim a little later.
	// Without the promise, that could be the record of somebody else who was faster, for instance to take a lock. To ask for
	// that, appends to one stream travel one behind the other; those that come meanwhile travel together.
	//
	// The client remembers the last record of each stream that the server has acknowledged to it as durable. If the server has less, because it was
	// put back from an older copy, the next append returns an *aof.MismatchError that is also aof.ErrDiverged, and nothing is appended. It says so
	// once: the append after it goes on behind what the server has. A stream that somebody else has deleted and made again is told in the same way.
	// What the client remembers ends with it, so a program that was restarted is not told.
	//
	// A commit takes turns with the appends to its streams, and is not sent again because of this option: see
	// [Client.Commit]. If its receipt shows that the server has less, the next append says so.
	SoleWriter bool
	// StaleReads lets a client with the addresses of a pair read without the machine confirming that it is current. That
	// saves each read a request to the bucket, and works while the bucket is unreachable. During a failover, such a read
	// may miss records that were acknowledged before it began.
	StaleReads bool
	// Logger hears once when the server is not reached any more (Warn) and once when it is again (Info), however many calls and readers wait for
	// it. It also hears when the server begins to refuse something for now, because it is busy (Warn), and of each attempt that is repeated (Debug).
	// nil logs nothing.
	Logger *slog.Logger
}

// Client is a connection to the streams of one server. Any number of goroutines may use it and its Streams.
type Client struct {
	o       Options
	address string       // as it was given, for messages
	base    string       // of all URLs
	changes *http.Client // sends what changes something
	others  *http.Client
	met     atomic.Bool // the server has answered
	link    link
	pair    *pair // nil with one address

	lessons atomic.Pointer[lessons] // of the last call of Send; nil while another call has them
	pace    pace

	life  context.Context // ends with Close
	end   context.CancelCauseFunc
	mu    sync.Mutex
	calls sync.WaitGroup
	gone  bool // closed
	known map[string]*Stream
}

// New returns a client for the server at an address: https://logs.example, http://127.0.0.1:4637, or one with a path, if the handler is
// mounted below it. unix:DIR is the socket in the directory of a store, which needs no token. nil Options are the zero value.
// The machines of a pair have commas between their addresses: https://logs-1.example,https://logs-2.example.
//
// New sends nothing. Calls wait for a server that cannot be reached yet: see Options.FirstWait.
func New(address string, o *Options) (*Client, error) {
	c := &Client{address: address, known: map[string]*Stream{}}
	if o != nil {
		c.o = *o
	}
	var err error
	if c.o.Token, err = cleanToken(c.o.Token); err != nil {
		return nil, err
	}
	if c.o.FirstWait > 1 && c.o.FirstWait < time.Microsecond {
		return nil, fmt.Errorf("%w: FirstWait is %d nanoseconds; a time.Duration needs a unit, such as %d*time.Second", aof.ErrInvalid, c.o.FirstWait, c.o.FirstWait)
	}
	c.o.FirstWait = cmp.Or(c.o.FirstWait, DefaultFirstWait)
	if c.o.Logger == nil {
		c.o.Logger = slog.New(slog.DiscardHandler)
	}
	c.link.server, c.link.log = slog.String("server", address), c.o.Logger
	c.link.state.Store(reached())
	dial := (&net.Dialer{Timeout: 10 * time.Second}).DialContext
	if dir, is := strings.CutPrefix(address, "unix:"); is {
		if dir = strings.TrimPrefix(dir, "//"); dir == "" || c.o.HTTP != nil {
			return nil, fmt.Errorf("%w: unix: needs the directory of a store behind it, and no Options.HTTP", aof.ErrInvalid)
		}
		c.base = "http://store"
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return conns.DialSocket(ctx, dir) }
	} else {
		all, err := parseAddresses(address)
		if err != nil {
			return nil, err
		}
		if c.base = all[0].base.String(); len(all) > 1 {
			c.pair = &pair{c: c, machines: all, current: all[0], attempts: map[*attendance]struct{}{}}
		}
	}
	if c.o.HTTP != nil {
		own := *c.o.HTTP
		own.CheckRedirect = conns.FollowNoRedirect
		c.changes, c.others = &own, &own
	} else {
		changes := transport(dial, c.base, 64<<10, 4<<10)
		changes.Protocols.SetHTTP2(true)                                                    // there a server or proxy that ends says which requests it has not taken
		changes.HTTP2 = &http.HTTP2Config{SendPingTimeout: pingWait, PingTimeout: pingWait} // or all would wait for a machine that has gone
		c.changes = conns.TokenClient(changes)
		c.others = conns.TokenClient(transport(dial, c.base, 4<<10, 32<<10))
	}
	c.life, c.end = context.WithCancelCause(context.Background())
	return c, nil
}

// cleanToken is a token without what stands around it in a file.
func cleanToken(token string) (string, error) {
	token = strings.TrimSpace(strings.TrimPrefix(token, "\ufeff")) // some editors mark UTF-8
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return "", fmt.Errorf("%w: the token has a space or a line break in it, and is none", aof.ErrInvalid)
	}
	return token, nil
}

// pingWait is how long a connection that many requests share may show no sign of life, and then how long a ping may take.
const pingWait = 15 * time.Second

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// transport keeps as many connections as there are requests at the same time. Each has buffers of these sizes.
func transport(dial dialer, base string, write, read int) *http.Transport {
	t := &http.Transport{
		DialContext: dial, TLSHandshakeTimeout: 10 * time.Second, DisableCompression: true, WriteBufferSize: write, ReadBufferSize: read,
		MaxIdleConnsPerHost: 1 << 10, IdleConnTimeout: 50 * time.Second, // less than proxies and servers keep them
		Protocols: new(http.Protocols),
	}
	t.Protocols.SetHTTP1(true)
	if base != "http://store" {
		t.Proxy = http.ProxyFromEnvironment
	}
	return t
}

// Close ends all calls and readers, and returns when they have ended. They return aof.ErrClosed, or a *LostError if they may have changed
// something.
func (c *Client) Close() error {
	c.mu.Lock()
	c.gone = true
	c.mu.Unlock()
	c.end(ctxerr.Because(aof.ErrClosed))
	c.calls.Wait()
	if c.pair != nil {
		c.pair.stop()
	}
	if c.o.HTTP == nil {
		c.changes.CloseIdleConnections()
		c.others.CloseIdleConnections()
	}
	return nil
}

// enter lets a call begin. Close waits for leave.
func (c *Client) enter() (leave func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gone {
		return nil, aof.ErrClosed
	}
	c.calls.Add(1)
	return c.calls.Done, nil
}

// within returns a context that ends with the client too, or with cancel.
func (c *Client) within(ctx context.Context) (_ context.Context, cancel context.CancelCauseFunc) {
	ctx, end := context.WithCancelCause(ctx)
	stop := context.AfterFunc(c.life, func() { end(ctxerr.Because(aof.ErrClosed)) })
	return ctx, func(cause error) { stop(); end(cause) }
}

// Stream returns the handle of the stream with that name, always the same one. It sends nothing: if there is no such stream, the calls on the
// handle return aof.ErrNotFound. So a token that may only append is enough to append.
func (c *Client) Stream(name string) *Stream {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.known[name]
	if st == nil {
		st = newStream(c, name)
		c.known[name] = st
	}
	return st
}

// urlOf is the address of a route below that of the server.
func (c *Client) urlOf(path string) *url.URL {
	u, err := url.Parse(c.base + path)
	if err != nil {
		panic(fmt.Sprintf("aofclient: %s%s is no URL: %v", c.base, path, err)) // both parts were encoded
	}
	return u
}

func newStream(c *Client, name string) *Stream {
	path := "/v1/streams/" + wire.PathName(name)
	st := &Stream{c: c, name: name, url: c.urlOf(path), records: c.urlOf(path + "/records")}
	st.lane.st, st.lane.most, st.lane.turn = st, mostFreight, make(chan struct{}, 1)
	return st
}
