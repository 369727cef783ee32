package serve

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/aof2/aof/aofhttp"
)

// guest is somebody on this machine without a token.
var guest = aofhttp.Caller{Name: "guest", May: func(right aofhttp.Right, _ string) bool {
	return slices.Contains([]aofhttp.Right{aofhttp.List, aofhttp.Read, aofhttp.Append, aofhttp.Create}, right)
}}

// allow is the aofhttp.Options.Allow of a server.
func (s *Server) allow(r *http.Request) (aofhttp.Caller, error) {
	if !s.o.Guests || r.Header.Get("Authorization") != "" || !isNear(r) {
		return s.tokens.Allow(r)
	}
	if !isLoopbackName(r.Host) {
		return aofhttp.Caller{}, wrongHost(r.Host)
	}
	if err := s.cross.Check(r); err != nil {
		return aofhttp.Caller{}, fmt.Errorf("cross-origin request refused: %w", err)
	}
	return guest, nil
}

// isNear reports whether a request comes from this machine, and not through a proxy on it, as far as that can be seen: many say so in a
// header, and older ones speak HTTP/1.0.
func isNear(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !r.ProtoAtLeast(1, 1) || !from.Addr().Unmap().IsLoopback() || r.Header.Get("Forwarded") != "" || r.Header.Get("Via") != "" {
		return false
	}
	for name := range r.Header {
		if strings.HasPrefix(name, "X-Forwarded-") || name == "X-Real-Ip" {
			return false
		}
	}
	return true
}

// isLoopbackName reports whether a Host header names this machine itself. A page of another site whose name was made to lead here has the
// name of that site.
func isLoopbackName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.Trim(host, "[]"), ".")
	if strings.EqualFold(host, "localhost") || strings.HasSuffix(strings.ToLower(host), ".localhost") {
		return true
	}
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.Unmap().IsLoopback()
}

// wrongHost answers a request under a name that guests may not use.
func wrongHost(host string) error {
	return aofhttp.NewProblem("host", "without a token, the host must be localhost or 127.0.0.1, not %.100q", host)
}
