package aofcmd

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/wire"
)

// This file finds out whether the records of an append with --ack bucket have outlasted a takeover.

// appendToPair is the append of a batch that will be waited for in the bucket of a pair. A batch that gets the seq
// which it expects shows that this leader has the batches before it. So an earlier takeover has taken none back.
func (t *lastingTarget) appendToPair(ctx context.Context, to target, b *aof.Batch) (aof.Seq, error) {
	leader, leads := t.leader(ctx)
	if !leads { // a follower may lead by the time of the append
		if _, err := t.nextAtLeader(ctx); err != nil {
			return 0, err
		}
		leader, leads = t.leader(ctx)
	}
	before, err := to.end(ctx)
	if err != nil {
		return 0, err
	}
	first, err := to.append(ctx, b)
	if t.newest = nil; err == nil && (b.ExpectNext != 0 || t.records == 0) {
		t.since = before
		after, err := to.end(ctx)
		if still, stillLeads := t.leader(ctx); err == nil && leads && stillLeads && still == leader {
			t.newest, t.life = append([]byte{}, b.Records[len(b.Records)-1].Data...), lifeOf(after.Record)
		}
	}
	return first, err
}

// leader returns the address of the machine that gets the requests, and whether it is known to lead.
func (s *remote) leader(ctx context.Context) (address string, leads bool) {
	var terms aofclient.Terms
	err := s.promptly(ctx, "", func(ctx context.Context) (err error) {
		terms, err = s.client.Terms(ctx, "")
		return err
	})
	return terms.Server, err == nil && terms.Role != wire.RoleFollows
}

// lifeOf is the random number of the life of the store that has accepted the record of a cursor.
func lifeOf(c aof.Cursor) uint32 { return uint32(c.Epoch >> 32) }

// hasNewest reports whether the stream is seen to have the last record of this append, and so all before it. Equal
// data alone would not show that: another writer may have appended the same line at the next leader.
func (t *lastingTarget) hasNewest(ctx context.Context) bool {
	if t.newest == nil {
		return false
	}
	for rec, err := range t.stream.Read(ctx, aof.ReaderOptions{From: t.last, ToNewest: true}) {
		return err == nil && lifeOf(rec.Cursor()) == t.life && bytes.Equal(rec.Data, t.newest)
	}
	return false
}

// awaitLeader returns nil if a wait for the bucket that has ended with cause can go on at the next leader of a pair.
func (t *lastingTarget) awaitLeader(ctx context.Context, cause error) error {
	if !t.settles || ctx.Err() != nil {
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
