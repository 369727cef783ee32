package catalog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// merged is the additional state of a pack that replaced others.
type merged struct {
	oldest uint64   // the oldest hot file that went into the pack
	former []former // in the order of their ids, until the pack is uploaded
}

// former is a replaced pack that has an object. Until the merged pack is uploaded, a restore uses the former pack, so
// its object stays.
type former struct {
	id    uint64
	body  []byte
	claim uint64
}

// Replaces reports whether a pack replaced others whose objects stay until it is uploaded.
func (p *packs) Replaces(id uint64) bool {
	e, ok := p.byID.get(id)
	return ok && e.merged != nil && len(e.merged.former) > 0
}

// Former returns the objects of the packs that were merged into a pack. They stay only until that pack is uploaded.
func (p *packs) Former(id uint64) (objects []Object) {
	if e, ok := p.byID.get(id); ok && e.merged != nil {
		for _, f := range e.merged.former {
			objects = append(objects, Object{Pack: f.id, Claim: f.claim})
		}
	}
	return objects
}

// FormerObject is an object of Former.
type FormerObject struct {
	Object
	Size int64
}

// NeededFormer returns those objects of Former that a restore needs, because they hold a readable record.
func (l *Log) NeededFormer(id uint64) (objects []FormerObject) {
	e, ok := l.byID.get(id)
	if !ok || e.merged == nil {
		return nil
	}
	for _, f := range e.merged.former {
		d := f.decision()
		if slices.ContainsFunc(d.Segments, func(g Segment) bool { s, ok := l.byOrdinal.get(g.Ordinal); return ok && s.live(g.Last) }) {
			objects = append(objects, FormerObject{Object{Pack: f.id, Claim: f.claim}, d.Size})
		}
	}
	return objects
}

// oldest returns the oldest hot file in the pack, given its newest.
func (p *pack) oldest(file uint64) uint64 {
	if p.merged == nil {
		return file
	}
	return p.merged.oldest
}

func (l *Log) checkMerged(d Merged) (why string) {
	switch {
	case d.Pack == 0 || d.Pack != l.nextPack && d.Pack != l.skipped && !l.IsMerging(d.Pack):
		return fmt.Sprintf("the next pack is %d", l.nextPack)
	case d.Pack == math.MaxUint64:
		return "all ids of packs have been given"
	case len(d.From) == 0:
		return "it takes the place of no pack"
	}
	if why := d.packed(1).malformed(); why != "" {
		return why
	}
	before := uint64(0)
	var held []Segment
	for _, id := range d.From {
		p, ok := l.byID.get(id)
		switch {
		case id <= before:
			return fmt.Sprintf("pack %d after pack %d", id, before)
		case !ok:
			return fmt.Sprintf("there is no pack %d", id)
		}
		held, before = append(held, p.decision().Segments...), id
	}
	return l.unmerged(held, d.Segments)
}

// unmerged says why segments, sorted by ordinal, cannot be the result of joining those in held.
func (l *Log) unmerged(held, segments []Segment) (why string) {
	slices.SortFunc(held, byStream)
	for len(held) > 0 {
		n := 1
		for n < len(held) && held[n].Ordinal == held[0].Ordinal {
			n++
		}
		var g *Segment
		if len(segments) > 0 && segments[0].Ordinal == held[0].Ordinal {
			g, segments = &segments[0], segments[1:]
		}
		if why := l.unjoined(held[:n], g); why != "" {
			return fmt.Sprintf("stream %d: %s", held[0].Ordinal, why)
		}
		held = held[n:]
	}
	if len(segments) > 0 {
		return fmt.Sprintf("the packs hold nothing of stream %d", segments[0].Ordinal)
	}
	return ""
}

// byStream sorts by ordinal, and then by seq.
func byStream(a, b Segment) int {
	if a.Ordinal != b.Ordinal {
		return cmp.Compare(a.Ordinal, b.Ordinal)
	}
	return cmp.Compare(a.First, b.First)
}

// unjoined says why g cannot be the result of joining held, the segments of one stream. g may be nil.
func (l *Log) unjoined(held []Segment, g *Segment) (why string) {
	first := uint64(math.MaxUint64) // the first record that can be read, or none
	if s, ok := l.byOrdinal.get(held[0].Ordinal); ok && !s.deleted {
		first = s.first
	}
	for len(held) > 0 && (g == nil || held[0].Last < g.First) {
		if held[0].Last >= first {
			return fmt.Sprintf("segment %d-%d can still be read and is left out", held[0].First, held[0].Last)
		}
		held = held[1:]
	}
	switch {
	case g == nil:
		return ""
	case len(held) == 0 || g.First < held[0].First:
		return fmt.Sprintf("the packs hold no record %d", g.First)
	case first < g.First && held[0].First < g.First:
		return fmt.Sprintf("record %d can still be read and is left out", max(first, held[0].First))
	}
	newest := held[0].Newest
	for i, h := range held[1:] {
		if h.First != held[i].Last+1 {
			return fmt.Sprintf("segment %d-%d does not follow on record %d", h.First, h.Last, held[i].Last)
		}
		newest = max(newest, h.Newest)
	}
	if last := held[len(held)-1].Last; g.Last != last || g.Newest != newest {
		return fmt.Sprintf("it ends at %d with %d as its newest time, the packs at %d with %d", g.Last, g.Newest, last, newest)
	}
	return ""
}

func (l *Log) applyMerged(seq uint64, d Merged) (forgotten []*stream) {
	p := &pack{owner: l.packs.owner, sliced: d.Sliced != 0, rawBytes: d.Sliced, merged: &merged{oldest: math.MaxUint64}}
	p.setMissing(d.Missing)
	file := uint64(0)
	var held []Segment
	for _, id := range d.From {
		from, _ := l.byID.get(id)
		was := from.decision()
		file, p.merged.oldest = max(file, was.File), min(p.merged.oldest, from.oldest(was.File))
		held = append(held, was.Segments...)
		if from.merged != nil {
			p.merged.former = append(p.merged.former, from.merged.former...)
		}
		switch from.stage {
		case uploaded:
			p.merged.former = append(p.merged.former, former{id, from.body, from.claim})
		case uploading:
			l.retire(Object{Pack: id, Claim: from.claim})
			l.owed = seq
		}
		l.takeOut(id, from)
		l.lose(Leftovers{id, from.since})
	}
	slices.SortFunc(p.merged.former, func(a, b former) int { return cmp.Compare(a.id, b.id) })
	p.body = cloneBytes(appendPacked(nil, d.packed(file)))
	slices.SortFunc(held, byStream)
	forgotten = l.moveSegments(d, p, held)
	p.settle(file)
	made := l.IsMerging(d.Pack)
	switch {
	case made:
		l.erase(d.Pack)
		p.stage, p.claim = uploading, l.Claim()
	case d.Pack == l.skipped:
		l.skipped = 0
	default:
		l.nextPack++
	}
	l.addPack(d.Pack, p)
	l.shaped++
	if made {
		l.applyUploaded(seq, Uploaded{Pack: d.Pack})
	}
	l.noteLeftoversOfNew(d.Pack, d.Segments)
	return forgotten
}

// moveSegments replaces, in each stream, the segments in held by those of the merged pack.
func (l *Log) moveSegments(d Merged, p *pack, held []Segment) (forgotten []*stream) {
	rest := d.Segments
	for i, h := range held {
		if i > 0 && held[i-1].Ordinal == h.Ordinal {
			continue
		}
		var g *Segment
		if len(rest) > 0 && rest[0].Ordinal == h.Ordinal {
			g, rest = &rest[0], rest[1:]
			p.holds(g)
		}
		if _, ok := l.byOrdinal.get(h.Ordinal); !ok {
			continue
		}
		s := l.streams.edit(h.Ordinal)
		if s.segments = s.outside(d.From); g != nil {
			s.add(d.Pack, p, g)
			slices.SortFunc(s.segments, bySeq)
		}
		forgotten = l.forgetIfGone(s, forgotten)
	}
	return forgotten
}

// outside returns the segments that lie in none of packs, as a new list with room for one more. packs must be sorted.
func (s *stream) outside(packs []uint64) (kept []PackRun) {
	gone := func(r PackRun) bool {
		_, ok := slices.BinarySearch(packs, r.Pack)
		return ok
	}
	n := 0
	for _, r := range s.segments {
		if !gone(r) {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	kept = make([]PackRun, 0, n+1)
	for _, r := range s.segments {
		if !gone(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

// settle frees p.merged if it adds no information.
func (p *pack) settle(file uint64) {
	if m := p.merged; m != nil && m.oldest == file && len(m.former) == 0 {
		p.merged = nil
	}
}

// retireFormer retires the objects of the packs that p replaced. It is called when p is uploaded or dropped.
func (l *Log) retireFormer(seq uint64, p *pack) {
	if p.merged == nil || len(p.merged.former) == 0 {
		return
	}
	for _, f := range p.merged.former {
		l.retire(Object{Pack: f.id, Claim: f.claim})
		l.stored.add(-1, f.decision().Size)
	}
	l.owed = seq
	l.mergedBytes -= p.merged.bound()
	p.merged = &merged{oldest: p.merged.oldest}
	p.settle(p.decision().File)
	l.mergedBytes += p.merged.bound()
}

func (f former) decision() Packed { return (&pack{body: f.body}).decision() }

// bound returns the most bytes that m takes in a snapshot.
func (m *merged) bound() (n int) {
	if m == nil {
		return 0
	}
	for _, f := range m.former {
		n += len(f.body) + maxFormer
	}
	return n + maxMerged
}
