package notes

import (
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/fsys"
)

// This file remembers where a store was when it last changed its bucket, so that a copy of the store does not delete what the
// original has there. For the same purpose, that nothing is erased too early, it remembers until when something may still arrive there.
//
// A directory that was copied, restored from a backup or cloned with its machine takes the bucket like any later life of the store.
// The original may still be in use, and may need every object that was there before. So what is not needed here any more stays in
// the bucket for a while if it was put there from another place.
//
// How long that has been is not what the clock says: one that was behind when the time began, or that is ahead now, would have
// objects erased early. While the store is open the time is measured, and each time that it was closed counts for mostClosed at most.

// HomeName is the file in the store's directory, a note.
const HomeName = "home"

// Grace is for how long at least an object stays that was put from another place, from when nobody needs it here.
const Grace = 7 * 24 * time.Hour

// mostClosed is how much of the time between two lives counts, of which only the clock tells how long it was.
const mostClosed = 24 * time.Hour

// Home is where a store is, and what follows for its bucket. Its methods are for any goroutine. The zero Home was never elsewhere.
type Home struct {
	fs  fsys.FS
	now func() time.Time

	replaced time.Time // Untold.At, by the steady clock

	mu struct {
		sync.Mutex
		state   state
		said    *state    // what the file says, nil if there is none
		came    string    // what differs from where the store was, "" if nothing
		changed bool      // the file does not say all of state
		wrote   time.Time // when that was last written, or read
	}
}

// state is what the file says. There its dates are those of the store's clock; in memory they are moments of this life, see recall.
type state struct {
	Place   fsys.Identity `json:"place"`
	Foreign uint64        `json:"foreign,omitempty"` // objects under claims up to this one were put from another place
	Copied  time.Time     `json:"copied,omitzero"`   // when the directory was found to be another one
	Untold  Untold        `json:"untold,omitzero"`
	Waiting *waiting      `json:"waiting,omitempty"`
	Landing *landing      `json:"landing,omitempty"`
	Written time.Time     `json:"written,omitzero"` // when the file was; zero where a version wrote it that did not measure, and believed the clock
}

// recall turns the dates of a file into moments from which on the time is measured. One that lies in the future was stored while the clock
// was ahead, and counts as now.
func (s state) recall(now time.Time) state {
	moment := func(date time.Time) time.Time {
		if s.Written.IsZero() {
			return time.Now().Add(-max(0, now.Sub(date)))
		}
		measured, closed := s.Written.Sub(date), now.Sub(s.Written)
		return time.Now().Add(-max(0, measured) - min(max(0, closed), mostClosed))
	}
	if !s.Copied.IsZero() {
		s.Copied = moment(s.Copied)
	}
	if s.Waiting != nil {
		s.Waiting = &waiting{moment(s.Waiting.Since), s.Waiting.Packs}
	}
	if l := s.Landing; l != nil {
		left := l.Until.Sub(now)
		if now.Before(s.Written) {
			left = l.Until.Sub(s.Written)
		}
		s.Landing = &landing{time.Now().Add(min(left, mostClosed)), l.Packs, l.Claim} // it never takes that long
	}
	return s
}

// dated is what a file says that is written now.
func (s state) dated(now time.Time) state {
	if !s.Copied.IsZero() {
		s.Copied = now.Add(-time.Since(s.Copied))
	}
	if s.Waiting != nil {
		s.Waiting = &waiting{now.Add(-time.Since(s.Waiting.Since)), s.Waiting.Packs}
	}
	if l := s.Landing; l != nil {
		s.Landing = &landing{now.Add(time.Until(l.Until)), l.Packs, l.Claim}
	}
	s.Written = now
	return s
}

// measures reports whether a time had not ended when the file was written.
func (s *state) measures(written time.Time) bool {
	return !s.Copied.IsZero() && written.Sub(s.Copied) < Grace || s.Waiting != nil && written.Sub(s.Waiting.Since) < Grace
}

// landing is what may still appear in the bucket because it was put before the store was closed.
type landing struct {
	Until time.Time `json:"until"`
	Packs []uint64  `json:"packs,omitempty"`
	Claim uint64    `json:"claim,omitempty"`
}

// Landing is which objects may still appear, and for how long: those of some packs, and all under claims up to one.
type Landing struct {
	For   time.Duration
	Packs []uint64
	Claim uint64
}

// waiting are foreign objects that nobody needed here at a time. A set at a time is enough: what comes later waits for the next one.
type waiting struct {
	Since time.Time `json:"since"`
	Packs []uint64  `json:"packs"` // of the objects, in order
}

// OpenHome looks where the store is, and changes nothing. claim is the last one under which the store has changed its bucket, 0 for none.
// A store whose file is missing or damaged came from elsewhere: it was restored from its bucket, or a version wrote it that makes
// no such file, and then it may be a copy too.
func OpenHome(fsy fsys.FS, claim uint64, now func() time.Time) *Home {
	h := &Home{fs: fsy, now: now}
	s, found := Read[state](fsy, HomeName)
	if s = s.recall(now()); found {
		said := s
		h.mu.said = &said
	}
	here := fsy.Where()
	switch {
	case found:
		h.mu.came = s.Place.Left(here)
	case claim != 0:
		h.mu.came = "an unknown location"
		s.Untold.At = now()
	}
	h.replaced = time.Now().Add(-max(0, now().Sub(s.Untold.At)))
	if h.mu.came != "" {
		s.Foreign = max(s.Foreign, claim)
		if s.Place.Directory != here.Directory || !found {
			s.Copied = time.Now()
		}
	}
	h.mu.changed = !found || s.Place != here || h.mu.came != ""
	s.Place = here
	h.mu.state, h.mu.wrote = s, time.Now()
	return h
}

// Settle notes that a store which is about to be restored in fsy is the only one in use: it was never elsewhere.
func Settle(fsy fsys.FS, now func() time.Time, u Untold) error {
	return (&Home{fs: fsy, now: now}).write(state{Place: fsy.Where(), Untold: u})
}

// Came says what differs from where the store was, "" if nothing does. The second time it says nothing.
func (h *Home) Came() (from string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	from, h.mu.came = h.mu.came, ""
	return from
}

// Elsewhere reports whether the store was in another place when it last changed its bucket.
func (h *Home) Elsewhere() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.came != ""
}

// Confirm says that nobody else needs what is in the bucket: this is the store's only place.
func (h *Home) Confirm() {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.state
	h.mu.changed = h.mu.changed || s.Foreign != 0
	s.Foreign, s.Copied, s.Waiting = 0, time.Time{}, nil
}

// Share says that the store has taken its bucket from another copy of it, under a claim. What was there before stays for a while, so
// that the other can take it back.
func (h *Home) Share(claim uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.state
	s.Foreign, s.Copied, h.mu.changed = claim-1, time.Time{}, true
}

// MayMerge reports whether a pack may be merged that has an object under a claim. That adds to the bucket what the store has there
// already, so a copy that may only be a trial does not do it at once.
func (h *Home) MayMerge(claim uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.state
	return claim > s.Foreign || claim == 0 || s.Copied.IsZero() || time.Since(s.Copied) >= Grace
}

// MergesFrom says from when on a pack may be merged that has an object under a claim: the zero time is at once.
func (h *Home) MergesFrom(claim uint64) time.Time {
	if h.MayMerge(claim) {
		return time.Time{}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now().Add(Grace - time.Since(h.mu.state.Copied))
}

// Keeps reports whether there may be objects that MayErase refuses.
func (h *Home) Keeps() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.state.Foreign != 0
}

// MayErase reports whether the object of a pack may be erased that nobody needs here.
func (h *Home) MayErase(pack, claim uint64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.state
	if claim > s.Foreign {
		return true
	}
	if s.Waiting == nil || time.Since(s.Waiting.Since) < Grace {
		return false
	}
	_, waited := slices.BinarySearch(s.Waiting.Packs, pack)
	return waited
}

// Wait begins the time of objects that may not be erased yet, given by their packs in order, unless that of others has not ended.
// It returns how long it takes until some of them may be.
func (h *Home) Wait(packs []uint64) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.mu.state
	if w := s.Waiting; w == nil || time.Since(w.Since) >= Grace {
		s.Waiting, h.mu.changed = &waiting{Since: time.Now(), Packs: packs}, true
	}
	return Grace - time.Since(s.Waiting.Since)
}

// Until says when the object of a pack may be erased that nobody needs here: the zero time is at once.
func (h *Home) Until(pack, claim uint64) time.Time {
	if h.MayErase(pack, claim) {
		return time.Time{}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	w := h.mu.state.Waiting
	if w == nil || time.Since(w.Since) >= Grace {
		return h.now().Add(Grace)
	}
	until := h.now().Add(Grace - time.Since(w.Since))
	if _, waits := slices.BinarySearch(w.Packs, pack); !waits {
		until = until.Add(Grace) // it waits for its turn
	}
	return until
}

// Landing is what may still appear that was put before the store was closed.
func (h *Home) Landing() Landing {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.mu.state.Landing
	if l == nil || time.Until(l.Until) <= 0 {
		return Landing{}
	}
	return Landing{time.Until(l.Until), l.Packs, l.Claim}
}

// Leave notes that for the next life, and how much has passed of the times that are measured. The store is being closed. Nothing else is
// written: a life that did not change the bucket does not say that it was here. If there is no file, the next life comes from elsewhere as
// well, and erases nothing of earlier ones.
func (h *Home) Leave(l Landing) error {
	h.mu.Lock()
	said, wrote := h.mu.said, h.mu.wrote
	h.mu.Unlock()
	if said == nil || l.For <= 0 && !said.measures(wrote) {
		return nil
	}
	s := *said
	if l.For > 0 {
		s.Landing = &landing{time.Now().Add(l.For), l.Packs, l.Claim}
	}
	return h.write(s)
}

// Save writes down what has changed, and each day how much has passed of the times that are measured. As long as it has not, nothing is
// erased that would not be otherwise: the next life finds that the store was elsewhere, or begins to wait anew.
func (h *Home) Save() error {
	h.mu.Lock()
	s, changed := h.mu.state, h.mu.changed || h.mu.state.measures(h.mu.wrote) && time.Since(h.mu.wrote) >= mostClosed
	h.mu.changed = false
	h.mu.Unlock()
	if !changed {
		return nil
	}
	err := h.write(s)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.mu.changed = true
	} else {
		h.mu.said, h.mu.wrote = &s, time.Now()
	}
	return err
}

func (h *Home) write(s state) error {
	s = s.dated(h.now())
	return Write(h.fs, HomeName, &s)
}
