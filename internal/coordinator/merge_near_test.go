package coordinator

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// turnover is what becomes of a file, and of one that is so many files older.
func turnover(file, packs uint64) []catalog.Decision {
	run := catalog.Run{Ordinal: 1, First: file, Last: file}
	segment := catalog.Segment{Ordinal: 1, First: file, Last: file, Len: 2 * mergedSegment} // not worth to be joined
	all := []catalog.Decision{
		catalog.Sealed{File: file, DataEnd: 1, Size: 1, Runs: []catalog.Run{run}},
		catalog.Packed{Pack: file, File: file, Size: segment.Len, Segments: []catalog.Segment{segment}},
		catalog.Recycled{File: file},
		catalog.Uploading{Pack: file},
		catalog.Uploaded{Pack: file},
		catalog.Evicted{Pack: file},
	}
	if file > packs {
		all = append(all, catalog.Trimmed{Ordinal: 1, First: file - packs + 1}, catalog.Dropped{Pack: file - packs}, catalog.Erased{Pack: file - packs})
	}
	return all
}

// manyAway is a coordinator over so many packs that lie in the bucket only, and may be merged there.
func manyAway(tb testing.TB, packs uint64) *Coordinator {
	cat := catalog.New()
	all := []catalog.Decision{catalog.Created{Ordinal: 1, Name: "s"}, catalog.Claimed{Claim: 1}}
	for file := range packs {
		all = append(all, turnover(file+1, packs)...)
	}
	for _, d := range all {
		if err := cat.Apply(cat.LastSeq()+1, d); err != nil {
			tb.Fatal(err)
		}
	}
	c := benched(tb, cat)
	c.mover = newMover(c.core, &mover.Bucket{Packs: &cold.Tier{}})
	c.quiet = func(cat *catalog.Catalog, _ *sched.State) bool {
		_, waits := cat.NextToUpload()
		return !waits && c.mover.Bucket != nil
	}
	for k := range kinds { // or something else would come first
		if k != Merge {
			c.fail(k, nil, 0)
		}
	}
	return c
}

// happens folds a decision as if the journal had accepted it.
func (c *Coordinator) happens(d catalog.Decision) {
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		c.dues.follow(d, cat)
		c.near.follow(d, cat)
		if err := cat.Apply(cat.LastSeq()+1, d); err != nil {
			panic(err)
		}
	})
}

// BenchmarkEvent is one decision about a file or a pack, and what is thought over because of it.
func BenchmarkEvent(b *testing.B) {
	for _, packs := range []uint64{100, 100_000} {
		b.Run(fmt.Sprintf("packs=%d", packs), func(b *testing.B) {
			c := manyAway(b, packs)
			c.next(&everyone, 0)
			var events []catalog.Decision
			file := packs
			b.ReportAllocs()
			for b.Loop() {
				if len(events) == 0 {
					file++
					events = turnover(file, packs)
				}
				c.happens(events[0])
				events = events[1:]
				if a := c.next(&everyone, 0); a.Kind == Merge {
					b.Fatal(a)
				}
			}
		})
	}
}

// What is thought over because of one decision does not grow with the number of packs.
func TestOneEventHasFewPacksLookedAt(t *testing.T) {
	const packs = 20_000
	c := manyAway(t, packs)
	c.next(&everyone, 0)
	near := &c.near
	for _, d := range turnover(packs+1, packs) {
		var before, after runtime.MemStats
		c.happens(d)
		if n := len(near.here.changed) + len(near.away.changed); n > 4 {
			t.Errorf("%T: %d places are to be looked at", d, n)
		}
		runtime.ReadMemStats(&before)
		c.next(&everyone, 0)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > 64<<10 { // a weight of each pack takes 2 MiB
			t.Errorf("%T: %d bytes are allocated", d, n)
		}
	}
	if c.merging.seen == 0 || len(near.all) != packs {
		t.Errorf("%d packs are known", len(near.all))
	}
}

// What is found beside changes is all there is: where nothing is found, a look at all packs finds nothing either.
func TestNothingIsOverlookedBesideChanges(t *testing.T) {
	for seed := range uint64(20) {
		h := newHistory(t, seed)
		merged, away := 0, 0
		for range 400 {
			if h.happens(); h.rng.IntN(8) == 0 {
				h.limit(uint32(h.rng.IntN(len(h.last))) + 1)
			}
			for g := h.choose(); len(g.packs) > 0; g = h.choose() {
				if merged++; g.far {
					away++
				}
				h.merge(g.packs)
			}
			if g, ok := h.all(); ok {
				t.Fatalf("seed %d: %+v was overlooked", seed, g)
			}
		}
		if merged < 10 || away == 0 {
			t.Errorf("seed %d: only %d merges, %d of packs that were away", seed, merged, away)
		}
	}
}

// Where room was lacking packs are merged when there is some, also if nothing is decided any more.
func TestWhatLackedRoomIsMergedLater(t *testing.T) {
	h := newHistory(t, 0)
	h.c.mover = newMover(h.c.core, nil)
	h.has(1 << 30)
	others, err := h.c.cfg.WarmRoom.Create("others")
	if err == nil {
		err = errors.Join(others.Allocate(1<<30-64<<10), others.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	for i := range 60 {
		h.cut(h.seal(0), []int64{1 << 10, 4 * mergedSegment}[i/40]) // those behind are not worth it
	}
	if g := h.choose(); len(g.packs) > 0 {
		t.Errorf("there is no room for %v", g.packs)
	}
	if err := h.c.cfg.WarmRoom.Remove("others"); err != nil {
		t.Fatal(err)
	}
	h.c.chooseMerge()
	if g := h.c.merging.next; len(g.packs) != mergeMost {
		t.Errorf("%v are merged", g.packs)
	}
}

// A pack that is half dead and has no room to be written again here is merged in the bucket, also where nothing else happens any more.
func TestWhatNeverHasRoomIsMergedInTheBucket(t *testing.T) {
	h := newHistory(t, 0)
	bucket := h.c.mover
	h.c.mover = newMover(h.c.core, nil)
	for range 3 {
		h.cut(h.seal(1<<1|1<<2), 4*mergedSegment)
	}
	h.c.mover = bucket
	h.has(1)
	h.decide(catalog.Deleted{Ordinal: 2}, catalog.Deleted{Ordinal: 3})
	if g := h.choose(); len(g.packs) > 0 {
		t.Errorf("%+v is merged before the bucket has it", g)
	}
	for pack := range uint64(3) {
		h.move(pack + 1)
	}
	for range 3 {
		g := h.choose()
		if len(g.packs) != 1 || !g.far {
			t.Fatalf("%+v is merged", g)
		}
		h.c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
			if isOvertaken(cat, st, g) {
				t.Errorf("%+v is given up", g)
			}
		})
		h.merge(g.packs)
	}
	if g := h.choose(); len(g.packs) > 0 {
		t.Errorf("%+v is merged once more", g)
	}
}

// history is what may happen to packs, by chance.
type history struct {
	t    *testing.T
	c    *Coordinator
	rng  *rand.Rand
	file uint64
	now  int64
	last [4]uint64 // records of each stream
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{t: t, c: manyAway(t, 0), rng: rand.New(rand.NewPCG(seed, 3))}
	h.c.cfg.Merge = MergeOften{From: int(seed % 8), Fan: mergeFan}
	for i := range uint32(len(h.last) - 1) {
		h.decide(catalog.Created{Ordinal: i + 2, Name: fmt.Sprint(i)})
	}
	return h
}

func (h *history) decide(all ...catalog.Decision) {
	for _, d := range all {
		h.c.happens(d)
	}
}

func (h *history) read(f func(cat *catalog.Catalog)) { h.c.cfg.Ledger.Read(f) }

// has gives packs so much room.
func (h *history) has(room int64) {
	d, err := budget.New(memfs.New(1), room, budget.Everybody)
	if err != nil {
		h.t.Fatal(err)
	}
	h.c.cfg.WarmRoom = d
}

// choose is what the coordinator chooses to merge.
func (h *history) choose() group {
	h.c.merging.seen = 0
	h.c.chooseMerge()
	return h.c.merging.next
}

// all is what it would choose if it looked at all packs.
func (h *history) all() (g group, ok bool) {
	var packs []catalog.Weight
	h.read(func(cat *catalog.Catalog) {
		packs = cat.Weights(slices.Collect(cat.PackIDs()))
		clear(h.c.near.ties) // they are found out anew
	})
	return planMerge(packs, h.c.cfg.Merge, h.c.mayMerge, always, func(g group) bool { return len(g.packs) == 1 || h.c.limitsLet(g.packs) })
}

// limit gives a stream limits of some kind, or none.
func (h *history) limit(ordinal uint32) {
	h.decide(catalog.Limited{Ordinal: ordinal, Own: true, Limits: []catalog.Limits{
		{}, {MaxAgeMs: 1 << (10 + h.rng.IntN(14))}, {MaxBytes: 1 << (20 + h.rng.IntN(8))}, {MaxRecords: 1 << (4 + h.rng.IntN(8))},
	}[h.rng.IntN(4)]})
}

// happens lets one thing happen: a file is sealed, cut or recycled, a pack gets into the bucket, goes or comes back, records
// are trimmed.
func (h *history) happens() {
	var packs []uint64
	var files []catalog.FileState
	h.read(func(cat *catalog.Catalog) { packs, files = slices.Collect(cat.PackIDs()), slices.Collect(cat.Files()) })
	switch kind := h.rng.IntN(20); {
	case kind < 10 || len(packs) == 0:
		if file := h.seal(h.rng.IntN(1 << len(h.last))); kind < 9 {
			h.cut(file, 1<<(10+h.rng.IntN(12)))
		}
	case kind < 13 && len(files) > 0:
		if f := files[h.rng.IntN(len(files))]; f.Pack == 0 {
			h.cut(f.File, 1<<10)
		} else {
			h.decide(catalog.Recycled{File: f.File})
		}
	case kind < 15:
		h.move(packs[h.rng.IntN(len(packs))])
	case kind < 18: // the bucket has all of them, and some may be merged there
		for _, pack := range packs {
			if !h.c.cfg.Ledger.Location(pack).Uploaded {
				h.move(pack)
			}
		}
	default:
		h.trim(uint32(h.rng.IntN(len(h.last))) + 1)
	}
}

// seal seals a file with a record of the first stream and of those whose bits are set.
func (h *history) seal(streams int) uint64 {
	h.file, h.now = h.file+1, h.now+h.rng.Int64N(2000)
	d := catalog.Sealed{File: h.file, DataEnd: 1, Size: 1}
	for i := range h.last {
		if i == 0 || streams&(1<<i) != 0 {
			h.last[i]++
			d.Runs = append(d.Runs, catalog.Run{Ordinal: uint32(i + 1), First: h.last[i], Last: h.last[i], Newest: h.now})
		}
	}
	h.decide(d)
	return h.file
}

// cut cuts a file into segments of that length. Mostly the file goes and the pack gets into the bucket.
func (h *history) cut(file uint64, length int64) {
	var d catalog.Packed
	h.read(func(cat *catalog.Catalog) {
		f, _ := cat.File(file)
		d = catalog.Packed{Pack: cat.NextPack(), File: file, Size: length}
		for i, r := range f.Runs {
			d.Segments = append(d.Segments, catalog.Segment{Ordinal: r.Ordinal, First: r.First, Last: r.Last, Off: int64(i) * length, Len: length, Newest: r.Newest})
		}
	})
	if h.decide(d); h.rng.IntN(8) > 0 || h.c.mover.Bucket == nil {
		h.decide(catalog.Recycled{File: file})
	}
	h.drop()
	if h.c.mover.Bucket == nil || h.rng.IntN(4) == 0 {
		return
	}
	if h.move(d.Pack); file/50%2 == 0 { // for a time all of them go at once
		h.move(d.Pack)
	}
}

// move has a pack uploaded, evicted or hydrated, whichever is next.
func (h *history) move(pack uint64) {
	var needed bool
	h.read(func(cat *catalog.Catalog) { f, _ := cat.PackFile(pack); needed = f.Needed })
	switch at := h.c.cfg.Ledger.Location(pack); {
	case !needed:
	case !at.Uploaded:
		h.decide(catalog.Uploading{Pack: pack}, catalog.Uploaded{Pack: pack})
	case at.Evicted:
		h.decide(catalog.Hydrated{Pack: pack})
	default:
		h.decide(catalog.Evicted{Pack: pack})
	}
}

// trim trims a quarter of a stream.
func (h *history) trim(ordinal uint32) {
	var s catalog.StreamState
	h.read(func(cat *catalog.Catalog) { s, _ = cat.ByOrdinal(ordinal) })
	if first := s.First + (h.last[ordinal-1]+1-s.First)/4; first > s.First {
		h.decide(catalog.Trimmed{Ordinal: ordinal, First: first})
	}
	h.drop()
}

// drop drops what is dead.
func (h *history) drop() {
	for {
		var pack uint64
		h.read(func(cat *catalog.Catalog) { pack, _ = cat.DeadPack() })
		if pack == 0 {
			return
		}
		h.decide(catalog.Dropped{Pack: pack})
	}
}

// merge lets one pack take the place of others, as a merge does.
func (h *history) merge(packs []uint64) {
	var d catalog.Merged
	h.read(func(cat *catalog.Catalog) {
		d = catalog.Merged{Pack: cat.NextPack(), From: slices.Sorted(slices.Values(packs)), Size: 1}
		var end int64
		for ordinal := range uint32(len(h.last)) {
			s, _ := cat.ByOrdinal(ordinal + 1)
			g := catalog.Segment{Ordinal: s.Ordinal, Off: end}
			for _, r := range s.Segments {
				if slices.Contains(packs, r.Pack) && !s.Deleted && r.Last >= s.First {
					if g.First == 0 {
						g.First = r.First
					}
					g.Last, g.Len, g.Newest = r.Last, g.Len+r.Len, max(g.Newest, r.Newest)
				}
			}
			if end += g.Len; g.First != 0 {
				d.Segments = append(d.Segments, g)
			}
		}
	})
	if h.decide(d); h.c.mover.Bucket != nil {
		h.move(d.Pack)
	}
}
