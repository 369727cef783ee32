package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/wire"
)

// This file finds out whether the records of an append with --ack bucket have outlasted a takeover.

// appendToPair is the append of a batch that will be waited for in the bucket of a pair. It appends nothing if an
// earlier batch may be lost. The seq that the batch expects does not show that: others may have filled the gap.
func (t *lastingTarget) appendToPair(ctx context.Context, to target, b *aof.Batch) (aof.Seq, error) {
	leader, err := t.checkTakeover(ctx)
	if err != nil {
		return 0, err
	}
	first, err := to.append(ctx, b)
	if err != nil {
		return first, err
	}
	// If the leader leaves now, only the record itself can show that it is there. It is this append's own if a life
	// from before the batch has written it.
	t.since, t.life = aof.Position{}, lifeOf(t.since.Record)
	if after, err := t.end(ctx); err == nil && t.stillLeads(ctx, leader) == nil {
		t.since, t.life = after, lifeOf(after.Record)
	}
	return first, nil
}

// checkTakeover returns the address of a leader that has all records of this append. If a takeover may have taken one
// back, the error is aof.ErrDiverged.
func (t *lastingTarget) checkTakeover(ctx context.Context) (leader string, err error) {
	if leader, err = t.leader(ctx); err != nil {
		return "", err
	}
	now, err := t.end(ctx)
	if err != nil {
		return "", err
	}
	has := t.records == 0 || !follow.Replaced(now, t.since) || t.hasNewest(ctx)
	if err := t.stillLeads(ctx, leader); err != nil { // a follower may have answered
		return "", err
	}
	if has {
		t.since = now
		return leader, nil
	}
	if next, err := t.nextAtLeader(ctx); err == nil && next <= t.last {
		return "", t.wentBack()
	}
	t.unsettled = t.mayLack("another machine took over")
	return "", t.unsettled
}

// errLeaderChanges says that two requests may have gone to different machines of a pair.
var errLeaderChanges = awayError{errors.New("the leader of the pair is changing")}

// leader returns the address of the machine that gets the requests, if that machine leads.
func (t *lastingTarget) leader(ctx context.Context) (address string, err error) {
	var terms aofclient.Terms
	err = t.promptly(ctx, "", func(ctx context.Context) (err error) {
		terms, err = t.client.Terms(ctx, "")
		return err
	})
	if err == nil && terms.Role == wire.RoleFollows {
		_, err = t.nextAtLeader(ctx) // the refusal names the cause, and makes the client look for the leader
		err = cmp.Or(err, error(errLeaderChanges))
	}
	return terms.Server, err
}

// stillLeads returns nil if the requests still go to this leader.
func (t *lastingTarget) stillLeads(ctx context.Context, leader string) error {
	now, err := t.leader(ctx)
	if err == nil && now != leader {
		return errLeaderChanges
	}
	return err
}

// lifeOf is the random number of the life of the store that has accepted the record of a cursor.
func lifeOf(c aof.Cursor) uint32 { return uint32(c.Epoch >> 32) }

// hasNewest reports whether the stream is seen to have the last record of this append, and so all before it. Equal
// data would not show that: another writer may have appended the same line at the next leader.
func (t *lastingTarget) hasNewest(ctx context.Context) bool {
	for rec, err := range t.stream.Read(ctx, aof.ReaderOptions{From: t.last, ToNewest: true}) {
		return err == nil && lifeOf(rec.Cursor()) == t.life
	}
	return false
}

// awaitLeader returns nil if a wait for the bucket that has ended with cause can go on at the next leader of a pair.
func (t *lastingTarget) awaitLeader(ctx context.Context, cause error) error {
	if ctx.Err() != nil || errors.Is(cause, aof.ErrDiverged) {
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
