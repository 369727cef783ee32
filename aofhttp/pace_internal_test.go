package aofhttp

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/access"
)

// waitsAtGate reports whether work waits while the gate of caller x is taken. x has so many other requests.
func waitsAtGate(t *testing.T, a *access.Budget, requests int, work func()) (waits bool) {
	t.Helper()
	other, done := entered(t, a, requests), make(chan struct{})
	defer other.Leave()
	gate, _ := other.Gate()
	gate <- struct{}{}
	go func() { work(); close(done) }()
	synctest.Wait()
	select {
	case <-done:
	default:
		waits = true
	}
	<-gate
	<-done
	return waits
}

func TestBusyRequestsOfACallerTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := aoftest.Memory(t, aoftest.Small())
		if _, err := store.OpenStream(t.Context(), "s", nil); err != nil {
			t.Fatal(err)
		}
		h, err := New(store, Options{Allow: func(r *http.Request) (Caller, error) {
			return Caller{Name: r.Header.Get("Name"), May: func(Right, string) bool { return true }}, nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Drain()
		for _, row := range []struct {
			caller, method string
			body, others   int
			waits          bool
		}{
			{"x", "POST", 100, 100, false},
			{"x", "POST", 5000, 100, true},
			{"y", "POST", 5000, 100, false},
			{"x", "GET", 0, 100, true},
			{"x", "GET", 0, access.FewRequests - 1, false},
			{"y", "GET", 0, 100, false},
		} {
			body, w := strings.NewReader(strings.Repeat("r", row.body)), httptest.NewRecorder()
			r := httptest.NewRequestWithContext(t.Context(), row.method, "/v1/streams/s/records", body)
			r.Header.Set("Name", row.caller)
			if waitsAtGate(t, h.memory, row.others, func() { h.ServeHTTP(w, r) }) != row.waits || w.Code/100 != 2 {
				t.Errorf("%+v is not so; the status is %d", row, w.Code)
			}
		}
	})
}

func TestCommandsAndLongAnswersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, much := access.NewBudget(100, 300, 6), make([]byte, paceBytes)
		c := entered(t, a, 1)
		c.pacer.of, c.w = &c.Ticket, httptest.NewRecorder()
		c.h = &Handler{memory: a, o: Options{Command: func(context.Context, *Command) int { return 0 }}}
		cmd := &Command{Args: []string{"cat"}, Out: io.Discard}
		cmd.Input = func() (io.Reader, error) { return strings.NewReader(string(much)), nil }
		for i, work := range []func(){
			func() { c.runCounted(t.Context(), cmd) },
			func() { _, _ = cmd.Out.Write(much) },
			func() { r, _ := cmd.Input(); _, _ = r.Read(much) },
			func() { _, _ = delivery{c, chunkBytes}.Write(much) },
		} {
			if !waitsAtGate(t, a, 100, work) {
				t.Errorf("step %d passes no gate", i)
			}
		}
	})
}
