package aofclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// WaitInBucket waits until record seq is in the bucket, like [aof.Stream.WaitInBucket]. The token needs the append
// permission. If the wait ends early, the error is an *aof.UnsettledError, whose Durable field reports whether the
// record is known to be durable. The error is aof.ErrInvalid if the server has no bucket, is too old, or has not
// accepted such a record.
//
// A restore or a failover can give seq to another record. If this Client appended the record, the wait then fails with
// aof.ErrDiverged; after aof.AckAccepted, any restart of the server fails it with aof.ErrClosed. Read the stream before
// you append the record again. For another client's record, the wait applies to the record that has seq now.
func (st *Stream) WaitInBucket(ctx context.Context, seq aof.Seq) error {
	w := &bucketWait{st: st, first: seq, last: seq}
	var refused func()
	w.proof, refused = st.lane.originOf(seq)
	err := w.poll(ctx)
	if errors.Is(err, aof.ErrDiverged) || w.proof.Has("life") && errors.Is(err, aof.ErrClosed) {
		refused()
		return err
	}
	if err != nil && (w.durable || ctx.Err() != nil) {
		return &aof.UnsettledError{First: seq, Last: seq, Durable: w.durable, Err: err}
	}
	return err
}

// bucketAnswer is what a server says about records and its bucket.
type bucketAnswer struct {
	InBucket bool    `json:"in_bucket"`
	Problem  problem `json:"problem"`
	Life     string  `json:"life"`
}

// bucketWait is the wait for the records of one request. The request itself returns once they are durable. So it holds
// up no other append, and a caller that leaves early knows its seq.
type bucketWait struct {
	st          *Stream
	first, last aof.Seq
	turn        chan struct{} // full while one of the callers asks for all; it guards the fields below
	durable     bool          // the server has answered
	answer      bucketAnswer  // the last one
	proof       url.Values    // see lane.originOf
	again       *request      // the append, if the next leader of a pair can be asked to repeat it
	moved       aof.Seq       // the change of the seqs when a new leader appended the records again; may wrap
	waiting     int           // callers that have not returned; the lane's mutex guards it
	release     func()        // frees the request's number
	verdict     error         // of that leader, if it lacks the records and cannot take them
}

// newBucketWait is the wait behind an append that the server has answered.
func newBucketWait(st *Stream, rq *request, first, last aof.Seq, answer bucketAnswer) *bucketWait {
	w := &bucketWait{st: st, first: first, last: last, turn: make(chan struct{}, 1), durable: true, answer: answer}
	if rq.repeats && st.c.pair != nil || rq.window != 0 {
		w.again = rq
	}
	return w
}

// takenBackError says that the new leader of a pair does not have records which were durable at the former one.
type takenBackError struct{ aof.DivergedError }

func (e *takenBackError) Error() string { return fmt.Sprintf("aof: stream %q: %s", e.Stream, e.Why) }

// Unwrap is the error of package aof.
func (e *takenBackError) Unwrap() error { return &e.DivergedError }

// acrossTakeover is poll, and goes on at the next leader. That leader says whether it has the same records at these
// seqs, and appends them if they are next.
func (w *bucketWait) acrossTakeover(ctx context.Context) error {
	for rest := (pause{}); w.verdict == nil; {
		err := w.poll(ctx)
		resends := errors.Is(err, aof.ErrClosed) || errors.Is(err, aof.ErrFenced)
		if w.again != nil && w.again.window != 0 {
			resends = w.again.resends(err)
		}
		if w.again == nil || !resends {
			return err
		}
		w.st.lane.awaitOpen(ctx, 0, w.first)
		if rest.wait(ctx, 0, nil) != nil {
			return inVain(ctx, err)
		}
		var answer appendAnswer
		w.again.take = func(res *http.Response) error { return w.st.lane.takeAnswer(w.again, res, &answer) }
		switch err = w.st.c.do(ctx, w.again); {
		case err == nil:
			w.answer, w.moved = answer.bucketAnswer, w.moved+answer.First-w.first
			if w.again.window != 0 {
				w.first, w.last = answer.First, answer.Last
			}
		case w.again.settles(err) && !errors.Is(err, aof.ErrUnsettled):
			why := fmt.Sprintf("a failover rolled back records %d..%d before they were uploaded: they are not in the stream, "+
				"and may be appended again", w.first, w.last)
			w.verdict = &takenBackError{aof.DivergedError{Stream: w.st.name, Seq: w.first, Why: why}}
		default:
			return err
		}
	}
	return w.verdict
}

// awaitOpen waits for the open appends with records in [from, before), and reports whether there were any. A new leader
// takes repeated appends only in their order, and a later append would take their seqs. It also ends with ctx.
func (ln *lane) awaitOpen(ctx context.Context, from, before aof.Seq) (waited bool) {
	ln.mu.Lock()
	open := slices.Clone(ln.open)
	ln.mu.Unlock()
	for _, l := range open {
		if l.wait.last < from || l.wait.first >= before {
			continue
		}
		waited = true
		select {
		case <-l.over:
		case <-ctx.Done():
		}
	}
	return waited
}

// release takes an append from the open ones.
func (ln *lane) release(l *load) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if l.wait.waiting--; l.wait.waiting == 0 {
		l.wait.release()
	}
	if i := slices.Index(ln.open, l); i >= 0 {
		ln.open = slices.Delete(ln.open, i, i+1)
		close(l.over)
	}
}

// share is poll for one of the appends that travelled together. moved is to be added to their seqs.
func (w *bucketWait) share(ctx context.Context) (moved aof.Seq, err error) {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
		err = w.acrossTakeover(ctx)
		return w.moved, err
	case <-ctx.Done():
		return 0, ctxerr.Error(ctx)
	}
}

// poll asks until the bucket has the records, or the server names a reason other than time.
func (w *bucketWait) poll(ctx context.Context) error {
	route := w.st.c.urlOf(fmt.Sprintf("/v1/streams/%s/records/%d/bucket", wire.PathName(w.st.name), w.last))
	rq := &request{stream: w.st.name, method: http.MethodGet, bucket: true, cursor: aof.Cursor{Seq: w.last}}
	for rest := (pause{}); !w.answer.InBucket; {
		p := &w.answer.Problem
		query := url.Values{"from": {strconv.FormatUint(uint64(w.first), 10)}, "life": {w.answer.Life}}
		switch {
		case !w.durable:
			query.Set("wait", "0")
		case p.Kind != "not-yet":
			return cmp.Or(rq.typed(p), errors.New(cmp.Or(p.Detail, "the server does not report which records are "+
				"in the bucket")))
		default: // a server with too many waits answers at once
			_ = rest.wait(ctx, 0, nil) // the call meets the end of ctx too
		}
		var answer bucketAnswer
		maps.Copy(query, w.proof)
		wire.AskEnd(ctx, query)
		rq.url = with(route, query)
		began := time.Now()
		if err := w.st.c.call(ctx, rq, &answer); err != nil && p.Why != "" {
			return fmt.Errorf("%w; %s", err, p.Why)
		} else if err != nil {
			return err
		}
		if w.answer, w.durable = answer, true; time.Since(began) > longestPause {
			rest = pause{}
		}
	}
	return nil
}
