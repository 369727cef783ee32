package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// line is the way from the till to the centre. It can be down, and it can lose answers.
type line struct {
	centre atomic.Pointer[aofhttp.Handler] // nil while the line is down
	loses  atomic.Int64                    // the next so many answers
}

func (l *line) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	centre := l.centre.Load()
	if centre != nil && l.loses.Add(-1) < 0 {
		centre.ServeHTTP(w, r)
		return
	}
	if centre != nil {
		centre.ServeHTTP(httptest.NewRecorder(), r)
	}
	panic(http.ErrAbortHandler)
}

func (l *line) leadTo(t *testing.T, centre *aof.Store) {
	t.Helper()
	h, err := aofhttp.New(centre, aofhttp.Options{Allow: aofhttp.Everybody})
	must(t, err)
	l.centre.Store(h)
}

// The power fails at the till and at the centre, with and without a line between them. In the end the centre has each
// sale once, in order, with its goods.
func TestTheCentreGetsEachSaleOnce(t *testing.T) {
	var l line
	server := httptest.NewServer(&l)
	defer server.Close()
	tillDisk, centreDisk := aoftest.NewDisk(t), aoftest.NewDisk(t)
	var sold []string
	for day := range uint64(6) {
		if l.centre.Store(nil); day%3 != 0 {
			l.leadTo(t, centreDisk.Open(aoftest.Small()))
		}
		till, err := openTill(t.Context(), tillDisk.Open(aoftest.Small()), "7", server.URL, nil)
		must(t, err)
		for i := range 30 {
			if i%10 == 5 {
				l.loses.Store(1)
			}
			item := fmt.Sprint("item-", len(sold))
			must(t, till.sell(t.Context(), sale{item, 2}))
			sold = append(sold, item)
		}
		tillDisk, centreDisk = tillDisk.Crash(day), centreDisk.Crash(day)
		must(t, till.close())
	}

	centre := centreDisk.Open(aoftest.Small())
	l.leadTo(t, centre)
	client, err := aofclient.New(server.URL, nil)
	must(t, err)
	defer client.Close()
	_, err = client.Send(t.Context(), tillDisk.Open(aoftest.Small()), &aofclient.SendOptions{Prefix: "7/", ToNewest: true})
	must(t, err)
	var got []string
	each := func(till string, s sale, at time.Time, b *books) {
		if got = append(got, s.Item); b.takings[till] != 2*len(got) || b.sold[s.Item] != 1 || at.IsZero() {
			t.Errorf("at the sale of %s at %v, the books are %+v", s.Item, at, b)
		}
	}
	must(t, count(t.Context(), centre, aof.StoreReaderOptions{ToNewest: true}, each))
	if !slices.Equal(got, sold) {
		t.Errorf("the centre has %q, and sold were %q", got, sold)
	}
}
