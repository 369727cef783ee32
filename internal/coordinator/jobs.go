package coordinator

import (
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
)

// This file connects the kinds of action in plan.go to the store. A new kind needs a worker, its facts in state, and a
// case in act.

// workers lists all workers. The keeper does only short actions, so that appends never wait for the long actions of the
// others. It prepares files and removes copies that are not needed.
var workers = []worker{
	{byKeeper, 1<<Activate | 1<<Prepare | 1<<Recycle | 1<<Drop | 1<<Remove | 1<<Release | 1<<Evict | 1<<Roll | 1<<Snapshot},
	{bySealer, 1 << Seal},
	{byCutter, 1 << Cut},
	{byMerger, 1 << Merge},
	{byRetainer, 1 << Retain},
}

// state gathers the input for a worker's plan. seen is the journal's count of changes. For the keeper it also gathers
// the work of other workers, because the keeper has to know whether that work may free room.
//
// The catalog and the scheduling state are read in one critical section. Whether there is room may need a system call,
// so it is asked outside: before, for a pack to be hydrated, and afterwards for the file or merge that was chosen.
func (c *Coordinator) state(does set, seen uint64) State {
	wants := c.cfg.Journal.Supply.Wants()
	s := State{WantsActivation: wants.Activate, WantsFile: wants.Prepare, Decides: wants.Decides, Rolling: wants.Rolling}
	keeps := does.has(Recycle)
	halted := wants.Tidying && !keeps || c.cfg.Journal.Err() != nil // the keeper is tidying, or the journal has failed
	decides := wants.Active && !halted
	wanted := c.sched.Status().Wants.Size
	short := keeps && decides && wanted > 0 && c.mover.Fits(wanted) != nil
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if s.Failed, s.Blocked = failures(st, seen); keeps {
			s.ToRemove, c.nextUnread = unread(st) // even if no more decisions are accepted
			s.Held = holdsRoom(cat, st)
		}
		if !halted && (keeps || does.has(Retain)) {
			s.Due = c.retention.Due(cat, wants.Active)
		}
		if decides {
			c.gatherFiles(cat, st, &s, does)
		}
		if decides && keeps {
			c.gatherCatalog(cat, st, &s, short)
			c.gatherWorkers(st, &s, seen)
		}
	})
	if !halted && does.has(Retain) {
		c.overdue = s.Due
	}
	if decides && keeps {
		s.Pressed = s.Packed != 0 && (s.Pressed || c.cfg.Journal.Room.Pressed(s.Spare))
		c.skipUnconfirmed(&s)
	}
	if decides && does.has(Merge) {
		c.addMerge(&s, seen)
	} else if !halted && does.has(Merge) {
		c.rouseForRipe()
	}
	return s
}

// act does one action.
func (c *Coordinator) act(a Action) error {
	switch a.Kind {
	case Activate:
		return c.activate()
	case Prepare:
		return c.makeReady()
	case Seal:
		return c.seal()
	case Retain:
		return c.retention.Run()
	case Recycle:
		return c.recycle(a.File)
	case Drop:
		return c.drop()
	case Remove:
		return c.remove()
	case Evict:
		return c.evict(a.Pack)
	case Cut:
		return c.cutFor(a)
	case Release:
		return c.releaseFree()
	case Roll:
		return c.roll()
	case Snapshot:
		return c.snapshot()
	case Merge:
		return c.merge()
	}
	return nil
}
