package aofclient_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
)

func TestTheOwnerNeedsNoToken(t *testing.T) {
	disk := aoftest.NewDir(t)
	h, err := aofhttp.New(disk.Open(nil), aofhttp.Options{Allow: func(*http.Request) (aofhttp.Caller, error) { return aofhttp.Caller{}, errors.New("no") }})
	check(t, err)
	local, err := aofhttp.ServeLocal(disk.Path(), h)
	check(t, err)
	defer func() { check(t, local.Shutdown(t.Context())) }()
	c, err := aofclient.New("unix:"+disk.Path(), nil)
	check(t, err)
	defer c.Close()
	x, err := c.OpenStream(t.Context(), "x", nil)
	check(t, err)
	seq, err := x.Append(t.Context(), []byte("a"))
	check(t, err)
	equal(t, seq, 1)
}

func TestWhoSendsNoTokenIsToldWhereToSetIt(t *testing.T) {
	h, err := aofhttp.New(aoftest.Memory(t, nil), aofhttp.Options{Allow: aofhttp.NewTokens(nil).Allow})
	check(t, err)
	server := httptest.NewServer(h)
	defer server.Close()
	for token, want := range map[string]string{"": "set Options.Token", "wrong": "does not know this token"} {
		c, err := aofclient.New(server.URL, &aofclient.Options{Token: token})
		check(t, err)
		if _, err := c.Stream("x").Bounds(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", token, err)
		}
		check(t, c.Close())
	}
}

func TestTheTokenIsSentAndItsRightsAreEnough(t *testing.T) {
	store := aoftest.Memory(t, nil)
	_, err := store.CreateStream(t.Context(), "x", nil)
	check(t, err)
	grant, err := aofhttp.ParseGrant("append:x")
	check(t, err)
	tokens := aofhttp.NewTokens([]aofhttp.Token{{Name: "writer", Hash: sha256.Sum256([]byte("secret")), Allow: []aofhttp.Grant{grant}}})
	h, err := aofhttp.New(store, aofhttp.Options{Allow: tokens.Allow})
	check(t, err)
	mux := http.NewServeMux()
	mux.Handle("/logs/", http.StripPrefix("/logs", h))
	server := httptest.NewTLSServer(mux)
	defer server.Close()
	asked := 0
	for _, o := range []*aofclient.Options{{Token: "secret"}, {TokenFunc: func(context.Context) (string, error) { asked++; return "secret", nil }}} {
		o.HTTP = server.Client()
		c, err := aofclient.New(server.URL+"/logs/", o)
		check(t, err)
		_, err = c.Stream("x").Append(t.Context(), []byte("a"))
		check(t, err)
		var answer *aofclient.AnswerError
		if _, err = c.Stream("x").Info(t.Context()); !errors.As(err, &answer) || answer.Status != 403 || answer.Kind != "forbidden" {
			t.Errorf("%v", err)
		}
		check(t, c.Close())
	}
	equal(t, asked, 3) // the client first asks whether the server takes request numbers
	c, err := aofclient.New(server.URL+"/logs", &aofclient.Options{TokenFunc: func(context.Context) (string, error) { return "", errors.ErrUnsupported }})
	check(t, err)
	defer c.Close()
	_, err = c.Stream("x").Append(t.Context(), []byte("a"))
	is(t, err, errors.ErrUnsupported)

	for _, o := range []*aofclient.Options{nil, {HTTP: new(http.Client)}} {
		stranger, err := aofclient.New(server.URL, o) // who does not know the certificate, and sends nothing
		check(t, err)
		defer stranger.Close()
		ctx, done := context.WithTimeout(t.Context(), time.Hour)
		defer done()
		_, appending := stranger.Stream("x").Append(ctx, []byte("a"))
		_, opening := stranger.OpenStream(ctx, "x", nil)
		for _, err := range []error{appending, opening, stranger.DeleteStream(ctx, "x")} {
			if err == nil || !strings.Contains(err.Error(), "certificate") || errors.Is(err, aof.ErrUnsettled) {
				t.Errorf("%v", err)
			}
		}
	}
}

// A connection that is closed before it is one has carried nothing.
func TestNothingIsInDoubtWithoutAConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_ = c.Close() // in the middle of the handshake
		}
	}()
	c, err := aofclient.New("https://"+l.Addr().String(), &aofclient.Options{FirstWait: -1})
	check(t, err)
	if _, err := c.OpenStream(t.Context(), "x", nil); err == nil || errors.Is(err, aof.ErrUnsettled) || !aof.Retryable(err) {
		t.Errorf("%v", err)
	}
	check(t, errors.Join(c.Close(), l.Close()))
	<-ended
}

// A token often comes from a file, with a line break behind it.
func TestWhatStandsAroundATokenIsNotSent(t *testing.T) {
	s := serve(t)
	s.stream("x")
	var sent atomic.Value
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		sent.Store(r.Header.Get("Authorization"))
		s.h.ServeHTTP(w, r)
	})
	for _, o := range []*aofclient.Options{{Token: "secret\n"}, {Token: "\ufeffsecret\r\n"}, {TokenFunc: func(context.Context) (string, error) { return "secret\r\n", nil }}} {
		_, err := s.client(o).Stream("x").Append(t.Context(), []byte("a"))
		check(t, err)
		equal(t, sent.Load(), any("Bearer secret"))
	}
	_, err := aofclient.New(s.url, &aofclient.Options{Token: "two\nlines"})
	is(t, err, aof.ErrInvalid)
	_, err = aofclient.New(s.url, &aofclient.Options{FirstWait: 5})
	is(t, err, aof.ErrInvalid)
	_, err = s.client(&aofclient.Options{TokenFunc: func(context.Context) (string, error) { return "two\nlines", nil }}).Stream("x").Append(t.Context(), []byte("a"))
	is(t, err, aof.ErrInvalid)
}

// A token that expires while a reader follows may have a successor: the reader asks for it, and goes on with the next record.
func TestAReaderGoesOnWithANewToken(t *testing.T) {
	s := serve(t)
	begin, err := s.stream("x", "a").Reader(aof.ReaderOptions{})
	check(t, err)
	defer begin.Close()
	var asked atomic.Int64
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Authorization") {
		case "Bearer 1":
			w.Header().Set("Content-Type", wire.TypeItems)
			w.Header().Set("Aof-Cursor", begin.Cursor().String())
			_, _ = w.Write(wire.AppendItem(nil, wire.ItemProblem, []byte(`{"kind":"token","status":401,"detail":"it has expired"}`)))
		case "Bearer 2":
			s.h.ServeHTTP(w, r)
		default:
			t.Errorf("another request: %s", r.URL)
		}
	})
	c := s.client(&aofclient.Options{TokenFunc: func(context.Context) (string, error) { return strconv.FormatInt(asked.Add(1), 10), nil }})
	r, err := c.Stream("x").Reader(t.Context(), aof.ReaderOptions{})
	check(t, err)
	defer r.Close()
	rec, err := r.Next(t.Context())
	check(t, err)
	equal(t, string(rec.Data), "a")
}

func TestAnAddressThatCannotBeOneIsRefused(t *testing.T) {
	for _, address := range []string{"", "localhost:4637", "ftp://x", "http://", "unix:", "http://x?y=z", "http://me:secret@x"} {
		if _, err := aofclient.New(address, nil); !errors.Is(err, aof.ErrInvalid) {
			t.Errorf("%q: %v", address, err)
		}
	}
}

// Whoever else answers is named, with what was answered, and only an answer that may stand for a request that was carried out is in doubt.
func TestAnAnswerOfSomebodyElse(t *testing.T) {
	s := serve(t)
	s.stream("x")
	for _, row := range []struct {
		status  int
		doubt   bool
		message string
	}{
		{413, false, "413 Request Entity Too Large, Server: proxy, Content-Type: text/html: \"<h1>no</h1>\""},
		{307, false, "307 Temporary Redirect, Server: proxy, Location: /elsewhere"},
		{404, false, "404 Not Found"},
		{502, true, "502 Bad Gateway"},
		{500, true, "500 Internal Server Error"},
		{200, true, "200 OK"},
	} {
		s.instead(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Server", "proxy")
			w.Header().Set("Content-Type", "text/html")
			if row.status == 307 {
				w.Header().Set("Location", "/elsewhere")
			}
			w.WriteHeader(row.status)
			_, _ = w.Write([]byte("<h1>no</h1>\n"))
		})
		_, err := s.client(nil).WithoutNumbers().Stream("x").Append(t.Context(), []byte("a"))
		var answer *aofclient.AnswerError
		if !errors.As(err, &answer) || answer.Status != row.status || answer.Kind != "" || !strings.Contains(err.Error(), row.message) || errors.Is(err, aof.ErrUnsettled) != row.doubt {
			t.Errorf("%d: %v", row.status, err)
		}
	}
}

// A wait that ends says why there was nothing but waiting, and that nothing happened. The sockets are real and the time
// is virtual, so the deadline cannot pass before a connection has been refused.
func TestAServerThatIsNotThere(t *testing.T) { synctest.Test(t, askAServerThatIsNotThere) }

func askAServerThatIsNotThere(t *testing.T) {
	s := serve(t)
	s.stream("x")
	c := s.client(nil)
	_, err := c.Stream("x").Append(t.Context(), []byte("a"))
	check(t, err)
	s.server.CloseClientConnections()
	check(t, s.server.Listener.Close())
	for _, client := range []*aofclient.Client{c, s.client(nil)} {
		ctx, done := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_, err = client.Stream("x").Append(ctx, []byte("b"))
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "connection refused") || !aof.Retryable(err) {
			t.Errorf("%v", err)
		}
		_, err = all(client.Stream("x").Read(ctx, aof.ReaderOptions{}))
		is(t, err, context.DeadlineExceeded)
		done()
	}
	// Perhaps the address is wrong.
	if _, err = s.client(&aofclient.Options{FirstWait: -1}).Stream("x").Append(t.Context(), []byte("b")); !aof.Retryable(err) || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("%v", err)
	}
}

// A call that its caller gives up says why that was, and blames no server.
func TestACallThatIsGivenUpBlamesNoServer(t *testing.T) {
	s := serve(t)
	ctx, give := context.WithCancelCause(t.Context())
	why := errors.New("another call has failed")
	s.instead(func(_ http.ResponseWriter, r *http.Request) {
		give(why)
		<-r.Context().Done()
	})
	_, err := s.client(nil).Stream("x").Info(ctx)
	is(t, err, context.Canceled)
	equal(t, err.Error(), why.Error())
}

func TestCloseEndsWhatWaits(t *testing.T) {
	s := serve(t)
	s.stream("x")
	c := s.client(nil)
	r, err := c.Stream("x").Reader(t.Context(), aof.ReaderOptions{})
	check(t, err)
	ended := make(chan error)
	go func() {
		_, err := r.Next(context.Background())
		ended <- err
	}()
	check(t, c.Close())
	is(t, <-ended, aof.ErrClosed)
	_, err = c.Stream("x").Append(t.Context(), []byte("a"))
	is(t, err, aof.ErrClosed)
	check(t, r.Close())
}
