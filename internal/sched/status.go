package sched

import (
	"cmp"
	"errors"
	"maps"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
)

// Status is the part of State that can be read without the lock. Published copies share its maps, so the methods below
// replace these maps instead of changing them.
type Status struct {
	Actions  [MostActionKinds]Result // of the last action of each kind
	Moves    MoveErrors
	Troubles [MoveKinds]Trouble // like Moves, but kept while the move is retried
	Flush    Trouble            // of the last upload of the journal tail
	Visits   Visits

	Looked    bool  // this instance has read the manifest, so Shipped is valid
	Probed    bool  // the bucket has passed the probe
	Claimed   bool  // this instance has claimed the bucket
	Wrote     bool  // it has written a checkpoint with that claim
	Fenced    error // why this instance may no longer change the bucket
	Adoptions int   // how many adoptions of the bucket were begun

	Shipped   uint64            // the last decision in a checkpoint
	Told      *catalog.Catalog  // the catalog of the last checkpoint; nil until one was read or written
	ToldOpen  uint64            // the journal file that was open when this instance began that checkpoint
	Behind    bool              // an upload of an earlier instance is in no checkpoint
	Unshipped map[uint64]uint64 // this instance's uploads that are in no checkpoint: by pack, the seq of the decision
	Lacking   map[uint64]bool   // packs that lost their objects: they, or the packs that replaced them, are uploaded

	Wants Want // the pack that cannot be hydrated before another is evicted
}

// Result is the result of an action.
type Result struct {
	Err      error
	Ended    uint64 // State.ActionCount when the action ended
	FailedAt uint64 // the journal's count of changes at the failure, plus one; 0 allows another attempt
	Reported bool   // a lack of space was reported as an event, and has lasted since
}

// MoveErrors has the error of the last move of each kind.
type MoveErrors [MoveKinds]error

// Failure returns the first error that keeps packs from getting into the bucket, or nil.
func (e *MoveErrors) Failure() error {
	return cmp.Or(e[Look], e[Confirm], e[Probe], e[Claim], e[Upload], e[Ship])
}

// Trouble is the error of a request to the bucket, and its time.
type Trouble struct {
	Err error
	At  Moment
}

// Moment is a time by two clocks. The monotonic clock never jumps, but stands still while the machine sleeps. The wall
// clock includes that sleep.
type Moment struct {
	Time   time.Time
	WallMs int64
}

// Visits is the result of the checks whether the bucket is reachable.
type Visits struct {
	Wanted bool   // a caller wants a check
	Met    Moment // when the bucket was last reachable, and this store's or without an owner
	Missed Moment // when it last was not
	Err    error  // the error at that time, nil if the bucket was reachable since

	Asked   Moment // when a caller last asked
	Hurried Moment // when a polling caller last had failed moves retried
}

// Ended records the result of a check, or of another request that shows the same. It reports whether the result differs
// from the previous one.
func (v *Visits) Ended(at Moment, err error) (news bool) {
	v.Wanted = false
	news = (v.Err == nil) != (err == nil)
	if v.Err = err; err == nil {
		v.Met = at
	} else {
		v.Missed = at
	}
	return news
}

// NoSpace reports whether the last action of a kind has failed for lack of space.
func (s *Status) NoSpace(k ActionKind) bool { return errors.Is(s.Actions[k].Err, fsys.ErrNoSpace) }

// ClearFailure discards the failure of an action whose cause is gone, so that it is retried at once.
func (s *Status) ClearFailure(k ActionKind) { s.Actions[k].Err, s.Actions[k].FailedAt = nil, 0 }

// CutOff reports whether the store is fenced, or uploads fail at present.
func (s *Status) CutOff() bool { return s.Fenced != nil || s.Moves.Failure() != nil }

// AddUnshipped records an upload whose decision has the given seq.
func (s *Status) AddUnshipped(pack, seq uint64) { s.Unshipped = with(s.Unshipped, seq, pack) }

// SetShipped records a checkpoint of the decisions up to seq, which began while the journal file open was open.
func (s *Status) SetShipped(seq, open uint64) {
	s.Shipped, s.ToldOpen, s.Behind, s.Wrote = seq, open, false, true
	s.Unshipped = without(s.Unshipped, func(pack uint64) bool { return s.Unshipped[pack] <= seq })
}

// AddLacking records that the bucket lacks the objects of packs.
func (s *Status) AddLacking(packs ...uint64) { s.Lacking = with(s.Lacking, true, packs...) }

// DropLacking removes the packs for which drop returns true from Lacking.
func (s *Status) DropLacking(drop func(pack uint64) bool) { s.Lacking = without(s.Lacking, drop) }

// with returns a copy of m in which the keys have the value v.
func with[V any](m map[uint64]V, v V, keys ...uint64) map[uint64]V {
	next := make(map[uint64]V, len(m)+len(keys))
	maps.Copy(next, m)
	for _, k := range keys {
		next[k] = v
	}
	return next
}

// without returns m without some keys. It copies m only if it has such a key.
func without[V any](m map[uint64]V, drop func(uint64) bool) map[uint64]V {
	next := m
	for k := range m {
		if !drop(k) {
			continue
		}
		if len(next) == len(m) {
			next = maps.Clone(m)
		}
		delete(next, k)
	}
	return next
}
