package aofcmd

import (
	"cmp"
	"errors"
	"strings"
	"time"
	_ "time/tzdata" // for systems without time zones, as in small containers

	"github.com/spf13/pflag"

	"github.com/aof2/aof/internal/human"
)

// moment is the value of a flag that names a time, as people write it.
type moment struct {
	text  string
	typed human.Time
	meant human.Meant
	after time.Time // a time of day is the first one behind this, if the last one is not
	at    time.Time // once settled
	set   bool

	ends *moment // gets the end if the value is a span; nil if a span is refused
}

func (m *moment) String() string { return m.text }

// Type is the word that help shows behind the flag.
func (m *moment) Type() string { return "TIME" }

// Set parses a value from the command line.
func (m *moment) Set(s string) error {
	typed, ok := human.ParseTime(s)
	if start, end, isSpan := human.ParseSpan(s); isSpan && m.ends != nil {
		if end != nil {
			m.ends.text, m.ends.typed, m.ends.set = s, *end, true
		}
		if start == nil {
			return nil
		}
		typed, ok = *start, true
	}
	if !ok {
		return errors.New("must be a time such as '2026-12-15 10:00', 10:00, yesterday or 2026-12-15T10:00:00+01:00, " +
			"or an age such as 90m, 36h or 7d")
	}
	m.text, m.typed, m.set = s, typed, true
	return nil
}

// settle finds out which moment that is. Flags that are settled with the same now can be compared. how says how the text was understood,
// if that may surprise.
func (m *moment) settle(now time.Time) (how string, err error) {
	if !m.set {
		return "", nil
	}
	here, why := zoneHere()
	if why != "" && m.typed.NeedsZone() {
		return "", usagef("add a time zone, as in '2026-12-15 10:00 +01:00' or '10:00 Europe/Berlin'",
			"%s depends on the time zone, and this machine's zone is unknown: %s", quoteTime(m.text), why)
	}
	m.at, how = m.typed.At(now, here, m.meant)
	if m.typed.IsClock() && (m.at.Before(m.after) || m.typed.EndsSpan) {
		m.at, how = m.typed.At(m.after, here, human.Next)
	}
	return how, nil
}

// quoteTime writes a time so that a shell takes it as one word.
func quoteTime(text string) string {
	if strings.Contains(text, " ") {
		return "'" + text + "'"
	}
	return text
}

// past reports whether t lies behind the moment, if one was given.
func (m *moment) past(t time.Time) bool { return m.set && t.After(m.at) }

// settleTimes settles the times among the flags, all with the same now. It notes what these are, for a program that runs elsewhere, where
// clocks may show another time.
func (a *app) settleTimes(flags *pflag.FlagSet) (err error) {
	now, since := time.Now(), time.Time{}
	settle := func(f *pflag.Flag) {
		m, is := f.Value.(*moment)
		if !is || !m.set {
			return
		}
		m.after = since
		how, unknown := m.settle(now)
		if unknown != nil {
			err = cmp.Or(err, unknown)
			return
		}
		if how != "" {
			a.note("--%s %s: %s", f.Name, quoteTime(m.text), how)
		}
		if m.typed.NeedsZone() || how != "" {
			a.dates = append(a.dates, "--"+f.Name+"="+m.at.Format(time.RFC3339Nano))
		}
	}
	const begin = "since" // what ends a time is behind it
	if f := flags.Lookup(begin); f != nil && f.Changed {
		settle(f)
		if m, is := f.Value.(*moment); is {
			since = m.at
		}
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Name != begin {
			settle(f)
		}
	})
	return err
}
