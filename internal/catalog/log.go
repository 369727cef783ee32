package catalog

import (
	"fmt"
	"math"
	"slices"
	"sort"
)

// Log is what is known of the log itself: which streams there are and where each begins, which packs hold which of their
// records, which of these have an object in the bucket, and whose the bucket is. That is the same on every machine that has the
// log. Where on a machine something lies, and whether it lies there at all, is not for a Log to know, but for a Disk.
type Log struct {
	streams
	packs
	claims
	objects
	remains
	lives
	givenUp []Range // records that no copy has and that nobody looks for any more, of live streams; no element is ever overwritten
	owed    uint64  // see Owed
	changed uint64  // see Changed
}

func newLog() Log { return Log{streams: newStreams(), packs: newPacks()} }

// clone returns a log of the same state that shares memory with l. The cost does not grow with what is in it, but for dead packs.
func (l *Log) clone() Log {
	l.objects.retired, l.remains.list = slices.Clip(l.objects.retired), slices.Clip(l.remains.list) // room behind the last one would be that of both
	l.began = slices.Clip(l.began)
	twin := *l
	twin.streams, twin.packs = l.streams.clone(), l.packs.clone()
	return twin
}

// Owed returns the decision that a bucket has to know of last, 0 when there is none: that a pack was uploaded, or
// dropped that has an object or may have one.
func (l *Log) Owed() uint64 { return l.owed }

// Changed returns the last decision that makes a difference to a restore, 0 when there is none: what Owed returns, or that
// a stream was created, deleted, trimmed or limited.
func (l *Log) Changed() uint64 { return max(l.owed, l.changed) }

// check says why d may not be the next decision, as far as it is one about the log.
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
// A deleted stream is known as long as a pack holds some of it. Those that are not known any more because of d are returned. A hot
// file may still hold records of them, and a pack that is cut from it later does too. Then the decision that adds the pack has to come with
// what was forgotten of these streams.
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
		l.applyTrimmed(d)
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

func (l *Log) applyTrimmed(d Trimmed) {
	l.dies(d.TimeMs)
	s := l.streams.edit(d.Ordinal)
	l.bury(s, d.First)
	s.first = d.First
}

// bury takes the live segments of s that lie wholly below first out of the accounts of their packs.
func (l *Log) bury(s *stream, first uint64) {
	dead := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].Last >= s.first })
	for _, g := range s.segments[dead:] {
		if g.First < first {
			l.leaveIn(g.Pack)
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

// PinnedPack names live streams, most of them at most, that have a record in the oldest pack that anybody can
// still read.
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

// RemainsOf returns the packs that hold records of a stream before a seq that nobody can read any more.
func (l *Log) RemainsOf(ordinal uint32, before uint64) (packs []uint64) {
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
