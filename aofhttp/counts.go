package aofhttp

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/metric"
)

// thrift lets the same thing be said once in a while, and counts what was not said.
type thrift struct {
	mu   sync.Mutex
	said map[string]*saying
}

type saying struct {
	last time.Time
	more int
}

const sayAgain = 10 * time.Second

// take reports whether it is time to say this again, and how often it was not said since.
func (t *thrift) take(what string) (more int, now bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.said[what]
	if s == nil {
		if t.said == nil {
			t.said = map[string]*saying{}
		}
		s = new(saying)
		t.said[what] = s
	}
	if time.Since(s.last) < sayAgain {
		s.more++
		return 0, false
	}
	more, s.more, s.last = s.more, 0, time.Now()
	return more, true
}

// RequestStats counts the requests to one route that ended with one status.
type RequestStats struct {
	Method string
	Route  string // the pattern, such as /v1/streams/{stream}/records; "none" if no route matched
	Status int
	Time   aof.Histogram // from the first byte to the last, in nanoseconds; live reads are counted but not timed
	Count  uint64
}

// counts are the requests since the handler was made.
type counts struct {
	mu sync.RWMutex
	by map[counted]*tally
}

type counted struct {
	route  *route
	status int
}

type tally struct {
	count atomic.Uint64
	time  metric.Histogram
}

func (cs *counts) add(c *call) {
	key := counted{c.route, c.status}
	cs.mu.RLock()
	t := cs.by[key]
	cs.mu.RUnlock()
	if t == nil {
		t = cs.make(key)
	}
	t.count.Add(1)
	if !c.endless {
		t.time.Since(c.began)
	}
}

func (cs *counts) make(key counted) *tally {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.by == nil {
		cs.by = map[counted]*tally{}
	}
	if cs.by[key] == nil {
		cs.by[key] = new(tally)
	}
	return cs.by[key]
}

// Requests returns the completed requests by route and status, in no particular order. No value comes from a client.
func (h *Handler) Requests() []RequestStats {
	h.counts.mu.RLock()
	defer h.counts.mu.RUnlock()
	all := make([]RequestStats, 0, len(h.counts.by))
	for key, t := range h.counts.by {
		s := RequestStats{Route: "none", Status: key.status, Count: t.count.Load(), Time: aof.Histogram{Sum: t.time.Sum()}}
		if key.route != nil {
			s.Method, s.Route = key.route.method, key.route.pattern
		}
		for upper, count := range t.time.Buckets() {
			s.Time.Buckets = append(s.Time.Buckets, aof.Bucket{Upper: upper, Count: count})
			s.Time.Count += count
		}
		all = append(all, s)
	}
	return all
}

// Live returns the number of live reads and long polls in progress.
func (h *Handler) Live() int { return h.seats.count() }
