package retention

import "github.com/aof2/aof/internal/catalog"

// Consumers are the durable consumers of a store. With full, a hold does not cover records on the local disk.
type Consumers interface {
	// Holds returns Guard.Held for one plan.
	Holds(full bool) func(ordinal uint32, last uint64) bool
	// Trimming prepares the trim of a stream's records up to last. Its result runs inside the decision. It returns
	// catalog.Trimmed.Place, and whether a consumer holds the records by then.
	Trimming(ordinal uint32, last uint64, full bool) func(*catalog.Catalog) (place uint64, held bool)
}

// consumed returns how many of the first due pieces of a stream no consumer holds.
func (p *Planner) consumed(h *Holding, due int) int {
	for p.guard.Held != nil && due > 0 && p.guard.Held(h.Ordinal, h.Pieces[due-1].Last) {
		due, p.waits, p.plan.Unread = due-1, true, true
	}
	return due
}

// GiveWay is called when appends have no space and no other work will free any. If consumers hold records that are
// beyond their limits, it has these trimmed, and returns true.
func (r *Retainer) GiveWay() bool {
	k := &r.known
	k.Lock()
	defer k.Unlock()
	if !k.unread || r.Manual {
		return false
	}
	k.unread, k.givesWay = false, true
	return true
}
