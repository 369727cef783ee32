package catalog

import "iter"

// trimMark is the last trim of a stream that has a Place.
type trimMark struct {
	place uint64 // Trimmed.Place
	seq   uint64 // of the decision
}

// mark records the place of a trim.
func (s *streams) mark(ordinal uint32, m trimMark) {
	s.marks.set(s.owner, ordinal, m)
	s.lastMarked = max(s.lastMarked, m.place)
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

// hasState reports whether a snapshot needs the feature featureState.
func (s *streams) hasState() bool { return s.StateStreams() > 0 || s.marks.size > 0 }
