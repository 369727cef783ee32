package logfile

import (
	"testing"
	"time"
)

func TestTheTimeThatALineBeginsWith(t *testing.T) {
	here := time.FixedZone("", 3600)
	now := time.Date(2026, 12, 22, 12, 0, 0, 0, here)
	for line, want := range map[string]string{
		"2026-12-22T10:00:00Z started":                                             "2026-12-22T10:00:00Z",
		"2026-12-22T10:00:00.123456789+05:30 x":                                    "2026-12-22T04:30:00.123456789Z",
		"2026-12-22T10:00:00":                                                      "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00,123 INFO x":                                           "2026-12-22T09:00:00.123Z",
		"2026-12-22 10:00:00.5 UTC [12] LOG: x":                                    "2026-12-22T10:00:00.5Z",
		"[2026-12-22 10:00:00] x":                                                  "2026-12-22T09:00:00Z",
		"2026/12/22 10:00:00 [error] x":                                            "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00 +0200 x":                                              "2026-12-22T08:00:00Z",
		"2026-12-22 10:00:00.123 CET [55] LOG:  ready":                             "2026-12-22T09:00:00.123Z",
		"2026-07-22 10:00:00.123 CEST [55] LOG:  ready":                            "2026-07-22T08:00:00.123Z",
		"2026-12-22 10:00:00.123 PST [55] LOG:  ready":                             "",
		"2026-12-22 10:00:00.123 -03 [55] LOG:  ready":                             "2026-12-22T13:00:00.123Z",
		"2026-12-22 10:00:00+01 x":                                                 "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00.123 IST [55] LOG:  whose time that is":                "",
		"2026-12-22 10:00:00 SAST text":                                            "2026-12-22T08:00:00Z",
		"2026-12-22 10:00:00.5 ACST [7] LOG: x":                                    "2026-12-22T00:30:00.5Z",
		"2026-12-22 10:00:00 -12.4 C":                                              "2026-12-22T09:00:00Z",
		`{"time":1523456789,"ts":"2026-12-22T10:00:00Z"}`:                          "2026-12-22T10:00:00Z", // it took 1.5 s
		"2026-12-22 10:00:00 IST text":                                             "",
		"2026-12-22 10:00:00 PM closed":                                            "2026-12-22T21:00:00Z",
		"2026-12-22 12:00:00.5 am +0000 x":                                         "2026-12-22T00:00:00.5Z",
		"2026-12-22 13:00:00 PM x":                                                 "",
		`time=2026-12-22T10:00:00.000Z level=INFO msg="order 1"`:                   "2026-12-22T10:00:00Z",
		`ts="2026-12-22 10:00:00" x`:                                               "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00 ERROR [55] x":                                         "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00 GET /":                                                "2026-12-22T09:00:00Z",
		"2026-12-22 10:00:00 5 items":                                              "2026-12-22T09:00:00Z",
		"<34>1 2026-12-22T10:00:00.003Z host su - x":                               "2026-12-22T10:00:00.003Z",
		"Dec 22 10:00:00 host sshd[1]: x":                                          "2026-12-22T09:00:00Z",
		"Dec  1 10:00:00 host x":                                                   "2026-12-01T09:00:00Z",
		"Dec 31 10:00:00 host x":                                                   "", // which may be of the year before that
		"Feb 29 10:00:00 host x":                                                   "",
		`127.0.0.1 - bob [22/Dec/2026:10:00:00 +0000] "GET / HTTP/1.1" 200 5`:      "2026-12-22T10:00:00Z",
		`{"level":"info","time":"2026-12-22T10:00:00Z","ts":1}`:                    "2026-12-22T10:00:00Z",
		`{"a":{"time":"2020-01-01T00:00:00Z"},"@timestamp":"2026-12-22 10:00:00"}`: "2026-12-22T09:00:00Z",
		`{"ts":1782122400.25,"msg":"x"}`:                                           "2026-06-22T10:00:00.25Z",
		`{"timestamp":1782122400250}`:                                              "2026-06-22T10:00:00.25Z",
		`{"time":150000000,"timestamp":"2026-12-22T10:00:00Z"}`:                    "2026-12-22T10:00:00Z", // it took 150 ms
		`{"time":"soon","ts":1782122400}`:                                          "2026-06-22T10:00:00Z",
		`{"time":5000000000}`:                                                      "",
		`{"time":12}`:                                                              "",
		`{"time":"{"}`:                                                             "",
		`{"time":`:                                                                 "",
		"\tat com.example.Main(Main.java:10)":                                      "",
		"at 2026-12-22T10:00:00Z it began":                                         "",
		"2026-13-22T10:00:00Z":                                                     "",
		"2026-12-22 is a day":                                                      "",
		"9999-12-31T00:00:00Z x":                                                   "",
		"0000-01-01T00:00:00Z x":                                                   "",
		"10:00:00 x":                                                               "",
		"Mon 22 10:00:00":                                                          "",
		"":                                                                         "",
		"[31/Feb/2026:10:00:00 +0000] no day":                                      "",
		"1000000000000000000000000000000000000":                                    "",
	} {
		got := ""
		if at, ok := Time([]byte(line), now); ok {
			got = at.UTC().Format(time.RFC3339Nano)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// What an abbreviation means where the log is written counts first.
func TestAZoneOfThisPlace(t *testing.T) {
	there, err := time.LoadLocation("Asia/Kolkata")
	if err != nil {
		t.Skip(err)
	}
	at, ok := Time([]byte("2026-12-22 10:00:00.123 IST [55] LOG:  ready"), time.Date(2026, 12, 22, 12, 0, 0, 0, there))
	if got := at.UTC().Format(time.RFC3339); !ok || got != "2026-12-22T04:30:00Z" {
		t.Errorf("got %s, %v", got, ok)
	}
}

// A year has an hour that clocks show twice, and one that they never show.
func TestAnHourThatClocksRepeat(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Skip(err)
	}
	now := time.Date(2026, 11, 1, 0, 0, 0, 0, berlin)
	for line, want := range map[string]string{
		"2026-10-25 01:59:59 x":      "2026-10-24T23:59:59Z",
		"2026-10-25 02:15:00 x":      "",
		"2026-10-25 02:15:00 CEST x": "2026-10-25T00:15:00Z",
		"2026-10-25 02:15:00 CET x":  "2026-10-25T01:15:00Z",
		"2026-10-25 03:00:00 x":      "2026-10-25T02:00:00Z",
		"Oct 25 02:15:00 x":          "",
		"2026-03-29 02:15:00 x":      "",
		"2026-03-29 03:15:00 x":      "2026-03-29T01:15:00Z",
	} {
		got := ""
		if at, ok := Time([]byte(line), now); ok {
			got = at.UTC().Format(time.RFC3339)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

// The last days of a year are read in the first ones of the next.
func TestATimeWithoutAYear(t *testing.T) {
	at, ok := Time([]byte("Dec 31 23:00:00 host x"), time.Date(2027, 1, 2, 0, 0, 0, 0, time.UTC))
	if !ok || !at.Equal(time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)) {
		t.Errorf("got %s, %v", at, ok)
	}
}
