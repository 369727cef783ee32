package notes

import (
	"slices"
	"time"
)

// Untold is the owners that a store has replaced. They may have put objects of which no head has told.
type Untold struct {
	From   uint64    `json:"from,omitempty"`   // their first claim; 0 if a head may have told of their unknown objects
	Before uint64    `json:"before,omitempty"` // the claim that replaced theirs
	At     time.Time `json:"at,omitzero"`      // when that was

	// Earlier has From and Before of previous failovers, whose leaders' puts may have arrived after this one.
	Earlier [][2]uint64 `json:"earlier,omitempty"`
}

// maxFailovers is more than fit into the time in which a put may still arrive.
const maxFailovers = 128

// All returns From and Before of this and the previous failovers, the oldest first.
func (u Untold) All() [][2]uint64 {
	if u.From == 0 {
		return nil
	}
	return slices.Concat(u.Earlier[max(0, len(u.Earlier)+1-maxFailovers):], [][2]uint64{{u.From, u.Before}})
}

// Has reports whether the unknown objects under a claim may be deleted.
func (u Untold) Has(claim uint64) bool {
	return slices.ContainsFunc(u.All(), func(r [2]uint64) bool { return r[0] <= claim && claim < r[1] })
}

// Untold returns the zero value if the store has replaced no owner. Its At is a moment of the steady clock.
func (h *Home) Untold() Untold {
	h.mu.Lock()
	defer h.mu.Unlock()
	u := h.mu.state.Untold
	if !u.At.IsZero() {
		u.At = h.replaced
	}
	return u
}
