// Package aofclient is a client for `aof serve`, and for any program that serves a store with package aofhttp. It
// mirrors package aof, with the same calls, options, records, cursors and errors.
//
//	client, err := aofclient.New("https://logs.example", &aofclient.Options{Token: secret})
//	orders := client.Stream("orders")
//	seq, err := orders.Append(ctx, []byte("first")) // durable when it returns
//	for rec, err := range orders.Read(ctx, aof.ReaderOptions{ToNewest: true}) { ... }
//
// [Client.Commit] appends to several streams atomically, [Client.Read] reads all streams in one order, and
// [Client.Send] forwards the records of a local store to the server (store-and-forward). A Client is an
// [aof.Log], so [aof.Update] and [aof.Consume] work with it.
//
// # Retries
//
// A request that had no effect and failed temporarily, as when the server is restarting or overloaded, is retried until
// its context ends. A [Reader] resumes after the last record that it returned. If there are more live readers than the
// server allows (max_followers), they are served in rotation, and receive some records a few seconds late, or up to
// half a minute late if all streams are busy.
//
// An append or a commit whose response is lost is resent too, and is applied once: the client numbers its requests, and
// the server stores each number together with the records. This works across restarts and failovers, for up to five
// minutes. After that, when the context ends, or if the server does not support it, the error is a [*LostError], which
// matches [aof.ErrUnsettled]. To retry safely even then, or after your program has restarted, use an idempotency key.
//
// # Failover
//
// Given the addresses of both machines of a pair, the client finds the leader, and the new one after a failover. Calls
// wait meanwhile, and readers resume on the other machine. While requests are in flight, the client checks the role of
// each machine about once a second. A machine that hangs therefore blocks requests until the other one has taken over,
// and at most three seconds longer.
//
// A read returns every record that was acknowledged with [aof.AckBucket] before it began, or fails: the machine first
// confirms with the bucket that it is up to date. See [Options.StaleReads]. If the addresses belong to different
// stores, calls fail with [aof.ErrInvalid]; a client that is already using one of the stores stays with it.
//
// A failover may roll back records that were not yet uploaded. With [aof.AckBucket], an append or a commit that
// returns no error is stored exactly once, even across a failover. See docs/server/failover.md.
//
// # Differences from package aof
//
//   - Calls that need a request take a context, such as [Reader.Seek] and [Stream.Begin].
//   - A seq of 0 does not prove that nothing was appended. Check the error with [aof.ErrUnsettled] or [aof.Retryable].
//   - A [Stream] is only a name. After its stream is deleted, it refers to the next stream of that name. Cursors
//     distinguish the two.
//   - There is no TryAppend or WaitDurable. Append from several goroutines instead; their records share requests.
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

// Options configure a Client. The zero value suits a server that requires no token.
type Options struct {
	// Token is the secret that `aof token create` printed. It is sent with every request, with surrounding white space
	// removed.
	Token string
	// TokenFunc returns the token for each request, for tokens that change. It overrides Token. If it fails, the call
	// returns its error.
	TokenFunc func(context.Context) (string, error)
	// HTTP sends the requests; nil means a default client, which uses the proxy set in the environment. It must not
	// have a Timeout, which would disconnect live readers. Redirects are never followed: they are returned as errors
	// that name their target.
	HTTP *http.Client
	// FirstWait is how long a call without a deadline waits for a server that has never responded to this Client, which
	// may be starting or have another address. 0 means DefaultFirstWait; a negative value means no wait. A call with a
	// deadline waits until then. Once a server has responded, all calls wait until their context ends.
	FirstWait time.Duration
	// MostWait limits how long any call waits for a server that is unreachable, stopping or starting. It is for
	// programs that have other work to do meanwhile. 0 means no limit; a negative value means no wait. It does not
	// limit the wait for a server that is only busy.
	MostWait time.Duration
	// RetryWait replaces MostWait, if it is longer, for a request that may have been applied and can be repeated safely.
	RetryWait time.Duration
	// SoleWriter makes appends idempotent without request numbers, as older servers need. It is a promise that no other
	// writer appends identical records at the same seqs. That holds if this Client is the only writer of its streams, or
	// if each record contains something unique, such as an id. Without the promise, an identical record could be that of
	// a faster writer, such as one taking a lock.
	//
	// Every append then states the seq that it expects, which the client requests before its first append to a stream.
	// If a response is lost, the append is resent, and the server reports whether it already has the records. They are
	// thus stored exactly once, even if a proxy repeats a request. Only if they have been trimmed by then is the
	// outcome unknown, and the error a *LostError, so in a queue, delay trims a little. Each stream has one append
	// request in flight at a time; appends that arrive meanwhile share the next.
	//
	// The client remembers the last record of each stream that the server acknowledged as durable. If the server has
	// fewer records, because it was restored from an older copy, the next append fails without effect, with an
	// *aof.MismatchError that also matches aof.ErrDiverged. This is reported once: the following append continues after
	// the server's last record. A stream that another client deleted and recreated is reported in the same way. This
	// state is not saved, so a restarted program does not detect either case.
	//
	// A commit is serialised with the appends to its streams. If its receipt shows that the server has fewer records,
	// the next append reports that.
	SoleWriter bool
	// StaleReads lets a client with the addresses of a pair read without the machine confirming that it is current. That
	// saves each read a request to the bucket, and works while the bucket is unreachable. During a failover, such a read
	// may miss records that were acknowledged before it began.
	StaleReads bool
	// Logger receives one message when the server becomes unreachable (Warn) and one when it is reachable again (Info),
	// however many calls and readers are waiting. It also receives one when a busy server starts refusing requests
	// (Warn), and one for each retry (Debug). If it is nil, nothing is logged.
	Logger *slog.Logger
}

// Client accesses the streams of one server or pair. A Client and its Streams are safe for concurrent use.
type Client struct {
	o       Options
	address string       // as it was given, for messages
	base    string       // of all URLs
	changes *http.Client // sends what changes something
	others  *http.Client
	met     atomic.Bool // the server has answered
	link    link
	retries retries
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

// New returns a client for the server at an address such as https://logs.example or http://127.0.0.1:4637, with a path
// if the handler is mounted below one. The address unix:DIR is the socket in a store's directory, which needs no token.
// For a pair, separate the addresses with a comma: https://logs-1.example,https://logs-2.example. Nil options mean the
// zero value.
//
// New sends no request. Calls wait for a server that cannot be reached yet: see Options.FirstWait.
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
			return nil, fmt.Errorf("%w: unix: must be followed by the directory of a store, "+
				"and cannot be used with Options.HTTP", aof.ErrInvalid)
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
		return "", fmt.Errorf("%w: the token contains a space or a line break", aof.ErrInvalid)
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

// Stream returns the handle of the named stream, which is always the same one. It sends no request, so a token with
// only the append permission is enough to append. If the stream does not exist, calls on the handle return
// aof.ErrNotFound.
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
