package aof

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/shipped"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// This file finds out in advance whether a failover would work. It runs the same checks as the failover does before it
// takes the bucket, so the two cannot disagree.

// rehearseWithin limits one check.
const rehearseWithin = 30 * time.Second

// rehearsal checks the bucket in a goroutine of its own, so that a request that stalls delays no failover.
type rehearsal struct {
	source  *shipped.Source // keeps the snapshot that it has read for the failover
	last    rehearsed
	running chan rehearsed // gets the result; nil unless a check runs
	cancel  context.CancelFunc
}

// rehearsed is the result of one check.
type rehearsed struct {
	at           time.Time // zero if the check says nothing
	head         cold.Head
	pieces       int   // of the journal tail, in the follower's memory
	all, largest int64 // see tail.Listing.Bytes
	err          error
}

// stop ends the running check, if there is one.
func (h *rehearsal) stop() {
	if h.running != nil {
		h.cancel()
		<-h.running
		h.running = nil
	}
}

// heldPieces returns the pieces of the journal tail that the follower has in memory, and that count under head.
func (c *candidate) heldPieces(head *cold.Head) []*tail.Piece {
	if c.front.follower == nil {
		return nil
	}
	return c.front.instance().view.bucket.Held(head)
}

// newRestore prepares the restore of a failover. The caller calls done, which frees the follower's pieces of the tail.
func (c *candidate) newRestore(head *cold.Head) (r *restore, done func()) {
	c.rehearsal.stop()
	r = &restore{
		newDir: newDir{fs: fsys.Guard(c.fs, c.lock)}, objects: c.opts.Cold, random: c.random, source: c.rehearsal.source,
		fits: c.fitsTail, fileSize: c.opts.HotFileSize,
	}
	r.source.Held = c.heldPieces(head)
	return r, func() { r.source.Held = nil }
}

// rehearse returns why a restore would fail, according to the last check. It waits only for the first one.
func (c *candidate) rehearse(ctx context.Context, head *cold.Head) error {
	h := &c.rehearsal
	if h.running == nil && c.rehearsalDue(head) {
		r, done := c.newRestore(head)
		ctx, h.cancel = context.WithTimeout(ctx, rehearseWithin)
		h.running = make(chan rehearsed, 1)
		go func(head cold.Head, result chan<- rehearsed) {
			found := r.rehearse(ctx, &head)
			done()
			result <- found
		}(*head, h.running)
	}
	if h.running != nil && (h.last.at.IsZero() || len(h.running) > 0) {
		if found := <-h.running; !found.at.IsZero() {
			h.last = found
		}
		h.cancel()
		h.running = nil
	}
	return cmp.Or(h.last.err, c.fitsTail(h.last.all, h.last.largest))
}

// rehearsalDue allows one check a lease, and none while nothing changes: a follower has the snapshot and the tail in
// memory, so it does not depend on their objects any more.
func (c *candidate) rehearsalDue(head *cold.Head) bool {
	last, pause := &c.rehearsal.last, min(head.Lease.Length, time.Minute)
	switch {
	case last.err != nil, !tellsTheSame(head, &last.head), len(c.heldPieces(head)) != last.pieces:
		return time.Since(last.at) >= pause
	case c.front.follower == nil || c.front.follower.behind() > pause: // the tail may have changed unnoticed
		return time.Since(last.at) >= time.Minute
	}
	return false
}

// rehearse checks the snapshot and the journal tail that head names.
func (r *restore) rehearse(ctx context.Context, head *cold.Head) rehearsed {
	found := rehearsed{head: *head, pieces: len(r.source.Held)}
	r.fits = func(all, largest int64) error { found.all, found.largest = all, largest; return nil }
	if _, found.err = r.source.Fold(ctx, head); found.err == nil {
		found.err = r.judgeTail(ctx, head.Chain)
	}
	if found.err != nil && ctx.Err() != nil {
		found.err = fmt.Errorf("check the bucket for a failover: %w: no response within %v",
			object.ErrUnavailable, rehearseWithin)
	} else if found.err != nil {
		if now, err := r.source.Look(ctx); err == nil && !tellsTheSame(&now, head) {
			return rehearsed{} // the leader deletes objects once it has replaced the manifest
		}
	}
	found.at = time.Now()
	return found
}

// fitsTail returns why this machine could not accept appends after restoring a journal tail. The tail may exceed
// HotBudget for a moment, as long as each of its hot files can be compressed and uploaded.
func (c *candidate) fitsTail(all, largest int64) error {
	if warm := c.opts.WarmBudget; warm > 0 && largest > 2*coordinator.LargestCut(warm) {
		return fmt.Errorf("%w: the leader has uploaded %d KiB at once, and their pack may not fit into this machine's "+
			"WarmBudget of %d KiB; give both machines the same budgets", ErrFull, largest>>10, warm>>10)
	}
	return c.hasRoom(all)
}

// leastFree is less than any store needs to begin.
const leastFree = 2 << 20

// hasRoom returns an error unless the disk has space for a new store with a journal tail of that size.
func (c *candidate) hasRoom(tailBytes int64) error {
	if c.holds != nil && c.holds.Store != [16]byte{} {
		return nil // clearing that store frees space
	}
	// Each hot file of the tail is compressed before it is removed.
	needs := leastFree + tailBytes + min(tailBytes, c.opts.HotFileSize)
	u, err := c.fs.Usage()
	if c.opts.HotBudget == 0 {
		needs += budget.Untouched(u.Total)
	}
	if err == nil && (u.Free < needs || u.NoNames) {
		return fmt.Errorf("%w: the disk has no space for the store, which needs %d KiB: %w",
			ErrFull, needs>>10, fsys.ErrNoSpace)
	}
	return nil
}
