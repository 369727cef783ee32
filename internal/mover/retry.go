package mover

import (
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/sched"
)

// The pauses after failures: the first, the longest, and the longest while appends find no room.
const (
	firstPause   = time.Second
	longestPause = 5 * time.Minute
	fullPause    = 10 * time.Second
)

// retries is the failed moves of one of the mover's goroutines, and when to retry them.
type retries struct {
	m       *Mover
	failed  [moves]bool
	pauses  int       // failures since the last success
	planned time.Time // when the state for the last plan was gathered
	changed uint64    // the ledger's last change at that time
	acted   uint64    // Scheduler.Acted at that time
	asked   uint64    // Scheduler.Asked at that time
	tried   time.Time // when the last move was tried
	again   time.Time // when failed moves are retried
	soon    time.Time // the same, while appends find no room
	heard   uint64    // the value of shared.asks that was last seen
}

// pause sets when failed moves are retried. The pause grows with each failure. Successful moves never postpone the
// retry.
func (r *retries) pause(err error) {
	r.tried = time.Now()
	if err != nil {
		r.pauses++
	} else {
		r.pauses = 0
	}
	again := time.Now().Add(min(longestPause, firstPause<<min(r.pauses, 16)))
	if err != nil || again.Before(r.again) {
		r.again, r.soon = again, again
	}
	if err != nil {
		r.soon = time.Now().Add(r.m.Bucket.Packs.Jitter(fullPause))
	}
}

// overtaken reports whether a retry was requested since the present move began. If so, the move's error may be out of
// date.
func (r *retries) overtaken() bool { return r.m.asks.At() != r.heard }

// at is when failed moves are retried. While appends find no room, only a bucket that answers can make room, so the
// retry comes sooner, however long the bucket has been away. It also comes sooner for a watcher: see visit.go.
func (r *retries) at() (at time.Time, hurries bool) {
	status := r.m.Sched.Status()
	if hurried := status.Visits.Hurried.Time; hurried.After(r.tried) {
		return hurried, true
	}
	if r.soon.Before(r.again) && status.Moves.Failure() != nil && status.NoSpace(sched.Prepare) {
		return r.soon, true
	}
	return r.again, false
}

// forget allows failed moves to be retried when it is time, or when a caller has asked for a retry.
func (r *retries) forget() {
	if asked := r.m.asks.At(); asked != r.heard {
		r.heard, r.failed, r.pauses = asked, [moves]bool{}, 0
		r.m.Bucket.Packs.RetryNow() // a running request may have failed since
	}
	if r.failed == [moves]bool{} {
		return
	}
	at, hurries := r.at()
	if time.Now().Before(at) {
		return
	}
	if r.failed[Look] {
		r.m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { expectMount(st) })
	}
	if r.failed = [moves]bool{}; hurries {
		r.m.Bucket.Packs.RetrySoon()
	}
}

// expectMount lifts the fence of a bucket that had no manifest when it was first read, so that it is read again.
func expectMount(st *sched.State) {
	if st.Unmounted {
		st.Fenced, st.Unmounted = nil, false
	}
}

// ownerDue is when the owner has work after the plan that began at planned, zero if it has none without a change.
func (m *Mover) ownerDue(st *sched.State, planned time.Time) time.Time {
	at := m.asksAgainAt(st, planned)
	for _, due := range []time.Time{m.owner.late, m.owner.unerasable.until} {
		if due.After(planned) { // the last plan came after an earlier time, and found nothing to do
			at = pace.Earliest(at, due)
		}
	}
	return at
}

// rest makes a goroutine sleep until a worker has acted, a decision or a request has come, failed moves may be retried,
// or the time due has come.
func (m *Mover) rest(owns bool, r *retries, due time.Time) sched.Next {
	next := sched.Next{At: due}
	if r.failed != [moves]bool{} {
		retry, _ := r.at()
		next.At = pace.Earliest(due, retry)
	}
	next.After(&m.Sched.Acted, r.acted)
	next.After(&m.Sched.Asked, r.asked)
	next.After(&m.asks, r.heard)
	if owns && m.owner.late.IsZero() && m.Shipped() != 0 { // a new decision starts the time for its checkpoint
		next.After(m.Ledger.Changed(), r.changed)
	}
	if m.Journal.Err() == nil {
		next.On(m.Journal.Failed())
	}
	return next
}
