// Package serve is the server behind `aof serve`: one store over HTTP, on addresses and on the socket in its directory.
//
// It hides who gets in, how certificates and tokens are renewed, and in which order a server begins and ends so that no client loses
// anything: listeners first and the store then, and back in the opposite order.
package serve

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofhttp/tokenfile"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aofprom"
	"github.com/aof2/aof/internal/conns"
)

const (
	headerWait = 10 * time.Second
	idleWait   = 620 * time.Second // longer than proxies keep a connection, Google's for 600 s: they would meet one that is closed
	mostHeader = 64 << 10
)

// EndWait is how long requests on their way may take when the server ends, behind Options.Drain. Closings is how many times its CloseTimeout the
// store may take behind that.
const (
	EndWait  = 15 * time.Second
	Closings = 3
)

// openWait is what systemd gives a service to start in, unless it is told otherwise: here, behind the waits for the previous server.
const openWait = 90 * time.Second

// Options say where and for whom a store is served.
type Options struct {
	Dir              string // of the store
	Listen           string // host:port, or "" for the socket alone
	Cert, Key        string // files in PEM; none is plain HTTP
	Tokens           string // the file of the tokens
	Guests           bool   // everybody on this machine may list, read, append and create
	RemoteAdmin      bool   // the rights trim, delete and admin count on the address too, and not only on the socket
	Origins          []string
	MetricsOf        []string                   // streams with metrics of their own: see aofprom.Options
	MaxLive          int                        // requests that may wait for records: see aofhttp.Options
	NoRequestNumbers bool                       // see aofhttp.Options
	Fits             func(address string) error // refuses an address that must not be served like this: Listen, or that of systemd's socket
	Drain            time.Duration              // for how long everything is served once the server is told to end
	ListenWait       time.Duration              // for how long to wait for an address that is in use, or not there yet
	Waiting          func(string, error)        // is called with the address and the reason when that begins
	Logger           *slog.Logger
	KafkaListen      string           // host:port for Kafka clients, or ""
	Kafka            aofkafka.Options // without Allow and HTTP, which the server sets
	// Command returns what runs command lines on the store: see aofhttp.Options.
	Command func(*aof.Store) func(context.Context, *aofhttp.Command) (code int)
}

// Server is one that listens. Until Serve is called, it answers that it is being started.
type Server struct {
	o      Options
	tokens *tokenfile.File
	cross  *http.CrossOriginProtection
	cert   *certificate // nil is plain HTTP
	shakes handshakes
	http   *http.Server
	l      *conns.Listener
	conns  conns.Tracker
	kafka  kafkaPort
	served chan error
	now    atomic.Pointer[http.Handler]
	leaves atomic.Bool // it ends: others should be asked
	told   time.Time   // to end
}

// Listen opens the address.
func Listen(ctx context.Context, o Options) (*Server, error) {
	boundMemory(os.DirFS("/"))
	s := &Server{o: o, served: make(chan error, 1), cross: http.NewCrossOriginProtection()}
	s.notify(lasting(2*o.ListenWait + openWait)) // it waits for the address, and then for the store
	s.shakes.log = o.Logger
	s.handle(aofhttp.Starting)
	var err error
	if s.tokens, err = tokenfile.Open(o.Tokens, &tokenfile.Options{RemoteAdmin: o.RemoteAdmin, Logger: o.Logger}); err != nil {
		return nil, err
	}
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.route), ReadHeaderTimeout: headerWait, IdleTimeout: idleWait, MaxHeaderBytes: mostHeader,
		ErrorLog: log.New(&s.shakes, "", 0), Protocols: new(http.Protocols),
	}
	s.http.ConnState = s.conns.Note
	s.http.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerConnection: 4<<20 - 1, MaxReceiveBufferPerStream: unread()} // all appends of a client may share a connection
	s.http.Protocols.SetHTTP1(true)
	s.http.Protocols.SetHTTP2(true)
	s.http.Protocols.SetUnencryptedHTTP2(true)
	if o.Cert != "" {
		if s.cert, err = openCertificate(&s.o); err != nil {
			return nil, err
		}
		s.http.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: s.cert.get}
	}
	if o.Listen == "" {
		s.served <- http.ErrServerClosed
		return s, nil
	}
	l, err := listen(ctx, &o)
	if err != nil {
		return nil, err
	}
	s.l = conns.Limit(l, min(o.MaxLive, conns.Followers())+conns.Others)
	go func() {
		if s.cert != nil {
			s.served <- s.http.ServeTLS(s.l, "", "")
		} else {
			s.served <- s.http.Serve(s.l)
		}
	}()
	return s, nil
}

// Addr is the address that is listened on, nil for none.
func (s *Server) Addr() net.Addr {
	if s.l == nil {
		return nil
	}
	return s.l.Addr()
}

// URL is how to reach it from this machine.
func (s *Server) URL() string {
	scheme := "http://"
	if s.cert != nil {
		scheme = "https://"
	}
	host, port, err := net.SplitHostPort(s.l.Addr().String())
	if err != nil {
		return scheme + s.l.Addr().String()
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "localhost"
	}
	return scheme + net.JoinHostPort(host, port)
}

// Reload reads tokens and certificates again, also if their files look the same.
func (s *Server) Reload() {
	s.tokens.Reload()
	if s.cert != nil {
		s.cert.files.Reload()
	}
}

func (s *Server) handle(h http.Handler) { s.now.Store(&h) }

func (s *Server) route(w http.ResponseWriter, r *http.Request) {
	s.l.Ease(w, r)
	s.shakes.entered(r.RemoteAddr)
	if s.leaves.Load() && r.URL.Path == "/readyz" {
		aofhttp.Stopping.ServeHTTP(w, r)
		return
	}
	(*s.now.Load()).ServeHTTP(w, r)
}

// Serve serves an open store until ctx ends, and returns when no request uses it any more: then it can be closed. It calls ready when
// requests get there. It returns an error if it could not go on.
func (s *Server) Serve(ctx context.Context, store *aof.Store, ready func() error) error {
	sh, err := s.begin(ctx, store, ready)
	if err != nil {
		return errors.Join(err, s.Close())
	}
	defer sh.history.Close()
	select {
	case <-ctx.Done():
	case err := <-s.failed():
		s.served <- err
	}
	s.stopping(store)
	s.pause(s.o.Drain)
	end, done := context.WithTimeout(context.WithoutCancel(ctx), EndWait)
	defer done()
	err = s.shutdown(end, sh.h.Drain)
	if err := sh.local.Shutdown(end); err != nil {
		s.o.Logger.Warn("the local socket did not shut down cleanly", "error", err)
	}
	return err
}

// begin lets requests get to an open store.
func (s *Server) begin(ctx context.Context, store *aof.Store, ready func() error) (_ *shift, err error) {
	numbers := prometheus.NewRegistry()
	sh := &shift{history: aofhttp.OpenHistory(store, filepath.Join(s.o.Dir, aofhttp.HistoryName))}
	defer func() {
		if err != nil {
			s.kafka.leave(ctx)
			sh.history.Close()
		}
	}()
	o := aofhttp.Options{
		Metrics: promhttp.HandlerFor(numbers, promhttp.HandlerOpts{}), History: sh.history,
		Allow: s.allow, Logger: s.o.Logger, Origins: s.o.Origins, MaxLive: s.o.MaxLive,
		Command: s.o.Command(store), NoRequestNumbers: s.o.NoRequestNumbers,
	}
	if s.cert != nil {
		o.Certificate = func() (*x509.Certificate, error) { return s.cert.files.Get().Leaf, s.shakes.refused() }
	}
	if sh.h, err = aofhttp.New(store, o); err != nil {
		return nil, err
	}
	numbers.MustRegister(aofprom.New(store, &aofprom.Options{Streams: s.o.MetricsOf}), aofprom.Requests(sh.h))
	if err := s.beginKafka(ctx, store, sh.h, numbers); err != nil {
		return nil, err
	}
	if sh.local, err = aofhttp.ServeLocal(s.o.Dir, sh.h); err != nil {
		return nil, err
	}
	if store.Options().Lease > 0 {
		s.handle(sh)
	} else {
		s.handle(sh.h)
	}
	if err := ready(); err != nil {
		return nil, errors.Join(err, sh.local.Shutdown(ctx))
	}
	if bucket := store.Options().Cold; bucket != nil && IsBeside(bucket.Address(), s.o.Dir) {
		s.o.Logger.Warn("the bucket is on the same disk as the store, and would be lost with it", "bucket", bucket.Address())
	}
	s.notify("READY=1")
	return sh, nil
}

// failed has the error of a listener that cannot go on. The receiver puts it back.
func (s *Server) failed() <-chan error {
	if s.l == nil {
		return nil
	}
	return s.served
}

// stopping tells systemd and load balancers that the server ends.
func (s *Server) stopping(store *aof.Store) {
	s.notify("STOPPING=1\n" + lasting(s.o.Drain+EndWait+Closings*store.Options().CloseTimeout))
	s.leaves.Store(true)
	s.told = time.Now()
}

// shutdown closes the address, calls drain, and waits until ctx ends for the requests on their way.
func (s *Server) shutdown(ctx context.Context, drain func()) error {
	if s.l != nil {
		_ = s.l.Close() // a client that connects from here on waits for the next server
	}
	drain()
	s.kafka.leave(ctx)
	s.conns.Part(ctx)
	if err := s.http.Shutdown(ctx); err != nil {
		s.o.Logger.Warn("unfinished requests were aborted at shutdown", "after", EndWait)
		_ = s.http.Close()
	}
	if err := <-s.served; !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("serve %s: %w", s.o.Listen, err)
	}
	return nil
}

// pause lets those who balance the load notice that others should be asked. It is over when the server has ended by itself.
func (s *Server) pause(d time.Duration) {
	if d <= 0 || s.l == nil {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case err := <-s.served:
		s.served <- err
	}
}

// Close ends a server that Serve was not called for.
func (s *Server) Close() error {
	err := s.http.Close()
	if served := <-s.served; !errors.Is(served, http.ErrServerClosed) {
		err = errors.Join(err, served)
	}
	return err
}

// listen returns the listener that systemd has passed, or opens one.
func listen(ctx context.Context, o *Options) (net.Listener, error) {
	l, err := passed()
	if err != nil {
		return nil, err
	}
	if l != nil {
		if _, isPort := l.Addr().(*net.TCPAddr); isPort {
			err = o.Fits(l.Addr().String())
		}
		if err != nil {
			return nil, errors.Join(err, l.Close())
		}
		return l, nil
	}
	return listenOn(ctx, o, o.Listen)
}

// listenOn waits for an address that the previous server may still have, or that the machine does not have yet.
func listenOn(ctx context.Context, o *Options, address string) (net.Listener, error) {
	if err := o.Fits(address); err != nil {
		return nil, err
	}
	var c net.ListenConfig
	said := false
	for end := time.Now().Add(o.ListenWait); ; {
		l, err := c.Listen(ctx, "tcp", address)
		if err == nil {
			return l, nil
		}
		if !passes(err) || time.Now().After(end) {
			return nil, err
		}
		if !said {
			o.Waiting(address, err)
			said = true
		}
		select { // nothing tells when an address can be used
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
