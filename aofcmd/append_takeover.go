package aofcmd

import (
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/wire"
)

// This file finds out whether the records of an append with --ack bucket have outlasted a takeover.

// appendToPair is the append of a batch that will be waited for in the bucket of a pair. The leader refuses it if an
// earlier batch may be lost. The seq that the batch expects does not show that: others may have filled the gap.
func (t *lastingTarget) appendToPair(ctx context.Context, to target, b *aof.Batch) (aof.Seq, error) {
	ends := &wire.Ends{IfHas: t.since}
	first, err := to.append(wire.WithEnds(ctx, ends), b)
	if err == nil {
		t.since = ends.Heard
	} else if errors.Is(err, aof.ErrDiverged) {
		err = t.takenBack(ctx)
	}
	return first, err
}

// waitAtPair is the wait for the bucket of a pair. It goes on at the next leader if that has the records.
func (t *lastingTarget) waitAtPair(ctx context.Context, first, last aof.Seq) error {
	for {
		err := t.farTarget.waitInBucket(wire.WithEnds(ctx, &wire.Ends{IfHas: t.since}), first, last)
		if err == nil {
			return nil
		}
		if errors.Is(err, aof.ErrDiverged) {
			return t.takenBack(ctx)
		}
		if err = t.awaitLeader(ctx, err); err != nil {
			return err
		}
	}
}

// takenBack is the failure of an append whose last batch the leader's history lacks.
func (t *lastingTarget) takenBack(ctx context.Context) error {
	if next, err := t.nextAtLeader(ctx); err == nil && next <= t.last {
		return t.wentBack()
	}
	t.unsettled = t.mayLack("a failover happened")
	return t.unsettled
}

// awaitLeader returns nil if a wait for the bucket that has ended with cause can go on at the next leader of a pair.
func (t *lastingTarget) awaitLeader(ctx context.Context, cause error) error {
	if ctx.Err() != nil {
		return cause
	}
	for until := time.Now().Add(t.patience); ; {
		select {
		case <-time.After(restartPause):
		case <-ctx.Done():
			return ctx.Err()
		}
		switch next, err := t.nextAtLeader(ctx); {
		case err == nil && next <= t.last:
			return t.wentBack()
		case !t.leaderLeft(cause):
			return cause
		case err == nil:
			return nil
		case time.Now().After(until):
			return noLeader(err)
		}
	}
}

// nextAtLeader is the seq that the next record of the stream would get. Only a leader answers that.
func (t *lastingTarget) nextAtLeader(ctx context.Context) (aof.Seq, error) {
	probe := *t.farTarget // the expectation of the next batch has to stay
	err := probe.look(ctx)
	return probe.heard.Next, err
}

// leaderLeft reports whether err is one with which a machine of a pair ends a request when it does not lead any more.
func (s *remote) leaderLeft(err error) bool {
	if early := (*aof.UnsettledError)(nil); errors.As(err, &early) {
		err = early.Err
	}
	return errors.Is(err, aof.ErrClosed) || errors.Is(err, aof.ErrFenced) || errors.Is(err, aof.ErrWouldBlock) ||
		errors.Is(err, errAway) || errors.Is(s.explain("", err), errAway)
}

// noLeader is the failure of a wait for the bucket of a pair whose leader has left.
func noLeader(err error) error {
	what := "the leader disconnected while waiting for the bucket: " + plain(err)
	return &failure{code: exitUnavailable, what: what, do: "make sure that the pair has a leader"}
}
