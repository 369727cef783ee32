package catalog

import (
	"fmt"
	"math"
	"slices"
	"sort"
)

// Log is the catalog's state of the log itself: the streams and where each begins, which packs hold which records,
// which packs have an object, and the claims on the bucket. This state is the same on every machine that has the log.
// Only a Disk knows whether and where a machine stores the records.
type Log struct {
	streams
	packs
	claims
	objects
	leftovers
	lives
	givenUp []Range // GivenUp records of live streams; no element is ever overwritten
	owed    uint64  // see Owed
	changed uint64  // see Changed
}

func newLog() Log { return Log{streams: newStreams(), packs: newPacks()} }

// clone returns a log of the same state that shares memory with l. The cost grows only with the number of dead packs.
func (l *Log) clone() Log {
	// Do not share spare capacity.
	l.objects.retired, l.leftovers.list = slices.Clip(l.objects.retired), slices.Clip(l.leftovers.list)
	l.began = slices.Clip(l.began)
	twin := *l
	twin.streams, twin.packs = l.streams.clone(), l.packs.clone()
	return twin
}

// Owed returns the last decision that must be shipped to the bucket, or 0. Such a decision says that a pack was
// uploaded, or retires an object that a pack has or may have.
func (l *Log) Owed() uint64 { return l.owed }

// Changed returns the last decision that makes a difference to a restore, or 0. That is Owed, or a later decision that
// created, deleted, trimmed or limited a stream, or gave up records.
func (l *Log) Changed() uint64 { return max(l.owed, l.changed) }

// check says why the log's state refuses d as the next decision.
func (l *Log) check(d Decision) (why string) {
	switch d := d.(type) {
	case Created:
		return l.checkCreated(d)
	case Deleted:
		return l.checkKnown(d.Ordinal)
	case Trimmed:
		return l.checkTrimmed(d)
	case Limited:
		return l.checkLimited(d)
	case Packed:
		return l.checkPacked(d)
	case Dropped:
		return l.checkDropped(d)
	case Merging:
		return l.checkMerging(d)
	case Merged:
		return l.checkMerged(d)
	case Claimed:
		return l.checkClaimed(d)
	case Lapsed:
		return l.checkLapsed()
	case Uploading:
		return l.checkUploading(d)
	case Uploaded:
		return l.checkUploaded(d)
	case Erased:
		return l.checkErased(d)
	case GivenUp:
		return l.checkGivenUp(d)
	case Began:
		return l.checkBegan(d)
	case Sealed, Recycled, Evicted, Hydrated: // about files
		return ""
	}
	panic(fmt.Sprintf("catalog: %T is not a decision", d))
}

// apply folds decision seq, which must have passed check.
//
// A deleted stream is known as long as a pack holds some of it. apply returns the streams that are forgotten because of
// d. A hot file may still hold their records, and so may a pack that is cut from it later. The caller must pass such
// streams as recalled with the decision that adds that pack.
func (l *Log) apply(seq uint64, d Decision, recalled []*stream) (forgotten []*stream) {
	switch d := d.(type) {
	case Created:
		l.applyCreated(d)
		l.changed = seq
	case GivenUp:
		l.givenUp = Joined(slices.Concat(l.givenUp, d.Records))
		l.changed = seq
	case Deleted:
		forgotten = l.applyDeleted(d)
		l.pruneGivenUp()
		l.changed = seq
	case Trimmed:
		l.applyTrimmed(seq, d)
		l.pruneGivenUp()
		l.changed = seq
	case Limited:
		l.applyLimited(d)
		l.changed = seq
	case Packed:
		l.applyPacked(d, recalled)
		l.shaped++
	case Dropped:
		forgotten = l.applyDropped(seq, d)
		l.shaped++
	case Merging:
		l.nextPack++
		l.retire(Object{Pack: d.Pack, Claim: l.Claim()})
	case Merged:
		l.regain(d)
		forgotten = l.applyMerged(seq, d)
	case Claimed:
		l.applyClaimed(seq, d)
	case Lapsed:
		l.lapse(seq)
	case Uploading:
		l.applyUploading(d)
	case Uploaded:
		l.applyUploaded(seq, d)
		l.shaped++
	case Erased:
		l.erase(d.Pack)
	case Began:
		l.applyBegan(d)
	}
	l.advance()
	return forgotten
}

func (l *Log) applyDeleted(d Deleted) (forgotten []*stream) {
	l.dies(d.TimeMs)
	s := l.streams.edit(d.Ordinal)
	l.bury(s, math.MaxUint64)
	l.end(s)
	return l.forgetIfGone(s, nil)
}

func (l *Log) applyTrimmed(seq uint64, d Trimmed) {
	s := l.streams.edit(d.Ordinal)
	if !IsState(s.name) {
		l.dies(d.TimeMs)
	}
	if d.Place != 0 {
		l.mark(d.Ordinal, trimMark{d.Place, seq})
	}
	l.bury(s, d.First)
	s.first = d.First
}

// bury takes the live records of s below first out of the counts of their packs.
func (l *Log) bury(s *stream, first uint64) {
	dead := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].Last >= s.first })
	for _, g := range s.segments[dead:] {
		if g.First < first && !IsState(s.name) {
			l.noteLeftovers(g.Pack)
		}
		if begin := max(g.First, s.first); begin < first {
			p := l.packs.edit(g.Pack)
			p.liveRecords -= min(first, g.Last+1) - begin
			p.trimmedBytes += trimmedOf(g.First, g.Last, g.Len, first) - trimmedOf(g.First, g.Last, g.Len, s.first)
		}
		if g.Last >= first {
			break
		}
		l.burySegment(g)
	}
}

// PinnedPack names up to most live streams that have a readable record in the oldest pack that is not dead.
func (l *Log) PinnedPack(most int) (names []string) {
	id, ok := idAt(l.packOrder, l.livePack)
	if !ok {
		return nil
	}
	p, _ := l.byID.get(id)
	for _, g := range p.decision().Segments {
		names = l.liveNames(names, most, g.Ordinal, g.Last)
	}
	return names
}

// LeftoversOf returns the packs that hold deleted or trimmed records of a stream with seqs below before.
func (l *Log) LeftoversOf(ordinal uint32, before uint64) (packs []uint64) {
	s, ok := l.byOrdinal.get(ordinal)
	if !ok {
		return nil
	}
	for _, g := range s.segments {
		if g.First < before && (s.deleted || g.First < s.first) {
			packs = append(packs, g.Pack)
		}
	}
	return packs
}
