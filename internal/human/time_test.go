package human_test

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/aof2/aof/internal/human"
)

func berlin(t *testing.T) *time.Location {
	t.Helper()
	there, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return there
}

// Now is a quarter past nine in the morning, in Berlin.
func TestTimesAsPeopleTypeThem(t *testing.T) {
	here := berlin(t)
	now := time.Date(2026, 12, 21, 9, 15, 0, 0, here)
	for text, want := range map[string]string{
		"2026-12-15 10:00":                 "2026-12-15T10:00:00+01:00",
		"2026-12-15T10:00":                 "2026-12-15T10:00:00+01:00",
		"2026-07-15 10:00:59.25":           "2026-07-15T10:00:59.25+02:00",
		"2026-07-15 10:00:59,25":           "2026-07-15T10:00:59.25+02:00", // as many logs write it
		"2026-12-15 10:00Z":                "2026-12-15T10:00:00Z",
		"2026-12-15 10:00 UTC":             "2026-12-15T10:00:00Z",
		"2026-12-15 10:00 -0500":           "2026-12-15T10:00:00-05:00",
		"2026-12-15 10:00-05":              "2026-12-15T10:00:00-05:00",
		"2026-12-15 10:00 America/Chicago": "2026-12-15T10:00:00-06:00",
		"2026-12-15 America/Chicago":       "2026-12-15T00:00:00-06:00",
		"2026-12-15":                       "2026-12-15T00:00:00+01:00",
		"2026-12-15T10:00:00Z":             "2026-12-15T10:00:00Z",
		"now":                              "2026-12-21T09:15:00+01:00",
		"today":                            "2026-12-21T00:00:00+01:00",
		"today 17:00":                      "2026-12-21T17:00:00+01:00",
		"yesterday":                        "2026-12-20T00:00:00+01:00",
		"yesterday 17:00":                  "2026-12-20T17:00:00+01:00",
		"8:00":                             "2026-12-21T08:00:00+01:00",
		"08:00:30":                         "2026-12-21T08:00:30+01:00",
		"09:15":                            "2026-12-21T09:15:00+01:00",
		"8:00 UTC":                         "2026-12-21T08:00:00Z",
		"2:00 America/Chicago":             "2026-12-21T02:00:00-06:00",
		"Yesterday 9pm":                    "2026-12-20T21:00:00+01:00",
		"YESTERDAY 9:50 PM UTC":            "2026-12-20T21:50:00Z",
		"Today 12am":                       "2026-12-21T00:00:00+01:00",
		"8 am":                             "2026-12-21T08:00:00+01:00",
		"2 hours ago":                      "2026-12-21T07:15:00+01:00",
		"An hour ago":                      "2026-12-21T08:15:00+01:00",
		"1 day ago":                        "2026-12-20T09:15:00+01:00",
		"90m ago":                          "2026-12-21T07:45:00+01:00",
		"90m":                              "2026-12-21T07:45:00+01:00",
	} {
		typed, ok := human.ParseTime(text)
		if !ok {
			t.Errorf("%q is refused", text)
			continue
		}
		at, how := typed.At(now, here, human.First)
		if got := at.Format(time.RFC3339Nano); got != want || how != "" {
			t.Errorf("%q is %s, want %s; %s", text, got, want, how)
		}
	}
}

// A time of day that is still to come today was yesterday, and for an end that is to come it is the next one.
func TestATimeOfDayIsTheNearestOne(t *testing.T) {
	here := berlin(t)
	now := time.Date(2026, 12, 21, 9, 15, 0, 0, here)
	typed, ok := human.ParseTime("10:00")
	if !ok {
		t.Fatal("10:00 is refused")
	}
	at, how := typed.At(now, here, human.First)
	if want := time.Date(2026, 12, 20, 10, 0, 0, 0, here); !at.Equal(want) || !strings.Contains(how,
		"so using yesterday's, 2026-12-20T10:00:00+01:00") || !strings.Contains(how, "'today 10:00'") {
		t.Errorf("%v, %s", at, how)
	}
	if at, how = typed.At(now, here, human.Next); !at.Equal(time.Date(2026, 12, 21, 10, 0, 0, 0, here)) || how != "" {
		t.Errorf("the next one is %v, %s", at, how)
	}
	if at, how = typed.At(now.Add(time.Hour), here, human.Next); !at.Equal(time.Date(2026, 12, 22, 10, 0, 0, 0, here)) || how != "" {
		t.Errorf("the next one is %v, %s", at, how)
	}
}

// In spring the clocks skip an hour, and in autumn they show one twice. What begins has the first of two, and what ends the last.
func TestTheHourThatAClockChangeSkipsOrRepeats(t *testing.T) {
	here, now := berlin(t), time.Date(2026, 12, 21, 9, 15, 0, 0, time.UTC)
	for _, row := range []struct {
		text, zone  string
		first, last string
		how         string
	}{
		{"2026-03-29 01:59", "", "2026-03-29T01:59:00+01:00", "2026-03-29T01:59:00+01:00", ""},
		{"2026-03-29 02:30", "", "2026-03-29T03:00:00+02:00", "2026-03-29T03:00:00+02:00", "2026-03-29 02:30:00 was skipped"},
		{"2026-03-29 03:00", "", "2026-03-29T03:00:00+02:00", "2026-03-29T03:00:00+02:00", ""},
		{"2026-10-25 01:59", "", "2026-10-25T01:59:00+02:00", "2026-10-25T01:59:00+02:00", ""},
		{"2026-10-25 02:30", "", "2026-10-25T02:30:00+02:00", "2026-10-25T02:30:00+01:00", "2026-10-25 02:30:00 " +
			"occurred twice"},
		{"2026-10-25 03:00", "", "2026-10-25T03:00:00+01:00", "2026-10-25T03:00:00+01:00", ""},
		{"2026-10-25 02:30 +01:00", "", "2026-10-25T02:30:00+01:00", "2026-10-25T02:30:00+01:00", ""},
		{"2018-11-04", "America/Sao_Paulo", "2018-11-04T01:00:00-02:00", "2018-11-04T01:00:00-02:00", ""}, // a day without a midnight
		{"2026-11-01", "America/Havana", "2026-11-01T00:00:00-04:00", "2026-11-01T00:00:00-04:00", ""},    // a day with two
		{"2011-12-30", "Pacific/Apia", "2011-12-31T00:00:00+14:00", "2011-12-31T00:00:00+14:00", ""},      // a day that never was
	} {
		there := here
		if row.zone != "" {
			var err error
			if there, err = time.LoadLocation(row.zone); err != nil {
				t.Fatal(err)
			}
		}
		typed, ok := human.ParseTime(row.text)
		if !ok {
			t.Errorf("%q is refused", row.text)
			continue
		}
		for meant, want := range map[human.Meant]string{human.First: row.first, human.Last: row.last} {
			at, how := typed.At(now, there, meant)
			if got := at.Format(time.RFC3339); got != want || !strings.HasPrefix(how, row.how) || (how == "") != (row.how == "") {
				t.Errorf("%q, %d: %s, want %s; %s", row.text, meant, got, want, how)
			}
		}
	}
	// While the hour is shown for the first time, only that one can be meant.
	typed, _ := human.ParseTime("02:30")
	within := time.Date(2026, 10, 25, 0, 45, 0, 0, time.UTC)
	if at, how := typed.At(within, here, human.Last); !at.Equal(within.Add(-15*time.Minute)) || how != "" {
		t.Errorf("%v, %s", at, how)
	}
}

func TestOnlyClocksOfThisPlaceNeedItsTimeZone(t *testing.T) {
	for text, want := range map[string]bool{
		"10:00": true, "today": true, "2026-12-15": true, "2026-12-15 10:00": true,
		"10:00 UTC": false, "now": false, "7d": false, "2026-12-15T10:00:00Z": false, "0001-01-01T00:00:00Z": false,
	} {
		if typed, ok := human.ParseTime(text); !ok || typed.NeedsZone() != want {
			t.Errorf("%q: %v, %v", text, ok, !want)
		}
	}
}
