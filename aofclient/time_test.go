package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit/pipes"
)

// inBubble serves a store with a stream "x" in virtual time. front answers instead, if it returns true.
func inBubble(t *testing.T, front func(http.ResponseWriter, *http.Request) bool, use func(*testing.T, *aof.Stream, *aofclient.Stream)) {
	inBubbleWith(t, aofclient.Options{}, front, func(t *testing.T, st *aof.Stream, c *aofclient.Client) { use(t, st, c.Stream("x")) })
}

// inBubbleWith is inBubble with options of the caller's.
func inBubbleWith(t *testing.T, o aofclient.Options, front func(http.ResponseWriter, *http.Request) bool, use func(*testing.T, *aof.Stream, *aofclient.Client)) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, &aof.Options{MaxRecord: 1000})
		st, err := store.CreateStream(t.Context(), "x", nil)
		check(t, err)
		h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
		check(t, err)
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !front(w, r) {
				h.ServeHTTP(w, r)
			}
		})})
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }}
		o.HTTP = &http.Client{Transport: transport}
		c, err := aofclient.New("http://store", &o)
		check(t, err)
		use(t, st, c)
		check(t, c.Close())
		transport.CloseIdleConnections()
		h.Drain()
		server.Close(t)
	})
}

// refuse answers with a problem.
func refuse(w http.ResponseWriter, after, kind string, retry bool) {
	w.Header().Set("Content-Type", "application/problem+json")
	if after != "" {
		w.Header().Set("Retry-After", after)
	}
	w.WriteHeader(http.StatusServiceUnavailable)
	fmt.Fprintf(w, `{"kind":%q,"status":503,"retry":%v,"detail":"later"}`, kind, retry)
}

func TestTheClientComesBackWhenItIsAskedTo(t *testing.T) {
	var asked atomic.Int32
	inBubble(t, func(w http.ResponseWriter, _ *http.Request) bool {
		first := asked.Add(1) == 1
		if first {
			refuse(w, "20", "busy", true)
		}
		return first
	}, func(t *testing.T, _ *aof.Stream, x *aofclient.Stream) {
		begin := time.Now()
		_, err := x.Append(t.Context(), []byte("a"))
		check(t, err)
		if took := time.Since(begin); took < 20*time.Second || took > 21*time.Second {
			t.Errorf("it came back after %s", took)
		}
	})
}

// A server that hangs takes connections, and answers none. A follower that comes back to it asks again.
func TestAServerThatNeverAnswersIsGivenUp(t *testing.T) {
	var asked atomic.Int32
	begin := ""
	inBubble(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch asked.Add(1) {
		case 1, 3: // hangs
			<-r.Context().Done()
		case 2: // is cut off at once
			w.Header().Set("Content-Type", "application/vnd.aof.items")
			w.Header().Set("Aof-Cursor", begin)
		default:
			return false
		}
		return true
	}, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		_, err := x.Reader(t.Context(), aof.ReaderOptions{})
		is(t, err, aof.ErrUnavailable)
		there, err := st.Reader(aof.ReaderOptions{})
		check(t, err)
		begin = there.Cursor().String()
		there.Close()
		r, err := x.Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		defer r.Close()
		_, err = st.Append(t.Context(), []byte("a"))
		check(t, err)
		since := time.Now()
		rec, err := r.Next(t.Context())
		if took := time.Since(since); err != nil || string(rec.Data) != "a" || took < 30*time.Second || took > time.Minute {
			t.Errorf("%q, %v after %s", rec.Data, err, took)
		}
		equal(t, asked.Load(), 4)
	})
}

// A program and its server are often started together. One that never comes is given up, for the address may be wrong.
func TestAClientWaitsForItsServerToStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, nil)
		st, err := store.CreateStream(t.Context(), "x", nil)
		check(t, err)
		h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
		check(t, err)
		server := pipes.Serve(&http.Server{ReadHeaderTimeout: time.Second, Handler: h})
		var starts time.Time
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			if time.Now().Before(starts) {
				return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
			}
			return server.Dial(), nil
		}}
		for name, call := range map[string]func(*aofclient.Stream) error{
			"append": func(x *aofclient.Stream) error { _, err := x.Append(t.Context(), []byte("a")); return err },
			"read": func(x *aofclient.Stream) error {
				_, err := all(x.Read(t.Context(), aof.ReaderOptions{ToNewest: true}))
				return err
			},
			"ask": func(x *aofclient.Stream) error { _, err := x.Info(t.Context()); return err },
		} {
			for after, comes := range map[time.Duration]bool{20 * time.Second: true, time.Hour: false} {
				began := time.Now()
				starts = began.Add(after)
				c, err := aofclient.New("http://store", &aofclient.Options{HTTP: &http.Client{Transport: transport}})
				check(t, err)
				err = call(c.Stream("x"))
				if took := time.Since(began); comes != (err == nil) || took > 35*time.Second || !comes && (took < 30*time.Second || !aof.Retryable(err)) {
					t.Errorf("%s, with a server after %s: %v after %s", name, after, err, took)
				}
				check(t, c.Close())
				transport.CloseIdleConnections()
			}
		}
		equal(t, len(texts(t, st)), 1)
		h.Drain()
		server.Close(t)
	})
}

// What does not pass by itself is told at once, as by the library.
func TestWhatStaysIsNotTriedAgain(t *testing.T) {
	for kind, target := range map[string]error{"full": aof.ErrFull, "read-only": aof.ErrReadOnly, "unavailable": aof.ErrUnavailable} {
		var asked atomic.Int32
		inBubble(t, func(w http.ResponseWriter, _ *http.Request) bool {
			asked.Add(1)
			refuse(w, "1", kind, kind != "read-only")
			return true
		}, func(t *testing.T, _ *aof.Stream, x *aofclient.Stream) {
			_, err := x.Append(t.Context(), []byte("a"))
			is(t, err, target)
			equal(t, asked.Load(), 1)
		})
	}
}

// While a server has nothing to send it says so. A connection on which nothing comes has died without a word.
func TestASilentConnectionIsGivenUp(t *testing.T) {
	var asked atomic.Int32
	inBubble(t, func(w http.ResponseWriter, r *http.Request) bool {
		if asked.Add(1) > 1 {
			return false
		}
		w.Header().Set("Content-Type", "application/vnd.aof.items")
		w.Header().Set("Aof-Cursor", aof.Cursor{Stream: 1}.String())
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return true
	}, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		place, err := x.Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		defer place.Close()
		begin := time.Now()
		_, err = place.Next(t.Context()) // from another stream, as far as the server knows
		is(t, err, aof.ErrDiverged)
		if took := time.Since(begin); took < 30*time.Second || took > time.Minute {
			t.Errorf("it was given up after %s", took)
		}
		// A follower that hears from its server waits for as long as it takes.
		r, err := x.Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		defer r.Close()
		go func() {
			<-time.After(10 * time.Minute)
			_, err := st.Append(context.Background(), []byte("a"))
			if err != nil {
				t.Error(err)
			}
		}()
		_, err = r.Next(t.Context())
		check(t, err)
		equal(t, asked.Load(), 3)
	})
}

// Appends that travel together do not share their fates.
func TestEachAppendGetsItsOwnAnswer(t *testing.T) {
	var gate chan struct{}
	inBubble(t, func(http.ResponseWriter, *http.Request) bool { <-gate; return false }, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		gate = make(chan struct{})
		results := map[string]chan error{}
		appends := func(ctx context.Context, text string) {
			result := make(chan error, 1)
			results[text[:1]] = result
			go func() {
				seq, err := x.Append(ctx, []byte(text))
				if err == nil && texts(t, st)[seq-1] != text {
					err = fmt.Errorf("record %d is another one", seq)
				}
				result <- err
			}()
			<-time.After(10 * time.Millisecond) // of virtual time: they travel by themselves, if they may
		}
		for _, text := range []string{"1", "2", "3", "4"} { // as many requests as there may be
			appends(t.Context(), text)
		}
		impatient, end := context.WithCancel(t.Context())
		appends(t.Context(), "a")
		appends(impatient, "b")
		appends(t.Context(), "c"+string(make([]byte, 1000))) // too large
		appends(t.Context(), "d")
		end()
		if err := <-results["b"]; !errors.Is(err, context.Canceled) || errors.Is(err, aof.ErrUnsettled) {
			t.Errorf("%v", err)
		}
		gate <- struct{}{}
		synctest.Wait() // now a, c and d are on their way
		close(gate)
		is(t, <-results["c"], aof.ErrTooLarge)
		for _, text := range []string{"1", "2", "3", "4", "a", "d"} {
			check(t, <-results[text])
		}
		equal(t, len(texts(t, st)), 6)
	})
}

// One of several that are on their way gives up: the others are appended, and so is its record, which it is told may be so.
func TestOneOfManyGivesUp(t *testing.T) {
	var gate chan struct{}
	inBubble(t, func(http.ResponseWriter, *http.Request) bool { <-gate; return false }, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		x.WithoutNumbers()
		gate = make(chan struct{})
		impatient, end := context.WithCancel(t.Context())
		left, stays := make(chan error, 1), make(chan error, 10)
		appends := func(ctx context.Context, result chan error) {
			go func() { _, err := x.Append(ctx, []byte("a")); result <- err }()
			<-time.After(10 * time.Millisecond) // of virtual time: they travel by themselves, if they may
		}
		for range 5 {
			appends(t.Context(), stays)
		}
		appends(impatient, left)
		gate <- struct{}{}
		synctest.Wait() // the last two travel together
		end()
		is(t, <-left, aof.ErrUnsettled)
		close(gate)
		for range 5 {
			check(t, <-stays)
		}
		equal(t, len(texts(t, st)), 6)
	})
}

// Who gives up is told whether the records may be there.
func TestAContextThatEnds(t *testing.T) {
	mode := ""
	inBubble(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch mode {
		case "refused":
			refuse(w, "60", "busy", true)
			return true
		case "silent":
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
			return true
		}
		return false
	}, func(t *testing.T, st *aof.Stream, x *aofclient.Stream) {
		x.WithoutNumbers()
		for _, row := range []struct {
			mode  string
			doubt bool
		}{{"refused", false}, {"silent", true}} {
			mode = row.mode
			ctx, done := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := x.Append(ctx, []byte(mode))
			if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, aof.ErrUnsettled) != row.doubt || aof.Retryable(err) == row.doubt {
				t.Errorf("%s: %v", mode, err)
			}
			done()
		}
		mode = ""
		_, err := x.Append(t.Context(), []byte("b"))
		check(t, err)
		equal(t, texts(t, st), []string{"b"})
	})
}
