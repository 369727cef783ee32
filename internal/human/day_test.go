package human_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/aof2/aof/internal/human"
)

// The present is noon on a Sunday, as in the tests of the web UI.
var sundayNoon = time.Date(2026, 12, 20, 12, 0, 0, 0, time.UTC)

func TestTheSpellingsOfTheWebUIAreAccepted(t *testing.T) {
	t.Parallel()
	for want, texts := range map[string][]string{
		"2026-12-18 00:00": {"friday", "Fri", "last friday", "18 Dec", "18. december", "Dec 18", " Dec  18, 2026 "},
		"2026-12-18 21:50": {"Friday 21:50", "fri at 9:50 PM", "18 Dec, 21:50", "2026-12-18t21:50:00z"},
		"2026-12-20 00:00": {"sunday", "20 dec"},
		"2026-12-13 00:00": {"last sunday"},
		"2025-12-31 23:00": {"31 Dec 23:00", "December 31, 2025 at 11pm"},
		"2024-02-29 00:00": {"29 Feb"},
		"2026-01-02 09:00": {"2026-1-2 9:00", "2026-1-2T9:00", "2 Jan 2026 10:00 Europe/Berlin"},
		"2026-12-19 18:00": {"last night", "Yesterday at 6pm", "0.75d", "18 hours"},
		"2026-12-19 21:30": {"last night 9:30", "last night, at 21:30"},
		"2026-12-20 02:00": {"last night at 2am", "last night 2:00"},
		"2026-12-20 11:00": {"1 h", "1H", "60min", "60 mins ago", "last hour", "past 3600 seconds", "3600 s"},
		"2026-12-06 12:00": {"2w", "2 weeks ago", "last 14 days"},
	} {
		for _, text := range texts {
			typed, ok := human.ParseTime(text)
			if at, _ := typed.At(sundayNoon, time.UTC, human.First); !ok || at.UTC().Format("2006-01-02 15:04") != want {
				t.Errorf("%q is %s (%v), want %s", text, at, ok, want)
			}
		}
	}
	for _, text := range []string{"30 Feb", "29 Feb 2026", "3 mon", "last month", "last", "dec", "fr", "friday at"} {
		if _, ok := human.ParseTime(text); ok {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestAnExpiryLiesAhead(t *testing.T) {
	t.Parallel()
	typed, _ := human.ParseTime("2 Jan")
	if at, _ := typed.At(sundayNoon, time.UTC, human.Next); at.Format(time.DateOnly) != "2027-01-02" {
		t.Errorf("the next 2 Jan is %s", at)
	}
	for text, want := range map[string]bool{"2 weeks": true, "14d": true, "2 weeks ago": false, "last 14 days": false} {
		typed, _ := human.ParseTime(text)
		if length, is := typed.Length(); is != want || length != 14*24*time.Hour {
			t.Errorf("%q: %s, %v", text, length, is)
		}
	}
}

func TestRandomTimesOfTheLastYearAreReadAsTheyAreShown(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 0))
	for range 200 {
		want := sundayNoon.Add(-time.Duration(random.IntN(360*24*60)) * time.Minute)
		for _, layout := range []string{"2 Jan 15:04", "Jan _2 15:04:05.000", "January 2, 2006 at 3:04 PM"} {
			typed, ok := human.ParseTime(want.Format(layout))
			if got, _ := typed.At(sundayNoon, time.UTC, human.First); !ok || !got.Equal(want) {
				t.Fatalf("%q is %s, %v", want.Format(layout), got, ok)
			}
		}
	}
}

func FuzzASpanIsReadOrRefused(f *testing.F) {
	for _, text := range []string{"last night before 10", "dec 17 to dec 18", "18:00-22:00", "since last fri at 9pm"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		start, end, ok := human.ParseSpan(text)
		if ok && start == nil && end == nil {
			t.Errorf("%q is a span without a start or an end", text)
		}
		for _, typed := range []*human.Time{start, end} {
			if typed != nil {
				typed.At(sundayNoon, time.UTC, human.Last) // The search for a day has to end.
			}
		}
	})
}
