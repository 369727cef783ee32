package coordinator

import (
	"context"
	"errors"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
)

// Await is the way to wait for background work. It calls start, which requests the work, and then calls check after
// every job until check returns true. Otherwise it returns journal.ErrClosed, the error of a journal that has failed,
// or the error of ctx.
//
// Jobs that failed before start do not count as failures of the Wait, because start has them retried.
func (c *Coordinator) Await(ctx context.Context, start func(), check func(*Wait) bool) error {
	w := &Wait{c: c, since: c.sched.Acted.At()}
	start()
	for !c.stopped() {
		acted, moved := c.sched.Acted.At(), c.sched.Moved.At() // before check, so that no job ends unnoticed
		w.watched, w.relief, w.unblocked = nil, nil, nil
		if check(w) {
			return nil
		}
		select {
		case <-c.sched.Acted.Reached(acted + 1):
		case <-c.sched.Moved.Reached(moved + 1):
		case <-w.watched:
		case <-w.relief:
		case <-w.unblocked: // without Retry, the mover would wait until its pause is over
			w.retried = w.block
			c.mover.Retry()
		case <-c.stop:
		case <-c.cfg.Journal.Failed():
			return c.cfg.Journal.Err()
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
	}
	return journal.ErrClosed
}

// Wait tells the check of an Await which failures count. If a result may change without a job ending, the method that
// returns it arranges another check.
type Wait struct {
	c     *Coordinator
	since uint64 // failures of the actions up to this one do not count

	watched   <-chan struct{} // see Watch
	relief    <-chan struct{} // closed when the keeper has checked again whether space may be freed
	unblocked <-chan struct{} // closed when block is over

	block, retried *journal.BlockError // the mover's present block, and the last one after which it was retried
}

// Watch arranges another check when m advances. Call it before reading the state that m stands for.
func (w *Wait) Watch(m *mark.Mark) { w.watched = m.Reached(m.At() + 1) }

// CountEarlier makes failures from before the start count too. It is for a start that causes no retry.
func (w *Wait) CountEarlier() { w.since = 0 }

// Failure returns the error of the first of these kinds whose last action has failed. An action that the journal has
// blocked has not failed: it continues when the block is over.
func (w *Wait) Failure(kinds ...ActionKind) error {
	status := w.c.sched.Status()
	for _, k := range kinds {
		if r := status.Actions[k]; r.Err != nil && r.Ended > w.since && !isBlocked(r.Err) {
			return r.Err
		}
	}
	return nil
}

// Obstacle is like Failure, but ignores a lack of space while running or pending work may free some.
func (w *Wait) Obstacle(kinds ...ActionKind) error {
	for _, k := range kinds {
		err := w.Failure(k)
		if err == nil {
			continue
		}
		if !errors.Is(err, fsys.ErrNoSpace) {
			return err
		}
		if relief := w.c.cfg.Journal.Room.NextLook(); relief != nil {
			w.relief = relief
		} else if w.Failure(k) == err { // otherwise the action has been tried again since
			return err
		}
	}
	return nil
}

// LocalObstacle is like Obstacle, but does not wait for space that only the bucket can free for a cut.
func (w *Wait) LocalObstacle(kinds ...ActionKind) error {
	if err := w.Obstacle(kinds...); err != nil || w.relief == nil || !w.c.stalled.Load() {
		return err
	}
	return w.c.LastError(Cut)
}

// BucketFailure returns the mover's last failure, unless the journal has only blocked the mover. In that case Await
// retries the job when the block is over. The caller's start clears earlier failures with Mover.Retry.
func (w *Wait) BucketFailure() error {
	err := w.c.mover.LastFailure()
	if !errors.As(err, &w.block) {
		return err
	}
	if w.block != w.retried {
		w.unblocked = w.block.Mark.Reached(w.block.Target)
	}
	return nil
}
