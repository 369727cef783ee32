package aofcmd

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/conns"
)

// waitedFor is a stderr that ends a wait when it hears of it.
type waitedFor struct {
	strings.Builder
	end func()
}

// Write implements io.Writer.
func (w *waitedFor) Write(b []byte) (int, error) {
	n, err := w.Builder.Write(b)
	if strings.Contains(string(b), "Waiting up to 1m0s for it") {
		w.end()
	}
	return n, err
}

// appendAfter appends two records to the stream orders, where something has to happen first. It says once that it waits for that, and for whom.
func appendAfter(t *testing.T, whom string, happen func(), args ...string) {
	t.Helper()
	var out strings.Builder
	heard := &waitedFor{end: sync.OnceFunc(happen)}
	code := runIn(t, nil, append([]string{"append", "orders", "--lock-wait", "1m"}, args...), strings.NewReader("two\nthree\n"), &out, heard)
	if code != exitDone || !strings.Contains(out.String(), "2 records are durable, seq 2 to 3") {
		t.Errorf("exit code %d: %s", code, &out)
	}
	if told := heard.String(); strings.Count(told, "\n") != 1 || !strings.Contains(told, whom) {
		t.Errorf("it should say once that it waits for %s: %s", whom, told)
	}
}

// lockedStore is open in this process, and has a record.
func lockedStore(t *testing.T) (dir string, store *aof.Store) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "store")
	store, err := aof.Open(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	stream, err := store.CreateStream(t.Context(), "orders", nil)
	if err == nil {
		_, err = stream.Append(t.Context(), []byte("one"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, store
}

func TestAnAppendWaitsUntilTheStoreIsFree(t *testing.T) {
	t.Parallel()
	dir, store := lockedStore(t)
	appendAfter(t, dir+" is in use by", func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}, "--dir", dir)
}

// A server that is starting has the lock before it runs verbs. Nothing of the input is lost meanwhile.
func TestAnAppendWaitsUntilTheProgramRunsIt(t *testing.T) {
	t.Parallel()
	dir, store := lockedStore(t)
	appendAfter(t, dir+" is in use by", func() {
		verbs, err := ServeLocal(store, dir)
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(func() { _ = verbs.Close() })
	}, "--dir", dir)
}

// A program that ends breaks off the connections that it has not answered yet. Nothing has happened then, and the store is about to be free.
func TestAnAppendWaitsForAProgramThatBreaksOff(t *testing.T) {
	t.Parallel()
	dir, store := lockedStore(t)
	l, _, err := conns.ListenSocket(dir)
	if err != nil {
		t.Fatal(err)
	}
	var ended sync.WaitGroup
	defer ended.Wait()
	defer l.Close()
	ended.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 1)) // and leaves the rest, so that the other end is told of a reset
			_ = c.Close()
		}
	})
	appendAfter(t, dir+" is in use by", func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}, "--dir", dir)
}

func TestAnAppendWaitsForAServerThatIsDown(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0") //nolint:noctx // it is there at once
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	setenv(t, tokenVariable, "append:orders")
	appendAfter(t, "http://"+address+" cannot be reached", func() {
		l, err := net.Listen("tcp", address) //nolint:noctx // it is there at once
		if err != nil {
			t.Error(err)
			return
		}
		s := &httptest.Server{Listener: l, Config: &http.Server{Handler: f.server.Config.Handler, ReadHeaderTimeout: time.Minute}}
		s.Start()
		t.Cleanup(s.Close)
	}, "--server", "http://"+address)
}

// A server may answer, and be gone again when it is to run the verb.
func TestAnAppendWaitsForAServerThatComesAndGoes(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && asked.Add(1) < 4 {
			if c, _, err := http.NewResponseController(w).Hijack(); err == nil {
				_ = c.Close()
			}
			return
		}
		f.server.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	setenv(t, tokenVariable, "append:orders")
	var out, errs strings.Builder
	if code := runIn(t, nil, []string{"append", "orders", "--lock-wait", "1m", "--server", s.URL}, strings.NewReader("two\n"), &out, &errs); code != exitDone || !strings.Contains(out.String(), "1 record is durable, seq 2") {
		t.Errorf("exit code %d: %s%s", code, &out, &errs)
	}
}

func TestAWaitForTheLockEnds(t *testing.T) {
	locked := &aof.LockedError{Dir: "d", Holder: "pid 1"}
	for wait, told := range map[time.Duration]string{0: "", time.Second / 2: "", time.Minute: "aof: note: locked: d is in use by pid 1. Waiting up to 1m0s for it\n"} {
		synctest.Test(t, func(t *testing.T) {
			defer func(d time.Duration) { quietWait = d }(quietWait)
			quietWait = time.Second
			var stderr strings.Builder
			a := &app{err: &stderr, lockWait: wait}
			began, tries := time.Now(), 0
			err := a.patiently(t.Context(), func() error { tries++; return locked })
			if took := time.Since(began); !errors.Is(err, locked) || took < wait || took > wait+lockPause || (tries == 1) != (wait == 0) {
				t.Errorf("%v after %d attempts in %s of %s", err, tries, took, wait)
			}
			if stderr.String() != told {
				t.Errorf("within %s, it says %q", wait, &stderr)
			}
		})
	}
}

func TestAServerSaysAtOnceThatItWaitsForTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer func(d time.Duration) { quietWait = d }(quietWait)
		quietWait = time.Second
		var stderr strings.Builder
		a := &app{err: &stderr, lockWait: quietWait / 2, log: slog.New(slog.NewTextHandler(&stderr, nil))}
		err := a.patiently(t.Context(), func() error { return aof.ErrLocked })
		if !errors.Is(err, aof.ErrLocked) || !strings.Contains(stderr.String(), "Waiting up to 500ms for it") {
			t.Errorf("%v, and it says %q", err, &stderr)
		}
	})
}

func TestWhoWaitedInVainIsToldOfALongerWait(t *testing.T) {
	t.Parallel()
	dir, _ := lockedStore(t)
	c := &cli{t: t, dir: dir}
	c.fails(exitUnavailable, []string{"wait longer with --lock-wait, stop that program, or use a command"}, "seal",
		"--lock-wait", "1ms")
	if r := c.fails(exitUnavailable, []string{"stop that program"}, "seal", "--lock-wait", "0"); strings.Contains(r.stderr, "--lock-wait") {
		t.Errorf("nobody waited: %s", r.stderr)
	}
	c.fails(exitUsage, []string{"--lock-wait", "must be a duration"}, "seal", "--lock-wait", "soon")
}

// A program of an older version knows no such flag.
func TestTheWaitIsNoBusinessOfTheProgramThatRunsTheVerb(t *testing.T) {
	t.Parallel()
	var sent []string
	f := newFar(t, func(_ context.Context, cmd *aofhttp.Command) int { sent = cmd.Args; return exitDone })
	if r := run(t, f.url, "admin", "", "seal", "--lock-wait", "1m", "--json"); r.code != exitDone || slices.Contains(sent, "--lock-wait") || !slices.Contains(sent, "--json") {
		t.Errorf("%+v with %q", r, sent)
	}
}
