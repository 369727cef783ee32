package aofhttp_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/wire"
	"github.com/aof2/aof/test/kit"
)

const (
	mailer      = "/v1/consumers/mailer"
	mailerFetch = mailer + "/fetch?session=a"
)

// withMailer serves a store in virtual time. Its consumer "mailer" has not handled the record "one" of stream "s".
func withMailer(t *testing.T, test func(*testing.T, *site, *aoftest.Disk)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := aoftest.NewDisk(t)
		s := servePiped(t, disk.Open(nil), aofhttp.Options{})
		s.ask("POST", creating, "one").gives(201)
		s.ask("PUT", mailer, `{"names":["s"]}`).gives(204)
		test(t, s, disk)
	})
}

// granting serves the same store to a caller with these grants.
func (s *site) granting(grants ...string) *site {
	return servePiped(s.t, s.store, aofhttp.Options{Allow: allowing(grants...)})
}

func (a answer) fetched() wire.Fetched[wire.Record] {
	a.t.Helper()
	return decode[wire.Fetched[wire.Record]](a.t, a.gives(200).body)
}

// progressOver is the field of a commit that moves "mailer" past a batch.
func progressOver(f wire.Fetched[wire.Record]) string {
	return fmt.Sprintf(`"consumer":{"name":"mailer","session":"a","from":%q,"to":%q}`, f.From, f.To)
}

func TestEachConsumerRouteNeedsThePermissionForItsName(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		others := s.granting("read:*", "append:*", "trim:*", "delete:*", "admin", "consume:mail", "consume:s")
		own := s.granting("consume:mail*", "read:s")
		progress := "{" + progressOver(s.ask("POST", mailerFetch, "").fetched()) + "}"
		for _, row := range []struct {
			method, path, body string
			status             int
		}{
			{"PUT", mailer, `{"names":["s"]}`, 204},
			{"POST", mailerFetch, "", 200},
			{"POST", mailer + "/keep-alive?session=a", "", 204},
			{"POST", commits, progress, 201},
			{"POST", mailer + "/leave?session=a", "", 204},
			{"POST", mailer + "/reset", `{"end":true}`, 204},
			{"DELETE", mailer, "", 204},
		} {
			p := others.ask(row.method, row.path, row.body).refused(403, "forbidden")
			equal(t, p.Detail, `this requires the permission "consume" for consumer "mailer"`)
			own.ask(row.method, row.path, row.body).gives(row.status)
		}
	})
}

func TestAConsumerNeedsThePermissionsForItsStreams(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		some := s.granting("consume:*", "read:s", "read:logs.*", "trim:logs.a*")
		for body, status := range map[string]int{
			`{}`: 403, `{"names":["*"]}`: 403, `{"names":["s*"]}`: 403, `{"names":["s","t"]}`: 403, `{"names":["logs*"]}`: 403,
			`{"names":["s"],"hold":true}`: 403, `{"names":["logs.*"],"hold":true}`: 403,
			`{"names":["s","logs.*"]}`: 204, `{"names":["logs.a*"],"hold":true}`: 204,
		} {
			if a := some.ask("PUT", "/v1/consumers/other", body); a.StatusCode != status {
				t.Errorf("%s: %d instead of %d: %s", body, a.StatusCode, status, a.body)
			}
		}

		// The filter that another caller has stored gives no access, and the refusal skips no record.
		s.ask("PUT", mailer, `{"names":["s","t"]}`).gives(204)
		s.ask("POST", "/v1/streams/t/records?create=true", "secret").gives(201)
		some.ask("POST", mailerFetch, "").refused(403, "forbidden")
		batch := s.ask("POST", mailerFetch, "").fetched()
		equal(t, len(batch.Records), 2)
		output := `{"append":[{"stream":"out","records":[{"data":"x"}]}],` + progressOver(batch) + "}"
		some.ask("POST", commits, output).refused(403, "forbidden")
		equal(t, s.ask("POST", mailerFetch, "").fetched().From, batch.From)
	})
}

func TestTheListHasTheConsumersThatTheCallerMaySee(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		s.ask("PUT", "/v1/consumers/indexer", "{}").gives(204)
		for grant, want := range map[string]string{
			"read:*": "", "consume:mailer": "mailer", "consume:*": "indexer mailer", "watch": "indexer mailer",
		} {
			var names []string
			list := s.granting(grant).ask("GET", "/v1/consumers", "").gives(200)
			for _, c := range decode[wire.Consumers](t, list.body).Consumers {
				names = append(names, c.Name)
			}
			equal(t, grant+": "+strings.Join(names, " "), grant+": "+want)
		}
	})
}

func TestARepeatedProgressAppendsNothing(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		batch := s.ask("POST", mailerFetch, "").fetched()
		equal(t, s.ask("POST", mailer+"/fetch?session=b&wait=1s", "").fetched().Standby, true)
		commit := `{"append":[{"stream":"out","records":[{"data":"x"}]}],` + progressOver(batch) + "}"
		s.ask("POST", commits, strings.Replace(commit, `"a"`, `"b"`, 1)).refused(409, "replaced")
		s.ask("POST", commits, commit).gives(201)
		s.ask("POST", commits, commit).repeats(0)
		equal(t, s.ask("GET", "/v1/streams/out/records", "").texts(), []string{"x"})
	})
}

func TestNoRouteReachesAStateStream(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		s.keyed("k", records, "two").gives(201)
		s.ask("POST", records+"?"+requestNumber+"1.1", "three").gives(201)
		for _, name := range []string{catalog.KeysStream, catalog.ClientsStream, catalog.ConsumersStream} {
			for _, r := range aofhttp.Routes() {
				for _, spelled := range []string{url.PathEscape(name), wire.PathName(name)} {
					if strings.Contains(r.Path, "{stream}") {
						path := strings.NewReplacer("{stream}", spelled, "{seq}", "1").Replace(r.Path)
						s.ask(r.Method, path, "{}").refused(400, "invalid")
					}
				}
			}
			inJSON := `"` + strings.ReplaceAll(name, "\x00", `\u0000`) + `"`
			s.ask("POST", commits, `{"append":[{"stream":`+inJSON+`,"records":[{"data":"x"}]}]}`).refused(400, "invalid")
			s.ask("POST", commits, commitTo(`{"stream":`+inJSON+`,"next":2}`, "s")).refused(400, "invalid")
			s.ask("PUT", mailer, `{"names":[`+inJSON+`]}`).refused(400, "invalid")
			for _, query := range []string{"names=" + url.QueryEscape("["+inJSON+"]"), "prefix=" + url.QueryEscape(name)} {
				if a := s.ask("GET", "/v1/records?"+query, ""); a.StatusCode == http.StatusOK && a.body != "" {
					t.Errorf("%s gives %s", query, a.body)
				}
			}
		}
		for _, path := range []string{"streams", "streams?prefix=_", "streams?sort=size", "lines", "store"} {
			if body := s.ask("GET", "/v1/"+path, "").gives(200).body; strings.Contains(body, "_aof.") {
				t.Errorf("%s names a state stream: %s", path, body)
			}
		}
		equal(t, s.ask("GET", "/v1/records", "").gives(200).texts(), []string{"one", "two", "three"})
		equal(t, s.ask("GET", "/v1/records?prefix=_aof.", "").gives(200).body, "")
		s.ask("PUT", mailer, `{"names":["_aof.*","*"]}`).gives(204)
		equal(t, len(s.ask("POST", mailerFetch, "").fetched().Records), 3)
	})
}

// Only an admin may read the stream in which a server keeps the cursors of its senders.
func TestTheStateOfSendersDoesNotBlockAConsumerOfAllStreams(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		kit.Append(t, kit.Create(t, s.store, "_aof.sent"), []byte("{}"))
		reader := s.granting("consume:mailer", "read:*")
		reader.ask("PUT", mailer, "{}").gives(204)
		equal(t, len(reader.ask("POST", mailerFetch, "").fetched().Records), 1)
	})
}

func TestAWaitingFetchEnds(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, _ *aoftest.Disk) {
		waiting := func(session string) <-chan answer {
			answered := bucketSite{site: s}.later("POST", mailer+"/fetch?wait=30s&session="+session, "")
			equal(t, len(answered), 0)
			return answered
		}
		s.ask("POST", mailer+"/reset", `{"end":true}`).gives(204)
		equal(t, len((<-waiting("a")).fetched().Records), 0)
		active := waiting("a")
		s.ask("POST", records, "two").gives(201)
		s.ask("POST", commits, "{"+progressOver((<-active).fetched())+"}").gives(201)

		active, standby := waiting("a"), waiting("b")
		s.h.Drain()
		synctest.Wait()
		equal(t, len(active)+len(standby), 2)
		(<-active).refused(503, "closing")
		(<-standby).refused(503, "closing")
	})
}

// stalledAdvice returns the advice of the health check consumer-stalled, or "" if that finds no problem.
func (s *site) stalledAdvice() string {
	now, _ := s.now()
	if i := slices.IndexFunc(now.Findings, func(f wire.Finding) bool { return f.Kind == "consumer-stalled" }); i >= 0 {
		return now.Findings[i].Do
	}
	return ""
}

func TestAConsumerWithoutProgressIsReportedAcrossARestart(t *testing.T) {
	withMailer(t, func(t *testing.T, s *site, disk *aoftest.Disk) {
		advises := func(want string) {
			t.Helper()
			if got := s.stalledAdvice(); !strings.Contains(got, want) || (got == "") != (want == "") {
				t.Errorf("the advice is %q, want %q", got, want)
			}
		}
		pass(4 * time.Minute)
		advises("")
		s.h.Drain()
		kit.Expect(t, "close", s.store.Close(), nil)
		s = servePiped(t, disk.Open(nil), aofhttp.Options{})
		pass(time.Minute)
		advises("aof consumer rm mailer")
		batch := s.ask("POST", mailerFetch, "").fetched()
		advises("handler keeps failing")
		s.ask("POST", commits, "{"+progressOver(batch)+"}").gives(201)
		pass(time.Hour)
		s.ask("POST", records, "two").gives(201)
		advises("") // the consumer was idle, and the new record has not waited

		s.ask("POST", "/v1/streams/s/trim", `{"before":3}`).gives(200)
		advises("aof consumer reset mailer --continue")
		equal(t, s.ask("POST", mailerFetch, "").refused(410, "trimmed").Stream, "s")
		kit.Expect(t, "reset", s.store.ResetConsumer(t.Context(), "mailer", aof.Start{}), nil)
		advises("")
	})
}
