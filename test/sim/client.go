package sim

import (
	"context"
	"errors"
	"time"
)

const (
	// No two of them, nor what the store and the root wait for by the second, end at
	// the same moment: which of the two would go on first is not for the seed to say.
	followTime = 2*time.Second + 100*time.Millisecond // virtual: how long a follower waits
	callTime   = time.Hour                            // virtual: how long a call with a context may take
	fullTime   = time.Minute + 300*time.Millisecond   // virtual: how long an append waits where it may wait for room
)

// client does what its plan says.
func (l *life) client(number int, ops Client) {
	arrived := false
	defer func() { l.sched.leave(arrived) }()
	for _, op := range ops {
		if arrived = true; !l.sched.arrive(number, op) {
			return
		}
		arrived = false
		l.do(op)
	}
}

func (l *life) do(op Op) {
	ctx := context.Background()
	switch op.Kind {
	case DoCreate:
		l.create(ctx, streamName(op.Stream))
		return
	case DoSeal:
		l.judge("seal", nil, l.store.Seal(ctx))
		return
	case DoVerify:
		lacks := l.gone || l.filling.Load()
		if err := l.store.Verify(ctx); !lacks || !errors.Is(err, ErrDamaged) {
			l.judge("verify", nil, err)
		}
		return
	case DoUpload:
		l.upload(ctx)
		return
	case DoFull:
		l.excuse()
		l.disk.SetFree(int64(op.Arg) * 32)
		return
	case DoRoom:
		l.disk.SetFree(-1)
		return
	case DoClock:
		l.oracle.clockMoved()
		l.clock.jump(op.Arg)
		l.oracle.clockMoved()
		return
	case DoRetain:
		l.retain(ctx, op)
		return
	case DoDisplace:
		l.displace(op)
		return
	case DoCommit:
		commit(ctx, l, op)
		return
	}
	s := l.oracle.Present(streamName(op.Stream))
	h := l.handle(s)
	if h == nil {
		return
	}
	if seeking, ok := h.(Seeking); ok && l.seek(ctx, s, h, seeking, op) {
		return
	}
	switch op.Kind {
	case DoAppend:
		l.append(ctx, s, h, op)
	case DoAwait:
		l.await(ctx, s, h)
	case DoRead:
		l.read(ctx, s, h, op)
	case DoFollow:
		l.follow(ctx, s, h, op)
	case DoEarly:
		l.early(ctx, s, h, op)
	case DoTrim:
		l.trim(ctx, s, h, op)
	case DoHydrate, DoEvict:
		l.hydrate(ctx, s, h, op)
	case DoDelete:
		l.delete(ctx, s, h)
	case DoLimit:
		l.limit(ctx, s, h, op)
	}
}

func (l *life) create(ctx context.Context, name string) {
	if l.oracle.Present(name) != nil {
		return
	}
	s := l.oracle.Creating(name)
	st, err := l.store.Create(ctx, name, s.meta())
	if l.sched.ended() {
		return
	}
	if err == nil {
		l.setHandle(s, st)
	}
	l.oracle.Created(s, err == nil, errors.Is(err, ErrExists) || errors.Is(err, ErrRefused))
	if !errors.Is(err, ErrExists) {
		l.judge("create", nil, err)
	}
}

func (l *life) append(ctx context.Context, s *stream, h Stream, op Op) {
	lengths := op.Lengths
	if op.Mode != ModeTry || l.plan.readsEarly() {
		// Its number may not be known before it is read, so that it must be
		// recognised by its first record.
		lengths = append([]int{max(lengths[0], idBytes)}, lengths[1:]...)
	}
	ctx, cancel := patience(ctx, l, op.Mode)
	defer cancel()
	b := l.oracle.Sending(s, lengths)
	var expect uint64
	if op.Expect != ExpectNothing {
		expect = op.Expect.record(l.state(s, h))
	}
	known := l.oracle.Asking(s, b, expect, op.Timed)
	seq, err := h.Append(ctx, op.Mode, Batch{Recs: b.recs, Events: b.events, Expect: b.expect})
	if l.Plan.Setting.Wait && errors.Is(err, ErrUnsettled) && errors.Is(err, context.DeadlineExceeded) {
		err = l.settled(h, seq+uint64(len(b.recs))-1)
	}
	if l.sched.ended() {
		return
	}
	var mismatch *MismatchError
	if errors.As(err, &mismatch) {
		l.oracle.Mismatched(s, b, known, mismatch)
	}
	if seq == 0 && err == nil {
		l.oracle.Breach(violation("law", "an append returned neither a number nor an error"))
	}
	if seq > 0 && err != nil && !errors.Is(err, ErrUnsettled) {
		l.oracle.Breach(violation("law", "an append returned %d and %v", seq, err))
	}
	l.oracle.Sent(s, b, seq, err == nil && (op.Mode == ModeWait || op.Mode == ModeContext))
	if errors.Is(err, ErrGivenUp) {
		l.oracle.GivenUp(b)
	}
	if seq == 0 && (mismatch != nil || l.Plan.Setting.Wait && errors.Is(err, context.DeadlineExceeded)) {
		return // there was no room
	}
	if op.Mode == ModeTry {
		l.judge(tryCall, s, err)
	} else {
		l.judge("append", s, err)
	}
	if seeking, ok := h.(Seeking); ok && op.Keep && seq > 0 {
		l.keepBehind(s, h, seeking, seq+uint64(len(b.recs))-1)
	}
}

// patience limits how long an append waits.
func patience(ctx context.Context, l *life, mode Mode) (context.Context, context.CancelFunc) {
	switch {
	case l.Plan.Setting.Wait:
		return context.WithTimeout(ctx, fullTime)
	case mode == ModeContext:
		return context.WithTimeout(ctx, callTime)
	}
	return ctx, func() {}
}

// settled waits for a record that was accepted in the last moment of a wait for room:
// somebody who waited longer has left, and what was left was enough. Accepted records
// become durable without anybody's help.
func (l *life) settled(h Stream, seq uint64) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTime)
	defer cancel()
	return h.WaitDurable(ctx, seq)
}

func (l *life) await(ctx context.Context, s *stream, h Stream) {
	state := l.state(s, h)
	if state.Next <= state.First {
		return
	}
	err := h.WaitDurable(ctx, state.Next-1)
	if l.sched.ended() {
		return
	}
	if err == nil {
		l.oracle.Durable(s, state.Next-1)
	}
	l.judge("await", s, err)
}

// read reads from somewhere in the stream to the end there is now.
func (l *life) read(ctx context.Context, s *stream, h Stream, op Op) {
	state := l.state(s, h)
	if state.Durable < state.First {
		return
	}
	from := state.First + (state.Durable-state.First)*uint64(op.Arg)/1000
	l.visit(ctx, s, h, from, state.Durable)
}

// follow reads from the end, and waits for as many records.
func (l *life) follow(ctx context.Context, s *stream, h Stream, op Op) {
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	state := l.state(s, h)
	from := max(state.Durable+1, state.First)
	l.visit(ctx, s, h, from, from+uint64(op.Arg)-1)
}

func (l *life) visit(ctx context.Context, s *stream, h Stream, from, to uint64) {
	next := from
	err := h.Read(ctx, from, to, l.viewer(s, &next, nil))
	if errors.Is(err, ErrAway) && !l.sched.ended() && !l.marred.Load() && next >= l.state(s, h).First && !isAway(l.store, s.name, next) {
		l.oracle.Breach(violation("away", "stream %q, record %d lies on the disk: %v", s.name, next, err))
	}
	if !l.sched.ended() {
		l.stopped(s, h, next, err)
	}
	l.seen(s, err)
}

// viewer is what looks at the records that a reader is given. next is the one that is
// due, 0 for any; also gets those that are in order, unless it is nil.
func (l *life) viewer(s *stream, next *uint64, also func(Record)) func(Record) error {
	return func(r Record) error {
		if l.sched.ended() {
			return context.Canceled
		}
		if *next != 0 && r.Seq != *next {
			return violation("order", "stream %q: a reader got %d where %d is due", s.name, r.Seq, *next)
		}
		*next = r.Seq + 1
		if v := l.oracle.Shown(s, r); v != nil {
			return v
		}
		if also != nil {
			also(r)
		}
		return nil
	}
}

// seen judges what a reader ended with. It reports whether it read all it should.
func (l *life) seen(s *stream, err error) bool {
	var v *Violation
	switch {
	case l.sched.ended():
		return false
	case errors.As(err, &v):
		l.oracle.Breach(v)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrTrimmed):
	default:
		l.judge(readCall, s, err)
	}
	return err == nil
}

func (l *life) trim(ctx context.Context, s *stream, h Stream, op Op) {
	state := l.state(s, h)
	before := state.First + (state.Durable+1-state.First)*uint64(op.Arg)/1000
	if before <= state.First {
		return
	}
	if !l.oracle.Knows(s, before) {
		// It may lie within a batch that is durable and not answered yet, whose remains
		// nobody could attribute; batches end where durability does.
		before = state.Durable + 1
	}
	l.oracle.Trimming(s, before)
	err := h.Trim(ctx, before)
	if l.sched.ended() {
		return
	}
	if err == nil {
		l.oracle.Trimmed(s, before)
	}
	l.judge(trimCall, s, err)
}

// delete deletes a stream, behind which nothing may be appended to it.
func (l *life) delete(ctx context.Context, s *stream, h Stream) {
	l.oracle.Deleting(s)
	err := l.store.Delete(ctx, s.name)
	if l.sched.ended() {
		return
	}
	if err == nil {
		l.oracle.Deleted(s)
		if seq, err := h.Append(ctx, ModeTry, Batch{Recs: [][]byte{s.meta()}}); seq != 0 || err == nil {
			l.oracle.Breach(violation("law", "stream %q took record %d after it was deleted", s.name, seq))
		}
	}
	l.judge(deleteCall, nil, err)
}
