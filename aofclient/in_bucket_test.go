package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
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

// withBucket serves a store with a bucket in virtual time. The bucket has the one record of stream "x".
func withBucket(t *testing.T, o aofclient.Options, use func(*site, *objecttest.Memory, *aofclient.Client)) {
	synctest.Test(t, func(t *testing.T) {
		bucket, options := kit.WithBucket()
		s := &site{t: t, store: aoftest.Memory(t, options), url: "http://store"}
		s.restart(s.store)
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(
			func(w http.ResponseWriter, r *http.Request) { (*s.front.Load())(w, r) })})
		defer server.Close(t)
		dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
		o.HTTP = &http.Client{Transport: &http.Transport{DialContext: dial}}
		defer o.HTTP.CloseIdleConnections()
		c := s.client(&o)
		s.stream("x", "one")
		check(t, c.Stream("x").WaitInBucket(t.Context(), 1))
		use(s, bucket, c)
	})
}

// restart lets another handler answer the next requests.
func (s *site) restart(store *aof.Store) {
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	check(s.t, err)
	s.h = h
	s.instead(h.ServeHTTP)
}

func onlyHere(t *testing.T, err error, seq aof.Seq, reason error) {
	t.Helper()
	var u *aof.UnsettledError
	if !errors.As(err, &u) || !u.Durable || u.Last != seq || seq == 0 || !errors.Is(err, reason) || aof.Retryable(err) {
		t.Errorf("got %v; want record %d durable here, and %v", err, seq, reason)
	}
}

func TestEachAppendGetsItsOwnLevel(t *testing.T) {
	for _, sole := range []bool{false, true} {
		withBucket(t, aofclient.Options{SoleWriter: sole}, func(s *site, b *objecttest.Memory, c *aofclient.Client) {
			b.SetScript(kit.Away)
			began, x := time.Now(), c.Stream("x")
			var all sync.WaitGroup
			for i := range 30 {
				all.Go(func() {
					ack, patience := []aof.Ack{aof.AckBucket, aof.AckDurable}[i/5%2], []int{20, 200}[i%2]
					ctx, cancel := context.WithTimeout(s.t.Context(), time.Duration(patience)*time.Second)
					defer cancel()
					seq, err := x.AppendBatch(ctx, kit.Batch(ack, []byte("r")))
					if ack == aof.AckBucket && patience == 20 {
						onlyHere(t, err, seq, context.DeadlineExceeded)
					} else if took := time.Since(began); err != nil || (took > time.Minute) != (ack == aof.AckBucket) {
						t.Errorf("%v: %v after %v", ack, err, took)
					}
				})
			}
			<-time.After(time.Minute)
			b.SetScript(nil)
			all.Wait()
			equal(t, s.store.Stats().OnlyHere.Records, 0)
			bounds, err := x.Bounds(s.t.Context())
			check(s.t, err)
			equal(t, bounds.Durable, 31)
		})
	}
}

// A restored store gives the seq of a lost record to another one, which must not be taken for it.
func TestAnAppendIsNotAcknowledgedByARestoredServer(t *testing.T) {
	withBucket(t, aofclient.Options{}, func(s *site, b *objecttest.Memory, c *aofclient.Client) {
		c.WithoutNumbers()
		bucket := b.Clone()
		disk, _ := kit.Restored(s.t, bucket)
		restored := disk.Open(&aof.Options{Cold: bucket})
		st, err := restored.Stream(s.t.Context(), "x")
		check(s.t, err)
		_, err = st.AppendBatch(s.t.Context(), kit.Batch(aof.AckBucket, []byte("another")))
		check(s.t, err)
		b.SetScript(kit.Away)
		time.AfterFunc(time.Second, func() { s.restart(restored) })
		seq, err := c.Stream("x").AppendBatch(s.t.Context(), kit.Batch(aof.AckBucket, []byte("two")))
		onlyHere(t, err, seq, aof.ErrClosed)
	})
}

func TestReadersOfTheBucketAreThoseOfTheLibrary(t *testing.T) {
	withBucket(t, aofclient.Options{}, func(s *site, _ *objecttest.Memory, c *aofclient.Client) {
		t, ctx, x := s.t, s.t.Context(), c.Stream("x")
		since := <-time.After(time.Minute) // a wait may have asked for one more upload
		_, err := x.Append(ctx, []byte("two"), []byte("three"))
		check(t, err)
		st, err := s.store.Stream(ctx, "x")
		check(t, err)
		for _, o := range []aof.ReaderOptions{{}, {Last: 1}, {From: 2}, {From: 3}, {FromTime: since}} {
			o.InBucket, o.ToNewest = true, true
			want, wrong := all(st.Read(ctx, o))
			got, err := all(x.Read(ctx, o))
			equal(t, got, want)
			sameError(t, err, wrong)
		}
		text, _ := names(t, c, aof.StoreReaderOptions{InBucket: true})
		equal(t, text, "x1")
		r, err := x.Reader(ctx, aof.ReaderOptions{InBucket: true})
		check(t, err)
		defer r.Close()
		check(t, r.Seek(ctx, 2))
		came := make(chan aof.Seq, 3)
		go func() { rec, _ := r.Next(ctx); came <- rec.Seq }()
		for _, o := range []aof.StoreReaderOptions{{FromTime: since, InBucket: true}, {Last: 1, InBucket: true}} {
			go c.Read(ctx, o)(func(rec aof.StreamRecord, _ error) bool { came <- rec.Seq; return false })
		}
		<-time.After(time.Minute)
		equal(t, len(came), 0)
		check(t, x.WaitInBucket(ctx, 3))
		equal(t, <-came+<-came+<-came, 2+2+3)
	})
}

// The answers are those of commit cf052ecd.
func TestAnOlderServerPromisesNothingOfItsBucket(t *testing.T) {
	s := serve(t)
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		status, kind, detail := 400, "invalid", `there is no parameter "in_bucket" here`
		if strings.HasSuffix(r.URL.Path, "/bucket") {
			status, kind, detail = 404, "no-route", "there is nothing at this path"
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"status":%d,"kind":%q,"detail":%q}`, status, kind, detail)
	})
	c, ctx := s.client(nil), t.Context()
	_, appending := c.Stream("x").AppendBatch(ctx, kit.Batch(aof.AckBucket, nil))
	_, reading := c.Stream("x").Reader(ctx, aof.ReaderOptions{InBucket: true})
	errs := []error{appending, reading, c.Stream("x").WaitInBucket(ctx, 1)}
	for _, err := range c.Read(ctx, aof.StoreReaderOptions{InBucket: true}) {
		errs = append(errs, err)
	}
	for _, err := range errs {
		if !errors.Is(err, aof.ErrInvalid) || !strings.Contains(err.Error(), "too old") {
			t.Errorf("got %v", err)
		}
	}
}
