package catalog

import (
	"maps"
	"math/rand/v2"
	"slices"
)

type record struct {
	ordinal uint32
	seq     uint64
}

// isHot reports whether the hot file is there that a pack was cut from.
func (m *model) isHot(p Packed) bool { return m.index(p.File) >= 0 && m.packed[p.File] == p.Pack }

// isAll reports whether segments are all runs of a file that can be read, and no other records.
func (m *model) isAll(segments []Segment, file uint64) bool {
	runs := m.files[m.index(file)].Runs
	for _, r := range runs {
		if m.live(r.Ordinal, r.Last) && !slices.ContainsFunc(segments, func(g Segment) bool { return g.Ordinal == r.Ordinal }) {
			return false
		}
	}
	return !slices.ContainsFunc(segments, func(g Segment) bool {
		return !slices.ContainsFunc(runs, func(r Run) bool {
			return r.Ordinal == g.Ordinal && r.First == g.First && r.Last == g.Last && r.Newest == g.Newest
		})
	})
}

// cutAnew makes a merge that takes the place of a pack that lacks records, out of its hot file.
func (m *model) cutAnew(d Merged, p Packed) Merged {
	d.From, d.Segments = []uint64{p.Pack}, slices.Clone(p.Segments)
	d.Places, d.Sliced = p.Places, p.Sliced
	d.Missing = slices.Clone(p.Missing[1:])
	if len(d.Missing) == 0 {
		d.Missing = nil
	}
	return d
}

func (m *model) legalGivenUp(d GivenUp) bool {
	for i, r := range d.Records {
		s := m.streams[r.Ordinal]
		if s == nil || s.deleted || !inOrder(d.Records[:i], r) {
			return false
		}
	}
	return len(d.Records) > 0
}

// inOrder reports whether a range may stand behind others.
func inOrder(before []Range, r Range) bool {
	if r.First == 0 || r.Last < r.First {
		return false
	}
	return !slices.ContainsFunc(before, func(b Range) bool { return b.Ordinal > r.Ordinal || b.Ordinal == r.Ordinal && b.Last+1 >= r.First })
}

func (m *model) giveUp(d GivenUp) {
	for _, r := range d.Records {
		for seq := r.First; seq <= r.Last; seq++ {
			m.givenUp[record{r.Ordinal, seq}] = true
		}
	}
}

// regain forgets that records were given up which a merged pack has again.
func (m *model) regain(d Merged) {
	maps.DeleteFunc(m.givenUp, func(lost record, _ bool) bool {
		has := func(r Range) bool { return r.Ordinal == lost.ordinal && r.First <= lost.seq && lost.seq <= r.Last }
		return !slices.ContainsFunc(d.Missing, has) && slices.ContainsFunc(d.From, func(id uint64) bool {
			from, _ := m.packByID(id)
			return slices.ContainsFunc(from.Missing, has)
		})
	})
}

// lacksItsOwn reports whether each record that a pack lacks is in one of its segments.
func lacksItsOwn(d Packed) bool {
	for i, r := range d.Missing {
		in := func(g Segment) bool { return g.Ordinal == r.Ordinal && g.First <= r.First && r.Last <= g.Last }
		if !inOrder(d.Missing[:i], r) || !slices.ContainsFunc(d.Segments, in) {
			return false
		}
	}
	return true
}

// randomMissing are records of segments, and seldom others.
func randomMissing(rng *rand.Rand, segments []Segment) (missing []Range) {
	if rng.IntN(4) > 0 {
		return nil
	}
	for _, g := range segments {
		if rng.IntN(2) == 0 || g.Last < g.First || g.First == 0 {
			continue
		}
		r := Range{g.Ordinal, g.First + rng.Uint64N(min(g.Last-g.First, 50)+1), g.Last}
		if rng.IntN(2) == 0 {
			r.Last = r.First
		}
		if rng.IntN(50) == 0 {
			r.Last++
		}
		missing = append(missing, r)
	}
	return missing
}

func randomGivenUp(rng *rand.Rand, m *model) (d GivenUp) {
	for _, o := range slices.Sorted(maps.Keys(m.streams)) {
		if s := m.streams[o]; !s.deleted && rng.IntN(3) == 0 || rng.IntN(60) == 0 {
			first := 1 + rng.Uint64N(s.next)
			d.Records = append(d.Records, Range{o, first, first + rng.Uint64N(5)})
		}
	}
	return d
}

// missing are the records that nothing holds, and of these the ones that were given up.
func (m *model) missing() (all [2][]Range) {
	for _, o := range slices.Sorted(maps.Keys(m.streams)) {
		s := m.streams[o]
		for seq := s.first; seq < s.next && !s.deleted; seq++ {
			if !m.lacks(o, seq) {
				continue
			}
			kind := 0
			if m.givenUp[record{o, seq}] {
				kind = 1
			}
			all[kind] = Joined(append(all[kind], Range{o, seq, seq}))
		}
	}
	return all
}

// lacks reports whether neither a sealed file nor a pack has a record, or a pack that should have it lacks it.
func (m *model) lacks(ordinal uint32, seq uint64) bool {
	held := slices.ContainsFunc(m.runs(ordinal), func(r FileRun) bool { return r.First <= seq && seq <= r.Last })
	for _, p := range m.packs {
		for _, g := range p.Segments {
			held = held || g.Ordinal == ordinal && g.First <= seq && seq <= g.Last
		}
		if slices.ContainsFunc(p.Missing, func(r Range) bool { return r.Ordinal == ordinal && r.First <= seq && seq <= r.Last }) {
			return true
		}
	}
	return !held
}

func missing(c *Catalog) (all [2][]Range) {
	all[0], all[1] = c.Missing()
	return all
}
