package logfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// The reasons why a timestamp gives no time. Each completes the words "a timestamp".
var (
	ErrNoYear  = errors.New("has no year")
	errZone    = errors.New("has an unknown or ambiguous time zone")
	errShifted = errors.New("has no time zone, and is in an hour that daylight saving time repeats or skips")
	errInvalid = errors.New("names a day or a time of day that does not exist")
	errRange   = errors.New("is in the future or before the year 1000")
)

const (
	oneDay = 24 * time.Hour
	// recently is how far back a timestamp without a year is taken to lie before the present, or before its neighbour.
	recently = 30 * oneDay
	// headBytes is how far into a line its timestamp may lie.
	headBytes = 1024
)

// Times reads the timestamps of consecutive lines of a log. It uses a timestamp as a whole or not at all.
// The zero value gives no time to a timestamp without a year.
type Times struct {
	Year int  // the year of the first timestamp that has none; later ones follow it across New Year
	Live bool // The log is being written, so a timestamp without a year is one of the last 30 days.

	// Unusable says why the first timestamp that gave no time did not. It is nil if there was no such timestamp.
	Unusable error

	last time.Time      // the last timestamp that got its year from Year, as if it were in UTC
	zone *time.Location // the last zone that was loaded by its name
}

// Time returns the time of one line of a log that is being written.
func Time(line []byte, now time.Time) (time.Time, bool) {
	t := (&Times{Live: true}).Of(line, now)
	return t, !t.IsZero()
}

// Of returns the time of the next line, or the zero time. A timestamp without a zone is in the zone of now.
func (ts *Times) Of(line []byte, now time.Time) time.Time {
	if bytes.IndexByte(line, 0x1b) >= 0 {
		line = terminalCode.ReplaceAll(line, nil)
	}
	line = bytes.TrimLeft(line, " \t\r\ufeff")
	line = line[len(composePrefix.Find(line[:min(len(line), headBytes)])):]
	var t time.Time
	var err error
	if bytes.HasPrefix(line, []byte("{")) {
		t, err = ts.inJSON(line, now)
	} else {
		t, err = ts.inText(line, now, false)
	}
	if t.IsZero() {
		ts.Unusable = cmp.Or(ts.Unusable, err)
	}
	return t
}

// LastYear returns the year that Year has advanced to.
func (ts *Times) LastYear() int {
	if ts.last.IsZero() {
		return ts.Year
	}
	return ts.last.Year()
}

// inText returns the time of a text, or why its timestamp gives none, or neither if it has no timestamp.
// alone says that the text consists of the timestamp.
func (ts *Times) inText(text []byte, now time.Time, alone bool) (t time.Time, err error) {
	for _, f := range timeFormats {
		if f.text == nil {
			continue
		}
		s, found := findStamp(f.text, text[:min(len(text), headBytes)])
		if !found {
			continue
		}
		s.alone = alone
		// A line that came through syslog may have a second timestamp with a year.
		if t, err = ts.resolve(&s, text[s.end:], now); !errors.Is(err, ErrNoYear) {
			break
		}
	}
	return t, err
}

// stamp is a timestamp as it is written.
type stamp struct {
	year                 int // -1 if there is none
	month, day           int
	hour, minute, second int
	nanosecond           int
	zoneName             string
	offset               time.Duration // from UTC, which is then the zone
	end                  int           // the offset in the line after the seconds
	spelled              bool          // The month is a name, as in syslog and ctime.
	alone                bool          // No message follows the timestamp.
}

// findStamp reads a timestamp up to its seconds.
func findStamp(format *regexp.Regexp, text []byte) (s stamp, found bool) {
	m := format.FindSubmatchIndex(text)
	if m == nil {
		return s, false
	}
	group := func(name string) string {
		i := 2 * format.SubexpIndex(name)
		return string(text[max(m[i], 0):max(m[i+1], 0)])
	}
	s.year, s.month, s.day = number(group("year")), number(group("month")), number(group("day"))
	if s.spelled = s.month < 0; s.spelled {
		month, err := time.Parse("Jan", group("month"))
		if err != nil {
			return s, false
		}
		s.month = int(month.Month())
	}
	clock := group("clock")
	n := len(clock)
	s.hour, s.minute, s.second = number(clock[:n-6]), number(clock[n-5:n-3]), number(clock[n-2:])
	s.end = m[2*format.SubexpIndex("clock")+1]
	return s, true
}

// number returns the value of some digits, or -1.
func number(digits string) int {
	n, err := strconv.Atoi(digits)
	if err != nil {
		return -1
	}
	return n
}

// in returns the timestamp in a year, as if it were in UTC. Values that are too large carry over.
func (s *stamp) in(year int) time.Time {
	return time.Date(year, time.Month(s.month), s.day, s.hour, s.minute, s.second, s.nanosecond, time.UTC)
}

// resolve completes a timestamp with the text that follows its seconds, and returns its time.
func (ts *Times) resolve(s *stamp, rest []byte, now time.Time) (time.Time, error) {
	if err := s.complete(rest); err != nil {
		return time.Time{}, err
	}
	year, latest := s.year, now.AddDate(1, 0, 0)
	if year < 0 {
		if year, latest = ts.yearOf(s, now), now.Add(oneDay); year == 0 {
			return time.Time{}, ErrNoYear
		}
	}
	wall := s.in(year)
	if int(wall.Month()) != s.month || wall.Day() != s.day || wall.Minute() != s.minute || wall.Second() != s.second {
		return time.Time{}, errInvalid
	}
	t, err := ts.inZone(s, wall, now.Location())
	if err != nil || year < 1000 || !t.Before(latest) {
		return time.Time{}, cmp.Or(err, errRange)
	}
	if s.year < 0 {
		ts.last = wall
	}
	return t, nil
}

// yearOf returns the year of a timestamp that has none, or 0. Logs are roughly in order: a step back of more than half
// a year crosses New Year, and a step forward of almost a whole year is a late line from before New Year.
func (ts *Times) yearOf(s *stamp, now time.Time) int {
	if ts.Live {
		_, offset := now.Zone()
		for year := now.Year() - 1; year <= now.Year()+1; year++ {
			if age := now.Sub(s.in(year)) + time.Duration(offset)*time.Second; age > -oneDay && age < recently {
				return year
			}
		}
		return 0
	}
	year := ts.LastYear()
	switch {
	case ts.last.IsZero():
	case ts.last.Sub(s.in(year)) > 183*oneDay:
		return year + 1
	case ts.last.Sub(s.in(year-1)) < recently:
		return year - 1
	}
	return year
}

// inJSON returns the time of a JSON object: that of the first field with a timestamp, or else of the first number that
// can be a time.
func (ts *Times) inJSON(line []byte, now time.Time) (t time.Time, unusable error) {
	dec := json.NewDecoder(bytes.NewReader(line))
	_, _ = dec.Token() // the opening brace, which the caller has seen
	for dec.More() {
		token, err := dec.Token()
		var value any
		if err != nil || dec.Decode(&value) != nil {
			break
		}
		name, _ := token.(string)
		if object, nested := value.(map[string]any); nested && len(object) == 1 {
			for key, inner := range object {
				name, value = name+"."+key, inner
			}
		}
		i := slices.IndexFunc(timeFormats, func(f timeFormat) bool { return slices.Contains(f.fields, name) })
		if i < 0 {
			continue
		}
		switch v := value.(type) {
		case string:
			at, err := ts.inText([]byte(v), now, true)
			if micros, wrong := strconv.ParseInt(v, 10, 64); timeFormats[i].micros && wrong == nil {
				if micros > 0 && micros < now.AddDate(1, 0, 0).UnixMicro() {
					at = time.UnixMicro(micros)
				}
			}
			if unusable = cmp.Or(unusable, err); !at.IsZero() {
				return at, nil
			}
		case float64:
			t = cmp.Or(t, sinceEpoch(v, now))
		}
	}
	return t, unusable
}

// sinceEpoch reads a number of seconds, milliseconds, microseconds or nanoseconds since 1970. It returns the zero time
// unless that is a past time of this century, because a field named "time" may also say how long something took.
func sinceEpoch(v float64, now time.Time) time.Time {
	for v >= 1e11 {
		v /= 1000
	}
	seconds, part := math.Modf(v)
	if t := time.Unix(int64(seconds), int64(math.Round(part*1e6))*1000); v >= 1e9 && t.Before(now.Add(oneDay)) {
		return t
	}
	return time.Time{}
}
