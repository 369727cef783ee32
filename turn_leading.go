package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/tier/cold"
)

// leading is the part of a store that holds its lease. The methods that Open and Close call do nothing if it is nil.
type leading struct {
	store     *writer
	replaces  *cold.Head   // see cold.Tenancy
	succeeds  *cold.Bucket // likewise
	probed    *cold.Tier   // see candidate
	took      takeover
	holder    *lease.Holder
	confirmer *lease.Confirmer
	serves    atomic.Bool // Open has returned the store

	roster   *lease.Roster
	cancel   context.CancelFunc // ends the goroutines of watch
	watchers sync.WaitGroup

	drains  bool  // Close was called
	lacking error // why the bucket may lack something after drain
}

// takeover is when a machine took the bucket, and the lease of the machine that had it before.
type takeover struct {
	at   time.Time
	from cold.Lease
}

// lead opens a store and takes its bucket. After an error the store is closed, and the lock is still held.
func (l *leading) lead(ctx context.Context, s *writer) error {
	l.store, l.confirmer, s.leading = s, lease.NewConfirmer(), l
	if err := s.open(ctx); err != nil {
		return err
	}
	if err := l.take(ctx); err != nil {
		_ = s.close() // no caller has appended
		return err
	}
	l.serves.Store(true)
	if !l.took.at.IsZero() {
		s.events.emit(Event{Kind: EventTookOver, Detail: "this machine has taken over from " + nameIn(l.took.from)})
	}
	l.roster = lease.NewRoster(s.opts.Cold, s.opts.accessDigest)
	return nil
}

// watch starts the goroutines of a leader that serves: it reads which machines follow, and watches its disk.
func (l *leading) watch() {
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(context.Background())
	l.watchers.Go(func() { l.roster.Run(ctx, l.checkTail) })
	l.watchers.Go(func() {
		l.recordReplaced(ctx)
		l.handOverWhileFull(ctx)
	})
}

// checkTail uploads packs if the journal tail has lost an object, which may be why a follower cannot take over.
func (l *leading) checkTail(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	u := l.store.uploads
	_ = u.mover.Tail.Check(ctx) // a check that fails is repeated with the next report
	u.mendTail()
}

// recordReplaced renews the record of replaced leaders under the present claim, so that a successor trusts it.
func (l *leading) recordReplaced(ctx context.Context) {
	b := l.store.uploads.mover.Bucket
	if replaced := b.Home.Untold().All(); replaced != nil {
		_ = lease.Amend(ctx, l.store.opts.Cold, func(h *lease.History) bool { // see candidate.replaced
			h.Claim, h.Replaced = b.Head.State().Claim, replaced
			return true
		})
	}
}

// keep puts journal and bucket under the lease, before the journal starts.
func (l *leading) keep(b *mover.Bucket) {
	if l == nil {
		return
	}
	s := l.store
	l.holder = lease.Hold(b.Head, lease.Config{
		Lease: s.opts.lease(), Replaces: l.replaces, Succeeds: l.succeeds, Now: s.opts.Now,
		Lost: s.journal.Depose, Tell: l.tell, Disk: s.journal.Disk,
	})
	b.Lease = l.holder
	b.Packs.ProbedBy(l.probed)
	s.journal.Under(l.holder)
}

func (l *leading) start() {
	if l != nil {
		l.holder.Start()
	}
}

// take returns when the bucket is this life's, and knows the store.
func (l *leading) take(ctx context.Context) error {
	s, m := l.store, l.store.uploads.mover
	start := func() {
		s.journal.GetReady()
		m.TellAll()
	}
	var failure error
	err := s.coordinator.Await(ctx, start, func(w *coordinator.Wait) bool {
		if w.Watch(l.holder.Changed()); m.Leads() && l.holder.Status().Left > 0 {
			return true
		}
		failure = cmp.Or(m.Fenced(), s.journal.Err(), w.BucketFailure(), w.Obstacle(coordinator.Activate))
		return failure != nil
	})
	if err != nil {
		return cmp.Or(m.Fenced(), err) // a fence makes the journal fail too
	}
	return failure
}

// listener returns the function for the mover's events, which passes them on to tell. If the mover has stopped for
// good, the lease is lost instead: another machine can do better then.
func (l *leading) listener(tell func(mover.Event)) func(mover.Event) {
	if l == nil {
		return tell
	}
	return func(e mover.Event) {
		if mover.IsFenced(e.Err) && (e.Move.Kind != mover.Visit || errors.Is(e.Err, cold.ErrFenced)) {
			l.holder.Lose(e.Err)
		} else {
			tell(e)
		}
	}
}

// tell reports a change of the lease.
func (l *leading) tell(now lease.Status) {
	s := l.store
	switch {
	case !l.serves.Load():
	case now.Lost != nil:
		s.events.emit(Event{Kind: EventFenced, Err: translate(now.Lost)})
	case now.Lapsed && errors.Is(now.Trouble, lease.ErrSuspended):
		s.events.emit(Event{Kind: EventLapsed, Err: fmt.Errorf("%w: %w", ErrFull, now.Trouble)})
	case now.Lapsed:
		why := cmp.Or(now.Trouble, errors.New("the bucket has not responded in time, or this machine was paused"))
		s.events.emit(Event{Kind: EventLapsed, Err: fmt.Errorf(
			"%w: the lease of %v has expired, and appends wait until it is renewed: %w", ErrUnavailable, s.opts.Lease, why)})
	default:
		s.uploads.mover.Retry()
		s.uploads.ask() // the pause after the failed uploads may be long by now
		s.events.emit(Event{Kind: EventRenewed, Detail: "the lease has been renewed, and appends continue"})
	}
}

func (l *leading) turn() Turn {
	o, changed := l.store.opts, l.holder.Changed()
	next := changed.Reached(changed.At() + 1)
	now := l.holder.Status()
	t := Turn{
		Lease: o.Lease, Leads: true, Lapsed: now.Lapsed, Left: now.Left, Leader: o.Name, Address: o.Address,
		TookOver: l.took.at, From: l.took.from.Name, HandedOver: l.took.from.GivenBack, Changed: next,
	}
	if now.Lapsed {
		t.Problem = cmp.Or(translate(now.Trouble), errNoResponse)
	}
	t.Stale = cmp.Or(translate(now.Lost), staleness(l.holder.Age(), o.Lease, t.Problem))
	for _, f := range l.roster.Followers() {
		t.Followers = append(t.Followers, Follower(f))
	}
	if now.Lost != nil {
		t.Leads, t.Lost, t.Followers = false, translate(now.Lost), nil
		t.Lease, t.Leader, t.Address = now.By.Length, now.By.Name, now.By.Address
	}
	return t
}

// drain refuses further appends, and uploads the accepted ones.
func (l *leading) drain() {
	if l == nil || l.holder.Status().Lost != nil {
		return
	}
	s := l.store
	ctx, cancel := context.WithTimeout(context.Background(), s.opts.CloseTimeout)
	defer cancel()
	s.consumers.storeOrders(ctx)
	s.journal.RefuseCallers()
	if l.drains, l.lacking = true, s.uploads.insist(ctx, s.uploads.accepted); l.lacking == nil {
		s.uploads.restock(ctx)
	}
}

// closing ends the waits for the lease, which would keep the store's goroutines from ending.
func (l *leading) closing() {
	if l != nil {
		l.store.journal.RefuseCallers()
		l.holder.Closing()
	}
}

// stop ends the renewals, once the journal is closed. It gives the lease back if the bucket has everything. Otherwise
// this machine has a lease's time to come back, and to go on with what only it has.
func (l *leading) stop(durable bool) {
	if l == nil {
		return
	}
	l.holder.Stop()
	if l.cancel != nil {
		l.cancel()
		l.watchers.Wait()
	}
	if !l.drains || l.holder.Status().Lost != nil {
		return
	}
	s, err := l.store, l.lacking
	if err == nil && !durable {
		err = errors.New("the journal was not closed cleanly")
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), s.opts.CloseTimeout)
		defer cancel()
		err = translate(l.holder.GiveBack(ctx))
	}
	if err != nil {
		s.events.emit(Event{Kind: EventFailed, Err: fmt.Errorf(
			"the lease was not released, so another machine takes over only when it has expired: %w", err)})
	}
}
