package aofhttp_test

import (
	"strings"
	"testing"

	"github.com/aof2/aof/aofhttp"
)

// Shippers of other projects cannot say the times of their records, which stand in these.
func TestRecordsGetTheTimesThatTheyName(t *testing.T) {
	s := serve(t, aofhttp.Options{})
	const lines = "2020-01-02T03:04:05Z text\n" + `{"time":"2020-01-02T03:04:05Z"}` + "\nno time\n"
	s.ask("POST", "/v1/streams/n/records?create=true&split=lines", lines).gives(201)
	s.ask("POST", "/v1/streams/n/records?split=lines&event_time=true", lines).gives(201)
	got := ""
	for line := range strings.Lines(s.ask("GET", "/v1/streams/n/records", "").gives(200).body) {
		got += map[bool]string{true: "+", false: "-"}[strings.Contains(line, `"event_time":"2020-01-02T03:04:05Z"`)]
	}
	equal(t, got, "---++-")
}
