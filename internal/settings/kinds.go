package settings

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/object/location"
)

// kind reads and writes the value of a setting. Each kind is a function that points at the setting's field in Values.
type kind interface {
	word() string // shown by help after the flag
	set(o *Values, text string) error
	text(o *Values) string // in a form that set reads
}

// numeric is a kind in which 0 stands for a default.
type numeric interface {
	number(o *Values) float64 // bytes, seconds or a share
}

// sizeOf is a number of bytes.
type sizeOf func(*Values) *int64

func (f sizeOf) word() string { return "SIZE" }

func (f sizeOf) set(o *Values, text string) (err error) {
	*f(o), err = human.ParseSize(text)
	return err
}

func (f sizeOf) text(o *Values) string    { return human.ExactSize(*f(o)) }
func (f sizeOf) number(o *Values) float64 { return float64(*f(o)) }

// durationOf is a duration as Go writes it.
type durationOf func(*Values) *time.Duration

func (f durationOf) word() string { return "DURATION" }

func (f durationOf) set(o *Values, text string) (err error) {
	*f(o), err = human.ParseDuration(text)
	return err
}

func (f durationOf) text(o *Values) string    { return f(o).String() }
func (f durationOf) number(o *Values) float64 { return f(o).Seconds() }

// NoLease is the value of a lease that is set to none. It ends a pair, which a setting that is forgotten does not.
const NoLease time.Duration = -1

// leaseOf is the length of a lease, or none.
type leaseOf func(*Values) *time.Duration

func (f leaseOf) word() string { return "DURATION" }

func (f leaseOf) set(o *Values, text string) (err error) {
	if *f(o) = NoLease; text == human.None {
		return nil
	}
	*f(o), err = human.ParseDuration(text)
	return err
}

func (f leaseOf) text(o *Values) string {
	if *f(o) == NoLease {
		return human.None
	}
	return f(o).String()
}

func (f leaseOf) number(o *Values) float64 { return f(o).Seconds() }

// urlOf is the URL of a bucket. None overrides a URL from an earlier source.
type urlOf func(*Values) *string

func (f urlOf) word() string { return "URL" }

func (f urlOf) set(o *Values, text string) error {
	*f(o) = ""
	if text == human.None {
		return nil
	}
	if err := location.Check(text); err != nil {
		return fmt.Errorf("must be the URL of a bucket, or none: %w", err)
	}
	*f(o) = text
	return nil
}

func (f urlOf) text(o *Values) string {
	if *f(o) == "" {
		return human.None
	}
	return *f(o)
}

// choiceOf is one of the words for aof.WhenFull.
type choiceOf func(*Values) *aof.WhenFull

func (f choiceOf) word() string { return "fail|wait" }

func (f choiceOf) set(o *Values, text string) error {
	switch text {
	case "fail":
		*f(o) = aof.FailWhenFull
	case "wait":
		*f(o) = aof.WaitWhenFull
	default:
		return errors.New(`must be "fail" or "wait"`)
	}
	return nil
}

func (f choiceOf) text(o *Values) string {
	if *f(o) == aof.WaitWhenFull {
		return "wait"
	}
	return "fail"
}

// switchOf is on or off.
type switchOf func(*Values) *bool

func (f switchOf) word() string { return "true|false" }

func (f switchOf) set(o *Values, text string) error {
	switch text {
	case "true", "false":
		*f(o) = text == "true"
		return nil
	}
	return errors.New(`must be "true" or "false"`)
}

func (f switchOf) text(o *Values) string { return strconv.FormatBool(*f(o)) }

// ageOf is an age, or none for no limit.
type ageOf func(*Values) *time.Duration

func (f ageOf) word() string { return "AGE" }

func (f ageOf) set(o *Values, text string) (err error) {
	*f(o), err = human.ParseAgeLimit(text)
	return err
}

func (f ageOf) text(o *Values) string { return human.AgeLimit(*f(o)) }

// finiteAge and finiteCount are limits that cannot be switched off.
type (
	finiteAge   struct{ ageOf }
	finiteCount struct{ countOf }
)

var errFinite = errors.New("must be above 0, because this limit cannot be switched off")

func (f finiteAge) set(o *Values, text string) error {
	if err := f.ageOf.set(o, text); err != nil || *f.ageOf(o) != 0 {
		return err
	}
	return errFinite
}

func (f finiteCount) set(o *Values, text string) error {
	if err := f.countOf.set(o, text); err != nil || *f.countOf(o) != 0 {
		return err
	}
	return errFinite
}

// untilOf is an age that has a default. 0 means that default, and none means never.
type untilOf func(*Values) *time.Duration

func (f untilOf) word() string { return "AGE" }

func (f untilOf) set(o *Values, text string) (err error) {
	if *f(o) = aof.Forever; text == human.None {
		return nil
	}
	*f(o), err = human.ParseAgeLimit(text)
	return err
}

func (f untilOf) text(o *Values) string {
	if *f(o) == aof.Forever {
		return human.None
	}
	return human.AgeLimit(*f(o))
}

func (f untilOf) number(o *Values) float64 { return f(o).Seconds() }

// rhythmOf is a duration, or none for never.
type rhythmOf struct{ durationOf }

func (f rhythmOf) set(o *Values, text string) error {
	if *f.durationOf(o) = aof.Forever; text == human.None {
		return nil
	}
	return f.durationOf.set(o, text)
}

func (f rhythmOf) text(o *Values) string {
	if *f.durationOf(o) == aof.Forever {
		return human.None
	}
	return f.durationOf.text(o)
}

// keptOf is a number of bytes that a stream keeps, or none for no limit.
type keptOf func(*Values) *int64

func (f keptOf) word() string { return "SIZE" }

func (f keptOf) set(o *Values, text string) (err error) {
	*f(o), err = human.ParseSizeLimit(text)
	return err
}

func (f keptOf) text(o *Values) string { return human.SizeLimit(*f(o)) }

// countOf is a number of records that a stream keeps, or none for no limit.
type countOf func(*Values) *int64

func (f countOf) word() string { return "N" }

func (f countOf) set(o *Values, text string) (err error) {
	*f(o), err = human.ParseCountLimit(text)
	return err
}

func (f countOf) text(o *Values) string { return human.CountLimit(*f(o)) }

// shareOf is a part of a whole, 0 for the default.
type shareOf func(*Values) *float64

func (f shareOf) word() string { return "SHARE" }

func (f shareOf) set(o *Values, text string) error {
	number, percent := strings.CutSuffix(text, "%")
	v, err := strconv.ParseFloat(number, 64)
	if percent {
		v /= 100
	}
	if err != nil || math.IsNaN(v) || v < 0 || v > 1 {
		return errors.New(`must be a share up to 1, such as "0.5" or "50%"`)
	}
	*f(o) = v
	return nil
}

func (f shareOf) text(o *Values) string    { return strconv.FormatFloat(*f(o), 'g', -1, 64) }
func (f shareOf) number(o *Values) float64 { return *f(o) }

// textOf is any text.
type textOf func(*Values) *string

func (f textOf) word() string { return "TEXT" }

func (f textOf) set(o *Values, text string) error {
	*f(o) = text
	return nil
}

func (f textOf) text(o *Values) string { return cmp.Or(*f(o), human.None) }

// addressOf is a host and a port.
type addressOf func(*Values) *string

func (f addressOf) word() string { return "HOST:PORT" }

func (f addressOf) set(o *Values, text string) error {
	if text != human.None {
		if _, port, err := net.SplitHostPort(text); err != nil || port == "" {
			return errors.New(`must be HOST:PORT, such as "127.0.0.1:4637" or ":4637" for all addresses, or none`)
		}
	}
	*f(o) = text
	return nil
}

func (f addressOf) text(o *Values) string { return *f(o) }

// levelOf is the lowest level that the log of the server has.
type levelOf func(*Values) *string

func (f levelOf) word() string { return "LEVEL" }

func (f levelOf) set(o *Values, text string) error {
	if err := new(slog.Level).UnmarshalText([]byte(text)); err != nil {
		return errors.New("must be debug, info, warn or error")
	}
	*f(o) = strings.ToLower(text)
	return nil
}

func (f levelOf) text(o *Values) string { return *f(o) }
