package human

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// None is how a limit is written that does not exist. As a number, such a limit is 0.
const None = "none"

// ParseAgeLimit reads an age in whole milliseconds, or None.
func ParseAgeLimit(text string) (time.Duration, error) {
	if text == None {
		return 0, nil
	}
	age, err := parseAge(text)
	if age%time.Millisecond != 0 {
		return 0, errors.New("must be an age in whole milliseconds")
	}
	return age, err
}

// AgeLimit writes an age so that ParseAgeLimit gives it back.
func AgeLimit(d time.Duration) string {
	if d == 0 {
		return None
	}
	return Age(d)
}

// ParseSizeLimit reads a size, or None.
func ParseSizeLimit(text string) (int64, error) {
	if text == None {
		return 0, nil
	}
	return ParseSize(text)
}

// SizeLimit writes a size so that ParseSizeLimit gives it back.
func SizeLimit(n int64) string {
	if n == 0 {
		return None
	}
	return ExactSize(n)
}

// ParseCountLimit reads a whole number, or None.
func ParseCountLimit(text string) (int64, error) {
	if text == None {
		return 0, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || strings.HasPrefix(text, "+") {
		return 0, errors.New("must be a whole number, or none")
	}
	return n, nil
}

// CountLimit writes a number so that ParseCountLimit gives it back.
func CountLimit(n int64) string {
	if n == 0 {
		return None
	}
	return strconv.FormatInt(n, 10)
}
