package serve

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	refusedOften  = 3 // times by one machine, so that a browser that asks its user first is no trouble
	refusedCounts = time.Hour
	mostRefusing  = 100 // machines that are remembered
)

// handshakes is the log of an http.Server, which alone hears of clients that refuse the certificate: they send no request.
type handshakes struct {
	log  *slog.Logger
	some atomic.Bool // machine refuses it; else requests need not wait for each other here
	mu   sync.Mutex
	said time.Time
	by   map[string]*refusing // machines
}

type refusing struct {
	times int
	last  time.Time
	why   string
}

// Write implements io.Writer. It warns once a day.
func (h *handshakes) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	_, rest, _ := strings.Cut(text, "TLS handshake error from ")
	from, why, refused := strings.Cut(rest, ": remote error: tls: ")
	if refused && h.note(hostOf(from), why) {
		h.log.Warn("a client rejects the certificate: it must be trusted and match the host name", "from", from, "error", why)
	} else {
		h.log.Debug(text)
	}
	return len(line), nil
}

// note takes down that a machine refuses the certificate, and reports whether it is time to say so.
func (h *handshakes) note(host, why string) (due bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.by == nil {
		h.by = map[string]*refusing{}
	}
	r := h.by[host]
	if r == nil && len(h.by) < mostRefusing {
		r = new(refusing)
		h.by[host] = r
	}
	now := time.Now()
	if r != nil {
		r.times, r.last, r.why = r.times+1, now, why
	}
	h.some.Store(true)
	if due = h.said.IsZero() || now.Sub(h.said) >= sayAgain; due {
		h.said = now
	}
	return due
}

// entered takes down that a machine has sent a request: it takes the certificate.
func (h *handshakes) entered(address string) {
	if !h.some.Load() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.by, hostOf(address))
	h.some.Store(len(h.by) > 0)
}

// refused is what machines say that refuse the certificate again and again, nil if none does.
func (h *handshakes) refused() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var newest time.Time
	for host, r := range h.by {
		switch {
		case time.Since(r.last) >= refusedCounts:
			delete(h.by, host)
		case r.times >= refusedOften && r.last.After(newest):
			newest, err = r.last, fmt.Errorf("%s reports: %s", host, r.why)
		}
	}
	return err
}

func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}
