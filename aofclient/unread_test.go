package aofclient_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/pipes"
)

// late is a connection on which the server reads the beginning of a request in time, and no more. The rest lies in the buffer of the system.
type late struct {
	net.Conn
	begun bool
}

func (l *late) Write(p []byte) (int, error) {
	if !l.begun {
		l.begun = true
		if n, err := l.Conn.Write(p[:14]); err != nil {
			return n, err
		}
	}
	return len(p), nil
}

// A server that is stopped for a while, or has too much to do, answers 400 to what it has not read in time. That says nothing about the request, and
// nothing was done.
func TestWhatTheServerHasNotReadIsSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, nil)
		st, err := store.CreateStream(t.Context(), "x", nil)
		check(t, err)
		h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
		check(t, err)
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: h})
		dialed := 0
		transport := &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
			if dialed++; dialed%2 == 1 {
				return &late{Conn: server.Dial()}, nil
			}
			return server.Dial(), nil
		}}
		c, err := aofclient.New("http://store", &aofclient.Options{HTTP: &http.Client{Transport: transport}})
		check(t, err)
		x := c.Stream("x")
		_, err = x.Append(t.Context(), []byte("a"))
		check(t, err)
		equal(t, texts(t, st), []string{"a"})
		_, err = x.Info(t.Context())
		check(t, err)
		r, err := x.Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		check(t, r.Close())
		equal(t, dialed, 8) // twice for each of these requests, and for the question about request numbers
		check(t, c.Close())
		h.Drain()
		server.Close(t)
	})
}

// A proxy may pass such an answer on. Then somebody may have read an append, and what only reads is asked for again, as behind any other failure of it.
func TestWhatAProxyAnswersEndsNoReader(t *testing.T) {
	s := serve(t)
	s.stream("x", "a")
	for _, status := range []int{400, 408, 500, 502, 520} {
		var asked atomic.Int32
		s.instead(func(w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) > 1 {
				s.h.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			w.WriteHeader(status)
			if status == 400 {
				_, _ = w.Write([]byte("400 Bad Request"))
			}
		})
		r, err := s.client(nil).Stream("x").Reader(t.Context(), aof.ReaderOptions{})
		if err != nil {
			t.Errorf("%d: %v", status, err)
			continue
		}
		check(t, r.Close())
		asked.Store(0)
		_, err = s.client(nil).WithoutNumbers().Stream("x").Append(t.Context(), []byte("b"))
		is(t, err, aof.ErrUnsettled)
	}
}

// Whoever never gets to the server is told in the end what answers in its place: the address may be wrong.
func TestAProxyThatNeverReachesTheServer(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer proxy.Close()
	c, err := aofclient.New(proxy.URL, &aofclient.Options{FirstWait: -1})
	check(t, err)
	defer c.Close()
	var answer *aofclient.AnswerError
	if _, err = c.Stream("x").Info(t.Context()); !errors.As(err, &answer) || answer.Status != http.StatusBadGateway {
		t.Errorf("%v", err)
	}
}
