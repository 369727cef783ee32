package aofhttp

import (
	"math"
	"net/http"

	"github.com/aof2/aof/internal/conns"
)

// share is what one caller has of the allowance. One that had all requests or all memory would keep out everybody else.
type share struct {
	name string
	turn [uses]chan struct{} // full while a request looks for memory
	gate chan struct{}       // full while a busy request lets others run: see pacer

	backlog backlog

	// Under the mutex of the allowance:
	requests int
	held     [uses]int64
}

// requestBytes is what a request takes while it waits, and its connection.
const requestBytes = 64 << 10

// fitting is how many requests that wait have room in a quarter of what the process may take.
func fitting() int { return int(min(memoryLimit()/4/requestBytes, math.MaxInt32)) }

// mostRequests is how many one caller may have where so many may follow. It leaves connections for others.
func mostRequests(followers int) int {
	return min(followers+min(conns.Others/5*4, fitting()/4), conns.PerListener()/8*7)
}

// weight is as how many requests one counts: a command takes several times as much, and so do long headers.
func (rt *route) weight(r *http.Request) int {
	const entry = 128 // what a line of the header takes beside its text
	bytes := 4 * len(r.URL.RawQuery)
	for name, values := range r.Header {
		for _, value := range values {
			bytes += entry + len(name) + len(value)
		}
	}
	weight := 1 + bytes/(requestBytes/4)
	if rt.talks {
		weight += 7
	}
	return weight
}

// enter lets a request begin, and gives it holdings. Where it is not limited, the caller may have any number. leave has to follow.
func (a *allowance) enter(c *call, weight int, limited bool) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.shares[c.caller.Name]
	if s == nil {
		s = &share{name: c.caller.Name, turn: [uses]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}}
		s.gate, s.backlog.turn = make(chan struct{}, 1), make(chan struct{}, 1)
		a.shares[s.name] = s
	} else if limited && s.requests+weight > a.requests {
		p := problem("busy", "%q has reached its limit of %d concurrent requests", s.name, s.requests)
		p.Limit = int64(a.requests)
		return p
	}
	s.requests += weight
	c.bodies, c.answers = holding{of: a, share: s, use: forBodies}, holding{of: a, share: s, use: forAnswers}
	return nil
}

// release gives back all memory of a request, which gets none any more.
func (a *allowance) release(c *call) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.bodies.endLocked()
	c.answers.endLocked()
}

// leave ends a request that has entered.
func (a *allowance) leave(c *call, weight int) {
	a.release(c)
	a.mu.Lock()
	defer a.mu.Unlock()
	s := c.bodies.share
	if s.requests -= weight; s.requests == 0 {
		delete(a.shares, s.name)
	}
}

// shared serves a request within the share of its caller.
func (c *call) shared() error {
	weight := c.route.weight(c.r)
	if err := c.h.memory.enter(c, weight, !c.route.open && !c.isOwner()); err != nil {
		return err
	}
	defer c.h.memory.leave(c, weight)
	c.pacer.of, c.pacer.ended = &c.answers, c.r.Context().Done()
	if c.r.Method == http.MethodGet && !c.route.open { // the work for an answer comes before its bytes
		c.pacer.moved(paceBytes)
	}
	return c.serve()
}
