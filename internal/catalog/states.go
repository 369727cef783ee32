package catalog

import (
	"cmp"
	"iter"
	"slices"
)

// StreamState is what the catalog knows of one stream. Its slices never change once returned and must
// not be changed by their reader.
type StreamState struct {
	Ordinal     uint32
	Deleted     bool // its name is free again; the state stays while a sealed file or a pack holds some of it
	Name        string
	CreatedMs   int64
	Options     []byte
	First       uint64    // the trim point: records below it are gone; at least 1
	SealedNext  uint64    // one more than the last sealed seq; at least 1
	Runs        []FileRun // runs in sealed files that are not recycled, in the order of their seqs
	Segments    []PackRun // segments in packs that are not dropped, in the order of their seqs
	Carried     []byte    // digest state at CarriedLast, when the file of the last run was recycled
	CarriedLast uint64    // zero, or SealedNext - 1
}

// ByName returns the live stream of that name.
func (c *Catalog) ByName(name string) (StreamState, bool) {
	ordinal, ok := c.names.get(name)
	if !ok {
		return StreamState{}, false
	}
	return c.ByOrdinal(ordinal)
}

// ByOrdinal returns the stream with that ordinal, also when it is deleted and its state still kept.
func (c *Catalog) ByOrdinal(ordinal uint32) (StreamState, bool) {
	s, ok := c.byOrdinal.get(ordinal)
	if !ok {
		s, ok = c.forgotten.get(ordinal)
	}
	if !ok {
		return StreamState{}, false
	}
	return c.state(s), true
}

// state returns the state of a stream. Appending to its runs or segments does not touch the catalog's.
func (c *Catalog) state(s *stream) StreamState {
	state := StreamState{
		Ordinal: s.ordinal, Deleted: s.deleted, Name: s.name, CreatedMs: s.createdMs, Options: s.options,
		First: s.first, SealedNext: 1, Segments: slices.Clip(s.segments),
	}
	if h, ok := c.held.get(s.ordinal); ok {
		state.SealedNext, state.Runs, state.Carried = h.next, slices.Clip(h.runs), h.carried
		if h.carried != nil {
			state.CarriedLast = h.next - 1
		}
	}
	return state
}

// Streams returns the live streams, sorted by name. They are those of the moment the loop begins.
func (c *Catalog) Streams() iter.Seq[StreamState] {
	return func(yield func(StreamState) bool) {
		for _, n := range c.Names() {
			if s, ok := c.ByOrdinal(n.Ordinal); ok && !s.Deleted && !yield(s) {
				return
			}
		}
	}
}

// Unsorted returns the live streams in no order. With many streams it is much cheaper than Streams. The catalog must
// not change meanwhile.
func (c *Catalog) Unsorted() iter.Seq[StreamState] {
	return func(yield func(StreamState) bool) {
		for s := range c.byOrdinal.all() {
			if !s.deleted && !yield(c.state(s)) {
				return
			}
		}
	}
}

// DeletedAs returns the ordinals of deleted streams that had a name, in their order.
func (c *Catalog) DeletedAs(name string) (ordinals []uint32) {
	for _, s := range c.Deleted() {
		if s.Name == name {
			ordinals = append(ordinals, s.Ordinal)
		}
	}
	return ordinals
}

// Deleted returns the names of deleted streams that a sealed file or a pack may still hold, sorted by ordinal.
func (c *Catalog) Deleted() (had []Named) {
	for _, known := range []pages[uint32, stream]{c.byOrdinal, c.forgotten} {
		for s := range known.all() {
			if s.deleted {
				had = append(had, Named{s.name, s.ordinal})
			}
		}
	}
	slices.SortFunc(had, func(a, b Named) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	return had
}

// PackState is what the catalog knows of one pack.
type PackState struct {
	Packed              // File is the newest hot file in it
	Oldest       uint64 // the oldest hot file in it: File, unless the pack was merged
	LiveSegments int    // segments of streams that are not deleted, reaching their stream's First or beyond
	LiveBytes    int64  // the sum of their lengths

	Claim    uint64 // of its object; 0 is none. Until Uploaded, the object may or may not exist
	Uploaded bool   // its object is whole
	Evicted  bool   // it lies in its object alone, and not on the local disk
	Hydrated bool   // it lies on the local disk again
}

// Packs returns the packs that are not dropped, in the order of their ids.
func (c *Catalog) Packs() iter.Seq[PackState] {
	return func(yield func(PackState) bool) {
		for _, id := range c.packOrder[:len(c.packOrder):len(c.packOrder)] {
			if p, ok := c.Pack(id); ok && !yield(p) {
				return
			}
		}
	}
}

// Pack returns the pack with that id, when it is not dropped. Its segments are made anew for each call.
func (c *Catalog) Pack(id uint64) (PackState, bool) {
	p, ok := c.byID.get(id)
	if !ok {
		return PackState{}, false
	}
	d := p.decision()
	at, hydrated := c.locationOf(id, p)
	return PackState{
		Packed: d, Oldest: p.oldest(d.File), LiveSegments: int(p.liveSegments), LiveBytes: p.liveBytes,
		Claim: at.Claim, Uploaded: at.Uploaded, Evicted: at.Evicted, Hydrated: hydrated,
	}, true
}

// Location is where a pack lies.
type Location struct {
	Claim    uint64 // of its object, 0 when it has none
	Uploaded bool
	Evicted  bool
}

// Location returns where a pack lies, without its segments.
func (c *Catalog) Location(id uint64) Location {
	p, ok := c.byID.get(id)
	if !ok {
		return Location{}
	}
	at, _ := c.locationOf(id, p)
	return at
}

// locationOf returns where a known pack lies, and whether it was hydrated.
func (c *Catalog) locationOf(id uint64, p *pack) (at Location, hydrated bool) {
	if at = (Location{Claim: p.claim, Uploaded: p.stage == uploaded}); at.Uploaded {
		var there bool
		there, hydrated = c.copyOf(id)
		at.Evicted = !there
	}
	return at, hydrated
}

// PackFile describes the file of a pack and its location. Unlike PackState, its cost does not depend on the number of
// segments.
type PackFile struct {
	File      uint64 // the newest hot file in it
	Size, Raw int64  // compressed and uncompressed
	Checksum  uint64
	Hash      [32]byte
	Needed    bool // it holds a record that can still be read
	Hydrated  bool
	Location
}

// PackFile describes the file of a pack, or returns false if the pack is dropped.
func (c *Catalog) PackFile(id uint64) (f PackFile, ok bool) {
	p, ok := c.byID.get(id)
	if !ok {
		return f, false
	}
	d := p.head()
	f = PackFile{File: d.File, Size: d.Size, Raw: p.rawBytes, Checksum: d.Checksum, Hash: d.Hash, Needed: p.liveSegments > 0}
	f.Location, f.Hydrated = c.locationOf(id, p)
	return f, true
}

// Weight describes a pack's contents and location, for choosing packs to merge.
type Weight struct {
	Pack         uint64
	Oldest, File uint64 // hot files that were cut into it
	Size         int64  // as it is stored
	Raw, Live    int64  // bytes of its segments, and of those in which a record can be read
	Trimmed      int64  // the part of Live that is trimmed records, estimated
	LiveSegments int
	LiveRecords  uint64
	Uncut        int  // earlier sealed files that are readable and not cut
	Hot          bool // the hot file that was cut into it is still there
	Hydrated     bool
	Missing      int  // ranges of records that it lacks
	Copied       bool // its readable records are in the bucket: in its own object, or in those of its former packs
	Location
}

// Weight returns the weight of a pack that is not dropped. It does not set Uncut.
func (c *Catalog) Weight(id uint64) Weight {
	p, _ := c.byID.get(id)
	d := p.head()
	w := Weight{
		Pack: id, Oldest: p.oldest(d.File), File: d.File, Size: d.Size, Raw: p.rawBytes, Live: p.liveBytes, Trimmed: p.trimmedBytes, LiveSegments: int(p.liveSegments),
	}
	w.Location, w.Hydrated = c.locationOf(id, p)
	_, w.Hot = c.cutInto(id)
	w.LiveRecords, w.Copied = p.liveRecords, w.Uploaded || c.Replaces(id)
	if p.lacks {
		w.Missing = len(p.decision().Missing)
	}
	return w
}

// Weights returns the weights of packs that are not dropped, in the order in which their records were written.
func (c *Catalog) Weights(packs []uint64) []Weight {
	all := make([]Weight, 0, len(packs))
	for _, id := range packs {
		all = append(all, c.Weight(id))
	}
	slices.SortFunc(all, func(a, b Weight) int { return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Pack, b.Pack)) })
	uncut := slices.Sorted(c.uncut())
	for i := range all {
		all[i].Uncut, _ = slices.BinarySearch(uncut, all[i].File)
	}
	return all
}

// Missing returns the records of live streams that no sealed file and no pack has: those still looked for, and those
// that were given up. It ignores files that are not sealed.
func (c *Catalog) Missing() (open, givenUp []Range) {
	var missing []Range
	for s := range c.byOrdinal.all() {
		if !s.deleted {
			missing = c.between(missing, s)
		}
	}
	open, givenUp = split(missing, c.givenUp)
	for _, pack := range c.lacking {
		more, gone := c.MissingIn(pack)
		open, givenUp = append(open, more...), append(givenUp, gone...)
	}
	return Joined(open), Joined(givenUp)
}

// MissingOf is Missing for one stream.
func (c *Catalog) MissingOf(ordinal uint32) (open, givenUp []Range) {
	s, ok := c.byOrdinal.get(ordinal)
	if !ok || s.deleted {
		return nil, nil
	}
	missing := c.between(nil, s)
	for _, pack := range c.lacking {
		if p, ok := c.byID.get(pack); ok && p.lacks {
			missing = append(missing, c.liveParts(rangesOf(*p.missing, ordinal))...)
		}
	}
	return split(Joined(missing), c.givenUp)
}

// KeptFor returns the hot file that stays because a pack lacks records which may still be found in it, 0 for none.
func (c *Catalog) KeptFor(missing Range) (file uint64) {
	for _, pack := range c.lacking {
		p, _ := c.byID.get(pack)
		if f, there := c.cutInto(pack); there && p.lacks && Within(*p.missing, missing) {
			return f.File
		}
	}
	return 0
}

// between appends the sealed records of a stream, from its trim point on, that are in no run and no segment.
func (c *Catalog) between(missing []Range, s *stream) []Range {
	next := s.first
	pass := func(first, last uint64) {
		if first > next {
			missing = append(missing, Range{s.ordinal, next, first - 1})
		}
		next = max(next, last+1)
	}
	var runs []FileRun
	if h, held := c.held.get(s.ordinal); held {
		runs = h.runs
	}
	for _, g := range s.segments {
		for len(runs) > 0 && runs[0].First < g.First {
			pass(runs[0].First, runs[0].Last)
			runs = runs[1:]
		}
		pass(g.First, g.Last)
	}
	for _, r := range runs {
		pass(r.First, r.Last)
	}
	pass(c.next(s.ordinal), 0)
	return missing
}
