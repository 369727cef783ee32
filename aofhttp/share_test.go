package aofhttp

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/internal/conns"
	"github.com/aof2/aof/internal/logline"
)

// entered returns a call of caller x that counts as so many requests.
func entered(t *testing.T, a *access.Budget, weight int) *call {
	t.Helper()
	c := &call{}
	if err := a.Enter(&c.Ticket, "x", weight, false, overLimit); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestRefusalsOfTheBudgetAreProblems(t *testing.T) {
	a := access.NewBudget(100, 300, 2)
	first, second := entered(t, a, 1), entered(t, a, 1)
	if err := first.Bodies.Hold(300); err != nil {
		t.Fatal(err)
	}
	for _, row := range []struct {
		err   error
		kind  string
		limit int64
	}{
		{first.Bodies.Hold(1), "too-large", 300},
		{second.Bodies.Hold(1), "busy", 0},
		{a.Enter(new(access.Ticket), "x", 1, true, overLimit), "busy", 2},
	} {
		if p, is := errors.AsType[*Problem](row.err); !is || p.Kind != row.kind || p.Limit != row.limit {
			t.Errorf("want %s with the limit %d: %#v", row.kind, row.limit, row.err)
		}
	}
}

func TestTheLimitAndTheWeightOfRequests(t *testing.T) {
	for _, followers := range []int{1, min(DefaultMaxLive, conns.Followers())} {
		if most := mostRequests(followers); most < followers || most >= min(followers+conns.Others, conns.PerListener()) {
			t.Errorf("one caller has %d requests where %d may follow", most, followers)
		}
	}
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	plain := new(route).weight(r)
	if r.Header.Set("Long", strings.Repeat("x", 60<<10)); plain != 1 || new(route).weight(r) < 3 {
		t.Errorf("a request counts as %d, and as %d with a long header", plain, new(route).weight(r))
	}
}

func TestACommandCountsAsEightRequests(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/command", nil)
	i := slices.IndexFunc(routes, func(rt route) bool { return rt.pattern == r.URL.Path })
	if weight := routes[i].weight(r); weight != 8 {
		t.Errorf("a command counts as %d", weight)
	}
}

func TestATextIsFoundWhereverALargeRecordHasIt(t *testing.T) {
	text := strings.Repeat("Ä\u212a", mostText/3) // the sign for kelvin is shorter in lower case
	for at := 30 << 10; at < 42<<10; at += 1499 {
		data := []byte(strings.Repeat("é", at/2) + text + strings.Repeat("x", 12<<10))
		if !logline.NewFinder(text).In(data) || logline.NewFinder("\ufffd").In(data) {
			t.Fatalf("at %d", at)
		}
	}
}

// A full store says whose records are the oldest.
func TestARefusalNamesOnlyStreamsThatTheCallerMaySee(t *testing.T) {
	w := httptest.NewRecorder()
	c := &call{h: &Handler{o: Options{Logger: slog.New(slog.DiscardHandler)}}, w: w, r: httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)}
	c.caller.May = func(_ Right, stream string) bool { return stream == "orders" }
	c.refuse(&aof.FullError{Err: errors.New("no room"), Pinned: []string{"secret", "orders"}})
	if got := w.Body.String(); w.Code != 507 || strings.Contains(got, "secret") || !strings.Contains(got, `"pinned":["orders"]`) {
		t.Error(got)
	}
}
