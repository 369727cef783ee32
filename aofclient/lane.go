package aofclient

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

const (
	mostFlights = 4       // requests with appends to one stream at the same time
	mostFreight = 1 << 20 // bytes of appends that travel together, or less if the store takes no such batch; one alone may have more

	// While a request is under way, others wait for that many bytes, or that long. The disk is synced for each request, so few large ones are
	// faster; but who is far from the server does not wait for an answer to be on its way.
	worthwhile = 256 << 10
	gathering  = 5 * time.Millisecond
)

// lane carries the appends to one stream. While as many requests are under way as may, further appends gather, and travel together. After a crash
// all records of a request are there or none, so each append is as whole as it was asked for.
type lane struct {
	st *Stream
	// turn is full while a flight or a commit appends to the stream, for Options.SoleWriter.
	turn chan struct{}

	mu      sync.Mutex
	flights int
	waiting []*load
	most    int         // bytes that travel together, as far as is known
	alarm   *time.Timer // looks again at what waits; nil is none

	// next is what the next record gets, for Options.SoleWriter; 0 is not known. Before a batch is sent it has to be known: whether a batch
	// is there already is told by comparing it with the records from that place on, and older ones can be equal.
	next aof.Seq
	// known is the last record that is known to be durable, for Options.SoleWriter: a server that has less went back.
	known aof.Seq
	// untold is a loss of acknowledged records that a commit has shown. The next append returns it.
	untold *behindError
	// open are the appends that wait for the bucket, and are repeated at the next leader of a pair.
	open []*load
	// origins are the instances of the server that took appends, the oldest first.
	origins []*origin
}

// load is what one call appends. first and err are written before done is closed, and read after it.
type load struct {
	ctx     context.Context
	since   time.Time
	body    []byte // items
	records int
	expect  aof.Seq
	ack     aof.Ack
	key     string
	wait    *bucketWait // with aof.AckBucket, once the records are durable
	done    chan struct{}
	over    chan struct{} // while it is among the lane's open ones; closed when its caller returns
	first   aof.Seq
	err     error

	flight *flight // that it is in; nil while it waits
	alone  bool    // it travels with no other
	left   bool    // its caller waits no more
}

// joins reports whether two appends may travel together.
func (l *load) joins(other *load) bool {
	return l.expect == 0 && other.expect == 0 && !l.alone && !other.alone && l.ack == other.ack && l.key+other.key == ""
}

// flight is a request with appends. Its lane's mutex guards loads, arrived and last.
type flight struct {
	lane    *lane
	ctx     context.Context // ends when nobody waits for it any more
	cancel  context.CancelCauseFunc
	loads   []*load
	size    int
	arrived bool // what it carries may have arrived, or is on its way
	last    error
	wait    *bucketWait
	release func() // frees the number of its request
}

// add lets an append begin.
func (ln *lane) add(l *load) error {
	leave, err := ln.st.c.enter()
	if err != nil {
		return err
	}
	defer leave()
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.waiting = append(ln.waiting, l)
	ln.start()
	return nil
}

// start sends what waits, if another request may be under way. The caller holds mu, and Close waits for the caller.
func (ln *lane) start() {
	c := ln.st.c
	most := mostFlights
	if c.o.SoleWriter {
		most = 1
	}
	for ln.flights < most && len(ln.waiting) > 0 {
		n, size := 1, len(ln.waiting[0].body)
		for n < len(ln.waiting) && ln.waiting[0].joins(ln.waiting[n]) && size+len(ln.waiting[n].body) <= ln.most {
			size += len(ln.waiting[n].body)
			n++
		}
		if ln.flights > 0 && size < worthwhile && !ln.waiting[0].alone {
			if left := gathering - time.Since(ln.waiting[0].since); left > 0 {
				ln.lookIn(left)
				return
			}
		}
		f := &flight{lane: ln, loads: slices.Clone(ln.waiting[:n]), size: size}
		ln.waiting = slices.Delete(ln.waiting, 0, n)
		for _, l := range f.loads {
			l.flight = f
		}
		f.ctx, f.cancel = c.within(context.WithoutCancel(f.loads[0].ctx)) // with its values, for those who trace
		ln.flights++
		c.calls.Add(1)
		go f.fly()
	}
}

// lookIn sends later what waits then.
func (ln *lane) lookIn(d time.Duration) {
	if ln.alarm != nil {
		return
	}
	ln.alarm = time.AfterFunc(d, func() {
		leave, err := ln.st.c.enter()
		if err != nil {
			return // the requests that are under way end, and what waits ends behind them
		}
		defer leave()
		ln.mu.Lock()
		defer ln.mu.Unlock()
		ln.alarm = nil
		ln.start()
	})
}

// leave lets an append end with its context.
func (ln *lane) leave(l *load) {
	ln.mu.Lock()
	f := l.flight
	switch {
	case l.ended():
	case f == nil:
		ln.waiting = slices.DeleteFunc(ln.waiting, func(other *load) bool { return other == l })
		l.err = ctxerr.Error(l.ctx)
	case !f.arrived:
		l.left = true
		l.err = inVain(l.ctx, f.last)
		if f.waited() == 0 {
			f.cancel(nil)
		}
	case f.waited() > 1:
		l.left = true
		l.err = &LostError{Stream: ln.st.name, Err: ctxerr.Error(l.ctx)}
	default:
		ln.mu.Unlock()
		f.cancel(ctxerr.Because(ctxerr.Error(l.ctx)))
		<-l.done // at once, with what is known
		return
	}
	ln.mu.Unlock()
}

func (l *load) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// waited counts the appends that somebody waits for.
func (f *flight) waited() (n int) {
	for _, l := range f.loads {
		if !l.left {
			n++
		}
	}
	return n
}

// fly sends what the flight carries until it is answered.
func (f *flight) fly() {
	ln := f.lane
	c := ln.st.c
	defer c.calls.Done()
	defer f.cancel(nil)
	if c.o.SoleWriter {
		if err := ln.takeTurn(f.ctx); err != nil {
			f.land(0, err)
			return
		}
		defer ln.endTurn()
	}
	for numbered := !c.o.SoleWriter; ; f.release() {
		if err := f.learn(numbered); err != nil {
			f.land(0, err)
			return
		}
		rq, counted := f.request()
		f.release = c.retries.guard(rq, numbered)
		var done appendAnswer
		rq.take = func(res *http.Response) error {
			wire.NoteEnd(f.ctx, res.Header)
			return ln.takeAnswer(rq, res, &done)
		}
		err := f.carry(rq)
		if numbered && c.retries.refusesNumber(err) {
			numbered = false
			continue
		}
		var faster *aof.MismatchError
		if errors.As(err, &faster) && !errors.Is(err, aof.ErrUnsettled) {
			if counted && faster.Next < rq.expect && ln.awaitOpen(f.ctx, faster.Next, rq.expect) {
				continue // the records that the new leader lacked may be there now
			}
			if behind := ln.learned(faster); behind != nil {
				err = behind
			} else if counted && faster.Next != rq.expect {
				continue // nothing was appended, and only the client had expected this seq
			}
		}
		if err == nil && rq.bucket {
			f.wait = newBucketWait(ln.st, rq, done.First, done.Last, done.bucketAnswer)
			f.wait.release = f.release
		}
		f.land(done.First, err)
		return
	}
}

// never is a seq that no record gets.
const never = aof.Seq(math.MaxInt64)

// learn finds out which record is next, where the flight needs to know: by an append that is refused, because the token may be good for nothing
// else. It returns an error if something else is next than what the caller expects.
//
// What cannot be sent again asks for that too once an answer was lost. A proxy that does not reach its server gives one such answer after the
// other, and so only those that were on their way are in doubt.
func (f *flight) learn(numbered bool) error {
	ln := f.lane
	keyed := f.loads[0].key != ""
	if numbered || keyed {
		if err := ln.st.c.learn(f.carry); err != nil || len(f.loads) == 0 {
			return cmp.Or(err, errors.New("nobody waits for the append any more"))
		}
	}
	ln.mu.Lock()
	expect, next, untold := f.loads[0].expect, ln.next, ln.untold
	ln.untold = nil
	ln.mu.Unlock()
	if untold != nil {
		return untold
	}
	known := next != 0 && (expect == 0 || expect == next)
	if !ln.st.c.o.SoleWriter {
		known = expect != 0 || ln.st.c.link.state.Load().sure()
	}
	if known || keyed {
		return nil
	}
	rq := &request{
		stream: ln.st.name, method: http.MethodPost, typ: wire.TypeItems, changes: true, again: true, probes: true, expect: never,
		url: with(ln.st.records, url.Values{"expect_next": {strconv.FormatUint(uint64(never), 10)}}),
	}
	rq.take = func(res *http.Response) error {
		defer res.Body.Close()
		return foreign(rq, res)
	}
	err := f.carry(rq)
	var other *aof.MismatchError
	switch {
	case err == nil:
		return errors.New("nobody waits for the append any more")
	case !errors.As(err, &other) || other.Next == 0:
		return err
	}
	other = &aof.MismatchError{Stream: ln.st.name, Expected: expect, Next: other.Next}
	if err := ln.learned(other); err != nil {
		return err
	}
	if expect != 0 && expect != other.Next {
		return other
	}
	return nil
}

// learned takes from a refusal which record is next. It returns an error, once, if the server lacks records that it had acknowledged.
func (ln *lane) learned(refused *aof.MismatchError) error {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.next = refused.Next
	if refused.Next > ln.known {
		return nil
	}
	err := &behindError{MismatchError: *refused, goesOn: refused.Next, known: ln.known}
	if err.Expected == 0 {
		err.Expected = ln.known + 1
	}
	ln.known = 0
	return err
}

// forget is for a stream that is gone, as somebody was told.
func (ln *lane) forget() {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.next, ln.known, ln.untold = 0, 0, nil
}

// request is what the flight asks for. counted says that the client has counted which seq is next, and not the caller.
func (f *flight) request() (rq *request, counted bool) {
	ln := f.lane
	ln.mu.Lock()
	defer ln.mu.Unlock()
	rq = &request{stream: ln.st.name, method: http.MethodPost, typ: wire.TypeItems, changes: true, expect: f.loads[0].expect}
	rq.key = f.loads[0].key
	sole := ln.st.c.o.SoleWriter && rq.key == ""
	if counted = sole && rq.expect == 0; counted {
		rq.expect = ln.next
	}
	query := url.Values{}
	if ack := f.loads[0].ack; ack != aof.AckDurable {
		query.Set("ack", ack.String())
	}
	if rq.bucket = f.loads[0].ack == aof.AckBucket; rq.bucket {
		query.Set("wait", "0")
	}
	if rq.expect != 0 {
		query.Set("expect_next", strconv.FormatUint(uint64(rq.expect), 10))
		rq.again = true
	}
	if rq.repeats = sole; rq.repeats {
		query.Set("repeat", "true")
	}
	wire.AskEnd(f.ctx, query)
	rq.url = with(ln.st.records, query)
	return rq, counted
}

// with is a URL with further parameters.
func with(u *url.URL, query url.Values) *url.URL {
	if len(query) == 0 {
		return u
	}
	copied := *u
	if copied.RawQuery != "" {
		copied.RawQuery += "&"
	}
	copied.RawQuery += query.Encode()
	return &copied
}

// carry sends the request as often as it takes.
func (f *flight) carry(rq *request) error {
	t := tries{c: f.lane.st.c, rq: rq, began: time.Now()}
	for f.board(rq, t.doubt) {
		fail := t.attempt(f.ctx)
		if fail == nil {
			return nil
		}
		f.lane.mu.Lock()
		f.arrived, f.last = !rq.probes && (t.doubt || fail.maybe), fail.err
		f.lane.mu.Unlock()
		if err := t.next(f.ctx, fail); err != nil {
			return err
		}
	}
	return nil
}

// board makes the body of what somebody waits for, and reports whether there is any. What may have arrived is sent as it was.
func (f *flight) board(rq *request, again bool) bool {
	f.lane.mu.Lock()
	defer f.lane.mu.Unlock()
	f.arrived = !rq.probes
	if again {
		return true
	}
	f.loads = slices.DeleteFunc(f.loads, func(l *load) bool { return l.left })
	rq.body, rq.patient, rq.last = nil, false, rq.expect
	for _, l := range f.loads {
		_, has := l.ctx.Deadline()
		rq.patient = rq.patient || has
		if rq.probes {
			if rq.changes {
				rq.body = [][]byte{wire.AppendItem(nil, wire.ItemData, nil)}
			}
			continue
		}
		rq.body = append(rq.body, l.body)
		if rq.expect != 0 {
			rq.last += aof.Seq(l.records)
		}
	}
	if rq.expect != 0 {
		rq.last--
	}
	return len(f.loads) > 0
}

// land gives each append its result, and lets the next ones go.
func (f *flight) land(first aof.Seq, err error) {
	ln := f.lane
	ln.mu.Lock()
	defer ln.mu.Unlock()
	var answer *AnswerError
	if errors.As(err, &answer) && !errors.Is(err, aof.ErrUnsettled) && len(f.loads) > 1 {
		if answer.Status == http.StatusRequestEntityTooLarge {
			ln.most = f.size / 2
		}
		for _, l := range f.loads { // each gets its own answer: one of them may be too large, or they are so together
			l.flight, l.alone = nil, true
		}
		f.loads = slices.DeleteFunc(f.loads, func(l *load) bool { return l.left })
		ln.waiting = append(f.loads, ln.waiting...)
	} else {
		f.share(first, err)
		if err == nil && f.size > ln.most/2 {
			ln.most = min(ln.most+ln.most/8+1, mostFreight)
		}
	}
	if f.release != nil && (f.wait == nil || f.wait.waiting == 0) {
		f.release()
	}
	ln.flights--
	ln.start()
}

// share gives each append its part of the result. The caller holds the lane's mutex.
func (f *flight) share(at aof.Seq, err error) {
	var lost *LostError
	var unsettled *aof.UnsettledError
	switch {
	case errors.As(err, &lost):
		at = lost.First
	case errors.As(err, &unsettled):
		at = unsettled.First
	}
	for _, l := range f.loads {
		end := at
		if at != 0 {
			end += aof.Seq(l.records)
		}
		if !l.left {
			switch {
			case lost != nil:
				l.err = &LostError{Stream: lost.Stream, First: at, Last: max(end, 1) - 1, Err: lost.Err}
			case unsettled != nil:
				l.first, l.err = at, &aof.UnsettledError{First: at, Last: end - 1, Err: unsettled.Err}
			case err != nil:
				l.err = err
			default:
				l.first, l.wait, l.body = at, f.wait, nil
				if f.wait != nil {
					f.wait.waiting++
				}
				if f.wait != nil && f.wait.again != nil && f.wait.again.repeats {
					l.over, f.lane.open = make(chan struct{}), append(f.lane.open, l)
				}
			}
			close(l.done)
		}
		at = end
	}
	var other *aof.MismatchError
	switch {
	case errors.Is(err, aof.ErrUnsettled), len(f.loads) > 0 && f.loads[0].key != "": // a repeat has older seqs
		f.lane.next = 0
	case errors.As(err, new(*behindError)): // the lane has learned which record is next
	case errors.As(err, &other):
		f.lane.next = other.Next
	case errors.Is(err, aof.ErrNotFound):
		f.lane.next, f.lane.known = 0, 0
	case err == nil && at != 0:
		f.lane.next = at
		if f.lane.st.c.o.SoleWriter && f.loads[0].ack != aof.AckAccepted {
			f.lane.known = at - 1
		}
	}
}
