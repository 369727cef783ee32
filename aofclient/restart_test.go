package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/testsize"
)

// kill ends the server as a killed process would, at any moment of any request, and lets another one take over.
func (s *site) kill(disk *aoftest.Disk, seed uint64) *aoftest.Disk {
	s.t.Helper()
	s.instead(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	s.server.CloseClientConnections() // from now on, nobody is told anything
	left := disk.Kill(seed)
	s.h.Drain()
	check(s.t, s.store.Close())
	s.store = left.Open(nil)
	h, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody})
	check(s.t, err)
	s.h = h
	s.instead(h.ServeHTTP)
	return left
}

// told is what writers were told about their records.
type told struct {
	mu           sync.Mutex
	there, maybe []string
	refused      []string
	seqOf        map[string]aof.Seq
}

func (w *told) note(text string, seq aof.Seq, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.there = append(w.there, text)
		w.seqOf[text] = seq
	case errors.Is(err, aof.ErrUnsettled):
		w.maybe = append(w.maybe, text)
	default:
		w.refused = append(w.refused, text)
	}
}

// Servers are killed, connections break anywhere, and nobody is told anything wrong: what was acknowledged is there once, what is in doubt at most
// once, and a reader sees exactly what there is.
func TestNothingIsLostOrDoubledWhateverBreaks(t *testing.T) {
	disk := aoftest.NewDisk(t)
	s := serveOn(t, disk, nil)
	s.stream("x")
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	budgets := func() []int {
		all := make([]int, 100)
		for i := range all {
			all[i] = 1 + random.IntN(20_000)
		}
		return all
	}
	done := make(chan struct{})
	var writers sync.WaitGroup
	results := map[bool]*told{}
	for _, sole := range []bool{true, false} {
		c := s.client(&aofclient.Options{SoleWriter: sole, HTTP: (&fragile{budgets: budgets()}).client()}) // each record is one of its kind
		x, w := c.Stream("x"), &told{seqOf: map[string]aof.Seq{}}
		results[sole] = w
		for n := range 4 {
			writers.Go(func() {
				for i := 0; ; i++ {
					select {
					case <-done:
						return
					default:
					}
					text := fmt.Sprintf("%v %d %d", sole, n, i)
					seq, err := x.Append(t.Context(), []byte(text))
					w.note(text, seq, err)
				}
			})
		}
	}
	ctx, over := context.WithTimeout(t.Context(), time.Hour) // without an end, it would give up a server that has never answered it
	defer over()
	reader, err := s.client(&aofclient.Options{HTTP: (&fragile{budgets: budgets()}).client()}).Stream("x").Reader(ctx, aof.ReaderOptions{From: 1})
	check(t, err)
	defer reader.Close()
	var seen []string
	read := func(until int) {
		for len(seen) < until {
			rec, err := reader.Next(ctx)
			check(t, err)
			seen = append(seen, string(rec.Data))
		}
	}
	for life := range testsize.Pick(t, 3, 30) {
		read(len(seen) + 200)
		disk = s.kill(disk, uint64(life))
	}
	read(len(seen) + 200)
	close(done)
	writers.Wait()
	st, err := s.store.Stream(t.Context(), "x")
	check(t, err)
	there := texts(t, st)
	read(len(there))
	if !slices.Equal(seen, there) {
		t.Error("the reader has seen other records than there are")
	}
	times := map[string]int{}
	for _, text := range there {
		times[text]++
	}
	for sole, w := range results {
		t.Logf("sole writer %v: %d there, %d maybe, %d refused", sole, len(w.there), len(w.maybe), len(w.refused))
		for _, text := range w.there {
			if times[text] != 1 || there[w.seqOf[text]-1] != text {
				t.Errorf("%q was acknowledged as record %d, and is there %d times", text, w.seqOf[text], times[text])
			}
		}
		for _, text := range w.maybe {
			if times[text] > 1 || sole {
				t.Errorf("%q is in doubt, and there %d times", text, times[text])
			}
		}
		if len(w.refused) > 0 {
			t.Errorf("these were refused: %q", w.refused)
		}
	}
}

// A server that is being stopped ends its answers in order, and that is no end of the stream.
func TestAReaderSurvivesAnOrderlyRestart(t *testing.T) {
	s := serve(t)
	st := s.stream("x", "1", "2")
	r, err := s.client(nil).Stream("x").Reader(t.Context(), aof.ReaderOptions{To: 4})
	check(t, err)
	defer r.Close()
	rec, err := r.Next(t.Context())
	check(t, err)
	s.h.Drain()
	h, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody})
	check(t, err)
	s.instead(h.ServeHTTP)
	defer h.Drain()
	_, err = st.Append(t.Context(), []byte("3"), []byte("4"))
	check(t, err)
	for seq := rec.Seq + 1; seq <= 4; seq++ {
		rec, err = r.Next(t.Context())
		check(t, err)
		equal(t, rec.Seq, seq)
	}
	_, err = r.Next(t.Context())
	is(t, err, io.EOF)
}

// A server that is being stopped closes the connections that nobody uses. An append that was about to use one takes another: nothing was lost.
func TestAConnectionThatTheServerHasClosedIsNoLostAnswer(t *testing.T) {
	s := serve(t)
	st := s.stream("x")
	x := s.client(nil).Stream("x")
	closed := 0
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if !got.Reused {
			return
		}
		closed++
		s.server.CloseClientConnections()
		for got.Conn.SetDeadline(time.Time{}) == nil { // until this side has noticed
			runtime.Gosched()
		}
	}})
	const appends = 50 // what the transport says of it differs
	for range appends {
		_, err := x.Append(t.Context(), []byte("a"))
		check(t, err)
		_, err = x.Append(ctx, []byte("b"))
		check(t, err)
	}
	equal(t, len(texts(t, st)), 2*appends)
	if closed == 0 {
		t.Error("no connection was closed")
	}
}

// A proxy that does not reach its server cannot say what became of an append. Only the one that met this first is in doubt: the others wait.
func TestAProxyWithoutItsServerLeavesOneAppendInDoubt(t *testing.T) {
	var down atomic.Bool
	var met atomic.Int64
	inBubble(t, func(w http.ResponseWriter, r *http.Request) bool {
		if !down.Load() {
			return false
		}
		if !strings.Contains(r.URL.RawQuery, "expect_next") { // which makes sure that nothing happens
			met.Add(1)
		}
		w.WriteHeader(http.StatusBadGateway)
		return true
	}, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		_, err := x.WithoutNumbers().Append(t.Context(), []byte("before"))
		check(t, err)
		down.Store(true)
		_, err = x.Append(t.Context(), []byte("a"))
		is(t, err, aof.ErrUnsettled)
		time.AfterFunc(time.Minute, func() { down.Store(false) })
		_, err = x.Append(t.Context(), []byte("b"))
		check(t, err)
		equal(t, met.Load(), 1)
		equal(t, texts(t, st), []string{"before", "b"})
	})
}

// The address of a proxy may be wrong too.
func TestAProxyThatNeverHadAServerIsGivenUp(t *testing.T) {
	inBubble(t, func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusBadGateway)
		return true
	}, func(t *testing.T, _ *aof.Stream, x *aofclient.Stream) {
		_, err := x.WithoutNumbers().Append(t.Context(), []byte("a"))
		is(t, err, aof.ErrUnsettled)
		began := time.Now()
		_, err = x.Append(t.Context(), []byte("b"))
		if took := time.Since(began); err == nil || errors.Is(err, aof.ErrUnsettled) || took < aofclient.DefaultFirstWait || took > 2*aofclient.DefaultFirstWait {
			t.Errorf("after %s: %v", took, err)
		}
	})
}

// However long each has waited already: what waits for a server goes on as soon as one of them has reached it.
func TestAllGoOnWhenTheServerIsBack(t *testing.T) {
	var back time.Time
	inBubble(t, func(w http.ResponseWriter, _ *http.Request) bool {
		down := time.Now().Before(back)
		if down {
			refuse(w, "", "starting", true)
		}
		return down
	}, func(t *testing.T, _ *aof.Stream, x *aofclient.Stream) {
		back = time.Now().Add(time.Minute)
		var all sync.WaitGroup
		var mu sync.Mutex
		ended := map[time.Time]bool{}
		for range 20 {
			all.Go(func() {
				_, err := x.Info(t.Context())
				if err != nil {
					t.Error(err)
				}
				mu.Lock()
				defer mu.Unlock()
				ended[time.Now()] = true
			})
		}
		all.Wait()
		equal(t, len(ended), 1)
	})
}
