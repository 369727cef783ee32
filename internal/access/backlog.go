package access

import (
	"context"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
)

// All appends share one journal, so an append waits until everything that was accepted before it is written. Hundreds
// of large appends of one caller would keep that queue full. While several callers append, the large appends of a busy
// caller therefore wait outside of the journal, and enter it a little at a time.
const (
	BacklogBytes = 1 << 20     // a caller's next large append waits when so much may not be durable yet
	LargeAppend  = 4 << 10     // a smaller append never waits for the backlog
	CompanyTime  = time.Minute // how long after a change of the appending caller the journal counts as shared
)

// company knows whether several callers append. The mutex of the Budget guards it.
type company struct {
	last  string    // the caller of the last append
	until time.Time // the journal counts as shared until then
	begun bool
}

// joined notes an append of a caller, and reports whether the journal is shared.
func (o *company) joined(caller string, now time.Time) bool {
	if o.begun && o.last != caller {
		o.until = now.Add(CompanyTime)
	}
	o.last, o.begun = caller, true
	return now.Before(o.until)
}

// Backlog is the large appends of a caller that were accepted since it last waited for the disk.
type Backlog struct {
	turn chan struct{} // full while a request uses the other fields

	entering int // bytes of that request
	bytes    int
	st       *aof.Stream // of the newest of these appends
	last     aof.Seq     // its last record
}

// EnterBacklog returns when a request that began at some time may hand so many bytes to the store. limit bounds the
// wait. Leave has to follow, unless it fails. The result is nil if the request needs no turn.
func (t *Ticket) EnterBacklog(
	ctx context.Context, began time.Time, bytes int, limit func(context.Context) (context.Context, context.CancelFunc),
) (*Backlog, error) {
	a, s, b := t.Bodies.of, t.Bodies.share, &t.Bodies.share.backlog
	a.mu.Lock()
	crowded := a.company.joined(s.name, began) && s.requests > FewRequests
	a.mu.Unlock()
	if !crowded || bytes < LargeAppend {
		return nil, nil
	}
	ctx, done := limit(ctx)
	defer done()
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctxerr.Error(ctx)
	}
	if b.entering = bytes; b.bytes < BacklogBytes {
		return b, nil
	}
	// Other errors are about the earlier append, whose stream may have been deleted.
	if err := b.st.WaitDurable(ctx, b.last); err != nil && ctx.Err() != nil {
		<-b.turn
		return nil, ctxerr.Error(ctx)
	}
	b.bytes = 0
	return b, nil
}

// Accepted adds the request to the backlog, if it has the turn. last is its last record in st.
func (b *Backlog) Accepted(st *aof.Stream, last aof.Seq) {
	if b != nil {
		b.bytes, b.st, b.last = b.bytes+b.entering, st, last
	}
}

// Leave ends the request's turn, if it has one.
func (b *Backlog) Leave() {
	if b != nil {
		<-b.turn
	}
}
