package aofhttp

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// checkOrigin refuses what no browser sends as an origin.
func checkOrigin(origin string) error {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.Scheme+"://"+u.Host != origin {
		return fmt.Errorf("aofhttp: invalid origin %q: use a scheme and a host, such as https://app.example", origin)
	}
	return nil
}

// crosses lets scripts of the pages in Options.Origins use the answer. It reports whether the request was only the question whether
// they may, which browsers ask first.
func (h *Handler) crosses(c *call) (asked bool) {
	origin := c.r.Header.Get("Origin")
	if origin == "" || len(h.o.Origins) == 0 {
		return false
	}
	head := c.w.Header()
	head.Add("Vary", "Origin")
	if !slices.Contains(h.o.Origins, strings.ToLower(origin)) {
		return false
	}
	head.Set("Access-Control-Allow-Origin", origin)
	head.Set("Access-Control-Expose-Headers", "Aof-First, Aof-Durable, Aof-Next, Aof-Cursor, Aof-First-Seq, Aof-Time, "+
		"Aof-Event-Time, Aof-Type, Aof-Headers, Aof-Headers-Omitted, Aof-Key, Aof-Key-Omitted, Aof-Null, "+
		"Aof-Repeated, Aof-Searched, Retry-After")
	if c.r.Method != http.MethodOptions || c.r.Header.Get("Access-Control-Request-Method") == "" {
		return false
	}
	head.Set("Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, DELETE")
	head.Set("Access-Control-Allow-Headers",
		"Authorization, Cache-Control, Content-Encoding, Content-Type, Idempotency-Key, Last-Event-ID")
	head.Set("Access-Control-Max-Age", "600")
	c.head(http.StatusNoContent, "")
	return true
}
