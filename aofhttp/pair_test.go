package aofhttp_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/pipes"
)

const lease = 15 * time.Second

// machine serves one store of a pair, in virtual time.
func machine(t *testing.T, bucket *objecttest.Memory, name string, every time.Duration) *site {
	t.Helper()
	disk := aoftest.NewDisk(t)
	o := &aof.Options{Cold: bucket, Lease: lease, Name: name, Address: "https://" + name, UploadEvery: every}
	store, err := aof.OpenOrFollow(t.Context(), disk.Path(), disk.Options(o))
	kit.Expect(t, "open", err, nil)
	t.Cleanup(func() { _ = store.Close() }) // the bucket may be away
	h, err := aofhttp.New(store, aofhttp.Options{Allow: aofhttp.Everybody})
	kit.Expect(t, "new", err, nil)
	server := pipes.Serve(&http.Server{Handler: h, ReadHeaderTimeout: time.Second})
	dial := func(context.Context, string, string) (net.Conn, error) { return server.Dial(), nil }
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	t.Cleanup(func() { client.CloseIdleConnections(); h.Drain(); server.Close(t) })
	kit.PassTime(3 * time.Second)
	return &site{t, store, h, "http://store", client}
}

// inPair has a leader whose bucket has one record, and a follower.
func inPair(t *testing.T, every time.Duration, use func(bucket *objecttest.Memory, one, two *site)) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		one := machine(t, bucket, "one", every)
		one.ask("POST", records+"?create=true&ack=bucket", "first").gives(201)
		use(bucket, one, machine(t, bucket, "two", every))
	})
}

func (s *site) now() (now wire.Now, kinds string) {
	now = decode[wire.Now](s.t, s.ask("GET", "/v1/store", "").gives(200).body)
	for _, f := range now.Findings {
		kinds += f.Kind + " "
	}
	return now, strings.TrimSpace(kinds)
}

func TestAFollowerServesReadersAndNamesTheLeaderToOthers(t *testing.T) {
	inPair(t, 0, func(_ *objecttest.Memory, one, two *site) {
		names := strings.NewReplacer("{stream}", "s", "{seq}", "1", "{kind}", "not-leader", "{file}", "now.js",
			"{consumer}", "c")
		for _, r := range aofhttp.Routes() {
			path := names.Replace(r.Path)
			switch {
			case r.Path == "/v1/command", r.Path == "/metrics", r.Path == "/v1/history": // this handler has none
			case r.Method == http.MethodGet && r.Right != aofhttp.Append && !strings.HasSuffix(path, "/end"):
				two.ask(r.Method, path, "").gives(200)
			default:
				a := two.ask(r.Method, path, "{}")
				p := a.refused(503, "not-leader")
				equal(two.t, []any{p.Retry, p.Leader, a.Header.Get("Retry-After")}, []any{true, "https://one", "1"})
			}
		}
		equal(two.t, two.ask("GET", records, "").texts(), []string{"first"})
		two.ask("GET", "/readyz?for=append", "").refused(503, "not-leader")
		one.ask("GET", "/readyz?for=append", "").gives(200)
	})
}

func TestAFollowerDoesNotJudgeACursorThatIsAheadOfIt(t *testing.T) {
	inPair(t, time.Hour, func(bucket *objecttest.Memory, one, two *site) {
		one.ask("POST", records, "second").gives(201)
		one.ask("POST", "/v1/streams/new/records?create=true", "other").gives(201)
		for _, path := range []string{records, "/v1/streams/new/records", "/v1/records"} {
			cursor := one.ask("GET", path, "").Header.Get("Aof-Cursor")
			if a := two.ask("GET", path+"?after="+cursor, ""); a.StatusCode > 204 {
				equal(two.t, a.StatusCode, 503)
			}
		}
		two.ask("GET", records+"?from=3", "").refused(503, "not-leader")
	})
}

func TestALeaderWhoseLeaseHasRunOutRefusesWithoutEffect(t *testing.T) {
	inPair(t, 0, func(bucket *objecttest.Memory, one, two *site) {
		kit.Expect(one.t, "close", two.store.Close(), nil)
		bucket.SetScript(kit.Away)
		kit.PassTime(lease)
		equal(one.t, one.ask("POST", records, "refused").refused(503, "not-leader").Leader, "")
		one.ask("GET", "/readyz?for=append", "").refused(503, "not-leader")
		one.ask("GET", "/readyz", "").gives(200)
		one.ask("GET", records+"?from=3", "").refused(503, "not-leader") // a successor may have that record
		now, _ := one.now()
		equal(one.t, now.Findings[0].Kind, "lapsed")
		bucket.SetScript(nil)
		kit.PassTime(lease)
		one.ask("POST", records, "second").gives(201)
		equal(one.t, one.ask("GET", records, "").texts(), []string{"first", "second"})
	})
}

func TestASingleServerWhoseBucketWasTakenIsNotReadyForAppends(t *testing.T) {
	t.Parallel()
	bucket, o := kit.WithBucket()
	_, store, st := kit.Active(t, o)
	kit.Fill(t, st, 1, 10)
	kit.Expect(t, "upload", store.Upload(t.Context()), nil)
	s := serveStored(t, store, aofhttp.Options{Allow: aofhttp.Everybody})
	s.ask("GET", "/readyz?for=append", "").gives(200)
	kit.Restored(t, bucket)
	kit.Fill(t, st, 1, 10)
	kit.Expect(t, "upload", store.Upload(t.Context()), aof.ErrFenced)
	s.ask("GET", "/readyz?for=append", "").refused(503, "fenced")
	s.ask("GET", "/readyz", "").gives(200)
}

func TestAFollowerThatCouldNotTakeOverIsNotReady(t *testing.T) {
	inPair(t, 0, func(bucket *objecttest.Memory, _, two *site) {
		bucket.SetScript(kit.Away)
		kit.PassTime(lease)
		two.ask("GET", "/readyz", "").refused(503, "not-leader")
		_, kinds := two.now()
		equal(two.t, kinds, "follower-stuck")
		bucket.SetScript(nil)
	})
}

func TestTheFirstLineSaysWhichMachineCanTakeOver(t *testing.T) {
	inPair(t, 0, func(bucket *objecttest.Memory, one, two *site) {
		says := func(s *site, begins, ends, findings string) {
			s.t.Helper()
			now, kinds := s.now()
			equal(s.t, now.Killed, false)
			// A request makes the leader read the reports again, and that read may end before or after the response.
			line, _, _ := strings.Cut(now.Headline(), " (reported ")
			if !strings.HasPrefix(line, begins) || !strings.HasSuffix(line, ends) || kinds != findings {
				s.t.Errorf("%q, with the findings %q", line, kinds)
			}
		}
		kit.PassTime(2 * time.Minute)
		says(one, "the bucket has everything; two follows, ", " s behind, and can take over", "")
		says(two, "one leads at https://one; this machine follows, ", " s behind, and can take over", "")
		bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) { // two is slow to withdraw as a follower
			if r.Op == objecttest.Delete && r.Key == "followers/two" {
				f.Delay = 100 * time.Millisecond
			}
			return f
		})
		kit.Expect(one.t, "close", one.store.Close(), nil)
		kit.PassTime(2 * time.Second)
		two.ask("POST", records+"?ack=bucket", "second").gives(201)
		says(two, "the bucket has everything; ", "there is no follower, so failover is not possible", "takeover no-follower")
	})
}

func TestAReaderThatWaitsForTheBucketOfAFormerLeaderIsSentOn(t *testing.T) {
	for query, accept := range map[string]string{"follow=true": wire.TypeItems, "wait=40s": "application/json"} {
		inPair(t, time.Hour, func(bucket *objecttest.Memory, one, two *site) {
			kit.Expect(one.t, "close", two.store.Close(), nil)
			one.ask("POST", records, "second").gives(201)
			time.AfterFunc(time.Second, func() { kit.Restored(one.t, bucket) })
			a := one.ask("GET", records+"?from=2&in_bucket=true&"+query, "", "Accept", accept)
			if !strings.Contains(string(a.body), `"not-leader"`) {
				one.t.Errorf("%s: %d %q", query, a.StatusCode, a.body)
			}
		})
	}
}
