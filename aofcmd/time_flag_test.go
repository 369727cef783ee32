package aofcmd

import (
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/internal/human"
)

func TestAMomentIsATimeADateOrHowLongAgo(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 11, 23, 14, 30, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"2026-11-23T14:30:00Z":                time.Date(2026, 11, 23, 14, 30, 0, 0, time.UTC),
		"2026-11-23T14:30:00.123456789Z":      time.Date(2026, 11, 23, 14, 30, 0, 123456789, time.UTC),
		"2026-11-23T14:30:00.5+01:00":         time.Date(2026, 11, 23, 13, 30, 0, 500_000_000, time.UTC),
		"0000-01-01T00:00:00Z":                time.Date(0, 1, 1, 0, 0, 0, 0, time.UTC),
		"0001-01-01T00:00:00Z":                {},
		"9999-12-31T23:59:59.999999999-23:59": time.Date(10000, 1, 1, 23, 58, 59, 999999999, time.UTC),
		"2026-11-23":                          time.Date(2026, 11, 23, 0, 0, 0, 0, time.Local),
		"2024-02-29":                          time.Date(2024, 2, 29, 0, 0, 0, 0, time.Local),
		"90m":                                 now.Add(-90 * time.Minute),
		"36h":                                 now.Add(-36 * time.Hour),
		"7d":                                  now.Add(-7 * 24 * time.Hour),
		"1d12h30m":                            now.Add(-36*time.Hour - 30*time.Minute),
		"1.5h":                                now.Add(-90 * time.Minute),
		"0s":                                  now,
		"0d":                                  now,
		"106751d":                             now.Add(-106751 * 24 * time.Hour),
	} {
		var m moment
		if err := m.Set(text); err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if _, err := m.settle(now); err != nil || !m.at.Equal(want) || !m.set || m.String() != text {
			t.Errorf("%q is %v, want %v", text, m.at, want)
		}
	}
}

// At half past two, "from 14:00 to 15:00" is about today, although it is not 15:00 yet.
func TestATimeOfDayIsBehindTheOneBeforeIt(t *testing.T) {
	t.Parallel()
	at := func(hour, minute int) time.Time { return time.Date(2026, 11, 23, hour, minute, 0, 0, time.UTC) }
	for text, want := range map[string]time.Time{"15:00": at(15, 0), "14:20": at(14, 20), "13:00": at(37, 0), "yesterday 15:00": at(-9, 0)} {
		m := moment{after: at(14, 0)}
		if err := m.Set(text); err != nil {
			t.Fatal(err)
		}
		if how, err := m.settle(at(14, 30)); err != nil || how != "" || !m.at.Equal(want) {
			t.Errorf("%s is %v, %q, %v, want %v", text, m.at, how, err, want)
		}
	}
}

func TestWhatIsNoMomentIsRefusedWithExamples(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"", " ", "NaN", "nan", "Inf", "-inf", "soon", "tomorrow", "0", "5", "1700000000", "1.5", "d", "-7d", "+7d", "7d-1h", "7d1",
		"1h7d", "1e3h", "NaNh", "-1h", "5 ms", "106752d", "106751d24h", "99999999999999999999d", "9999999999h", "0x7d", "7_0d",
		"2026-11-23T24:00:00Z", "24:00", "10:60", "10", "10:00 o'clock", "10:00 Local", "10:00 UTC now", "yesterday today",
		"2026-11-23T14:30:00+1:00", "2026-11-23T14:30:00+25:00", "2026-11-31", "2026-02-29", "2026-13-01", "20261123", "10000-01-01", "-0001-01-01",
		"23.11.2026", "2026-11", "2026-11-23Z", "\x00",
	} {
		m := moment{text: "before"}
		err := m.Set(text)
		if err == nil || m.text != "before" || m.set {
			t.Errorf("%q is taken as %v", text, m)
			continue
		}
		for _, example := range []string{"2026-12-15 10:00", "10:00", "yesterday", "2026-12-15T10:00:00+01:00", "90m", "36h", "7d"} {
			var again moment
			if !strings.Contains(err.Error(), example) || again.Set(example) != nil {
				t.Errorf("%q: %v has no example %s that is right", text, err, example)
			}
		}
	}
}

func FuzzAMomentIsReadOrRefused(f *testing.F) {
	f.Add("7d")
	f.Add("2026-11-23T14:30:00Z")
	f.Add("1d12h")
	f.Fuzz(func(t *testing.T, text string) {
		var m moment
		now := time.Now()
		if m.Set(text) != nil {
			return
		}
		_, ago := human.ParseAge(text)
		if _, err := m.settle(now); err != nil || ago && m.at.After(now) {
			t.Errorf("%q is %v, %v", text, m.at, err)
		}
	})
}
