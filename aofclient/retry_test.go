package aofclient_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

// relayed is a client, a proxy and a server in virtual time. Stream "x" has the uploaded record "one".
type relayed struct {
	t       *testing.T
	disk    *aoftest.Disk
	bucket  *objecttest.Memory
	store   *aof.Store
	c       *aofclient.Client
	handler atomic.Pointer[aofhttp.Handler]

	mu    sync.Mutex
	posts []*post // all so far
	fault func(*post)
}

// post is a POST at the proxy.
type post struct {
	n    int // counts from 1
	w    http.ResponseWriter
	r    *http.Request
	body []byte
}

func newRelayed(t *testing.T) *relayed {
	p := &relayed{t: t, disk: aoftest.NewDisk(t), bucket: objecttest.NewMemory()}
	p.open(aofhttp.Options{})
	_, err := kit.Create(t, p.store, "x").AppendBatch(t.Context(), kit.Batch(aof.AckBucket, []byte("one")))
	check(t, err)
	server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: p})
	dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
	client := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	p.c, err = aofclient.New("http://store", &aofclient.Options{HTTP: client})
	check(t, err)
	t.Cleanup(func() { check(t, p.c.Close()); server.Close(t) })
	return p
}

func (p *relayed) open(o aofhttp.Options) {
	p.store = p.disk.Open(&aof.Options{Cold: p.bucket, UploadEvery: aof.Forever})
	p.serve(o)
}

func (p *relayed) serve(o aofhttp.Options) {
	o.Allow = aofhttp.Everybody
	h, err := aofhttp.New(p.store, o)
	check(p.t, err)
	if old := p.handler.Swap(h); old != nil {
		old.Drain()
	}
}

// failOver replaces the store with one that has only the records in the bucket, and then those of other clients.
func (p *relayed) failOver(others ...string) {
	p.bucket = p.bucket.Clone()
	p.bucket.SetScript(nil)
	p.disk, _ = kit.Restored(p.t, p.bucket)
	p.store = p.disk.Open(&aof.Options{Cold: p.bucket, UploadEvery: aof.Forever})
	for _, text := range others {
		kit.Append(p.t, kit.Stream(p.t, p.store, "x"), []byte(text))
	}
	p.serve(aofhttp.Options{})
}

// onPost sets the function that sees each POST before the proxy forwards it.
func (p *relayed) onPost(fault func(*post)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
}

func (p *relayed) seen() []*post {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.posts
}

// ServeHTTP is the proxy.
func (p *relayed) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if r.Body = io.NopCloser(bytes.NewReader(body)); r.Method == http.MethodPost {
		p.mu.Lock()
		got, fault := &post{len(p.posts) + 1, w, r, body}, p.fault
		p.posts = append(p.posts, got)
		p.mu.Unlock()
		if fault != nil {
			fault(got)
		}
	}
	p.handler.Load().ServeHTTP(w, r)
}

// copy sends the server a copy of a request, whose response does not reach the client.
func (p *relayed) copy(of *post) (status int) {
	r, w := of.r.Clone(p.t.Context()), httptest.NewRecorder()
	r.Body = io.NopCloser(bytes.NewReader(of.body))
	p.handler.Load().ServeHTTP(w, r)
	return w.Code
}

// drop forwards a request, and breaks the connection instead of responding.
func (p *relayed) drop(r *post) {
	p.copy(r)
	panic(http.ErrAbortHandler)
}

// badGateway is like drop, but responds with 502 first.
func (p *relayed) badGateway(r *post) {
	p.copy(r)
	r.w.Header().Set("Content-Length", "0")
	r.w.WriteHeader(http.StatusBadGateway)
	if err := http.NewResponseController(r.w).Flush(); err != nil {
		p.t.Error(err)
	}
	panic(http.ErrAbortHandler)
}

func (p *relayed) has(want string) {
	p.t.Helper()
	equal(p.t, strings.Join(texts(p.t, kit.Stream(p.t, p.store, "x")), " "), want)
}

// writeCall appends one record to stream "x". Some of the calls expect it to get the seq next.
type writeCall func(p *relayed, ack aof.Ack, next aof.Seq, text string) (aof.Seq, error)

func appendCall(expects, keyed bool) writeCall {
	return func(p *relayed, ack aof.Ack, next aof.Seq, text string) (aof.Seq, error) {
		b := kit.Batch(ack, []byte(text))
		if expects {
			b.ExpectNext = next
		}
		if keyed {
			b.IdempotencyKey = "ключ " + text
		}
		return p.c.Stream("x").AppendBatch(p.t.Context(), b)
	}
}

func commitCall(expects, keyed bool) writeCall {
	return func(p *relayed, ack aof.Ack, next aof.Seq, text string) (aof.Seq, error) {
		c := commitTo(nil, "new", "x")
		if c.Ack, c.Append[1].Records[0].Data = ack, []byte(text); expects {
			c.If = []aof.Condition{{Stream: "x", Next: next}}
		}
		if keyed {
			c.IdempotencyKey = "ключ " + text
		}
		receipt, err := p.c.Commit(p.t.Context(), c)
		if err != nil {
			return 0, err
		} else if receipt.Repeated && !keyed {
			p.t.Error("the client reports its own retry as a repeat")
		}
		return receipt.Parts[1].First, nil
	}
}

// forEachWrite runs a test for each kind of write whose name does not contain except.
func forEachWrite(t *testing.T, except string, test func(*testing.T, *relayed, writeCall)) {
	t.Helper()
	t.Parallel()
	for name, write := range map[string]writeCall{
		"append": appendCall(false, false), "append with condition": appendCall(true, false),
		"commit": commitCall(false, false), "commit with condition": commitCall(true, false),
		"append with key": appendCall(false, true), "commit with key": commitCall(false, true),
	} {
		if except == "" || !strings.Contains(name, except) {
			kit.Run(t, name, func(t *testing.T) { test(t, newRelayed(t), write) })
		}
	}
}

// lands checks that a write succeeds with the seq want.
func (p *relayed) lands(write writeCall, ack aof.Ack, want aof.Seq, text string) {
	p.t.Helper()
	if seq, err := write(p, ack, want, text); err != nil || seq != want {
		p.t.Errorf("%q with %v: got seq %d and %v, want seq %d", text, ack, seq, err, want)
	}
}

func TestAWriteIsAppliedOnceBehindAFaultyProxy(t *testing.T) {
	forEachWrite(t, "", func(_ *testing.T, p *relayed, write writeCall) {
		want, next := "one", aof.Seq(2)
		for _, ack := range []aof.Ack{aof.AckAccepted, aof.AckDurable, aof.AckBucket} {
			for name, fault := range map[string]func(*post){
				"repeated": func(r *post) { p.copy(r) },
				"dropped":  p.drop,
				"unsent":   func(*post) { panic(http.ErrAbortHandler) },
				"gateway":  p.badGateway,
			} {
				last := len(p.seen()) + 2
				p.onPost(func(r *post) {
					if r.n <= last {
						fault(r)
					}
				})
				text := fmt.Sprint(name, "-", ack)
				p.lands(write, ack, next, text)
				want, next = want+" "+text, next+1
			}
		}
		synctest.Wait()
		p.has(want)
	})
}

// together appends 24 records at once, and checks that each is at the seq that its call has returned.
func (p *relayed) together(ack aof.Ack, before int, meanwhile func()) {
	var seqs [24]aof.Seq
	var calls sync.WaitGroup
	for i := range seqs {
		calls.Go(func() {
			var err error
			if seqs[i], err = appendCall(false, false)(p, ack, 0, fmt.Sprint(i)); err != nil {
				p.t.Errorf("append %d: %v", i, err)
			}
		})
	}
	meanwhile()
	calls.Wait()
	got := texts(p.t, kit.Stream(p.t, p.store, "x"))
	equal(p.t, len(got), before+len(seqs))
	for i, seq := range seqs {
		if seq == 0 || int(seq) > len(got) || got[seq-1] != fmt.Sprint(i) {
			p.t.Errorf("append %d has returned seq %d, and the records are %q", i, seq, got)
		}
	}
	if len(p.seen()) >= len(seqs) {
		p.t.Errorf("there were %d requests, so the appends have not shared any", len(p.seen()))
	}
}

func TestAppendsThatShareARequestAreAppliedOnce(t *testing.T) {
	t.Parallel()
	slow := func(*post) { <-time.After(time.Second) }
	kit.Run(t, "lost responses", func(t *testing.T) {
		p := newRelayed(t)
		p.onPost(func(r *post) {
			if slow(r); r.n <= 5 {
				p.drop(r)
			}
		})
		p.together(aof.AckDurable, 1, func() {})
	})
	kit.Run(t, "failover", func(t *testing.T) {
		p := newRelayed(t)
		p.bucket.SetScript(kit.Away)
		p.onPost(slow)
		p.together(aof.AckBucket, 3, func() { kit.PassTime(time.Minute); p.failOver("other", "other") })
	})
}

// during runs a function while a write is in progress, ten seconds after its beginning.
func (p *relayed) during(write func(), then func()) {
	var writing sync.WaitGroup
	writing.Go(write)
	defer writing.Wait()
	kit.PassTime(10 * time.Second)
	then()
}

func TestAWriteIsAppliedOnceAcrossARestart(t *testing.T) {
	forEachWrite(t, "", func(t *testing.T, p *relayed, write writeCall) {
		p.onPost(p.drop)
		p.during(func() { p.lands(write, aof.AckDurable, 2, "two") }, func() {
			p.has("one two")
			left := p.disk.Kill(1)
			p.bucket = p.bucket.Clone()
			check(t, p.store.Close())
			p.disk = left
			p.open(aofhttp.Options{})
			p.onPost(nil)
		})
		p.has("one two")
	})
}

func TestARolledBackWriteIsAppliedAgain(t *testing.T) {
	forEachWrite(t, "", func(t *testing.T, p *relayed, write writeCall) {
		p.bucket.SetScript(kit.Away)
		p.during(func() { p.lands(write, aof.AckBucket, 2, "two") }, func() { p.has("one two"); p.failOver() })
		check(t, p.c.Stream("x").WaitInBucket(t.Context(), 2))
		p.failOver()
		p.has("one two")
	})
}

func TestARolledBackWriteReturnsItsNewSeq(t *testing.T) {
	forEachWrite(t, "condition", func(_ *testing.T, p *relayed, write writeCall) {
		p.bucket.SetScript(kit.Away)
		p.during(func() { p.lands(write, aof.AckBucket, 3, "two") }, func() { p.has("one two"); p.failOver("other") })
		p.failOver()
		p.has("one other two")
	})
}

func TestAWriteThatSurvivesAFailoverIsNotAppliedAgain(t *testing.T) {
	forEachWrite(t, "", func(t *testing.T, p *relayed, write writeCall) {
		p.onPost(p.drop)
		p.during(func() { p.lands(write, aof.AckBucket, 2, "two") }, func() {
			check(t, kit.Stream(t, p.store, "x").WaitInBucket(t.Context(), 2))
			p.failOver("other")
			p.onPost(nil)
		})
		p.has("one two other")
	})
}

func TestARolledBackWriteWhoseConditionFailsIsRefused(t *testing.T) {
	t.Parallel()
	for want, write := range map[error]writeCall{
		aof.ErrDiverged: appendCall(true, false), aof.ErrMismatch: commitCall(true, false),
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newRelayed(t)
			p.bucket.SetScript(kit.Away)
			p.during(func() {
				if _, err := write(p, aof.AckBucket, 2, "two"); !errors.Is(err, want) || errors.Is(err, aof.ErrUnsettled) {
					t.Errorf("got %v instead of %v", err, want)
				}
			}, func() { p.failOver("other") })
			p.has("one other")
		})
	}
}

func (p *relayed) loses(write writeCall, next aof.Seq, text string) {
	p.t.Helper()
	if _, err := write(p, aof.AckDurable, next, text); !errors.As(err, new(*aofclient.LostError)) {
		p.t.Errorf("got %v instead of a LostError", err)
	}
}

func TestALostResponseIsAnErrorAtAServerWithoutNumbers(t *testing.T) {
	forEachWrite(t, "key", func(t *testing.T, p *relayed, write writeCall) {
		p.serve(aofhttp.Options{NoRequestNumbers: true})
		p.onPost(func(r *post) { p.onPost(nil); p.drop(r) })
		p.loses(write, 2, "two")
		p.has("one two")
		for _, r := range p.seen() {
			equal(t, r.r.URL.Query().Has(wire.RequestParam), false)
		}
	})
}

func TestAWriteIsRepeatedForFiveMinutes(t *testing.T) {
	forEachWrite(t, "key", func(_ *testing.T, p *relayed, write writeCall) {
		outage := func(d time.Duration) {
			p.onPost(func(r *post) { p.onPost(func(*post) { panic(http.ErrAbortHandler) }); p.drop(r) })
			time.AfterFunc(d, func() { p.onPost(nil) })
		}
		outage(5*time.Minute - 10*time.Second)
		p.lands(write, aof.AckDurable, 2, "two")
		outage(5*time.Minute + time.Second)
		p.loses(write, 3, "three")
		p.has("one two three")
	})
}

func TestAWriteGoesWithoutANumberThatTheServerRefuses(t *testing.T) {
	forEachWrite(t, "key", func(t *testing.T, p *relayed, write writeCall) {
		numbered := func() bool { return p.seen()[len(p.seen())-1].r.URL.Query().Has(wire.RequestParam) }
		p.lands(write, aof.AckDurable, 2, "two")
		p.serve(aofhttp.Options{NoRequestNumbers: true})
		p.lands(write, aof.AckDurable, 3, "three")
		equal(t, numbered(), false)

		p.serve(aofhttp.Options{})
		kit.PassTime(2 * time.Minute)
		p.lands(write, aof.AckDurable, 4, "four")
		equal(t, numbered(), true)

		// After an attempt that may have been applied, a request without the number could be applied again.
		p.onPost(func(r *post) {
			p.onPost(nil)
			defer p.serve(aofhttp.Options{NoRequestNumbers: true})
			p.drop(r)
		})
		p.loses(write, 5, "five")
		p.has("one two three four five")
	})
}

// The server drops the receipts below a request's lowest number, so no outcome may leave a number outstanding.
func TestFinishedRequestsLeaveNoStateAtTheServer(t *testing.T) {
	forEachWrite(t, "key", func(t *testing.T, p *relayed, write writeCall) {
		x := p.c.Stream("x")
		p.lands(write, aof.AckBucket, 2, "two")
		_, err := appendCall(true, false)(p, aof.AckBucket, 1, "refused")
		is(t, err, aof.ErrMismatch)
		_, err = commitCall(true, false)(p, aof.AckBucket, 1, "refused")
		is(t, err, aof.ErrMismatch)
		p.bucket.SetScript(kit.Away)
		for _, fault := range []func(*post){p.drop, nil} { // the context ends during retries, and then in the wait
			p.onPost(fault)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err = x.AppendBatch(ctx, kit.Batch(aof.AckBucket, []byte("late")))
			cancel()
			is(t, err, aof.ErrUnsettled)
			synctest.Wait()
		}
		p.bucket.SetScript(nil)
		earlier := p.seen()
		p.lands(write, aof.AckDurable, 5, "five")
		for _, r := range earlier {
			if status := p.copy(r); status != http.StatusBadRequest && r.r.URL.Query().Has(wire.RequestParam) {
				t.Errorf("the server has not finished with %s: status %d", r.r.URL, status)
			}
		}
		p.has("one two late late five")
	})
}

func TestTheCursorOfARecordFromNextResumesAfterIt(t *testing.T) {
	t.Parallel()
	s, ctx := serve(t), t.Context()
	want := []string{"a", "b", "c"}
	own, x := s.stream("x", want...), s.client(nil).Stream("x")
	r, err := x.Reader(ctx, aof.ReaderOptions{})
	check(t, err)
	var read []aof.Record
	for range want {
		rec, err := r.Next(ctx)
		check(t, err)
		read = append(read, rec)
	}
	check(t, r.Close())
	for i, rec := range read {
		o := aof.ReaderOptions{FromCursor: rec.Cursor(), ToNewest: true}
		for _, records := range []func(func(aof.Record, error) bool){x.Read(ctx, o), own.Read(ctx, o)} {
			var rest []string
			for rec, err := range records {
				check(t, err)
				rest = append(rest, string(rec.Data))
			}
			equal(t, rest, want[i+1:])
		}
	}
}
