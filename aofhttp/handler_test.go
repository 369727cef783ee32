package aofhttp_test

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
)

// site is a server over a store of its own.
type site struct {
	t     *testing.T
	store *aof.Store
	h     *aofhttp.Handler
	url   string

	client *http.Client
}

func serve(t *testing.T, o aofhttp.Options) *site {
	t.Helper()
	return serveStored(t, aoftest.Memory(t, nil), o)
}

func serveStored(t *testing.T, store *aof.Store, o aofhttp.Options) *site {
	t.Helper()
	if o.Allow == nil {
		o.Allow = aofhttp.Everybody
	}
	h, err := aofhttp.New(store, o)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(h)
	t.Cleanup(func() { h.Drain(); server.Close() })
	return &site{t, store, h, server.URL, http.DefaultClient}
}

// answer is what a request got.
type answer struct {
	*http.Response
	t    *testing.T
	body string
}

// ask sends a request; header is name and value by turns.
func (s *site) ask(method, path, body string, header ...string) answer {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	res, err := s.client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		s.t.Fatal(err)
	}
	d := describedBy(s.t, s.h)
	conforms(s.t, &d, method, path, res.StatusCode, res.Header.Get("Content-Type"), string(b))
	return answer{res, s.t, string(b)}
}

// gives checks the status, and returns the answer.
func (a answer) gives(status int) answer {
	a.t.Helper()
	if a.StatusCode != status {
		a.t.Fatalf("%s %s: %d instead of %d: %s", a.Request.Method, a.Request.URL, a.StatusCode, status, a.body)
	}
	return a
}

// refused checks the status and the kind of problem.
func (a answer) refused(status int, kind string) aofhttp.Problem {
	a.t.Helper()
	var p aofhttp.Problem
	a.gives(status)
	if err := json.Unmarshal([]byte(a.body), &p); err != nil || p.Kind != kind || p.Status != status || a.Header.Get("Content-Type") != "application/problem+json" {
		a.t.Fatalf("%s %s: %v, and not a problem %q: %s", a.Request.Method, a.Request.URL, err, kind, a.body)
	}
	return p
}

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return v
}

// lines are the records of an answer.
func (a answer) lines() (records []wire.Record) {
	a.t.Helper()
	for line := range strings.Lines(a.body) {
		records = append(records, decode[wire.Record](a.t, line))
	}
	return records
}

// texts are their data.
func (a answer) texts() (texts []string) {
	a.t.Helper()
	for _, r := range a.lines() {
		if r.Data == nil {
			texts = append(texts, "base64:"+string(r.Base64))
		} else {
			texts = append(texts, *r.Data)
		}
	}
	return texts
}

func equal(t *testing.T, got, want any) {
	t.Helper()
	a, errA := json.Marshal(got)
	b, errB := json.Marshal(want)
	if errA != nil || errB != nil || !bytes.Equal(a, b) {
		t.Errorf("got %s instead of %s", a, b)
	}
}

func TestABodyIsOneRecordUnlessItsTypeSaysMore(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	for _, row := range []struct{ kind, query, body, want string }{
		{"", "", "plain \x00 text\n", `["plain \u0000 text\n"]`},
		{"application/json", "", `{"a":1}`, `["{\"a\":1}"]`},
		{"application/x-www-form-urlencoded", "", "a=b&c", `["a=b\u0026c"]`},
		{"application/x-ndjson", "", "a\r\n\n  \nb", `["a","b"]`},
		{"application/jsonl; charset=utf-8", "", "a\nb\n", `["a","b"]`},
		{"text/plain", "&split=lines", "a\nb\n", `["a","b"]`},
		{"application/json", "&split=array", ` [ {"a": "]"} , 7,"x" ] `, `["{\"a\": \"]\"}","7","\"x\""]`},
		{"application/vnd.aof.records", "", "\x00\x00\x00\x02ab\x00\x00\x00\x00\x00\x00\x00\x01\n", `["ab","","\n"]`},
		{"application/vnd.aof.items", "", "t\x00\x00\x00\x0c\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02d\x00\x00\x00\x02abd\x00\x00\x00\x00", `["ab",""]`},
		{"application/vnd.aof.records+json", "", `{"records":[{"data":"\ud83d\ude00 \\ud800"}]}`, `["😀 \\ud800"]`},
		{"application/vnd.aof.records+json", "", `{"records":[{"data":"ä"},{"data_base64":"/w==","event_time":"2020-01-01T00:00:00Z"}]}`, `["ä","base64:\ufffd"]`},
	} {
		t.Run(row.kind+row.query, func(t *testing.T) {
			s.ask("DELETE", "/v1/streams/x", "")
			done := decode[wire.Appended](t, s.ask("POST", "/v1/streams/x/records?create=true"+row.query, row.body, "Content-Type", row.kind).gives(201).body)
			got := s.ask("GET", "/v1/streams/x/records", "").gives(200).texts()
			b, err := json.Marshal(got)
			if err != nil || string(b) != row.want || done.Records != uint64(len(got)) || done.First != 1 || done.Next != done.Last+1 {
				t.Errorf("%s instead of %s, reported %+v", b, row.want, done)
			}
		})
	}
}

// Where the process may take little memory, the largest body is an eighth of that, though the store would take a larger batch.
func TestTheLargestBodyFollowsTheMemoryLimit(t *testing.T) {
	const limit, most = 64 << 20, 8 << 20
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(limit))
	store, err := aof.Open(t.Context(), t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}()
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	defer h.Drain()
	for length, want := range map[int64]int{most: http.StatusCreated, most + 1: http.StatusRequestEntityTooLarge} {
		r := httptest.NewRequestWithContext(t.Context(), "POST", "/v1/streams/x/records?create=true", strings.NewReader("a record"))
		r.ContentLength = length // what it is refused for before anything is read
		answer := httptest.NewRecorder()
		if h.ServeHTTP(answer, r); answer.Code != want {
			t.Errorf("a body of %d bytes gives %d: %s", length, answer.Code, answer.Body)
		}
	}
}

// Whoever keeps a connection learns from an answer that it ends, and not from a request that is lost.
func TestTheLastAnswersEndTheirConnections(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	for _, ends := range []bool{false, true} {
		if ends {
			s.h.Drain()
		}
		if a := s.ask("PUT", "/v1/streams/x", ""); a.Close != ends {
			t.Errorf("drained: %v, and the connection ends: %v", ends, a.Close)
		}
	}
}

func TestWhatIsNotMeantIsRefusedAndAppendsNothing(t *testing.T) {
	s := serve(t, aofhttp.Options{MaxBody: 1000})
	s.ask("PUT", "/v1/streams/x", "").gives(201)
	for _, row := range []struct {
		name, path, body string
		header           []string
		status           int
		kind             string
	}{
		{"no records", "x/records?split=lines", "\n \n", nil, 400, "invalid"},
		{"no array", "x/records?split=array", "{}", nil, 400, "invalid"},
		{"cut array", "x/records?split=array", `["a","b`, nil, 400, "invalid"},
		{"more than an array", "x/records?split=array", `["a"] "b"`, nil, 400, "invalid"},
		{"cut length", "x/records", "\x00\x00\x00\x01a\x00\x00", []string{"Content-Type", "application/vnd.aof.records"}, 400, "invalid"},
		{"cut record", "x/records", "\x00\x00\x00\x01a\x00\x00\x00\x09b", []string{"Content-Type", "application/vnd.aof.records"}, 400, "invalid"},
		{"cut item", "x/records", "d\x00\x00\x00\x01ad\x00\x00\x00", []string{"Content-Type", "application/vnd.aof.items"}, 400, "invalid"},
		{"cut content", "x/records", "d\x00\x00\x00\x01ad\x00\x00\x00\x02b", []string{"Content-Type", "application/vnd.aof.items"}, 400, "invalid"},
		{"unknown item", "x/records", "d\x00\x00\x00\x01ar\x00\x00\x00\x01b", []string{"Content-Type", "application/vnd.aof.items"}, 400, "invalid"},
		{"no event time", "x/records", "t\x00\x00\x00\x01ad\x00\x00\x00\x01b", []string{"Content-Type", "application/vnd.aof.items"}, 400, "invalid"},
		{"event time of nothing", "x/records", "d\x00\x00\x00\x01at\x00\x00\x00\x0c\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x02", []string{"Content-Type", "application/vnd.aof.items"}, 400, "invalid"},
		{"both forms of data", "x/records", `{"records":[{"data":"a","data_base64":"YQ=="}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"data twice", "x/records", `{"records":[{"data":"a","data":"b"}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"no data", "x/records", `{"records":[{"data":null}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"no UTF-8", "x/records", "{\"records\":[{\"data\":\"a\xff\"}]}", []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"half a character", "x/records", `{"records":[{"data":"\ud800y"}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"halves in the wrong order", "x/records", `{"records":[{"data":"\udc00\ud800"}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"more behind the records", "x/records", `{"records":[{"data":"a"}],"x":1}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"misspelt field", "x/records", `{"records":[{"dat":"a"}]}`, []string{"Content-Type", "application/vnd.aof.records+json"}, 400, "invalid"},
		{"misspelt parameter", "x/records?expect-next=1", "a", nil, 400, "invalid"},
		{"parameter twice", "x/records?ack=accepted&ack=durable", "a", nil, 400, "invalid"},
		{"empty key", "x/records", "a", []string{"Idempotency-Key", `""`}, 400, "invalid"},
		{"attributes in headers", "x/records", "a", []string{"Ce-Id", "1"}, 415, "media-type"},
		{"unknown compression", "x/records", "a", []string{"Content-Encoding", "br"}, 415, "media-type"},
		{"no gzip", "x/records", "a", []string{"Content-Encoding", "gzip"}, 400, "invalid"},
		{"too long", "x/records", strings.Repeat("a", 1001), nil, 413, "too-large"},
		{"wrong next", "x/records?expect_next=2", "a", nil, 412, "mismatch"},
		{"no stream", "y/records", "a", nil, 404, "not-found"},
		{"name that does not travel", "a%2Fb/records", "a", nil, 400, "invalid"},
	} {
		t.Run(row.name, func(t *testing.T) {
			s.ask("POST", "/v1/streams/"+row.path, row.body, row.header...).refused(row.status, row.kind)
		})
	}
	if got := s.ask("GET", "/v1/streams/x/records", "").gives(200).body; got != "" {
		t.Errorf("something was appended: %s", got)
	}
}

func TestARefusedAppendMakesNoStream(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	s.ask("POST", "/v1/streams/x/records?create&expect_next=2", "a").refused(412, "mismatch")
	s.ask("POST", "/v1/streams/x/records?create", strings.Repeat("a", aof.DefaultMaxRecord+1)).refused(413, "too-large")
	s.ask("GET", "/v1/streams/x", "").refused(404, "not-found")
}

func TestScriptsOfNamedPagesMayUseTheServer(t *testing.T) {
	s := serve(t, aofhttp.Options{Origins: []string{"https://App.example"}})
	for origin, want := range map[string]string{"https://app.example": "https://app.example", "https://other.example": ""} {
		a := s.ask("GET", "/v1/streams", "", "Origin", origin).gives(200)
		equal(t, a.Header.Get("Access-Control-Allow-Origin"), want)
	}
	asked := s.ask("OPTIONS", "/v1/streams/x/records", "", "Origin", "https://app.example", "Access-Control-Request-Method", "POST").gives(204)
	// Libraries for EventSource send Cache-Control, and whoever appends what is compressed says so.
	equal(t, asked.Header.Get("Access-Control-Allow-Headers"),
		"Authorization, Cache-Control, Content-Encoding, Content-Type, Idempotency-Key, Last-Event-ID")
	s.ask("OPTIONS", "/v1/streams/x/records", "", "Origin", "https://other.example", "Access-Control-Request-Method", "POST").refused(405, "method")
	for _, wrong := range []string{"*", "app.example", "https://app.example/path", "ftp://app.example"} {
		if _, err := aofhttp.New(s.store, aofhttp.Options{Allow: aofhttp.Everybody, Origins: []string{wrong}}); err == nil {
			t.Errorf("%q is taken for an origin", wrong)
		}
	}
}

// A script sees only the headers that the answer names, and those of its own kind that a browser always shows.
func TestScriptsSeeEachHeaderOfTheStore(t *testing.T) {
	s := serve(t, aofhttp.Options{Origins: []string{"https://app.example"}})
	exposed := strings.Split(s.ask("GET", "/v1/streams", "", "Origin", "https://app.example").gives(200).Header.Get("Access-Control-Expose-Headers"), ", ")
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	sent := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\.Set\("(Aof-[A-Za-z-]+|Retry-After)"`).FindAllStringSubmatch(string(text), -1) {
			sent[m[1]] = true
		}
	}
	if got, want := slices.Sorted(slices.Values(exposed)), slices.Sorted(maps.Keys(sent)); !slices.Equal(got, want) {
		t.Errorf("scripts see %q, and the store sends %q", got, want)
	}
}

func TestACompressedBodyIsLimitedByWhatItHolds(t *testing.T) {
	s := serve(t, aofhttp.Options{MaxBody: 1 << 20})
	for coding, pack := range packers {
		fits, large := pack(t, strings.Repeat("a", 1<<20)), pack(t, strings.Repeat("a", 1<<20+1))
		s.ask("POST", "/v1/streams/x/records?create=true", fits, "Content-Encoding", coding).gives(201)
		p := s.ask("POST", "/v1/streams/x/records", large, "Content-Encoding", coding).refused(413, "too-large")
		equal(t, p.Limit, 1<<20)
	}
}

func TestAConditionalAppendCanBeRepeated(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	lines := []string{"Content-Type", "application/x-ndjson"}
	s.ask("POST", "/v1/streams/x/records?create&expect_next=1", "a\nb", lines...).gives(201)
	s.ask("POST", "/v1/streams/x/records?expect_next=3", "c", lines...).gives(201)
	again := s.ask("POST", "/v1/streams/x/records?expect_next=1&repeat", "a\nb", lines...).gives(200)
	if done := decode[wire.Appended](t, again.body); again.Header.Get("Aof-Repeated") != "true" || done.First != 1 || done.Last != 2 {
		t.Errorf("%v, %+v", again.Header, done)
	}
	for _, other := range []string{"a\nx", "a", "a\nb\nc\nd"} {
		if p := s.ask("POST", "/v1/streams/x/records?expect_next=2&repeat=true", other, lines...).refused(412, "mismatch"); p.Next != 4 {
			t.Errorf("next is %d", p.Next)
		}
	}
	s.ask("POST", "/v1/streams/x/records?repeat=true", "a").refused(400, "invalid")
	s.ask("POST", "/v1/streams/x/trim", `{"before":2}`).gives(200)
	if p := s.ask("POST", "/v1/streams/x/records?expect_next=1&repeat", "a\nb", lines...).refused(412, "mismatch"); p.First != 2 {
		t.Errorf("it does not say that nobody can tell any more: %+v", p)
	}
}
