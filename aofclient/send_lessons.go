package aofclient

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/sent"
)

// This file has what a call of Send leaves to the next call of the same client. The verb send makes a call for each
// view, so without this it would ask about all streams again and again, and never adapt to a bad connection.

// lessons is what a call of Send has learnt. All of it holds for one life of the server.
type lessons struct {
	store   sent.ID
	prefix  string
	life    string
	behind  bool
	size    sizing
	retryAt time.Time
	streams map[sent.ID]*outgoing
}

// leave hands the lessons of a call to its client. A call that has had no answer passes on those that it got.
func (s *sender) leave() {
	if s.lessons == nil && s.server.Life != "" {
		s.lessons = &lessons{
			store: sent.ID(s.src.End().Store), prefix: s.o.Prefix, life: s.server.Life, behind: s.behind, size: s.size,
			retryAt: s.retryAt, streams: s.streams,
		}
	}
	s.c.lessons.Store(s.lessons)
}

// recall applies the lessons of the last call in place of a question. The server does not go back within a life, and
// refuses a load that follows an earlier record than its last one. So an outdated lesson costs one refusal.
func (s *sender) recall(ctx context.Context, all []listed) error {
	was := s.lessons
	if s.lessons = nil; was == nil || was.life != s.server.Life || was.prefix != s.o.Prefix ||
		was.store != sent.ID(s.src.End().Store) {
		return nil
	}
	s.size = was.size
	for _, l := range all {
		old := was.streams[l.id]
		if old == nil {
			continue
		}
		if old.wasTooLarge() && l.Bounds.First <= old.stop && time.Now().Before(was.retryAt) {
			l.stop, l.why, s.retryAt = old.stop, old.why, was.retryAt
		}
		if !old.known || old.fork || old.refused != nil || old.safe != old.at || old.branch.Head != old.at {
			continue
		}
		err := s.resolve(ctx, l, &sent.Known{Branches: []sent.Branch{old.branch}})
		if err != nil && !errors.Is(err, aof.ErrNotFound) {
			return err
		}
		l.recalled = l.known
	}
	return nil
}

// wasTooLarge reports whether a stream has stopped at a record that had to travel before it was refused.
func (st *outgoing) wasTooLarge() bool {
	answer, is := errors.AsType[*AnswerError](st.why)
	return st.stop != 0 && is && answer.Status == http.StatusRequestEntityTooLarge &&
		!errors.As(st.why, new(*sharedError))
}

// pace is the speed below which a request counts as lost. It follows the connection down to that of a satellite phone.
type pace struct{ bytesPerSecond atomic.Int64 } // 0 is fastestPace

const (
	answerWait  = time.Minute // for any request, so that a server which says nothing is given up
	fastestPace = 8 << 10
	slowestPace = 128
	pacedSize   = 4 << 10 // a smaller request says nothing of the speed
)

func (p *pace) speed() int64 {
	if speed := p.bytesPerSecond.Load(); speed != 0 {
		return speed
	}
	return fastestPace
}

// limit returns the time for one attempt with a request of that size.
func (p *pace) limit(size int64) time.Duration {
	return answerWait + time.Duration(size/p.speed())*time.Second
}

// answered notes how long a request took. The next one may be half as fast.
func (p *pace) answered(size int64, took time.Duration) {
	if size >= pacedSize {
		p.bytesPerSecond.Store(min(max(size*1000/max(took.Milliseconds(), 1)/2, slowestPace), fastestPace))
	}
}

// late notes that a request has met its limit. It reports whether the next attempt has more time.
func (p *pace) late(size int64) bool {
	was := p.speed()
	if size < pacedSize || was == slowestPace {
		return false
	}
	p.bytesPerSecond.Store(max(was/4, slowestPace))
	return true
}
