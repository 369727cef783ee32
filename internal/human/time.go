package human

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Time is a time as somebody types it: one that ParseDate or ParseAge reads, or a day, a time of day or both, in a time zone or in that of the
// machine.
type Time struct {
	at    time.Time     // of what ParseDate reads
	ago   time.Duration // before now
	isAgo bool

	text  string
	day   day
	clock time.Time      // the time of day, on no day; zero is the beginning of the day
	zone  *time.Location // nil is that of the machine

	// EndsSpan marks the end of a span that has a start. A day then includes all of it, and a time of day is the first
	// one after the start.
	EndsSpan bool
}

// Meant says which moment is meant where more than one fits.
type Meant int

// What can be meant. A time of day without a day has been, unless the next one is meant.
const (
	First Meant = iota // of two moments at which the clocks showed the same, the first
	Last               // of two such moments, the last
	Next               // the first one that is still to come
)

// ParseTime reads a time. It needs neither the present time nor the time zone: see Time.At.
func ParseTime(s string) (t Time, ok bool) {
	s = strings.Join(strings.Fields(s), " ")
	if t.text = s; s == "" {
		return t, false
	}
	if ago, ok := parseAgo(s); ok {
		t.ago, t.isAgo = ago, true
		return t, true
	}
	if strings.EqualFold(s, "now") {
		return Time{isAgo: true}, true
	}
	if _, err := time.Parse(time.DateOnly, s); err != nil {
		if t.at, ok = ParseDate(s, time.UTC); ok {
			return t, true
		}
	}
	words := strings.Split(dateThenT.ReplaceAllString(lastNight(s), "$1 $2"), " ")
	t.day, words = cutDay(words)
	if clock, rest, isClock := cutHalfDay(words); isClock {
		t.clock, words = clock, rest
	} else if len(words) > 0 {
		zone := strings.TrimLeft(words[0], "0123456789:.,") // right behind it, as in 10:00Z
		if clock, isClock := parseClock(strings.TrimSuffix(words[0], zone)); isClock {
			t.clock = clock
			if words = words[1:]; zone != "" {
				words = append([]string{zone}, words...)
			}
		} else if t.day == (day{}) {
			return t, false
		}
	}
	if len(words) == 1 {
		t.zone = parseZone(words[0])
	}
	return t, len(words) == 0 || len(words) == 1 && t.zone != nil
}

// parseClock reads a time of day.
func parseClock(s string) (time.Time, bool) {
	for _, layout := range []string{"15:04", "15:04:05"} { // with a fraction behind it, or without
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// cutHalfDay reads a time of day with am or pm from the first word or the first two, and returns the other words.
func cutHalfDay(words []string) (clock time.Time, rest []string, ok bool) {
	for n := 1; n <= min(2, len(words)); n++ {
		text := strings.ToLower(strings.Join(words[:n], " "))
		for _, layout := range []string{"3pm", "3:04pm", "3:04:05pm", "3 pm", "3:04 pm", "3:04:05 pm"} {
			if t, err := time.Parse(layout, text); err == nil {
				return t, words[n:], true
			}
		}
	}
	return time.Time{}, words, false
}

// agoUnits are the words for units, in the singular.
var agoUnits = map[string]time.Duration{
	"s": time.Second, "sec": time.Second, "second": time.Second, "m": time.Minute, "min": time.Minute,
	"minute": time.Minute, "h": time.Hour, "hour": time.Hour, "d": 24 * time.Hour, "day": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

var (
	spelledAge = regexp.MustCompile(`^(?:(?:last |past )?(\d+(?:\.\d+)?) ?|last |past |an? )([a-z]|[a-z]{3,}?)s?$`)
	inThePast  = regexp.MustCompile(`(?i)^(?:last|past) | ago$`)
	dateThenT  = regexp.MustCompile(`^([\d-]+)[Tt](\d)`)
)

// parseAgo reads "2 hours", "1.5d", "an hour", "last week" and "90m", each also with "ago".
func parseAgo(s string) (time.Duration, bool) {
	s = strings.TrimSuffix(strings.ToLower(s), " ago")
	if age, ok := ParseAge(s); ok {
		return age, true
	}
	m := spelledAge.FindStringSubmatch(s)
	if m == nil || strings.HasSuffix(s, " ms") {
		return 0, false
	}
	count, err := strconv.ParseFloat(cmp.Or(m[1], "1"), 64)
	unit, known := agoUnits[m[2]]
	age := math.Round(count * float64(unit))
	return time.Duration(age), err == nil && known && age < math.MaxInt64
}

// parseZone reads an offset or the name of a time zone, and is nil for what is none.
func parseZone(s string) *time.Location {
	for _, layout := range []string{"Z07:00", "Z0700", "Z07"} {
		if t, err := time.Parse(layout, strings.ToUpper(s)); err == nil {
			_, offset := t.Zone()
			return time.FixedZone("", offset)
		}
	}
	if s == "" || s == "Local" {
		return nil
	}
	zone, err := time.LoadLocation(s)
	if err != nil {
		return nil
	}
	return zone
}

// Length returns the duration if the time is only that, such as "2 weeks", and does not say that it is in the past.
func (t *Time) Length() (time.Duration, bool) {
	return t.ago, t.isAgo && !inThePast.MatchString(t.text)
}

// IsClock reports whether the time is a time of day on no named day.
func (t *Time) IsClock() bool { return t.day == (day{}) && !t.clock.IsZero() }

// NeedsZone reports whether the time is one of the clocks of the machine, which mean nothing where its time zone is not known.
func (t *Time) NeedsZone() bool {
	return !t.isAgo && t.at.IsZero() && t.zone == nil && (t.day != (day{}) || !t.clock.IsZero())
}

// At returns the moment; here is the time zone of the machine. how says how the text was understood, if that may surprise.
func (t *Time) At(now time.Time, here *time.Location, meant Meant) (at time.Time, how string) {
	switch {
	case t.isAgo:
		return now.Add(-t.ago), ""
	case t.zone != nil:
		here = t.zone
	case !t.NeedsZone():
		return t.at, ""
	}
	now = now.In(here)
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	if t.day == (day{}) {
		return t.nearest(today, now, here, meant)
	}
	date := t.day.date(today, meant)
	if t.EndsSpan && t.clock.IsZero() {
		date = date.AddDate(0, 0, 1)
	}
	return t.on(date, here, meant)
}

// nearest is the time of day on the day that fits.
func (t *Time) nearest(today, now time.Time, here *time.Location, meant Meant) (at time.Time, how string) {
	at, how = t.on(today, here, meant)
	if meant == Next {
		if !at.After(now) {
			return t.on(today.AddDate(0, 0, 1), here, meant)
		}
		return at, how
	}
	if first, _ := t.on(today, here, First); at.After(now) && !first.After(now) { // the clocks will show it once more
		return first, ""
	}
	if at.After(now) {
		at, _ = t.on(today.AddDate(0, 0, -1), here, meant)
		return at, fmt.Sprintf("that time is still to come today, so using yesterday's, %s. For today's, write 'today %s'",
			at.Format(time.RFC3339Nano), t.text)
	}
	return at, how
}

// on is the time of day on a day, which is given as its midnight in UTC.
func (t *Time) on(day time.Time, here *time.Location, meant Meant) (at time.Time, how string) {
	clock := t.clock
	wall := time.Date(day.Year(), day.Month(), day.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), time.UTC)
	first, last, skipped := shown(wall, here)
	text := wall.Format("2006-01-02 15:04:05.999999999")
	switch {
	case clock.IsZero():
		return first, "" // a day begins once
	case skipped:
		return first, fmt.Sprintf("%s was skipped when the clocks went forward. Using the moment of the change, %s", text,
			first.Format(time.RFC3339Nano))
	case first.Equal(last):
		return first, ""
	}
	word, other := "first", last
	at = first
	if meant == Last {
		word, at, other = "second", last, first
	}
	return at, fmt.Sprintf("%s occurred twice because the clocks went back. Using the %s one, %s, and not %s", text,
		word, at.Format(time.RFC3339Nano), other.Format(time.RFC3339Nano))
}

// shown returns the moments at which the clocks of a place show a time. These are two if they are put back behind it, and the moment of the
// change if they skip it.
func shown(wall time.Time, here *time.Location) (first, last time.Time, skipped bool) {
	near := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(), here)
	begin, end := near.ZoneBounds()
	for _, inZone := range []time.Time{begin.Add(-1), near, end} {
		_, offset := inZone.Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(here)
		if _, there := at.Zone(); there != offset {
			continue
		}
		if first.IsZero() || at.Before(first) {
			first = at
		}
		if last.IsZero() || at.After(last) {
			last = at
		}
	}
	if !first.IsZero() {
		return first, last, false
	}
	if end.IsZero() || !begin.IsZero() && near.Sub(begin) < end.Sub(near) {
		return begin, begin, true
	}
	return end, end, true
}
