// Package lease keeps two machines from taking appends at the same time. It hides when the owner of a bucket may
// acknowledge, when another machine may take over, and how waiting machines make themselves known.
//
// The lease protects no data: the conditional put of the head does that. No clock is compared with that of another
// machine.
//
// The rules are in this file, and are pure: they read no clock and make no request. A Holder applies them for the
// owner.
package lease

import (
	"cmp"
	"time"

	"github.com/aof2/aof/internal/tier/cold"
)

// Bounds of the length of a lease.
const (
	Shortest = time.Second
	Longest  = cold.MaxLease
)

// Moment is a time by two clocks. The steady clock never jumps, but stands still while the machine sleeps. The wall
// clock includes that sleep.
type Moment struct {
	Steady time.Duration // since any fixed time
	Wall   time.Duration // the same
}

// Term is a lease as its owner sees it.
type Term struct {
	Length time.Duration
	Began  Moment // when the newest put of the head began that is known to have succeeded
}

// Renewed returns the term after a put of the head has succeeded. The put counts from when it began, because a
// follower may have seen its head from then on.
func (t Term) Renewed(began Moment) Term {
	if began.Steady >= t.Began.Steady {
		t.Began = began
	}
	return t
}

// Age is how much of the term has passed, by the clock that says more.
func (t Term) Age(now Moment) time.Duration {
	return max(now.Steady-t.Began.Steady, now.Wall-t.Began.Wall)
}

// Holds reports whether the owner may acknowledge.
func (t Term) Holds(now Moment) bool { return t.Age(now) < t.Length }

// Due is how long the next renewal can wait.
func (t Term) Due(now Moment) time.Duration { return t.Length/3 - t.Age(now) }

// Late reports whether a renewal has been due for a sixth of the lease.
func (t Term) Late(now Moment) bool { return t.Age(now) >= t.Length/2 }

// Watch is a lease as a waiting machine sees it. It is fed with the looks at the head that succeed: one that fails
// says nothing. Its times are those of the steady clock, so the sleep of a follower does not count. The zero Watch has
// seen no head.
type Watch struct {
	taker   [16]byte
	serial  uint64
	lease   cold.Lease
	since   time.Duration // the answer that first showed this head
	looked  time.Duration // the newest answer
	resumed time.Duration // the first answer after a long silence of the bucket, 0 for none
	changed bool          // another head was seen before this one
}

// Saw notes a head, and when the answer came that showed it.
func (w *Watch) Saw(h *cold.Head, answered time.Duration) {
	if h.Taker != w.taker || h.Serial != w.serial {
		*w = Watch{taker: h.Taker, serial: h.Serial, lease: h.Lease, since: answered, changed: w.serial != 0}
	} else if w.resumed == 0 && answered-w.looked >= w.lease.Length/2 {
		w.resumed = answered
	}
	w.looked = answered
}

// Still is for how long the head was seen to stand still.
func (w *Watch) Still() time.Duration { return w.looked - w.since }

// Left is for how much longer the head has to stand still. The tenth that is added to the lease covers clocks that
// run at different speeds.
//
// If the bucket was away, it was probably away for the owner too. The owner then gets one more lease to come back,
// because it may have records that the bucket lacks.
func (w *Watch) Left() time.Duration {
	left := w.lease.Length + w.lease.Length/10 - w.Still()
	if w.resumed != 0 {
		return max(left, w.resumed+w.lease.Length-w.looked)
	}
	return left
}

// MayTake reports whether the machine may take over, by replacing the very head of the last look. A head without a
// lease is never taken over.
func (w *Watch) MayTake() bool { return w.lease.Length > 0 && (w.lease.GivenBack || w.Left() <= 0) }

// listens is for how long a head without a lease is watched for signs of life. It is also the longest time for which a
// head that was never seen to change is watched.
const listens = 10 * time.Second

// calm is for how long the head of a living owner may stand still.
func (w *Watch) calm() time.Duration { return cmp.Or(w.lease.Length/2, listens) }

// Alive reports whether there are signs of life: the head was seen to change, and the next renewal is not late yet.
func (w *Watch) Alive() bool { return w.changed && !w.lease.GivenBack && w.Still() < w.calm() }

// Quiet reports whether the head was watched for long enough to say that there are no signs of life. A person may have
// the machine take over then.
func (w *Watch) Quiet() bool { return !w.Alive() && w.Still() >= min(w.calm(), listens) }

// lookEvery is the longest pause between two looks.
const lookEvery = time.Second

// Pause is the time from the last look to the next.
func (w *Watch) Pause() time.Duration {
	if w.lease.Length == 0 || w.MayTake() {
		return lookEvery
	}
	return min(lookEvery, w.lease.Length/4, w.Left())
}
