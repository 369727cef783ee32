package lease

import (
	"cmp"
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
	ErrLost = errors.New("no longer the leader")
	// ErrRunOut says that the lease had run out when the store was closed.
	ErrRunOut = errors.New("the lease had expired when the store was closed")
	// ErrSuspended is the Trouble of a lease between Suspend and Resume.
	ErrSuspended = errors.New("the disk is full, so this machine is offering leadership to another")
)

// Config is what a Holder works with.
type Config struct {
	Lease    cold.Lease
	Replaces *cold.Head       // see cold.Tenancy
	Succeeds *cold.Bucket     // see cold.Tenancy
	Now      func() time.Time // the wall clock

	// Disk returns a number for the write that is under way, 0 for none, and why the machine takes no more appends. The
	// lease is not renewed after such an error, nor while one write lasts for longer than the lease. It may be nil.
	Disk func() (write uint64, err error)

	// Lost is called once, before any caller learns from the Holder that the lease is lost. It must not wait. It may be
	// nil.
	Lost func(error)
	// Tell is called from a goroutine of the Holder when the lease has run out, holds again, or is lost. It may be nil.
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

// Holder renews the lease of an owner, and says whether it holds. Until the bucket is taken, the lease counts as
// holding: the claim needs a decision, and the store has no callers yet. Any goroutine may call the methods.
type Holder struct {
	cfg    Config
	bucket *cold.Bucket
	zero   time.Time // of the steady clock

	term     atomic.Pointer[Term] // nil until the bucket is taken
	lost     atomic.Bool
	closing  atomic.Bool
	paused   atomic.Bool               // see Suspend
	offer    atomic.Pointer[time.Time] // until when the lease is left to other machines: see Offer
	renewals mark.Mark                 // counts the puts of the head that succeeded
	changed  mark.Mark                 // see Changed
	losing   sync.Once

	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu struct {
		sync.Mutex
		status Status
	}
}

// Hold makes a bucket that is not taken yet put a lease into its head. The caller calls Start, and then Stop.
func Hold(bucket *cold.Bucket, cfg Config) *Holder {
	h := &Holder{cfg: cfg, bucket: bucket, zero: time.Now()}
	bucket.Under(cold.Tenancy{
		Lease: cfg.Lease, Replaces: cfg.Replaces, Succeeds: cfg.Succeeds, Putting: h.putting, Deposed: h.deposed,
	})
	return h
}

// Start starts the goroutines.
func (h *Holder) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	h.workers.Go(func() { h.renew(ctx) })
	h.workers.Go(func() { h.report(ctx) })
}

// Stop ends the renewals and every wait.
func (h *Holder) Stop() {
	h.cancel()
	h.workers.Wait()
	h.closing.Store(true)
	h.renewals.End()
	h.changed.End()
}

// GiveBack lets another machine take over at once. It is called after Stop, when nothing is acknowledged any more.
func (h *Holder) GiveBack(ctx context.Context) error {
	return cold.Patiently(ctx, cold.Patience{}, nil, func() error { return h.bucket.GiveBack(ctx) })
}

// Suspend makes the lease count as run out, so that nothing more is acknowledged. The renewals go on. The caller then
// calls Resume or Offer.
func (h *Holder) Suspend() { h.update(func(*Status) { h.paused.Store(true) }) }

// Resume ends Suspend.
func (h *Holder) Resume() { h.update(func(s *Status) { s.Trouble = nil; h.paused.Store(false) }) }

// Offer gives a suspended lease back, so that another machine can take over at once. If none has done so after
// patience, the next renewal takes the lease again, and resumes it.
func (h *Holder) Offer(patience time.Duration) {
	until := time.Now().Add(patience)
	h.offer.Store(&until)
	h.wake()
}

func (h *Holder) now() Moment {
	return Moment{Steady: time.Since(h.zero), Wall: time.Duration(h.cfg.Now().UnixNano())}
}

// putting notes that a put of the head begins. The bucket calls it and its result for one put at a time.
func (h *Holder) putting() (landed func()) {
	began := h.now()
	return func() {
		t := Term{Length: h.cfg.Lease.Length}
		if before := h.term.Load(); before != nil {
			t = *before
		}
		t = t.Renewed(began)
		h.term.Store(&t)
		h.update(func(s *Status) { s.Trouble = nil })
		h.renewals.Advance(h.renewals.At() + 1)
	}
}

func (h *Holder) deposed(by cold.Lease) {
	taker := "a restore or a standalone server"
	if by.Length > 0 {
		taker = by.Name
	}
	h.lose(by, fmt.Errorf("%w: %s has taken over; close the store, and open it again to rejoin the pair",
		ErrLost, taker))
}

// Lose ends the lease for good, because this life may not change the bucket any more.
func (h *Holder) Lose(why error) { h.lose(cold.Lease{}, fmt.Errorf("%w: %w", ErrLost, why)) }

func (h *Holder) lose(by cold.Lease, err error) {
	h.losing.Do(func() {
		if h.cfg.Lost != nil {
			h.cfg.Lost(err)
		}
		h.update(func(s *Status) { s.Lost, s.By = err, by })
		h.lost.Store(true)
	})
}

// update applies change to the status, brings the status up to date with the clocks, and returns it.
func (h *Holder) update(change func(*Status)) Status {
	now := h.now()
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.status
	before := *s
	change(s)
	s.Left, s.Lapsed = 0, false
	if t := h.term.Load(); t != nil && s.Lost == nil {
		s.Left, s.Lapsed = min(max(0, t.Length-t.Age(now)), t.Length), !t.Holds(now)
	}
	if h.paused.Load() && s.Lost == nil {
		s.Left, s.Lapsed, s.Trouble = 0, true, cmp.Or(s.Trouble, ErrSuspended)
	}
	if s.Lapsed != before.Lapsed || (s.Lost == nil) != (before.Lost == nil) {
		h.changed.Advance(h.changed.At() + 1)
	}
	return *s
}

// Status returns the state of the lease.
func (h *Holder) Status() Status { return h.update(func(*Status) {}) }

// Changed counts up when the lease runs out, holds again or is lost, and at Closing. It ends with Stop.
func (h *Holder) Changed() *mark.Mark { return &h.changed }

// Holds reports whether the owner may acknowledge. If it may not and err is nil, another call is worthwhile once
// Changed has counted up.
func (h *Holder) Holds() (ok bool, err error) {
	if t := h.term.Load(); !h.lost.Load() && !h.paused.Load() && (t == nil || t.Holds(h.now())) {
		return true, nil
	}
	switch s := h.Status(); {
	case s.Lost != nil:
		return false, s.Lost
	case s.Lapsed && h.closing.Load():
		return false, ErrRunOut
	default:
		return !s.Lapsed, nil
	}
}

// Closing makes a lease that has run out an error of Holds, because the store cannot wait any longer. The renewals go
// on.
func (h *Holder) Closing() {
	h.closing.Store(true)
	h.wake()
}

func (h *Holder) wake() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.changed.Advance(h.changed.At() + 1)
}

// GiveWay waits while a renewal is late, for half of the lease at most. An upload calls it before each piece that it
// sends, so that a full line lets the head through. h may be nil.
func (h *Holder) GiveWay(stop <-chan struct{}) {
	if h == nil {
		return
	}
	renewed := h.renewals.At()
	if t := h.term.Load(); t == nil || !t.Late(h.now()) || h.lost.Load() {
		return
	}
	select {
	case <-h.renewals.Reached(renewed + 1):
	case <-time.After(h.cfg.Lease.Length / 2):
	case <-stop:
	}
}

// renew puts the head whenever a third of the lease has passed since the last put.
func (h *Holder) renew(ctx context.Context) {
	select {
	case <-h.renewals.Reached(1):
	case <-ctx.Done():
	}
	disk := diskWatch{look: h.cfg.Disk, patience: h.cfg.Lease.Length}
	for given := (*time.Time)(nil); ctx.Err() == nil && !h.lost.Load(); {
		changed := h.changed.At() // an append may be the first to see that the wall clock has jumped
		offer := h.offer.Load()
		if due := h.term.Load().Due(h.now()); due > 0 && offer == nil {
			sleep(ctx, due, h.changed.Reached(changed+1))
			continue
		}
		next := time.Now().Add(min(time.Second, h.cfg.Lease.Length/12))
		err := disk.trouble()
		switch waits := offer != nil && time.Now().Before(*offer); {
		case waits && offer != given:
			if err = h.bucket.GiveBack(ctx); err == nil {
				given = offer
			}
		case waits, err != nil:
			err = cmp.Or(h.bucket.Replaced(ctx), err)
		default: // only a renewal proves that no machine has accepted an offer, or still can
			if err = h.bucket.Renew(ctx); err == nil && offer != nil {
				h.offer.Store(nil)
				h.Resume()
			}
		}
		if errors.Is(err, cold.ErrFenced) {
			h.Lose(err)
		} else if err != nil && ctx.Err() == nil {
			h.update(func(s *Status) { s.Trouble = err })
		}
		sleep(ctx, time.Until(next), nil)
	}
}

// diskWatch finds out whether another machine would serve better, because the disk of this one has failed or hangs.
type diskWatch struct {
	look     func() (uint64, error) // see Config.Disk
	patience time.Duration
	write    uint64    // the one that was under way at the last look
	since    time.Time // when it was first seen
}

// trouble returns why the lease is not to be renewed, or nil.
func (d *diskWatch) trouble() error {
	if d.look == nil {
		return nil
	}
	write, err := d.look()
	if write == 0 || write != d.write {
		d.write, d.since = write, time.Now()
	} else if lasts := time.Since(d.since); err == nil && lasts >= d.patience {
		err = fmt.Errorf("a write to its disk has been stalled for %v", lasts.Round(time.Second))
	}
	if err != nil {
		return fmt.Errorf("this machine is giving up leadership: %w", err)
	}
	return nil
}

// report notices when the lease runs out, and calls Tell. A slow listener holds up no renewal.
func (h *Holder) report(ctx context.Context) {
	for lapsed := false; ; {
		changed := h.changed.At()
		s := h.Status()
		if h.cfg.Tell != nil && (s.Lapsed != lapsed || s.Lost != nil) {
			h.cfg.Tell(s)
		}
		if lapsed = s.Lapsed; s.Lost != nil || ctx.Err() != nil {
			return
		}
		if s.Left == 0 {
			s.Left = h.cfg.Lease.Length
		}
		sleep(ctx, s.Left, h.changed.Reached(changed+1))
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
