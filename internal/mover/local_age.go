package mover

import (
	"slices"
	"sort"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
)

// stay is a pack on the local disk that has an object.
type stay struct {
	pack uint64
	due  int64 // when the pack is old enough to be evicted, in milliseconds
}

// stayUntil says when a pack will have been on the local disk for age. All values are milliseconds. The age counts from
// when the pack's newest record was accepted. If back is not 0, the pack was hydrated at that time, and the age counts
// from then. Such a pack stays for at least leastResidency, so that it is not evicted before it has been read.
func stayUntil(newest, back, age int64) int64 {
	if back != 0 {
		return retention.DueAt(back, max(age, leastResidency.Milliseconds()))
	}
	return retention.DueAt(newest, age)
}

// staying is the schedule of evictions by age. It is pure: it has no clock and uses only its arguments.
type staying struct {
	packs []stay   // ordered by due
	goes  []uint64 // packs that are due
	file  int64    // when the oldest hot file that was cut is due

	again int64 // when the bucket is asked again about a pack for which it did not answer
}

// add inserts a pack in the order of due, usually at the end.
func (s *staying) add(p stay) {
	at := sort.Search(len(s.packs), func(i int) bool { return s.packs[i].due > p.due })
	s.packs = slices.Insert(s.packs, at, p)
}

// at moves the packs that are due at nowMs to goes.
func (s *staying) at(nowMs int64) {
	for len(s.packs) > 0 && s.packs[0].due <= nowMs {
		s.goes, s.packs = append(s.goes, s.packs[0].pack), s.packs[1:]
	}
}

// wasAhead reports whether the clock has been put back since packs were added. Otherwise no pack is due later than one
// age from now.
func (s *staying) wasAhead(nowMs, ageMs int64) bool {
	latest := stayUntil(0, nowMs+notes.ClockSlack.Milliseconds(), ageMs)
	return len(s.packs) > 0 && s.packs[len(s.packs)-1].due > latest
}

// next is when the next pack, hot file or retry is due, Never if none is.
func (s *staying) next(ageMs int64) int64 {
	next := min(s.file, s.again)
	if len(s.packs) > 0 {
		next = min(next, s.packs[0].due)
	}
	return retention.Late(next, ageMs)
}

// Due is when the next pack will have been on the disk for LocalAge, Never if none will.
func (ev *Evictor) Due() int64 { return ev.staying.next(ev.LocalAge.Milliseconds()) }

// outstayed is the pack to evict because it has been on the disk for LocalAge, 0 for none.
func (ev *Evictor) outstayed(cat *catalog.Catalog, st *sched.State) uint64 {
	if ev.LocalAge == 0 || ev.Bucket == nil {
		return 0
	}
	s, now := &ev.staying, ev.nowMs()
	if s.wasAhead(now, ev.LocalAge.Milliseconds()) {
		s.packs, s.goes = nil, nil
		ev.Begin(cat)
	}
	until := func(pack uint64) stay {
		return stay{pack, stayUntil(ev.Dates.By(cat.NewestInPack(pack)), ev.back(pack, now), ev.LocalAge.Milliseconds())}
	}
	for _, pack := range ev.arrived {
		s.add(until(pack))
	}
	ev.arrived = nil
	s.at(now)
	s.again = retention.Never
	for i := 0; i < len(s.goes); {
		pack := s.goes[i]
		at, again := cat.Location(pack), until(pack) // the pack may have been evicted and hydrated since
		if gone := !at.Uploaded || at.Evicted; gone || again.due > now {
			if s.goes = slices.Delete(s.goes, i, i+1); !gone {
				s.add(again)
			}
			continue
		}
		switch v := ev.Copies.MayRemove(st, at, pack); {
		case verdicts[v].open:
			return 0 // the verdicts of the other packs are open too
		case v == objectUnanswered:
			s.again = min(s.again, now+time.Until(st.Packs.Of(pack).SkipUntil).Milliseconds()+1)
			i++
		case v != Spare:
			i++
		case ev.Copies.BucketConfirmed(st):
			return pack
		default:
			return 0
		}
	}
	return 0
}

// FileOutstays reports whether a hot file is to be removed because its records have been on the disk for LocalAge. The
// bucket must have the file's pack.
func (ev *Evictor) FileOutstays(cat *catalog.Catalog, st *sched.State, file uint64) bool {
	s := &ev.staying
	s.file = retention.Never
	if ev.LocalAge == 0 || ev.Bucket == nil || file == 0 {
		return false
	}
	f, _ := cat.File(file)
	if !ev.Copies.Judge(st, cat.Location(f.Pack), f.Pack).isNear() {
		return false // the mover wakes the keeper when it has made progress
	}
	if due := retention.DueAt(ev.Dates.By(cat.NewestInFile(file)), ev.LocalAge.Milliseconds()); due > ev.nowMs() {
		s.file = due
		return false
	}
	return ev.Copies.BucketConfirmed(st)
}

// back is when a pack was hydrated, in milliseconds of a clock that now reads nowMs. It is 0 if the pack was not
// hydrated in this life.
func (ev *Evictor) back(pack uint64, nowMs int64) int64 {
	at := ev.Warm.BackSince(pack)
	if at.IsZero() {
		return 0
	}
	return nowMs - time.Since(at).Milliseconds()
}
