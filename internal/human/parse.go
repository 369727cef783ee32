package human

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

// This file parses dates and ages in their strict forms. time.go has the forms that people type.

// ParseDate reads a time in RFC 3339, or a date, which is its midnight there.
func ParseDate(s string, there *time.Location) (time.Time, bool) {
	if t, err := time.ParseInLocation(time.DateOnly, s, there); err == nil {
		return t, true
	}
	var t time.Time
	err := t.UnmarshalText([]byte(s))
	lenient := strings.Contains(s, ",") || strings.Index(s, ":") != len("2006-01-02T15") // taken there, and not RFC 3339
	return t, err == nil && !lenient
}

// ParseAge reads a duration as Go writes it, with whole days before it: 7d, 1d12h, 1.5h. It refuses a sign, and a
// number without a unit.
func ParseAge(s string) (time.Duration, bool) {
	if s == "" || strings.ContainsAny(s, "+-") || s[len(s)-1] >= '0' && s[len(s)-1] <= '9' {
		return 0, false
	}
	age, err := parseAge(s)
	return age, err == nil
}

var (
	errNoAge   = errors.New(`must be an age with its unit, such as "7d", "36h", "1d12h" or "90m", or none`)
	errLongAge = errors.New("must be an age below 292 years")
)

// parseAge is ParseAge, but it also takes 0, and a plus sign where there are no days.
func parseAge(text string) (age time.Duration, err error) {
	const day = 24 * time.Hour
	if days, rest, found := strings.Cut(text, "d"); found {
		n, err := strconv.ParseUint(days, 10, 63)
		switch {
		case err != nil:
			return 0, errNoAge
		case n > uint64(math.MaxInt64/day):
			return 0, errLongAge
		case strings.HasPrefix(rest, "+"):
			return 0, errNoAge
		}
		age, text = time.Duration(n)*day, cmp.Or(rest, "0")
	}
	more, err := time.ParseDuration(text)
	switch {
	case err != nil || more < 0:
		return 0, errNoAge
	case age > math.MaxInt64-more:
		return 0, errLongAge
	}
	return age + more, nil
}

// ParseDuration reads a duration as Go writes it. It refuses a negative one.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, errors.New(`must be a duration with its unit, such as "10s", "1m30s" or "500ms"`)
	}
	return d, nil
}
