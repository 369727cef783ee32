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
	"github.com/aof2/aof/test/kit/pipes"
)

// withPlaces serves a store in virtual time, to so many followers at once. It returns a client of aof and a plain one.
func withPlaces(t *testing.T, store *aof.Store, places int) (*aofclient.Client, *http.Client) {
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody, MaxLive: places})
	check(t, err)
	server := pipes.Serve(&http.Server{Handler: h, ReadHeaderTimeout: time.Second})
	dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
	plain := &http.Client{Transport: &http.Transport{DialContext: dial}}
	c, err := aofclient.New("http://store", &aofclient.Options{HTTP: plain})
	check(t, err)
	t.Cleanup(func() {
		check(t, c.Close())
		plain.CloseIdleConnections()
		h.Drain()
		server.Close(t)
	})
	return c, plain
}

// Where more streams are followed than the server lets follow at once, the records of each arrive, first those that there are and then the next.
func TestWhoeverFollowsGetsATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams, most, rounds = 7, 3, 3
		store := aoftest.Memory(t, nil)
		c, _ := withPlaces(t, store, most)
		var all []*aof.Stream
		appended := func(round int) {
			for _, st := range all {
				_, err := st.Append(t.Context(), fmt.Append(nil, round))
				check(t, err)
			}
		}
		for i := range streams {
			st, err := store.CreateStream(t.Context(), fmt.Sprint(i), nil)
			check(t, err)
			all = append(all, st)
		}
		appended(0)
		ctx, over := context.WithTimeout(t.Context(), time.Minute) // virtual: a place that nobody takes away is lost later, to a client that takes nothing
		defer over()
		var arrived sync.WaitGroup
		next := make([]chan struct{}, rounds)
		for i := range next {
			next[i] = make(chan struct{})
		}
		var readers sync.WaitGroup
		arrived.Add(streams)
		for _, st := range all {
			readers.Go(func() {
				round := 0
				for rec, err := range c.Stream(st.Name()).Read(ctx, aof.ReaderOptions{From: 1}) {
					if err != nil {
						t.Errorf("stream %s, round %d: %v", st.Name(), round, err)
						arrived.Done()
						return
					}
					equal(t, string(rec.Data), fmt.Sprint(round))
					arrived.Done()
					select {
					case <-next[round]:
					case <-ctx.Done():
						return
					}
					if round++; round == rounds {
						return
					}
				}
			})
		}
		for round := range rounds {
			if arrived.Wait(); t.Failed() {
				break
			}
			if round < rounds-1 {
				arrived.Add(streams)
				appended(round + 1)
			}
			close(next[round])
		}
		over()
		readers.Wait()
	})
}

// Whoever waits for a place that nobody gives up is told what would help.
func TestAWaitForAPlaceSaysWhatWouldHelp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, nil)
		_, err := store.CreateStream(t.Context(), "x", nil)
		check(t, err)
		c, plain := withPlaces(t, store, 1)
		held, err := plain.Get("http://store/v1/streams/x/records?follow=true") // curl and its like would not come back
		check(t, err)
		defer held.Body.Close()
		ctx, done := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer done()
		_, err = c.Stream("x").Reader(ctx, aof.ReaderOptions{})
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "max_followers") {
			t.Errorf("%v", err)
		}
	})
}

// A reader that seeks gives up its place before it asks for another one, which may not be free.
func TestAReaderThatSeeksLeavesItsPlaceFirst(t *testing.T) {
	var last context.Context
	inBubble(t, func(_ http.ResponseWriter, r *http.Request) bool {
		if last != nil {
			select {
			case <-last.Done():
			case <-r.Context().Done():
			}
		}
		last = r.Context()
		return false
	}, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		_, err := st.Append(t.Context(), []byte("a"), []byte("b"))
		check(t, err)
		r, err := x.Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		defer r.Close()
		ctx, over := context.WithTimeout(t.Context(), time.Minute)
		defer over()
		is(t, r.Seek(ctx, 9), aof.ErrInvalid)
		for _, seq := range []aof.Seq{1, 2, 1} {
			rec, err := r.Next(ctx)
			check(t, err)
			equal(t, rec.Seq, seq)
			check(t, r.Seek(ctx, 3-seq))
		}
	})
}
