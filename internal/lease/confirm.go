package lease

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/tier/cold"
)

// Age returns the time since the last successful renewal began, or 0 before the bucket is taken.
func (h *Holder) Age() time.Duration {
	if t := h.term.Load(); t != nil {
		return t.Age(h.now())
	}
	return 0
}

// Confirmer checks that a leader has not been replaced. A lease that holds does not prove that: the clocks of a paused
// machine may have stood still, and an operator can force a failover early. Any goroutine may call Confirm.
type Confirmer struct {
	begun  atomic.Uint64 // counts the checks
	token  chan struct{} // full during a check; it guards passed
	passed uint64        // the number of the last successful check
}

// NewConfirmer returns a Confirmer for one Holder.
func NewConfirmer() *Confirmer { return &Confirmer{token: make(chan struct{}, 1)} }

// Confirm returns nil if the manifest was still that of h in a read that began after the call. Callers that arrive
// during one read share the next.
func (c *Confirmer) Confirm(ctx context.Context, h *Holder) error {
	before := c.begun.Load()
	select {
	case c.token <- struct{}{}:
		defer func() { <-c.token }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if lost := h.Status().Lost; lost != nil || c.passed > before {
		return lost
	}
	check := c.begun.Add(1)
	head, err := h.bucket.Look(ctx)
	if err != nil {
		return err
	}
	if head.Taker != h.bucket.State().Head.Taker {
		// Replaced also ends the lease, so that the machine stops leading now and not at its next renewal.
		return cmp.Or(h.bucket.Replaced(ctx), fmt.Errorf("%w: the manifest is another machine's", cold.ErrFenced))
	}
	c.passed = check
	return nil
}
