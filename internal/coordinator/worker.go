package coordinator

import (
	"time"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/sched"
)

// set is a set of action kinds, with one bit for each.
type set uint32

func (s set) has(k ActionKind) bool { return s&(1<<k) != 0 }

// The names of the workers.
const (
	byKeeper   = "keeper"
	bySealer   = "sealer"
	byCutter   = "cutter"
	byMerger   = "merger"
	byRetainer = "retainer"
)

// worker names one goroutine and the kinds of action that it does.
type worker struct {
	name string
	does set
}

// work runs a worker until the coordinator stops.
func (c *Coordinator) work(w *worker) {
	sched.Work(c.stop, func() { c.yield(w.name) }, func() sched.Next {
		c.turns.Add(1)
		seen, acted := c.cfg.Journal.Changed().At(), c.sched.Acted.At()
		a := c.next(w, seen)
		if a.Kind == Sleep {
			return c.sleep(w, seen, acted)
		}
		return sched.Next{Job: func() {
			if a.Kind == Remove || c.cfg.Journal.Here() == nil { // otherwise no more decisions are accepted
				c.do(a, seen)
			}
		}}
	})
}

// next plans a worker's next action. seen is the journal's count of changes. The keeper also tells the journal whether
// any running or pending work may free room.
func (c *Coordinator) next(w *worker, seen uint64) Action {
	s := c.state(w.does, seen)
	if w.name == byKeeper {
		r := relief(s, w.does)
		if r == admit.Nobody && s.Full && c.retention.GiveWay() {
			r = admit.Others
			c.cfg.Journal.FilesMayBeFree() // wakes the retainer
		}
		local := s
		local.Moving, local.Confirming = false, false
		c.stalled.Store(s.PacksFull && r != admit.Nobody && !MayFreeRoom(local, everything))
		c.cfg.Journal.Room.SetRelief(r, seen)
		c.brake(r != admit.Nobody)
		c.noteReclaimed(s, seen)
		_ = c.dates.Save()
	}
	a := Plan(s, w.does)
	if w.name == byMerger && a.Kind == Sleep && !c.merging.defers { // nothing is left to be cut or merged
		c.catchesUp.Store(false)
	}
	return a
}

// relief returns which workers may free room in state s. keeps is the keeper's kinds of action.
func relief(s State, keeps set) admit.Relief {
	switch {
	case !MayFreeRoom(s, everything):
		return admit.Nobody
	case MayFreeRoom(s, keeps):
		return admit.Keeper
	}
	return admit.Others
}

// lookEvery is how often free disk space is checked while an append waits for it. It is the only condition here that is
// polled, because no event announces it.
const lookEvery = time.Second

// sleep makes a worker sleep until something has changed since seen, or until its next deadline. The keeper also wakes
// when another worker has ended an action: appends may be waiting for that action, and a failure does not count as a
// change. So does the merger while it defers to other workers. One timer serves all deadlines of a worker, so that work
// due at the same moment is done in a fixed order.
func (c *Coordinator) sleep(w *worker, seen, acted uint64) sched.Next {
	next := sched.Next{At: c.looksAt(w)}
	next.After(c.cfg.Journal.Changed(), seen)
	if w.name == byKeeper || w.name == byMerger && c.merging.defers {
		next.After(&c.sched.Acted, acted)
	}
	if w.name != byKeeper {
		return next
	}
	next.On(c.nextUnread)
	if c.awaitsMerger {
		next.On(c.choices.Reached(seen))
	}
	if c.cfg.Journal.Room.AwaitsDisk() {
		disk := time.Now().Add(lookEvery)
		next.At, next.Woke = pace.Earliest(next.At, disk), func() {
			if isPast(disk) && !c.stopped() {
				c.cfg.Journal.Room.LookAtDisk()
			}
		}
	}
	return next
}

// looksAt returns when a worker may have work even if nothing changes. The zero time means never.
func (c *Coordinator) looksAt(w *worker) time.Time {
	var in time.Duration
	switch w.name {
	case byKeeper:
		in = c.retention.SleepUntil(min(c.mover.Due(), c.clearing.recycleAt, c.clearing.releaseAt))
		if !isPast(c.rested) {
			return pace.Earliest(c.rested, after(in))
		}
	case byMerger:
		if c.cfg.Journal.Err() != nil { // it plans nothing any more, so a deadline that has passed would stay
			break
		}
		return pace.Earliest(c.merging.until, after(c.retention.SleepUntil(c.leftovers.next)))
	case byRetainer:
		in = c.retention.Sleep(c.overdue)
	}
	return after(in)
}

// after returns the time d from now. If d is 0, it returns the zero time, which means never.
func after(d time.Duration) (at time.Time) {
	if d > 0 {
		at = time.Now().Add(d)
	}
	return at
}

func isPast(at time.Time) bool { return !at.IsZero() && !time.Now().Before(at) }
