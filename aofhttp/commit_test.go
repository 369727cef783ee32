package aofhttp_test

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/test/kit"
)

const commits = "/v1/commits"

// commitTo is a commit with one record for each stream.
func commitTo(conditions string, streams ...string) string {
	var parts []string
	for _, name := range streams {
		parts = append(parts, fmt.Sprintf(`{"stream":%q,"records":[{"data":"x"}]}`, name))
	}
	return `{"if":[` + conditions + `],"append":[` + strings.Join(parts, ",") + `]}`
}

func TestTheCommitOfThePageGivesWhatThePageSays(t *testing.T) {
	s, text := serve(t, aofhttp.Options{}), page(t, "go/commits.md")
	_, body, _ := strings.Cut(text, "--data-binary '")
	body, _, _ = strings.Cut(body, "'")
	done := decode[wire.Committed](t, s.ask("POST", commits, body).gives(201).body)
	equal(t, []any{len(done.Parts), done.Records, done.Bytes}, []any{2, uint64(2), int64(11)})
	got := s.ask("GET", "/v1/streams/ann/records", "").lines()
	equal(t, []string{*got[0].Data, got[0].Type, got[0].Cursor}, []string{"course-7", "enrolled", done.Parts[1].Cursor})

	again := s.ask("POST", commits, body)
	again.refused(412, "mismatch")
	_, failed, _ := strings.Cut(text, "`\"failed\":")
	if failed, _, _ = strings.Cut(failed, "`"); failed == "" || !strings.Contains(again.body, failed) {
		t.Errorf("the page has %s, and the server says %s", failed, again.body)
	}
	s.ask("POST", commits+"?ack=accepted", commitTo("", "ann")).gives(202)
}

func TestARefusedCommitNamesEveryConditionThatFailed(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	cursor := decode[wire.Committed](t, s.ask("POST", commits, commitTo("", "a", "b")).gives(201).body).Parts[0].Cursor
	s.ask("DELETE", "/v1/streams/a", "").gives(204)
	s.ask("POST", commits, commitTo("", "a")).gives(201) // with the same name, and the same record
	conditions := `{"stream":"a","after":"` + cursor + `"},{"stream":"b","next":2},{"stream":"c","next":5}`
	equal(t, s.ask("POST", commits, commitTo(conditions, "b", "new")).refused(412, "mismatch").Failed,
		[]wire.FailedCondition{
			{Index: 0, Condition: wire.Condition{Stream: "a", After: cursor}, Exists: true, Next: 2, Diverged: true},
			{Index: 2, Condition: wire.Condition{Stream: "c", Next: 5}, Next: 1},
		})
	s.ask("POST", commits, commitTo(`{"stream":"b","next":2},{"stream":"b","next":3}`, "new")).refused(400, "invalid")
	s.ask("POST", commits, commitTo("")).refused(400, "invalid")
	s.ask("POST", commits, commitTo("", "new"), "Idempotency-Key", `"7`).refused(400, "invalid")
	s.ask("POST", commits+"?ack=bucket", commitTo("", "new")).refused(400, "invalid")
	equal(t, s.store.StreamNames(""), []string{"a", "b"})
	equal(t, s.ask("GET", "/v1/streams/b/records", "").texts(), []string{"x"})
}

func TestACommitHasAThousandPartsButNotAnyNumber(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	names := make([]string, wire.MostParts+1)
	for i := range names {
		names[i] = fmt.Sprint("s", i)
	}
	equal(t, s.ask("POST", commits, commitTo("", names...)).refused(413, "too-large").Limit, int64(wire.MostParts))
	done := decode[wire.Committed](t, s.ask("POST", commits, commitTo("", names[:1000]...)).gives(201).body)
	equal(t, []any{done.Parts[999].Stream, len(s.store.StreamNames(""))}, []any{"s999", 1000})
}

// Short records take many times their JSON. There is not that much while another caller sends a large body.
func TestTheMemoryOfACommitCounts(t *testing.T) {
	byPath := func(r *http.Request) (aofhttp.Caller, error) {
		return aofhttp.Caller{Name: r.URL.Path, May: func(aofhttp.Right, string) bool { return true }}, nil
	}
	o := aofhttp.Options{MaxMemory: 4 << 20, Allow: byPath}
	inBubble(t, o, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
		body := `{"append":[{"stream":"n","records":[` + strings.Repeat(`{"data":""},`, 20000) + `{"data":""}]}]}`
		slow, other := dial(), dial()
		defer other.Close()
		fmt.Fprintf(slow, "POST /v1/streams/n/records HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n")
		fmt.Fprintf(slow, "%x\r\n%s", 3<<20, strings.Repeat("x", 3<<20))
		synctest.Wait()
		equal(t, sendCommit(t, other, body, nil), 503)
		equal(t, sendCommit(t, other, commitTo("", "n")+strings.Repeat(" ", len(body)), nil), 201)
		slow.Close()
		synctest.Wait()
		equal(t, sendCommit(t, other, body, nil), 201)
	})
}

// sendCommit returns the status of a commit. between is called before the last byte is sent.
func sendCommit(t *testing.T, c net.Conn, body string, between func()) int {
	t.Helper()
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", commits, len(body)+1, body)
	if between != nil {
		between()
	}
	fmt.Fprint(c, "\n")
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestTheRightsOfACommitAreAskedAgainBehindASlowBody(t *testing.T) {
	var lost atomic.Bool
	allow := func(r *http.Request) (aofhttp.Caller, error) {
		if lost.Load() {
			return allowing("append:n")(r)
		}
		return allowing("append:n", "read:n")(r)
	}
	inBubble(t, aofhttp.Options{Allow: allow}, func(t *testing.T, _ *aofhttp.Handler, dial func() net.Conn) {
		c := dial()
		defer c.Close()
		body := commitTo(`{"stream":"n","next":2}`, "n")
		equal(t, sendCommit(t, c, body, func() { pass(10 * time.Second); lost.Store(true) }), 403)
	})
}

func TestACommitNeedsARightForEachOfItsStreams(t *testing.T) {
	var log logged
	tokens := aofhttp.NewTokens([]aofhttp.Token{
		token(t, "all", time.Time{}, "all"),
		token(t, "shop", time.Time{}, "append:own*", "create:own-new*", "read:open"),
	})
	s := serve(t, aofhttp.Options{Allow: tokens.Allow, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	as := func(who, body string) answer {
		return s.ask("POST", commits, body, "Authorization", "Bearer secret of "+who)
	}
	findings := func() []wire.Finding {
		return decode[wire.Now](t, s.ask("GET", "/v1/store", "", "Authorization", "Bearer secret of all").body).Findings
	}
	as("all", commitTo("", "own", "open", "secret-1")).gives(201)
	refusal := func(body string) string {
		a := as("shop", body)
		a.refused(403, "forbidden")
		return strings.ReplaceAll(a.body, "secret-2", "secret-1")
	}
	wrong := `{"stream":"open","next":9},`
	equal(t, refusal(commitTo(wrong+`{"stream":"secret-1","next":2}`, "own")),
		refusal(commitTo(wrong+`{"stream":"secret-2","next":2}`, "own")))
	equal(t, refusal(commitTo("", "own", "secret-1")), refusal(commitTo("", "own", "secret-2")))
	refusal(commitTo(`{"stream":"own","next":2}`, "own"))
	if body := refusal(commitTo("", "own-new", "own", "own-2")); !strings.Contains(body, `create\" for stream \"own-2`) {
		t.Error(body)
	}
	equal(t, s.store.StreamNames("own"), []string{"own"})
	if found := findings(); len(found) != 1 || !strings.Contains(found[0].What, `"own-2"`) {
		t.Errorf("while the shop is refused there is %+v", found)
	}
	as("all", commitTo("", "own-2")).gives(201)
	log.lines = nil
	as("shop", commitTo(`{"stream":"open","next":2}`, "own", "own-2", "own-new", "own-new")).gives(201)
	equal(t, len(findings()), 0)
	if len(log.lines) != 1 || !strings.Contains(log.lines[0], "stream=own-new result=done") {
		t.Errorf("the log has %q", log.lines)
	}
}

// The stream is deleted at the last moment at which the server asks anything about the caller.
func TestADeletionGivesACommitNoRightToCreate(t *testing.T) {
	var s *site
	may := func(right aofhttp.Right, stream string) bool {
		if right == aofhttp.Create && stream == "last" {
			_ = s.store.DeleteStream(t.Context(), "first") // only the first time
		}
		return right == aofhttp.Append
	}
	s = serve(t, aofhttp.Options{Allow: func(*http.Request) (aofhttp.Caller, error) { return aofhttp.Caller{May: may}, nil }})
	for _, name := range []string{"first", "last"} {
		_, err := s.store.CreateStream(t.Context(), name, nil)
		kit.Expect(t, "create", err, nil)
	}
	s.ask("POST", commits, commitTo("", "first", "last")).refused(403, "forbidden")
	equal(t, s.store.StreamNames(""), []string{"last"})
}

func TestACommitWaitsForASlowDiskAndForTheBucket(t *testing.T) {
	withBucket(t, aofhttp.Options{}, func(s bucketSite) {
		t := s.t
		equal(t, outcome(s.ask("POST", commits+"?ack=bucket", commitTo("", "s", "t"))), "201 0 true ")
		equal(t, s.store.Stats().OnlyHere.Records, uint64(0))

		hold := s.disk.HoldSyncs()
		answered := s.later("POST", commits, commitTo("", "s", "t"))
		pass(time.Minute)
		equal(t, len(answered), 0)
		hold.Release()
		(<-answered).gives(201)

		s.bucket.SetScript(kit.Away)
		early := s.ask("POST", commits+"?ack=bucket&wait=1s", commitTo("", "s", "t"))
		equal(t, outcome(early), "202 0 false not-yet")
		s.bucket.SetScript(nil)
		p := decode[wire.Committed](t, early.body).Parts[1]
		equal(t, p.Last, aof.Seq(3))
		s.ask("GET", "/v1/streams/s/records/3/bucket?life="+p.Life, "").refused(503, "closing")
		s.ask("GET", "/v1/streams/t/records/3/bucket?wait=50s&life="+p.Life, "").gives(200)
	})
}
