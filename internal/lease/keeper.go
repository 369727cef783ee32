package lease

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/tier/cold"
)

var (
	// ErrLost says that the bucket is no longer this machine's.
	ErrLost = errors.New("this machine has lost its turn")
	// ErrRunOut says that the lease had run out when the store was closed.
	ErrRunOut = errors.New("the lease had run out when the store was closed")
)

// Config is what a Keeper works with.
type Config struct {
	Lease    cold.Lease
	Replaces *cold.Head       // see cold.Tenancy
	Now      func() time.Time // the wall clock

	// Lost is called once, before any caller learns from the Keeper that the lease is lost. It must not wait. It may be
	// nil.
	Lost func(error)
	// Tell is called from a goroutine of the Keeper when the lease has run out, holds again, or is lost. It may be nil.
	Tell func(Status)
}

// Status is the state of a lease at one moment.
type Status struct {
	Left    time.Duration // 0 if the lease has run out or is lost
	Lapsed  bool          // the lease has run out, and is not known to be lost
	Trouble error         // why the last renewal failed, nil after a success
	Lost    error         // is ErrLost
	By      cold.Lease    // of the machine that has taken over, if that is known
}

// Keeper renews the lease of an owner, and says whether it holds. Until the bucket is taken, the lease counts as
// holding: the claim needs a decision, and the store has no callers yet. Any goroutine may call the methods.
type Keeper struct {
	cfg    Config
	bucket *cold.Bucket
	zero   time.Time // of the steady clock

	term     atomic.Pointer[Term] // nil until the bucket is taken
	lost     atomic.Bool
	closing  atomic.Bool
	renewals mark.Mark // counts the puts of the head that succeeded
	changed  mark.Mark // see Changed
	losing   sync.Once

	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu struct {
		sync.Mutex
		status Status
	}
}

// Keep makes a bucket that is not taken yet put a lease into its head. The caller calls Start, and then Stop.
func Keep(bucket *cold.Bucket, cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, bucket: bucket, zero: time.Now()}
	bucket.Under(cold.Tenancy{Lease: cfg.Lease, Replaces: cfg.Replaces, Putting: k.putting, Deposed: k.deposed})
	return k
}

// Start starts the goroutines.
func (k *Keeper) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	k.cancel = cancel
	k.workers.Go(func() { k.renew(ctx) })
	k.workers.Go(func() { k.report(ctx) })
}

// Stop ends the renewals and every wait.
func (k *Keeper) Stop() {
	k.cancel()
	k.workers.Wait()
	k.closing.Store(true)
	k.renewals.End()
	k.changed.End()
}

// GiveBack lets another machine take over at once. It is called after Stop, when nothing is acknowledged any more.
func (k *Keeper) GiveBack(ctx context.Context) error {
	return cold.Patiently(ctx, cold.Patience{}, nil, func() error { return k.bucket.GiveBack(ctx) })
}

func (k *Keeper) now() Moment {
	return Moment{Steady: time.Since(k.zero), Wall: time.Duration(k.cfg.Now().UnixNano())}
}

// putting notes that a put of the head begins. The bucket calls it and its result for one put at a time.
func (k *Keeper) putting() (landed func()) {
	began := k.now()
	return func() {
		t := Term{Length: k.cfg.Lease.Length}
		if before := k.term.Load(); before != nil {
			t = *before
		}
		t = t.Renewed(began)
		k.term.Store(&t)
		k.update(func(s *Status) { s.Trouble = nil })
		k.renewals.Advance(k.renewals.At() + 1)
	}
}

func (k *Keeper) deposed(by cold.Lease) {
	taker := "a store without a lease"
	if by.Length > 0 {
		taker = by.Name
	}
	k.lose(by, fmt.Errorf("%w: %s has taken over; close the store, and open it again to wait for the next turn",
		ErrLost, taker))
}

// Lose ends the lease for good, because this life may not change the bucket any more.
func (k *Keeper) Lose(why error) { k.lose(cold.Lease{}, fmt.Errorf("%w: %w", ErrLost, why)) }

func (k *Keeper) lose(by cold.Lease, err error) {
	k.losing.Do(func() {
		if k.cfg.Lost != nil {
			k.cfg.Lost(err)
		}
		k.update(func(s *Status) { s.Lost, s.By = err, by })
		k.lost.Store(true)
	})
}

// update applies change to the status, brings the status up to date with the clocks, and returns it.
func (k *Keeper) update(change func(*Status)) Status {
	now := k.now()
	k.mu.Lock()
	defer k.mu.Unlock()
	s := &k.mu.status
	before := *s
	change(s)
	s.Left, s.Lapsed = 0, false
	if t := k.term.Load(); t != nil && s.Lost == nil {
		s.Left, s.Lapsed = min(max(0, t.Length-t.Age(now)), t.Length), !t.Holds(now)
	}
	if s.Lapsed != before.Lapsed || (s.Lost == nil) != (before.Lost == nil) {
		k.changed.Advance(k.changed.At() + 1)
	}
	return *s
}

// Status returns the state of the lease.
func (k *Keeper) Status() Status { return k.update(func(*Status) {}) }

// Changed counts up when the lease runs out, holds again or is lost, and at Closing. It ends with Stop.
func (k *Keeper) Changed() *mark.Mark { return &k.changed }

// Holds reports whether the owner may acknowledge. If it may not and err is nil, another call is worthwhile once
// Changed has counted up.
func (k *Keeper) Holds() (ok bool, err error) {
	if t := k.term.Load(); !k.lost.Load() && (t == nil || t.Holds(k.now())) {
		return true, nil
	}
	switch s := k.Status(); {
	case s.Lost != nil:
		return false, s.Lost
	case s.Lapsed && k.closing.Load():
		return false, ErrRunOut
	default:
		return !s.Lapsed, nil
	}
}

// Closing makes a lease that has run out an error of Holds, because the store cannot wait any longer. The renewals go
// on.
func (k *Keeper) Closing() {
	k.closing.Store(true)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.changed.Advance(k.changed.At() + 1)
}

// GiveWay waits while a renewal is late, for half of the lease at most. An upload calls it before each piece that it
// sends, so that a full line lets the head through. k may be nil.
func (k *Keeper) GiveWay(stop <-chan struct{}) {
	if k == nil {
		return
	}
	renewed := k.renewals.At()
	if t := k.term.Load(); t == nil || !t.Late(k.now()) || k.lost.Load() {
		return
	}
	select {
	case <-k.renewals.Reached(renewed + 1):
	case <-time.After(k.cfg.Lease.Length / 2):
	case <-stop:
	}
}

// renew puts the head whenever a third of the lease has passed since the last put.
func (k *Keeper) renew(ctx context.Context) {
	select {
	case <-k.renewals.Reached(1):
	case <-ctx.Done():
	}
	for ctx.Err() == nil && !k.lost.Load() {
		changed := k.changed.At() // an append may be the first to see that the wall clock has jumped
		if due := k.term.Load().Due(k.now()); due > 0 {
			sleep(ctx, due, k.changed.Reached(changed+1))
			continue
		}
		next := time.Now().Add(min(time.Second, k.cfg.Lease.Length/12))
		if err := k.bucket.Renew(ctx); errors.Is(err, cold.ErrFenced) {
			k.Lose(err)
		} else if err != nil && ctx.Err() == nil {
			k.update(func(s *Status) { s.Trouble = err })
		}
		sleep(ctx, time.Until(next), nil)
	}
}

// report notices when the lease runs out, and calls Tell. A slow listener holds up no renewal.
func (k *Keeper) report(ctx context.Context) {
	for lapsed := false; ; {
		changed := k.changed.At()
		s := k.Status()
		if k.cfg.Tell != nil && (s.Lapsed != lapsed || s.Lost != nil) {
			k.cfg.Tell(s)
		}
		if lapsed = s.Lapsed; s.Lost != nil || ctx.Err() != nil {
			return
		}
		if s.Left == 0 {
			s.Left = k.cfg.Lease.Length
		}
		sleep(ctx, s.Left, k.changed.Reached(changed+1))
	}
}

// sleep waits for d, or until wake is closed or ctx ends.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	select {
	case <-time.After(d):
	case <-wake:
	case <-ctx.Done():
	}
}
