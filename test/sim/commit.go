package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
)

// Committing is a Store that appends to several streams at once.
type Committing interface {
	// Commit appends each batch to its stream, if the streams are still those of the handles and each batch gets the seq
	// that it expects. Otherwise the error is ErrUnmet.
	Commit(ctx context.Context, mode Mode, streams []Stream, batches []Batch) (accepted bool, err error)
}

// ErrUnmet refuses a commit whose conditions do not hold.
var ErrUnmet = errors.New("sim: a condition does not hold")

// Commit implements Committing.
func (s *aofStore) Commit(ctx context.Context, mode Mode, streams []Stream, batches []Batch) (bool, error) {
	var c aof.Commit
	for i, b := range batches {
		st := streams[i].(*aofStream).st
		if slices.Index(streams, streams[i]) == i {
			end := st.Begin()
			end.Seq = aof.Seq(b.Expect - 1)
			c.If = append(c.If, aof.Condition{Stream: st.Name(), After: end})
		}
		c.Append = append(c.Append, aof.Part{Stream: st.Name(), Records: []aof.Entry{{Data: b.Recs[0]}}})
	}
	if mode == ModeAccepted {
		c.Ack = aof.AckAccepted
	}
	commit := func(c *aof.Commit) (aof.Receipt, error) { return s.store.Commit(ctx, c) }
	if mode == ModeTry {
		commit = s.store.TryCommit
	}
	done, err := commit(&c)
	if errors.Is(err, aof.ErrMismatch) {
		return false, ErrUnmet
	}
	return done.Parts != nil, plain(err)
}

// commits turns appends into commits in some plans. The rest of the plan does not depend on that.
func (g *generator) commits(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0xc0aa17))
	if !g.shape.Can(DoCommit) || rng.IntN(3) > 0 {
		return
	}
	for _, l := range p.Lives {
		for _, c := range l.Clients {
			for i, op := range c {
				if op.Kind != DoAppend || rng.IntN(2) == 0 || len(op.Lengths) == 1 && op.Lengths[0] > g.room/2 {
					continue
				}
				if commitBytes(op.Lengths) > journal.BatchRoom(p.Setting.HotFileSize) {
					continue
				}
				c[i] = Op{Kind: DoCommit, Stream: op.Stream, Mode: op.Mode, Lengths: op.Lengths}
				if len(op.Lengths) == 1 {
					c[i].Lengths = []int{op.Lengths[0], op.Lengths[0]}
				}
			}
		}
	}
}

// commitBytes is an upper bound for the size of a commit. It exceeds that of a batch, because each record has a frame.
func commitBytes(lengths []int) (n int64) {
	for _, length := range lengths {
		n += segment.FrameLength(1, int64(length+segment.MaxCommitAttributeBytes))
	}
	return n
}

// part is a batch of a commit. Its field expect is its seq, if the commit is accepted.
type part struct {
	*batch
	stream *stream
}

// commit makes a commit with one record in each part. The parts go to the streams in turn, beginning with that of op.
func commit(ctx context.Context, l *life, op Op) {
	var parts []part
	var handles []Stream
	var batches []Batch
	next := map[*stream]uint64{}
	for i, n := range op.Lengths {
		s := l.oracle.Present(streamName((op.Stream + i) % 3))
		h := l.handle(s)
		if h == nil {
			continue
		}
		if next[s] == 0 {
			next[s] = l.state(s, h).Next
		}
		b := l.oracle.Sending(s, []int{max(n, idBytes)})
		l.oracle.Asking(s, b, next[s], false)
		parts, handles = append(parts, part{b, s}), append(handles, h)
		batches = append(batches, Batch{Recs: b.recs, Expect: next[s]})
		next[s]++
	}
	if len(parts) == 0 {
		return
	}
	l.oracle.Committing(parts)
	ctx, cancel := patience(ctx, l, op.Mode)
	defer cancel()
	accepted, err := l.store.(Committing).Commit(ctx, op.Mode, handles, batches)
	if l.Plan.Setting.Wait && errors.Is(err, ErrUnsettled) && errors.Is(err, context.DeadlineExceeded) {
		err = l.settled(handles[0], parts[0].expect)
	}
	if l.sched.ended() {
		return
	}
	if accepted != (err == nil || errors.Is(err, ErrUnsettled)) {
		l.oracle.Breach(violation("law", "a commit was accepted: %t, with %v", accepted, err))
	}
	for _, p := range parts {
		if !accepted {
			l.oracle.Sent(p.stream, p.batch, 0, false)
			continue
		}
		l.oracle.Sent(p.stream, p.batch, p.expect, err == nil && (op.Mode == ModeWait || op.Mode == ModeContext))
		if errors.Is(err, ErrGivenUp) {
			l.oracle.GivenUp(p.batch)
		}
	}
	switch {
	case errors.Is(err, ErrUnmet), l.Plan.Setting.Wait && !accepted && errors.Is(err, context.DeadlineExceeded):
	case op.Mode == ModeTry:
		l.judge(tryCall, parts[0].stream, err)
	default:
		l.judge("append", parts[0].stream, err)
	}
}

// Committing notes that batches belong together.
func (o *Oracle) Committing(parts []part) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.commits = append(o.commits, parts)
}

// whole checks that no commit has a part in a store while the stream of another part ends before that part.
func (o *Oracle) whole(streams []recovered) *Violation {
	shown := map[*stream]*recovered{}
	for i := range streams {
		shown[streams[i].stream] = &streams[i]
	}
	for _, parts := range o.commits {
		var there, lacking *part
		for i, p := range parts {
			switch rec := shown[p.stream]; {
			case rec == nil: // the stream has been deleted
			case rec.state.Durable < p.expect:
				lacking = &parts[i]
			case rec.state.First <= p.expect && (p.first != 0 && !p.lost || rec.placed[p.batch] != 0):
				there = &parts[i]
			}
		}
		switch {
		case there != nil && lacking != nil && !lacking.lost:
			return violation("commit-torn", "record %d of stream %q is there, and record %d of %q of the same commit is not",
				there.expect, there.stream.name, lacking.expect, lacking.stream.name)
		case there != nil:
			o.met["commit: whole"]++
		case lacking != nil && lacking.first != 0 && !lacking.lost:
			o.met["commit: accepted and lost"]++
		}
	}
	return nil
}
