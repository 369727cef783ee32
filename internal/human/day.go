package human

import (
	"cmp"
	"regexp"
	"strings"
	"time"
)

// This file reads days and spans in the spellings of the web UI. Keep it in step with internal/page/files/words.js.

// day is a day as somebody types it. The zero value is no day.
type day struct {
	layout string    // the parts that were typed: time.DateOnly, monthAndDay, weekday, or anyDay
	like   time.Time // a day that has these parts
	back   int       // how many days before today the search for such a day begins
}

const (
	monthAndDay = "Jan 2"
	weekday     = "Mon"
	anyDay      = "any" // as a layout, it gives the same text for all days
)

// dateLayouts are the spellings of a date, with the longest first.
var dateLayouts = []string{"2006-1-2", "2 Jan 2006", "2. Jan 2006", "Jan 2 2006", "2 Jan", "2. Jan", "Jan 2"}

// cutDay reads a day from the first words, and returns the words that follow it and an "at".
func cutDay(words []string) (day, []string) {
	tidy := make([]string, len(words))
	for i, word := range words {
		tidy[i] = strings.ToLower(strings.TrimSuffix(word, ","))
		for month := time.January; month <= time.December; month++ {
			if abbreviates(tidy[i], month.String()) {
				tidy[i] = tidy[i][:3]
			}
		}
	}
	d, n := parseDay(tidy)
	if n > 0 && n+1 < len(tidy) && tidy[n] == "at" {
		n++
	}
	return d, words[n:]
}

func abbreviates(word, name string) bool {
	return len(word) >= 3 && strings.HasPrefix(strings.ToLower(name), word)
}

// parseDay returns the day that the first n words name. n is 0 if they name none.
func parseDay(words []string) (d day, n int) {
	switch words[0] {
	case "today":
		return day{layout: anyDay}, 1
	case "yesterday":
		return day{layout: anyDay, back: 1}, 1
	case "last": // "last Friday" is never today
		d.back = min(1, len(words)-1)
	}
	for i := range 7 {
		if like := d.like.AddDate(0, 0, i); abbreviates(words[d.back], like.Weekday().String()) {
			return day{weekday, like, d.back}, d.back + 1
		}
	}
	for _, layout := range dateLayouts {
		n = min(len(words), strings.Count(layout, " ")+1)
		if date, err := time.Parse(layout, strings.Join(words[:n], " ")); err == nil {
			if strings.Contains(layout, "2006") {
				return day{layout: time.DateOnly, like: date}, n
			}
			return day{layout: monthAndDay, like: date}, n
		}
	}
	return day{}, 0
}

// date returns the day as its midnight in UTC. Without a year, it is the last such day, unless the next one is meant.
func (d day) date(today time.Time, meant Meant) time.Time {
	if d.layout == time.DateOnly {
		return d.like
	}
	step := -1
	if meant == Next && d.back == 0 {
		step = 1
	}
	date := today.AddDate(0, 0, -d.back)
	for date.Format(d.layout) != d.like.Format(d.layout) {
		date = date.AddDate(0, 0, step)
	}
	return date
}

var (
	night   = regexp.MustCompile(`(?i)^last night(?:,? (?:at )?(.+))?$`)
	evening = regexp.MustCompile(`^(?:[6-9]|1[01])(?::\d\d)?$`)
)

// lastNight rewrites "last night", which begins at 18:00, and a time in it. It returns other texts as they are.
func lastNight(s string) string {
	m := night.FindStringSubmatch(s)
	if m == nil {
		return s
	}
	clock := evening.ReplaceAllString(cmp.Or(m[1], "18:00"), "${0}pm")
	if t, _ := ParseTime("today " + clock); t.clock.Hour() < 12 {
		return "today " + clock
	}
	return "yesterday " + clock
}

// spans are the spellings of a span. Each has groups for a day, the start and the end. A hyphen without spaces
// separates two times only if it cannot begin an offset.
var spans = []*regexp.Regexp{
	regexp.MustCompile(`(?i)^()(?:from )?(.+?) (?:to|until|before|-|–) (.+)$`),
	regexp.MustCompile(`(?i)^()(.+(?::\d\d|m))(?:–|-\b)(\d\d?(?::\d\d)* ?[ap]m|\d\d?(?::\d\d)+)$`),
	regexp.MustCompile(`(?i)^(.+ )?(?:since|after|from) (.+)()$`),
	regexp.MustCompile(`(?i)^()()(?:before|until) (.+)$`),
}

// ParseSpan reads a span such as "18:00 to 22:00", "since 2h" or "yesterday before 10pm". A start or an end that is not
// written is nil. The end itself is not part of the span.
func ParseSpan(s string) (start, end *Time, ok bool) {
	s = strings.Join(strings.Fields(s), " ")
	if t, ok := ParseTime(s); ok && (t.zone == nil || !westOfAllZones(t.zone)) {
		return nil, nil, false
	}
	for _, span := range spans {
		m := span.FindStringSubmatch(s)
		if m == nil {
			continue
		}
		from, to := m[1]+m[2], m[3]
		if night.MatchString(from) && !strings.HasPrefix(to, "6") { // a night ends at 6:00 in the morning
			to = evening.ReplaceAllString(to, "${0}pm")
		}
		first, isStart := ParseTime(from)
		last, isEnd := ParseTime(to)
		if last.EndsSpan = isStart; isStart {
			start = &first
		}
		if isEnd {
			end = &last
		}
		return start, end, isStart == (from != "") && isEnd == (to != "")
	}
	return nil, nil, false
}

// westOfAllZones reports whether a zone is an offset that no clock has, such as the "-22:00" in "18:00-22:00".
func westOfAllZones(zone *time.Location) bool {
	_, offset := time.Unix(0, 0).In(zone).Zone()
	return offset < -12*60*60
}
