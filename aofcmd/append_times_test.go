package aofcmd

import (
	"strings"
	"testing"
	"time"
)

func TestAnImportReportsRecordsWithoutAnEventTime(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	const timed = "2024-07-02T10:00:00Z a\n"
	for _, row := range []struct{ log, count, note string }{
		{timed, "", ""},
		{timed + "\tat main\n", "web: 1 record got no event time\n", ""},
		{"a\nb\n", "web: 2 records got no event time\n", "2 of 2 records got no event time, because no line"},
		{timed + "Jul  2 10:00:00 web1 a\n", "web: 1 record got no event time\n", "has no year, which --year supplies"},
		{timed + "2024-07-02 10:00:00 PST a\n", "web: 1 record got no event time\n", "ambiguous time zone"},
	} {
		r := c.pipe(row.log, "append", "web", "--event-time")
		_, count, _ := strings.Cut(r.stdout, "\n")
		if r.code != exitDone || count != row.count || !strings.Contains(r.stderr, row.note) ||
			row.note == "" && r.stderr != "" {
			t.Errorf("%q: %+v", row.log, r)
		}
	}
	got := c.okPipe("skipped\n"+timed+"a\nb\n", "append", "web", "--event-time", "--json", "--skip", "1")
	if !strings.Contains(got, `"without_event_time":2`) {
		t.Errorf("got %s", got)
	}
	if got := c.okPipe("a\n", "append", "web", "--json"); strings.Contains(got, "event_time") {
		t.Errorf("without --event-time: %s", got)
	}
}

func TestTheYearOfAnImportContinuesAcrossFilesAndSkippedLines(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	older, newer := c.file("syslog.1", "Dec 31 23:59:59 web1 a\n"), c.file("syslog", "Feb 29 10:00:00 web1 b\n")
	report := c.ok("append", "web", older, newer, "--event-time", "--year", "2023", "--skip", "1")
	if !strings.Contains(report, "ran from 2023 into 2024") {
		t.Errorf("got %s", report)
	}
	if got := c.ok("cat", "web", "--format", "json"); !strings.Contains(got, `"event_time":"2024-02-29T10:00:00Z"`) {
		t.Errorf("got %s", got)
	}
	c.fails(exitUsage, []string{"--year needs --event-time"}, "append", "web", older, "--year", "2023")
	c.fails(exitUsage, []string{"four digits"}, "append", "web", older, "--event-time", "--year", "23")
	c.fails(exitUsage, []string{"cannot be used with --follow"}, "append", "web", older, "--follow", "--year", "2023")
}

func TestAFollowedLogReportsTimestampsThatItCannotUse(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	s := c.ofLog(c.file("web.log", "2024-07-02 10:00:00 PST a\n2024-07-02 10:00:01 PST b\n"))
	c.sends(s)
	if got := s.said.String(); strings.Count(got, "get no event time") != 1 {
		t.Errorf("got %q", got)
	}
}

func TestSinceTakesTheSpansOfTheWebUI(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 20, 23, 0, 0, 0, time.UTC) // a Sunday
	for text, want := range map[string]string{
		"yesterday 18:00 to 22:00":  "19 18:00 19 22:00",
		"yesterday 18:00-22:00":     "19 18:00 19 22:00",
		"yesterday 22:00 – 2:00":    "19 22:00 20 02:00",
		"8pm-10pm":                  "20 20:00 20 22:00",
		"from 9:00 until 11:00":     "20 09:00 20 11:00",
		"dec 17 to dec 18":          "17 00:00 19 00:00",
		"fri before 10pm":           "18 00:00 18 22:00",
		"last night before 10":      "19 18:00 19 22:00",
		"last night before 6:00":    "19 18:00 20 06:00",
		"last night after 1am":      "20 01:00 open",
		"since 2h":                  "20 21:00 open",
		"before friday":             "open 18 00:00",
		"2026-12-15 10:00:00-05:00": "15 15:00 open",
	} {
		var before moment
		since := moment{ends: &before}
		if err := since.Set(text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
		var got []string
		for _, m := range []*moment{&since, &before} {
			m.after = since.at
			if _, err := m.settle(now); err != nil || !m.set {
				got = append(got, "open")
			} else {
				got = append(got, m.at.UTC().Format("2 15:04"))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q is %v, want %s", text, got, want)
		}
	}
}

func TestCatSelectsASpan(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	const within = "2024-07-02 18:00:00 b\n"
	c.okPipe("2024-07-02 17:59:59 a\n"+within+"2024-07-02 22:00:00 c\n", "append", "web", "--event-time")
	c.shows(within, "cat", "web", "--event-time", "--since", "2 Jul 2024 6pm to 22:00")
	c.fails(exitUsage, []string{"must be a time"}, "cat", "web", "--since", "9:00 to 10:00 to 11:00")
	c.fails(exitUsage, []string{"must be a time"}, "cat", "web", "--until", "9:00 to 10:00")
}
