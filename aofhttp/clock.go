package aofhttp

import (
	"sync"
	"time"

	"github.com/aof2/aof/internal/checkup"
)

// clock notices when somebody sets the clock of the machine, by which records get their times and go at their age.
type clock struct {
	mu    sync.Mutex
	began time.Time     // with a reading that nobody sets
	ahead time.Duration // of the time that has passed since then
	set   time.Duration // by how much it was set last, back if negative
	at    time.Duration // and when, as time that had passed
	all   time.Duration // by how much it was set altogether
}

const (
	clockDrifts = time.Minute    // between two looks is no setting
	clockCounts = 24 * time.Hour // for how long it is told
)

// look compares what the clock shows with the time that has passed. It returns by how much the clock was set since the last look.
func (c *clock) look(shown time.Time, passed time.Duration) (by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead := shown.Sub(c.began) - passed
	if by, c.ahead = ahead-c.ahead, ahead; by.Abs() < clockDrifts {
		return 0
	}
	c.set, c.at, c.all = by, passed, c.all+by
	return by
}

// moved is by how much the clock was set altogether.
func (c *clock) moved() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all
}

func (c *clock) tell(s *checkup.State, passed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.set != 0 && passed-c.at < clockCounts {
		s.Clock = checkup.ClockSet{By: c.set, Ago: passed - c.at}
	}
}

// shift moves all that is remembered along with a clock that was set. The last hour then stays the last hour.
func (h *History) shift(by time.Duration) {
	move := func(t *time.Time) {
		if !t.IsZero() {
			*t = t.Round(0).Add(by)
		}
	}
	h.watch.mu.Lock()
	move(&h.watch.since)
	move(&h.watch.verified)
	h.watch.mu.Unlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.kept {
		s := &h.kept[i]
		s.ID += by.Microseconds()
		s.Time = time.UnixMicro(s.ID).UTC().Format(time.RFC3339Nano)
	}
	for i := range h.lives {
		move(&h.lives[i].From)
		move(&h.lives[i].To)
	}
}
