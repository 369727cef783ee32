package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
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
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

// twoMachines is a pair in virtual time, whose turns the test decides. Machine a leads at first, and the bucket has
// the record "one" of stream "x".
type twoMachines struct {
	t      *testing.T
	a, b   *site
	bucket *objecttest.Memory
	client *aofclient.Client
	x      *aofclient.Stream
	deaf   atomic.Bool // the answers of a do not arrive any more
	gone   atomic.Bool // nor is its name known
}

const machineB = "http://b/below/a%2Fpath"

func inPair(t *testing.T, o aofclient.Options, use func(*twoMachines)) {
	synctest.Test(t, func(t *testing.T) {
		bucket, options := kit.WithBucket()
		p := &twoMachines{t: t, bucket: bucket, a: &site{t: t, store: aoftest.Memory(t, options)}, b: &site{t: t}}
		p.a.restart(p.a.store)
		p.a.instead(leading(p.a.h))
		p.b.instead(following)
		check(t, p.a.stream("x", "one").WaitInBucket(t.Context(), 1))
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: p})
		defer server.Close(t)
		dial := func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "a:80" && p.gone.Load() {
				return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Name: "a", IsNotFound: true}}
			}
			return server.Dial(), nil
		}
		o.HTTP = &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
		var err error
		p.client, err = aofclient.New(machineB+"/, http://a", &o)
		check(t, err)
		defer func() { check(t, p.client.Close()) }()
		p.x = p.client.Stream("x")
		use(p)
	})
}

// ServeHTTP passes a request on to its machine.
func (p *twoMachines) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.Host {
	case "a":
		(*p.a.front.Load())(&fading{w, r, &p.deaf}, r)
	case "b":
		if !strings.HasPrefix(r.RequestURI, "/below/a%2Fpath/v1/") {
			p.t.Errorf("b is asked for %s", r.RequestURI)
		}
		r.URL.Path, r.URL.RawPath = strings.TrimPrefix(r.URL.Path, "/below/a/path"), ""
		(*p.b.front.Load())(w, r)
	default:
		p.t.Errorf("a request went to %s, which the client was not given", r.Host)
	}
}

// fading is an answer of a machine that may hang.
type fading struct {
	http.ResponseWriter
	r     *http.Request
	hangs *atomic.Bool
}

func (f *fading) Write(b []byte) (int, error) {
	if f.hangs.Load() {
		_, _ = io.Copy(io.Discard, f.r.Body)
		<-f.r.Context().Done()
		panic(http.ErrAbortHandler)
	}
	return f.ResponseWriter.Write(b)
}

func (f *fading) Unwrap() http.ResponseWriter { return f.ResponseWriter }

func tellRole(w http.ResponseWriter, r *http.Request, fields string) (asked bool) {
	if asked = r.URL.Path == "/v1/caller"; asked {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, "{%s}", fields)
	}
	return asked
}

func leading(h http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !tellRole(w, r, `"role":"leads"`) {
			h.ServeHTTP(w, r)
		}
	}
}

// following names a leader that is none of the client's addresses.
func following(w http.ResponseWriter, r *http.Request) {
	if !tellRole(w, r, `"role":"follows"`) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/problem+json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusServiceUnavailable)
		fmt.Fprint(w, `{"kind":"not-leader","status":503,"retry":true,"detail":"later","leader":"http://elsewhere"}`)
	}
}

const lease = 15 * time.Second

// takeOver lets b lead with what the bucket has a lease from now. Before that, others append some records there.
func (p *twoMachines) takeOver(others ...string) {
	time.AfterFunc(lease, func() {
		bucket := p.bucket.Clone()
		bucket.SetScript(nil)
		disk, _ := kit.Restored(p.t, bucket)
		p.b.store = disk.Open(&aof.Options{Cold: bucket})
		for _, text := range others {
			kit.Append(p.t, kit.Stream(p.t, p.b.store, "x"), []byte(text))
		}
		h, err := aofhttp.New(p.b.store, aofhttp.Options{Allow: aofhttp.Everybody})
		check(p.t, err)
		p.b.instead(leading(h))
	})
}

func (p *twoMachines) has(records string) {
	p.t.Helper()
	equal(p.t, strings.Join(texts(p.t, kit.Stream(p.t, p.b.store, "x")), " "), records)
}

// soon returns a context that ends three seconds behind a takeover that begins now.
func (p *twoMachines) soon() context.Context {
	ctx, cancel := context.WithTimeout(p.t.Context(), lease+3500*time.Millisecond)
	p.t.Cleanup(cancel)
	return ctx
}

func (p *twoMachines) append(ctx context.Context, ack aof.Ack, text string) (aof.Seq, error) {
	return p.x.AppendBatch(ctx, kit.Batch(ack, []byte(text)))
}

func TestAnAppendAtALeaderThatHangsIsThereOnceOrInDoubt(t *testing.T) {
	for _, row := range []struct {
		sole, uploaded bool
		want           error
		has            string
	}{
		{true, true, nil, "one two three four"},
		{true, false, nil, "one two three four"},
		{false, true, aof.ErrUnsettled, "one two three four"},
		{false, false, aof.ErrUnsettled, "one two four"},
	} {
		inPair(t, aofclient.Options{SoleWriter: row.sole}, func(p *twoMachines) {
			_, err := p.append(p.soon(), aof.AckBucket, "two")
			check(p.t, err)
			_, err = p.x.Bounds(p.soon()) // the client has just seen the leader
			check(p.t, err)
			p.deaf.Store(true)
			if row.uploaded {
				time.AfterFunc(time.Second, func() { check(p.t, p.a.store.Upload(p.t.Context())) })
			} else {
				p.bucket.SetScript(kit.Away)
			}
			p.takeOver()
			ctx := p.soon()
			_, err = p.append(ctx, aof.AckDurable, "three")
			is(p.t, err, row.want)
			_, err = p.append(ctx, aof.AckDurable, "four")
			check(p.t, err)
			p.has(row.has)
		})
	}
}

func TestAnAppendIsNotSentToALeaderThatHasHungForAWhile(t *testing.T) {
	inPair(t, aofclient.Options{}, func(p *twoMachines) {
		_, err := p.append(p.soon(), aof.AckBucket, "two")
		check(p.t, err)
		p.deaf.Store(true)
		p.takeOver()
		ctx := p.soon()
		kit.PassTime(5 * time.Second)
		_, err = p.append(ctx, aof.AckDurable, "three")
		check(p.t, err)
		p.has("one two three")
	})
}

func TestAWaitForTheBucketGoesOnAtTheNextLeader(t *testing.T) {
	for _, row := range []struct {
		sole   bool
		others []string
		seq    aof.Seq
		want   error
		has    string
	}{
		{true, nil, 2, nil, "one two"},
		{true, []string{"two"}, 2, nil, "one two"},
		{true, []string{"another"}, 0, aof.ErrDiverged, "one another"},
		{false, []string{"another"}, 2, aof.ErrUnsettled, "one another"},
	} {
		inPair(t, aofclient.Options{SoleWriter: row.sole}, func(p *twoMachines) {
			p.bucket.SetScript(kit.Away)
			time.AfterFunc(time.Second, func() { p.deaf.Store(true) })
			p.takeOver(row.others...)
			seq, err := p.append(p.soon(), aof.AckBucket, "two")
			is(p.t, err, row.want)
			equal(p.t, errors.Is(err, aof.ErrUnsettled), !row.sole)
			equal(p.t, seq, row.seq)
			p.has(row.has)
		})
	}
}

// None of these appends has returned when the leader fails, so no caller may hear that acknowledged records are gone.
func TestAppendsThatWaitForTheBucketAreRepeatedInTheirOrder(t *testing.T) {
	inPair(t, aofclient.Options{SoleWriter: true}, func(p *twoMachines) {
		p.bucket.SetScript(kit.Away)
		p.takeOver()
		ctx, cancel := context.WithTimeout(p.t.Context(), 2*lease)
		defer cancel()
		var callers sync.WaitGroup
		for i, text := range []string{"2", "3", "4", "5", "6", "7"} {
			p.deaf.Store(text == "7")
			callers.Go(func() {
				if seq, err := p.append(ctx, aof.AckBucket, text); err != nil || seq != aof.Seq(i+2) {
					p.t.Errorf("record %s has seq %d: %v", text, seq, err)
				}
			})
			kit.PassTime(100 * time.Millisecond)
		}
		callers.Wait()
		p.has("one 2 3 4 5 6 7")
	})
}

func TestASoleWriterHearsOfRecordsThatATakeoverTookBack(t *testing.T) {
	inPair(t, aofclient.Options{SoleWriter: true}, func(p *twoMachines) {
		p.bucket.SetScript(kit.Away)
		_, err := p.append(p.soon(), aof.AckDurable, "two")
		check(p.t, err)
		p.gone.Store(true)
		p.takeOver()
		_, err = p.append(p.soon(), aof.AckDurable, "three")
		is(p.t, err, aof.ErrDiverged)
		p.has("one")
	})
}

func TestAReaderGoesOnAtTheNextLeader(t *testing.T) {
	inPair(t, aofclient.Options{}, func(p *twoMachines) {
		r, err := p.x.Reader(p.soon(), aof.ReaderOptions{})
		check(p.t, err)
		defer r.Close()
		_, err = r.Next(p.soon())
		check(p.t, err)
		p.deaf.Store(true)
		p.takeOver("two")
		rec, err := r.Next(p.soon())
		check(p.t, err)
		equal(p.t, string(rec.Data), "two")
	})
}

func TestASlowLeaderKeepsItsRequests(t *testing.T) {
	inPair(t, aofclient.Options{}, func(p *twoMachines) {
		_, err := p.x.Bounds(p.soon())
		check(p.t, err)
		over := make(chan struct{})
		time.AfterFunc(time.Minute, func() { close(over) })
		p.a.instead(func(w http.ResponseWriter, r *http.Request) { <-over; leading(p.a.h)(w, r) })
		_, err = p.append(p.t.Context(), aof.AckDurable, "two")
		check(p.t, err)
	})
}

// lockedLog is a log that many goroutines write to.
type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func TestAFollowerThatRefusesTheTokenIsToldOfOnce(t *testing.T) {
	var log lockedLog
	inPair(t, aofclient.Options{Token: "secret", Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(p *twoMachines) {
		p.b.instead(func(w http.ResponseWriter, r *http.Request) { tellRole(w, r, `"role":"follows","refused":"unknown"`) })
		for range 3 {
			terms, err := p.client.Terms(p.soon(), "")
			check(p.t, err)
			equal(p.t, terms.Server+" "+terms.Role, "http://a leads")
			kit.PassTime(time.Minute)
		}
	})
	equal(t, strings.Count(log.text.String(), "rejects the token"), 1)
}

func TestTwoLeadersAreToldOfOnce(t *testing.T) {
	var log lockedLog
	inPair(t, aofclient.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(p *twoMachines) {
		for _, b := range []http.HandlerFunc{following, leading(p.a.h), leading(p.a.h)} {
			p.b.instead(b)
			_, err := p.client.Terms(p.soon(), "")
			check(p.t, err)
			kit.PassTime(time.Minute)
		}
	})
	equal(t, strings.Count(log.text.String(), "both machines claim to be the leader"), 1)
}

func TestAddressesOfAPair(t *testing.T) {
	for _, wrong := range []string{"http://a,b", "http://a,", ",http://a", "http://a,unix:dir", "http://a,,http://b"} {
		_, err := aofclient.New(wrong, nil)
		is(t, err, aof.ErrInvalid)
	}
	asked := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked <- r.URL.Path
		w.WriteHeader(http.StatusTeapot)
	}))
	defer server.Close()
	_, err := (&site{t: t, url: server.URL + "/a,b/"}).client(nil).Terms(t.Context(), "")
	equal(t, err != nil, true)
	equal(t, <-asked, "/a,b/v1/caller")
}
