package s3_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/s3"
)

// pipes is a network in memory. Connections that are open when it goes silent lose whatever is sent.
type pipes struct {
	dialled chan net.Conn
	closed  chan struct{}
	close   sync.Once
	silence atomic.Int64 // counts how often it went silent
}

type silentConn struct {
	net.Conn
	network *pipes
	since   int64
}

func (c silentConn) Write(b []byte) (int, error) {
	if c.network.silence.Load() > c.since {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (p *pipes) dial(context.Context, string, string) (net.Conn, error) {
	<-time.After(time.Millisecond) // it is far away
	here, there := net.Pipe()
	select {
	case p.dialled <- there:
		return silentConn{here, p, p.silence.Load()}, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.dialled:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	p.close.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

// serve answers over a network in memory, and returns a transport of a store that uses it and what ends both.
func serve(h http.Handler, http2 bool) (network *pipes, client *http.Transport, end func()) {
	network = &pipes{dialled: make(chan net.Conn), closed: make(chan struct{})}
	plain := new(http.Protocols)
	plain.SetHTTP1(!http2)
	plain.SetUnencryptedHTTP2(http2)
	server := &http.Server{Protocols: plain, Handler: h}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(network) // it ends when the server is closed
	}()
	client = s3.Transport(nil).(*http.Transport)
	client.DialContext, client.Protocols, client.Proxy = network.dial, plain, nil
	return network, client, func() {
		client.CloseIdleConnections()
		server.Close()
		<-done
	}
}

// A connection of HTTP/2 over which nothing comes any more is closed soon, and new ones are made: it does not hold up one
// request after another.
func TestASilentConnectionIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, client, end := serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.Proto) }), true)
		defer end()
		get := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second) // as the log does
			defer cancel()
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://host/", nil)
			if err != nil {
				t.Fatal(err)
			}
			answer, err := client.RoundTrip(r)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if b, err := io.ReadAll(answer.Body); err != nil || string(b) != "HTTP/2.0" {
				t.Errorf("%q, %v", b, err)
			}
			return nil
		}
		if err := get(); err != nil {
			t.Fatal(err)
		}
		network.silence.Add(1)
		failed := 0
		for get() != nil && failed < 20 {
			failed++
		}
		if failed == 0 || failed > 2 {
			t.Errorf("%d requests failed", failed)
		}
	})
}

// A gateway that restarts forgets all connections at once. A lease would run out if each had to time out.
func TestAfterATimeoutNoIdleConnectionIsUsed(t *testing.T) {
	environment(t)
	synctest.Test(t, func(t *testing.T) {
		slow := func(http.ResponseWriter, *http.Request) { <-time.After(10 * time.Millisecond) }
		network, client, end := serve(http.HandlerFunc(slow), false)
		defer end()
		cfg := s3.Config{Bucket: "bucket", Endpoint: "http://host", PathStyle: true, Transport: client}
		st, err := s3.Open(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		head := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := st.Head(ctx, "owner")
			return err
		}
		var together sync.WaitGroup
		for range 4 {
			together.Go(func() { _ = head() }) // each leaves an idle connection
		}
		together.Wait()
		network.silence.Add(1)
		if first, second := head(), head(); first == nil || second != nil {
			t.Errorf("the first request: %v; the second: %v", first, second)
		}
	})
}

// A server that looks whether a condition is met before it has the body is found out over a connection too: the last byte of
// each body stays back until the others are at the server.
func TestPutsThatMeetAtTheServer(t *testing.T) {
	environment(t)
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			f.early = true
			_, client, end := serve(f, http2)
			defer end()
			st, err := s3.Open(t.Context(), s3.Config{Bucket: "bucket", Endpoint: "http://host", PathStyle: true, Transport: client})
			if err != nil {
				t.Fatal(err)
			}
			p, err := object.ProbeStore(t.Context(), st, "probe")
			if err != nil || p.IfAbsent || !strings.Contains(p.Advice, "4 of 4 concurrent PUTs") {
				t.Errorf("HTTP/2 is %v: %v, %v", http2, p, err)
			}
		})
	}
}
