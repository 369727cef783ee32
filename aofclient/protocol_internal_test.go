package aofclient

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
)

// Only over HTTP/2 does a server that ends say which requests it has not taken. What only reads needs that not, and gets a connection of its own.
func TestChangesTravelOverHTTP2WhereTheServerSpeaksIt(t *testing.T) {
	for _, speaks := range []bool{true, false} {
		major := map[string]int{}
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { major[r.Method] = r.ProtoMajor }))
		server.EnableHTTP2 = speaks
		server.StartTLS()
		c, err := New(server.URL, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, from := range []*http.Client{c.changes, c.others} {
			from.Transport.(*http.Transport).TLSClientConfig = server.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
			from.Transport.(*http.Transport).TLSClientConfig.NextProtos = nil
		}
		_ = c.DeleteStream(t.Context(), "x") // which such a server does not answer
		_, _ = c.Stream("x").Info(t.Context())
		want := 1
		if speaks {
			want = 2
		}
		if major[http.MethodDelete] != want || major[http.MethodGet] != 1 {
			t.Errorf("HTTP/2 spoken: %v, and the versions are %v", speaks, major)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		server.Close()
	}
}

// A machine that loses its power closes no connection. All appends share one, and must not wait for as long as the system sends again.
func TestAMachineThatHasGoneIsNoticed(t *testing.T) {
	lends := httptest.NewTLSServer(nil) // its certificate
	config := lends.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	config.NextProtos = nil
	theirs := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: lends.TLS.Certificates, NextProtos: []string{"h2"}}
	lends.Close()
	synctest.Test(t, func(t *testing.T) {
		c, err := New("https://example.com", nil)
		if err != nil {
			t.Fatal(err)
		}
		transport := c.changes.Transport.(*http.Transport)
		transport.TLSClientConfig, transport.Proxy = config, nil
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() {
				server := tls.Server(far, theirs)
				if server.HandshakeContext(t.Context()) == nil {
					go func() { _, _ = server.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0}) }() // its settings, and nothing more
					_, _ = io.Copy(io.Discard, server)
				}
				_ = server.Close()
			}()
			return near, nil
		}
		c.others = c.changes // so that no request leaves the test
		c.WithoutNumbers()
		began := time.Now()
		ctx, done := context.WithTimeout(t.Context(), time.Hour)
		defer done()
		_, err = c.Stream("x").Append(ctx, []byte("a"))
		if took := time.Since(began); !errors.Is(err, aof.ErrUnsettled) || took > time.Minute {
			t.Errorf("after %s: %v", took, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
}
