// Package aofkafka serves a store over the Kafka protocol, so that existing Kafka clients can produce to it and consume
// from it. `aof serve --kafka-listen` uses it, and so can any program or test that has a store open:
//
//	broker, err := aofkafka.New(store, aofkafka.Options{Allow: aofhttp.Everybody})
//	go broker.Serve(listener)
//	defer broker.Shutdown(ctx)
//
// Every stream with a legal topic name is a topic, and partition n > 0 of topic T is the stream "T#n". A record's
// offset is its seq minus one. Transactions, the group protocol of KIP-848 and compaction are not supported;
// docs/kafka/reference.md has the details.
//
// The package hides the wire format, the order of responses, and how limits and failovers become error codes.
package aofkafka

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/kafka/table"
)

// Options configure a Server. Only Allow is required.
type Options struct {
	// Allow authenticates each request, as in aofhttp.Options. It gets a made-up HTTP request with the client's address,
	// whose bearer token is the client's SASL PLAIN password, if it has sent one. A permission for a topic covers its
	// partitions, and aofhttp.Consume applies to groups.
	Allow func(*http.Request) (aofhttp.Caller, error)
	// Advertise is the host and port at which clients reach this server. By default, each client is told the address
	// that it has connected to.
	Advertise string
	// Peer is the Advertise of the other machine of a pair. It needs Advertise, and a store with a lease. Clients learn
	// both addresses, and so fail over by themselves.
	Peer string
	// Acks1Disk acknowledges a request with acks=1 once it is on the leader's disk, so a failover can lose its records.
	// By default, every acknowledgement of a store with a lease waits for the bucket.
	Acks1Disk bool
	// HTTP, if set, is a handler of the same store. Both then share one memory budget, and the handler's health checks
	// report failed Kafka requests. Its Logger replaces the one below.
	HTTP *aofhttp.Handler
	// Logger, if set, receives failures, audit lines and, at slog.LevelDebug, every request.
	Logger *slog.Logger
}

// Server is a Kafka broker for one store. It is safe for concurrent use. A store may have one Server at a time.
type Server struct {
	store   *aof.Store
	engine  engine
	o       Options
	host    access.Host
	cluster cluster
	ack     aof.Ack // the level that no failover undoes
	limit   int     // of the bytes of a record batch, after decompression
	groups  groups
	admin   chan struct{} // full while a request changes an existing topic
	stats   stats

	term         atomic.Pointer[context.Context] // ends when this machine stops leading
	ending, dead context.Context                 // end when Shutdown begins, and when it stops waiting
	end, kill    context.CancelFunc
	watching     sync.WaitGroup

	mu      sync.Mutex // orders additions to serving before Shutdown waits
	serving sync.WaitGroup
}

// ErrClosed is the result of Serve after Shutdown.
var ErrClosed = errors.New("aofkafka: the server is closed")

// New returns a Server for a store. The caller must call Shutdown before it closes the store.
func New(store *aof.Store, o Options) (s *Server, err error) {
	if store == nil || o.Allow == nil {
		return nil, errors.New("aofkafka: a store and Options.Allow are required; aofhttp.Everybody allows every request")
	}
	opts := store.Options()
	s = &Server{store: store, engine: table.Engine(store).(engine), o: o, limit: int(opts.MaxBatch)}
	if s.cluster, err = newCluster(o.Advertise, o.Peer, opts.Lease > 0); err != nil {
		return nil, fmt.Errorf("aofkafka: %w", err)
	}
	if o.HTTP == nil {
		if o.HTTP, err = aofhttp.New(store, aofhttp.Options{Allow: o.Allow, Logger: o.Logger}); err != nil {
			return nil, err
		}
	}
	s.host, s.admin = o.HTTP.Host(), make(chan struct{}, 1)
	s.dead, s.kill = context.WithCancel(context.Background())
	s.ending, s.end = context.WithCancel(s.dead)
	s.groups.clear()
	s.engine.SetActive(s.groups.active)
	if s.term.Store(&s.dead); opts.Lease > 0 {
		s.ack = aof.AckBucket
		changed, endTerm := s.beginTerm()
		s.watching.Go(func() { s.watch(changed, endTerm) })
	}
	return s, nil
}

// beginTerm sets the context of the requests until the leadership changes. It has ended already on a follower.
func (s *Server) beginTerm() (changed <-chan struct{}, end context.CancelFunc) {
	term, end := context.WithCancel(s.dead)
	t := s.store.Turn()
	if !t.Leads || t.Lapsed {
		end()
	}
	s.term.Store(&term)
	return t.Changed, end
}

// watch ends the waits of requests when the lease expires, so that their clients turn to the other machine.
func (s *Server) watch(changed <-chan struct{}, endTerm context.CancelFunc) {
	for {
		select {
		case <-changed:
		case <-s.dead.Done():
			return
		}
		if endTerm(); errors.Is(s.store.Writable(), aof.ErrClosed) {
			return
		}
		changed, endTerm = s.beginTerm()
	}
}

// enter adds a goroutine for Shutdown to wait for, unless that has been called.
func (s *Server) enter() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	open := s.ending.Err() == nil
	if open {
		s.serving.Add(1)
	}
	return open
}

// Serve accepts connections until Shutdown is called or the listener is closed, and closes the listener. Other errors,
// such as a lack of files, are logged and retried. For TLS, pass the result of tls.NewListener.
func (s *Server) Serve(l net.Listener) error {
	defer func() { _ = l.Close() }()                              // it may be closed already
	defer context.AfterFunc(s.ending, func() { _ = l.Close() })() // Accept reports it
	for {
		c, err := l.Accept()
		switch {
		case err == nil:
			s.Accept(c)
		case s.ending.Err() != nil:
			return ErrClosed
		case errors.Is(err, net.ErrClosed):
			return err
		default:
			s.host.Warn("kafka accept", "a Kafka connection could not be accepted", slog.String("error", err.Error()))
			time.Sleep(100 * time.Millisecond) // nothing tells when the cause has passed
		}
	}
}

// Accept serves one connection in the background, and closes it at its end.
func (s *Server) Accept(c net.Conn) {
	if !s.enter() {
		_ = c.Close() // nothing was written
		return
	}
	go func() {
		defer s.serving.Done()
		serveConn(s, c)
	}()
}

// Shutdown closes the listeners, answers the requests that were received, and closes the connections. Long polls and
// rebalances end at once. If ctx ends first, the other requests are aborted. Shutdown returns when none uses the store.
func (s *Server) Shutdown(ctx context.Context) {
	s.mu.Lock()
	s.end()
	s.mu.Unlock()
	defer context.AfterFunc(ctx, s.kill)()
	s.serving.Wait()
	s.kill()
	s.watching.Wait()
	s.groups.clear()
}
