package aofhttp_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/wire"
)

// A store is all right while no machine can send to it, as after a restore without the tokens. So its server says so.
func TestClientsThatAreKeptOutAreTold(t *testing.T) {
	var log bytes.Buffer
	tokens := aofhttp.NewTokens([]aofhttp.Token{token(t, "all", time.Time{}, "all")})
	s := serve(t, aofhttp.Options{Allow: tokens.Allow, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	sends := func(who string) answer {
		return s.ask("POST", "/v1/streams/logs/records?create=true", "a", "Authorization", "Bearer secret of "+who)
	}
	findings := func() []wire.Finding {
		return decode[wire.Now](t, s.ask("GET", "/v1/store", "", "Authorization", "Bearer secret of all").gives(200).body).Findings
	}
	for range 5 { // without a token, as a browser at first; and with one that was mistyped
		s.ask("GET", "/v1/streams", "").refused(401, "token")
	}
	sends("nobody").refused(401, "token")
	if found := findings(); len(found) > 0 {
		t.Errorf("after a slip there is %+v", found)
	}
	for range 5 {
		sends("web1").refused(401, "token")
		sends("web2").refused(401, "token")
	}
	if found := findings(); len(found) != 1 || found[0].Kind != "refused" || !found[0].Urgent || !strings.Contains(found[0].What+found[0].Why, "2 tokens") || !strings.Contains(found[0].Why, "does not know this token") {
		t.Errorf("while two machines are refused there is %+v", found)
	}
	if said := strings.Count(log.String(), "repeatedly refused"); said != 1 {
		t.Errorf("it is said %d times: %s", said, log.String())
	}
	if strings.Contains(log.String(), "secret of") {
		t.Errorf("a secret is in the log: %s", log.String())
	}
	*tokens = *aofhttp.NewTokens([]aofhttp.Token{token(t, "all", time.Time{}, "all"), token(t, "web1", time.Time{}, "all"), token(t, "web2", time.Time{}, "all")})
	sends("web1").gives(201)
	sends("web2").gives(201)
	if found := findings(); len(found) > 0 {
		t.Errorf("when they get in again there is %+v", found)
	}
}

// A client that lacks a right gets other requests through. These do not end the finding.
func TestClientsThatLackARightAreTold(t *testing.T) {
	for name, row := range map[string]struct{ method, path, grant string }{
		"append":              {"POST", "/v1/streams/old/records", "read:old"},
		"create":              {"PUT", "/v1/streams/new", "read:old"},
		"create by an append": {"POST", "/v1/streams/new/records?create=true", "append:new"},
	} {
		t.Run(name, func(t *testing.T) {
			const all, web = "Bearer secret of all", "Bearer secret of web"
			allow := func(grants ...string) *aofhttp.Tokens {
				return aofhttp.NewTokens([]aofhttp.Token{token(t, "all", time.Time{}, "all"), token(t, "web", time.Time{}, grants...)})
			}
			tokens := allow(row.grant, "read:old", "create:own", "append:own")
			s := serve(t, aofhttp.Options{Allow: tokens.Allow})
			findings := func() []wire.Finding {
				return decode[wire.Now](t, s.ask("GET", "/v1/store", "", "Authorization", all).gives(200).body).Findings
			}
			s.ask("PUT", "/v1/streams/old", "", "Authorization", all).gives(201)
			body := map[string]string{"POST": "a"}[row.method]
			for range 3 {
				s.ask(row.method, row.path, body, "Authorization", web).refused(403, "forbidden")
				s.ask("PUT", "/v1/streams/old", "", "Authorization", web).gives(200)
				s.ask("POST", "/v1/streams/own/records?create=true", "a", "Authorization", web).gives(201)
			}
			if found := findings(); len(found) != 1 || found[0].Kind != "refused" || !strings.Contains(found[0].What, `"web" may not write to "`+strings.Split(row.path, "/")[3]) {
				t.Errorf("while it is refused there is %+v", found)
			}
			*tokens = *allow("all")
			s.ask(row.method, row.path, body, "Authorization", web).gives(201)
			if found := findings(); len(found) > 0 {
				t.Errorf("with the right there is %+v", found)
			}
		})
	}
}
