package aofclient_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

// hosts are servers with leases, by the names under which clients reach them. The test has a clock of its own.
type hosts struct {
	t     *testing.T
	sites map[string]*site
	http  *http.Client
}

func withHosts(t *testing.T, use func(*hosts)) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{t: t, sites: map[string]*site{"a": {t: t}, "b": {t: t}}}
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(
			func(w http.ResponseWriter, r *http.Request) { (*h.sites[r.Host].front.Load())(w, r) })})
		defer server.Close(t)
		dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
		h.http = &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
		use(h)
	})
}

// start serves a new directory under a name.
func (h *hosts) start(name string, bucket object.Store) *site {
	disk := aoftest.NewDisk(h.t)
	store, err := aof.OpenOrFollow(h.t.Context(), disk.Path(), disk.Options(&aof.Options{
		Cold: bucket, Lease: lease, Name: name,
	}))
	check(h.t, err)
	h.t.Cleanup(func() { _ = store.Close() }) // the bucket may be away
	s := h.sites[name]
	s.store = store
	s.restart(store)
	kit.PassTime(3100 * time.Millisecond)
	return s
}

func (h *hosts) client(o aofclient.Options) *aofclient.Client {
	o.HTTP = h.http
	return (&site{t: h.t, url: "http://a,http://b"}).client(&o)
}

func dead(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// cutLine is one machine's connection to a bucket. Once it is cut, no get or put passes.
type cutLine struct {
	object.Store
	cut atomic.Bool
}

func (l *cutLine) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if l.cut.Load() {
		return object.Info{}, object.ErrUnavailable
	}
	return l.Store.Put(ctx, key, b, o)
}

func (l *cutLine) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if l.cut.Load() {
		return nil, object.Info{}, object.ErrUnavailable
	}
	return l.Store.Get(ctx, key, r)
}

// kindsOfReads each return the last seq of stream "x" that they see.
var kindsOfReads = map[string]func(context.Context, *aofclient.Client) (aof.Seq, error){
	"stream": func(ctx context.Context, c *aofclient.Client) (last aof.Seq, err error) {
		for rec, failed := range c.Stream("x").Read(ctx, aof.ReaderOptions{ToNewest: true}) {
			last, err = rec.Seq, failed
		}
		return last, err
	},
	"all streams": func(ctx context.Context, c *aofclient.Client) (last aof.Seq, err error) {
		for rec, failed := range c.Read(ctx, aof.StoreReaderOptions{ToNewest: true}) {
			last, err = rec.Seq, failed
		}
		return last, err
	},
	"info": func(ctx context.Context, c *aofclient.Client) (aof.Seq, error) {
		b, err := c.Stream("x").Bounds(ctx)
		return b.Durable, err
	},
	"list": func(ctx context.Context, c *aofclient.Client) (last aof.Seq, err error) {
		for info, failed := range c.Streams(ctx, "") {
			last, err = info.Bounds.Durable, failed
		}
		return last, err
	},
}

func acknowledge(s *site, text string) {
	s.t.Helper()
	st, err := s.store.OpenStream(s.t.Context(), "x", nil)
	check(s.t, err)
	_, err = st.AppendBatch(s.t.Context(), kit.Batch(aof.AckBucket, []byte(text)))
	check(s.t, err)
}

func TestAReadWithBothAddressesMissesNoAcknowledgedRecord(t *testing.T) {
	t.Parallel()
	for kind, read := range kindsOfReads {
		for _, fault := range []string{"the leader dies", "the leader is replaced and does not know"} {
			withHosts(t, func(h *hosts) {
				bucket := objecttest.NewMemory()
				line := &cutLine{Store: bucket}
				a := h.start("a", line)
				acknowledge(a, "one")
				b, c := h.start("b", bucket), h.client(aofclient.Options{})
				if fault == "the leader dies" {
					acknowledge(a, "two")
					a.instead(dead)
				} else {
					line.cut.Store(true)
					check(h.t, b.store.Take(h.t.Context()))
					acknowledge(b, "two")
					equal(h.t, a.store.Turn().Lapsed, false)
				}
				ctx, cancel := context.WithTimeout(h.t.Context(), 2*lease)
				defer cancel()
				if last, err := read(ctx, c); err != nil || last != 2 {
					h.t.Errorf("%s: %s sees record %d: %v", fault, kind, last, err)
				}
			})
		}
	}
}

func TestWithoutTheBucketOnlyStaleReadsSucceed(t *testing.T) {
	t.Parallel()
	withHosts(t, func(h *hosts) {
		bucket := objecttest.NewMemory()
		acknowledge(h.start("a", bucket), "one")
		h.start("b", bucket)
		bucket.SetScript(kit.Away)
		for kind, read := range kindsOfReads {
			ctx, cancel := context.WithTimeout(h.t.Context(), lease)
			last, err := read(ctx, h.client(aofclient.Options{StaleReads: true}))
			equal(h.t, fmt.Sprint(kind, last, err), fmt.Sprint(kind, 1, nil))
			_, err = read(ctx, h.client(aofclient.Options{}))
			cancel()
			is(h.t, err, context.DeadlineExceeded)
		}
	})
}

// No machine leads, and the first address is that of a follower which is cut off.
func TestAReadMovesOnFromAStaleFollower(t *testing.T) {
	t.Parallel()
	withHosts(t, func(h *hosts) {
		bucket := objecttest.NewMemory()
		acknowledge(h.start("b", bucket), "one")
		line := &cutLine{Store: bucket}
		h.start("a", line)
		h.start("b", bucket) // the leader goes on, at an address that the client does not have
		line.cut.Store(true)
		ctx, cancel := context.WithTimeout(h.t.Context(), 4*lease)
		defer cancel()
		last, err := kindsOfReads["info"](ctx, h.client(aofclient.Options{}))
		check(h.t, err)
		equal(h.t, last, 1)
	})
}

func TestAClientDoesNotMixTwoStores(t *testing.T) {
	t.Parallel()
	withHosts(t, func(h *hosts) {
		var log lockedLog
		bucket := objecttest.NewMemory()
		a := h.start("a", bucket)
		acknowledge(a, "one")
		h.start("b", bucket)
		running := h.client(aofclient.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		appends := func(c *aofclient.Client) error {
			ctx, cancel := context.WithTimeout(h.t.Context(), lease)
			defer cancel()
			_, err := c.Stream("x").AppendBatch(ctx, &aof.Batch{Records: make([]aof.Entry, 1)})
			return err
		}
		check(h.t, appends(running))
		b := h.start("b", objecttest.NewMemory()) // restarted with a misspelled bucket
		acknowledge(b, "other")
		is(h.t, appends(h.client(aofclient.Options{})), aof.ErrInvalid)
		check(h.t, appends(running))
		a.instead(dead)
		kit.PassTime(lease)
		equal(h.t, appends(running) != nil, true)
		equal(h.t, texts(h.t, kit.Stream(h.t, b.store, "x")), []string{"other"})
		equal(h.t, strings.Count(log.text.String(), "different stores"), 1)
	})
}
