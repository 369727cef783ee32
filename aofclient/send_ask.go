package aofclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
)

// This file finds out, at the start of a round, after which record each stream goes on.

// outgoing is a stream that is sent.
type outgoing struct {
	id      sent.ID
	name    string // at the sender
	ordinal uint32 // its StreamInfo.ID; 0 until a load needs it
	known   bool   // at and fork rest on an answer of the server's present life
	lives   bool   // the next question asks for its lives, and has its receipt

	recalled bool // it is known from the call before, and not from an answer to this call

	at     sent.Mark   // the last record of this history that the server has
	fork   bool        // the server has another history after at
	branch sent.Branch // that ends with at, unless fork is set
	safe   sent.Mark   // the last record that counts as sent

	receipt   string       // the server's last Known.Receipt
	inherited []sent.Range // the gaps before the place where this history has parted

	loaded sent.Mark // the last record that is in a load, or at
	load   *shipment // that has its newest piece
	piece  int       // the index of that piece

	refused error   // why the server takes no record of it
	circle  bool    // it has records that came from the server
	stop    aof.Seq // the first record that is not sent; 0 if there is none
	why     error   // it is not
	listed  bool    // it is in SendProgress.Stopped

	// The log has heard of these:
	toldStop, toldGap aof.Seq
	toldSuffix        string
}

// forget makes the next round ask about all streams.
func (s *sender) forget() {
	for _, st := range s.streams {
		st.known = false
	}
}

// selects reports whether a stream is to be sent.
func (s *sender) selects(name string) bool {
	return !aof.IsReservedStream(name) && (s.o.Names == nil || slices.ContainsFunc(s.o.Names, func(n string) bool {
		begin, many := strings.CutSuffix(n, "*")
		return n == name || many && strings.HasPrefix(name, begin)
	}))
}

// greeting returns the common part of requests.
func (s *sender) greeting(behind bool) sent.Greeting {
	s.behind = behind
	return sent.Greeting{Store: sent.ID(s.src.End().Store), Name: s.o.Name, Behind: behind, Life: s.server.Life}
}

// ask sends a question. It may run beside the goroutine of the sender.
func (c *Client) ask(ctx context.Context, q *sent.Question) (*sent.Standing, *failure) {
	text, _ := json.Marshal(q) // which has nothing that can fail
	return c.post(ctx, "/v1/sent/cursors", "application/json", text)
}

// heard takes the part of an answer that is about no stream. It reports whether earlier answers still count.
func (s *sender) heard(a *sent.Standing) (same bool) {
	if same = a.Life == s.server.Life; !same {
		s.forget()
		s.unsafe = unsafety{}
		for _, st := range s.streams {
			st.safe = sent.Mark{}
		}
		s.size.reset(a.MaxBatch)
	}
	s.server, s.server.Streams = *a, nil
	if s.progress.Answered = time.Now(); !s.size.inVain {
		s.retries.began = time.Now()
	}
	return same
}

// listed is a stream at the start of a round.
type listed struct {
	*outgoing
	sent.Handle
}

// begin asks the server, and returns the streams.
func (s *sender) begin(ctx context.Context) ([]listed, *failure) {
	if _, err := sent.Open(ctx, s.src, sent.Stream); err != nil && !errors.Is(err, aof.ErrNotFound) {
		return nil, s.here(err) // a closed store is noticed while the server is away too
	}
	if !s.led {
		s.forget()
	}
	store, is := s.src.(*aof.Store)
	s.led = !is || store.Turn().Leads
	q := &sent.Question{Greeting: s.greeting(!s.progress.CaughtUp && (s.lessons == nil || s.lessons.behind))}
	a, f := s.c.ask(ctx, q)
	if f != nil {
		return nil, f
	}
	if a.Store == q.Store {
		return nil, s.here(errItself)
	}
	s.heard(a)
	all, err := s.list(ctx)
	if err == nil {
		err = s.recall(ctx, all)
	}
	if err != nil {
		return nil, s.here(err)
	}
	unknown := slices.DeleteFunc(slices.Clone(all), func(l listed) bool { return l.known })
	for len(unknown) > 0 {
		if unknown, f = s.askAbout(ctx, unknown); f != nil {
			return nil, f
		}
	}
	streams := make([]*outgoing, len(all))
	for i, l := range all {
		streams[i], l.loaded, l.load = l.outgoing, l.at, nil
	}
	if _, err := s.findCircles(ctx, streams, nil); err != nil {
		return nil, s.here(err)
	}
	return all, nil
}

// list returns the streams that are to be sent, and drops those that were deleted.
func (s *sender) list(ctx context.Context) (all []listed, _ error) {
	now := make(map[sent.ID]*outgoing, len(s.streams))
	for name, info := range s.src.Streams() {
		if !s.selects(name) {
			continue
		}
		h, err := sent.Open(ctx, s.src, name)
		if errors.Is(err, aof.ErrNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		st := s.streams[h.ID]
		if st == nil {
			st = &outgoing{id: h.ID, name: name, receipt: s.notes.receipts[name]}
		}
		st.ordinal, now[h.ID] = info.ID, st
		all = append(all, listed{st, h})
	}
	s.streams = now
	return all, nil
}

// askAbout asks about the first of some streams, and returns those that are still unknown.
func (s *sender) askAbout(ctx context.Context, all []listed) (left []listed, _ *failure) {
	q := &sent.Question{Greeting: s.greeting(true)}
	size := 0
	for _, l := range all[:min(len(all), mostPieces)] {
		if len(q.Streams) > 0 && size >= min(s.size.most/2, s.size.aim/2) {
			break
		}
		q.Streams = append(q.Streams, sent.Asked{Stream: l.id, Name: s.o.Prefix + l.name, Lives: l.lives})
		if size += 64 + len(s.o.Prefix) + len(l.name); l.lives && l.receipt != "" {
			q.Receipts = append(append(q.Receipts, make([]string, len(q.Streams)-1-len(q.Receipts))...), l.receipt)
			size += len(l.receipt)
		}
	}
	a, f := s.c.ask(ctx, q)
	switch {
	case f != nil && errors.Is(f.err, aof.ErrTooLarge) && len(q.Streams) > 1:
		s.size.refused(size)
		return all, nil
	case f != nil:
		if !f.reached {
			s.size.took(0, false)
		}
		return nil, f
	case !s.heard(a):
		return nil, s.wentBack()
	case len(a.Streams) == 0 || len(a.Streams) > len(q.Streams):
		return nil, s.here(errors.New("aof: the server's response does not match the streams of the request"))
	}
	left = all[len(a.Streams):]
	for i := range a.Streams {
		if err := s.resolve(ctx, all[i], &a.Streams[i]); err != nil && !errors.Is(err, aof.ErrNotFound) {
			return nil, s.here(err)
		} else if err == nil && !all[i].known {
			left = append(left, all[i])
		}
	}
	return left, nil
}

// resolve finds the last record of a stream that the server has. The stream stays unknown if that needs its lives.
func (s *sender) resolve(ctx context.Context, l listed, k *sent.Known) error {
	var at sent.Mark
	var branch *sent.Branch
	for i, b := range k.Branches {
		if branch != nil && b.Head.Seq <= at.Seq {
			continue
		}
		if has, err := l.Has(ctx, b.Head); err != nil {
			return err
		} else if has {
			at, branch = b.Head, &k.Branches[i]
		}
	}
	if branch == nil && (len(k.Branches) > 0 || l.receipt != "") && !l.lives {
		l.lives = true
		return nil
	}
	common, err := lastInCommon(ctx, l.Handle, k.Lives, at)
	if err != nil {
		return err
	}
	st := l.outgoing
	st.known, st.recalled, st.lives, st.refused = true, false, false, nil
	st.at, st.fork, st.branch = common, len(k.Branches) > 0 && (branch == nil || common != at), sent.Branch{}
	if !st.fork && branch != nil {
		s.follows(ctx, st, branch)
	} else if st.fork && len(k.Branches) == 1 { // of several, it is not known which one this history leaves
		s.inherits(ctx, st, k.Branches[0].Gaps)
	}
	switch {
	case k.Refused != "":
		st.refused = &AnswerError{Status: http.StatusForbidden, Kind: "forbidden", Detail: k.Refused}
	case k.CursorLost:
		st.refused = fmt.Errorf("%w, so they would arrive a second time. Restore the server from a backup. "+
			"To send them again anyway, run `aof send --stop URL` first, or use another prefix", sent.ErrCursorLost)
	case st.fork && len(k.Branches) >= sent.MostBranches:
		st.refused = fmt.Errorf("%w: the server has %d histories of it, from copies of this store, and accepts no more; "+
			"give each copy its own prefix", aof.ErrInvalid, len(k.Branches))
	case st.fork && !k.Creates:
		detail := fmt.Sprintf("the server has other records after record %d, from another copy of this store; "+
			"a separate stream for these needs the permission \"create\" for stream %q", common.Seq, s.o.Prefix+st.name)
		st.refused = &AnswerError{Status: http.StatusForbidden, Kind: "forbidden", Detail: detail}
	}
	if st.refused != nil && len(k.Branches) == 0 {
		return nil // the server has not said what it has
	}
	if k.Version <= s.server.Safe {
		st.safe = st.at
		delete(s.unsafe.awaited, st)
	} else {
		s.unsafe.add(st, k.Version)
	}
	s.notes.change(st)
	return nil
}

// lastInCommon returns the last record of a stream that is in one of the server's lives, or least if that is later.
// The record lies at the earlier end of the newest life that both know.
func lastInCommon(ctx context.Context, h sent.Handle, lives []sent.Span, least sent.Mark) (sent.Mark, error) {
	ends := map[uint32]aof.Seq{} // of the lives of which the server has more than this history
	var last aof.Seq
	for _, life := range lives {
		if life.Last.Seq <= least.Seq {
			break
		}
		if has, err := h.Has(ctx, life.Last); err != nil {
			return least, err
		} else if has {
			least = life.Last
			break
		}
		ends[life.Last.Life], last = life.Last.Seq, max(last, min(life.Last.Seq, h.Bounds.Durable))
	}
	// The search follows the lives of this history. The server's span of a life can begin later, behind a gap.
	for seq := max(h.Bounds.First, least.Seq+1); seq <= last; {
		end, err := endOfLife(ctx, h, seq, last)
		if err != nil || end.Seq == 0 {
			return least, err
		}
		if seq = end.Seq + 1; end.Seq <= ends[end.Life] {
			least = end
		}
	}
	return least, nil
}

// endOfLife returns the last record up to last that is of the same life as the first readable one from seq on.
func endOfLife(ctx context.Context, h sent.Handle, seq, last aof.Seq) (sent.Mark, error) {
	end, err := markAt(ctx, h, seq, last)
	if first := end.Seq; first != 0 {
		sort.Search(int(last-first), func(i int) bool {
			var m sent.Mark
			if err == nil {
				m, err = markAt(ctx, h, first+1+aof.Seq(i), last)
			}
			if m.Seq == 0 || m.Life != end.Life {
				return true
			}
			end = m // the search goes on only behind it
			return false
		})
	}
	return end, err
}

// markAt returns the first readable record from seq to last, or the zero Mark.
func markAt(ctx context.Context, h sent.Handle, seq, last aof.Seq) (sent.Mark, error) {
	r, err := h.Reader(aof.ReaderOptions{From: seq, To: last})
	if err != nil {
		return sent.Mark{}, err
	}
	defer func() { _ = r.Close() }() // which never fails
	for {
		switch _, err := r.Next(ctx); {
		case err == nil:
			return sent.MarkOf(r.Cursor()), nil
		case errors.Is(err, io.EOF):
			return sent.Mark{}, nil
		case !errors.Is(err, aof.ErrCorrupt):
			return sent.Mark{}, err
		}
	}
}

// findCircles marks the streams with records that came from the server, and reports whether there are any. If pieces is
// not nil, it gets the stores that the records of each stream came through.
func (s *sender) findCircles(ctx context.Context, streams []*outgoing, pieces []sent.Piece) (found bool, _ error) {
	if _, err := sent.Open(ctx, s.src, sent.Stream); errors.Is(err, aof.ErrNotFound) {
		return false, nil // nobody has sent to this store
	}
	ordinals := make([]uint32, len(streams))
	for i, st := range streams {
		if store, is := s.src.(*aof.Store); is && st.ordinal == 0 { // it was created during the round
			if made, err := store.Stream(ctx, st.name); err == nil {
				st.ordinal = made.Info().ID
			}
		}
		ordinals[i] = st.ordinal
	}
	err := s.own.Via(ctx, ordinals, func(i int, stores []sent.ID) {
		streams[i].circle = slices.Contains(stores, s.server.Store)
		found = found || streams[i].circle
		if pieces != nil {
			pieces[i].Via = slices.Clone(stores[:min(len(stores), sent.MostVia)])
		}
	})
	return found, err
}
