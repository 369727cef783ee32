package aofclient_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
)

// names are the records that a loop over all streams yields, as "a1 b1 a2".
func names(t *testing.T, c *aofclient.Client, o aof.StoreReaderOptions) (text string, after []aof.Position) {
	t.Helper()
	var all []string
	o.ToNewest = true
	for rec, err := range c.Read(t.Context(), o) {
		check(t, err)
		all = append(all, fmt.Sprintf("%s%d", rec.Stream, rec.Seq))
		after = append(after, rec.Position())
	}
	return strings.Join(all, " "), after
}

// A loop over all streams at a server yields what one over the store yields, with the same positions.
func TestAllStreamsAreReadAtAServer(t *testing.T) {
	s := serve(t)
	s.stream("a", "1")
	s.stream("b", "2")
	a, err := s.store.Stream(t.Context(), "a")
	check(t, err)
	_, err = a.AppendBatch(t.Context(), &aof.Batch{Records: []aof.Entry{{Data: []byte("3"), EventTime: time.Unix(1, 2)}, {}}})
	check(t, err)
	c := s.client(nil)
	text, after := names(t, c, aof.StoreReaderOptions{})
	equal(t, text, "a1 b1 a2 a3")
	i := 0
	for rec, err := range s.store.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		check(t, err)
		equal(t, rec.Position(), after[i])
		i++
	}
	end, err := c.End(t.Context())
	check(t, err)
	equal(t, end.Place, after[3].Place)
	for i, want := range []string{"b1 a2 a3", "a2 a3", "a3", ""} {
		text, _ := names(t, c, aof.StoreReaderOptions{After: after[i]})
		equal(t, text, want)
	}
	for _, o := range []aof.StoreReaderOptions{{Prefix: "a"}, {Only: func(name string) bool { return name == "a" }}, {Names: []string{"a", "c*"}}, {Names: []string{"a*"}, Last: 3}} {
		text, _ := names(t, c, o)
		equal(t, text, "a1 a2 a3")
	}
	text, _ = names(t, c, aof.StoreReaderOptions{Last: 1})
	equal(t, text, "a3")
	for rec, err := range c.Read(t.Context(), aof.StoreReaderOptions{After: after[1]}) {
		check(t, err)
		if equal(t, rec.EventTime.Equal(time.Unix(1, 2)), true); string(rec.Data) != "3" {
			t.Errorf("%+v", rec)
		}
		break
	}
	for _, err := range c.Read(t.Context(), aof.StoreReaderOptions{After: aof.Position{Store: 1, Place: 1}}) {
		is(t, err, aof.ErrDiverged)
	}
	for _, err := range c.Read(t.Context(), aof.StoreReaderOptions{LocalOnly: true}) {
		is(t, err, aof.ErrInvalid)
	}
}

// A loop over all streams goes on with what comes, also if an answer was lost.
func TestAllStreamsAreFollowedOverFailures(t *testing.T) {
	s := serve(t)
	a := s.stream("a", "1")
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	n := 0
	for rec, err := range s.client(nil).Read(ctx, aof.StoreReaderOptions{}) {
		if n == 3 {
			is(t, err, context.Canceled)
			break
		}
		check(t, err)
		n++
		equal(t, string(rec.Data), fmt.Sprint(n))
		switch n {
		case 1:
			s.stream("new", "2")
		case 2:
			s.instead(func(w http.ResponseWriter, _ *http.Request) {
				s.instead(s.h.ServeHTTP)
				w.WriteHeader(http.StatusBadGateway)
			})
			_, err := a.Append(ctx, []byte("3"))
			check(t, err)
		case 3:
			leave()
		}
	}
	equal(t, n, 3)
}

// Damage among several streams is told with its stream and its records. Whoever wants the others goes on behind it.
func TestDamageAmongAllStreams(t *testing.T) {
	disk := aoftest.NewDisk(t)
	s := serveOn(t, disk, nil)
	s.stream("a", "1")
	s.stream("b", "2", "will be damaged", "4")
	s.harm(disk, "will be")
	c := s.client(nil)
	var damage *aof.CorruptError
	n := 0
	for _, err := range c.Read(t.Context(), aof.StoreReaderOptions{ToNewest: true}) {
		if n++; err != nil && !errors.As(err, &damage) {
			t.Fatal(err)
		}
	}
	if n != 3 || damage == nil || damage.Stream != "b" || damage.First != 2 || damage.Last != 2 {
		t.Errorf("after %d records and errors: %+v", n, damage)
	}
	text, _ := names(t, c, aof.StoreReaderOptions{KeepGoing: true})
	equal(t, text, "a1 b1 b3")
}

// Records that are appended while the loop begins leave the number of the last ones as it is.
func TestTheLastRecordsOfAllStreamsOfABusyStore(t *testing.T) {
	s := serve(t)
	busy := s.stream("busy", "1", "2", "3")
	s.instead(func(w http.ResponseWriter, r *http.Request) {
		if _, err := busy.Append(r.Context(), []byte("more")); err != nil {
			t.Error(err)
		}
		s.h.ServeHTTP(w, r)
	})
	_, after := names(t, s.client(nil), aof.StoreReaderOptions{Last: 2, ToNewest: true})
	equal(t, len(after), 2)
}
