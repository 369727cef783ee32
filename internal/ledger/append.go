package ledger

import (
	"errors"
	"math"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
)

// Streams finds and creates the streams of a commit, in the step that accepts it. No stream is created or deleted by
// others during that step.
type Streams interface {
	// Find sets the lanes of the commit's parts. It returns the streams that have to be created, with the next ordinals
	// and with different names.
	Find(*catalog.Catalog) ([]catalog.Created, error)
	// Made is called once the commit is accepted, before other goroutines see its new streams.
	Made(journal.Ticket)
}

// Append accepts a commit together with the decisions that it needs: the beginning of this life, and the creation of
// streams. So these take no sync of their own. streams is nil if the parts have their lanes. The error is that of Find,
// a *catalog.IllegalError, or that of journal.TryCommit.
func (l *Ledger) Append(c *journal.Commit, streams Streams, w *journal.Waiter) (t journal.Ticket, err error) {
	l.mu.Lock()
	defer l.mu.journal.TellClock() // the callback may call the store, or panic
	defer l.mu.Unlock()
	var created []catalog.Decision
	if streams != nil {
		if created, err = l.findLocked(streams); err != nil {
			return t, err
		}
	}
	all, encoded := l.precededLocked(true, created...)
	c.Decisions = encoded
	decided, t, err := l.mu.journal.TryCommit(c, w)
	if errors.Is(err, journal.ErrTooLarge) && len(created) == 0 && len(all) > 0 {
		// The records may fill a whole hot file, so the life begins in a step of its own.
		if decided, err = l.mu.journal.TryDecide(encoded, false, nil, nil); err == nil {
			l.acceptedLocked(all, encoded, decided)
			all, c.Decisions = nil, nil
			_, t, err = l.mu.journal.TryCommit(c, w)
		}
	}
	if err != nil {
		return journal.Ticket{}, err
	}
	l.acceptedLocked(all, encoded, decided)
	if len(created) > 0 {
		streams.Made(decided)
	}
	return t, nil
}

// findLocked returns the checked decisions that create streams.
func (l *Ledger) findLocked(streams Streams) (all []catalog.Decision, err error) {
	created, err := streams.Find(l.mu.catalog)
	if err != nil {
		return nil, err
	}
	for _, d := range created {
		all = append(all, d)
		// The catalog has not folded the streams before d, so it expects the first ordinal. The last one is never given.
		if d.Ordinal != math.MaxUint32 {
			d.Ordinal = l.mu.catalog.NextOrdinal()
		}
		if err := l.mu.catalog.Check(d); err != nil {
			return nil, err
		}
	}
	return all, nil
}
