package docs_test

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
)

// The programs of python.md run behind a proxy that loses the answer to an append, and cuts a page off at the end of a line.
func TestTheProgramsInPythonMissNoRecord(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs Python 3")
	}
	page, err := os.ReadFile("reference/python.md")
	if err != nil {
		t.Fatal(err)
	}
	programs := regexp.MustCompile("(?s)```python\n(.*?)```").FindAllSubmatch(bytes.ReplaceAll(page, []byte(`"pupil-"`), []byte(`"lin"`)), -1)
	store, dir := aoftest.Memory(t, nil), t.TempDir()
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewServer(losing(h))
	defer proxy.Close()
	run := func(program, input string) string {
		if err := os.WriteFile(filepath.Join(dir, "input"), []byte(input), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.CommandContext(t.Context(), "python3", "-c", "import time; time.sleep = id\n"+program, "input")
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "AOF_SERVER="+proxy.URL, "AOF_TOKEN=any", "no_proxy=*")
		out, _ := cmd.CombinedOutput() // which says why it failed
		return string(out)
	}
	for _, input := range []string{"a\nb\n", "a\nb\nc\n"} {
		if out := run(string(programs[1][1]), input); out != "" {
			t.Fatal(out)
		}
	}
	if st, err := store.Stream(t.Context(), "lines"); err != nil || st.Bounds().Next != aof.Seq(4) {
		t.Fatalf("the stream has not each line once: %v", err)
	}
	const count = "import atexit; atexit.register(lambda: print('counted', *db.execute('SELECT records FROM counts').fetchone()))\n"
	if out := run(count+string(programs[0][1]), ""); !bytes.Contains([]byte(out), []byte("counted 3")) {
		t.Error(out)
	}
}

// losing breaks off its first answer to an append, and its first page. It ends a consumer that goes on behind a page.
func losing(h http.Handler) http.Handler {
	var appends, pages atomic.Int32
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		whole := httptest.NewRecorder()
		switch {
		case r.Method == http.MethodPost && appends.Add(1) == 1:
			h.ServeHTTP(whole, r)
			panic(http.ErrAbortHandler)
		case r.URL.Query().Has("after"):
			w.WriteHeader(http.StatusConflict)
		case r.Method == http.MethodGet && pages.Add(1) == 1:
			h.ServeHTTP(whole, r)
			w.Header().Set("Aof-Cursor", whole.Header().Get("Aof-Cursor"))
			w.Header().Set("Content-Length", strconv.Itoa(whole.Body.Len()))
			line, _ := whole.Body.ReadBytes('\n')
			_, _ = w.Write(line)
		default:
			h.ServeHTTP(w, r)
		}
	})
}
