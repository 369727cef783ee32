// Package send tests through the public API that a server gets each record of a store that sends to it, and gets it
// once.
package send_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// node is a machine with a store. Any node can send, and can be sent to.
type node struct {
	t     *testing.T
	disk  *aoftest.Disk
	o     *aof.Options
	store *aof.Store

	token        atomic.Pointer[aofhttp.Token] // of all callers; nil lets everybody do everything
	handler      atomic.Pointer[aofhttp.Handler]
	line         atomic.Pointer[line] // stands between the node and its clients
	loads, bytes atomic.Int64         // requests with records, and the bytes of all requests
}

// line decides what becomes of a request. pass gives the request to the node, and may be called at any time.
type line func(r *http.Request, pass func() *http.Response) (*http.Response, error)

var errCut = errors.New("the connection is cut")

func isLoad(r *http.Request) bool { return r.URL.Path == "/v1/sent/records" }

func options() *aof.Options { return &aof.Options{HotFileSize: 128 << 10, UploadEvery: aof.Forever} }

func newNode(t *testing.T, o *aof.Options) *node {
	if o == nil {
		o = options()
	}
	return (&node{t: t, o: o}).on(aoftest.NewDisk(t))
}

// on gives the node the store of a disk.
func (n *node) on(disk *aoftest.Disk) *node {
	n.disk, n.store = disk, disk.Open(n.o)
	n.serve(aofhttp.Options{})
	return n
}

func (n *node) serve(o aofhttp.Options) {
	o.Allow = n.allow
	h, err := aofhttp.New(n.store, o)
	check(n.t, err)
	n.handler.Store(h)
}

// restart begins another life.
func (n *node) restart() *node {
	check(n.t, n.store.Close())
	return n.on(n.disk)
}

// image returns a copy of the node's disk.
func (n *node) image() *aoftest.Disk {
	synctest.Wait()
	return n.disk.Copy()
}

// clone returns another machine that was made from an image of this one.
func (n *node) clone() *node {
	c := &node{t: n.t, o: n.o}
	c.token.Store(n.token.Load())
	return c.on(n.image())
}

func (n *node) setLine(l line) {
	if n.line.Store(&l); l == nil {
		n.line.Store(nil)
	}
}

// grant gives all callers these rights.
func (n *node) grant(grants ...string) {
	token := aofhttp.Token{Name: "till"}
	for _, text := range grants {
		g, err := aofhttp.ParseGrant(text)
		check(n.t, err)
		token.Allow = append(token.Allow, g)
	}
	n.token.Store(&token)
}

func (n *node) allow(r *http.Request) (aofhttp.Caller, error) {
	token := n.token.Load()
	if token == nil {
		return aofhttp.Everybody(r)
	}
	return aofhttp.Caller{Name: token.Name, May: func(right aofhttp.Right, stream string) bool {
		for _, g := range token.Allow {
			if g.Covers(right, stream) {
				return true
			}
		}
		return false
	}}, nil
}

// RoundTrip implements http.RoundTripper.
func (n *node) RoundTrip(r *http.Request) (*http.Response, error) {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body)
	}
	if n.bytes.Add(int64(len(body))); isLoad(r) {
		n.loads.Add(1)
	}
	pass := func() *http.Response {
		in := httptest.NewRequestWithContext(n.t.Context(), r.Method, r.URL.String(), bytes.NewReader(body))
		in.Header = r.Header.Clone()
		w := httptest.NewRecorder()
		n.handler.Load().ServeHTTP(w, in)
		return w.Result()
	}
	if l := n.line.Load(); l != nil {
		return (*l)(r, pass)
	}
	return pass(), nil
}

const address = "http://centre"

func (n *node) client(o aofclient.Options) *aofclient.Client {
	o.HTTP = &http.Client{Transport: n}
	c, err := aofclient.New(address, &o)
	check(n.t, err)
	n.t.Cleanup(func() { check(n.t, c.Close()) })
	return c
}

// trySend sends all that the node has.
func (n *node) trySend(to *node, o aofclient.SendOptions) (aofclient.SendProgress, error) {
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Hour)
	defer cancel()
	o.ToNewest = true
	return to.client(aofclient.Options{}).Send(ctx, n.store, &o)
}

func (n *node) send(to *node) aofclient.SendProgress {
	n.t.Helper()
	p, err := n.trySend(to, aofclient.SendOptions{})
	check(n.t, err)
	return p
}

// running is a call of Send that goes on.
type running struct {
	mu    sync.Mutex
	last  aofclient.SendProgress
	ended chan error
	stop  func()
}

func (n *node) keepSending(to *node, o aofclient.SendOptions) *running {
	ctx, cancel := context.WithCancel(n.t.Context())
	r, c, store, done := &running{ended: make(chan error, 1)}, to.client(aofclient.Options{}), n.store, make(chan struct{})
	o.Progress = func(p aofclient.SendProgress) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.last = p
	}
	go func() {
		defer close(done)
		_, err := c.Send(ctx, store, &o)
		r.ended <- err
	}()
	r.stop = func() { cancel(); <-done }
	n.t.Cleanup(r.stop)
	synctest.Wait()
	return r
}

func (r *running) progress() aofclient.SendProgress {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.last
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (n *node) stream(name string) *aof.Stream {
	st, err := n.store.OpenStream(n.t.Context(), name, nil)
	check(n.t, err)
	return st
}

// add appends each word of a text as a batch.
func (n *node) add(stream, words string) *node {
	for word := range strings.FieldsSeq(words) {
		kit.Append(n.t, n.stream(stream), []byte(word))
	}
	return n
}

// commit commits records, each given as the name of its stream and its data.
func (n *node) commit(pairs ...string) {
	c := &aof.Commit{}
	for i := 0; i < len(pairs); i += 2 {
		c.Append = append(c.Append, aof.Part{Stream: pairs[i], Records: []aof.Entry{{Data: []byte(pairs[i+1])}}})
	}
	_, err := n.store.Commit(n.t.Context(), c)
	check(n.t, err)
}

func (n *node) records(names ...string) (all []aof.StreamRecord) {
	for rec, err := range n.store.Read(n.t.Context(), aof.StoreReaderOptions{Names: names, ToNewest: true}) {
		check(n.t, err)
		all = append(all, rec)
	}
	return all
}

// has checks the first eight bytes of each record of a stream, or of the streams that a name with * stands for.
func (n *node) has(stream, want string) {
	n.t.Helper()
	synctest.Wait()
	var got []string
	for _, rec := range n.records(stream) {
		got = append(got, strings.TrimSpace(string(rec.Data[:min(len(rec.Data), 8)])))
	}
	if got := strings.Join(got, " "); got != want {
		n.t.Errorf("%s has %.500q, want %.500q", stream, got, want)
	}
}

// padded returns a record of some size that begins with a word.
func padded(word string, size int) string { return word + strings.Repeat(" ", size-len(word)) }

// fill appends records of 1 KiB whose words are the numbers from first to last, and returns the words.
func (n *node) fill(stream string, first, last int) string {
	var words []string
	for i := first; i <= last; i++ {
		words = append(words, fmt.Sprint(i))
		kit.Append(n.t, n.stream(stream), []byte(padded(fmt.Sprint(i), 1<<10)))
	}
	return strings.Join(words, " ")
}

func (n *node) senders() []aofclient.Sender {
	all, err := n.client(aofclient.Options{}).Senders(n.t.Context())
	check(n.t, err)
	return all
}

// noted returns what the node's store knows of its first stream.
func (n *node) noted() aof.SendStreamState {
	servers, err := n.store.Sending().Servers()
	check(n.t, err)
	return servers[0].Streams[0]
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if a, b := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); a != b {
		t.Errorf("%s: got %.1000s, want %.1000s", what, a, b)
	}
}

// between runs a test in virtual time, with a sender and a server.
func between(t *testing.T, test func(t *testing.T, till, centre *node)) {
	synctest.Test(t, func(t *testing.T) { test(t, newNode(t, nil), newNode(t, nil)) })
}
