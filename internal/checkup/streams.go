package checkup

import (
	"fmt"
	"strings"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/wire"
)

// Silence is a stream that always had records, and has none any more.
type Silence struct {
	Stream string
	For    time.Duration
}

// Surge is the stream that brings much more than it usually does, or else the one that brings most. The zero Surge is none.
type Surge struct {
	Stream string
	Bytes  int64   // in the last minute
	Times  float64 // as much as usual; 0 if that is not much more, or not known
}

func (s Surge) String() string {
	switch {
	case s.Stream == "":
		return ""
	case s.Times == 0:
		return fmt.Sprintf("%q is the busiest stream, at %s per minute", s.Stream, human.FineSize(s.Bytes))
	}
	return fmt.Sprintf("%q is receiving %.0f times its usual volume, %s per minute", s.Stream, s.Times,
		human.FineSize(s.Bytes))
}

func (s Surge) stop() string {
	return fmt.Sprintf("Check the program that writes to %q. Run `aof cat STREAM --last 20` to see its records, "+
		"and `aof retention set STREAM --max-bytes SIZE` to limit the stream.", s.Stream)
}

// Floods reports whether the stream brings more in a minute than usually in an hour. A job that runs each hour does not.
func (s Surge) Floods() bool { return s.Times > 60 }

// surges names a flood also where there is room for it. Where there is none, the finding about that names it.
func (s *State) surges() *wire.Finding {
	if !s.Surge.Floods() || s.Next == nil && (s.isCrowded() || s.soonFull() != nil) {
		return nil
	}
	return &wire.Finding{Kind: "surge", What: s.Surge.String() + ".", Do: s.Surge.stop(), Runbook: "Appends fail: full"}
}

func (s *State) silent() *wire.Finding {
	if len(s.Silent) == 0 {
		return nil
	}
	const most = 3
	longest := s.Silent[0]
	f := &wire.Finding{
		What: fmt.Sprintf("%q had records every minute, but has been silent for %s.", longest.Stream, lasting(longest.For)),
		Do:   "Check that the writing program is running and can reach this store.",
		Kind: "silent", Runbook: "A stream is silent",
	}
	if n := len(s.Silent); n > 1 {
		var names []string
		for _, one := range s.Silent[:min(n, most)] {
			names = append(names, fmt.Sprintf("%q", one.Stream))
		}
		if n > most {
			names = append(names, fmt.Sprintf("and %d more", n-most))
		}
		f.What = fmt.Sprintf("%d streams that had records every minute are now silent: %s.", n, strings.Join(names, ", "))
		f.Why = "The longest silence has lasted " + lasting(longest.For)
	}
	return f
}

// ClockSet says that the clock of the machine was set. The zero value is none that was.
type ClockSet struct {
	By  time.Duration // back if negative
	Ago time.Duration
}

func (s *State) clock() *wire.Finding {
	if s.Clock.By == 0 {
		return nil
	}
	way := "forward"
	if s.Clock.By < 0 {
		way = "back"
	}
	return &wire.Finding{
		Kind: "clock", What: fmt.Sprintf("The clock of this machine was set %s by %s, %s ago.", way, lasting(s.Clock.By.Abs()), lasting(s.Clock.Ago)),
		Why: "Record timestamps come from this clock, and retention by age depends on them",
		Do: "Check the clock with `date`. This is normal if the machine was suspended. " +
			"This warning clears after a day or a restart.", Runbook: "Old records are not removed",
	}
}
