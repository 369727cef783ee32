package aofclient_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// site is a server over a store of its own, behind a handler that may stand in its way.
type site struct {
	t      *testing.T
	server *httptest.Server
	store  *aof.Store
	h      *aofhttp.Handler
	url    string
	front  atomic.Pointer[http.HandlerFunc] // answers instead, if there is one
}

func serve(t *testing.T) *site { return serveOn(t, aoftest.NewDisk(t), nil) }

func serveOn(t *testing.T, disk *aoftest.Disk, o *aof.Options) *site {
	t.Helper()
	s := &site{t: t, store: disk.Open(o)}
	h, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	s.h = h
	s.instead(h.ServeHTTP)
	s.server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		(*s.front.Load())(w, r)
	}))
	t.Cleanup(func() { s.h.Drain(); s.server.Close() })
	s.url = s.server.URL
	return s
}

// withoutNumbers replaces the handler with one that takes no request numbers.
func (s *site) withoutNumbers() {
	h, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody, NoRequestNumbers: true})
	check(s.t, err)
	s.h = h
	s.instead(h.ServeHTTP)
}

// instead lets f answer the next requests. It returns what it was given, so that f can end itself.
func (s *site) instead(f http.HandlerFunc) { s.front.Store(&f) }

// client is one of the server.
func (s *site) client(o *aofclient.Options) *aofclient.Client {
	s.t.Helper()
	c, err := aofclient.New(s.url, o)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() {
		if err := c.Close(); err != nil {
			s.t.Error(err)
		}
	})
	return c
}

// stream makes a stream in the store.
func (s *site) stream(name string, records ...string) *aof.Stream {
	s.t.Helper()
	st, err := s.store.CreateStream(s.t.Context(), name, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range records {
		if _, err := st.Append(s.t.Context(), []byte(r)); err != nil {
			s.t.Fatal(err)
		}
	}
	return st
}

// harm changes a byte of the record that begins with a text.
func (s *site) harm(disk *aoftest.Disk, text string) {
	s.t.Helper()
	file := s.store.Files()[0].Path
	at := bytes.Index(disk.Read(file), []byte(text))
	if at < 0 {
		s.t.Fatalf("no record has %q", text)
	}
	disk.Write(file, []byte("X"), int64(at))
	disk.ExpectDamage()
}

// texts are the records of a stream in the store.
func texts(t *testing.T, st *aof.Stream) (all []string) {
	t.Helper()
	for rec, err := range st.Read(t.Context(), aof.ReaderOptions{ToNewest: true}) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, string(rec.Data))
	}
	return all
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if a, b := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); a != b {
		t.Errorf("got %.2000s\ninstead of %.2000s", a, b)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fragile are connections of which some break when so many bytes of answers have arrived.
type fragile struct {
	budgets []int // of the first connections; the others are whole
	every   int   // of all others, if it is not 0
	made    atomic.Int64
}

func (f *fragile) client() *http.Client {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: f.every != 0, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		n := int(f.made.Add(1)) - 1
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err != nil {
			return nil, err
		}
		budget := f.every
		if n < len(f.budgets) {
			budget = f.budgets[n]
		} else if budget == 0 {
			return conn, nil
		}
		return &breaking{Conn: conn, left: budget}, nil
	}}}
}

type breaking struct {
	net.Conn
	left int
}

func (c *breaking) Read(p []byte) (int, error) {
	if c.left == 0 {
		_ = c.Conn.Close()
		return 0, &net.OpError{Op: "read", Net: "tcp", Err: syscall.ECONNRESET}
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

// is checks that an error is one of another, and of a type if as is not nil.
func is(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("got %v instead of %v", err, target)
	}
}

func count(all []string, text string) (n int) {
	for _, s := range all {
		if s == text {
			n++
		}
	}
	return n
}
