package retention

import (
	"maps"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/notes"
)

// newer are the streams that got a shorter limit in time while the store is open, by their ordinals, if that made records due.
//
// Somebody may have typed 30m for 30d. So the time before a limit was set does not count for it: what it makes due at once is as sudden as
// what a life finds due when it begins, and goes by the same rule. See Guard.
type newer map[uint32]newLimit

type newLimit struct {
	ageMs int64
	at    time.Time // when it was set
}

// Limit is to be called before a stream gets other limits. It returns what the decision to set them has to call when it is built.
func (r *Retainer) Limit(ordinal uint32, limits *catalog.Limits) (building func()) {
	if limits == nil {
		limits = &r.Limits
	}
	ageMs := limits.MaxAgeMs
	if !r.isShorter(ordinal, ageMs) || !r.makesDue(ordinal, ageMs) {
		return func() {}
	}
	r.forgetLives()
	return func() {
		r.known.Lock()
		defer r.known.Unlock()
		r.known.newer.add(ordinal, newLimit{ageMs, time.Now()})
	}
}

// isShorter reports whether a limit in time is shorter than the one before. So is one that follows a limit which is new itself.
func (r *Retainer) isShorter(ordinal uint32, ageMs int64) (is bool) {
	r.Ledger.Read(func(cat *catalog.Catalog) {
		was := LimitsOf(cat, ordinal, r.Limits)
		is = isShorter(was.MaxAgeMs, ageMs)
	})
	r.known.Lock()
	defer r.known.Unlock()
	_, again := r.known.newer[ordinal]
	return is || again && ageMs > 0
}

// makesDue reports whether a stream has records that are due by a limit in time, or may have some.
func (r *Retainer) makesDue(ordinal uint32, ageMs int64) bool {
	var s catalog.StreamState
	r.Ledger.Read(func(cat *catalog.Catalog) { s, _ = cat.ByOrdinal(ordinal) })
	if s.Ordinal == 0 || s.Deleted {
		return false
	}
	h := &Holding{}
	h.fill(&s, catalog.Limits{MaxAgeMs: ageMs}, r.Journal, func(uint64) bool { return false }, nil, false)
	if h.Rest.Records > 0 && h.Oldest == 0 {
		return true // they are in a file that is being sealed
	}
	r.known.Lock()
	jumps := r.known.earlier.Jumps
	r.known.Unlock()
	p := NewPlanner(r.NowMs(), Guard{Share: 1, Earlier: Earlier{Jumps: jumps}})
	p.Add(h)
	return len(p.plan.Expiries) > 0 || p.plan.Roll
}

// forgetLives has the next life ask as well: what earlier ones have noted of the time says nothing about a new limit. If that cannot be
// written now, the next look writes it.
func (r *Retainer) forgetLives() {
	r.known.Lock()
	r.known.earlier.Lives, r.known.earlier.Measured.Marks, r.known.noted, r.known.wrote = nil, nil, false, time.Time{}
	r.known.Unlock()
	select {
	case r.notes <- struct{}{}:
		defer func() { <-r.notes }()
	case <-r.Stop:
		return // the limit will not be set either
	}
	if last, found := notes.Read[livesNoted](r.FS, LivesName); found && len(last.Began)+len(last.Measured.Marks) > 0 {
		last.Began, last.Measured.Marks = nil, nil
		_ = notes.Write(r.FS, LivesName, last)
	}
}

// add notes a new limit, and lets go of those that have held for as long as they say.
func (n *newer) add(ordinal uint32, l newLimit) {
	if *n == nil {
		*n = newer{}
	}
	maps.DeleteFunc(*n, func(_ uint32, l newLimit) bool { return time.Since(l.at).Milliseconds() >= l.ageMs })
	(*n)[ordinal] = l
}

// since is when a stream got a limit that is new, by what the clock of now would have said then; 0 if it has none.
// A run that is confirmed stands for the limits that were set before it began.
func (r *Retainer) since(ordinal uint32, now moment, confirmed bool) int64 {
	r.known.Lock()
	defer r.known.Unlock()
	l, is := r.known.newer[ordinal]
	if !is || confirmed && !l.at.After(now.asked) {
		return 0
	}
	return now.wall - now.at.Sub(l.at).Milliseconds()
}

// confirmed lets go of the limits that were new at a time: what they made due has been confirmed.
func (n newer) confirmed(now moment) {
	maps.DeleteFunc(n, func(_ uint32, l newLimit) bool { return !l.at.After(now.asked) })
}
