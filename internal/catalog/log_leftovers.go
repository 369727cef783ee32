package catalog

import (
	"cmp"
	"slices"
)

// Leftovers are the deleted or trimmed records in a pack, which may have live records too. They stay until the pack is
// rewritten without them, or dropped. Records of state streams do not count: they hold nothing that must be erased, and
// would have every pack rewritten.
type Leftovers struct {
	Pack  uint64
	Since int64 // when the first of them was deleted or trimmed, in milliseconds; at least 1
}

// leftovers is what a Log knows of such records.
type leftovers struct {
	died int64       // time of the last delete or trim, in milliseconds; 0 if there was none
	list []Leftovers // sorted by their age; no element is ever overwritten
}

// NextLeftovers returns the leftovers that follow behind, among those of all packs, oldest first. Pass the zero value
// to get the oldest.
func (m *leftovers) NextLeftovers(behind Leftovers) (r Leftovers, ok bool) {
	at, found := slices.BinarySearchFunc(m.list, behind, byAge)
	if found {
		at++
	}
	if at == len(m.list) {
		return Leftovers{}, false
	}
	return m.list[at], true
}

func byAge(a, b Leftovers) int {
	return cmp.Or(cmp.Compare(a.Since, b.Since), cmp.Compare(a.Pack, b.Pack))
}

// dies notes the time of a delete or trim. A time before 1970 counts as 1, because 0 means none.
func (m *leftovers) dies(timeMs int64) { m.died = max(1, timeMs) }

// AnyDied reports whether anything was ever deleted or trimmed.
func (m *leftovers) AnyDied() bool { return m.died != 0 }

// LastDied returns the time of the last delete or trim, in milliseconds; 0 if there was none.
func (m *leftovers) LastDied() int64 { return m.died }

// add inserts the leftovers of another pack into the sorted list.
func (m *leftovers) add(r Leftovers) {
	at, _ := slices.BinarySearchFunc(m.list, r, byAge)
	if at == len(m.list) {
		m.list = append(m.list, r)
		return
	}
	m.list = slices.Concat(m.list[:at], []Leftovers{r}, m.list[at:])
}

// lose takes the leftovers of a removed pack out of the list, if it has any.
func (m *leftovers) lose(r Leftovers) {
	if at, ok := slices.BinarySearchFunc(m.list, r, byAge); ok {
		m.list = without(m.list, at)
	}
}

// LeftoversSince is since when a pack has leftovers, in milliseconds; 0 when it has none.
func (p *packs) LeftoversSince(pack uint64) int64 {
	e, ok := p.byID.get(pack)
	if !ok {
		return 0
	}
	return e.since
}

// noteLeftovers notes that a pack has leftovers from now on, if it had none.
func (l *Log) noteLeftovers(id uint64) {
	if p, _ := l.byID.get(id); p.since != 0 {
		return
	}
	l.packs.edit(id).since = l.died
	l.leftovers.add(Leftovers{id, l.died})
}

// noteLeftoversOfNew notes the leftovers of a new pack. Its dead records died while the pack was being written, or
// earlier in a hot file. The exact time is no longer known, so the last delete or trim serves as an upper bound.
func (l *Log) noteLeftoversOfNew(id uint64, segments []Segment) {
	if l.died != 0 && slices.ContainsFunc(segments, l.hasLeftovers) {
		l.noteLeftovers(id)
	}
}

// hasLeftovers reports whether some of a segment cannot be read any more.
func (l *Log) hasLeftovers(g Segment) bool {
	s, ok := l.byOrdinal.get(g.Ordinal)
	return !ok || !s.live(g.First) && !IsState(s.name)
}

// findLeftovers builds the list from the packs' entries.
func (l *Log) findLeftovers() {
	for _, id := range l.packOrder {
		if p, _ := l.byID.get(id); p.since != 0 {
			l.leftovers.list = append(l.leftovers.list, Leftovers{id, p.since})
		}
	}
	slices.SortFunc(l.leftovers.list, byAge)
}
