package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// This file finds out whether the records of an append with --ack bucket have outlasted a takeover.

// appendToPair is the append of a batch that will be waited for in the bucket of a pair. It appends nothing if an
// earlier batch may be lost. The seq that the batch expects does not show that: others may have filled the gap.
func (t *lastingTarget) appendToPair(ctx context.Context, to target, b *aof.Batch) (aof.Seq, error) {
	if err := t.checkKept(ctx); err != nil {
		return 0, err
	}
	var end aof.Position
	first, err := to.append(wire.WithEnd(ctx, &end), b)
	if err != nil {
		return first, err
	}
	// If another life has taken this batch, it may have begun after the check.
	if lifeOf(end) != lifeOf(t.since) && t.checkKept(ctx) != nil {
		t.unsettled = cmp.Or(t.unsettled, t.mayLack(tookOver))
		return first, t.unsettled
	}
	t.since = end
	return first, nil
}

// lifeOf is the random number of the life of the store that has accepted the record before a position.
func lifeOf(p aof.Position) uint32 { return uint32(p.Record.Epoch >> 32) }

const tookOver = "another machine took over"

// checkKept returns nil if the store still has the durable records of this append. If a takeover or a restore may have
// taken one back, the error is aof.ErrDiverged.
func (t *lastingTarget) checkKept(ctx context.Context) error {
	if t.records == 0 {
		return nil
	}
	if t.since == (aof.Position{}) {
		now, err := t.end(ctx)
		if err != nil || !follow.Replaced(now, t.began) {
			return err
		}
		t.unsettled = t.mayLack("the store was restored")
		return t.unsettled
	}
	if err := t.readsOn(ctx); !errors.Is(err, aof.ErrDiverged) {
		return err
	}
	switch next, err := t.nextAtLeader(ctx); { // a follower that is behind may have answered
	case err != nil:
		return err
	case next <= t.last:
		return t.wentBack()
	}
	if err := t.readsOn(ctx); !errors.Is(err, aof.ErrDiverged) {
		return err
	}
	t.unsettled = t.mayLack(tookOver)
	return t.unsettled
}

// readsOn begins a read of no stream behind the last batch. A store with another history refuses that position.
func (t *lastingTarget) readsOn(ctx context.Context) error {
	return t.promptly(ctx, "", func(ctx context.Context) error {
		for _, err := range t.client.Read(ctx, aof.StoreReaderOptions{After: t.since, Names: []string{}, ToNewest: true}) {
			return err
		}
		return nil
	})
}

// awaitLeader returns nil if a wait for the bucket that has ended with cause can go on at the next leader of a pair.
func (t *lastingTarget) awaitLeader(ctx context.Context, cause error) error {
	if !t.settles || ctx.Err() != nil || errors.Is(cause, aof.ErrDiverged) {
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
	what := "the leader has gone during the wait for the bucket: " + plain(err)
	return &failure{code: exitUnavailable, what: what, do: "see that a machine leads"}
}
