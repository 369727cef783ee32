package catalog

import "iter"

// Visible is ByName for a name that a caller has supplied. It does not find state streams.
func (c *Catalog) Visible(name string) (StreamState, bool) {
	if IsState(name) {
		return StreamState{}, false
	}
	return c.ByName(name)
}

// TrimmedAfter yields the live streams from which a decision after seq may have trimmed a record after place. A
// consumer at that place, which was started or reset at that decision, has lost records of these streams.
func (c *Catalog) TrimmedAfter(place, seq uint64) iter.Seq[StreamState] {
	return func(yield func(StreamState) bool) {
		if c.lastMarked <= place {
			return
		}
		for ordinal, m := range c.marks.all() {
			if m.place <= place || m.seq <= seq {
				continue
			}
			if s, _ := c.ByOrdinal(ordinal); !yield(s) {
				return
			}
		}
	}
}
