package docs_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// The programs of python.md run twice behind a faulty proxy.
func TestTheProgramsInPythonMissNoRecord(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs Python 3")
	}
	page, err := os.ReadFile("reference/python.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```python\n(.*?)```").FindAllStringSubmatch(string(page), -1)
	store, dir := aoftest.Memory(t, nil), t.TempDir()
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	run := func(program string) string {
		proxy := httptest.NewServer(&faultyProxy{t: t, store: store, next: h, seen: map[string]int{}})
		defer proxy.Close()
		program = "import time; time.sleep = id\n" + blocks[0][1] + program
		cmd := exec.CommandContext(t.Context(), "python3", "-c", program, "input")
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "AOF_SERVER="+proxy.URL, "AOF_TOKEN=any", "no_proxy=*")
		out, _ := cmd.CombinedOutput() // the output says why it failed
		return string(out)
	}
	const two = `{"id": "a"}` + "\n" + `{"id": "b"}` + "\n"
	for _, input := range []string{two, two + `{"id": "c"}`} {
		if err := os.WriteFile(filepath.Join(dir, "input"), []byte(input), 0o600); err != nil {
			t.Fatal(err)
		}
		if out := run(blocks[1][1]); out != "" {
			t.Fatal(out)
		}
		if out := run(blocks[2][1]); !strings.Contains(out, "HTTP Error 418") {
			t.Fatal(out)
		}
	}
	for name, want := range map[string][]string{
		"payments": {`{"id": "a"}`, `{"id": "b"}`, `{"id": "c"}`}, "receipts": {"paid a", "paid b", "paid c"},
	} {
		var got []string
		for rec, err := range store.ReadStream(t.Context(), name, aof.ReaderOptions{ToNewest: true}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, string(rec.Data))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
}

// faultyProxy truncates the responses to the first append, the first fetch and the second commit, and replaces the
// session before the first commit. It ends the consumer with status 418 once that has resent the second commit.
type faultyProxy struct {
	t     *testing.T
	store *aof.Store
	next  http.Handler

	mu      sync.Mutex
	seen    map[string]int // requests, by the last segment of their path
	session string
}

func (p *faultyProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	route := r.URL.Path[strings.LastIndex(r.URL.Path, "/")+1:]
	if p.seen[route]++; route == "fetch" {
		p.session = r.URL.Query().Get("session")
	}
	switch n := p.seen[route]; {
	case route == "fetch" && (p.seen["commits"] >= 3 || n > 3):
		if p.leave(r); p.seen["commits"] != 3 {
			p.t.Errorf("the consumer sent %d commits, want 3", p.seen["commits"])
		}
		w.WriteHeader(http.StatusTeapot)
	case route == "commits" && n == 1:
		p.leave(r)
		p.next.ServeHTTP(w, r)
	case route == "commits" && n == 2, (route == "records" || route == "fetch") && n == 1:
		whole := httptest.NewRecorder()
		p.next.ServeHTTP(whole, r)
		w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
		_, _ = w.Write(whole.Body.Next(whole.Body.Len() / 2)) // the client notices a failed write too
	default:
		p.next.ServeHTTP(w, r)
	}
}

func (p *faultyProxy) leave(r *http.Request) {
	if err := p.store.Leave(r.Context(), aof.Session{Consumer: "billing", ID: p.session}); err != nil {
		p.t.Error(err)
	}
}
