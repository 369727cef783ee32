package aofclient_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aoftest"
)

func TestTheServerTellsItsTerms(t *testing.T) {
	s := serveOn(t, aoftest.NewDisk(t), &aof.Options{MaxRecord: 1 << 10, MaxBatch: 1 << 14, WhenFull: aof.WaitWhenFull})
	terms, err := s.client(nil).Terms(t.Context(), "none")
	check(t, err)
	if terms.MaxRecord != 1<<10 || terms.MaxBatch != 1<<14 || terms.WhenFull != aof.WaitWhenFull || terms.ReadOnly != nil || !slices.Contains(terms.May, "append") {
		t.Errorf("%+v", terms)
	}
}

// A call that is not to wait ends where the server is being stopped, although that has answered before. Nothing has happened then.
func TestMostWaitEndsACall(t *testing.T) {
	s := serve(t)
	s.stream("orders")
	orders := s.client(&aofclient.Options{MostWait: -1}).Stream("orders")
	_, err := orders.Append(t.Context(), []byte("1"))
	check(t, err)
	s.instead(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"kind":"closing","status":503,"retry":true}`))
	})
	_, err = orders.Append(t.Context(), []byte("2"))
	is(t, err, aof.ErrClosed)
}
