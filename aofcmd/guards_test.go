package aofcmd

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
)

// The right is asked for where a stream is opened, whatever its name looks like, and before anybody hears whether there is such a stream.
func TestTheRightToReadIsForEachStream(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	st, err := f.store.CreateStream(t.Context(), "secret*", nil)
	if err == nil {
		_, err = st.Append(t.Context(), []byte("hidden"))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"cat secret* --from 1", "cat secret* --to 1", "cat secret* orders", "cat secret orders", "cat missing orders", "cat missing", "cat secret"} {
		r := f.raw("read:orders", "", line)
		if strings.Contains(r.stdout, "hidden") || !strings.Contains(line, "secret* orders") && !strings.Contains(r.stderr, `requires the permission "read"`) {
			t.Errorf("aof %s: %+v", line, r)
		}
	}
}

// Commands that wait for input take nothing from those who append.
func TestCommandsThatWaitHoldNothing(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	var log bytes.Buffer
	h, err := aofhttp.New(f.store, aofhttp.Options{Allow: byGrants, Command: Command(f.store, f.dir), MaxMemory: 8 << 20, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(h)
	defer s.Close()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	type waiting struct {
		in   *io.PipeWriter
		code chan int
		errs *bytes.Buffer
	}
	begin := func(stream string) waiting {
		r, w := io.Pipe()
		c, ins := waiting{w, make(chan int, 1), &bytes.Buffer{}}, []io.Reader{r}
		go func() {
			code, err := aofhttp.RunAt(t.Context(), u, "append:* create:new*", &aofhttp.Command{Args: []string{"append", stream}, Out: io.Discard, Err: c.errs, Input: func() (io.Reader, error) {
				if len(ins) == 0 {
					return nil, io.EOF
				}
				in := ins[0]
				ins = nil
				return in, nil
			}})
			if err != nil {
				t.Error(err)
			}
			_ = r.Close()
			c.code <- code
		}()
		if _, err := io.WriteString(w, "x\n"); err != nil {
			t.Fatal(err)
		}
		return c
	}
	var idle []waiting
	for range 20 {
		idle = append(idle, begin("orders"))
	}
	post := func(want int) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+"/v1/streams/secret/records", strings.NewReader(strings.Repeat("y", 3<<20)))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer append:secret")
		res, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if res.StatusCode != want {
			t.Errorf("an append is answered with %d", res.StatusCode)
		}
	}
	post(http.StatusCreated)
	for _, c := range append(idle, begin("new")) {
		_ = c.in.Close()
		if code := <-c.code; code != exitDone {
			t.Errorf("exit code %d: %s", code, c.errs.String())
		}
	}
	if !strings.Contains(log.String(), `audit: ended" command="append new" caller=somebody`) {
		t.Errorf("the log does not say who made a stream:\n%s", log.String())
	}
}

// What a command has read counts until it is appended, and the command ends where that is refused.
func TestWhatACommandHasReadCounts(t *testing.T) {
	t.Parallel()
	f := newFar(t, nil)
	for size, want := range map[int]int{1 << 20: exitDone, 8 << 20: exitUnavailable} {
		var held, most int64
		var errs bytes.Buffer
		in := io.MultiReader(bytes.NewReader(make([]byte, size)), strings.NewReader("\n"), strings.NewReader("short\n"))
		code := Command(f.store, f.dir)(t.Context(), &aofhttp.Command{
			Args: []string{"append", "orders"}, Out: io.Discard, Err: &errs, Input: func() (io.Reader, error) { return in, nil },
			Hold: func(bytes int64) error {
				if held+bytes > 4<<20 {
					return aofhttp.NewProblem("busy", "too much")
				}
				held += bytes
				most = max(most, held)
				return nil
			},
		})
		if code != want || most < 1<<20 || want == exitDone && held != 0 {
			t.Errorf("a record of %d bytes: exit code %d, %d bytes held at most and %d at the end; %s", size, code, most, held, &errs)
		}
	}
}

// A token does not follow a redirect.
func TestTopFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	elsewhere := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("somebody else was sent %q", r.Header)
	}))
	defer elsewhere.Close()
	s := httptest.NewServer(http.RedirectHandler(elsewhere.URL, http.StatusMovedPermanently))
	defer s.Close()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	if r := run(t, u, "secret", "", "top"); r.code == exitDone || !strings.Contains(r.stderr,
		"redirecting to "+elsewhere.URL) {
		t.Errorf("%+v", r)
	}
}

// Without a command line, neither a request nor Run runs the arguments with which the process was started.
func TestNoCommandLineIsNotThatOfTheProcess(t *testing.T) {
	started := os.Args
	defer func() { os.Args = started }()
	os.Args = []string{"shop", "private"}
	f := newFar(t, nil)
	var far, near bytes.Buffer
	code, err := aofhttp.RunAt(t.Context(), f.url, "read:orders", &aofhttp.Command{Out: io.Discard, Err: &far})
	if said := far.String(); err != nil || code != exitUsage || !strings.HasPrefix(said, "aof: aof works only") {
		t.Errorf("a request: exit code %d, %v; %s", code, err, said)
	}
	code = Run(nil, eof{}, io.Discard, &near)
	if said := near.String(); code != exitUsage || !strings.Contains(said, "no command was given") {
		t.Errorf("Run: exit code %d; %s", code, said)
	}
}
