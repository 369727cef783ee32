package catalog

import (
	"math"
	"slices"
)

// loader reads the body of a snapshot into a new catalog.
type loader struct {
	reader
	c       *Catalog
	entries []entries // by ordinal, when that takes little memory
	streams []stream  // memory for the entries of the next streams
	held    []held
}

// entries are one stream's entries in the Log and in the Disk. Either may be nil.
type entries struct {
	*stream
	*held
}

// slab is how many entries share one allocation, which lives as long as any of them is used. An entry that is copied
// for a change gets its own.
const slab = 64

func (r *loader) body() {
	c := r.c
	if c.nextOrdinal = uint32(r.upTo(math.MaxUint32)); c.nextOrdinal == 0 {
		r.fail("0 as the next ordinal")
	}
	r.streamList()
	for range r.count(minFile) {
		r.file()
		if r.err != nil {
			return
		}
	}
	if c.nextPack = r.uvarint(); c.nextPack == 0 {
		r.fail("0 as the next pack")
	}
	if c.skipped = r.uvarint(); c.skipped >= c.nextPack {
		r.fail("an id that was not left")
	}
	r.terms()
	c.owed = r.upTo(c.lastSeq)
	c.changed = r.upTo(c.lastSeq)
	c.died = int64(r.upTo(math.MaxInt64))
	for range r.count(minPack) {
		r.pack()
		if r.err != nil {
			return
		}
	}
	if r.retired(); !r.old {
		others, givenUp := r.splitMissing(r.extras(snapshotExtras))
		c.givenUp, c.began = givenUp, r.livesIn(others)
	}
	if r.err != nil {
		return
	}
	if why := c.join(); why != "" {
		r.fail(why)
	}
	c.findLeftovers()
	c.Log.advance()
	c.Disk.advance()
}

func (r *loader) streamList() {
	c, before, n := r.c, uint32(0), r.count(minStream)
	c.names.expect(c.Log.streams.owner, n)
	if int(c.nextOrdinal) <= 4*n { // unless most streams were deleted
		r.entries = make([]entries, c.nextOrdinal)
	}
	for left := n; left > 0 && r.err == nil; left-- {
		if len(r.streams) == 0 {
			r.streams = make([]stream, min(left, slab))
		}
		if len(r.held) == 0 {
			r.held = make([]held, min(left, slab))
		}
		before = r.stream(before, &r.streams[0], &r.held[0])
	}
}

// stream reads the entries of one stream into s and h, and returns its ordinal.
func (r *loader) stream(before uint32, s *stream, h *held) uint32 {
	c := r.c
	s.owner, h.owner = c.Log.streams.owner, c.Disk.owner
	s.ordinal = r.ordinal(before, r.uvarint())
	flags := r.byte()
	s.deleted = flags&flagDeleted != 0
	s.createdMs = int64(r.fixed64())
	s.name = string(r.bytes(MaxName))
	s.options = cloneBytes(r.bytes(MaxOptions))
	s.first, h.next = r.uvarint(), r.uvarint()
	if flags&flagCarried != 0 {
		h.carried = cloneBytes(r.bytes(MaxState))
	}
	var limits Limits
	if flags&flagLimited != 0 {
		limits = r.limits()
	}
	if flags&flagMarked != 0 {
		c.mark(s.ordinal, trimMark{r.uvarint(), r.upTo(c.lastSeq)})
	}
	if r.err != nil {
		return 0
	}
	if why := c.impossible(s, h, flags); why != "" {
		r.fail(why)
		return 0
	}
	if flags&flagLimited != 0 {
		c.limits.set(c.Log.streams.owner, s.ordinal, limits)
	}
	r.streams = r.streams[1:]
	c.Log.put(s)
	if h.next == 1 {
		*h, h = held{}, nil // no record of the stream was ever sealed
	} else {
		r.held = r.held[1:]
		c.held.set(c.Disk.owner, s.ordinal, h)
	}
	if r.entries != nil {
		r.entries[s.ordinal] = entries{s, h}
	}
	if known := c.names.size; !s.deleted {
		if c.names.set(c.Log.streams.owner, s.name, s.ordinal); c.names.size == known {
			r.fail("two streams of one name")
		}
	}
	return s.ordinal
}

// impossible says why s and h, just read, cannot be the entries of a stream.
func (c *Catalog) impossible(s *stream, h *held, flags byte) (why string) {
	switch {
	case flags&^(flagDeleted|flagCarried|flagLimited|flagMarked) != 0, flags&flagDeleted != 0 && flags != flagDeleted:
		return "unknown flags"
	case s.ordinal >= c.nextOrdinal:
		return "a stream that was never created"
	case CheckName(s.name) != "" && (!IsState(s.name) || s.deleted):
		return "an impossible name"
	case s.first == 0 || h.next == 0:
		return "seq 0"
	case flags&flagCarried != 0 && (len(h.carried) == 0 || h.next == 1):
		return "an empty digest state"
	}
	return ""
}

// known returns the entries of a stream, if it has any. The ordinal must be below nextOrdinal.
func (r *loader) known(ordinal uint32) entries {
	if r.entries != nil {
		return r.entries[ordinal]
	}
	s, _ := r.c.byOrdinal.get(ordinal)
	h, _ := r.c.held.get(ordinal)
	return entries{s, h}
}

// file reads one sealed file, and with it the runs of the streams that are known.
func (r *loader) file() {
	c := r.c
	f := &file{FileState: FileState{Sealed: r.sealed(), Pack: r.uvarint()}}
	if _, twice := c.files[f.File]; twice || f.File == 0 || f.DataEnd <= 0 || f.Size < f.DataEnd {
		r.fail("an impossible file")
		return
	}
	for _, run := range f.Runs {
		if run.malformed() != "" || run.Ordinal >= c.nextOrdinal {
			r.fail("an impossible run")
			return
		}
		known := r.known(run.Ordinal)
		if known.stream == nil {
			continue
		}
		h := known.held
		if !h.sealed(run.Last) || len(h.runs) > 0 && run.First <= h.runs[len(h.runs)-1].Last {
			r.fail("runs of a stream out of order")
			return
		}
		h.runs = append(h.runs, FileRun{File: f.File, First: run.First, Last: run.Last, Newest: run.Newest})
		if known.live(run.Last) {
			f.LiveRuns++
		}
	}
	c.addFile(f)
}

// packedBody reads a pack's decision. It also returns the decision encoded in the current version.
func (r *reader) packedBody() (d Packed, body []byte) {
	from := r.rest
	if d = r.packed(); r.old {
		return d, cloneBytes(appendPacked(nil, d))
	}
	return d, cloneBytes(from[:len(from)-len(r.rest)])
}

// pack reads one pack, and with it the segments of the streams that are known.
func (r *loader) pack() {
	c := r.c
	d, body := r.packedBody()
	flags := r.byte()
	st, claim, since := flags&^(stageMerged|stageLeftovers), uint64(0), int64(0)
	if st != byte(noObject) {
		claim = r.uvarint()
	}
	if flags&stageLeftovers != 0 {
		if since = int64(r.upTo(math.MaxInt64)); since == 0 {
			r.fail("remains without a time")
		}
	}
	var m *merged
	if flags&stageMerged != 0 {
		r.segments = nil // do not overwrite the segments of d
		m = r.mergedRest(st, d.File)
	}
	last := uint64(0)
	if n := len(c.packOrder); n > 0 {
		last = c.packOrder[n-1]
	}
	if d.Pack <= last || d.Pack >= c.nextPack || d.File == 0 || d.Pack == c.skipped || d.malformed() != "" {
		r.fail("an impossible pack")
		return
	}
	p := newPack(body, c.Log.packs.owner, &d)
	p.merged, p.since = m, since
	for i := range d.Segments {
		g := &d.Segments[i]
		p.holds(g)
		if g.Ordinal >= c.nextOrdinal {
			r.fail("an impossible segment")
			return
		}
		if known := r.known(g.Ordinal); known.stream != nil {
			if !known.sealed(g.Last) {
				r.fail("an impossible segment")
				return
			}
			known.add(d.Pack, p, g)
		}
	}
	if st > stageHydrated || st != byte(noObject) && (claim == 0 || claim > c.Claim()) {
		r.fail("a pack with an impossible object")
		return
	}
	p.stage, p.claim = min(stage(st), uploaded), claim
	c.addPack(d.Pack, p)
	if p.stage == uploaded {
		c.stored.add(1, d.Size)
	}
	switch st {
	case byte(uploaded):
		c.stay(d.Pack)
	case stageHydrated:
		c.comeBack(d.Pack, d.Size)
	}
	r.segments = d.Segments
}

// mergedRest reads the additional state of a merged pack of stage st, whose newest hot file is file.
func (r *loader) mergedRest(st byte, file uint64) *merged {
	c := r.c
	m := &merged{oldest: file - r.upTo(max(file, 1)-1)}
	n, before := r.count(minFormer), uint64(0)
	for range n {
		d, body := r.packedBody()
		f := former{id: d.Pack, body: body, claim: r.uvarint()}
		impossible := c.knowsPack(f.id) || f.id <= before || f.id >= c.nextPack || f.claim == 0 || f.claim > c.Claim() || d.File == 0 || d.malformed() != ""
		for _, g := range d.Segments {
			impossible = impossible || g.Ordinal >= c.nextOrdinal
		}
		if impossible || r.err != nil {
			r.fail("an impossible former pack")
			return nil
		}
		m.former, before = append(m.former, f), f.id
		c.stored.add(1, d.Size)
	}
	if n > 0 && st >= byte(uploaded) || n == 0 && m.oldest == file {
		r.fail("a merged pack that needs no mention")
		return nil
	}
	return m
}

// terms reads the claims.
func (r *loader) terms() {
	c, n := r.c, r.count(minTerm)
	if n > maxTerms {
		r.fail("too many claims")
		return
	}
	last := Term{}
	for i := range n {
		// A higher claim must remain possible.
		t := Term{Claim: last.Claim + r.upTo(math.MaxUint64-1-last.Claim), End: r.upTo(c.lastSeq)}
		open := t.End == 0 && i == n-1
		if t.Claim == last.Claim || t.End <= last.End && !open {
			r.fail("an impossible claim")
			return
		}
		c.terms = append(c.terms, t)
		last = t
	}
}

// retired reads the retired objects.
func (r *loader) retired() {
	c, n := r.c, r.count(minRetired)
	if n == 0 {
		return
	}
	c.retired = make([]Object, 0, n)
	last := uint64(0)
	for range n {
		o := Object{Pack: last + r.uvarint(), Claim: r.uvarint()}
		if c.knowsPack(o.Pack) || o.Pack <= last || o.Pack >= c.nextPack || o.Claim == 0 || o.Claim > c.Claim() {
			r.fail("an impossible retired object")
			return
		}
		c.retired = append(c.retired, o)
		last = o.Pack
	}
}

// join says why the streams, files and packs that were read contradict each other. It also sorts the segments of each
// stream by seq.
func (c *Catalog) join() (why string) {
	for _, f := range c.files {
		if f.Pack == 0 {
			continue
		}
		p, ok := c.byID.get(f.Pack)
		if !ok {
			return "a file cut into a pack that is not there"
		}
		if d := p.decision(); d.File != f.File || c.unlike(f, d.Segments) != "" {
			return "a pack that does not hold its file"
		}
	}
	if why := c.joinFormer(); why != "" {
		return why
	}
	var unheld []*stream
	for s := range c.byOrdinal.all() {
		if s.deleted && len(s.segments) == 0 {
			unheld = append(unheld, s)
		}
		if !slices.IsSortedFunc(s.segments, bySeq) {
			slices.SortFunc(s.segments, bySeq)
		}
		for i := 1; i < len(s.segments); i++ {
			if s.segments[i].First <= s.segments[i-1].Last {
				return "two segments of one record"
			}
		}
	}
	for _, s := range unheld { // no pack holds these streams, so the log forgets them
		if h, ok := c.held.get(s.ordinal); !ok || len(h.runs) == 0 {
			return "a deleted stream that neither file nor pack holds"
		}
		c.remember(c.forgetIfGone(s, nil))
	}
	return ""
}

// joinFormer says why a restore could not use the former packs of a decoded catalog.
func (c *Catalog) joinFormer() (why string) {
	former, segments := c.formerPacks()
	for i, f := range former {
		if c.knowsPack(f.id) || c.retiredAt(f.id) >= 0 || f.id == c.skipped || i > 0 && former[i-1].id == f.id {
			return "an impossible former pack"
		}
	}
	for ordinal, all := range segments {
		s, ok := c.byOrdinal.get(ordinal)
		if !ok {
			continue
		}
		for _, r := range s.segments {
			if c.isUploaded(r.Pack) {
				all = append(all, r)
			}
		}
		slices.SortFunc(all, bySeq)
		for i := range all {
			if all[i].Last >= c.next(ordinal) || i > 0 && all[i].First <= all[i-1].Last {
				return "an impossible former pack"
			}
		}
	}
	return ""
}
