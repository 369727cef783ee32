package catalog

import (
	"container/heap"
	"fmt"
	"iter"
	"math"
	"slices"
	"sort"
)

// packs is what a Log knows of packs.
type packs struct {
	owner       *owner
	nextPack    uint64
	skipped     uint64 // an id below nextPack that a cut has skipped for a merge, 0 for none
	byID        pages[uint64, pack]
	packOrder   []uint64 // the packs in the order of their ids; no element is ever overwritten
	packBytes   int      // bytes of the bodies of all packs
	mergedBytes int      // the most bytes that the merged fields of all packs add to a snapshot
	shaped      uint64   // see Catalog.Shaped
	stored      stored   // the uploaded packs
	lacking     []uint64 // ids of packs that lack records, sorted; no element is ever overwritten

	// Cached answers that are needed after every change; see advance.
	livePack int      // index in packOrder of the first pack with live segments
	upload   int      // index in packOrder of the first pack with live segments that is not uploaded
	toUpload int      // packs for which needsUpload is true
	dead     smallest // heap of packs without live segments; all but the smallest may be dropped already
}

// pack is one pack's entry, shared like a stream's. Its decision rarely changes and is seldom needed, so it is kept
// encoded, where a segment takes a fifth of the memory. With its entry in the stream's list a segment takes about 70
// bytes, and a pack about 150 more. TestPacksAndSegmentsTakeLittleMemory measures and bounds both.
type pack struct {
	body         []byte // the encoded decision
	liveBytes    int64
	trimmedBytes int64 // part of liveBytes; see Weight.Trimmed
	liveRecords  uint64
	liveSegments int32 // no file has more streams
	stage        stage
	sliced       bool     // the pack has several slices
	lacks        bool     // the pack lacks records
	missing      *[]Range // decoded, because each stream asks for it; nil unless lacks
	owner        *owner
	claim        uint64  // 0 until the upload is decided
	rawBytes     int64   // uncompressed length
	newest       int64   // no record has a later time, in milliseconds
	since        int64   // since when the pack has Leftovers, 0 if it has none
	merged       *merged // nil if it would add no information
}

func newPacks() packs {
	return packs{owner: new(owner), nextPack: 1, byID: newPages[uint64, pack]()}
}

func (p *packs) clone() packs {
	p.packOrder = slices.Clip(p.packOrder) // do not share spare capacity
	twin := *p
	twin.dead = slices.Clone(p.dead)
	p.owner, twin.owner = new(owner), new(owner) // both now copy an entry before they first change it
	return twin
}

// NextPack returns the only id the next pack may get. The first is 1; none is given twice.
func (p *packs) NextPack() uint64 { return p.nextPack }

// SkippedPack is the id that a cut has skipped for a merge that was under way, 0 for none.
func (p *packs) SkippedPack() uint64 { return p.skipped }

// PackIDs returns the packs that are not dropped, in the order of their ids.
func (p *packs) PackIDs() iter.Seq[uint64] { return slices.Values(p.packOrder) }

// PackIDsAfter returns the ids above id of packs that are not dropped, sorted. The list belongs to the catalog.
func (p *packs) PackIDsAfter(id uint64) []uint64 {
	at, found := slices.BinarySearch(p.packOrder, id)
	if found {
		at++
	}
	return slices.Clip(p.packOrder[at:])
}

// PackCount is the number of packs that are not dropped.
func (p *packs) PackCount() int { return len(p.packOrder) }

// NewestPack returns the highest id of a pack that is not dropped.
func (p *packs) NewestPack() (id uint64, ok bool) { return idAt(p.packOrder, len(p.packOrder)-1) }

// Stored returns the packs that are not dropped, in the order of their ids. Each comes without segments and extras, and
// with its uncompressed length.
func (p *packs) Stored() iter.Seq2[Packed, int64] {
	return func(yield func(Packed, int64) bool) {
		for _, id := range p.packOrder[:len(p.packOrder):len(p.packOrder)] {
			e, ok := p.byID.get(id)
			if !ok {
				continue
			}
			r := &reader{rest: e.body}
			d := r.packedHead()
			if end := r.packedEnd(&d); !yield(d, end) {
				return
			}
		}
	}
}

// LastPlace returns the last place of a record in a pack, 0 when none has one.
func (p *packs) LastPlace() (last uint64) {
	for _, id := range p.packOrder {
		last = max(last, p.head(id).Places.Last)
	}
	return last
}

// PlacesIn returns the places of the records in a pack, none when it is dropped.
func (p *packs) PlacesIn(id uint64) Places { return p.head(id).Places }

// PackSize returns how many bytes the file of a pack has, 0 when it is dropped.
func (p *packs) PackSize(id uint64) int64 { return p.head(id).Size }

// NewestFile returns the newest hot file that was cut into a pack, or 0 if the pack is dropped. Sorting packs by it
// gives the order of their records.
func (p *packs) NewestFile(id uint64) uint64 { return p.head(id).File }

// NewestInPack returns an upper bound of the times of a pack's records, in milliseconds, or 0 if the pack is dropped.
func (p *packs) NewestInPack(id uint64) int64 {
	e, ok := p.byID.get(id)
	if !ok {
		return 0
	}
	return e.newest
}

// DeadPack returns the oldest pack that holds no record anybody can still read: it may be dropped as far as the
// catalog is concerned.
func (p *packs) DeadPack() (id uint64, ok bool) { return idAt(p.dead, 0) }

// DeadPacks returns up to most of the oldest packs that may be dropped. The first is DeadPack.
func (p *packs) DeadPacks(most int) []uint64 {
	ids := slices.DeleteFunc(slices.Clone(p.dead), func(id uint64) bool { return !p.packDead(id) })
	slices.Sort(ids)
	return ids[:min(most, len(ids))]
}

// packDead reports whether the pack is known and holds no live segment.
func (p *packs) packDead(id uint64) bool {
	e, ok := p.byID.get(id)
	return ok && e.liveSegments == 0
}

// knowsPack reports whether the pack is not dropped.
func (p *packs) knowsPack(id uint64) bool {
	_, ok := p.byID.get(id)
	return ok
}

// head returns a pack's decision without segments and extras, or the zero value if the pack is dropped.
func (p *packs) head(id uint64) (d Packed) {
	if e, ok := p.byID.get(id); ok {
		d = e.head()
	}
	return d
}

func (p *pack) head() Packed { return (&reader{rest: p.body}).packedHead() }

// decision decodes the pack's decision.
func (p *pack) decision() Packed {
	r := &reader{rest: p.body}
	d := r.packed()
	if r.err != nil || len(r.rest) > 0 {
		panic(fmt.Sprintf("catalog: a pack's own encoding: %v, %d bytes left", r.err, len(r.rest)))
	}
	return d
}

// newPack returns the entry for the decision d, whose encoding is body. The segments are not counted yet.
func newPack(body []byte, o *owner, d *Packed) *pack {
	p := &pack{body: body, owner: o, sliced: d.Sliced != 0, rawBytes: d.Sliced}
	p.setMissing(d.Missing)
	return p
}

// holds updates newest and rawBytes for a segment of the pack, live or dead.
func (p *pack) holds(g *Segment) {
	if p.newest = max(p.newest, g.Newest); !p.sliced {
		p.rawBytes = max(p.rawBytes, g.Off+g.Len)
	}
}

// add appends a segment to the stream's list, and counts it in its pack.
func (s *stream) add(id uint64, p *pack, g *Segment) {
	s.segments = append(s.segments, g.run(id, p.sliced))
	p.account(s, g)
}

// account counts a segment of s in its pack, if the segment has a readable record.
func (p *pack) account(s *stream, g *Segment) {
	if !s.live(g.Last) {
		return
	}
	p.liveSegments++
	p.liveBytes += g.Len
	p.trimmedBytes += trimmedOf(g.First, g.Last, g.Len, s.first)
	p.liveRecords += g.Last + 1 - max(g.First, s.first)
}

// trimmedOf estimates how many bytes of a segment belong to records below first. It is 0 if first is outside the
// segment.
func trimmedOf(from, to uint64, length int64, first uint64) int64 {
	if first <= from || first > to {
		return 0
	}
	return int64(float64(length) * (float64(first-from) / float64(to+1-from)))
}

// halfDead reports whether at least half of the pack's uncompressed bytes are not in live segments.
func (p *pack) halfDead() bool { return p.liveBytes <= p.rawBytes/2 }

// edit returns the entry of a known pack for changing; p owns it from then on.
func (p *packs) edit(id uint64) *pack {
	e, _ := p.byID.get(id)
	if e.owner == p.owner {
		return e
	}
	own := *e
	own.owner = p.owner
	p.byID.set(p.owner, id, &own)
	return &own
}

// addPack adds a pack whose segments have been added, and keeps packOrder sorted.
func (p *packs) addPack(id uint64, e *pack) {
	p.byID.set(p.owner, id, e)
	if at, _ := slices.BinarySearch(p.packOrder, id); at == len(p.packOrder) {
		p.packOrder = append(p.packOrder, id)
	} else {
		p.packOrder = slices.Concat(p.packOrder[:at], []uint64{id}, p.packOrder[at:])
		p.livePack, p.upload = min(p.livePack, at), min(p.upload, at)
	}
	p.noteLacking(id, e.lacks)
	p.packBytes += len(e.body)
	p.mergedBytes += e.merged.bound()
	switch {
	case e.liveSegments == 0:
		heap.Push(&p.dead, id)
	case e.stage < uploaded:
		p.toUpload++
	}
}

// takeOut removes a pack.
func (p *packs) takeOut(id uint64, e *pack) {
	if p.needsUpload(id) {
		p.toUpload--
	}
	p.noteLacking(id, false)
	p.packBytes -= len(e.body)
	p.mergedBytes -= e.merged.bound()
	p.byID.remove(p.owner, id)
	at, _ := slices.BinarySearch(p.packOrder, id)
	p.packOrder = without(p.packOrder, at)
	p.livePack = behindRemoved(p.livePack, at)
	p.upload = behindRemoved(p.upload, at)
}

// burySegment takes a segment that has died out of its pack's counts.
func (p *packs) burySegment(g PackRun) {
	e := p.edit(g.Pack)
	whole := !e.halfDead()
	e.liveSegments--
	e.liveBytes -= g.Len
	if e.liveSegments == 0 {
		heap.Push(&p.dead, g.Pack)
		if e.stage < uploaded {
			p.toUpload--
		}
	}
	if whole && e.halfDead() {
		p.shaped++
	}
}

// advance updates livePack, upload and dead. It passes each pack once, however often it is called, because a dead pack
// stays dead and an uploaded pack stays uploaded.
func (p *packs) advance() {
	for p.livePack < len(p.packOrder) && p.packDead(p.packOrder[p.livePack]) {
		p.livePack++
	}
	for p.upload < len(p.packOrder) && !p.needsUpload(p.packOrder[p.upload]) {
		p.upload++
	}
	for len(p.dead) > 0 && !p.packDead(p.dead[0]) {
		heap.Pop(&p.dead)
	}
}

func (l *Log) checkPacked(d Packed) (why string) {
	switch {
	case l.nextPack == math.MaxUint64:
		return "all ids of packs have been given"
	case d.Pack != l.nextPack && (d.Pack != l.nextPack+1 || l.skipped != 0 || d.Pack == math.MaxUint64):
		return fmt.Sprintf("the next pack is %d", l.nextPack)
	}
	return d.malformed()
}

func (l *Log) checkDropped(d Dropped) (why string) {
	p, ok := l.byID.get(d.Pack)
	switch {
	case !ok:
		return "there is no such pack"
	case p.liveSegments > 0:
		return fmt.Sprintf("%d of its segments can still be read", p.liveSegments)
	}
	return ""
}

func (l *Log) applyPacked(d Packed, recalled []*stream) {
	for _, s := range recalled {
		l.streams.put(s)
	}
	if d.Pack != l.nextPack {
		l.skipped = l.nextPack
	}
	l.nextPack = d.Pack + 1
	p := newPack(cloneBytes(appendPacked(nil, d)), l.packs.owner, &d)
	for i := range d.Segments {
		g := &d.Segments[i]
		if _, ok := l.byOrdinal.get(g.Ordinal); ok {
			l.streams.edit(g.Ordinal).add(d.Pack, p, g)
		}
		p.holds(g)
	}
	l.addPack(d.Pack, p)
	l.noteLeftoversOfNew(d.Pack, d.Segments)
	for _, g := range d.Segments {
		s, ok := l.byOrdinal.get(g.Ordinal)
		if !ok {
			continue
		}
		// Files need not be cut in the order of their seqs.
		if n := len(s.segments); n > 1 && bySeq(s.segments[n-2], s.segments[n-1]) > 0 {
			s.segments = slices.Clone(s.segments)
			slices.SortFunc(s.segments, bySeq)
		}
	}
}

func (l *Log) applyDropped(seq uint64, d Dropped) (forgotten []*stream) {
	p := l.packs.edit(d.Pack)
	packed := p.decision()
	for _, g := range packed.Segments {
		if _, ok := l.byOrdinal.get(g.Ordinal); !ok {
			continue
		}
		s := l.streams.edit(g.Ordinal)
		s.segments = without(s.segments, sort.Search(len(s.segments), func(i int) bool {
			return s.segments[i].First >= g.First
		}))
		forgotten = l.forgetIfGone(s, forgotten)
	}
	l.retireFormer(seq, p)
	l.takeOut(d.Pack, p)
	l.lose(Leftovers{d.Pack, p.since})
	if p.claim != 0 {
		l.retire(Object{Pack: d.Pack, Claim: p.claim})
		l.owed = seq
	}
	if p.stage == uploaded {
		l.stored.add(-1, packed.Size)
	}
	return forgotten
}
