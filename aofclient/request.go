package aofclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"mime"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/wire"
)

// request is one thing that is asked of the server, in as many attempts as it takes.
type request struct {
	stream  string     // that it is about; "" is none
	expect  aof.Seq    // the first seq that a conditional append is to get
	last    aof.Seq    // and the last one
	cursor  aof.Cursor // that a read goes on from
	method  string
	url     *url.URL
	at      *machine // of a pair, that the attempt goes to
	accept  string
	typ     string   // of the body
	body    [][]byte // whose parts travel end to end; nil is none
	piece   int      // how many bytes of the body a transport gets at once; 0 is any number
	changes bool     // it changes something, so it matters whether it arrived
	again   bool     // it may be sent again after its answer was lost
	repeats bool     // the answer says whether it had been done before
	bucket  bool     // it asks about the bucket, which older servers refuse
	current bool     // a machine of a pair has to confirm that it is current before it serves the request
	probes  bool     // it is an append that is refused wherever it arrives
	unsure  bool     // the server has accepted it, and could not say what became of it
	patient bool     // the caller's wait has an end, although ctx has no deadline
	prompt  bool     // its answer begins at once, and lasts until hangUp
	waits   bool     // for what comes. While the server is not reached it does not, so that the answer tells when that is back
	hangUp  context.CancelFunc
	key     string                     // its idempotency key; "" is none
	window  time.Duration              // how long after sent the server recognises a repeat; 0 if it does not
	sent    time.Time                  // of the first attempt that may have been applied
	applied bool                       // an earlier call has seen it applied
	placed  []placed                   // the records that the last response has named
	missed  bool                       // see resends
	commit  *aof.Commit                // that it carries; nil is none
	leave   func()                     // ends the attempt at a machine of a pair
	trouble *atomic.Pointer[string]    // what went wrong last, for whoever stops waiting; nil if nobody does
	take    func(*http.Response) error // reads an answer that is no refusal
}

// failure is what became of one attempt.
type failure struct {
	err     error
	maybe   bool // what was asked for may have been done
	passes  bool // by itself
	after   time.Duration
	reached bool   // it was the server that refused, and neither starts nor ends
	follows bool   // another machine is to be asked: this one follows, starts or ends
	hasty   bool   // the attempt may have had too little time, and the next one has more
	began   *reach // what the link was when the attempt began
}

// do sends a request until it is answered, or there is no point in it any more.
func (c *Client) do(ctx context.Context, rq *request) error {
	leave, err := c.enter()
	if err != nil {
		return err
	}
	defer leave()
	ctx, cancel := c.within(ctx)
	defer cancel(nil)
	return c.run(ctx, rq)
}

// run is do for whoever sees to the end of the context.
func (c *Client) run(ctx context.Context, rq *request) error {
	t := tries{c: c, rq: rq, began: time.Now(), doubt: rq.applied}
	for {
		f := t.attempt(ctx)
		if f == nil {
			return nil
		}
		if err := t.next(ctx, f); err != nil {
			return err
		}
	}
}

// tries is what is known after some attempts.
type tries struct {
	c     *Client
	rq    *request
	began time.Time
	pause pause
	doubt bool  // one of them may have done what was asked for
	why   error // what the last one met that came to its end
}

// attempt sends the request once more, unless the server may have forgotten an earlier attempt.
func (t *tries) attempt(ctx context.Context) *failure {
	if !t.doubt {
		t.rq.sent = time.Now()
	} else if t.rq.window != 0 && !t.rq.mayRepeat() {
		return &failure{err: cmp.Or(t.why, errors.New("the time for a retry has passed")), began: t.c.link.state.Load()}
	}
	return t.c.attempt(ctx, t.rq)
}

// next returns when it is time for another attempt, or the error of the whole request.
func (t *tries) next(ctx context.Context, f *failure) error {
	t.doubt = t.doubt || f.maybe && !t.rq.probes
	if ctx.Err() != nil {
		if t.why != nil { // the context may have broken off this one
			return t.final(inVain(ctx, t.why))
		}
		return t.ended(ctx, f)
	}
	t.why = f.err
	deadline := t.rq.patient
	if _, has := ctx.Deadline(); has {
		deadline = true
	}
	unmet := !t.c.met.Load() && !t.doubt && !deadline && time.Since(t.began) >= t.c.o.FirstWait
	waits := t.pause.n > 0 || f.after > 0 // the second attempt follows at once
	most := t.c.o.MostWait
	if most != 0 && t.doubt && t.rq.window != 0 && t.c.o.RetryWait > 0 {
		most = max(most, t.c.o.RetryWait)
	}
	away := most != 0 && waits && !f.reached && time.Since(t.began) >= most
	if !f.passes || t.doubt && !t.rq.mayRepeat() || unmet || away {
		if f.maybe && !f.reached {
			t.c.link.doubted(f)
		}
		return t.final(f.err)
	}
	t.c.link.retried(ctx, t.rq, f, waits)
	if t.rq.trouble != nil {
		t.rq.trouble.Store(new(f.err.Error()))
	}
	back := f.began.back
	if f.reached || t.rq.prompt { // those who follow are many, and return one after the other
		back = nil
	}
	if t.pause.wait(ctx, f.after, back) != nil {
		return t.ended(ctx, f)
	}
	return nil
}

// final is an error with what it means for the request.
func (t *tries) final(err error) error {
	if !t.doubt || t.rq.settles(err) {
		return err
	}
	return t.rq.lost(err)
}

// ended is the error of a request whose context has ended. Why it had not succeeded by then is part of the message alone.
func (t *tries) ended(ctx context.Context, last *failure) error {
	if errors.Is(last.err, ctx.Err()) || errors.Is(last.err, context.Cause(ctx)) {
		return t.final(ctxerr.Error(ctx))
	}
	return t.final(inVain(ctx, last.err))
}

// inVain is the error of a context that has ended before something succeeded. last is why it had not by then; nil if nothing was tried.
func inVain(ctx context.Context, last error) error {
	if last == nil {
		return ctxerr.Error(ctx)
	}
	return fmt.Errorf("%w, and the last attempt failed: %s", ctxerr.Error(ctx), last.Error())
}

// pause is the time between attempts. There is none before the second one, because a connection that was not used for a while often turns out to
// be closed; then it becomes longer.
type pause struct{ n int }

const (
	shortestPause = 25 * time.Millisecond
	longestPause  = 2 * time.Second
	unhurried     = 5 // attempts, behind which a pause takes about a second or two
)

// wait waits, at least as long as the server asks for, but not for longer than until back is closed.
func (p *pause) wait(ctx context.Context, least time.Duration, back <-chan struct{}) error {
	p.n++
	if p.n == 1 && least == 0 {
		return ctx.Err()
	}
	d := min(shortestPause<<min(p.n, 10), longestPause)
	d = d/2 + rand.N(d) // spread, so that clients do not return together
	if least > 0 {
		d = least + d/8
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-back:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// attempt sends the request once.
func (c *Client) attempt(ctx context.Context, rq *request) *failure {
	if ctx.Err() != nil {
		return &failure{err: ctxerr.Error(ctx)}
	}
	began := c.link.state.Load()
	f := c.sendTo(ctx, rq)
	var answer *AnswerError
	if f == nil || errors.As(f.err, &answer) && answer.Kind != "" { // and not a proxy in its place
		c.met.Store(true)
	}
	if f == nil || f.reached {
		c.link.answered(ctx, began)
	}
	if f != nil {
		f.began = began
	}
	return f
}

// sendTo sends the request to the server, or to the machine of a pair that is best for it.
func (c *Client) sendTo(ctx context.Context, rq *request) *failure {
	send := c.send
	if rq.prompt {
		send = c.promptly
	}
	if c.pair == nil {
		return send(ctx, rq)
	}
	within, at, leave, err := c.pair.attend(ctx)
	if err != nil {
		return &failure{err: err}
	}
	rq.at, rq.leave = at, leave
	// A request that waits for more records misses none: they only come later.
	rq.current = rq.method == http.MethodGet && !rq.waits && !c.o.StaleReads
	f := send(within, rq)
	if f != nil || !rq.prompt {
		leave()
	}
	if f == nil || f.reached {
		return f
	}
	if errors.Is(context.Cause(within), errPassedOver) && errors.As(f.err, new(*unreachableError)) {
		f.err = unreachable(errPassedOver)
	}
	if c.pair.failed(at) && errors.As(f.err, new(*unreachableError)) {
		f.passes = true
	}
	if f.after > 0 && f.follows { // the next search is cheap, and a handover is short
		f.after = turnPause
	}
	return f
}

// promptly is send for an answer that begins at once and lasts. It gives up a server that takes a connection and then says nothing.
func (c *Client) promptly(ctx context.Context, rq *request) *failure {
	within, hangUp := context.WithCancel(ctx)
	rq.hangUp = hangUp
	if leave := rq.leave; leave != nil {
		rq.hangUp = func() { hangUp(); leave() }
	}
	late := time.AfterFunc(silence, hangUp)
	f := c.send(within, rq)
	inTime := late.Stop()
	if f == nil {
		return nil
	}
	hangUp()
	if !inTime && ctx.Err() == nil && errors.Is(f.err, context.Canceled) {
		f.err = &unreachableError{fmt.Errorf("it accepted the request, but has not responded for %s", silence)}
	}
	return f
}

// send sends the request, and takes the answer.
func (c *Client) send(ctx context.Context, rq *request) *failure {
	r := (&http.Request{Method: rq.method, URL: rq.url, Header: http.Header{}}).WithContext(ctx)
	if rq.waits && c.link.state.Load().sure() {
		r.URL = with(rq.url, url.Values{"wait": {"40s"}})
	}
	if rq.at != nil {
		r.URL = c.pair.moved(r.URL, rq.at)
	}
	if err := c.sign(r); err != nil {
		return &failure{err: err}
	}
	if rq.current {
		r.Header[wire.CurrentHeader] = []string{"true"}
	}
	if rq.key != "" { // in lower case, or net/http would repeat the request without saying so
		r.Header[strings.ToLower(wire.KeyHeader)] = []string{strconv.QuoteToASCII(rq.key)}
	}
	if rq.accept != "" {
		r.Header["Accept"] = []string{rq.accept}
	}
	var body *sending
	if rq.body != nil {
		body = newSending(rq.body, c.o.HTTP == nil)
		body.piece = rq.piece
		r.Header["Content-Type"] = []string{rq.typ}
		r.Body, r.ContentLength, r.GetBody = body, body.size, body.afresh
		defer body.stop()
	}
	from := c.others
	if rq.changes {
		from = c.changes
	}
	var connected atomic.Bool
	if connected.Store(body != nil || !rq.changes || c.o.HTTP != nil); !connected.Load() { // else the body tells, or nobody
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
		r = r.WithContext(httptrace.WithClientTrace(ctx, trace))
	}
	res, err := from.Do(r)
	if err != nil {
		// Without its whole body, nothing is done.
		arrived := connected.Load() && !distrusts(err) && !failedTo("dial", err) && (body == nil || body.stop()) && (c.o.HTTP != nil || !failedTo("write", err) && !closedBefore(err))
		return &failure{err: unreachable(err), maybe: rq.changes && arrived, passes: passes(err)}
	}
	if res.StatusCode < 200 || res.StatusCode > 299 {
		defer res.Body.Close()
		return refusal(rq, res)
	}
	if err := rq.take(res); err != nil {
		if errors.As(err, new(*AnswerError)) { // of somebody else
			return &failure{err: err, maybe: rq.changes}
		}
		return &failure{err: unreachable(err), maybe: rq.changes, passes: true}
	}
	return nil
}

// sign adds the token.
func (c *Client) sign(r *http.Request) (err error) {
	token := c.o.Token
	if c.o.TokenFunc != nil {
		if token, err = c.o.TokenFunc(r.Context()); err == nil {
			token, err = cleanToken(token)
		}
		if err != nil {
			return fmt.Errorf("get the token for %s: %w", c.address, err)
		}
	}
	if token != "" {
		r.Header["Authorization"] = []string{"Bearer " + token}
	}
	return nil
}

// call asks for something and reads the answer, which is JSON, into v. nil wants none.
func (c *Client) call(ctx context.Context, rq *request, v any) error {
	rq.take = func(res *http.Response) error { return takeJSON(rq, res, v) }
	return c.do(ctx, rq)
}

// mostAnswer is the longest answer that is no stream of records.
const mostAnswer = 16 << 20

func takeJSON(rq *request, res *http.Response, v any) error {
	defer res.Body.Close()
	if res.StatusCode != http.StatusNoContent && !isType(res, "application/json") {
		return foreign(rq, res)
	}
	b, err := io.ReadAll(io.LimitReader(res.Body, mostAnswer))
	if err != nil {
		return fmt.Errorf("the response was truncated: %w", err)
	}
	if v == nil {
		return nil
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("the response cannot be read: %w", err)
	}
	return nil
}

func isType(res *http.Response, want string) bool {
	kind, _, err := mime.ParseMediaType(res.Header.Get("Content-Type"))
	return err == nil && strings.EqualFold(kind, want)
}

// sending is a body on its way. It knows whether all of it was given away, and gives nothing away once somebody has asked for that: then
// nothing can be done that is not known, and its memory can be used again.
type sending struct {
	parts [][]byte
	size  int64
	piece int // as in request
	// honest says that a transport asks for the body once more only if nothing of it was done. That of package http does so behind a reset with
	// PROTOCOL_ERROR too (golang/go#47635), which no server of aof sends for a request that it has taken.
	honest bool

	mu      sync.Mutex
	part    int // that is given next
	at      int // in it
	left    int64
	whole   bool
	stopped bool
	next    *sending // the same once more
}

func newSending(parts [][]byte, honest bool) *sending {
	s := &sending{parts: parts, honest: honest}
	for _, p := range parts {
		s.size += int64(len(p))
	}
	s.left = s.size
	return s
}

// afresh is the body once more, for a transport that found a connection closed before it could use it.
func (s *sending) afresh() (io.ReadCloser, error) {
	again := newSending(s.parts, s.honest)
	again.piece = s.piece
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.honest {
		s.whole = false
	}
	again.stopped = s.stopped
	again.next, s.next = s.next, again
	return again, nil
}

// Read implements io.Reader.
func (s *sending) Read(p []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return 0, errors.New("the request has ended")
	}
	if s.piece > 0 {
		p = p[:min(len(p), s.piece)]
	}
	for s.part < len(s.parts) && n < len(p) {
		from := s.parts[s.part]
		took := copy(p[n:], from[s.at:])
		n += took
		if s.at += took; s.at == len(from) {
			s.part, s.at = s.part+1, 0
		}
	}
	if s.left -= int64(n); s.left == 0 {
		s.whole = true
		return n, io.EOF
	}
	return n, nil
}

func (s *sending) Close() error { return nil }

// stop ends the giving, and reports whether all was given.
func (s *sending) stop() (whole bool) {
	for s != nil {
		s.mu.Lock()
		s.stopped = true
		whole = whole || s.whole
		next := s.next
		s.mu.Unlock()
		s = next
	}
	return whole
}
