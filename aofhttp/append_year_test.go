package aofhttp_test

import (
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
)

func TestAnAppendTakesAYearAndCountsRecordsWithoutATime(t *testing.T) {
	t.Parallel()
	s := serve(t, aofhttp.Options{})
	const path = "/v1/streams/n/records?create=true&split=lines"
	const lines = "Dec 31 12:00:00 UTC x\nno time\nJan  1 12:00:00 UTC x\n"
	for query, want := range map[string]string{
		"&event_time=true": `"without_event_time":3,`, "&event_time=true&year=1998": `"without_event_time":1,`,
	} {
		if body := s.ask("POST", path+query, lines).gives(201).body; !strings.Contains(body, want) {
			t.Errorf("%s: %s, want %s", query, body, want)
		}
	}
	equal(t, strings.Contains(s.ask("POST", path, lines).gives(201).body, "without_event_time"), false)
	stored := s.ask("GET", "/v1/streams/n/records", "").gives(200).body
	equal(t, strings.Count(stored, `"event_time":"1999-01-01T12:00:00Z"`), 1)
	for _, query := range []string{"&year=1998", "&event_time=true&year=98", "&event_time=true&year=19980"} {
		s.ask("POST", path+query, lines).refused(400, "invalid")
	}
}
