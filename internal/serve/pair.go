package serve

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
)

// handoverWait is how long requests on their way may take before a leader closes its store. No machine takes appends
// meanwhile, so it is short.
const handoverWait = 500 * time.Millisecond

// ErrLost is the end of Attend after another machine has taken over.
var ErrLost = errors.New("another machine has taken over")

// Attend is Serve for a machine of a pair, which follows or leads. It leaves the address open, and answers 503 there
// when it returns. The caller closes the store, which gives the lease back. After ErrLost the caller opens the store
// again and attends to it; otherwise it calls Leave.
func (s *Server) Attend(ctx context.Context, store *aof.Store, ready func() error) error {
	sh, err := s.begin(ctx, store, ready)
	if err != nil {
		return err
	}
	defer sh.history.Close()
	lost := s.watch(ctx, store)
	if lost {
		s.handle(aofhttp.Starting)
	} else {
		s.stopping(store)
		if !store.Turn().Leads { // a follower holds nobody up, and its readers go on
			s.pause(s.o.Drain)
		}
		s.handle(aofhttp.Stopping)
	}
	sh.h.Drain()
	end, done := context.WithTimeout(context.WithoutCancel(ctx), handoverWait)
	defer done()
	idle := sh.close()
	s.kafka.leave(end)
	select {
	case <-idle:
	case <-end.Done():
	}
	_ = sh.local.Shutdown(end) // verbs that last are broken off, and say so themselves
	if lost {
		return ErrLost
	}
	return nil
}

// watch logs each change of the role until the server is to end. It reports whether the store has lost its turn.
func (s *Server) watch(ctx context.Context, store *aof.Store) (lost bool) {
	name, said := store.Options().Name, ""
	for {
		t := store.Turn()
		switch role := wire.RoleOf(&t); {
		case t.Lost != nil:
			s.o.Logger.Warn("another machine has taken over: reopening the store as a follower", "error", t.Lost)
			return true
		case role+t.Leader == said:
		case role == wire.RoleLeads:
			s.o.Logger.Info("this machine is the leader", "name", name, "lease", t.Lease.String())
		case role == wire.RoleLapsed:
			s.o.Logger.Warn("the lease has expired: appends are refused until it is renewed", "error", t.Problem)
		case t.Leader == "":
			s.o.Logger.Info("this machine is a follower, and no leader is known", "name", name)
		case t.Leader == name:
			s.o.Logger.Warn("the leader has the same name as this follower: give each its own --name", "name", name)
		default:
			s.o.Logger.Info("this machine is a follower", "name", name, "leader", t.Leader, "address", t.Address)
		}
		said = wire.RoleOf(&t) + t.Leader
		s.notify("STATUS=" + wire.RoleOf(&t))
		select {
		case <-t.Changed:
		case <-ctx.Done():
			return false
		case err := <-s.failed():
			s.served <- err
			return false
		}
	}
}

// Leave ends a server behind Attend. A former leader answers 503 for the rest of Options.Drain.
func (s *Server) Leave(ctx context.Context) error {
	s.handle(aofhttp.Stopping)
	if !s.told.IsZero() {
		s.pause(s.o.Drain - time.Since(s.told))
	}
	end, done := context.WithTimeout(context.WithoutCancel(ctx), EndWait)
	defer done()
	return s.shutdown(end, func() {})
}

// AccessDigest is aof.Options.AccessDigest for the tokens of this server.
func (s *Server) AccessDigest() string { return s.tokens.Digest() }

// Address is where other machines reach this one, as far as the listener tells. It is "" without one.
func (s *Server) Address() string {
	if s.l == nil {
		return ""
	}
	u, err := url.Parse(s.URL())
	if err != nil {
		return ""
	}
	if host, err := os.Hostname(); err == nil && u.Hostname() == "localhost" { // it listens on all addresses
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}

// shift is the serving of one open store. It counts the requests, because the server outlasts it.
type shift struct {
	h       *aofhttp.Handler
	history *aofhttp.History
	local   *aofhttp.Local

	mu       sync.Mutex
	requests int
	idle     chan struct{} // made by close, and closed behind the last request
}

// ServeHTTP implements http.Handler.
func (sh *shift) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	sh.mu.Lock()
	if sh.idle != nil {
		sh.mu.Unlock()
		aofhttp.Stopping.ServeHTTP(w, r)
		return
	}
	sh.requests++
	sh.mu.Unlock()
	defer func() {
		sh.mu.Lock()
		defer sh.mu.Unlock()
		if sh.requests--; sh.requests == 0 && sh.idle != nil {
			close(sh.idle)
		}
	}()
	sh.h.ServeHTTP(w, r)
}

// close refuses further requests. The channel tells when the others have ended.
func (sh *shift) close() <-chan struct{} {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	if sh.idle = make(chan struct{}); sh.requests == 0 {
		close(sh.idle)
	}
	return sh.idle
}
