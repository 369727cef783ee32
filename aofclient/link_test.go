package aofclient_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
)

// logging is a client with the lines that it logs, which can be read once it is closed.
func (s *site) logging() (*aofclient.Client, *bytes.Buffer) {
	var log bytes.Buffer
	return s.client(&aofclient.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}), &log
}

// Whoever runs a program that follows many streams is told once that the server is gone, and once that it is back.
func TestARestartIsLoggedOnceHoweverManyWaitForIt(t *testing.T) {
	const streams, restarts = 5, 2
	s := serve(t)
	c, log := s.logging()
	var stores []*aof.Stream
	var readers []*aofclient.Reader
	for i := range streams {
		stores = append(stores, s.stream(fmt.Sprint("x", i)))
		r, err := c.Stream(stores[i].Name()).Reader(t.Context(), aof.ReaderOptions{})
		check(t, err)
		readers = append(readers, r)
	}
	for range restarts {
		var refused atomic.Int64
		often := make(chan struct{})
		s.instead(func(http.ResponseWriter, *http.Request) {
			if refused.Add(1) == 3*streams {
				close(often)
			}
			panic(http.ErrAbortHandler)
		})
		s.server.CloseClientConnections()
		var reading sync.WaitGroup
		for _, r := range readers {
			reading.Go(func() {
				if _, err := r.Next(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		<-often
		s.instead(s.h.ServeHTTP)
		for _, st := range stores {
			_, err := st.Append(t.Context(), []byte("a"))
			check(t, err)
		}
		reading.Wait()
	}
	check(t, c.Close())
	lost, back := strings.Count(log.String(), "level=WARN"), strings.Count(log.String(), "is reachable again")
	if lost != restarts || back != restarts || strings.Count(log.String(), "\n") != lost+back {
		t.Errorf("%d restarts are\n%s", restarts, log)
	}
}

// A server that has too much to do is no lost one. It refuses the same again and again, and that is told once.
func TestABusyServerIsLoggedOnce(t *testing.T) {
	s := serve(t)
	c, log := s.logging()
	s.stream("x")
	var asked atomic.Int64
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1)%5 != 0 {
			refuse(w, "", "busy", true)
			return
		}
		s.h.ServeHTTP(w, r)
	})
	for range 2 {
		_, err := c.Stream("x").Info(t.Context())
		check(t, err)
	}
	check(t, c.Close())
	if strings.Count(log.String(), "\n") != 1 || !strings.Contains(log.String(), "level=WARN") || !strings.Contains(log.String(), "error=\"aof: later\"") {
		t.Errorf("%d requests are\n%s", asked.Load(), log)
	}
}

// Whoever only waits for what comes is told that the server is back when it is, and not when something has come.
func TestAServerIsBackAlsoIfNothingComes(t *testing.T) {
	for what, follow := range map[string]func(context.Context, *aofclient.Client) error{
		"all records": func(ctx context.Context, c *aofclient.Client) (err error) {
			for _, err = range c.Read(ctx, aof.StoreReaderOptions{}) {
			}
			return err
		},
		"streams": func(ctx context.Context, c *aofclient.Client) (err error) {
			for _, err = range c.StreamEvents(ctx, "") {
			}
			return err
		},
	} {
		var log bytes.Buffer
		var back time.Time
		inBubbleWith(t, aofclient.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(_ http.ResponseWriter, r *http.Request) bool {
			if r.URL.Query().Has("after") && time.Now().Before(back) { // it has begun
				panic(http.ErrAbortHandler)
			}
			return false
		}, func(t *testing.T, st *aof.Stream, c *aofclient.Client) {
			_, err := st.Append(t.Context(), []byte("a"))
			check(t, err)
			back = time.Now().Add(10 * time.Second)
			ctx, leave := context.WithDeadline(t.Context(), back.Add(5*time.Second))
			defer leave()
			is(t, follow(ctx, c), context.DeadlineExceeded)
			if strings.Count(log.String(), "is unreachable") != 1 || strings.Count(log.String(), "is reachable again") != 1 {
				t.Errorf("%s: within five seconds, the log says\n%s", what, &log)
			}
		})
	}
}
