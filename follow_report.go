package aof

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/notes"
)

// This file has what a machine of a pair tells others about itself: the leader, and commands in its directory.

// report describes this machine to the leader.
func (c *candidate) report(ctx context.Context) lease.Report {
	t := c.turn()
	if c.front.follower != nil {
		t = c.front.follower.turn()
	}
	countKept := func() (records uint64) {
		all, _ := ListKept(ctx, c.front.dir, &Options{FS: c.fs}) // an unreadable directory shows as a Problem
		for _, k := range all {
			records += k.Records
		}
		return records
	}
	problem := cmp.Or(t.Problem, t.Stale)
	return lease.Report{Behind: t.Behind, Problem: problem, Access: c.opts.accessDigest(), Kept: countKept}
}

// markDirectory keeps commands from opening the directory without a lease. A full disk must not keep the machine from
// following, so a failure is only reported. s is the writer if it is open by now: its budget has to count the file.
func (c *candidate) markDirectory(s *writer) {
	if s == nil && c.marked != nil && *c.marked == c.seen {
		return
	}
	c.marked = new(c.seen)
	dir := fsys.Guard(c.fs, c.lock)
	if s != nil {
		dir = s.room
	}
	if err := notes.MarkPair(dir, c.opts.Name, c.seen); err != nil {
		err = fmt.Errorf("commands may not notice that this directory belongs to a pair: %w", err)
		c.events.emit(Event{Kind: EventFailed, Err: err})
	}
}

// unmarkDirectory undoes markDirectory for a store that was opened without a lease, which ends its pair.
func unmarkDirectory(s *writer) {
	if notes.PairMachine(s.fs) == "" {
		return
	}
	if err := s.room.Remove(notes.PairName); err != nil {
		err = fmt.Errorf("commands will still treat this directory as part of a pair: %w", err)
		s.events.emit(Event{Kind: EventFailed, Err: err})
	}
}
