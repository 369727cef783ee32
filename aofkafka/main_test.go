package aofkafka_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// inBubble runs a test in parallel, with a clock of its own.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, test)
}

// broker is a server with its store.
type broker struct {
	*aofkafka.Server
	t     *testing.T
	disk  *aoftest.Disk // nil in a pair
	store *aof.Store
	http  *aofhttp.Handler
	log   logBuffer

	private  atomic.Bool  // guests are refused
	checks   atomic.Int64 // calls of allow
	revokeAt atomic.Int64 // if it is set, tokens are refused from that call on
}

// serve starts a server. When the test ends, it checks that the server has given back all its memory.
func serve(t *testing.T, store *aof.Store, o aofkafka.Options, memory int64) *broker {
	t.Helper()
	b := &broker{t: t, store: store}
	var err error
	b.http, err = aofhttp.New(store, aofhttp.Options{
		Allow: b.allow, MaxMemory: memory, Logger: slog.New(slog.NewTextHandler(&b.log, nil)),
	})
	kit.Expect(t, "handler", err, nil)
	o.Allow, o.HTTP = b.allow, b.http
	b.Server, err = aofkafka.New(store, o)
	kit.Expect(t, "server", err, nil)
	t.Cleanup(func() {
		b.abort()
		budget := reflect.ValueOf(b.http.Host().Budget).Elem()
		for _, name := range []string{"held", "outsized"} {
			if field := budget.FieldByName(name); !field.IsZero() {
				t.Errorf("after Shutdown, the budget has %s %v", name, field)
			}
		}
		if callers, open := budget.FieldByName("shares").Len(), b.Stats().Connections; callers != 0 || open != 0 {
			t.Errorf("after Shutdown, %d callers have requests and %d connections are open", callers, open)
		}
		if t.Failed() {
			t.Log(b.log.String())
		}
	})
	return b
}

// serveDisk opens a store, with aoftest.Small if o is nil, and serves it.
func serveDisk(t *testing.T, disk *aoftest.Disk, o *aof.Options) *broker {
	t.Helper()
	if o == nil {
		o = aoftest.Small()
	}
	b := serve(t, disk.Open(o), aofkafka.Options{Advertise: "a:9092"}, 0)
	b.disk = disk
	return b
}

// start serves a new store that has the topic "orders" with two partitions, and connects to it.
func start(t *testing.T, o *aof.Options) (*broker, *client) {
	t.Helper()
	b := serveDisk(t, aoftest.NewDisk(t), o)
	c := b.dial()
	c.expect(createTopic("orders", 2), nil)
	return b, c
}

// abort shuts the server down without waiting for its requests.
func (b *broker) abort() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	b.Shutdown(ctx)
}

// allow grants a guest everything. A token is "may" and a list of permissions, which apply to the topic "orders" and
// the group "billing".
func (b *broker) allow(r *http.Request) (aofhttp.Caller, error) {
	revoked := b.checks.Add(1) >= b.revokeAt.Load() && b.revokeAt.Load() > 0
	token := strings.Fields(r.Header.Get("Authorization"))
	if len(token) == 0 && !b.private.Load() {
		return aofhttp.Everybody(r)
	} else if !slices.Contains(token, "may") || revoked {
		return aofhttp.Caller{}, errors.New("the token is unknown")
	}
	return aofhttp.Caller{Name: "holder", May: func(right aofhttp.Right, name string) bool {
		covered := name == "orders"
		if right == aofhttp.Consume {
			covered = name == "billing"
		}
		return slices.Contains(token, right.String()) && (covered || right == aofhttp.Watch)
	}}, nil
}

func (b *broker) stream(name string) *aof.Stream {
	b.t.Helper()
	return kit.Stream(b.t, b.store, name)
}

// logged expects a log line with all these texts.
func (b *broker) logged(texts ...string) {
	b.t.Helper()
	for line := range strings.Lines(b.log.String()) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			return
		}
	}
	b.t.Errorf("no log line has %q", texts)
}

type logBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, p...)
	return len(p), nil
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.text)
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}
