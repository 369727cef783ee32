package mover

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// uploadedPacks is a catalog of six packs: 1 is evicted, 2 and 4 came back, 3 and 5 never left, 6 has no object.
func uploadedPacks(t *testing.T) *catalog.Catalog {
	t.Helper()
	c := catalog.New()
	decide := func(ds ...catalog.Decision) {
		for _, d := range ds {
			if err := c.Apply(c.LastSeq()+1, d); err != nil {
				t.Fatal(err)
			}
		}
	}
	decide(catalog.Created{Ordinal: 1, Name: "s"}, catalog.Claimed{Claim: 1})
	for n := uint64(1); n <= 6; n++ {
		decide(
			catalog.Sealed{File: n, DataEnd: 1, Size: 1, Runs: []catalog.Run{{Ordinal: 1, First: n, Last: n}}},
			catalog.Packed{Pack: n, File: n, Size: 10, Segments: []catalog.Segment{{Ordinal: 1, First: n, Last: n, Len: 1}}},
		)
		if n < 6 {
			decide(catalog.Uploading{Pack: n}, catalog.Uploaded{Pack: n})
		}
	}
	for _, n := range []uint64{1, 2, 4} {
		decide(catalog.Evicted{Pack: n})
	}
	decide(catalog.Hydrated{Pack: 4}, catalog.Hydrated{Pack: 2})
	return c
}

// Who goes for whom: for a cut, for a pack that was asked for, for one that is only read often.
func TestWhoGoesForWhom(t *testing.T) {
	rows := []struct {
		name            string
		set             func(m *Mover)
		cut, ask, usage []uint64 // in their order, each without those before
	}{
		{name: "what came back long ago first, then the oldest", cut: []uint64{2, 4, 3, 5}, ask: []uint64{2, 4, 3, 5}, usage: []uint64{2, 4, 3, 5}},
		{
			name: "what has just come last, or not at all", set: func(m *Mover) { m.Warm.CameBack(2) },
			cut: []uint64{4, 3, 5, 2}, ask: []uint64{4, 3, 5, 2}, usage: []uint64{4, 3, 5},
		},
		{
			name: "but not for ever", set: func(m *Mover) {
				m.Warm.CameBack(2)
				<-time.After(leastResidency) // virtual
			},
			cut: []uint64{2, 4, 3, 5}, ask: []uint64{2, 4, 3, 5}, usage: []uint64{2, 4, 3, 5},
		},
		{
			name: "nothing that somebody wants here goes for what is to come", set: func(m *Mover) {
				m.mu.hydrate.wishes = []*Wish{{key: WishKey{Ordinal: 1}, all: map[uint64]bool{2: true, 3: true}}}
			},
			cut: []uint64{2, 4, 3, 5}, ask: []uint64{4, 5}, usage: []uint64{4, 5},
		},
		{
			name: "nor what the bucket was not told of, or is just coming", set: func(m *Mover) {
				m.mu.uploaded[3] = 1
				m.mu.hydrate.pack = 2
			},
			cut: []uint64{4, 5}, ask: []uint64{4, 5}, usage: []uint64{4, 5},
		},
		{name: "nothing where it is not known what the bucket has", set: func(m *Mover) { m.mu.looked = false }},
		{name: "nothing where it has not been told of all", set: func(m *Mover) { m.mu.behind = true }},
		{name: "nothing for a bucket that is somebody else's", set: func(m *Mover) { m.mu.fenced = errStill }},
	}
	for _, row := range rows {
		synctest.Test(t, func(t *testing.T) {
			order := func(pick func(m *Mover, c *catalog.Catalog) uint64) (packs []uint64) {
				c := uploadedPacks(t)
				m := bare(&Bucket{Packs: &cold.Tier{}})
				m.mu.looked = true
				if row.set != nil {
					row.set(m)
				}
				for p := pick(m, c); p != 0; p = pick(m, c) {
					packs = append(packs, p)
					if err := c.Apply(c.LastSeq()+1, catalog.Evicted{Pack: p}); err != nil {
						t.Fatal(err)
					}
				}
				return packs
			}
			for _, tt := range []struct {
				what string
				got  []uint64
				want []uint64
			}{
				{"a cut", order(func(m *Mover, c *catalog.Catalog) uint64 {
					m.mu.Lock()
					defer m.mu.Unlock()
					return m.nextLocked(c, forCut)
				}), row.cut},
				{"who asks", order(func(m *Mover, c *catalog.Catalog) uint64 {
					return m.makesWay(c, want{1, 10, true})
				}), row.ask},
				{"what is read often", order(func(m *Mover, c *catalog.Catalog) uint64 {
					return m.makesWay(c, want{1, 10, false})
				}), row.usage},
			} {
				if !slices.Equal(tt.got, tt.want) {
					t.Errorf("%s: for %s %v go, want %v", row.name, tt.what, tt.got, tt.want)
				}
			}
		})
	}
}

// Of what is asked to go, that goes which the bucket has, and the rest is not waited for.
func TestWhatIsAskedToGo(t *testing.T) {
	cat := uploadedPacks(t)
	m := bare(&Bucket{Packs: &cold.Tier{}})
	e := &Eviction{ev: m.Evictor, left: []uint64{1, 6, 3, 5, 7}}
	m.requests.evictions = []*Eviction{e}
	if got := m.requested(cat); got != 0 || e.done.At() != 0 {
		t.Errorf("%d goes before the bucket was looked at", got)
	}
	m.mu.looked = true
	m.mu.uploaded[5] = 1
	if got := m.requested(cat); got != 0 || m.toConfirm(cat) != 3 {
		t.Errorf("%d goes before the bucket was asked for it, which is asked for %d", got, m.toConfirm(cat))
	}
	m.hasLocked(3)
	if got := m.requested(cat); got != 3 || e.done.At() != 0 {
		t.Errorf("%d goes first", got)
	}
	if err := cat.Apply(cat.LastSeq()+1, catalog.Evicted{Pack: 3}); err != nil {
		t.Fatal(err)
	}
	if got := m.requested(cat); got != 0 || e.done.At() != 1 {
		t.Errorf("%d goes, done: %d", got, e.done.At())
	}
	e.Withdraw()
	if len(m.requests.evictions) != 0 {
		t.Error("it is still asked for")
	}
}

// Whether the copy of a pack may go, by all that may be known of the others.
func TestWhenACopyMayGo(t *testing.T) {
	cat := uploadedPacks(t)
	at := catalog.Location{Uploaded: true}
	for _, row := range []struct {
		name string
		set  func(m *Mover)
		want Verdict
		asks bool // the bucket is asked for it
	}{
		{"the bucket has it", func(*Mover) {}, Spare, false},
		{"it was not seen to for a while", func(m *Mover) { clear(m.mu.confirm.seen) }, unconfirmed, true},
		{
			"it does not answer", func(m *Mover) { clear(m.mu.confirm.seen); m.mu.errs[Confirm] = errStill },
			bucketUnanswered, true,
		},
		{"it does not answer, and was seen to have it", func(m *Mover) { m.mu.errs[Confirm] = errStill }, Spare, false},
		{
			"it did not answer for this one", func(m *Mover) { m.mu.confirm.skipUntil[3] = time.Now().Add(time.Minute) },
			objectUnanswered, false,
		},
		{"the pack is just coming", func(m *Mover) { m.mu.hydrate.pack = 3 }, coming, false},
		{"put, and not told", func(m *Mover) { m.mu.uploaded[3] = 1 }, untold, false},
		{"not told of all", func(m *Mover) { m.mu.behind = true }, untold, false},
		{"not looked at", func(m *Mover) { m.mu.looked = false }, unlooked, false},
		{"it is somebody else's", func(m *Mover) { m.mu.fenced = errStill }, taken, false},
		{"the object is missing, and put again", func(m *Mover) { m.mu.confirm.again[3] = true }, doubted, false},
	} {
		m := bare(&Bucket{Packs: &cold.Tier{}})
		m.mu.looked = true
		m.hasLocked(3)
		row.set(m)
		if got := m.MayRemove(at, 3); got != row.want || slices.Contains(m.mu.confirm.toAsk, 3) != row.asks {
			t.Errorf("%s: %v, the bucket is asked for %v; want %v", row.name, got, m.mu.confirm.toAsk, row.want)
		}
		if got := m.MayRemove(cat.Location(6), 6); got != onlyHere {
			t.Errorf("%s: what was never uploaded: %v", row.name, got)
		}
	}
	if got := bare(nil).MayRemove(at, 3); got != onlyHere {
		t.Errorf("without a bucket: %v", got)
	}
}

// What comes because it is read often takes half of what packs may at most, with all that came back before. What finds no
// room so, or cannot be brought, has to be read often anew.
func TestWhatIsReadOftenLeavesHalfOfTheRoom(t *testing.T) {
	c := uploadedPacks(t) // of 10 bytes, two of which came back
	for limit, want := range map[int64]uint64{0: 1, 60: 1, 59: 0} {
		mem := memfs.New(1)
		room, err := budget.New(mem, limit, budget.Everybody, warm.Dir)
		if err != nil {
			t.Fatal(err)
		}
		tier, _, err := warm.Open(warm.Config{FS: mem, Next: 7})
		if err != nil {
			t.Fatal(err)
		}
		usage := NewUsage(limit)
		m := New(Config{Bucket: &Bucket{Packs: &cold.Tier{}, Usage: usage}, Warm: tier, WarmRoom: room, Now: time.Now})
		usage.Fetched(1, 10, 20)
		if got := m.toHydrate(c).pack; got != want || usage.MuchRead() != want {
			t.Errorf("within %d bytes pack %d is hydrated, want %d; pack %d is read often", limit, got, want, usage.MuchRead())
		}
		m.refuse(1, errStill)
		if got := m.toHydrate(c).pack; got != 0 {
			t.Errorf("pack %d is tried again at once", got)
		}
	}
}

// While the pack that is to make room does not go, because the bucket is away, looking again wakes nobody: whoever is woken wakes the
// one that looks.
func TestAWishWithoutRoomWakesOthersOnce(t *testing.T) {
	mem, j, l := running(t, uploadedPacks(t))
	room, err := budget.New(mem, 60, budget.Everybody, warm.Dir)
	if err != nil {
		t.Fatal(err)
	}
	tier, _, err := warm.Open(warm.Config{FS: mem, Next: 7})
	if err != nil {
		t.Fatal(err)
	}
	m := New(Config{Bucket: &Bucket{Packs: &cold.Tier{}}, Journal: j, Ledger: l, Warm: tier, WarmRoom: room, Now: time.Now, Stuck: func() error { return nil }})
	m.mu.looked = true
	m.Wish(WishKey{Ordinal: 1}, map[uint64]int64{1: 10}, []uint64{1}, true)
	for look, before := 1, j.Changed().At(); look <= 3; look++ {
		if pack := m.planHydrate(); pack != 0 || j.Changed().At() != before+1 {
			t.Errorf("look %d: pack %d is hydrated, and others were woken %d times", look, pack, j.Changed().At()-before)
		}
	}
}

// A wish ends before the hydrator lets go of the pack that failed. The bytes of that pack are discarded.
func TestAFailedWishCountsOnlyWholePacks(t *testing.T) {
	m := bare(&Bucket{Packs: &cold.Tier{}, Usage: NewUsage(0)})
	wish := &Wish{hy: m.Hydrator, left: []uint64{2}, sizes: map[uint64]int64{1: 10, 2: 10}}
	m.mu.hydrate.wishes, m.mu.hydrate.pack, m.mu.hydrate.came = []*Wish{wish}, 2, 7
	if done, total := wish.Progress(); done != 17 || total != 20 {
		t.Errorf("while pack 2 comes: %d of %d bytes, want 17 of 20", done, total)
	}
	m.refuse(2, errStill)
	if done, total := wish.Progress(); done != 10 || total != 20 {
		t.Errorf("after pack 2 has failed: %d of %d bytes, want 10 of 20", done, total)
	}
}
