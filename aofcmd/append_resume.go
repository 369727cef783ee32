package aofcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/records"
)

// lastingTarget is a stream of a store that is served, for an append that goes on when the server has been started again.
//
// As long as nobody else appends to the stream, each batch says which seq it expects. So it can be sent again after its answer was lost, and a store
// that went back refuses it. Where others append too, the stream is looked at before each batch, and a lost answer ends the verb.
type lastingTarget struct {
	*farTarget
	patience time.Duration // for a server whose answer was lost
	began    aof.Position  // the end of the store before the first batch; zero until that is known
	ended    atomic.Bool   // all of the input has been read
	last     aof.Seq       // the last record that this append has made durable
	records  uint64        // how many that are
	shared   bool          // others append too
	said     string        // what was told last of a wait

	// Of an append with --ack bucket to a pair.
	settles bool
	since   aof.Position // the end of the store behind the last batch, as the answer to it says; else zero
}

const (
	// restartPause is the time between attempts: nothing tells when a program is there again.
	restartPause = 300 * time.Millisecond
	// lastAnswer is how long the answer to a batch is waited for behind a signal. It tells the user where to go on.
	lastAnswer = 3 * time.Second
)

// doubtError says that a batch may be in the stream or not. If it is, it begins at next or behind it.
type doubtError struct {
	error
	next    aof.Seq
	records uint64 // in the batch
	shared  bool   // it may begin behind records of others
}

func (e *doubtError) Unwrap() error { return e.error }

// append waits for a server that is away, and for room if the store wants that.
func (t *lastingTarget) append(ctx context.Context, b *aof.Batch) (aof.Seq, error) {
	var doubt error
	var until time.Time // of the wait in doubt
	for again := false; ; again = true {
		next := t.heard.Next
		batch := aof.Batch{Records: b.Records, ExpectNext: b.ExpectNext}
		if !t.shared {
			batch.ExpectNext = cmp.Or(b.ExpectNext, next)
		}
		first, err := t.attempt(ctx, &batch, again)
		var lost *aofclient.LostError
		switch away := errors.Is(err, errAway) || errors.Is(err, aof.ErrLocked); {
		case first != 0, errors.Is(err, aof.ErrDiverged):
			return first, err
		case errors.As(err, &lost) && doubt == nil:
			doubt, until = t.inDoubt(lost, &batch), time.Now().Add(t.patience)
			if batch.ExpectNext == 0 {
				return 0, doubt
			}
		case doubt != nil && lost == nil && !away: // whose records have its seqs by now, nobody can tell
			return 0, doubt
		case doubt != nil:
		case errors.Is(err, aof.ErrMismatch) && b.ExpectNext == 0:
			t.shared = true
			continue
		case away:
			t.tell("%s is unreachable. From this input, %s durable, and the rest will be sent when it is back", t.at.who(),
				isAre(t.records, "record"))
		case errors.Is(err, aof.ErrFull) && t.terms.WhenFull == aof.WaitWhenFull:
			t.tell("the store is full, so appends are waiting for space: %s",
				"free space on that disk, trim streams, or raise hot_budget")
		default:
			return 0, err
		}
		if doubt != nil && !time.Now().Before(until) {
			return 0, doubt
		}
		select {
		case <-time.After(restartPause):
		case <-ctx.Done():
			return 0, cmp.Or(doubt, ctx.Err())
		}
	}
}

func (t *lastingTarget) tell(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != t.said {
		t.said = text
		t.note("%s", text)
	}
}

func (t *lastingTarget) inDoubt(lost *aofclient.LostError, b *aof.Batch) error {
	return &doubtError{next: cmp.Or(b.ExpectNext, t.heard.Next), records: uint64(len(b.Records)), shared: b.ExpectNext == 0, error: &failure{
		code: exitUnavailable, err: lost, what: t.at.who() + " disconnected while records were in flight: " + plain(lost.Err),
		do: "make sure that it is running again",
	}}
}

// attempt appends a batch once. If the input has ended, the rest takes a moment, and need not wait for a program that may never come back: again, it
// opens a store that is free.
func (t *lastingTarget) attempt(ctx context.Context, b *aof.Batch, again bool) (first aof.Seq, err error) {
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	later, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastAnswer, end) })()
	send := func(to target) (err error) {
		if b.ExpectNext == 0 && to.bounds().Next <= t.last {
			return t.wentBack()
		}
		if t.began == (aof.Position{}) {
			if t.began, err = to.end(ctx); err != nil {
				return err
			}
		}
		if t.settles {
			first, err = t.appendToPair(later, to, b)
		} else {
			first, err = to.append(later, b)
		}
		t.hear(first, len(b.Records), err)
		return err
	}
	if again && t.server == nil && t.ended.Load() {
		err = t.withTarget(ctx, t.stream.Name(), min(t.last+1, 2), send)
	} else if b.ExpectNext != 0 {
		err = send(t.farTarget)
	} else if err = t.look(ctx); err == nil {
		err = send(t.farTarget)
	}
	var other *aof.MismatchError
	if errors.As(err, &other) && other.Next <= t.last || errors.Is(err, aof.ErrNotFound) && t.isOlder(ctx) {
		return 0, t.wentBack()
	}
	if err == nil {
		t.passJump(ctx, len(b.Records))
		t.last, t.records = t.heard.Durable, t.records+uint64(len(b.Records))
	}
	return first, err
}

// passJump moves began forward if the first batch was also the first one after a restore, which makes the places jump.
// That jump is no sign of a restore during this append.
func (t *lastingTarget) passJump(ctx context.Context, records int) {
	if t.records > 0 {
		return
	}
	now, err := t.end(ctx)
	if err == nil && now.Store == t.began.Store && now.Place > t.began.Place && follow.Replaced(now, t.began) {
		t.began.Place = now.Place - uint64(records)
	}
}

// isOlder tells a store that went back to before the stream was made from one in which the stream was deleted.
func (t *lastingTarget) isOlder(ctx context.Context) bool {
	now, err := t.end(ctx)
	return t.last > 0 && (err != nil || follow.Replaced(now, aof.Position{Store: t.began.Store, Place: t.began.Place + t.records}))
}

func (t *lastingTarget) wentBack() error {
	t.unsettled = wentBack(t.stream.Name(), t.last)
	return t.unsettled
}

// wentBack is the failure of an append whose stream lacks a record that was durable.
func wentBack(stream string, seq aof.Seq) error {
	return &failure{
		code: exitDamage, err: aof.ErrDiverged,
		what: fmt.Sprintf("stream %s no longer has record %d, which this append had made durable. "+
			"The cause is a failover, a restore from an older copy, or the deletion of the stream", quoteName(stream), seq),
		do: "check which input records the stream has, and append the rest with --skip",
	}
}

// waitDurable looks once more whether the stream has the records: the end of the input may have come long after them. They were durable, so a server
// that does not answer is no failure.
func (t *lastingTarget) waitDurable(ctx context.Context, seq aof.Seq) error {
	if heard := t.heard; t.unsettled == nil && t.look(ctx) == nil {
		if t.heard.Next <= seq && (t.found || t.isOlder(ctx)) {
			return t.wentBack()
		}
		t.heard = heard
	}
	return t.unsettled
}

// gathered joins the chunks that arrive while the receiver waits for the server, up to a batch. A chunk is valid until the next one is received. atEnd
// is called once the last one has arrived. The goroutine ends behind that, or when stop closes.
func gathered(chunks <-chan records.Chunk, stop <-chan struct{}, atEnd func()) <-chan records.Chunk {
	joined := make(chan records.Chunk)
	go func() {
		var c records.Chunk
		var spare []byte
		for {
			from, to := chunks, joined
			if c.Err != nil || len(c.Data) > maxBatchBytes-records.ChunkBytes {
				from = nil
			} else if len(c.Data) == 0 {
				to = nil
			}
			select {
			case more := <-from:
				if c.Data, c.Err = append(c.Data, more.Data...), more.Err; c.Err != nil {
					atEnd()
				}
			case to <- c:
				if c.Err != nil {
					return
				}
				c.Data, spare = spare[:0], c.Data
			case <-stop:
				return
			}
		}
	}()
	return joined
}
