package notes

import "time"

// Untold is the owners that a store has replaced. They may have put objects of which no head has told.
type Untold struct {
	From   uint64    `json:"from,omitempty"`   // their first claim; 0 if a head may have told of their unknown objects
	Before uint64    `json:"before,omitempty"` // the claim that replaced theirs
	At     time.Time `json:"at,omitzero"`      // when that was
}

// Has reports whether the unknown objects under a claim may be deleted.
func (u Untold) Has(claim uint64) bool { return u.From != 0 && u.From <= claim && claim < u.Before }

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
