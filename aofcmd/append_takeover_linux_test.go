package aofcmd

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof/internal/wire"
)

// forward passes a request on to the server, as a proxy does.
func (s *served) forward(w http.ResponseWriter, r *http.Request) {
	to, _ := url.Parse(s.URL) // the server has printed it
	proxy := &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(to) },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}
	proxy.ServeHTTP(w, r)
}

// addressOf serves a handler until the test ends.
func addressOf(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

func isWait(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/bucket") }

// waitGate stands before the machines of a pair, and holds the waits for the bucket. So they cause no upload.
type waitGate struct {
	answered bool // a first wait is told "not yet", and only the next one is held
	arrive   sync.Once
	arrived  chan struct{}
	open     chan struct{}
}

func newWaitGate(answered bool) *waitGate {
	return &waitGate{answered: answered, arrived: make(chan struct{}), open: make(chan struct{})}
}

// before returns the address at which a machine is reached through the gate.
func (g *waitGate) before(s *served) string {
	return addressOf(s.c.t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/commits" {
			s.commitWithoutUpload(w, r)
		} else if !isWait(r) || g.passes(w, r) {
			s.forward(w, r)
		}
	})
}

// commitWithoutUpload passes a commit on without ack=bucket, and answers "not yet". The commit would ask for an upload
// itself, which can end before the server answers. Then no wait would follow.
func (s *served) commitWithoutUpload(w http.ResponseWriter, r *http.Request) {
	r.URL.RawQuery = ""
	durable := httptest.NewRecorder()
	s.forward(durable, r)
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusAccepted)
	_, _ = io.WriteString(w, strings.Replace(durable.Body.String(), "{", `{"problem":{"kind":"not-yet"},`, 1))
}

// passes holds a wait until the gate opens. It reports whether the wait goes on to the machine.
func (g *waitGate) passes(w http.ResponseWriter, r *http.Request) bool {
	select {
	case <-g.open:
		return true
	default:
	}
	if g.answered && r.URL.Query().Get("life") == "" {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusAccepted)
		_, _ = io.WriteString(w, `{"in_bucket":false,"problem":{"kind":"not-yet"},"life":"of-the-first-leader"}`)
		return false
	}
	g.arrive.Do(func() { close(g.arrived) })
	select {
	case <-g.open:
		return true
	case <-r.Context().Done():
		return false
	}
}

// waiting starts a verb with --ack bucket behind a gate, and returns when it waits there. end waits for its end.
func (g *waitGate) waiting(one, two *served, input string, args ...string) (end func() result) {
	c := &cli{t: one.c.t, server: g.before(one) + "," + g.before(two)}
	verb := c.start(append(args, "--ack", "bucket")...)
	_, err := io.WriteString(verb.stdin, input)
	c.must(err)
	c.must(verb.stdin.Close())
	ended := make(chan struct{})
	go func() { defer close(ended); _, _ = io.Copy(io.Discard, verb.stdout) }()
	select {
	case <-g.arrived:
	case <-ended:
		c.t.Fatalf("the verb has not waited: %+v", verb.end())
	}
	return func() result { <-ended; return verb.end() }
}

func TestAnAppendThatWaitsForTheBucketAsksTheNextLeader(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		answered, killed bool
		early            bool   // the wait goes on while no machine leads
		other            string // appended at the next leader before the wait goes on
		says, has        string // says is "" if the append ends with 0
	}{
		"handed over":       {answered: true, early: true, has: "1\n2\n"},
		"taken back":        {answered: true, killed: true, early: true, says: "no longer has record 2", has: "1\n"},
		"before any answer": {killed: true, says: "no longer has record 2", has: "1\n"},
		"an equal record":   {answered: true, killed: true, other: "2\n", says: "may lack records", has: "1\n2\n"},
	} {
		t.Run(name, func(t *testing.T) {
			one, two, both, _ := newPair(t, "--upload-every", "1h")
			gate := newWaitGate(row.answered)
			end := gate.waiting(one, two, "2\n", "append", "s")
			if row.killed {
				one.kill()
			} else {
				one.stop()
			}
			if !row.early {
				two.becomes(wire.RoleLeads)
			}
			if row.other != "" {
				both.okPipe(row.other, "append", "s")
			}
			close(gate.open)
			if r := end(); row.says != "" {
				both.wantFailure(r, exitDamage, row.says)
			} else if r.code != exitDone {
				t.Errorf("%+v", r)
			}
			if got := both.ok("cat", "s"); got != row.has {
				t.Errorf("the stream has %q instead of %q", got, row.has)
			}
		})
	}
}

// The lease outlasts the test, so the other machine does not lead.
func TestAWaitThatFindsNoLeaderWarnsOfATakeover(t *testing.T) {
	t.Parallel()
	for input, args := range map[string][]string{
		"2\n": {"append", "s", "--lock-wait", "0"},
		`{"append":[{"stream":"s","records":[{"data":"2"}]}]}`: {"commit", "-"},
	} {
		t.Run(args[0], func(t *testing.T) {
			one, two, both, _ := newPair(t, "--upload-every", "1h", "--lease", "1h")
			gate := newWaitGate(true)
			end := gate.waiting(one, two, input, args...)
			one.kill()
			close(gate.open)
			both.wantFailure(end(), exitUnavailable, "the leader disconnected", "there was a failover: if so")
		})
	}
}

// The pair is behind a balancer, so its address never changes. After a crash, the other writer's record gets seq 2, and
// the second batch would get the seq that it expects.
func TestAnAppendToAPairGoesOnOnlyBehindItsOwnRecords(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		lease    string
		leave    func(*served)
		underWay bool // the balancer holds the second batch during the takeover
		code     int
		has      string
	}{
		"handed over":    {"1h", func(s *served) { s.stop() }, false, exitDone, "1\n2\nother\n3\n"},
		"taken back":     {shortLease, (*served).kill, false, exitDamage, "1\nother\n"},
		"during a batch": {shortLease, (*served).kill, true, exitDamage, "1\nother\n"},
	} {
		t.Run(name, func(t *testing.T) {
			one, two, both, _ := newPair(t, "--upload-every", "1h", "--lease", row.lease)
			answered, held := make(chan struct{}, 1), make(chan struct{}, 1)
			turned, turn := context.WithCancel(t.Context())
			defer turn()
			balancer := addressOf(t, func(w http.ResponseWriter, r *http.Request) {
				expects := r.URL.Query().Get("expect_next")
				if expects == "3" && turned.Err() == nil {
					held <- struct{}{}
					<-turned.Done()
				}
				if turned.Err() != nil {
					two.forward(w, r)
				} else if one.forward(w, r); expects == "2" {
					answered <- struct{}{}
				}
			})
			verb := (&cli{t: t, server: balancer}).start("append", "s", "--ack", "bucket")
			sends := func(line string) {
				_, err := io.WriteString(verb.stdin, line)
				both.must(err)
			}
			sends("2\n")
			if <-answered; row.underWay {
				sends("3\n")
				<-held
			}
			row.leave(one)
			two.becomes(wire.RoleLeads)
			both.okPipe("other\n", "append", "s")
			if turn(); !row.underWay {
				sends("3\n")
			}
			_ = verb.stdin.Close() // the verb may have ended
			if r, has := verb.wait(), both.ok("cat", "s"); r.code != row.code || has != row.has {
				t.Errorf("%+v, and the stream has %q", r, has)
			}
		})
	}
}

func TestAServerThatIsStoppedRightAfterTheWaitCausesNoSecondAppend(t *testing.T) {
	t.Parallel()
	s := newCLI(t).serve("--cold", fileURL(t.TempDir()), "--guests")
	var waited atomic.Bool
	c := &cli{t: t, server: addressOf(t, func(w http.ResponseWriter, r *http.Request) {
		if isWait(r) {
			waited.Store(true)
		} else if waited.Load() {
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"kind":"closing","status":503,"detail":"the server is being stopped"}`)
			return
		}
		s.forward(w, r)
	})}
	r := c.pipe("1\n", "append", "s", "--ack", "bucket")
	c.wantFailure(r, exitUnavailable, "the server disconnected", "do not append them again")
	if strings.Contains(r.stderr, "nothing was changed") {
		t.Error(r.stderr)
	}
}
