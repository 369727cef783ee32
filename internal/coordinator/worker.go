package coordinator

import (
	"time"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/pace"
)

// set is kinds of actions, a bit for each.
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

// worker is what one goroutine does.
type worker struct {
	name string
	does set
}

// workers are all of them. The keeper does what is short, so that appends wait for none of what the others do: it makes files ready,
// and gives up what is not needed where it is.
var workers = []worker{
	{byKeeper, 1<<Activate | 1<<Prepare | 1<<Recycle | 1<<Drop | 1<<Remove | 1<<Release | 1<<Evict | 1<<Roll | 1<<Snapshot},
	{bySealer, 1 << Seal},
	{byCutter, 1 << Cut},
	{byMerger, 1 << Merge},
	{byRetainer, 1 << Retain},
}

// work plans and acts until it is stopped. Who waits for the same change as the worker comes before what it does.
func (c *Coordinator) work(w *worker) {
	for {
		c.turns.Add(1)
		c.yield(w.name)
		seen, acted := c.cfg.Journal.Changed().At(), c.acted.At()
		switch a := c.next(w, seen); {
		case a.Kind == Sleep:
			if !c.sleep(w, seen, acted) {
				return
			}
		case c.stopped():
			return
		case a.Kind == Remove || c.cfg.Journal.Here() == nil: // else nothing is decided any more
			c.do(a, seen)
		}
	}
}

// next plans the next action of a worker that knows of so many changes. The keeper tells the journal whether anything that is at
// work, or will be, may give room back.
func (c *Coordinator) next(w *worker, seen uint64) Action {
	held := w.name == byKeeper && c.holdsRoom()
	s := c.state(w.does, seen)
	if w.name == byKeeper {
		r := relief(s, w.does)
		c.cfg.Journal.SetRelief(r, seen)
		c.brake(r != admit.Nobody)
		c.noteReclaimed(s, seen, held)
		_ = c.dates.Save()
	}
	a := Plan(s, w.does)
	if w.name == byMerger && a.Kind == Sleep && !c.merging.defers { // nothing is left to be cut or merged
		c.catchesUp.Store(false)
	}
	return a
}

// relief is who may give room back in that state, where the keeper does actions of those kinds.
func relief(s State, keeps set) admit.Relief {
	switch {
	case !Clears(s, everything):
		return admit.Nobody
	case Clears(s, keeps):
		return admit.Keeper
	}
	return admit.Others
}

// lookEvery is how often the disk is looked at while somebody waits for it to have
// room: the only thing here that nobody tells of.
const lookEvery = time.Second

// sleep returns when something has changed since seen, or it is time to look; false when the coordinator is to stop. The keeper also
// looks when another worker has ended an action, because that may be what appends wait for, and failures change nothing; so does
// the merger when it waits for others. One timer
// serves all that a worker looks at, so that what comes at the same moment is done in one order.
func (c *Coordinator) sleep(w *worker, seen, acted uint64) bool {
	if c.stopped() {
		return false // whatever else has happened: then it ends at the same place each time
	}
	changed := c.cfg.Journal.Changed()
	var others, unread, chosen <-chan struct{}
	var disk time.Time // zero is never
	if w.name == byKeeper || w.name == byMerger && c.merging.defers {
		others = c.acted.Reached(acted + 1)
	}
	if w.name == byKeeper {
		unread = c.unreadSoon()
		if c.awaitsMerger {
			chosen = c.choices.Reached(seen)
		}
		if c.cfg.Journal.AwaitsDisk() {
			disk = time.Now().Add(lookEvery)
		}
	}
	var timer <-chan time.Time
	if at := pace.Earliest(disk, c.looksAt(w)); !at.IsZero() {
		t := time.NewTimer(time.Until(at))
		defer t.Stop()
		timer = t.C
	}
	select {
	case <-changed.Reached(seen + 1):
		if !changed.Ended() {
			return true
		}
		<-c.stop
	case <-timer:
		if isPast(disk) {
			c.cfg.Journal.LookAtDisk()
		}
		return true
	case <-others:
		return true
	case <-unread:
		return true
	case <-chosen:
		return true
	case <-c.stop:
	}
	return false
}

// looksAt is when there may be something to do for a worker although nothing changes, zero for never.
func (c *Coordinator) looksAt(w *worker) time.Time {
	var in time.Duration
	switch w.name {
	case byKeeper:
		in = c.retention.SleepUntil(min(c.mover.Due(), c.clearing.remains, c.clearing.clears))
		if !isPast(c.rested) {
			return pace.Earliest(c.rested, after(in))
		}
	case byMerger:
		return pace.Earliest(c.merging.until, after(c.retention.SleepUntil(c.remains.next)))
	case byRetainer:
		in = c.retention.Sleep(c.overdue)
	}
	return after(in)
}

// after is so long from now; 0 is never.
func after(d time.Duration) (at time.Time) {
	if d > 0 {
		at = time.Now().Add(d)
	}
	return at
}

func isPast(at time.Time) bool { return !at.IsZero() && !time.Now().Before(at) }
