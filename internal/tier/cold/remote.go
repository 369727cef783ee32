package cold

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/object"
)

// Patience says how long a bucket that does not answer is retried. Zero fields mean the defaults.
type Patience struct {
	Attempts int           // requests for one operation; 6
	Total    time.Duration // for all attempts together; 30 s
	First    time.Duration // pause after the first attempt, doubled after each further one; 50 ms
	Longest  time.Duration // longest pause between attempts; 5 s
	Answer   time.Duration // for one request, plus the time that its bytes take; 20 s
	Failures int           // failures in a row after which the bucket counts as away; 8
	Trial    time.Duration // pause before a request (a trial) to a bucket that is away, doubled each time; 1 s
	Rarest   time.Duration // longest pause between two trials; 1 min
}

// slowest is the lowest rate in bytes per second. A slower request counts as failed.
const slowest = 256 << 10

func (p Patience) orDefaults() Patience {
	or := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	if p.Attempts == 0 {
		p.Attempts = 6
	}
	if p.Failures == 0 {
		p.Failures = 8
	}
	or(&p.Total, 30*time.Second)
	or(&p.First, 50*time.Millisecond)
	or(&p.Longest, 5*time.Second)
	or(&p.Answer, 20*time.Second)
	or(&p.Trial, time.Second)
	or(&p.Rarest, time.Minute)
	return p
}

// Counter is the requests of one kind.
type Counter struct {
	Requests, Failed atomic.Uint64    // Failed: requests that were not answered, or denied
	Latency          metric.Histogram // of answered requests, to the last byte; nanoseconds
}

// Counters count the requests to a bucket.
type Counters struct {
	Put, Get, Head, Delete Counter
	BytesRead              atomic.Uint64
	BytesWritten           atomic.Uint64
}

// Health says whether a bucket answers.
type Health struct {
	Down        bool      // too many requests failed in a row: only one, a trial, is made now and then
	Since, Next time.Time // when that began, and when the next trial may be
	Err         error     // the last failure; nil once a request was answered
}

// remote makes requests to an object store with retries, and holds them back while the store does not answer.
type remote struct {
	store    object.Store
	patience Patience
	random   func() uint64
	counters Counters
	reads    ability
	lists    ability
	mu       struct {
		sync.Mutex
		failures int // since the last answer
		health   Health
		pause    time.Duration // before the next trial
		told     time.Time     // the store has asked for no requests before then
		inTrial  bool
		asked    uint64 // counts calls of retryNow: requests begun before one do not delay the next
	}
}

// newRemote returns a remote that takes the jitter of its pauses from random, or from the process's source if random is
// nil.
func newRemote(s object.Store, p Patience, random func() uint64) *remote {
	if random == nil {
		random = rand.Uint64
	}
	return &remote{store: s, patience: p.orDefaults(), random: random}
}

func (r *remote) health() Health {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.health
}

func (r *remote) down() bool { return r.health().Down }

// request is one operation: its kind, its key, and how many bytes it transfers.
type request struct {
	counter *Counter
	key     string
	bytes   int64
	do      func(ctx context.Context) error
}

// persist makes a request until it is answered or patience ends. It is for requests that do no harm when they are made
// twice.
func (r *remote) persist(ctx context.Context, q request) error {
	return r.patiently(ctx, temporary, func() error { return r.once(ctx, q) })
}

// patiently calls do until it succeeds, fails with an error that is not temporary, or patience ends. do must be safe to
// repeat.
func (r *remote) patiently(ctx context.Context, passes func(error) bool, do func() error) error {
	turn := retry{begin: time.Now()}
	for {
		err := do()
		if err != nil && ctx.Err() != nil {
			return ctxerr.Error(ctx)
		}
		if err == nil || !passes(err) {
			return err
		}
		if err := r.again(ctx, &turn, err); err != nil {
			return err
		}
	}
}

// once makes one request. A temporary failure is ErrUnavailable. Every other error is the store's answer, or says that
// ctx has ended.
func (r *remote) once(ctx context.Context, q request) error {
	a, err := r.admit()
	if err != nil {
		return fmt.Errorf("%s: %w", q.key, err)
	}
	allowed := r.patience.Answer + time.Duration(q.bytes)*time.Second/slowest
	limited, cancel := context.WithTimeout(ctx, allowed)
	defer cancel()
	begin := time.Now()
	err = q.do(limited)
	q.counter.Requests.Add(1)
	switch {
	case err != nil && ctx.Err() != nil:
		r.settle(a, nil, false)
		return ctxerr.Error(ctx)
	case errors.Is(err, ErrUnreadable):
		r.settle(a, nil, false)
		return err
	case answered(err):
		q.counter.Latency.Since(begin)
		r.settle(a, nil, true)
		if aboutObject(err) {
			err = fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		return err
	}
	q.counter.Failed.Add(1)
	// The network may drop deletes only, and no upload depends on them. A bucket that denies a put may still be readable.
	if (q.counter == &r.counters.Delete || q.counter == &r.counters.Put && errors.Is(err, object.ErrDenied)) && !a.trial {
		r.settle(a, nil, false)
	} else {
		r.settle(a, err, false)
	}
	return fmt.Errorf("%w: %w", ErrUnavailable, err)
}

// answered reports whether the store has understood the request and was able to serve it, even if it refused.
func answered(err error) bool {
	return err == nil || aboutObject(err) || object.Refused(err) && !errors.Is(err, object.ErrDenied)
}

// aboutObject reports whether err is a temporary refusal that concerns only this object.
func aboutObject(err error) bool {
	return errors.Is(err, object.ErrArchived) || errors.Is(err, object.ErrTooOften)
}

func temporary(err error) bool { return errors.Is(err, ErrUnavailable) }

// admission is a request that may be made.
type admission struct {
	trial bool   // the request goes to a bucket that is away
	asked uint64 // see remote
}

// admit refuses requests to a bucket that is away, all but one now and then.
func (r *remote) admit() (a admission, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := r.mu.health
	a.asked = r.mu.asked
	switch {
	case !h.Down:
		return a, nil
	case r.mu.inTrial || time.Now().Before(h.Next):
		return a, fmt.Errorf("%w: it has not responded since %s: %w",
			ErrUnavailable, h.Since.UTC().Format(time.RFC3339), h.Err)
	}
	r.mu.inTrial, a.trial = true, true
	return a, nil
}

// retryNow allows the next request, whatever the outcome of the running ones.
func (r *remote) retryNow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.asked++
	r.mu.health.Next, r.mu.inTrial = time.Time{}, false
}

// retrySoon allows the next request, but not before the time that the store has asked for.
func (r *remote) retrySoon() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.told.Before(r.mu.health.Next) {
		r.mu.health.Next = r.mu.told
	}
}

// settle notes the outcome of a request: failed, answered, or neither, if it says nothing about the bucket.
func (r *remote) settle(a admission, failed error, answered bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := a.asked != r.mu.asked
	if a.trial && !old {
		r.mu.inTrial = false
	}
	switch {
	case answered:
		r.mu.failures, r.mu.health, r.mu.pause = 0, Health{}, 0
	case failed == nil:
	// the request began before the bucket counted as away, or before a call of retryNow
	case r.mu.health.Down && (old || !a.trial):
		r.mu.health.Err = failed
	default:
		r.mu.failures++
		r.mu.health.Err = failed
		if r.mu.failures < r.patience.Failures {
			return
		}
		now := time.Now()
		if !r.mu.health.Down {
			r.mu.health.Down, r.mu.health.Since = true, now
		}
		r.mu.pause = min(max(2*r.mu.pause, r.patience.Trial), r.patience.Rarest)
		wants := min(object.RetryAfter(failed), r.patience.Rarest)
		r.mu.told, r.mu.health.Next = now.Add(wants), now.Add(max(r.jitter(r.mu.pause), wants))
	}
}

// retry is how often something has been tried.
type retry struct {
	n     int
	begin time.Time
}

// again waits before the next attempt after err. If there is to be none, it returns err: patience has ended, the bucket
// is away, or access is denied. If ctx ends, it returns the error of ctx.
func (r *remote) again(ctx context.Context, t *retry, err error) error {
	t.n++
	pause := min(r.patience.First<<min(t.n-1, 20), r.patience.Longest)
	pause = max(r.jitter(pause), object.RetryAfter(err))
	if t.n >= r.patience.Attempts || errors.Is(err, object.ErrDenied) || r.down() ||
		time.Since(t.begin)+pause > r.patience.Total {
		return err
	}
	return sleep(ctx, pause)
}

// sleep returns after a pause, or with the error of a context that ends before.
func sleep(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

// jitter is between half of d and d, so that requests that failed together are not retried together.
func (r *remote) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(r.random()%uint64(d/2+1))
}

// get fills b from off on, and returns the size of the object. n is less than len(b) if the object ends earlier. The
// error is ErrMissing once both a get and a head request say that the object is missing.
func (r *remote) get(ctx context.Context, key string, b []byte, off int64) (n int, size int64, err error) {
	turn := retry{begin: time.Now()}
	for {
		err = r.persist(ctx, request{&r.counters.Get, key, int64(len(b)), func(ctx context.Context) error {
			var err error
			n, size, err = r.getOnce(ctx, key, b, off)
			return err
		}})
		r.reads.note(ctx, err)
		ends := errors.Is(err, object.ErrRange)
		if !ends && !errors.Is(err, object.ErrNotFound) {
			return n, size, err
		}
		info, err := r.head(ctx, key)
		switch {
		case errors.Is(err, object.ErrNotFound):
			return 0, 0, fmt.Errorf("%s: %w", key, ErrMissing)
		case err != nil:
			return 0, 0, err
		case ends && info.Size <= off:
			return 0, info.Size, nil
		}
		err = fmt.Errorf("%s: %w: HEAD finds the object, but GET does not", key, ErrUnavailable)
		if err = r.again(ctx, &turn, err); err != nil {
			return 0, 0, err
		}
	}
}

func (r *remote) getOnce(ctx context.Context, key string, b []byte, off int64) (n int, size int64, err error) {
	body, info, err := r.store.Get(ctx, key, object.Range{Off: off, Len: int64(len(b))})
	if err != nil {
		return 0, 0, err
	}
	n, err = io.ReadFull(body, b[:max(0, min(int64(len(b)), info.Size-off))])
	r.counters.BytesRead.Add(uint64(n))
	_ = body.Close() // all requested bytes have arrived, or err says why not
	return n, info.Size, err
}

func (r *remote) head(ctx context.Context, key string) (info object.Info, err error) {
	err = r.persist(ctx, request{&r.counters.Head, key, 0, func(ctx context.Context) (err error) {
		info, err = r.store.Head(ctx, key)
		return err
	}})
	return info, err
}

func (r *remote) delete(ctx context.Context, key string) error {
	return r.persist(ctx, request{&r.counters.Delete, key, 0, func(ctx context.Context) error { return r.store.Delete(ctx, key) }})
}

// put puts an object with one request. If the body cannot be read, the error is ErrUnreadable, whatever the store
// returns. unknown reports whether the object may appear although the put has failed.
func (r *remote) put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (unknown bool, err error) {
	err = r.once(ctx, request{&r.counters.Put, key, body.Size, func(ctx context.Context) error {
		data := &watched{data: body.Data, size: body.Size}
		_, err := r.store.Put(ctx, key, object.Body{Data: data, Size: body.Size, Checksum: body.Checksum}, opts)
		if err == nil {
			r.counters.BytesWritten.Add(uint64(body.Size))
			return nil
		}
		if failed := data.failed(); failed != nil {
			return fmt.Errorf("%s: %w: %w", key, ErrUnreadable, failed) // not all of it was sent
		}
		unknown = !object.Refused(err)
		return err
	}})
	return unknown, err
}

// watched is a body of known size that remembers its read error.
type watched struct {
	data io.ReaderAt
	size int64
	mu   struct {
		sync.Mutex
		err error
	}
}

func (w *watched) ReadAt(b []byte, off int64) (int, error) {
	n, err := w.data.ReadAt(b, off)
	if n < len(b) && off+int64(n) < w.size {
		if err == nil || err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.mu.err = err
	}
	return n, err
}

func (w *watched) failed() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}
