package aofkafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/access"
)

// login is how a connection has authenticated.
type login struct {
	s     *Server
	asks  *http.Request // for Options.Allow; it is replaced, never changed
	until time.Time     // when the connection ends; zero once it has a caller
	begun bool          // the handshake is done
	bare  bool          // the password follows without a Kafka header, as after version 0 of the handshake
}

func newLogin(s *Server, from net.Addr) login {
	l := login{s: s, asks: &http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: "/"}, Host: "localhost", Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{}, Body: http.NoBody, RemoteAddr: from.String(),
	}}
	if _, err := s.o.Allow(l.asks); err != nil {
		l.until = time.Now().Add(loginWait)
	}
	return l
}

func (l *login) attempt(caller, topic string) access.Attempt {
	return access.Attempt{
		Credential: l.asks.Header.Get("Authorization"), From: l.asks.RemoteAddr, Caller: caller, Stream: topic,
	}
}

// identify returns the caller. It is called for each request, so that a revoked token ends its connections.
func (l *login) identify() (aofhttp.Caller, error) {
	caller, err := l.s.o.Allow(l.asks)
	a := l.attempt("", "")
	if l.s.host.Admitted(a, err); err != nil && a.Credential == "" {
		err = errors.New("the client has not authenticated: use SASL PLAIN with an aof token as the password")
	}
	return caller, err
}

// plain checks a message of SASL PLAIN (RFC 4616), whose user names are ignored.
func (l *login) plain(message []byte) error {
	parts := strings.Split(string(message), "\x00")
	if len(parts) != 3 || !l.begun {
		return refusef(kerr.SaslAuthenticationFailed, "expected a handshake, and then a message of SASL PLAIN")
	}
	l.asks = l.asks.Clone(l.asks.Context())
	l.asks.Header.Set("Authorization", "Bearer "+parts[2])
	if _, err := l.identify(); err != nil {
		return refusef(kerr.SaslAuthenticationFailed, "the password must be an aof token: %v", err)
	}
	l.until, l.begun, l.bare = time.Time{}, false, false
	return nil
}

func saslHandshake(r *request, q *kmsg.SASLHandshakeRequest, p *kmsg.SASLHandshakeResponse) {
	if p.SupportedMechanisms = []string{"PLAIN"}; q.Mechanism != "PLAIN" {
		p.ErrorCode, r.hangUp = r.code(kerr.UnsupportedSaslMechanism), true
		return
	}
	r.c.login.begun, r.c.login.bare = true, q.Version == 0
}

func saslAuthenticate(r *request, q *kmsg.SASLAuthenticateRequest, p *kmsg.SASLAuthenticateResponse) {
	err := r.c.login.plain(q.SASLAuthBytes)
	r.c.report(err)
	p.ErrorCode, p.ErrorMessage = r.explain(err)
	r.hangUp = err != nil
}

// bareLogin reads a password that has only a length before it, and answers with an empty message. The client has
// waited for the response to its handshake, so nothing else is being written.
func (c *conn) bareLogin() error {
	var size uint32
	if err := binary.Read(c.in, binary.BigEndian, &size); err != nil {
		return err
	} else if size > maxOpen {
		return fmt.Errorf("the SASL message has %d bytes, and the limit is %d", size, maxOpen)
	}
	message := make([]byte, size)
	if _, err := io.ReadFull(c.in, message); err != nil {
		return err
	} else if err := c.login.plain(message); err != nil {
		return err
	}
	return c.write(make([]byte, 4))
}
