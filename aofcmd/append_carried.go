package aofcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/records"
	"github.com/aof2/aof/internal/wire"
)

// The command of commit cf052ecd has its append run where the store is open, and sends the input there. This file is
// the end that serves it.
//
// The server says how much of the input is durable, and whether it ended the verb in good order. Then that command
// sends the rest of its input to the next server. Its append --follow sends lines as one batch or not at all, and knows
// two refusals by their words: records.OverLimit and overBatch.

// carried runs an append that was typed elsewhere.
func (a *app) carried(ctx context.Context, ap *appender, ins inputs, format records.Format) error {
	a.endless.Store(true) // nobody knows whether more input comes
	return a.withStore(ctx, false, func(s *aof.Store) error {
		near, err := a.nearTarget(ctx, s, ap.done.Stream, ap.expect)
		if err != nil {
			return err
		}
		ap.to, ap.hold = near, a.hold
		if err := ap.resume(ctx, near, a.rest); err != nil {
			return err
		}
		was, err := follow.PresenceOf(ctx, followedStream{near}, ap.behind)
		if err != nil {
			return err
		}
		if was == follow.Lacking {
			ins = nil
		}
		if a.kept != nil {
			ap.tally = newTally(ctx, a.kept, ap.rest())
		}
		failed, unsettled := ap.run(ctx, ins, format)
		ap.tally.end()
		if len(ins) == 1 && ap.handsOver(ctx, near, failed, unsettled) { // of several inputs, none is sent again
			a.note("%s. From this input, %s durable, and the rest will be sent after it restarts", errEnds,
				isAre(ap.done.Records, "record"))
			return &ranElsewhere{exitUnavailable}
		}
		if ap.oneBatch && near.exists() {
			return a.ended(ap, ap.batchReport(ctx, near, was), failed, unsettled)
		}
		return a.ended(ap, ap.done, failed, unsettled)
	})
}

// entryBytes is what a gathered record takes beside its data, and gatheredHeader what a header takes beside its
// texts.
const (
	entryBytes     = 128
	gatheredHeader = 32
)

// holds counts what was read and is not appended, if that is much: a command that waits for input holds nothing. more
// is about to be taken.
func (ap *appender) holds(unfinished records.Cutter, more int) error {
	const counts = 64 << 10
	now := int64(unfinished.Holds()+more+cap(ap.records)*entryBytes) / counts * counts
	if ap.hold == nil || now == ap.held {
		return nil
	}
	if err := ap.hold(now - ap.held); err != nil {
		return &failure{code: exitUnavailable, err: err, what: plain(err)}
	}
	ap.held = now
	return nil
}

// sent is an input that was opened elsewhere.
type sent struct {
	next func() (io.Reader, error)
	r    io.Reader
}

func (s *sent) Read(b []byte) (n int, err error) {
	if s.r == nil {
		if s.r, err = s.next(); err != nil {
			return 0, err
		}
	}
	return s.r.Read(b)
}

// behindFlag names the cursor behind the last record that a follower knows.
const behindFlag = "behind"

// overBatch says that the input is too large for one batch.
const overBatch = "this is too much for one batch"

var errOverBatch error = &failure{
	code: exitUsage, err: aof.ErrTooLarge, what: overBatch, do: "send fewer records at a time",
}

// batchReport is the report of an append that a follower makes. It also says where the stream is, by which the follower
// knows its records again.
type batchReport struct {
	wire.Appended
	At     aof.Position `json:"at"`               // behind the last record of the batch, or of the stream if the batch is empty
	Lacks  bool         `json:"lacks,omitempty"`  // the stream does not have the record that --behind names, and nothing was appended
	Unread bool         `json:"unread,omitempty"` // that record is damaged, and may be another one
}

func (ap *appender) batchReport(ctx context.Context, near *nearTarget, was follow.Presence) batchReport {
	known := ap.behind
	if was == follow.Lacking {
		known = aof.Cursor{}
	}
	at, _ := follow.PositionOf(ctx, followedStream{near}, cmp.Or(ap.done.Last, near.bounds().Durable), known) // only a server can be away
	at.ID = near.stream.Info().ID
	return batchReport{ap.done, at, was == follow.Lacking, was == follow.Unreadable}
}

// tally tells the machine where an append was typed how much of its input is durable. nil tells nobody.
type tally struct {
	tell  func(bytes int64, rest string, handed bool)
	more  chan struct{} // there are new marks
	ended chan struct{}

	mu     sync.Mutex
	taken  int64 // bytes of the input that were accepted, or passed over
	rest   appendRest
	stream target // nil as long as nothing was accepted
}

// newTally begins to tell, until end is called.
func newTally(ctx context.Context, tell func(bytes int64, rest string, handed bool), rest appendRest) *tally {
	t := &tally{tell: tell, rest: rest, more: make(chan struct{}, 1), ended: make(chan struct{})}
	tell(0, rest.text(), false) // before anything is appended: whoever hears nothing more knows what was there
	go func() {
		defer close(t.ended)
		for range t.more {
			t.mu.Lock()
			stream, taken, rest := t.stream, t.taken, t.rest
			t.mu.Unlock()
			if stream == nil || stream.waitDurable(ctx, rest.Done.Last) == nil {
				tell(taken, rest.text(), false)
			}
		}
	}()
	return t
}

// accepted notes up to where the input was accepted.
func (t *tally) accepted(taken int64, stream target, rest appendRest) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.taken, t.stream, t.rest = taken, stream, rest
	t.mu.Unlock()
}

// passed notes up to where the input was passed over.
func (t *tally) passed(taken int64, rest appendRest) {
	if t == nil {
		return
	}
	t.mu.Lock()
	t.taken, t.rest = taken, rest
	t.mu.Unlock()
}

// told has what was noted told soon.
func (t *tally) told() {
	if t == nil {
		return
	}
	select {
	case t.more <- struct{}{}:
	default: // it has not been looked at yet
	}
}

// end ends the telling.
func (t *tally) end() {
	if t != nil {
		close(t.more)
		<-t.ended
	}
}

// handsOver reports whether the rest of the input is for the next program that has the store open, and tells so.
func (ap *appender) handsOver(ctx context.Context, near *nearTarget, failed, unsettled error) bool {
	t := ap.tally
	if t == nil || unsettled != nil || !errors.Is(failed, context.Canceled) || !errors.Is(context.Cause(ctx), errEnds) {
		return false
	}
	rest := ap.rest()
	if rest.Done.Last != 0 {
		rest.ID = near.stream.Info().ID
		rest.After, _ = near.cursorAfter(context.WithoutCancel(ctx), rest.Done.Last) // where it cannot be read, less is noticed later
	}
	t.tell(t.taken, rest.text(), true)
	return true
}

// appendRest is how far an append has come in the program that runs it: what is durable counts for the report, and for
// what is said if it ends before all of the input is.
type appendRest struct {
	Done  wire.Appended `json:"done"`  // with the record that comes next, if nobody else appends any
	Skips uint64        `json:"skips"` // see appender
	Skip  uint64        `json:"skip"`
	Lines uint64        `json:"lines,omitempty"` // of the input that are not sent again
	ID    uint32        `json:"id,omitempty"`    // of the stream
	After aof.Cursor    `json:"after,omitzero"`  // behind the last record that is durable, once the append is handed over
}

// rest is how far the append has come, once everything accepted is durable.
func (ap *appender) rest() appendRest {
	r := appendRest{Done: ap.done, Skips: ap.skips, Skip: ap.skip}
	if r.Done.Next = r.Done.Last + 1; r.Done.Last == 0 {
		r.Done.Next = cmp.Or(ap.expect, ap.to.bounds().Next) // an input that is only compared with what is there goes on where it was expected to
	}
	return r
}

func (r appendRest) text() string {
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // it has numbers and the name of a stream
	}
	return string(b)
}

// resume goes on where the program ended that ran the verb before.
func (ap *appender) resume(ctx context.Context, near *nearTarget, text string) error {
	if text == "" {
		return nil
	}
	var rest appendRest
	if err := json.Unmarshal([]byte(text), &rest); err != nil {
		return fmt.Errorf("read the progress of the append: %w", err)
	}
	ap.skips, ap.skip = rest.Skips, rest.Skip
	ap.before = map[records.Unit]uint64{
		records.Line: rest.Lines, records.Record: rest.Skips - rest.Skip + rest.Done.Records,
	}
	if rest.Done.Last == 0 {
		return nil
	}
	if ap.expect != 0 {
		ap.expect = rest.Done.Last + 1
	}
	if !near.exists() || near.stream.Info().ID != rest.ID { // it was deleted since, and what was appended with it
		ap.skips += rest.Done.Records
		return nil
	}
	if was, _ := follow.PresenceOf(ctx, followedStream{near}, rest.After); was == follow.Lacking { // only a server can be away
		return wentBack(ap.done.Stream, rest.After.Seq)
	}
	rest.Done.Stream = ap.done.Stream
	ap.done, ap.durably = rest.Done, accepted{rest.Done.Last, rest.Done.Records}
	return nil
}
