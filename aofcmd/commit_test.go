package aofcmd

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
)

const enrolment = `{"if": [{"stream":"course","next":1}, {"stream":"closed","absent":true}],
 "append": [{"stream":"course","records":[{"data":"ann"},{"data":"bob"}]},
            {"stream":"ann","records":[{"data":"course"}]}]}
`

func TestACommitIsTheSameWhereverTheStoreIsOpen(t *testing.T) {
	t.Parallel()
	own, beside, server := newCLI(t), newCLI(t), newFar(t, nil)
	beside.embed(nil)
	for name, commit := range map[string]func(stdin string, args ...string) result{
		"directory": own.pipe, "program": beside.pipe,
		"server": func(stdin string, args ...string) result { return run(t, server.url, "all", stdin, args...) },
	} {
		saved := "\ufeff" + strings.ReplaceAll(enrolment, "\n", "\r\n")
		const want = "course: 2 records appended (seq 1 to 2)\nann: 1 record appended (seq 1)\n"
		if r := commit("", "commit", own.file("commit.json", saved)); r.code != 0 || r.stdout != want ||
			strings.Contains(r.stderr, "earlier version") {
			t.Errorf("%s: %+v", name, r)
		}
		r := commit(enrolment, "commit", "-", "--json")
		own.wantFailure(r, exitDamage, `"course"`, "that is 3", "nothing was appended")
		if failed := decode[commitReport](t, r.stdout).Failed; len(failed) != 1 || failed[0].Next != 3 {
			t.Errorf("%s: %+v", name, r)
		}
		r = commit(`{"append":[{"stream":"ann","records":[{"data":""}]}]}`, "commit", "-", "--json")
		if parts := decode[commitReport](t, r.stdout).Parts; r.code != 0 || parts[0].First != 2 {
			t.Errorf("%s: %+v", name, r)
		}
		missing := `{"append":[{"stream":"nn","must_exist":true,"records":[{"data":""}]}]}`
		own.wantFailure(commit(missing, "commit", "-"), exitNotFound, `"nn"`)
		own.wantFailure(commit(strings.Replace(enrolment, "closed", "course", 1), "commit", "-", "--ack", "bucket"),
			exitUsage, "needs a bucket")
	}
	own.wantFailure(run(t, server.url, "append:*", enrolment, "commit", "-"), exitUnavailable, `"read"`)
	own.wantFailure(server.raw("list:*", enrolment, "commit -"), exitUsage, "/v1/commits")
}

func TestACommitThatCannotSucceedMakesNoStore(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	c.wantFailure(c.pipe("\xff\xfe{\x00}\x00", "commit", "-"), exitUsage, "stdin", "UTF-16")
	c.wantFailure(c.pipe(strings.Replace(enrolment, `"records"`, `"record"`, 1), "commit", "-"), exitUsage,
		`line 2: part 1: unknown key "record"`)
	c.wantFailure(c.pipe(strings.Replace(enrolment, "1", "2", 1), "commit", "-"), exitNotFound, "there is no store")
	c.fails(exitNotFound, []string{"none.json"}, "commit", "none.json")
	c.fails(exitUsage, []string{"is a directory"}, "commit", t.TempDir())
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("a store was made: %v", err)
	}
}

func TestACommitSaysThatItsAnswerWasLostOrTheServerIsTooOld(t *testing.T) {
	t.Parallel()
	f, c := newFar(t, nil), newCLI(t)
	h, err := aofhttp.New(f.store, aofhttp.Options{Allow: aofhttp.Everybody})
	c.must(err)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.Header.Get("Authorization") == "Bearer lose" {
			h.ServeHTTP(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}
		r.URL.Path = strings.Replace(r.URL.Path, "commits", "unknown", 1)
		h.ServeHTTP(w, r)
	}))
	defer front.Close()
	at, err := url.Parse(front.URL)
	c.must(err)
	const commit = `{"append":[{"stream":"orders","records":[{"data":"two"}]}]}`
	c.wantFailure(run(t, at, "old", commit, "commit", "-"), exitUnavailable, "too old for commits")
	c.wantFailure(run(t, at, "lose", commit, "commit", "-"), exitUnavailable, "applied either completely or not at all",
		"before you repeat")
	if got := run(t, f.url, "all", "", "cat", "orders"); got.stdout != "one\ntwo\n" {
		t.Errorf("%+v", got)
	}
}
