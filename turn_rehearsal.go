package aof

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// This file finds out in advance whether a failover would work. It runs the same checks as the failover does before it
// takes the bucket, so the two cannot disagree.

// rehearsal is the result of the last check.
type rehearsal struct {
	at     time.Time
	head   cold.Head
	pieces int   // of the journal tail, in the follower's memory
	needs  int64 // disk space for the journal tail
	err    error
}

// newRestore prepares the restore of a failover. The caller calls done, which frees the follower's pieces of the tail.
func (c *candidate) newRestore(head *cold.Head) (r *restore, done func()) {
	if c.follower != nil {
		c.source.Held = c.follower.life.Load().view.bucket.Held(head)
	}
	r = &restore{
		newDir: newDir{fs: fsys.Guard(c.fs, c.lock)}, objects: c.opts.Cold, random: c.random, source: c.source,
		fits: c.fitsTail, fileSize: c.opts.HotFileSize,
	}
	return r, func() { c.source.Held = nil }
}

// rehearse returns why a restore from head would fail. It checks at most once a lease, and only if something may have
// changed: a follower has the snapshot and the tail in memory, so it does not depend on their objects any more.
func (c *candidate) rehearse(ctx context.Context, head *cold.Head) error {
	r, done := c.newRestore(head)
	defer done()
	last, pause := &c.rehearsed, min(head.Lease.Length, time.Minute)
	switch {
	case last.err != nil, !tellsTheSame(head, &last.head), len(c.source.Held) != last.pieces:
	case c.follower == nil || c.follower.behind() > pause: // the tail may have changed unnoticed
		pause = time.Minute
	default:
		return c.hasRoom(last.needs)
	}
	if time.Since(last.at) < pause {
		return cmp.Or(last.err, c.hasRoom(last.needs))
	}
	limited, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	_, err := c.source.Fold(limited, head)
	if err == nil {
		err = r.judgeTail(limited, head.Chain)
	}
	if err != nil && limited.Err() != nil {
		err = fmt.Errorf("check the bucket for a failover: %w: no response within %v", object.ErrUnavailable, probeWithin)
	} else if err != nil {
		if now, failed := c.bucket.Look(limited); failed == nil && !tellsTheSame(&now, head) {
			return last.err // the leader deletes objects once it has replaced the manifest
		}
	}
	last.at, last.head, last.pieces, last.err = time.Now(), *head, len(c.source.Held), err
	return err
}

// fitsTail returns why this machine could not accept appends after restoring a journal tail. The tail may exceed
// HotBudget for a moment, as long as each of its hot files can be compressed and uploaded.
func (c *candidate) fitsTail(l *tail.Listing) error {
	all, largest := l.Bytes()
	c.rehearsed.needs = all
	if budget := c.opts.WarmBudget; budget > 0 && largest > 2*coordinator.LargestCut(budget) {
		return fmt.Errorf("%w: the leader has uploaded %d KiB at once, and their pack may not fit into this machine's "+
			"WarmBudget of %d KiB; give both machines the same budgets", ErrFull, largest>>10, budget>>10)
	}
	return c.hasRoom(all)
}

// leastFree is less than any store needs to begin.
const leastFree = 1 << 20

// hasRoom returns an error unless the disk has space for a new store with a journal tail of that size.
func (c *candidate) hasRoom(tail int64) error {
	if c.holds != nil && c.holds.Store != [16]byte{} {
		return nil // clearing that store frees space
	}
	// Each hot file of the tail is compressed before it is removed.
	needs := leastFree + tail + min(tail, c.opts.HotFileSize)
	if u, err := c.fs.Usage(); err == nil && (u.Free < needs || u.NoNames) {
		return fmt.Errorf("%w: the disk has no room for the store, which needs %d KiB: %w",
			ErrFull, needs>>10, fsys.ErrNoSpace)
	}
	return nil
}
