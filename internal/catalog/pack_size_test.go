package catalog

import (
	"runtime"
	"testing"

	"github.com/aof2/aof/test/kit/testsize"
)

// manyPacks returns a catalog of n packs, each with a segment of a few streams in turn. The files they were cut
// from are recycled.
func manyPacks(tb testing.TB, n, streams, segments int) *Catalog {
	c := New()
	apply := func(d Decision) {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			tb.Fatal(err)
		}
	}
	next := make([]uint64, streams+1)
	for i := range streams {
		apply(created(uint32(i+1), "tenant-"+string(rune('0'+i%10))+string(rune(0x4e00+i))))
		next[i+1] = 1
	}
	for pack := uint64(1); pack <= uint64(n); pack++ {
		s, p := sealed(pack), packed(pack, pack)
		s.Runs, p.Segments = make([]Run, 0, segments), make([]Segment, 0, segments)
		p.Places = Places{1<<44 + pack*500_000, 1<<44 + pack*500_000 + 499_999}
		first := int(pack-1) * segments % streams
		for o := first + 1; o <= first+segments; o++ {
			r := Run{Ordinal: uint32(o), First: next[o], Last: next[o] + 99, Newest: 1764000000000 + int64(pack)*1000}
			next[o] += 100
			s.Runs = append(s.Runs, r)
			p.Segments = append(p.Segments, Segment{
				Ordinal: r.Ordinal, First: r.First, Last: r.Last, Newest: r.Newest,
				Off: int64(len(p.Segments)) * 20_000, Len: 20_000,
			})
		}
		apply(s)
		apply(p)
		apply(Recycled{File: pack})
	}
	return c
}

// A catalog of 100,000 packs, or of a million segments, must leave room for something else.
func TestPacksAndSegmentsTakeLittleMemory(t *testing.T) {
	needMeasure(t)
	const packs, streams = 100_000, 1000
	measure := func(packs, segments int) (heap, snapshot int64) {
		before := int64(heapBytes())
		c := manyPacks(t, packs, streams, segments)
		heap = int64(heapBytes()) - before
		snapshot = int64(len(EncodeSnapshot(nil, c, Position{}, [16]byte{})))
		runtime.KeepAlive(c)
		return heap, snapshot
	}
	none, noneWritten := measure(0, 0)
	few, fewWritten := measure(packs/1000, 1000) // as many segments in a thousandth of the packs
	many, manyWritten := measure(packs, 1)
	pack, packWritten := (many-few)/packs, (manyWritten-fewWritten)/packs
	each, eachWritten := (few-none)/packs, (fewWritten-noneWritten)/packs
	t.Logf("%d bytes of heap and %d of snapshot a segment, %d and %d a pack beside its segments", each, eachWritten, pack, packWritten)
	if each > 96 || eachWritten > 16 {
		t.Errorf("a segment takes %d bytes of heap and %d of snapshot, more than 96 and 16", each, eachWritten)
	}
	if pack > 208 || packWritten > 72 {
		t.Errorf("a pack takes %d bytes of heap and %d of snapshot, more than 208 and 72", pack, packWritten)
	}
}

// Whoever moves packs asks for their files with the catalog locked: that must not take longer with many streams in them.
func TestTheFileOfAPackIsKnownWithoutItsSegments(t *testing.T) {
	c := manyPacks(t, 2, 2000, 1000)
	if n := testing.AllocsPerRun(10, func() {
		if f, ok := c.PackFile(2); !ok || f.Raw != 1000*20_000 {
			t.Errorf("%+v", f)
		}
	}); n > 1 {
		t.Errorf("%v allocations", n)
	}
}

// uploadAll uploads and evicts all packs, under a claim as large as they get.
func uploadAll(t *testing.T, c *Catalog) {
	apply(t, c, Claimed{Claim: 1 << 40})
	for id, ok := c.NextToUpload(); ok; id, ok = c.NextToUpload() {
		apply(t, c, Uploading{Pack: id}, Uploaded{Pack: id})
	}
	for id, ok := c.EvictablePack(); ok; id, ok = c.EvictablePack() {
		apply(t, c, Evicted{Pack: id})
	}
}

// dropAll drops all packs, the oldest first.
func dropAll(t *testing.T, c *Catalog) {
	for s := range c.Streams() {
		apply(t, c, Trimmed{Ordinal: s.Ordinal, First: s.SealedNext})
	}
	for id, ok := c.DeadPack(); ok; id, ok = c.DeadPack() {
		apply(t, c, Dropped{Pack: id})
	}
}

// A pack that has an object takes no more memory than one that has none, and a retired object next to nothing: a bucket
// that cannot be reached for a long time leaves many.
func TestObjectsTakeLittleMemory(t *testing.T) {
	needMeasure(t)
	packs, streams := testsize.Pick[int64](t, 4000, 20_000), 1000
	measure := func(changes ...func(t *testing.T, c *Catalog)) (heap, snapshot int64) {
		before := int64(heapBytes())
		c := manyPacks(t, int(packs), streams, 1)
		for _, change := range changes {
			change(t, c)
		}
		heap = int64(heapBytes()) - before
		b := EncodeSnapshot(nil, c, Position{}, [16]byte{})
		if len(b) > c.SnapshotBound() {
			t.Errorf("%d bytes of snapshot, the bound is %d", len(b), c.SnapshotBound())
		}
		runtime.KeepAlive(c)
		return heap, int64(len(b))
	}
	local, localWritten := measure()
	there, thereWritten := measure(uploadAll)
	none, noneWritten := measure(dropAll)
	gone, goneWritten := measure(uploadAll, dropAll)
	object, objectWritten := (there-local)/packs, (thereWritten-localWritten)/packs
	retired, retiredWritten := (gone-none)/packs, (goneWritten-noneWritten)/packs
	t.Logf("%d bytes of heap and %d of snapshot a pack's object, %d and %d a retired one", object, objectWritten, retired, retiredWritten)
	if object > 8 || objectWritten > 10 {
		t.Errorf("a pack's object takes %d bytes of heap and %d of snapshot, more than 8 and 10", object, objectWritten)
	}
	if retired > 32 || retiredWritten > 10 {
		t.Errorf("a retired object takes %d bytes of heap and %d of snapshot, more than 32 and 10", retired, retiredWritten)
	}
}

// The elements in front of those that are left must not stay in memory with them.
func TestWhatIsRemovedGivesItsMemoryBack(t *testing.T) {
	before := heapBytes()
	list := make([]PackRun, 100_000)
	for len(list) > 3 {
		list = without(list, 0)
	}
	if got := int64(heapBytes()) - int64(before); got > 64<<10 {
		t.Errorf("%d elements hold on to %d bytes", len(list), got)
	}
	runtime.KeepAlive(list)
}

func TestTheBoundOfASnapshotCountsPacks(t *testing.T) {
	c := manyPacks(t, 1000, 10, 1)
	got, bound := len(EncodeSnapshot(nil, c, Position{}, [16]byte{})), c.SnapshotBound()
	if bound < got || bound > got+got/4 {
		t.Errorf("%d bytes of snapshot, the bound is %d", got, bound)
	}
}

// What the coordinator asks after every change allocates nothing.
func TestAskingWhatIsToDoTakesNoMemory(t *testing.T) {
	c := manyPacks(t, 1000, 10, 1)
	if got := testing.AllocsPerRun(100, func() {
		c.DeadPack()
		c.NextToCut()
		c.OldestPacked()
		c.NextToUpload()
		c.EvictablePack()
	}); got != 0 {
		t.Errorf("%v allocations", got)
	}
}

func BenchmarkWhatIsToDo(b *testing.B) {
	c := manyPacks(b, 100_000, 1000, 1)
	b.ReportAllocs()
	for b.Loop() {
		c.DeadPack()
		c.NextToCut()
		c.OldestPacked()
	}
}

func BenchmarkCloneWithPacks(b *testing.B) {
	c := manyPacks(b, 100_000, 1000, 1)
	b.ReportAllocs()
	for b.Loop() {
		c.Clone()
	}
}

// BenchmarkUploadAndEvict evicts each pack as soon as it is uploaded, while 100,000 wait behind it.
func BenchmarkUploadAndEvict(b *testing.B) {
	const packs = 100_000
	fresh := manyPacks(b, packs, 1000, 1)
	c := fresh.Clone()
	b.ReportAllocs()
	for b.Loop() {
		id, ok := c.NextToUpload()
		if !ok {
			c = fresh.Clone()
			id, _ = c.NextToUpload()
		}
		if c.Claim() == 0 {
			_ = c.Apply(c.LastSeq()+1, Claimed{Claim: 1})
		}
		for _, d := range []Decision{Uploading{Pack: id}, Uploaded{Pack: id}, Evicted{Pack: id}} {
			if err := c.Apply(c.LastSeq()+1, d); err != nil {
				b.Fatal(err)
			}
		}
		if _, ok := c.EvictablePack(); ok {
			b.Fatal("a pack is not evicted")
		}
	}
}

// BenchmarkRestored begins again with 100,000 packs.
func BenchmarkRestored(b *testing.B) {
	c := manyPacks(b, 100_000, 1000, 1)
	_ = c.Apply(c.LastSeq()+1, Claimed{Claim: 1})
	for id, ok := c.NextToUpload(); ok; id, ok = c.NextToUpload() {
		_ = c.Apply(c.LastSeq()+1, Uploading{Pack: id})
		_ = c.Apply(c.LastSeq()+1, Uploaded{Pack: id})
	}
	for b.Loop() {
		if _, err := Restored(c, 2); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkTurnoverOfPacks cuts one file, recycles it, and drops the oldest pack, among 100,000.
func BenchmarkTurnoverOfPacks(b *testing.B) {
	const packs, streams = 100_000, 1000
	c := manyPacks(b, packs, streams, 1)
	b.ReportAllocs()
	for pack := uint64(packs + 1); b.Loop(); pack++ {
		stream := uint32((pack-1)%streams + 1)
		s, _ := c.ByOrdinal(stream)
		next := s.SealedNext
		for _, d := range []Decision{
			sealed(pack, run(stream, next, next+99)),
			packed(pack, pack, segment(stream, next, next+99, 0, 20_000)),
			Recycled{File: pack},
			Trimmed{Ordinal: stream, First: s.First + 100},
			Dropped{Pack: pack - packs},
		} {
			if err := c.Apply(c.LastSeq()+1, d); err != nil {
				b.Fatal(err)
			}
		}
	}
}
