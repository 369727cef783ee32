package aofclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
)

// This file has what a sender tells: to its caller, to the log, and to its own store.

// mostListed is how many gaps and how many partings a SendProgress has.
const mostListed = 100

// withNewest returns a list with one more element. It writes to no element that the list has had.
func withNewest[T any](all []T, one T) []T {
	return append(all[max(0, len(all)+1-mostListed):], one)
}

// follows notes the branch that a stream continues, and tells of its gaps and of its parting, once for each.
func (s *sender) follows(ctx context.Context, st *outgoing, b *sent.Branch) {
	log, p := s.c.o.Logger, &s.progress
	for _, g := range b.Gaps {
		if g.Last > st.toldGap {
			st.toldGap, p.Gaps = g.Last, withNewest(p.Gaps, SendGap{st.name, g.First, g.Last})
			log.LogAttrs(ctx, slog.LevelWarn, "the server lacks records that this store does not have any more",
				s.c.link.server, slog.String("stream", st.name), slog.Any("first", g.First), slog.Any("last", g.Last))
		}
	}
	if b.Suffix != "" && b.Suffix != st.toldSuffix {
		into := b.Target(s.o.Prefix + st.name)
		st.toldSuffix, p.Parted = b.Suffix, withNewest(p.Parted, SendParting{st.name, b.After, into})
		log.LogAttrs(ctx, slog.LevelWarn, "another copy of this store has sent other records, so these get their own stream",
			s.c.link.server, slog.String("stream", st.name), slog.Any("after", b.After), slog.String("into", into))
	}
	st.branch = *b
}

// inherits tells of those gaps of another history that lie before the parting. The server lacks these records of this
// history too, and does not take them any more.
func (s *sender) inherits(ctx context.Context, st *outgoing, gaps []sent.Range) {
	st.inherited = nil
	for _, g := range gaps {
		if g.Last = min(g.Last, st.at.Seq); g.First <= g.Last {
			st.inherited = append(st.inherited, g)
		}
	}
	s.follows(ctx, st, &sent.Branch{Gaps: st.inherited})
}

// stop stops a stream before a record, and lists it among the stopped streams of this round.
func (s *sender) stop(ctx context.Context, st *outgoing, next aof.Seq, why error) {
	if st.listed && st.stop <= next {
		return
	}
	p := &s.progress
	if st.listed {
		p.Stopped = slices.DeleteFunc(slices.Clone(p.Stopped), func(s SendStop) bool { return s.Stream == st.name })
	}
	if time.Now().After(s.retryAt) {
		s.retryAt = time.Now().Add(retryEvery)
	}
	st.stop, st.why, st.listed, s.news = next, why, true, true
	p.Stopped = append(p.Stopped, SendStop{st.name, next, why})
	if st.toldStop != next {
		st.toldStop = next
		s.c.o.Logger.LogAttrs(ctx, slog.LevelWarn, "a stream is not sent", s.c.link.server,
			slog.String("stream", st.name), slog.Any("next", next), slog.String("error", why.Error()))
	}
}

// sharedError is the stop of a stream whose next record is in one commit with a record that is not sent.
type sharedError struct {
	stream string
	err    error
}

// sharedWith returns the stop that spreads from a stream. Its cause is that of the first stream that stopped.
func sharedWith(stream string, why error) error {
	var shared *sharedError
	if errors.As(why, &shared) {
		why = shared.err
	}
	return &sharedError{stream, why}
}

func (e *sharedError) Error() string {
	return fmt.Sprintf("it is in one commit with stream %q, which has stopped: %v", e.stream, e.err)
}

func (e *sharedError) Unwrap() error { return e.err }

// unsafety is the streams whose last records are at the server, and not known to be in its bucket.
type unsafety struct {
	awaited        map[*outgoing]sent.Mark // safe with awaitedVersion, which a question has asked for
	awaitedVersion aof.Seq
	later          map[*outgoing]struct{} // safe up to their at with laterVersion
	laterVersion   aof.Seq
}

func (u *unsafety) any() bool       { return len(u.awaited)+len(u.later) > 0 }
func (u *unsafety) isAwaited() bool { return len(u.awaited) > 0 }

// add notes that a stream is safe up to its at with a version.
func (u *unsafety) add(st *outgoing, version aof.Seq) {
	if u.later == nil {
		u.later = map[*outgoing]struct{}{}
	}
	u.later[st], u.laterVersion = struct{}{}, max(u.laterVersion, version)
}

// await returns the next wait for the bucket. A wait that has run out is repeated, so that a slow bucket reaches it.
func (u *unsafety) await(prefix string) *sent.Await {
	if !u.isAwaited() {
		u.awaited, u.awaitedVersion = make(map[*outgoing]sent.Mark, len(u.later)), u.laterVersion
		for st := range u.later {
			u.awaited[st] = st.at
		}
		u.later = nil
	}
	a := &sent.Await{Version: u.awaitedVersion}
	for st := range u.awaited {
		a.Name = prefix + st.name
		break
	}
	return a
}

// settle notes that the server's bucket has a version.
func (s *sender) settle(safe aof.Seq) {
	u := &s.unsafe
	if u.awaitedVersion <= safe {
		for st, m := range u.awaited {
			st.safe = m
			s.notes.change(st)
		}
		u.awaited = nil
	}
	if u.laterVersion <= safe && u.awaited == nil {
		for st := range u.later {
			st.safe = st.at
			s.notes.change(st)
		}
		u.later = nil
	}
}

// notes tells the sender's store how far the server has come, so that retention can trim.
type notes struct {
	to             *aof.Sending
	server, prefix string
	older          bool // the store sent to the server before the call
	streams        int
	before         map[string]aof.SendStreamState // as noted before the call, of streams that it has not noted since
	receipts       map[string]string              // as noted before the call
	changed        map[*outgoing]struct{}
	failure        string    // as noted
	stopped        string    // as noted
	written        time.Time // when the last note was
	due            time.Time
}

// begin makes retention keep the streams, before the server is first reached.
func (n *notes) begin(names []string) error {
	servers, _ := n.to.Servers()                                           // without them, the first note has all streams
	if err := n.to.Keep(n.server, names); errors.Is(err, aof.ErrInvalid) { // a view of a bucket keeps nothing
		n.to = nil
		return nil
	} else if err != nil {
		return err
	}
	n.before, n.due = map[string]aof.SendStreamState{}, time.Now().Add(time.Second)
	for _, s := range servers {
		if s.Server != n.server {
			continue
		}
		n.failure, n.written, n.streams, n.older = s.Failure, s.Reached, len(s.Streams), true
		n.stopped, n.receipts = s.Stopped, s.Receipts
		for _, st := range s.Streams {
			n.before[st.Stream] = st
		}
	}
	return nil
}

// undo lets retention trim again, unless the store sent to the server before the call.
func (n *notes) undo() error {
	if n.to == nil || n.older {
		return nil
	}
	return n.to.Stop(n.server)
}

func (n *notes) change(st *outgoing) { n.changed[st] = struct{}{} }

// writeIfDue is write, about once a second. It waits longer with many streams, because a note rewrites them all.
func (n *notes) writeIfDue(p *SendProgress) error {
	if time.Now().Before(n.due) {
		return nil
	}
	n.due = time.Now().Add(time.Second/2 + time.Duration(max(n.streams, len(n.changed)))*time.Second/10_000)
	return n.write(p)
}

// write notes the changes, if there are any. Its only error is errStopped: after other failures retention keeps more,
// and the next note has the same streams again.
func (n *notes) write(p *SendProgress) error {
	if n.to == nil {
		clear(n.changed)
		return nil
	}
	note, text := aof.SendNote{Err: p.Err, Stopped: stoppedText(p, n.stopped)}, ""
	if answer, is := errors.AsType[*AnswerError](p.Err); is && answer.Kind != "" { // or "full" would seem to be this store
		note.Err = fmt.Errorf("the server reports: %s", answer.Detail)
	}
	if p.Err != nil {
		text = note.Err.Error()
	}
	for st := range n.changed {
		if one := n.of(st); n.differs(&one) {
			note.Streams = append(note.Streams, one)
		}
	}
	turned := (text == "") != (n.failure == "") || note.Stopped != n.stopped
	if len(note.Streams) > 0 || turned || time.Since(n.written).Abs() > greetEvery {
		if err := n.to.Note(n.server, note); errors.Is(err, aof.ErrNotFound) {
			return errStopped
		} else if err != nil {
			return nil //nolint:nilerr // see above
		}
		n.failure, n.stopped, n.written = text, note.Stopped, time.Now()
	}
	n.changed = map[*outgoing]struct{}{}
	return nil
}

// stoppedText says why streams have stopped. Each round finds its stops anew, so the earlier text stays until a round
// has come to the end without one.
func stoppedText(p *SendProgress, earlier string) string {
	if len(p.Stopped) == 0 {
		if p.CaughtUp {
			return ""
		}
		return earlier
	}
	first := max(0, slices.IndexFunc(p.Stopped, func(s SendStop) bool { return !errors.As(s.Err, new(*sharedError)) }))
	stop := p.Stopped[first]
	why := strings.TrimPrefix(stop.Err.Error(), "aof: ")
	text := fmt.Sprintf("stream %q is not sent from record %d on: %s", stop.Stream, stop.Next, why)
	if len(p.Stopped) > 1 {
		text += fmt.Sprintf("; %d streams wait in all", len(p.Stopped))
	}
	return text
}

// of returns the note for a stream.
func (n *notes) of(st *outgoing) aof.SentStream {
	one := aof.SentStream{Stream: st.name, Sent: st.at.In(st.id), Safe: st.safe.In(st.id), Receipt: st.receipt}
	if st.branch.Suffix != "" {
		one.Into, one.Parted = st.branch.Target(n.prefix+st.name), st.branch.After
	}
	for _, g := range slices.Concat(st.inherited, st.branch.Gaps) {
		one.Gaps = append(one.Gaps, aof.SentGap{First: g.First, Last: g.Last})
	}
	return one
}

// differs reports whether a note for a stream says something new.
func (n *notes) differs(one *aof.SentStream) bool {
	was, noted := n.before[one.Stream]
	if noted && was.Sent == one.Sent.Seq && was.Safe == one.Safe.Seq && was.Into == one.Into &&
		(len(one.Gaps) == 0 || slices.Contains(was.Gaps, one.Gaps[len(one.Gaps)-1])) {
		return false
	}
	delete(n.before, one.Stream)
	return true
}
