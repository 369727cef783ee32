package aofcmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
)

// proxied is a store behind a handler that runs no commands, and behind a proxy that a test can have its way with.
type proxied struct {
	unnumbered bool
	t          *testing.T
	url        *url.URL
	store      *aof.Store
	handler    atomic.Pointer[aofhttp.Handler]
}

// newProxied hands each request that brings records to appends, with its number from 1. That reports whether it has answered the request.
func newProxied(t *testing.T, store *aof.Store, appends func(p *proxied, n int, w http.ResponseWriter, r *http.Request) bool) *proxied {
	t.Helper()
	p := &proxied{t: t}
	p.serve(store)
	var n atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		brings := r.Method == http.MethodPost && len(r.URL.Query().Get("expect_next")) < 10
		if !brings || appends == nil || !appends(p, int(n.Add(1)), w, r) {
			p.handler.Load().ServeHTTP(w, r)
		}
	}))
	t.Cleanup(s.Close)
	var err error
	if p.url, err = url.Parse(s.URL); err != nil {
		t.Fatal(err)
	}
	return p
}

// serve puts a store behind the proxy.
func (p *proxied) serve(store *aof.Store) {
	h, err := aofhttp.New(store, aofhttp.Options{Allow: byGrants, MaxLive: 1, NoRequestNumbers: p.unnumbered})
	if err != nil {
		p.t.Error(err)
	}
	p.store = store
	p.handler.Store(h)
}

// ordersOf is a store with records in the stream orders.
func ordersOf(t *testing.T, o *aof.Options, records ...string) *aof.Store {
	t.Helper()
	store := aoftest.Memory(t, o)
	appendTo(t, store, "orders", records...)
	return store
}

func appendTo(t *testing.T, store *aof.Store, name string, records ...string) {
	t.Helper()
	st, err := store.OpenStream(t.Context(), name, nil)
	for i := 0; i < len(records) && err == nil; i++ {
		_, err = st.Append(t.Context(), []byte(records[i]))
	}
	if err != nil {
		t.Error(err)
	}
}

// holds compares the records of a stream, which have spaces between them.
func (p *proxied) holds(name, want string) {
	p.t.Helper()
	r := run(p.t, p.url, "read:"+name, "", "cat", name)
	if got := strings.Join(strings.Fields(r.stdout), " "); got != want || r.code != exitDone {
		p.t.Errorf("the stream holds %.200q, want %.200q; %s", got, want, r.stderr)
	}
}

// bit is one part of an input. It is read when so many records are in the stream orders, and after something has happened.
type bit struct {
	after  aof.Seq
	before func()
	text   string
}

// appendBits appends an input that comes bit by bit to the stream orders.
func (p *proxied) appendBits(grants string, bits []bit, flags ...string) result {
	p.t.Helper()
	orders, err := p.store.Stream(p.t.Context(), "orders")
	if err != nil {
		p.t.Fatal(err)
	}
	in, to := io.Pipe()
	var writer sync.WaitGroup
	writer.Go(func() {
		defer to.Close()
		for _, b := range bits {
			for orders.Bounds().Durable < b.after {
				if _, err := to.Write(nil); err != nil {
					return
				}
			}
			if b.before != nil {
				b.before()
			}
			_, _ = io.WriteString(to, b.text) // the verb may have ended
		}
	})
	defer writer.Wait()
	defer in.Close()
	setenv(p.t, tokenVariable, grants)
	var out, errs bytes.Buffer
	code := runIn(p.t, nil, append([]string{"append", "orders", "--server", p.url.String()}, flags...), in, &out, &errs)
	return result{out.String(), strings.ReplaceAll(errs.String(), p.url.String(), "URL"), code}
}

// The verbs append and cat need no command of the server, no right but their own, and no place among the followers unless they follow.
func TestAppendAndCatNeedOnlyTheRoutes(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, nil, "1"), nil)
	follower, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.url.String()+"/v1/streams/orders/records?follow=true", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	follower.Header.Set("Authorization", "Bearer read:orders")
	res, err := http.DefaultClient.Do(follower)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	for _, row := range []struct {
		grants, stdin, line string
		code                int
		says                string
	}{
		{"append:orders", "2\n3\n", "append orders", exitDone, "2 records are durable, seq 2 to 3"},
		{"append:orders", "", "append orders --json", exitDone, `"next":4`},
		{"append:orders", "2\n", "append orders --expect-next 2", exitDamage, "check the records from 2 on"}, // it may not find out what they are
		{"append:orders,read:orders", "2\n", "append orders --expect-next 2", exitDamage, "is already present"},
		{"read:orders", "", "append orders", exitUnavailable, `requires the permission "append"`},
		{"append:*", "", "append web1", exitUnavailable, `requires the permission "create"`},
		{"append:*", "", "append web1 --expect-next 2", exitNotFound, "there is no stream web1"},
		{"append:*,create:*", "a\n", "append web1", exitDone, "1 record is durable"},
		{"read:orders", "", "cat orders --to 2", exitDone, "1\n2\n"},
		{"read:orders", "", "cat orders --last 0 --cursor", exitDone, "continue with --after"},
		{"read:*", "", "cat * --last 2", exitDone, "orders\t3\nweb1\ta\n"},
		{"read:*", "", "cat * --since 2999-01-01 --cursor", exitDone, "continue with --after"},
		{"read:orders,append:web1", "", "cat web*", exitNotFound, `there is no stream "web*"`},
		{"read:orders", "", "cat orders missing", exitUnavailable, `requires the permission "read"`},
	} {
		if r := run(t, p.url, row.grants, row.stdin, strings.Fields(row.line)...); r.code != row.code || !strings.Contains(r.stdout+r.stderr, row.says) {
			t.Errorf("aof %s with %s: %+v", row.line, row.grants, r)
		}
	}
	p.holds("orders", "1 2 3")
}

// Without request numbers, a batch whose answer was lost is sent again if it cannot be there twice.
// Otherwise the command that is named is refused if it is there.
func TestAnAppendWhoseAnswerIsLost(t *testing.T) {
	t.Parallel()
	const named = "continue with the same input, which fails safely if these records were appended after all: " +
		"`aof append orders --server URL --lock-wait 1m --skip 1 --expect-next "
	for name, row := range map[string]struct {
		arrives, shared bool
		says, holds     string
	}{
		"it has not arrived": {false, false, "", "0 1 2"},
		"it has arrived":     {true, false, named + "3`", "0 1 2"},
		"others append too": {false, true, "from seq 4 on. If they are absent, continue with the same input: " +
			"`aof append orders --server URL --lock-wait 1m --skip 1`. If they are present: " +
			"`aof append orders --server URL --lock-wait 1m --skip 2`", "0 1 x"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProxied(t, ordersOf(t, nil, "0"), func(p *proxied, n int, w http.ResponseWriter, r *http.Request) bool {
				if n == 1 || n > 4 || row.shared && n == 2 {
					return false
				}
				if row.arrives {
					p.handler.Load().ServeHTTP(httptest.NewRecorder(), r)
				}
				w.WriteHeader(http.StatusBadGateway)
				return true
			})
			p.unnumbered = true
			p.serve(p.store)
			second := bit{after: 2, text: "2\n"}
			if row.shared {
				second.before = func() { appendTo(t, p.store, "orders", "x") }
			}
			r := p.appendBits("append:orders", []bit{{text: "1\n"}, second}, "--lock-wait", "1m")
			if row.says == "" && r.code != exitDone || row.says != "" && (r.code != exitUnavailable || !strings.Contains(r.stderr, row.says)) {
				t.Errorf("%+v", r)
			}
			p.holds("orders", row.holds)
		})
	}
}

// A server that does not come back is not waited for longer than --lock-wait says while records are in doubt.
func TestAnAppendInDoubtEnds(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, nil, "0"), func(_ *proxied, _ int, w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusGatewayTimeout)
		return true
	})
	r := run(t, p.url, "append:orders", "1\n", "append", "orders", "--lock-wait", "0")
	(&cli{t: t}).wantFailure(r, exitUnavailable, "disconnected while records were in flight", "0 records are durable",
		"--expect-next 2`")
}

// Nothing is appended behind a gap, whether others append too or not.
func TestAnAppendStopsAtAStoreThatWentBack(t *testing.T) {
	t.Parallel()
	for _, others := range [][]string{nil, {"x"}} {
		p := newProxied(t, ordersOf(t, nil, "0"), func(p *proxied, n int, w http.ResponseWriter, r *http.Request) bool {
			p.handler.Load().ServeHTTP(w, r)
			if n == 2+len(others) {
				p.serve(ordersOf(t, nil, "0", "1"))
			}
			return true
		})
		first := p.store
		r := p.appendBits("append:orders", []bit{
			{text: "1\n"}, {after: 2, before: func() { appendTo(t, first, "orders", others...) }, text: "2\n"}, {after: aof.Seq(3 + len(others)), text: "3\n"},
		})
		if r.code != exitDamage || r.stdout != "" || !strings.Contains(r.stderr,
			fmt.Sprintf("stream orders no longer has record %d,", 3+len(others))) {
			t.Errorf("%+v", r)
		}
		p.holds("orders", "0 1")
	}
}

// A store that went back to before the stream was made is not taken for one in which that was deleted, whether more input comes or not.
func TestAnAppendWhoseStreamIsGone(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		deleted bool
		more    string
		code    int
	}{{false, "", exitDamage}, {false, "2\n", exitDamage}, {true, "", exitDone}, {true, "2\n", exitNotFound}} {
		p := newProxied(t, ordersOf(t, nil), func(p *proxied, n int, w http.ResponseWriter, r *http.Request) bool {
			answer := httptest.NewRecorder()
			p.handler.Load().ServeHTTP(answer, r)
			if n == 1 && !row.deleted {
				p.serve(aoftest.Memory(t, nil))
			} else if n == 1 {
				_ = p.store.DeleteStream(r.Context(), "orders") // or the exit code is another one
			}
			maps.Copy(w.Header(), answer.Header())
			w.WriteHeader(answer.Code)
			_, _ = answer.Body.WriteTo(w)
			return true
		})
		if r := p.appendBits("append:orders", []bit{{text: "1\n"}, {after: 1, text: row.more}}); r.code != row.code {
			t.Errorf("%+v: %+v", row, r)
		}
	}
}

// A connection that is closed without an answer, or in the middle of one, is not the end of the records.
func TestCatOfAServerThatHangsUp(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, nil, "1"), nil)
	for _, begins := range []string{"", "HTTP/1.1 200 OK\r\nContent-Type: " + wire.TypeItems + "\r\nContent-Length: 9\r\nAof-Cursor: " + p.store.End().String() + "\r\n\r\n"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !strings.HasSuffix(r.URL.Path, "/records") {
				p.handler.Load().ServeHTTP(w, r)
			} else if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_, _ = io.WriteString(c, begins)
				_ = c.Close()
			}
		}))
		defer s.Close()
		for _, names := range []string{"orders", "orders orders"} {
			if r := run(t, &url.URL{Scheme: "http", Host: s.Listener.Addr().String()}, "all", "", strings.Fields("cat "+names)...); r.code != exitUnavailable {
				t.Errorf("cat %s: %+v", names, r)
			}
		}
	}
}

// An append that is never answered is given up, and sent again.
func TestAnAppendThatIsNeverAnswered(t *testing.T) {
	defer func(was time.Duration) { answerWait = was }(answerWait)
	answerWait = 500 * time.Millisecond
	p := newProxied(t, ordersOf(t, nil), func(_ *proxied, n int, _ http.ResponseWriter, r *http.Request) bool {
		if n == 1 {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		return n == 1
	})
	r := run(t, p.url, "append:orders", "1\n", "append", "orders", "--lock-wait", "1m")
	if answerWait = time.Minute; r.code != exitDone && !strings.Contains(r.stderr, refusedIfThere) { // the second answer may be late too
		t.Errorf("%+v", r)
	}
	p.holds("orders", "1")
}

// takesLittle is a proxy that refuses a body of more than 1,000 bytes.
func takesLittle(_ *proxied, _ int, w http.ResponseWriter, r *http.Request) bool {
	if r.ContentLength > 1000 {
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	}
	return r.ContentLength > 1000
}

// follows is a follower of a new log that a test takes from step to step.
func (p *proxied) follows(grants, text string) (*cli, *stepped) {
	p.t.Helper()
	setenv(p.t, tokenVariable, grants)
	c := &cli{t: p.t, dir: filepath.Join(p.t.TempDir(), "none")}
	log := filepath.Join(p.t.TempDir(), "web.log")
	c.must(os.WriteFile(log, []byte(text), 0o600))
	s := c.ofLog(log)
	s.app.server, s.app.at = p.url, atServer{atDirectory{s.app}}
	return c, s
}

// What is too much for a proxy goes in smaller batches. A line that the store would take is not left out for it.
func TestAProxyThatTakesLittle(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, nil), takesLittle)
	text, long := strings.Repeat("a line\n", 500), strings.Repeat("x", 2000)+"\n"
	r := run(t, p.url, "append:orders", text+long, "append", "orders")
	(&cli{t: t}).wantFailure(r, exitUnavailable, "413", "500 records are durable")
	_, s := p.follows("all", text+long+"behind\n")
	ctx, end := context.WithTimeout(t.Context(), time.Minute)
	defer end()
	s.heard = end // a second after the long line was first refused
	if err := s.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if said := s.said.String(); !strings.Contains(said, "413") || strings.Contains(said, "skipped") {
		t.Errorf("it said %s", said)
	}
	p.holds("web", strings.Join(strings.Fields(text), " "))
}

// The server says how long a record may be, and a follower leaves out a longer line.
func TestARecordThatIsTooLongForAServer(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, &aof.Options{MaxRecord: 1 << 10}), nil)
	text := "1\n2\n" + strings.Repeat("3", 2<<10) + "\n4\n"
	(&cli{t: t}).wantFailure(run(t, p.url, "append:orders", text, "append", "orders"), exitUsage, "line 3 is over the limit of 1 KiB", "2 records are durable")
	c, s := p.follows("all", text)
	c.sends(s)
	c.wantText(s.said.String(), "skipped a line of 2 KiB")
	p.holds("web", "1 2 4")
}

// A token that may not read is enough to send lines, and those of a stream that was deleted do not come back.
func TestAFollowerThatMayNotRead(t *testing.T) {
	t.Parallel()
	p := newProxied(t, ordersOf(t, nil), nil)
	c, s := p.follows("append:web,create:web", "1\n2\n")
	c.sends(s)
	c.must(p.store.DeleteStream(t.Context(), "web"))
	c.must(os.WriteFile(s.log, []byte("1\n2\n3\n"), 0o600))
	c.sends(s)
	c.wantText(s.said.String(), "was deleted after")
	p.holds("web", "3")
}

// A store that wants appends to wait for room has the command wait, as it has its own program.
func TestAnAppendWaitsForRoomWhereTheStoreWantsIt(t *testing.T) {
	t.Parallel()
	for policy, want := range map[aof.WhenFull]int{aof.FailWhenFull: exitIO, aof.WaitWhenFull: exitDone} {
		p := newProxied(t, ordersOf(t, &aof.Options{WhenFull: policy}), func(_ *proxied, n int, w http.ResponseWriter, _ *http.Request) bool {
			if n == 1 {
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusInsufficientStorage)
				_, _ = io.WriteString(w, `{"kind":"full","status":507,"retry":true,"why":"no room"}`)
			}
			return n == 1
		})
		if r := run(t, p.url, "append:orders", "1\n", "append", "orders"); r.code != want || !strings.Contains(r.stderr, "the store is full") {
			t.Errorf("%v: %+v", policy, r)
		}
	}
}
