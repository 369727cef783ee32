package logfile

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// importTime is the present of these tests. Its zone is not UTC, so that an ignored zone shows.
var importTime = time.Date(2026, 12, 22, 12, 0, 0, 0, time.FixedZone("", 3600))

func inUTC(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format("2006-01-02 15:04:05.999999999")
}

func TestCommonLogFormatsGiveTheirTime(t *testing.T) {
	t.Parallel()
	const local, fine, utc = "2024-07-02 09:00:00", "2024-07-02 09:00:00.123", "2024-07-02 10:00:00"
	for _, row := range [][2]string{
		{local, "Jul  2 10:00:00 web1 cron[7]: job started"},
		{local, "<34>Jul 02 10:00:00 web1 su: failed"},
		{local, "Jul  2 10:00:00 pm-db1 cron[7]: a host is no half of the day"},
		{local, "Jul  2 10:00:00 WEST-WEB cron[7]: nor a zone"},
		{local, "Jul  2 10:00:00 2001:db8::1 cron[7]: nor a year"},
		{utc, "Jul  2 10:00:00 UTC: %SYS-5-CONFIG_I"},
		{"2021-07-02 09:00:00", "Jul  2 10:00:00 2021 web1 x"},
		{"2021-07-02 14:00:00", "Fri Jul  2 10:00:00 EDT 2021 x"},
		{"2021-07-02 21:00:00", "Jul 02, 2021 10:00:00 PM org.apache.Main start"},
		{"2024-07-02 17:00:00.000003", "<165>1 2024-07-02T10:00:00.000003-07:00 192.0.2.1 proc 87 - - x"},
		{"", "<165>1 - 192.0.2.1 proc 87 - - x"},
		{utc + ".000001", `{"__CURSOR":"s=1","MESSAGE":[1,2],"__REALTIME_TIMESTAMP":"1719914400000001"}`},
		{"1970-01-01 00:25:00", `{ "__REALTIME_TIMESTAMP" : "1500000000" }`},
		{"", `{"__REALTIME_TIMESTAMP":"9223372036854775807"}`},
		{fine, "[Tue Jul 02 10:00:00.123000 2024] [core:error] [pid 7] no such file"},
		{"2005-12-04 03:47:44", "[Sun Dec 04 04:47:44 2005] [notice] x"},
		{utc, `::1 - bob [02/Jul/2024:13:30:00 +0330] "GET / HTTP/1.1" 200 5`},
		{fine, "10.0.1.2:33317 [02/Jul/2024:10:00:00.123] in static/srv1 10/0/30/69/109 200"},
		{fine, "7:M 02 Jul 2024 10:00:00.123 * Background saving started"},
		{fine, "[7] 02 Jul 10:00:00.123 # Server started"},
		{fine, "E0702 10:00:00.123000    2021 sync.go:12] a thread is no year"},
		{"2021-07-02 09:00:00.123", "I20210702 10:00:00.123000 7 main.cc:12] x"},
		{utc, `{"t":{"$date":"2024-07-02T12:00:00.000+02:00"},"s":"E","msg":"no primary"}`},
		{utc, "2024-07-02T12:00:00.000+0200 I NETWORK [conn1] x"},
		{fine, `I, [2024-07-02T10:00:00.123000 #7]  INFO -- : Started GET "/"`},
		{fine, "E, [2024-07-02T10:00:00.123000#7] ERROR -- : x"},
		{utc, `[a1b2] Started GET "/a?b[]=1" for ::1 at 2024-07-02 03:00:00 -0700`},
		{utc, "web-1  | 2024-07-02T10:00:00.000000000Z x"},
		{fine, "\x1b[2K\x1b[36mcache_1  |\x1b[0m 7:M 02 Jul 2024 10:00:00.123 * x"},
		{utc, `caddy  | {"level":"info","ts":1719914400}`},
		{utc, "\x1b[2m2024-07-02\x1b[0m \x1b[1;33m12:00:00\x1b[0m \x1b[2m+02:00\x1b(B\x1b[m x"},
		{local, "\ufeff\"2024-07-02 10:00:00\",\"till 7\",\"-1200\"\r"},
		{"", "web-1  | listening"},
		{"", "Jul 32 10:00:00 web1 x"},
		{"", "2024-07-02 24:00:00 x"},
		{"", "2024-07-02 10:60:00 x"},
		{"", "2024-07-02 10:00:001 x"},
	} {
		if got := inUTC((&Times{Year: 2024}).Of([]byte(row[1]), importTime)); got != row[0] {
			t.Errorf("%q: got %q, want %q", row[1], got, row[0])
		}
	}
}

func TestATimestampIsUsedWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	for want, endings := range map[string][]string{
		"08:00:00": {
			" GMT+0200", " UTC+2", " UTC +02:00", " +02 INFO", "+02", " +2:00", " Europe/Berlin", " (CEST)", " [UTC+2]",
			"+02:00[Europe/Berlin]", " +0200 CEST", " CEST +0200", ":000 +0200", "  +0200", "\u00a0CEST", " AM +02:00",
			"+02:00-INFO", " Etc/GMT-2",
		},
		"02:00:00": {" SGT INFO", " CST +0800"},
		"04:15:00": {" +0545", "+05:45"},
		"15:00:00": {" \u22120500", " EST", " -05 [7] LOG:"},
		"10:00:00": {"z", " utc", "Z -0500", " +0000", " -00:00", " UTC -0.5", " UTC +15551234567", " UTC +5.2"},
		"21:00:00": {"\u202fPM", " p.m.", "pm", " P.M. x", " p.\u00a0m."},
		"20:00:00": {" PM CEST", " p.m. GMT+2"},
		"09:00:00": {"", " a.m.", " POST /", " START", " [WEB] x", "-INFO-x", "INFO", " -12.4 C", "\t-1200", " amber"},
		"": {
			" BRT x", " NPT", " MESZ", " ET", " PST", " XYZ [7] LOG:", " Europe/Nowhere", " Pacific Standard Time",
			" (Central European Summer Time)", "FOO", " +2", " -12 x", " +530", "+25:00", " +02:60", "+020", "+02:0",
			" UTC+5.5", " +02:00:30", " CET-1", " +020000", " GMT+99", " UTC -1000 points", " [CAT] x", "\tPM", "\tUTC\tx",
			"\t+0200", " cest", ", UTC", " 下午", " +05.30", " UTC +5.5", " GMT -3.30",
		},
	} {
		for _, ending := range endings {
			var times Times
			got := strings.TrimPrefix(inUTC(times.Of([]byte("2024-07-02 10:00:00"+ending), importTime)), "2024-07-02 ")
			if got != want || (times.Unusable != nil) != (want == "") {
				t.Errorf("%q: got %q (%v), want %q", ending, got, times.Unusable, want)
			}
		}
	}
	if got := new(Times).Of([]byte(`{"time":"2024-07-02 10:00:00 Ortszeit"}`), importTime); !got.IsZero() {
		t.Errorf("part of a field gave %s", got)
	}
}

func TestASyslogHostIsNoPartOfTheTimestamp(t *testing.T) {
	t.Parallel()
	for _, rest := range []string{"pm cron: x", "utc-01 sshd[1]: x", "CAT sshd[1]: x", "2001 sshd[1]: x", "z su: x"} {
		times := Times{Year: 2024}
		if got := inUTC(times.Of([]byte("Jul  2 10:00:00 "+rest), importTime)); got != "2024-07-02 09:00:00" {
			t.Errorf("%q: got %q (%v)", rest, got, times.Unusable)
		}
	}
	for _, line := range []string{"Tue Jul  2 10:00:00 2024, x", "level=info ts=2024-07-02T09:00:00Z msg=x"} {
		if got := inUTC(new(Times).Of([]byte(line), importTime)); got != "2024-07-02 09:00:00" {
			t.Errorf("%q: got %q", line, got)
		}
	}
}

func TestATimestampWithoutAYearNeedsOne(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"Dec 22 10:00:00 web1 x", "I1222 10:00:00.000000 7 a.go:1] x", "7:M 22 Dec 10:00:00.000 * x",
		`{"time":"Dec 22 10:00:00"}`, "web-1 | Dec 22 10:00:00 web1 x",
	} {
		var times Times
		if got := times.Of([]byte(line), importTime); !got.IsZero() || !errors.Is(times.Unusable, ErrNoYear) {
			t.Errorf("%q: got %s, %v", line, got, times.Unusable)
		}
		if got, _ := Time([]byte(line), importTime); inUTC(got) != "2026-12-22 09:00:00" {
			t.Errorf("%q in a live log: got %s", line, got)
		}
	}
	const haproxy = "Feb  6 12:14:14 lb haproxy[14389]: 10.0.1.2:33317 [06/Feb/2009:12:14:14.655] in static/srv1"
	if got := inUTC(new(Times).Of([]byte(haproxy), importTime)); got != "2009-02-06 11:14:14.655" {
		t.Errorf("HAProxy's own year gave %q", got)
	}
}

func TestTheYearFollowsTheLog(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		year       int
		days, want string
	}{
		{2023, "Dec 31,Jan 1,Dec 31,Jan 1,Feb 29,Mar 1", "2023 2024 2023 2024 2024 2024"},
		{2023, "Feb 28,Feb 29,Mar 1", "2023 none 2023"},
		{2023, "Jan 2,Jul 2,Dec 31,Jun 1,Nov 1,Feb 1", "2023 2023 2023 2024 2024 2025"},
		{2025, "Jan 10,Dec 29,Jan 4,Dec 22", "2025 2024 2025 2024"}, // rotated files, the newest first
		{2024, "Jul 2,Mar 1", "2024 2024"},
		{2026, "Dec 21,Dec 31,Jan 1", "2026 none none"}, // the future
	} {
		times := Times{Year: row.year}
		var got []string
		for day := range strings.SplitSeq(row.days, ",") {
			at := times.Of([]byte(day+" 12:00:00 web1 x"), importTime)
			got = append(got, strings.Replace(at.Format("2006"), "0001", "none", 1))
		}
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s from %d: got %v, want %s", row.days, row.year, got, row.want)
		}
	}
}

// Rotation tells a copy from new text by its timestamps, also by those that give no time.
func TestWhichLinesMakeATextUnique(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]bool{
		"Jul  2 10:00:00 web1 x\n": true, "2024-07-02 10:00:00 PST x\n": true, "0000-00-00 00:00:00 banner\n": false,
	} {
		if got := timed([]byte(line)) != nil; got != want {
			t.Errorf("%q: got %v", line, got)
		}
	}
}

// Random logs run for years, in zones with odd offsets and daylight saving time. Each line gives the time at which it
// was written. Only a line without a zone may give none, and only if the clocks showed its time twice.
func TestRandomLogsGiveTheTimesThatTheyWereWrittenAt(t *testing.T) {
	t.Parallel()
	layouts := []string{
		"Jan _2 15:04:05 host x", "I0102 15:04:05.000000 x", "[Mon Jan 02 15:04:05.000000 2006] x", time.RFC3339Nano,
		"02 Jan 2006 15:04:05.000 * x", "host - - [02/Jan/2006:15:04:05 -0700] x", "I, [2006-01-02T15:04:05.000 #] x",
		`{"t":{"$date":"2006-01-02T15:04:05.000-07:00"}}`, "2006/01/02 3:04:05 PM x", "2006-01-02 15:04:05 GMT-0700 x",
	}
	names := []string{"UTC", "Europe/Berlin", "America/St_Johns", "Asia/Kathmandu", "Australia/Lord_Howe"}
	for seed := range uint64(100) {
		random := rand.New(rand.NewPCG(seed, 0))
		zone, err := time.LoadLocation(names[random.IntN(len(names))])
		if err != nil {
			t.Fatal(err)
		}
		layout := layouts[seed%uint64(len(layouts))]
		prefix := []string{"", "db-1  | ", "\x1b[32m"}[random.IntN(3)]
		if strings.HasPrefix(layout, "02 Jan") {
			prefix += "7:S "
		}
		at := time.Unix(1e9+random.Int64N(4e8), 0).In(zone)
		times := Times{Year: at.Year()}
		for range 60 {
			line := prefix + at.Format(layout)
			got := times.Of([]byte(line), importTime.In(zone))
			_, before := at.Add(-time.Hour).Zone()
			_, after := at.Add(time.Hour).Zone()
			repeated := before > after && !strings.Contains(layout, "07")
			if !got.Equal(at) && !(repeated && got.IsZero()) {
				t.Fatalf("seed %d: %q gave %s, want %s", seed, line, got, at)
			}
			at = at.Add(time.Duration(random.Int64N(62*86400)-2*86400) * time.Second)
		}
	}
}

// Any line gives no time or a plausible one, and neither colours nor a container's name change it.
func FuzzTimestamps(f *testing.F) {
	for _, line := range []string{
		"2024-07-02 10:00:00.5 p.m. GMT+2", "Jul  2 10:00:00 CET 2024", "E0702 10:00:00.1 7", "[02/Jul/2024:10:00:00 -07]",
		`{"t":{"$date":"2024-07-02T10:00:00Z"},"ts":1e9}`, `{"__REALTIME_TIMESTAMP":"1"}`, "7:M 02 Jul 10:00:00 US/Eastern",
	} {
		f.Add(line, 2024)
	}
	f.Fuzz(func(t *testing.T, line string, year int) {
		read := func(line string) time.Time { return (&Times{Year: year % 10000}).Of([]byte(line), importTime) }
		got := read(line)
		if !got.IsZero() && (got.Year() < 999 || got.After(importTime.AddDate(1, 0, 0))) {
			t.Errorf("%q gave %s", line, got)
		}
		if strings.ContainsAny(line, "|\x1b") || line != strings.TrimLeft(line, "\t\r\ufeff ") {
			return
		}
		if wrapped := read(fmt.Sprintf("\x1b[36mweb-1 | \x1b[0m%s", line)); !wrapped.Equal(got) {
			t.Errorf("%q gave %s, but %s from docker compose", line, got, wrapped)
		}
	})
}
