package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/lease"
)

// handoverEvery is the least time between two handovers of one machine. If both disks are nearly full, leadership
// would otherwise move back and forth.
const handoverEvery = 10 * time.Minute

// handOverWhileFull offers leadership to another machine whenever the disk has been full for a lease. A budget that is
// used up does not count, because the other machine would reach it too. It returns when ctx ends.
func (l *leading) handOverWhileFull(ctx context.Context) {
	s := l.store
	var since, next time.Time
	for failed := false; ; {
		select {
		case <-time.After(s.opts.Lease / 4):
		case <-ctx.Done():
			return
		}
		if !isDiskFull(s.writable()) {
			since = time.Time{}
			continue
		}
		if since = cmp.Or(since, time.Now()); time.Since(since) < s.opts.Lease || time.Now().Before(next) {
			continue
		}
		if all := l.roster.Followers(); len(all) > 0 && !slices.ContainsFunc(all, isReady) {
			continue // a futile offer would use up the ten minutes
		}
		pause, err := l.handOver(ctx)
		if err != nil && !failed && s.use(ctx) == nil {
			s.events.emit(Event{Kind: EventFailed, Err: fmt.Errorf(
				"the disk is full, but this machine keeps leading because its backlog cannot be uploaded: %w", err)})
		}
		failed, next = err != nil, time.Now().Add(pause)
	}
}

func isReady(f lease.Follower) bool { return f.Problem == "" }

// isDiskFull reports whether appends are refused for lack of disk space, and not by a budget.
func isDiskFull(refusal error) bool {
	over, known := errors.AsType[*budget.Error](refusal)
	return errors.Is(refusal, ErrFull) && errors.Is(refusal, fsys.ErrNoSpace) && (!known || over.Limit == 0)
}

// handOver uploads everything and offers the lease. It returns the pause before the next attempt.
func (l *leading) handOver(ctx context.Context) (pause time.Duration, err error) {
	s := l.store
	limited, cancel := context.WithTimeout(ctx, s.opts.CloseTimeout)
	defer cancel()
	if err := s.uploads.accepted(limited); err != nil {
		return s.opts.Lease, err
	}
	// The time is kept in the bucket, because the store is closed after a handover, and the disk has no room for it.
	_ = lease.Amend(ctx, s.opts.Cold, func(h *lease.History) bool { // if it fails, the pause below still applies
		now := s.opts.Now()
		if ago := now.Sub(h.Handovers[s.opts.Name]); ago >= 0 && ago < handoverEvery {
			pause = handoverEvery - ago
			return false
		}
		h.NoteHandover(s.opts.Name, now, handoverEvery)
		return true
	})
	if pause > 0 {
		return pause, nil
	}
	// Small appends may have fitted meanwhile. One that is accepted and not written yet makes this upload time out.
	l.holder.Suspend()
	limited, cancel = context.WithTimeout(ctx, lookWithin)
	defer cancel()
	if err := s.uploads.accepted(limited); err != nil {
		l.holder.Resume()
		return handoverEvery, err
	}
	l.holder.Offer(min(max(2*s.opts.Lease, 5*time.Second), time.Minute))
	return handoverEvery, nil
}
