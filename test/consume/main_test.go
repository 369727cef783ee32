// Package consume tests idempotency keys, Update and consumers through aof.Log, embedded and over HTTP.
package consume_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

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

// site is a store, and the aof.Log through which a test uses it.
type site struct {
	aof.Log
	t       *testing.T
	disk    *aoftest.Disk
	opts    *aof.Options
	store   *aof.Store
	remote  bool
	handler atomic.Pointer[aofhttp.Handler]
}

// both runs a test in virtual time, with a store and with a client.
func both(t *testing.T, options func() *aof.Options, test func(*testing.T, *site)) {
	t.Helper()
	for name, remote := range map[string]bool{"embedded": false, "http": true} {
		kit.Run(t, name, func(t *testing.T) { test(t, newSite(t, options(), remote)) })
	}
}

func newSite(t *testing.T, o *aof.Options, remote bool) *site {
	t.Helper()
	s := &site{t: t, opts: o, remote: remote}
	if remote {
		client, err := aofclient.New("http://store", &aofclient.Options{HTTP: &http.Client{Transport: s}})
		kit.Expect(t, "client", err, nil)
		t.Cleanup(func() { _ = client.Close() })
		s.Log = client
	}
	s.open(aoftest.NewDisk(t))
	return s
}

// open closes the store, and opens the one on a disk.
func (s *site) open(d *aoftest.Disk) {
	s.t.Helper()
	if s.store != nil {
		_ = s.store.Close() // its bucket may be away
	}
	s.disk, s.store = d, d.Open(s.opts)
	if !s.remote {
		s.Log = s.store
		return
	}
	h, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody})
	kit.Expect(s.t, "handler", err, nil)
	s.handler.Store(h)
}

// RoundTrip passes a request to the handler.
func (s *site) RoundTrip(r *http.Request) (*http.Response, error) {
	in := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), r.Body)
	for name, values := range r.Header {
		in.Header[http.CanonicalHeaderKey(name)] = values
	}
	w := httptest.NewRecorder()
	s.handler.Load().ServeHTTP(w, in)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// entries returns records with these texts. A text of the form "type:data" has a type.
func entries(texts ...string) (all []aof.Entry) {
	for _, text := range texts {
		e := aof.Entry{Data: []byte(text)}
		if typ, _, typed := strings.Cut(text, ":"); typed {
			e.Type = typ
		}
		all = append(all, e)
	}
	return all
}

func commitOf(key, stream string, texts ...string) *aof.Commit {
	return &aof.Commit{IdempotencyKey: key, Append: []aof.Part{{Stream: stream, Records: entries(texts...)}}}
}

func (s *site) commit(c *aof.Commit) aof.Receipt {
	s.t.Helper()
	r, err := s.Commit(s.t.Context(), c)
	kit.Expect(s.t, "commit", err, nil)
	return r
}

// add appends records without a key or a request number.
func (s *site) add(stream string, texts ...string) {
	s.t.Helper()
	_, err := s.store.Commit(s.t.Context(), commitOf("", stream, texts...))
	kit.Expect(s.t, "append", err, nil)
}

func (s *site) trim(stream string, before aof.Seq) {
	s.t.Helper()
	kit.Expect(s.t, "trim", kit.Stream(s.t, s.store, stream).TrimBefore(s.t.Context(), before), nil)
}

func (s *site) records(stream string) (all []aof.Record) {
	s.t.Helper()
	for rec, err := range s.store.ReadStream(s.t.Context(), stream, aof.ReaderOptions{ToNewest: true}) {
		if !errors.Is(err, aof.ErrNotFound) {
			kit.Expect(s.t, "read", err, nil)
			all = append(all, rec)
		}
	}
	return all
}

// has checks the texts of a stream, which are given with spaces between them.
func (s *site) has(stream, want string) {
	s.t.Helper()
	var texts []string
	for _, rec := range s.records(stream) {
		texts = append(texts, string(rec.Data))
	}
	equal(s.t, "stream "+stream, strings.Join(texts, " "), want)
}

func (s *site) info(name string) aof.ConsumerInfo {
	s.t.Helper()
	all, err := s.Consumers(s.t.Context())
	kit.Expect(s.t, "list", err, nil)
	for _, c := range all {
		if c.Name == name {
			return c
		}
	}
	s.t.Fatalf("there is no consumer %q among %v", name, all)
	return aof.ConsumerInfo{}
}

type handler = func(context.Context, *aof.Delivery) error

// copyTo returns a handler that appends each record's data to a stream.
func copyTo(stream string) handler {
	return func(_ context.Context, d *aof.Delivery) error {
		d.Append(stream, aof.Entry{Data: d.Data})
		return nil
	}
}

// run starts a consumer, and returns when it waits. stop ends it, and returns its error unless that is the context's.
func (s *site) run(name string, o aof.ConsumerOptions, handle handler) (stop func() error) {
	if o.OnError == nil {
		o.OnError = func(error) {}
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	ended, log := make(chan error, 1), s.Log
	go func() { ended <- aof.Consume(ctx, log, name, o, handle) }()
	synctest.Wait()
	return func() error {
		synctest.Wait()
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	}
}

// drain runs a consumer that copies to the stream "out" until it has caught up.
func (s *site) drain(name string, o aof.ConsumerOptions) error {
	return s.run(name, o, copyTo("out"))()
}

func on(names ...string) aof.ConsumerOptions { return aof.ConsumerOptions{Names: names} }

func equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if g, w := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); g != w {
		t.Errorf("%s: got %s, want %s", what, g, w)
	}
}
