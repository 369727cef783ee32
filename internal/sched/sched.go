// Package sched holds the state from which a store's background work is planned: the results of jobs, the running jobs,
// the health of packs and files, the status of the bucket, and callers' requests. Packages coordinator and mover plan
// and do the jobs.
//
// # Concurrency
//
// The ledger's lock guards State together with the catalog, so a plan sees both at one moment. Commits take that lock
// too. A function that takes a *State therefore does no I/O and never waits. It must not call Update or the ledger,
// whose lock is not reentrant. Code that must not wait for the lock reads Status.
package sched

import (
	"bytes"
	"sync/atomic"
	"unsafe"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
)

// Scheduler owns the scheduling state of one store.
type Scheduler struct {
	Acted mark.Mark // follows State.ActionCount, after the lock is released
	Moved mark.Mark // follows State.MoveCount, likewise
	Asked mark.Mark // advances when there may be new work for the mover

	ledger *ledger.Ledger
	state  State
	status atomic.Pointer[Status]
	demand demand // as of the last update
}

// New returns the scheduler of a store in which no job has run yet. It must be called before the first decision.
func New(l *ledger.Ledger) *Scheduler {
	s := &Scheduler{ledger: l, state: State{Emptied: map[uint64]bool{}, Confirmed: map[uint64]Moment{}}}
	l.Follow(s.state.follow)
	s.publish()
	return s
}

// Update calls f under the ledger's lock, and then publishes the status. If f has changed a request that demand lists,
// Update wakes the mover's workers. f must not keep its arguments.
func (s *Scheduler) Update(f func(*catalog.Catalog, *State)) {
	s.ledger.Read(func(c *catalog.Catalog) {
		f(c, &s.state)
		s.publish()
	})
}

// Deciding adapts build for Ledger.Decide, which holds the lock. The state is then checked or changed in the same
// critical section that accepts the decision.
func (s *Scheduler) Deciding(
	build func(*catalog.Catalog, *State) (catalog.Decision, error),
) func(*catalog.Catalog) (catalog.Decision, error) {
	return func(c *catalog.Catalog) (catalog.Decision, error) {
		defer s.publish()
		return build(c, &s.state)
	}
}

// Status returns the status as of the last update. It takes no lock. The caller must not change the result.
func (s *Scheduler) Status() *Status { return s.status.Load() }

func (s *Scheduler) publish() {
	s.state.prune()
	if old := s.status.Load(); old == nil || !bytes.Equal(bytesOf(old), bytesOf(&s.state.Status)) {
		s.status.Store(new(s.state.Status))
	}
	if now := s.state.demand(); now != s.demand {
		s.demand = now
		s.Asked.Advance(s.Asked.At() + 1)
	}
}

// bytesOf returns the memory of a status. Most updates change nothing, and comparing the memory spares them a copy of
// almost 2 KB under the lock that commits need. The operator == cannot compare maps, and panics on some errors.
func bytesOf(s *Status) []byte { return unsafe.Slice((*byte)(unsafe.Pointer(s)), unsafe.Sizeof(*s)) }
