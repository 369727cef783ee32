package mover

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/sched"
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

// watched notes a call of Visit, and reports whether the caller is a watcher. For a watcher, failed moves are retried
// once more, unless the bucket has denied an upload: that pack is not sent again.
func (m *Mover) watched() (is bool) {
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		v := &st.Visits
		is, v.Asked = m.within(v.Asked, watches), m.now()
		fails := st.Moves.Failure() != nil && !errors.Is(st.Moves[Upload], object.ErrDenied)
		if is && fails && !m.within(v.Hurried, watchHolds) {
			v.Hurried = m.now()
		}
	})
	return is
}

// repeats reports whether a failure only repeats the previous one, in a retry that was made for a watcher.
func (m *Mover) repeats(st *sched.State, k Kind, err error) bool {
	before := st.Moves[k]
	return err != nil && before != nil && m.within(st.Visits.Hurried, awayHolds) &&
		errors.Is(err, object.ErrDenied) == errors.Is(before, object.ErrDenied)
}

// Visit has the bucket asked whether it is there and this store's, unless that was known a moment ago, and waits for
// the answer. If ctx has ended, the bucket is asked all the same.
func (m *Mover) Visit(ctx context.Context) error {
	there, away := visitHolds, awayHolds
	if m.watched() {
		there, away = watchHolds, watchHolds
	}
	for {
		moved := m.Moved().At()
		var known bool
		var err error
		m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { known, err = m.visited(st, there, away) })
		if known {
			return err
		}
		select {
		case <-m.Moved().Reached(moved + 1):
			if m.Moved().Ended() {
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
func (m *Mover) visited(st *sched.State, there, away time.Duration) (known bool, err error) {
	v := &st.Visits
	switch failure := st.Moves.Failure(); {
	case st.Fenced != nil:
		return true, st.Fenced
	case failure != nil: // the failed move is retried anyway
		return true, failure
	case v.Err == nil && m.within(v.Met, there), v.Err != nil && m.within(v.Missed, away):
		return true, v.Err
	}
	v.Wanted = true
	return false, nil
}

// Met returns when the bucket was last there and this store's, or the zero time if it never was in this life. If the
// bucket is not there now, away is the error.
func (m *Mover) Met() (at time.Time, away error) {
	v := &m.Sched.Status().Visits
	if !v.Met.Time.IsZero() {
		at = time.UnixMilli(v.Met.WallMs)
	}
	return at, v.Err
}

// toVisit reports whether the bucket is to be visited. While it is being taken, the claim gives the same answer.
func (o *owner) toVisit(st *sched.State) bool {
	return st.Visits.Wanted && (st.Claimed || o.taking == 0)
}

// visit looks whether the bucket is there and this store's, and has its snapshot.
func (o *owner) visit() error {
	var err error
	if o.Sched.Status().Claimed {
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
