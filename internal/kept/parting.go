package kept

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"

	"github.com/aof2/aof/internal/catalog"
)

// Parting compares the history of a directory with the one that has won. It does no I/O: the caller reads the records
// from Start on, and shows each of them to See.
type Parting struct {
	ours, theirs *catalog.Catalog
	place        uint64 // the other history has none of our records from this place on
	packed       uint64 // the other history has its records up to this place in packs
	streams      map[uint32]*Stream
	missing      []catalog.Range // the records that the other history knows of and has lost
}

// Part finds where two histories of a store part. reach is a place up to which the directory has uploaded all records.
func Part(ours, theirs *catalog.Catalog, reach uint64) *Parting {
	p := &Parting{ours: ours, theirs: theirs, packed: theirs.LastPacked(), streams: map[uint32]*Stream{}}
	p.place, p.missing = p.partsAt(reach), theirs.Unsaved()
	for s := range ours.Unsorted() {
		if catalog.IsState(s.Name) { // the other history has its own state
			continue
		}
		t, known := theirs.ByOrdinal(s.Ordinal)
		same := known && sameStream(&s, &t)
		p.streams[s.Ordinal] = &Stream{Name: s.Name, Metadata: s.Options, ID: s.Ordinal, Same: same}
	}
	return p
}

// sameStream tells streams apart that got one ordinal in two histories.
func sameStream(a, b *catalog.StreamState) bool {
	return a.Name == b.Name && a.CreatedMs == b.CreatedMs
}

// partsAt returns the end of the newest life that both histories know, in the history where it ends first.
func (p *Parting) partsAt(reach uint64) uint64 {
	oldest := uint64(math.MaxUint64) // the first place of our oldest life
	for {
		life, end := p.ours.LifeAt(oldest - 1)
		if life.First == 0 {
			break
		}
		if theirs, ends := p.theirs.LifeAt(life.First); life.Number != 0 && theirs == life {
			return min(end, p.orPacked(ends))
		}
		oldest = life.First
	}
	if p.theirs.MayForget() {
		return reach + 1
	}
	// The histories share only records of versions that knew no lives.
	_, ends := p.theirs.LifeAt(0)
	return min(oldest, p.orPacked(ends))
}

// orPacked bounds a life to which the other history gives no end: only its packed records are certainly there.
func (p *Parting) orPacked(end uint64) uint64 {
	if end == math.MaxUint64 {
		return p.packed + 1
	}
	return end
}

// has reports whether the other history has packed or trimmed the records first to last of a stream, which lie before
// the parting. It can lack some, because packs are not always uploaded in the order of their records.
func (p *Parting) has(ordinal uint32, first, last uint64) bool {
	t, known := p.theirs.ByOrdinal(ordinal)
	if !known || t.Deleted {
		return p.theirs.Gone(ordinal)
	}
	first = max(first, t.First)
	at := sort.Search(len(t.Segments), func(i int) bool { return t.Segments[i].Last >= first })
	for _, g := range t.Segments[at:] {
		if g.First > first || p.theirs.PlacesIn(g.Pack).First >= p.place {
			break
		}
		if first = g.Last + 1; first > last {
			break
		}
	}
	return first > last && p.streams[ordinal].Same
}

// Start returns the seq from which on a stream may have records that the other history lacks.
func (p *Parting) Start(ordinal uint32) uint64 {
	s, _ := p.ours.ByOrdinal(ordinal)
	start := s.First
	for _, g := range s.Segments {
		if g.Last < start {
			continue
		}
		if p.ours.PlacesIn(g.Pack).Last >= p.place || !p.has(ordinal, start, g.Last) {
			break
		}
		if p.lost(ordinal, start, g.Last) && p.onDisk(&s, g) { // this may be the last copy
			break
		}
		start = g.Last + 1
	}
	return start
}

// lost reports whether the other history has lost one of the records first to last, as with a missing pack.
func (p *Parting) lost(ordinal uint32, first, last uint64) bool {
	at := sort.Search(len(p.missing), func(i int) bool {
		m := p.missing[i]
		return m.Ordinal > ordinal || m.Ordinal == ordinal && m.Last >= first
	})
	return at < len(p.missing) && p.missing[at].Ordinal == ordinal && p.missing[at].First <= last
}

// onDisk reports whether the directory has a segment in a local pack or in a hot file.
func (p *Parting) onDisk(s *catalog.StreamState, g catalog.PackRun) bool {
	return !p.ours.Location(g.Pack).Evicted || len(s.Runs) > 0 && s.Runs[0].First <= g.Last
}

// lacks reports whether the other history never had a record, or has lost it.
func (p *Parting) lacks(ordinal uint32, seq, place uint64) bool {
	return place >= p.place || place <= p.packed && (!p.has(ordinal, seq, seq) || p.lost(ordinal, seq, seq))
}

// See notes a record of the directory. The records of a stream come in their order.
func (p *Parting) See(ordinal uint32, seq, place uint64) {
	if s := p.streams[ordinal]; p.lacks(ordinal, seq, place) {
		s.Seqs = extend(s.Seqs, seq, seq)
	}
}

// Unreadable notes damaged records, and reports whether the other history may lack them.
func (p *Parting) Unreadable(ordinal uint32, first, last uint64) bool {
	s := p.streams[ordinal]
	if len(s.Seqs) == 0 && s.Same && p.packedBefore(ordinal, last) && p.has(ordinal, first, last) {
		return false
	}
	s.Unreadable = extend(s.Unreadable, first, last)
	return true
}

// packedBefore reports whether the other history has a record of that seq from before the parting. A trim point says
// nothing of that, because the history may have given the seq again.
func (p *Parting) packedBefore(ordinal uint32, seq uint64) bool {
	t, _ := p.theirs.ByOrdinal(ordinal)
	return slices.ContainsFunc(t.Segments, func(g catalog.PackRun) bool {
		return g.First <= seq && seq <= g.Last && p.theirs.PlacesIn(g.Pack).Last < p.place
	})
}

// Keeps reports whether a record that See has seen is to be kept.
func (p *Parting) Keeps(ordinal uint32, seq, place uint64) bool {
	return p.lacks(ordinal, seq, place) && !p.deleted(p.streams[ordinal])
}

// deleted reports whether the other history had the stream, and has deleted it. Its catalog may have forgotten the
// stream. Then a record that both histories had proves that the ordinal meant this stream there.
func (p *Parting) deleted(s *Stream) bool {
	if !p.theirs.Gone(s.ID) {
		return false
	}
	if _, known := p.theirs.ByOrdinal(s.ID); known {
		return s.Same
	}
	ours, _ := p.ours.ByOrdinal(s.ID)
	return len(s.Seqs) == 0 || s.Seqs[0].First > ours.First || slices.ContainsFunc(ours.Segments, p.isShared)
}

func (p *Parting) isShared(g catalog.PackRun) bool { return p.ours.PlacesIn(g.Pack).Last < p.place }

// Streams returns the streams in which the histories differ, once See has seen all records. dropped counts the records
// that are not kept, because the other history has deleted their stream.
func (p *Parting) Streams() (differ []Stream, dropped uint64) {
	onlyLimits := true
	for _, ordinal := range slices.Sorted(maps.Keys(p.streams)) {
		s := *p.streams[ordinal]
		if p.deleted(&s) {
			dropped += Count(s.Seqs)
			continue
		}
		p.takenBack(&s)
		more := len(s.Seqs)+len(s.Unreadable) > 0 || s.Created || s.Trimmed != 0
		if onlyLimits = onlyLimits && !more; more || s.Limited {
			differ = append(differ, s)
		}
	}
	shared := p.lastShared()
	for t := range p.theirs.Unsorted() {
		if p.deletedHere(&t, shared) {
			differ, onlyLimits = append(differ, Stream{Name: t.Name, ID: t.Ordinal, Same: true, Deleted: true}), false
		}
	}
	if onlyLimits && p.ours.Changed() <= p.theirs.Changed() {
		return nil, dropped // the other history has set these limits since
	}
	slices.SortFunc(differ, func(a, b Stream) int { return cmp.Compare(a.ID, b.ID) })
	return differ, dropped
}

// lastShared returns the highest ordinal that is proved to mean one stream in both histories. The lower ones do too.
func (p *Parting) lastShared() (ordinal uint32) {
	for t := range p.theirs.Unsorted() {
		s, known := p.ours.ByOrdinal(t.Ordinal)
		if known && sameStream(&s, &t) || len(t.Segments) > 0 && p.theirs.PlacesIn(t.Segments[0].Pack).Last < p.place {
			ordinal = max(ordinal, t.Ordinal)
		}
	}
	return ordinal
}

// deletedHere reports whether the directory has deleted a stream of the other history. Our catalog may have forgotten
// its stream of that ordinal. Above the ordinal shared, only the clocks can tell then whether that was another stream.
func (p *Parting) deletedHere(t *catalog.StreamState, shared uint32) bool {
	if !p.ours.Gone(t.Ordinal) {
		return false
	}
	if s, known := p.ours.ByOrdinal(t.Ordinal); known {
		return sameStream(&s, t)
	}
	return t.Ordinal <= shared || t.CreatedMs <= p.ours.LastDied()
}

// takenBack adds the decisions about a stream that the other history lacks.
func (p *Parting) takenBack(s *Stream) {
	ours, _ := p.ours.ByOrdinal(s.ID)
	theirs, _ := p.theirs.ByOrdinal(s.ID)
	if s.Created = !s.Same; s.Same && ours.First > theirs.First {
		s.Trimmed = ours.First
	}
	limits, own := p.ours.Limits(s.ID)
	if s.Limited = own; s.Same {
		other, has := p.theirs.Limits(s.ID)
		s.Limited = own != has || limits != other
	}
	if s.Limited && own {
		s.Limits = &limits
	}
}

// Count returns how many records the ranges have.
func Count(ranges []Range) (records uint64) {
	for _, r := range ranges {
		records += r.Last + 1 - r.First
	}
	return records
}
