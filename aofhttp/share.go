package aofhttp

import (
	"math"
	"net/http"
	"os"
	"runtime/debug"

	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/memory"
)

// memoryLimit is what the process may take: the limit of the Go runtime, or that of the control group.
func memoryLimit() int64 { return min(debug.SetMemoryLimit(-1), memory.CgroupLimit(os.DirFS("/"))) }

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

// overLimit is the access.Refuse of HTTP.
func overLimit(busy bool, limit int64, why string) error {
	if !busy {
		return limited(limit, "%s", why)
	}
	p := problem("busy", "%s", why)
	p.Limit = limit
	return p
}

// shared serves a request within the share of its caller.
func (c *call) shared() error {
	counted := !c.route.open && !c.isOwner()
	if err := c.h.memory.Enter(&c.Ticket, c.caller.Name, c.route.weight(c.r), counted, overLimit); err != nil {
		return err
	}
	defer c.Leave()
	c.pacer.of, c.pacer.ended = &c.Ticket, c.r.Context().Done()
	if c.r.Method == http.MethodGet && !c.route.open { // the work for an answer comes before its bytes
		c.pacer.moved(paceBytes)
	}
	return c.serve()
}
