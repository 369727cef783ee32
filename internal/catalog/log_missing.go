package catalog

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// Range is consecutive records of one stream.
type Range struct {
	Ordinal     uint32
	First, Last uint64
}

// Joined sorts ranges, and joins those that touch.
func Joined(ranges []Range) (joined []Range) {
	slices.SortFunc(ranges, ByRange)
	for _, r := range ranges {
		if n := len(joined); n > 0 && joined[n-1].Ordinal == r.Ordinal && r.First <= joined[n-1].Last+1 {
			joined[n-1].Last = max(joined[n-1].Last, r.Last)
		} else {
			joined = append(joined, r)
		}
	}
	return joined
}

// ByRange sorts ranges by stream, and then by seq.
func ByRange(a, b Range) int {
	return cmp.Or(cmp.Compare(a.Ordinal, b.Ordinal), cmp.Compare(a.First, b.First))
}

// Within reports whether the records of r are all in the ranges, which are Joined.
func Within(ranges []Range, r Range) bool {
	at, ok := slices.BinarySearchFunc(ranges, r, ByRange)
	if !ok {
		at--
	}
	return at >= 0 && ranges[at].Ordinal == r.Ordinal && r.First >= ranges[at].First && r.Last <= ranges[at].Last
}

// extraMissing is the type of the extra with the records that a pack lacks. Its value is ranges:
//
//	number uvarint, at least 1, and for each: ordinal - that of the one before uvarint; less 0, in the first
//	                                          | first uvarint | last - first uvarint
//
// Ranges are sorted by ordinal and seq, and do not touch.
const extraMissing = 3

// withMissing returns the extras of a pack together with the one that lists what the pack lacks, if it lacks anything.
func withMissing(extras []Extra, missing []Range) []Extra {
	if len(missing) == 0 {
		return extras
	}
	return withExtra(extras, Extra{extraMissing, appendRanges(nil, missing)})
}

// withExtra returns sorted extras with one more.
func withExtra(extras []Extra, x Extra) []Extra {
	at, _ := slices.BinarySearchFunc(extras, x, func(a, b Extra) int { return cmp.Compare(a.Type, b.Type) })
	return slices.Insert(slices.Clone(extras), at, x)
}

// splitMissing is the inverse of withMissing.
func (r *reader) splitMissing(all []Extra) (extras []Extra, missing []Range) {
	at := slices.IndexFunc(all, func(x Extra) bool { return x.Type == extraMissing })
	if at < 0 {
		return all, nil
	}
	in := &reader{rest: all[at].Value}
	if missing = in.ranges(); in.err != nil || len(in.rest) > 0 {
		r.fail("impossible missing records")
	}
	if all = slices.Delete(all, at, at+1); len(all) == 0 {
		all = nil
	}
	return all, missing
}

func appendRanges(dst []byte, ranges []Range) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(ranges)))
	before := uint32(0)
	for _, m := range ranges {
		dst = appendUvarints(dst, uint64(m.Ordinal-before), m.First, m.Last-m.First)
		before = m.Ordinal
	}
	return dst
}

// ranges is the inverse of appendRanges.
func (r *reader) ranges() (ranges []Range) {
	var before Range
	for range r.count(minRange) {
		m := Range{Ordinal: before.Ordinal + uint32(r.upTo(uint64(math.MaxUint32-before.Ordinal))), First: r.uvarint()}
		m.Last = m.First + r.upTo(math.MaxUint64-m.First)
		ranges, before = append(ranges, m), m
	}
	if len(ranges) == 0 || misplaced(ranges) != "" {
		r.fail("impossible ranges")
	}
	return ranges
}

// misplaced says which range is impossible, out of order, or touches the one before.
func misplaced(ranges []Range) (why string) {
	var before Range
	for _, m := range ranges {
		if m.Ordinal == 0 || m.First == 0 || m.Last < m.First || m.Ordinal < before.Ordinal || m.Ordinal == before.Ordinal && m.First <= before.Last+1 {
			return fmt.Sprintf("records %d-%d of stream %d are missing, behind %d-%d of stream %d",
				m.First, m.Last, m.Ordinal, before.First, before.Last, before.Ordinal)
		}
		before = m
	}
	return ""
}

// misses says why d.Missing is invalid: each range has to lie in a segment.
func (d *Packed) misses() (why string) {
	if why := misplaced(d.Missing); why != "" {
		return why
	}
	segments := d.Segments
	for _, m := range d.Missing {
		for len(segments) > 0 && segments[0].Ordinal < m.Ordinal {
			segments = segments[1:]
		}
		if len(segments) == 0 || segments[0].Ordinal != m.Ordinal || m.First < segments[0].First || m.Last > segments[0].Last {
			return fmt.Sprintf("records %d-%d of stream %d are missing, and it has no such segment", m.First, m.Last, m.Ordinal)
		}
	}
	return ""
}

// setMissing keeps a copy of the ranges that the pack's decision lists as missing.
func (p *pack) setMissing(ranges []Range) {
	if p.lacks, p.missing = len(ranges) > 0, nil; p.lacks {
		kept := slices.Clone(ranges)
		p.missing = &kept
	}
}

// MissingIn returns the live records that a pack lacks: those still looked for, and those that were given up.
func (l *Log) MissingIn(pack uint64) (open, givenUp []Range) {
	p, ok := l.byID.get(pack)
	if !ok || !p.lacks {
		return nil, nil
	}
	return split(l.liveParts(*p.missing), l.givenUp)
}

// liveParts returns the records of the ranges that are neither trimmed nor deleted.
func (l *Log) liveParts(ranges []Range) (parts []Range) {
	for _, r := range ranges {
		if first, live := l.begins(r.Ordinal); live && r.Last >= first {
			parts = append(parts, Range{r.Ordinal, max(r.First, first), r.Last})
		}
	}
	return parts
}

// rangesOf returns those of some sorted ranges that belong to one stream.
func rangesOf(ranges []Range, ordinal uint32) []Range {
	from, _ := slices.BinarySearchFunc(ranges, Range{Ordinal: ordinal}, ByRange)
	to := from
	for to < len(ranges) && ranges[to].Ordinal == ordinal {
		to++
	}
	return ranges[from:to]
}

// Readable returns the live records that a pack has.
func (l *Log) Readable(pack uint64) (has []Range) {
	p, _ := l.byID.get(pack)
	if p == nil {
		return nil
	}
	d := p.decision()
	for _, s := range d.Segments {
		if first, live := l.begins(s.Ordinal); live && s.Last >= first {
			has = append(has, Range{s.Ordinal, max(s.First, first), s.Last})
		}
	}
	has, _ = split(has, d.Missing)
	return has
}

// lacksAny reports whether a pack lacks records.
func (p *packs) lacksAny(pack uint64) bool {
	e, ok := p.byID.get(pack)
	return ok && e.lacks
}

// Lacks reports whether a pack lacks a record.
func (p *packs) Lacks(pack uint64, ordinal uint32, seq uint64) bool {
	e, ok := p.byID.get(pack)
	return ok && e.lacks && Within(*e.missing, Range{ordinal, seq, seq})
}

// Lacking reports whether any pack lacks records.
func (p *packs) Lacking() bool { return len(p.lacking) > 0 }

// LackingPacks returns the packs that lack records, sorted. The list belongs to the catalog.
func (p *packs) LackingPacks() []uint64 { return slices.Clip(p.lacking) }

// noteLacking updates the list of packs that lack records, when a pack is added, rewritten or removed.
func (p *packs) noteLacking(id uint64, lacks bool) {
	at, known := slices.BinarySearch(p.lacking, id)
	switch {
	case known && !lacks:
		p.lacking = without(p.lacking, at)
	case lacks && !known:
		p.lacking = slices.Concat(p.lacking[:at], []uint64{id}, p.lacking[at:])
	}
}

func (l *Log) checkGivenUp(d GivenUp) (why string) {
	if len(d.Records) == 0 {
		return "there are none"
	}
	if why := misplaced(d.Records); why != "" {
		return why
	}
	for _, r := range d.Records {
		if why := l.checkKnown(r.Ordinal); why != "" {
			return why
		}
	}
	return ""
}

// pruneGivenUp removes deleted and trimmed records from givenUp.
func (l *Log) pruneGivenUp() { l.givenUp = l.liveParts(l.givenUp) }

// regain removes from givenUp the records that a merged pack has again. If they are lost again, that is a new loss.
func (l *Log) regain(d Merged) {
	for _, pack := range d.From {
		if _, givenUp := l.MissingIn(pack); len(givenUp) > 0 {
			found, _ := split(givenUp, d.Missing)
			l.givenUp, _ = split(l.givenUp, found)
		}
	}
}

// split divides ranges into the parts outside by and the parts inside. by must be sorted.
func split(ranges, by []Range) (outside, inside []Range) {
	for _, m := range ranges {
		for _, g := range rangesOf(by, m.Ordinal) {
			if g.Last < m.First || g.First > m.Last {
				continue
			}
			if g.First > m.First {
				outside = append(outside, Range{m.Ordinal, m.First, g.First - 1})
			}
			inside = append(inside, Range{m.Ordinal, max(m.First, g.First), min(m.Last, g.Last)})
			m.First = g.Last + 1
		}
		if m.First <= m.Last {
			outside = append(outside, m)
		}
	}
	return outside, inside
}
