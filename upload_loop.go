package aof

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
)

// The least time from the start of one upload to the start of the next.
const (
	promptEvery  = time.Second      // without Options.UploadEvery, in a bucket that this version has begun
	packsEvery   = time.Second      // if both are uploads of packs: each ends a hot file, and costs two puts
	longestRetry = time.Minute      // after failures, the pause doubles up to this
	askedRetry   = 10 * time.Second // or up to this, if a caller waits
	refusedRetry = time.Hour        // after the bucket has refused the tail, and has taken packs
)

// uploads brings records into the bucket before their hot file is full. Its goroutine uploads when a caller asks, and
// as often as Options.UploadEvery says. An upload goes into the tail if it can, and otherwise as packs. Uploads are
// numbered from 1.
type uploads struct {
	store *writer
	mover *mover.Mover

	begun atomic.Uint64           // the newest upload that has begun
	asked mark.Mark               // the newest upload that a caller waits for, or that has begun
	packs atomic.Bool             // a caller needs the next upload to be one of packs
	ended atomic.Pointer[outcome] // of the newest upload that has ended
	done  mark.Mark               // follows ended, and ends with the goroutine
	whole atomic.Int64            // the bucket has the records from before this time, in milliseconds; 0 if not known

	cancel context.CancelFunc
	worker sync.WaitGroup
}

// outcome is how an upload has ended.
type outcome struct {
	no     uint64
	tail   bool    // it went into the tail
	passed []error // of the files and packs that were skipped
	err    error
}

// newUploads returns nil for a store that uploads nothing.
func newUploads(s *writer) *uploads {
	if s.coordinator.Mover() == nil {
		return nil
	}
	u := &uploads{store: s, mover: s.coordinator.Mover()}
	u.ended.Store(&outcome{})
	return u
}

func (u *uploads) start() {
	if u == nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	u.cancel = cancel
	r := newRhythm(u)
	u.worker.Go(func() { r.run(ctx) })
}

// stop ends the goroutine, and wakes the callers that wait for an upload.
func (u *uploads) stop() {
	if u == nil {
		return
	}
	u.cancel()
	u.worker.Wait()
	u.done.End()
}

// ask asks for an upload that has not begun yet, and returns its number.
func (u *uploads) ask() uint64 {
	no := u.begun.Load() + 1
	u.asked.Advance(no)
	return no
}

// rhythm is the state of the goroutine that uploads.
type rhythm struct {
	*uploads
	every  time.Duration // 0 if there are uploads only when a caller asks
	unsure bool          // every is the default, and the bucket has not been asked whether that applies to it
	known  uint64        // decisions up to this one cause no upload

	// Of the last upload:
	began  time.Time
	placed uint64        // the newest durable place at that time
	behind bool          // the bucket lacks records up to that place, and another upload may bring them
	retry  time.Duration // the pause that the failures in a row have earned

	packed  time.Time // when the last upload of packs began
	denied  bool      // the bucket has refused the last put of the tail, and has taken packs after that
	refused time.Time // when the upload began in which that last happened for the second time in a row
	calm    func()    // ends the hurry for a crowded tail; nil if there is none
}

func newRhythm(u *uploads) *rhythm {
	s := u.store
	r := &rhythm{uploads: u, every: s.opts.UploadEvery, placed: s.journal.Order.Placed()}
	catchesUp := true // the records of earlier lives are uploaded without a change in this one
	switch r.every {
	case Forever:
		r.every, catchesUp = 0, false
	case 0: // opening alone does not change the format of a store, and a copy leaves the bucket to the original
		r.every, r.unsure, r.began = promptEvery, true, time.Now()
		s.ledger.Read(func(c *catalog.Catalog) { r.known = c.Changed() })
		catchesUp = u.mayCatchUp()
	}
	r.behind = catchesUp && s.backlog() > 0
	return r
}

// run uploads until ctx ends. The mover reports failures as events.
func (r *rhythm) run(ctx context.Context) {
	sched.Work(ctx.Done(), func() {}, func() sched.Next { return r.next(ctx) })
	if r.calm != nil {
		r.calm()
	}
}

// do makes the next upload, and publishes its outcome.
func (r *rhythm) do(ctx context.Context) {
	r.began, r.placed = time.Now(), r.store.journal.Order.Placed()
	since := r.store.opts.Now()
	o := &outcome{no: r.begun.Load() + 1}
	if r.unsure && r.asked.At() < o.no {
		if o.err = r.askBucket(ctx); r.every == 0 {
			return
		}
	}
	r.begun.Store(o.no)
	r.asked.Advance(o.no) // otherwise the mark keeps the channel on which the worker has waited
	if o.err == nil {
		r.upload(ctx, o)
	}
	r.retry = min(max(2*r.retry, packsEvery), longestRetry)
	if r.behind = o.err != nil; !r.behind {
		r.retry = 0
		r.whole.Store(since.UnixMilli())
	}
	r.ended.Store(o)
	r.done.Advance(o.no)
}

// askBucket ends the default rhythm if an earlier version has begun the bucket, or if the bucket is not this store's.
func (r *rhythm) askBucket(ctx context.Context) error {
	err := r.mover.Visit(ctx)
	if err != nil && !mover.IsFenced(err) || errors.Is(err, cold.ErrNoHead) { // its disk may be mounted later
		return translate(err)
	}
	state := r.mover.Bucket.Head.State()
	if r.unsure = false; err != nil || !state.Empty && !state.Head.Prompt {
		r.every = 0
	}
	return nil
}

// upload makes one upload, and fills in its outcome.
func (r *rhythm) upload(ctx context.Context, o *outcome) {
	// A decision makes an upload due before it is durable, and the tail takes only durable bytes.
	soon, cancel := context.WithTimeout(ctx, time.Second)
	_ = r.store.journal.WaitDecided(soon, r.store.ledger.Changed().At()) // otherwise the next upload has it
	cancel()
	err := tail.ErrPacksFirst
	if !r.packs.Swap(false) && (r.refused.IsZero() || time.Since(r.refused) >= refusedRetry) {
		err = r.mover.Flush(ctx)
	}
	if o.tail = !errors.Is(err, tail.ErrPacksFirst); o.tail {
		if o.err = translate(err); err == nil {
			r.withTail()
		}
		r.relieve()
		return
	}
	select {
	case <-time.After(time.Until(r.packed.Add(min(packsEvery, cmp.Or(r.every, packsEvery))))):
	case <-ctx.Done():
		o.err = ctxerr.Error(ctx)
		return
	}
	r.packed = time.Now()
	if o.passed, o.err = r.allForTail(ctx); o.err == nil && errors.As(err, new(*tail.RefusedError)) {
		r.withoutTail(err)
	}
}

// withTail ends the effects of withoutTail.
func (r *rhythm) withTail() {
	if r.denied = false; r.store.opts.UploadEvery == 0 && r.every != 0 {
		r.every = promptEvery
	}
}

// withoutTail goes on with packs alone, because the bucket takes those and refuses the tail. One refusal is not enough
// for that: a token may have expired on the way.
func (r *rhythm) withoutTail(why error) {
	if !r.denied {
		r.denied = true
		return
	}
	if r.refused = r.began; r.store.opts.UploadEvery == 0 && r.every != 0 {
		r.every = refusedRetry // packs each second would cost twice as many requests, and many merges
	}
	r.store.events.emit(Event{Kind: EventFailed, Err: translate(why), Detail: "the bucket refuses objects under tail/, " +
		"so records are uploaded as packs: when their file is full, at the UploadEvery interval, or when a caller waits; " +
		"the journal tail is tried again in an hour"})
}

// relieve has the open hot file cut and uploaded while the tail is crowded. The tail goes on meanwhile.
func (r *rhythm) relieve() {
	switch crowded := r.mover.Tail.Crowded(); {
	case crowded && r.calm == nil:
		if _, err := r.store.journal.TryRoll(true); err == nil { // otherwise the next upload tries again
			r.calm = r.store.coordinator.Hurry()
		}
	case !crowded && r.calm != nil:
		r.calm()
		r.calm = nil
	}
}

// next plans the next upload.
func (r *rhythm) next(ctx context.Context) (next sched.Next) {
	records, decisions := r.store.journal.Order.PlacedTail(), r.store.ledger.Changed()
	changed, begun, pause := decisions.At(), r.begun.Load(), time.Duration(-1)
	asked := r.asked.At() > begun
	switch {
	case asked:
		pause = min(r.retry, askedRetry)
	case r.behind && r.mover.Tail.Broken():
		pause = r.retry
	case r.every == 0:
	case r.behind, records.At() > r.placed, r.owes(ctx):
		pause = max(r.every, r.retry)
	default:
		next.After(records, r.placed)
		next.After(decisions, changed)
		next.Woke = func() { r.whole.Store(r.store.opts.Now().UnixMilli()) } // the bucket had every record until now
	}
	if pause >= 0 {
		if next.At = r.began.Add(pause); time.Until(next.At) <= 0 {
			return sched.Next{Job: func() { r.do(ctx) }}
		}
	}
	if !asked {
		next.After(&r.asked, begun)
	}
	return next
}

// owes reports whether the bucket may lack a decision that a restore needs. The first call of a life with UploadEvery
// asks the bucket.
func (r *rhythm) owes(ctx context.Context) bool {
	var changed uint64
	r.store.ledger.Read(func(c *catalog.Catalog) { changed = c.Changed() })
	if changed > r.known && !r.unsure && r.mover.Shipped() == 0 {
		_ = r.mover.Visit(ctx) // after a failure Shipped stays 0, and the upload reports the failure
	}
	_, inTail := r.mover.Tail.Reach()
	return changed > max(r.known, r.mover.Shipped(), inTail)
}
