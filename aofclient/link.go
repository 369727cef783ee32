package aofclient

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"
)

// link tells the Logger once that the server is not reached any more, and once that it is again, however many requests wait for it.
type link struct {
	server slog.Attr
	log    *slog.Logger
	state  atomic.Pointer[reach]
}

// reach is whether the server is reached. An attempt ends only the one that it began in: what it met says nothing of a later one.
type reach struct {
	doubt bool // an answer was lost, and none has come since
	lost  bool
	since time.Time
	busy  atomic.Bool   // the Logger knows that the server refuses some requests for now
	back  chan struct{} // closed when the server has answered behind a doubt or a loss
}

// reached is a server that answers, as far as is known.
func reached() *reach { return &reach{back: make(chan struct{})} }

func (r *reach) sure() bool { return !r.doubt && !r.lost }

// answered notes that an attempt has reached the server.
func (l *link) answered(ctx context.Context, began *reach) {
	if began.sure() || !l.state.CompareAndSwap(began, reached()) {
		return
	}
	close(began.back)
	if began.lost {
		l.log.LogAttrs(ctx, slog.LevelInfo, "the server is reachable again",
			l.server, slog.Duration("after", time.Since(began.since)))
	}
}

// doubted notes that an answer was lost, and that its request is not sent again.
func (l *link) doubted(f *failure) {
	if f.began.sure() {
		l.state.CompareAndSwap(f.began, &reach{doubt: true, back: f.began.back})
	}
}

// retried notes that a request is tried again. A first failure may be that of a connection which was not used for a while, and nobody waits
// because of it.
func (l *link) retried(ctx context.Context, rq *request, f *failure, waits bool) {
	why := slog.String("error", f.err.Error())
	if waits && !f.reached && !f.began.lost && l.state.CompareAndSwap(f.began, &reach{lost: true, since: time.Now(), back: f.began.back}) {
		what := "the server is unreachable; retrying"
		if errors.Is(f.err, syscall.EMFILE) {
			what = "this program has reached its limit of open files, so requests wait for a connection: raise the limit, " +
				"or use fewer live readers"
		}
		l.log.LogAttrs(ctx, slog.LevelWarn, what, l.server, why)
	}
	level := slog.LevelDebug
	if waits && f.reached && f.began.busy.CompareAndSwap(false, true) {
		level = slog.LevelWarn
	}
	l.log.LogAttrs(ctx, level, "retrying a request",
		l.server, slog.String("method", rq.method), slog.String("stream", rq.stream), why)
}
