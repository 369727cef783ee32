package aof

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
)

// Delivery is a record that [Consume] passes to its handler. It is valid until the handler returns; the record's Data
// may be kept.
type Delivery struct {
	StreamRecord
	Attempt int // counts the calls for this record from 1, and begins again when Consume does

	parts []Part
}

// Append adds records that are committed together with the consumer's position if the handler returns nil. It copies
// their data. The stream is created if it does not exist, and must not be one that the consumer's Names select.
func (d *Delivery) Append(stream string, records ...Entry) {
	d.parts = appendPart(d.parts, stream, records)
}

// Consume calls handle for each record that the named consumer selects, in order, and stores the consumer's position
// in the log. It creates the consumer if necessary, and runs until ctx ends or an error needs attention.
//
// A record is delivered at least once: positions are committed in batches, and after a crash the last batch is
// delivered again. Records that handle appends with Delivery.Append are stored exactly once. If handle returns an error
// or panics, its appends are discarded, and it is called again after a pause: see ConsumerOptions.MaxAttempts.
//
// Several processes may call Consume with one name. One is active, and its options apply. The others wait to take over.
// If the active one is replaced, it can commit nothing more. The context of its handler ends then, and also when the
// store has been out of reach for ConsumerOptions.Timeout.
//
// The errors are the context's, and those of [Store.SetConsumer], [Store.Fetch] and [Store.Commit] that a retry cannot
// remove.
func Consume(
	ctx context.Context, log Log, name string, o ConsumerOptions, handle func(context.Context, *Delivery) error,
) error {
	if err := o.Check(name); err != nil {
		return err
	}
	c := &consuming{log: log, o: o, handle: handle}
	c.session = Session{Consumer: name, ID: rand.Text(), Timeout: o.Timeout, Wait: fetchWait, Options: o.digest()}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = log.Leave(ctx, c.session) // otherwise a standby waits for the timeout
	}()
	for first := true; ; first = false {
		if err := c.fetch(ctx, first); err != nil {
			return err
		} else if c.batch.From == c.batch.To {
			continue
		}
		if c.batch.Gaps > 0 {
			c.report(fmt.Errorf("%w: records were removed before they were handled", ErrTrimmed))
		}
		if err := c.handleBatch(ctx); ctx.Err() != nil {
			return ctxerr.Error(ctx)
		} else if err != nil && (!errors.Is(err, ErrReplaced) || errors.As(err, new(*finalError))) {
			return err
		}
	}
}

// fetch gets the next batch, which may be empty. The first call creates the consumer if necessary. Only the active
// process stores its options, so that a standby with an older filter makes it skip nothing.
func (c *consuming) fetch(ctx context.Context, first bool) error {
	for ; ; first = false {
		err := c.patiently(ctx, func(ctx context.Context) (err error) {
			c.batch, err = c.log.Fetch(ctx, c.session)
			return err
		})
		if !errors.Is(err, ErrMismatch) && (!first || !errors.Is(err, ErrNotFound)) {
			return err
		}
		err = c.patiently(ctx, func(ctx context.Context) error { return c.log.SetConsumer(ctx, c.session.Consumer, c.o) })
		if err != nil {
			return err
		}
	}
}

// consuming is a call of Consume.
type consuming struct {
	log     Log
	o       ConsumerOptions
	handle  func(context.Context, *Delivery) error
	session Session

	batch     Fetched // its From follows the commits
	committed int     // records of the batch
	delivery  Delivery
}

// output is the appends for one record of the batch.
type output struct {
	index int
	parts []Part
}

const (
	fetchWait = 10 * time.Second // for a record, after which Consume fetches again
	callWait  = 2 * time.Minute  // after which a call is repeated, because a proxy may have swallowed it
)

var errCallUnanswered = fmt.Errorf("%w: no response within %v", ErrUnavailable, callWait)

// A commit follows after this time in the handler, or this many bytes of appends.
const (
	commitEvery = 100 * time.Millisecond
	commitBytes = 256 << 10
)

func (c *consuming) report(err error) {
	if c.o.OnError != nil {
		c.o.OnError(err)
		return
	}
	slog.Warn("aof", "consumer", c.session.Consumer, "err", err)
}

// patiently repeats a call, which must be safe to repeat, until it succeeds or fails permanently.
func (c *consuming) patiently(ctx context.Context, call func(context.Context) error) error {
	for pause := (backoff{next: 100 * time.Millisecond, most: 10 * time.Second}); ; {
		attempt, cancel := context.WithCancel(ctx)
		limit := time.AfterFunc(callWait, cancel)    // with a deadline, a client would not report a wrong address
		if _, embedded := c.log.(*Store); embedded { // it loses no call, and a follower rightly waits for its promotion
			limit.Stop()
		}
		err := call(attempt)
		if limit.Stop(); attempt.Err() != nil && errors.Is(err, context.Canceled) && ctx.Err() == nil {
			err = errCallUnanswered
		}
		cancel()
		final := slices.ContainsFunc([]error{ErrClosed, ErrReadOnly, ErrFenced, ErrTooMany}, func(e error) bool {
			return errors.Is(err, e)
		})
		if final || ctx.Err() != nil || !Retryable(withoutEffect(err)) {
			return err
		}
		if c.report(err); pause.wait(ctx) != nil {
			return ctxerr.Error(ctx)
		}
	}
}

// keepAlive keeps the session active until stop is called, even if the handler outlasts ctx. The context that it
// returns also ends once another session may be active.
func (c *consuming) keepAlive(ctx context.Context) (_ context.Context, stop func()) {
	beats, stopBeats := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancel(ctx)
	timeout := c.session.timeout()
	expiry := time.AfterFunc(timeout, cancel)
	var beating sync.WaitGroup
	beating.Go(func() {
		for tick := time.Tick(timeout / 3); ; {
			select {
			case <-beats.Done():
				return
			case <-tick:
			}
			beat, done := context.WithTimeout(beats, timeout/2)
			err := c.log.KeepAlive(beat, c.session)
			if done(); err == nil {
				expiry.Reset(timeout)
			} else if errors.Is(err, ErrReplaced) || errors.Is(err, ErrNotFound) || errors.Is(err, ErrClosed) {
				cancel()
			}
		}
	})
	return ctx, func() { stopBeats(); beating.Wait(); expiry.Stop(); cancel() }
}

// handleBatch handles and commits the fetched records.
func (c *consuming) handleBatch(outer context.Context) error {
	ctx, stop := c.keepAlive(outer)
	defer stop()
	attempts, pause := 0, backoff{}
	for c.committed = 0; ; {
		before := c.committed
		outputs, upto, failure := c.run(ctx, attempts+1)
		refused, err := c.commit(outer, outputs, upto)
		switch failure = cmp.Or(refused, failure); {
		case err != nil, c.committed == len(c.batch.Records):
			return err
		case ctx.Err() != nil:
			return nil // the next fetch finds out why
		case errors.As(failure, new(*finalError)):
			return failure
		case c.committed > before:
			attempts = 0
		}
		if failure == nil {
			continue
		}
		if attempts++; attempts == 1 {
			pause = backoff{next: time.Second, most: time.Minute}
		}
		rec := &c.batch.Records[c.committed]
		described := fmt.Errorf("record %d of stream %q, attempt %d: %w", rec.Seq, rec.Stream, attempts, failure)
		switch {
		case attempts != c.o.MaxAttempts:
			c.report(described)
			if pause.wait(ctx) != nil {
				return nil
			}
		case c.o.DeadLetter == "":
			return &finalError{described}
		default:
			c.report(described)
			attempts, err = 0, c.deadLetter(outer, failure)
		}
		if err != nil || c.committed == len(c.batch.Records) {
			return err
		}
	}
}

// finalError is an error for which Consume returns instead of calling the handler again.
type finalError struct{ error }

func (e *finalError) Unwrap() error { return e.error }

// run calls the handler for the uncommitted records until a commit is due. It returns their appends, the index of the
// first record that is not handled, and that record's error if it has failed.
func (c *consuming) run(ctx context.Context, attempt int) (outputs []output, upto int, failure error) {
	began, bytes := time.Now(), 0
	for upto = c.committed; upto < len(c.batch.Records) && ctx.Err() == nil; {
		d := &c.delivery
		d.StreamRecord, d.Attempt, d.parts = c.batch.Records[upto], attempt, nil
		if err := c.call(ctx, d); err != nil {
			return outputs, upto, err
		}
		for _, p := range d.parts {
			if err := checkOutput(c.o.Names, c.session.Consumer, p.Stream); err != nil {
				return outputs, upto, &finalError{err}
			}
			for i := range p.Records {
				if err := p.Records[i].Check(); err != nil {
					return outputs, upto, err
				}
				bytes += 64 + p.Records[i].Size()
			}
		}
		if d.parts != nil {
			outputs = append(outputs, output{upto, d.parts})
		}
		// A retry is committed alone, because its appends may be why it has failed.
		if upto++; attempt > 1 || bytes >= commitBytes || time.Since(began) >= commitEvery {
			break
		}
	}
	return outputs, upto, nil
}

func (c *consuming) call(ctx context.Context, d *Delivery) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return c.handle(ctx, d)
}

// commit stores outputs together with the position before record upto. If they are too large, it commits them in
// halves. If the output for one record is too large, the position stays before that record, and refused says why.
func (c *consuming) commit(ctx context.Context, outputs []output, upto int) (refused, err error) {
	if err = c.send(ctx, outputs, upto); !errors.Is(err, ErrTooLarge) || len(outputs) == 0 {
		return nil, err
	}
	if len(outputs) == 1 {
		return err, c.send(ctx, nil, outputs[0].index)
	}
	half := len(outputs) / 2
	if refused, err = c.commit(ctx, outputs[:half], outputs[half].index); refused != nil || err != nil {
		return refused, err
	}
	return c.commit(ctx, outputs[half:], upto)
}

// send makes one commit. When ctx ends, it still has a few seconds, so that a shutdown repeats no record.
func (c *consuming) send(ctx context.Context, outputs []output, upto int) error {
	b := &c.batch
	commit := &Commit{Progress: &Progress{Session: c.session, From: b.From, To: b.To}}
	switch {
	case upto == len(b.Records) && b.More && ctx.Err() == nil: // a later commit waits for the disk
		commit.Ack = AckAccepted
	case upto == len(b.Records):
	case upto == c.committed:
		return nil
	default:
		commit.Progress.To = b.Records[upto-1].Position()
	}
	for _, out := range outputs {
		for _, p := range out.parts {
			if n := len(commit.Append); n > 0 && commit.Append[n-1].Stream == p.Stream {
				commit.Append[n-1].Records = append(commit.Append[n-1].Records, p.Records...)
			} else {
				commit.Append = append(commit.Append, Part{Stream: p.Stream, Records: slices.Clip(p.Records)})
			}
		}
	}
	call := func(ctx context.Context) error { _, err := c.log.Commit(ctx, commit); return err }
	err := c.patiently(ctx, call)
	if err != nil && ctx.Err() != nil {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		err = call(last)
	}
	if err == nil {
		b.From, c.committed = commit.Progress.To, upto
	}
	return err
}

// deadLetter commits the first uncommitted record as a dead letter.
func (c *consuming) deadLetter(ctx context.Context, failure error) error {
	rec := &c.batch.Records[c.committed]
	why, _, _ := strings.Cut(failure.Error(), "\ngoroutine ") // without the stack of a panic
	origin := []Header{
		{"aof-consumer", c.session.Consumer},
		{"aof-stream", rec.Stream},
		{"aof-seq", strconv.FormatUint(uint64(rec.Seq), 10)},
		{"aof-error", strings.ToValidUTF8(why[:min(len(why), 500)], "\uFFFD")},
	}
	send := func(e Entry) error {
		if err := e.Check(); err != nil {
			return err
		}
		return c.send(ctx, []output{{parts: []Part{{Stream: c.o.DeadLetter, Records: []Entry{e}}}}}, c.committed+1)
	}
	whole := rec.Entry()
	whole.Headers = append(slices.DeleteFunc(slices.Clone(whole.Headers), func(h Header) bool {
		return slices.ContainsFunc(origin, func(o Header) bool { return o.Name == h.Name })
	}), origin...)
	omitted := append(slices.Clip(origin), Header{"aof-omitted", "true"})
	err := send(whole)
	for _, key := range [][]byte{rec.Key, nil} {
		if errors.Is(err, ErrTooLarge) {
			err = send(Entry{Type: rec.Type, Headers: omitted, Key: key})
		}
	}
	return err
}
