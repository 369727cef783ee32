package aofhttp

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
	backlogBytes = 1 << 20     // a caller's next large append waits when so much may not be durable yet
	largeAppend  = 4 << 10     // a smaller append never waits for the backlog
	companyTime  = time.Minute // how long after a change of the appending caller the journal counts as shared
)

// company knows whether several callers append. The mutex of the allowance guards it.
type company struct {
	last  string    // the caller of the last append
	until time.Time // the journal counts as shared until then
	begun bool
}

// joined notes an append of a caller, and reports whether the journal is shared.
func (o *company) joined(caller string, now time.Time) bool {
	if o.begun && o.last != caller {
		o.until = now.Add(companyTime)
	}
	o.last, o.begun = caller, true
	return now.Before(o.until)
}

// backlog is the large appends of a caller that were accepted since it last waited for the disk.
type backlog struct {
	turn chan struct{} // full while a request uses the other fields

	bytes int
	st    *aof.Stream // of the newest of these appends
	last  aof.Seq     // its last record
}

// acceptInTurn is accept for a batch that came as a body of so many bytes. It keeps the caller's backlog short.
func acceptInTurn(c *call, st *aof.Stream, batch *aof.Batch, bytes int) (aof.Seq, error) {
	b, err := enterBacklog(c, bytes+leastRecord*len(batch.Records))
	if err != nil {
		return 0, err
	}
	defer b.leave()
	first, err := c.accept(st, batch)
	if err == nil {
		b.accepted(st, first+aof.Seq(len(batch.Records))-1)
	}
	return first, err
}

// backlogTurn is the turn of one request at its caller's backlog. The zero value is that of a request that needs none.
type backlogTurn struct {
	of    *backlog
	bytes int
}

// enterBacklog returns when a request may hand so many bytes to the store. leave has to follow, unless it fails.
func enterBacklog(c *call, bytes int) (backlogTurn, error) {
	a, s := c.h.memory, c.bodies.share
	a.mu.Lock()
	crowded := a.company.joined(s.name, c.began) && s.requests > fewRequests
	a.mu.Unlock()
	if !crowded || bytes < largeAppend {
		return backlogTurn{}, nil
	}
	return backlogTurn{&s.backlog, bytes}, c.full(s.backlog.enter(c.ctx()))
}

// accepted adds the request to the backlog. last is its last record in st.
func (t backlogTurn) accepted(st *aof.Stream, last aof.Seq) {
	if b := t.of; b != nil {
		b.bytes, b.st, b.last = b.bytes+t.bytes, st, last
	}
}

func (t backlogTurn) leave() {
	if t.of != nil {
		<-t.of.turn
	}
}

// enter takes the turn when the backlog is short. It waits for roomWait at most.
func (b *backlog) enter(ctx context.Context) error {
	ctx, done := context.WithTimeoutCause(ctx, roomWait, errNoRoom)
	defer done()
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	if b.bytes < backlogBytes {
		return nil
	}
	// Other errors are about the earlier append, whose stream may have been deleted.
	if err := b.st.WaitDurable(ctx, b.last); err != nil && ctx.Err() != nil {
		<-b.turn
		return ctxerr.Error(ctx)
	}
	b.bytes = 0
	return nil
}
