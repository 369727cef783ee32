package catalog

import (
	"math"
	"slices"
	"sort"
)

// Restores says whether a restore from this log brings back record seq of a stream. pack is the pack whose object has
// the record. The object also has the records that follow, up to last. Both are 0 if the record does not come back.
// The answer is that of Restored, at a cost that does not depend on the size of the log.
func (l *Log) Restores(ordinal uint32, seq uint64) (pack, last uint64) {
	s, ok := l.byOrdinal.get(ordinal)
	if !ok || !s.live(seq) {
		return 0, 0
	}
	i := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].Last >= seq })
	if i == len(s.segments) || s.segments[i].First > seq {
		return 0, 0
	}
	g := s.segments[i]
	switch p, _ := l.byID.get(g.Pack); {
	case p.stage == uploaded && !p.lacks:
		return g.Pack, g.Last
	case p.stage == uploaded:
		return holding(p.decision(), g.Pack, ordinal, seq)
	case p.merged != nil:
		for _, f := range p.merged.former {
			if pack, last = holding(f.decision(), f.id, ordinal, seq); pack != 0 {
				break
			}
		}
	}
	return pack, last
}

// holding is Restores for the object of one pack.
func holding(d Packed, id uint64, ordinal uint32, seq uint64) (pack, last uint64) {
	i := slices.IndexFunc(d.Segments, func(g Segment) bool {
		return g.Ordinal == ordinal && g.First <= seq && seq <= g.Last
	})
	if i < 0 {
		return 0, 0
	}
	last = d.Segments[i].Last
	for _, m := range d.Missing {
		if m.Ordinal == ordinal && m.Last >= seq {
			last = min(last, m.First-1)
		}
	}
	if last < seq {
		return 0, 0
	}
	return id, last
}

// FirstNotUploaded returns the first live record of a stream in a sealed file or a pack that still has to be uploaded,
// or math.MaxUint64 if there is none.
func (c *Catalog) FirstNotUploaded(ordinal uint32) uint64 {
	s, _ := c.ByOrdinal(ordinal)
	first := uint64(math.MaxUint64)
	if at := slices.IndexFunc(s.Runs, func(r FileRun) bool {
		f, _ := c.File(r.File)
		return f.Pack == 0 && r.Last >= s.First
	}); at >= 0 {
		first = s.Runs[at].First
	}
	for i := 0; c.ToUploadCount() > 0 && i < len(s.Segments) && s.Segments[i].First < first; i++ {
		if g := s.Segments[i]; g.Last >= s.First && !c.Location(g.Pack).Uploaded {
			if former, _ := c.Restores(ordinal, g.Last); former == 0 { // a merged pack may add nothing
				first = g.First
			}
		}
	}
	return max(first, s.First)
}

// Removed returns the last record of a stream that is trimmed or deleted, 0 for none.
func (l *Log) Removed(ordinal uint32) uint64 {
	if l.Gone(ordinal) {
		return math.MaxUint64
	}
	if s, ok := l.byOrdinal.get(ordinal); ok {
		return s.first - 1
	}
	return 0
}

// Unsaved returns the live records that were damaged before a pack had them, and that no object has yet: a pack lacks
// them, or the pack that has them again is not uploaded. Records that were given up are left out.
func (l *Log) Unsaved() (all []Range) {
	for _, id := range l.lacking {
		open, _ := l.MissingIn(id)
		all = append(all, open...)
	}
	for id := range l.PacksToUpload() {
		p, _ := l.byID.get(id)
		if p.merged == nil {
			continue
		}
		for _, f := range p.merged.former {
			for _, m := range f.decision().Missing {
				if removed := l.Removed(m.Ordinal); removed < m.Last {
					all = append(all, Range{m.Ordinal, max(m.First, removed+1), m.Last})
				}
			}
		}
	}
	all, _ = split(Joined(all), l.givenUp)
	return all
}
