package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/shipped"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// candidate is a machine that waits for its turn. It watches the head of the bucket, and opens the store when the rules
// of package lease allow that. Any goroutine may call turn and take; the other methods are for one at a time.
type candidate struct {
	site   // held by front
	front  *Store
	opts   *Options
	events *eventFeed

	bucket    *cold.Bucket // only looks
	source    *shipped.Source
	announcer *lease.Announcer
	random    func() uint64
	zero      time.Time // of the steady clock
	watch     lease.Watch
	kept      keptWatch
	rehearsal rehearsal
	interim   *interim // set between a restore and the first attempt to lead

	holds    *holding   // nil until the directory is read, and after it has changed
	past     suspicions // of that directory
	seen     bool       // a look has shown a head
	probed   *cold.Tier // with which the bucket has passed the probe; nil before that
	problem  error      // why the last attempt failed: to probe, to keep records, or to take over
	again    time.Time  // no such attempt is made before then
	failures int        // attempts to lead, in a row, in which the bucket answered and was of no use
	took     takeover   // the one that filled the directory, zero for none
	said     string     // in the last EventWaiting
	marked   *bool      // seen at the last call of markDirectory; nil before the first
	unheard  bool       // the last announcement failed

	takes   chan chan error // requests to take over at once, each with room for its answer
	asked   []chan error    // those that wait for their answer
	changed mark.Mark       // counts the changes of the leader
	mu      struct {
		sync.Mutex
		leader  cold.Lease
		problem error
	}
}

// The times of a candidate.
const (
	lookWithin  = 5 * time.Second // for one look at the head
	probeWithin = time.Minute     // for a probe, which takes up to 20 s on some healthy servers
	triesAgain  = 2 * time.Second // the pause after a failed attempt that has not taken the bucket
)

// newCandidate makes no request. The caller holds the lock of the directory.
func newCandidate(s *Store) *candidate {
	o, random := &s.opts, randomOf(s.opts.FS)
	return &candidate{
		site: s.site, front: s, opts: o, events: s.events, random: random, zero: time.Now(), takes: make(chan chan error),
		bucket: cold.NewBucket(o.Cold, random), source: shipped.NewSource(o.Cold, random),
		announcer: lease.NewAnnouncer(o.Cold, o.Name, o.Address, random()),
		rehearsal: rehearsal{source: shipped.NewSource(o.Cold, random)},
	}
}

// await returns the open store when it is this machine's turn. After an error it may be called again.
func (c *candidate) await(ctx context.Context) (*writer, error) {
	defer c.announcer.Withdraw()
	defer c.endInterim()
	defer c.rehearsal.stop()
	for {
		s, pause, err := c.step(ctx)
		if err == nil { // a directory whose settings were refused has joined no pair
			c.markDirectory(s)
		}
		if s == nil && ctx.Err() != nil {
			err = ctxerr.Error(ctx)
			if problem := c.turn().Problem; problem != nil {
				err = fmt.Errorf("%w; this machine could not become the leader: %w", err, problem)
			}
		}
		if s != nil || err != nil {
			c.answer(err)
			return s, err
		}
		select {
		case <-time.After(pause):
		case answer := <-c.takes:
			c.asked, c.again = append(c.asked, answer), time.Time{}
		case <-ctx.Done():
		}
	}
}

// step looks at the head, and does what follows from it. It returns the store, the pause before the next step, or an
// error that waiting does not mend.
func (c *candidate) step(ctx context.Context) (s *writer, pause time.Duration, err error) {
	if c.holds == nil {
		if c.holds, err = readHolding(ctx, c.fs, c.opts); err != nil {
			return nil, 0, err
		}
	}
	limited, cancel := context.WithTimeout(ctx, lookWithin)
	head, err := c.bucket.Look(limited)
	if err != nil && limited.Err() != nil {
		err = fmt.Errorf("read the bucket's manifest: %w: no response within %v", object.ErrUnavailable, lookWithin)
	}
	cancel()
	switch {
	case ctx.Err() != nil:
		return nil, 0, nil
	case err == nil:
		c.seen = true
		c.watch.Saw(&head, time.Since(c.zero))
		return c.act(ctx, &head)
	case c.seen, mayPass(err) && !errors.Is(err, cold.ErrNoHead):
	case !errors.Is(err, cold.ErrNoHead):
		return nil, 0, err
	case c.holds.Store != [16]byte{} || !notes.PairHasLog(c.fs):
		return c.lead(ctx, nil)
	default:
		err = fmt.Errorf("%w. This machine has been a follower, so it does not start a new log: mount the bucket's disk, "+
			"or remove %s from the directory", err, notes.PairName)
	}
	c.say(c.leader(), translate(err))
	c.answer(translate(err))
	return nil, c.watch.Pause(), nil
}

// act is step after a look that has succeeded.
func (c *candidate) act(ctx context.Context, head *cold.Head) (s *writer, pause time.Duration, err error) {
	stand, err := c.holds.stand(head, c.opts, c.past)
	if err != nil {
		return nil, 0, err
	}
	if stand != atHome {
		c.endInterim()
	}
	if len(c.asked) > 0 && stand != atHome && c.watch.Alive() {
		c.answer(fmt.Errorf("%w: %s is still running: it changed the bucket's manifest %v ago", ErrFenced,
			nameIn(head.Lease), c.watch.Still().Round(time.Second)))
	}
	due := c.watch.MayTake() || len(c.asked) > 0 && c.watch.Quiet()
	switch {
	case stand == atHome:
		return c.lead(ctx, nil)
	case time.Now().Before(c.again):
	case due && (stand == aCopy || head.LastSeq() == 0):
		return c.lead(ctx, head)
	case due:
		if c.attempt(c.takeOver(ctx, head)) {
			return nil, 0, nil
		}
	default:
		c.attempt(c.getReady(ctx, head, stand))
	}
	if ctx.Err() == nil {
		leader := head.Lease
		if c.watch.MayTake() { // its lease has ended
			leader.Name, leader.Address = "", ""
		}
		c.say(leader, c.problem)
		c.announce(ctx)
	}
	return nil, c.watch.Pause(), nil
}

// attempt notes the outcome of an attempt, and reports whether it has succeeded.
func (c *candidate) attempt(err error) bool {
	if c.problem = nil; err == nil {
		return true
	}
	err = restoreError(c.front.dir, err)
	if c.answer(err); errors.Is(err, ErrFenced) { // another machine was faster, or the owner is back
		return false
	}
	c.problem = err
	if soon := time.Now().Add(c.jitter(triesAgain)); soon.After(c.again) {
		c.again = soon
	}
	return false
}

// jitter is between half of d and d, so that machines that fail together do not try again together.
func (c *candidate) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(c.random()%uint64(d/2))
}

// mostFailures is how often a machine tries to lead with a bucket that answers, but fails the probe. The probes of two
// machines can spoil each other.
const mostFailures = 5

// lead opens the store that the directory holds, or begins one. If replaces is not nil, the store takes the bucket only
// by replacing that very head. The results are those of step.
func (c *candidate) lead(ctx context.Context, replaces *cold.Head) (*writer, time.Duration, error) {
	l := &leading{replaces: replaces, took: c.took, probed: c.probed}
	if replaces != nil {
		l.took = takeover{c.opts.Now(), replaces.Lease}
	}
	if c.interim != nil {
		l.succeeds = c.interim.bucket
		defer c.endInterim() // after a failure, other machines get their chance too
	}
	c.past.copied = replaces != nil // an attempt writes into the directory that it is at home
	s := newWriter(c.front)
	c.holds = nil
	err := l.lead(ctx, s)
	switch {
	case err == nil:
		c.announcer.Withdraw() // first, or this machine would pass for its own follower
		l.watch()
		return s, 0, nil
	case errors.Is(err, cold.ErrAlive), errors.Is(err, cold.ErrOtherStore):
		return nil, c.jitter(triesAgain / 10), nil
	case errors.Is(err, cold.ErrFenced), errors.Is(err, lease.ErrLost) && !errors.Is(err, cold.ErrNoHead):
		c.past.outdated = true
		return nil, c.jitter(triesAgain / 10), nil
	case mayPass(err):
		c.failures = 0
	case errors.Is(err, object.ErrDenied), !errors.Is(err, cold.ErrUnavailable), c.failures == mostFailures:
		c.failures = 0
		return nil, 0, err
	default:
		c.failures++
	}
	c.say(c.leader(), translate(err))
	c.answer(translate(err))
	return nil, c.jitter(triesAgain), nil
}

// mayPass reports whether an error of the bucket can end without anybody's help. Besides outages, that is true of
// credentials that are being refreshed, and of a clock that is not set yet after a boot.
func mayPass(err error) bool {
	var refusal *object.Error
	return errors.Is(err, object.ErrUnavailable) || errors.As(err, &refusal) &&
		slices.Contains([]string{"ExpiredToken", "TokenRefreshRequired", "RequestTimeTooSkewed"}, refusal.Code)
}

// nameIn names the owner of a bucket for a message.
func nameIn(l cold.Lease) string {
	if l.Length == 0 {
		return "a store without a lease"
	}
	return l.Name
}

func (c *candidate) leader() cold.Lease {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.leader
}

// say notes for which machine this one waits, and why it could not take over. It reports a change as an event.
func (c *candidate) say(leader cold.Lease, problem error) {
	detail := fmt.Sprintf("%s is the leader, with a lease of %v; this machine is a follower", leader.Name, leader.Length)
	switch {
	case !c.seen:
		detail = "this machine is waiting for the bucket"
	case leader.Length == 0:
		detail = "the bucket has an owner without a lease"
		problem = cmp.Or(problem, errNoLease)
	case leader.Name == "":
		detail = "no machine is the leader, and this one has not taken over yet"
	}
	c.mu.Lock()
	other := leader.Name != c.mu.leader.Name || leader.Address != c.mu.leader.Address
	c.mu.leader, c.mu.problem = leader, problem
	c.mu.Unlock()
	if other {
		c.changed.Advance(c.changed.At() + 1)
	}
	if says := fmt.Sprint(detail, problem != nil); says != c.said { // the text of a problem may differ each time
		c.said = says
		c.events.emit(Event{Kind: EventWaiting, Detail: detail, Err: problem})
	}
}

var errUnchecked = fmt.Errorf("%w: this machine has not finished its first check of the bucket", ErrUnavailable)

var errNoLease = fmt.Errorf("%w: its owner has no lease, so there is no automatic failover; give the owner a lease, "+
	"or use `aof promote` if it is gone", ErrFenced)

// announce makes this machine known to the leader. It reports the first failure in a row.
func (c *candidate) announce(ctx context.Context) {
	err := c.announcer.Announce(ctx, c.report(ctx))
	if err != nil && !c.unheard && ctx.Err() == nil {
		c.events.emit(Event{Kind: EventFailed, Err: translate(err)})
		if errors.Is(err, object.ErrDenied) { // the rights may have changed since the probe
			c.probed = nil
		}
	}
	c.unheard = c.announcer.Failed()
}

// turn is the Turn of a machine that waits.
func (c *candidate) turn() Turn {
	changed := c.changed.Reached(c.changed.At() + 1)
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.mu.leader
	return Turn{Lease: l.Length, Leader: l.Name, Address: l.Address, Problem: c.mu.problem, Changed: changed}
}

// take makes await take over before the lease has run out, also from an owner without a lease. It returns nil when
// await has the store, and once ended is closed. ErrFenced: there are signs of life, or another machine was faster.
func (c *candidate) take(ctx context.Context, ended <-chan struct{}) error {
	answer := make(chan error, 1)
	for takes := c.takes; ; takes = nil {
		select {
		case takes <- answer:
		case err := <-answer:
			return err
		case <-ended:
			return nil
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
	}
}

// answer ends the calls of take.
func (c *candidate) answer(err error) {
	for _, to := range c.asked {
		to <- err
	}
	c.asked = nil
}
