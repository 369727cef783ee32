package journal

import (
	"math"

	"github.com/aof2/aof/internal/read"
)

// WithoutFiles returns the journal of a view whose records all lie in packs or in memory. It has only lanes, which Show
// sets. CloseView ends it.
func WithoutFiles(cfg Config, store [16]byte) *Journal {
	j := newJournal(cfg, true)
	j.store, j.unusedPlace = store, math.MaxUint64 // the last life may go on appending
	j.mu.lanes[0] = newLane(0, 1)
	return j
}

// Shown is how far the records of a stream reach.
type Shown struct {
	First, Next uint64
	Place       uint64        // no record has a later place
	Frames      []read.Frames // that no pack has, in the order of their seqs
	Deleted     bool
}

// Show changes streams of a journal without files, by their ordinals. With anew, their Frames replace the earlier ones.
// placed is the place up to which the streams have all records. No bound moves back.
func (j *Journal) Show(streams map[uint32]*Shown, anew bool, placed uint64) {
	o := j.Order
	o.publishing.Lock()
	defer o.publishing.Unlock()
	j.mu.Lock()
	defer j.mu.Unlock()
	for ordinal, s := range streams {
		l := j.mu.lanes[ordinal]
		if s.Deleted {
			if delete(j.mu.lanes, ordinal); l != nil {
				l.end()
				l.Clear()
			}
			continue
		}
		if l == nil {
			l = newLane(ordinal, 1)
			j.mu.lanes[ordinal] = l
		}
		if s.Next > l.next {
			// A place of 0 would say that there is no record, but those of format 1 have no place.
			l.next = s.Next
			l.placed.Store(max(s.Place, l.placed.Load(), 1))
			o.tell(l)
		}
		l.Show(s.Frames, anew)
		l.SetDurable(l.next - 1)
		l.Trim(s.First)
	}
	o.placed = max(o.placed, placed)
	o.tail.Advance(o.placed)
}
