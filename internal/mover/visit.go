package mover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// Weeks can pass between two uploads, so a store may notice only weeks later that its bucket is gone. An idle store
// sends no request to find out. A caller that monitors the store does want to know, and has the bucket visited: a visit
// reads the head and the snapshot. Callers share visits, which are no more frequent than the most demanding caller
// needs. A program that asks once a minute can wait. A caller that asks every few seconds is a watcher: a person,
// perhaps just after a repair.

const (
	visitHolds = 2 * time.Minute  // how long a successful visit is valid
	awayHolds  = time.Minute      // how long a failed visit is valid
	watchHolds = 10 * time.Second // how long either is valid for a watcher
	watches    = 12 * time.Second // a caller that asks again within this time is a watcher
)

// visiting is what is known of whether the bucket is there.
type visiting struct {
	wanted bool   // a caller wants a visit
	met    moment // when the bucket was last there, and this store's or without an owner
	missed moment // when it last was not
	err    error  // the error at that time, nil if the bucket was there since

	looked  moment // when Visit was last called
	hurried moment // when a watcher last had failed moves retried
}

// watched notes a call of Visit, and reports whether the caller is a watcher.
func (m *Mover) watched() (is bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := &m.mu.visit
	is = m.within(v.looked, watches)
	v.looked = m.now()
	return is
}

// hurry has failed moves retried once more, unless the bucket has denied an upload: that pack is not sent again.
func (m *Mover) hurry() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v := &m.mu.visit; m.failureLocked() != nil && !errors.Is(m.mu.errs[Upload], object.ErrDenied) && !m.within(v.hurried, watchHolds) {
		v.hurried = m.now()
		m.Wake()
	}
}

// repeatsLocked reports whether a failure only repeats the previous one, in a retry that was made for a watcher.
func (m *Mover) repeatsLocked(k Kind, err error) bool {
	before := m.mu.errs[k]
	return err != nil && before != nil && m.within(m.mu.visit.hurried, awayHolds) && errors.Is(err, object.ErrDenied) == errors.Is(before, object.ErrDenied)
}

// ended notes the outcome of a visit, or of another request that shows the same. It reports whether the outcome differs
// from the previous one.
func (v *visiting) ended(at moment, err error) (news bool) {
	v.wanted = false
	news = (v.err == nil) != (err == nil)
	if v.err = err; err == nil {
		v.met = at
	} else {
		v.missed = at
	}
	return news
}

// Visit has the bucket asked whether it is there and this store's, unless that was known a moment ago, and waits for
// the answer. If ctx has ended, the bucket is asked all the same.
func (m *Mover) Visit(ctx context.Context) error {
	there, away := visitHolds, awayHolds
	if m.watched() {
		there, away = watchHolds, watchHolds
		m.hurry()
	}
	for {
		moved := m.moved.At()
		known, err := m.visited(there, away)
		if known {
			return err
		}
		select {
		case <-m.moved.Reached(moved + 1):
			if m.moved.Ended() {
				return errStopped
			}
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
	}
}

// Vouch returns nil if an object that the bucket lacks is lost. Otherwise it returns why the bucket may be the wrong
// one: it may belong to a copy of the store, or be an incomplete copy of the right bucket.
func (m *Mover) Vouch(ctx context.Context) error {
	err := m.Visit(ctx)
	if m.looked() && m.Fenced() == nil {
		return nil // other failures, such as a refused upload, say nothing about whose bucket this is
	}
	return err
}

var errStopped = errors.New("mover: it has stopped")

// visited reports whether the bucket is there, if a success is younger than there or a failure younger than away. If it
// is not known, visited has the bucket asked.
func (m *Mover) visited(there, away time.Duration) (known bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v := &m.mu.visit
	switch failure := m.failureLocked(); {
	case m.mu.fenced != nil:
		return true, m.mu.fenced
	case failure != nil: // the failed move is retried anyway
		return true, failure
	case v.err == nil && m.within(v.met, there), v.err != nil && m.within(v.missed, away):
		return true, v.err
	}
	if !v.wanted {
		v.wanted = true
		m.Wake()
	}
	return false, nil
}

// Met returns when the bucket was last there and this store's, or the zero time if it never was in this life. If the
// bucket is not there now, away is the error.
func (m *Mover) Met() (at time.Time, away error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if v := &m.mu.visit; !v.met.at.IsZero() {
		at = time.UnixMilli(v.met.wallMs)
	}
	return at, m.mu.visit.err
}

// toVisit reports whether the bucket is to be visited. While it is being taken, the claim gives the same answer.
func (o *owner) toVisit() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.mu.visit.wanted && (o.mu.claimed || o.taking == 0)
}

// visit looks whether the bucket is there and this store's, and has its snapshot.
func (o *owner) visit() error {
	o.mu.Lock()
	claimed := o.mu.claimed
	o.mu.Unlock()
	var err error
	if claimed {
		err = o.Bucket.Head.Holds(o.ctx)
	} else {
		_, err = o.look()
	}
	if err == nil {
		err = o.Bucket.Head.HasSnapshot(o.ctx)
	}
	if err == nil {
		_ = o.Tail.Check(o.ctx) // credentials that may not list still reach the bucket
	}
	if errors.Is(err, cold.ErrWantsSnapshot) {
		o.Journal.GetReady() // a snapshot is shipped next, and taking the bucket needs a decision
		return nil
	}
	if errors.Is(err, cold.ErrNoHead) { // the bucket may be repaired before the first change
		err = fmt.Errorf("%w: %v", cold.ErrUnavailable, err) //nolint:errorlint // else this life would never change it
	}
	return err
}
