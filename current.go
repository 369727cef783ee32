package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
)

// A machine of a pair is current at a moment if it has every record that was acknowledged with AckBucket until then.
// Only the bucket can confirm that. A leader is current if the manifest is still its own, and a follower if it has read
// the bucket to the end.

// staleAfter is the number of leases without a confirmation after which a machine is stale.
const staleAfter = 3

// ConfirmCurrent returns nil once this store has every record that any machine acknowledged with AckBucket before the
// call. Call it before a read that must not be stale: a follower lags behind, and a leader may have been replaced
// without knowing it. Without a Lease, it returns nil at once.
//
// It reads the bucket and relies on no clock. Concurrent calls share their requests. After ErrUnavailable or ErrFenced,
// try again later or use the other machine.
func (s *Store) ConfirmCurrent(ctx context.Context) error { return s.instance().role.confirm(ctx) }

func (s *writer) confirm(ctx context.Context) error {
	if err := s.use(ctx); err != nil || s.leading == nil {
		return err
	}
	err := translate(s.leading.confirmer.Confirm(ctx, s.leading.holder))
	if err != nil && ctx.Err() != nil {
		return ctxerr.Error(ctx)
	}
	if err == nil || errors.Is(err, ErrFenced) || errors.Is(err, ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %s", ErrUnavailable, err.Error()) // no record is known to be missing or damaged
}

// confirm is Store.ConfirmCurrent. A look that is already under way may have missed a record, so it waits for the next.
func (f *follower) confirm(ctx context.Context) error {
	f.mu.Lock()
	next := f.mu.begun + 1
	select {
	case f.asked <- struct{}{}:
	default:
	}
	f.mu.Unlock()
	select {
	case <-f.looks.Reached(next):
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	if wr := f.front.instance().writer; wr != nil {
		return wr.confirm(ctx)
	} else if f.looks.Ended() {
		return ErrClosed
	}
	_, trouble := f.sight()
	return trouble
}

// staleness is Turn.Stale for a machine that last confirmed that it was current age ago. trouble is the error of its
// last attempt, or nil if that attempt has not ended.
func staleness(age, lease time.Duration, trouble error) error {
	if age < staleAfter*lease {
		return nil
	}
	return cmp.Or(trouble, errNoResponse)
}

var errNoResponse = errors.New("the bucket does not respond, or this machine was paused")
