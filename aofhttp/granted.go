package aofhttp

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// granted is what a command was let do. Once the caller may not do that any more, the command ends.
type granted struct {
	may  func(Right, string) bool
	live atomic.Bool // the command waits for new records

	mu     sync.Mutex
	rights map[asked]bool
}

type asked struct {
	right  Right
	stream string
}

// ask is the Caller.May of the command.
func (g *granted) ask(right Right, stream string) bool {
	if g.may == nil || !g.may(right, stream) {
		return false
	}
	if right != List { // of which there may be as many as streams
		g.mu.Lock()
		g.rights[asked{right, stream}] = true
		g.mu.Unlock()
	}
	return true
}

// lost returns the first right that a caller has no more, as a problem.
func (g *granted) lost(caller *Caller) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for a := range g.rights {
		if err := caller.may(a.right, a.stream); err != nil {
			return err
		}
	}
	return nil
}

// watch ends a command whose caller may not do any more what it does, or that is a live reader on a stale machine.
func (c *call) watch(ctx context.Context, rights *granted, interrupt func(error)) {
	tick := c.h.recheck()
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		caller, err := c.admit()
		if err == nil {
			err = rights.lost(&caller)
		}
		if err == nil && rights.live.Load() {
			err = checkStale(c)
		}
		if err != nil {
			c.writeBy(time.Now().Add(quiet)) // it may be waiting for a client that takes nothing
			interrupt(err)
			return
		}
	}
}
