package aofhttp_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/aof2/aof/aofhttp"
)

// These are the requests of Vector's http sink and Fluent Bit's http output, with the address and the token that
// docs/logs/collecting.md gives. Both drop a batch after a 4xx response, so the very first request has to succeed.
func TestLogShippersSendOneRecordForEachEvent(t *testing.T) {
	text := page(t, "logs/collecting.md")
	found := func(pattern string) string {
		t.Helper()
		m := regexp.MustCompile(pattern).FindStringSubmatch(text)
		if m == nil {
			t.Fatalf("docs/logs/collecting.md has no %s", pattern)
		}
		return m[1]
	}
	found(`(?m)^    Retry_Limit +(no_limits)$`) // or Fluent Bit drops a batch after one retry
	var grants []string
	for _, m := range regexp.MustCompile(`--allow (\S+)`).FindAllStringSubmatch(found(`(?m)^aof token create shipper(.*)$`), -1) {
		grants = append(grants, m[1])
	}
	tokens := aofhttp.NewTokens([]aofhttp.Token{token(t, "shipper", time.Time{}, grants...), token(t, "reader", time.Time{}, "read:logs", "delete:logs")})
	s := serve(t, aofhttp.Options{Allow: tokens.Allow})
	reader := []string{"Authorization", "Bearer secret of reader"}
	for _, row := range []struct {
		path, agent, body string
		want              []string
	}{
		{
			found(`(?m)^uri = "http://127.0.0.1:4637(/.*)"$`), "Vector/0.44.0 (x86_64-unknown-linux-gnu)",
			`[{"message":"a","timestamp":"2026-01-02T15:04:05Z"},{"message":"b"}]`,
			[]string{`{"message":"a","timestamp":"2026-01-02T15:04:05Z"}`, `{"message":"b"}`},
		},
		{
			found(`(?m)^    URI +(/.*)$`), "Fluent-Bit",
			`[{"date":1767366245.123456,"log":"c"},{"date":1767366246.5,"log":"d"}]`,
			[]string{`{"date":1767366245.123456,"log":"c"}`, `{"date":1767366246.5,"log":"d"}`},
		},
	} {
		header := []string{"Content-Type", "application/json", "User-Agent", row.agent, "Authorization", "Bearer secret of shipper"}
		s.ask("POST", row.path, row.body, header...).gives(201)
		s.ask("POST", row.path, packers["gzip"](t, row.body), append(header, "Content-Encoding", "gzip")...).gives(201)
		equal(t, s.ask("GET", "/v1/streams/logs/records", "", reader...).gives(200).texts(), append(row.want, row.want...))
		s.ask("DELETE", "/v1/streams/logs", "", reader...).gives(204)
	}
}
