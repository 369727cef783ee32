package catalog

import (
	"cmp"
	"fmt"
	"slices"
)

// Restored returns the catalog of a store that is restored from its bucket. c is the last catalog that the bucket knew.
// claim is the restore's claim, higher than all earlier ones. The result shares memory with c, as a clone does.
//
// There are no hot files. Uploaded packs are kept, as evicted. So are the former packs of a merged pack that was not
// uploaded. Packs that were not uploaded are gone, and any object that they may have is retired. Streams keep their
// ordinals, names, options, limits and trim points. A deleted stream is kept while a pack holds some of it. A stream
// continues after its last uploaded record, or at its trim point if that is higher. Later seqs are given again, in a
// later epoch. Numbers of decisions, streams and packs continue and are not given again.
//
// Records that were only in hot files, or in packs that were not uploaded, are lost. If later records of their stream
// were uploaded, the lost ones leave a gap before the first segment or between two. First stays below the gap. A reader
// there gets a report of damage with exactly the seqs that no file and no pack holds, and continues after them. Nothing
// is skipped silently. A stream keeps its carried digest state if its last sealed record is unchanged.
func Restored(c *Catalog, claim uint64) (*Catalog, error) {
	if why := c.checkNewClaim(claim); why != "" {
		return nil, &IllegalError{What: fmt.Sprintf("restore under claim %d", claim), Why: why}
	}
	r := New()
	r.lastSeq, r.grown = c.lastSeq, c.lastSeq
	r.nextOrdinal, r.nextPack, r.terms, r.died = c.nextOrdinal, c.nextPack, []Term{{Claim: claim}}, c.died
	r.lives = lives{began: slices.Clip(c.began)}
	r.Log.objects, r.owed, r.changed = objects{slices.Clone(c.retired)}, c.owed, c.changed
	r.names.expect(r.Log.streams.owner, c.names.size)
	former, segments := c.formerPacks()
	for _, known := range []pages[uint32, stream]{c.byOrdinal, c.forgotten} {
		for s := range known.all() {
			r.restoreStream(s, c, segments[s.ordinal])
		}
	}
	for _, id := range c.packOrder {
		for len(former) > 0 && former[0].id < id {
			r.restoreFormer(former[0])
			former = former[1:]
		}
		p, _ := c.byID.get(id)
		switch p.stage {
		case uploaded:
			r.restorePack(id, p)
		case uploading:
			r.retire(Object{Pack: id, Claim: p.claim})
		}
	}
	for _, f := range former {
		r.restoreFormer(f)
	}
	for _, g := range c.givenUp {
		if next := r.next(g.Ordinal); g.First < next { // new records will reuse the seqs from next on
			r.givenUp = append(r.givenUp, Range{g.Ordinal, g.First, min(g.Last, next-1)})
		}
	}
	r.forgetGone()
	r.findLeftovers()
	r.Log.advance()
	return r, nil
}

// formerPacks returns the former packs in the order of their ids, and their segments by stream.
func (p *packs) formerPacks() (all []former, segments map[uint32][]PackRun) {
	segments = map[uint32][]PackRun{}
	for _, id := range p.packOrder {
		if e, _ := p.byID.get(id); e.merged != nil {
			all = append(all, e.merged.former...)
		}
	}
	slices.SortFunc(all, func(a, b former) int { return cmp.Compare(a.id, b.id) })
	for _, f := range all {
		d := f.decision()
		for _, g := range d.Segments {
			segments[g.Ordinal] = append(segments[g.Ordinal], d.Run(g))
		}
	}
	return all, segments
}

// restoreStream adds a stream, with its uploaded segments and those in former packs.
func (c *Catalog) restoreStream(s *stream, from *Catalog, former []PackRun) {
	own := *s
	own.owner, own.segments = c.Log.streams.owner, nil
	for _, g := range s.segments {
		if from.isUploaded(g.Pack) {
			own.segments = append(own.segments, g)
		}
	}
	if len(former) > 0 {
		own.segments = append(own.segments, former...)
		slices.SortFunc(own.segments, bySeq)
	}
	n := len(own.segments)
	if own.deleted && n == 0 {
		return
	}
	h := held{next: own.first, owner: c.Disk.owner}
	if n > 0 {
		h.next = max(own.first, own.segments[n-1].Last+1)
	}
	if was, ok := from.held.get(s.ordinal); ok && was.next == h.next {
		h.carried = was.carried
	}
	c.Log.put(&own)
	if h.next > 1 {
		c.held.set(c.Disk.owner, own.ordinal, &h)
	}
	if !own.deleted {
		c.names.set(c.Log.streams.owner, own.name, own.ordinal)
		if limits, ok := from.Limits(own.ordinal); ok {
			c.limits.set(c.Log.streams.owner, own.ordinal, limits)
		}
		if m, ok := from.marks.get(own.ordinal); ok {
			c.mark(own.ordinal, m)
		}
	}
}

// restorePack adds an uploaded pack. Its counts stay valid, because its streams were restored with their trim points.
func (l *Log) restorePack(id uint64, p *pack) {
	own := *p
	own.owner = l.packs.owner
	l.addPack(id, &own)
	l.stored.add(1, p.head().Size)
}

// restoreFormer adds a former pack again, because the pack that replaced it is not uploaded.
func (l *Log) restoreFormer(f former) {
	d := f.decision()
	p := newPack(f.body, l.packs.owner, &d)
	p.claim, p.stage = f.claim, uploaded
	for _, g := range d.Segments {
		if s, ok := l.byOrdinal.get(g.Ordinal); ok {
			p.account(s, &g)
		}
		p.holds(&g)
		if l.hasLeftovers(g) {
			p.since = l.died
		}
	}
	l.addPack(f.id, p)
	l.stored.add(1, d.Size)
}

// Lose skips the lost decisions up to seq, so that their numbers are not given again. Only a catalog from Restored may
// continue from there.
func (c *Catalog) Lose(seq uint64) { c.lastSeq = max(c.lastSeq, seq) }

// Follow folds the next decision of the original store into a catalog from Restored. Only decisions about streams and
// lives count. The others are about files and packs that the restored store does not have, and only take their number.
func (c *Catalog) Follow(seq uint64, d Decision) error {
	switch d.(type) {
	case Created, Deleted, Trimmed, Limited, Began:
	default:
		if seq == c.lastSeq+1 {
			c.lastSeq = seq
			return nil
		}
	}
	return c.Apply(seq, d)
}

// GoesOn says that the hot files of a restored store continue a live stream with record first. That may be a trimmed
// record. It returns false, and changes nothing, if a pack has that record or a later one.
func (c *Catalog) GoesOn(ordinal uint32, first uint64) bool {
	s, _ := c.byOrdinal.get(ordinal)
	if n := len(s.segments); n > 0 && s.segments[n-1].Last >= first {
		return false
	}
	if h := c.Disk.edit(ordinal); h != nil && h.next != first {
		h.next, h.carried = first, nil
	} else if h == nil && first > 1 {
		c.held.set(c.Disk.owner, ordinal, &held{next: first, owner: c.Disk.owner})
	}
	return true
}

// Fill adds a pack that is not uploaded to a catalog from Restored. Its records lie in no other pack, and before those
// of the hot files.
func (c *Catalog) Fill(d Packed) {
	c.Log.applyPacked(d, nil)
	for _, g := range d.Segments {
		if h := c.Disk.edit(g.Ordinal); h == nil {
			c.held.set(c.Disk.owner, g.Ordinal, &held{next: g.Last + 1, owner: c.Disk.owner})
		} else if h.next <= g.Last {
			h.next, h.carried = g.Last+1, nil
		}
	}
	c.Log.advance()
}
