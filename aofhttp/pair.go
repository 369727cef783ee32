package aofhttp

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/checkup"
	"github.com/aof2/aof/internal/wire"
)

// turn is that of the store. Appends to a store without a lease do not pay for the look.
func (h *Handler) turn() aof.Turn {
	if !h.paired {
		return aof.Turn{Leads: true}
	}
	return h.store.Turn()
}

// role is that of this machine in its pair, "" without a lease.
func (h *Handler) role() string {
	if !h.paired {
		return ""
	}
	return wire.RoleOf(new(h.store.Turn()))
}

// notLeader is the refusal of a machine that takes no changes at present, or nil.
func notLeader(t aof.Turn) error {
	if wire.RoleOf(&t) == wire.RoleLeads {
		return nil
	}
	p := problem("not-leader", "%s", wire.WhyNotHere(&t))
	if !t.Leads {
		p.Leader = t.Address
	}
	return p
}

// needsTurn reports whether only a leader serves the route. A command looks at the turn itself.
func (rt *route) needsTurn() bool {
	return rt.method != http.MethodGet && !rt.talks || rt.leads
}

// checkTurn refuses a request that would change the store of a machine which does not lead. A follower also refuses
// the question whether the bucket has an append, because it has taken none. It refuses readers until it has read the
// bucket, because it would list no streams.
func checkTurn(c *call) error {
	rt := c.route
	if err := confirmCurrent(c); err != nil || !c.h.paired || rt.open || rt.talks {
		return err
	}
	switch t := c.h.store.Turn(); {
	case rt.needsTurn():
		return notLeader(t)
	case wire.RoleOf(&t) != wire.RoleFollows:
	case rt.right == Append, rt.reads() && (t.Lost != nil || c.h.isBlind()):
		return notLeader(t)
	}
	return nil
}

// confirmWait is how long a read waits for its machine to confirm that it is current. Then its client tries again.
const confirmWait = 5 * time.Second

// confirmCurrent refuses a read with wire.CurrentHeader unless this machine has every record that was acknowledged with
// ack=bucket before the request.
func confirmCurrent(c *call) error {
	if !c.h.paired || !c.route.reads() || c.r.Header.Get(wire.CurrentHeader) == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(c.ctx(), confirmWait)
	defer cancel()
	err := c.h.store.ConfirmCurrent(ctx)
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		err = errors.New("the bucket has not responded within " + confirmWait.String())
	}
	return problem("not-leader", "this machine cannot confirm that it is current: %s. To read possibly stale data, "+
		"connect to its address alone", checkup.Plain(err))
}

// reads reports whether the route serves records or describes streams.
func (rt *route) reads() bool { return rt.right == List || rt.right == Read }

// checkStale refuses to keep a live reader waiting on a machine that may be out of date, where new records may never
// arrive. The events of the machine itself stay available.
func checkStale(c *call) error {
	if !c.route.reads() {
		return nil
	}
	if stale := c.h.turn().Stale; stale != nil {
		return problem("not-leader", "this machine may be out of date, so continue on the other one: %s",
			checkup.Plain(stale))
	}
	return nil
}

// recheck returns the ticker on which a request that waits checks its caller's rights, and calls checkStale.
func (h *Handler) recheck() *time.Ticker {
	return time.NewTicker(min(askAgain, cmp.Or(h.store.Options().Lease, askAgain)))
}

// isBlind reports whether a follower has not read the bucket yet.
func (h *Handler) isBlind() bool {
	if !h.sees.Load() && !h.store.Stats().BucketSeen.IsZero() {
		h.sees.Store(true)
	}
	return !h.sees.Load()
}

// afterTurn is the error of a request as its client needs it in a pair. The turn may have ended while a change waited.
// A reader may be ahead of this machine, and only a leader whose lease holds knows whether its cursor is of another
// history.
func afterTurn(c *call, err error) error {
	if err == nil || !c.h.paired || c.route == nil || c.status != 0 || errors.Is(err, aof.ErrUnsettled) {
		return err
	}
	t, p := c.h.store.Turn(), ProblemOf(err)
	waited := p.Kind == "fenced" || p.Kind == "would-block" || p.Kind == "busy"
	ahead := p.Kind == "diverged" || p.Kind == "stale" || p.Kind == "unavailable" && !t.Leads ||
		p.Kind == "invalid" && p.Next != 0 || p.Kind == "not-found" && c.query.Has("after")
	if c.route.needsTurn() && waited || ahead {
		if refused := notLeader(t); refused != nil {
			return refused
		}
	}
	return sendOn(c, err)
}

// sendOn is the error of a reader in a pair. A reader that waits for the bucket of a former leader can go on at the
// other machine.
func sendOn(c *call, err error) error {
	if !c.h.paired || c.route.right != Read || !errors.Is(err, aof.ErrFenced) {
		return err
	}
	return cmp.Or(notLeader(c.h.store.Turn()), error(problem("not-leader", "another machine has taken over")))
}

// checkReady refuses a machine that may be out of date. It also refuses a follower that could not take over: a rolling
// update must not stop the leader for it.
func (h *Handler) checkReady() error {
	switch t := h.turn(); {
	case t.Stale != nil:
		return problem("not-leader", "this machine may be out of date: run `aof status` or GET /v1/store for the reason")
	case !t.Leads && (t.Problem != nil || h.isBlind()):
		return problem("not-leader", "this follower cannot take over: run `aof status` or GET /v1/store for the reason")
	}
	return nil
}

// superseded returns an error if another store has taken the bucket of a server without a lease. That server still
// accepts appends, but can never upload them, so a load balancer should send them elsewhere.
func (h *Handler) superseded() error {
	if h.paired || h.store.Options().Cold == nil {
		return nil
	}
	return checkup.Superseded(new(h.store.Stats()))
}

// kept describes the records that takeovers took back from this machine, if the handler knows where its store is.
func (h *Handler) kept() []aof.Kept {
	dir, o := h.dir.Load(), h.store.Options()
	if dir == nil && (!h.paired || o.FS == nil) {
		return nil
	}
	// Trouble with the directory is among the other findings.
	all, _ := aof.ListKept(context.Background(), *cmp.Or(dir, new("store")), &aof.Options{FS: o.FS})
	return all
}

// writable is Store.Writable without the reasons that are about the turn. The description of the pair has those.
func (h *Handler) writable() error {
	err := h.store.Writable()
	if h.paired && (errors.Is(err, aof.ErrWouldBlock) || errors.Is(err, aof.ErrFenced)) {
		return nil
	}
	return err
}

// isOwnPast reports whether Store.Recovery tells of the program before this one. A store that follows, or has taken
// over, comes from the bucket.
func isOwnPast(s *aof.Store) bool {
	t := s.Turn()
	return t.Leads && t.TookOver.IsZero()
}
