package mover

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/sched"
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
				m.st().Wishes = []*sched.Wish{{Key: WishKey{Ordinal: 1}, All: map[uint64]bool{2: true, 3: true}}}
			},
			cut: []uint64{2, 4, 3, 5}, ask: []uint64{4, 5}, usage: []uint64{4, 5},
		},
		{
			name: "nor what the bucket was not told of, or is just coming", set: func(m *Mover) {
				m.st().AddUnshipped(3, 1)
				m.st().Hydrating = 2
			},
			cut: []uint64{4, 5}, ask: []uint64{4, 5}, usage: []uint64{4, 5},
		},
		{name: "nothing where it is not known what the bucket has", set: func(m *Mover) { m.st().Looked = false }},
		{name: "nothing where it has not been told of all", set: func(m *Mover) { m.st().Behind = true }},
		{name: "nothing for a bucket that is somebody else's", set: func(m *Mover) { m.st().Fenced = errStill }},
	}
	for _, row := range rows {
		synctest.Test(t, func(t *testing.T) {
			order := func(pick func(m *Mover, c *catalog.Catalog) uint64) (packs []uint64) {
				c := uploadedPacks(t)
				m := bare(&Bucket{Packs: &cold.Tier{}})
				m.st().Looked = true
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
					return m.next(c, m.st(), forCut)
				}), row.cut},
				{"who asks", order(func(m *Mover, c *catalog.Catalog) uint64 {
					return m.makesWay(c, m.st(), sched.Want{Pack: 1, Size: 10, Asked: true})
				}), row.ask},
				{"what is read often", order(func(m *Mover, c *catalog.Catalog) uint64 {
					return m.makesWay(c, m.st(), sched.Want{Pack: 1, Size: 10})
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
	e := &Eviction{ev: m.Evictor, req: &sched.Eviction{Left: []uint64{1, 6, 3, 5, 7}}}
	m.st().Evictions = []*sched.Eviction{e.req}
	if got := m.requested(cat, m.st()); got != 0 || e.Done().At() != 0 {
		t.Errorf("%d goes before the bucket was looked at", got)
	}
	m.st().Looked = true
	m.st().AddUnshipped(5, 1)
	if got := m.requested(cat, m.st()); got != 0 || m.toConfirm(cat, m.st()) != 3 {
		t.Errorf("%d goes before the bucket was asked for it, which is asked for %d", got, m.toConfirm(cat, m.st()))
	}
	m.noteConfirmed(m.st(), 3)
	if got := m.requested(cat, m.st()); got != 3 || e.Done().At() != 0 {
		t.Errorf("%d goes first", got)
	}
	if err := cat.Apply(cat.LastSeq()+1, catalog.Evicted{Pack: 3}); err != nil {
		t.Fatal(err)
	}
	if got := m.requested(cat, m.st()); got != 0 || e.Done().At() != 1 {
		t.Errorf("%d goes, done: %d", got, e.Done().At())
	}
	e.Withdraw()
	if len(m.st().Evictions) != 0 {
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
		{"it was not seen to for a while", func(m *Mover) { clear(m.st().Confirmed) }, unconfirmed, true},
		{
			"it does not answer", func(m *Mover) { clear(m.st().Confirmed); m.st().Moves[Confirm] = errStill },
			bucketUnanswered, true,
		},
		{"it does not answer, and was seen to have it", func(m *Mover) { m.st().Moves[Confirm] = errStill }, Spare, false},
		{
			"it did not answer for this one", func(m *Mover) { m.st().Packs.Edit(3).SkipUntil = time.Now().Add(time.Minute) },
			objectUnanswered, false,
		},
		{"the pack is just coming", func(m *Mover) { m.st().Hydrating = 3 }, coming, false},
		{"put, and not told", func(m *Mover) { m.st().AddUnshipped(3, 1) }, untold, false},
		{"not told of all", func(m *Mover) { m.st().Behind = true }, untold, false},
		{"not looked at", func(m *Mover) { m.st().Looked = false }, unlooked, false},
		{"it is somebody else's", func(m *Mover) { m.st().Fenced = errStill }, taken, false},
		{"the object is missing, and put again", func(m *Mover) { m.st().AddLacking(3) }, doubted, false},
	} {
		m := bare(&Bucket{Packs: &cold.Tier{}})
		m.st().Looked = true
		m.noteConfirmed(m.st(), 3)
		row.set(m)
		if got := m.MayRemove(m.st(), at, 3); got != row.want || slices.Contains(m.st().ToConfirm, 3) != row.asks {
			t.Errorf("%s: %v, the bucket is asked for %v; want %v", row.name, got, m.st().ToConfirm, row.want)
		}
		if got := m.MayRemove(m.st(), cat.Location(6), 6); got != onlyHere {
			t.Errorf("%s: what was never uploaded: %v", row.name, got)
		}
	}
	m := bare(nil)
	if got := m.MayRemove(m.st(), at, 3); got != onlyHere {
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
		m := New(Config{
			Bucket: &Bucket{Packs: &cold.Tier{}, Usage: usage}, Warm: tier, WarmRoom: room, Now: time.Now,
			Sched: sched.New(ledger.New(c)),
		})
		usage.Fetched(1, 10, 20)
		if got := m.toHydrate(c, m.st()).Pack; got != want || usage.MuchRead() != want {
			t.Errorf("within %d bytes pack %d is hydrated, want %d; pack %d is read often", limit, got, want, usage.MuchRead())
		}
		m.refuse(m.st(), 1, errStill)
		if got := m.toHydrate(c, m.st()).Pack; got != 0 {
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
	m := New(Config{Bucket: &Bucket{Packs: &cold.Tier{}}, Journal: j, Ledger: l, Warm: tier, WarmRoom: room, Now: time.Now, Sched: sched.New(l)})
	m.st().Looked = true
	m.Wish(WishKey{Ordinal: 1}, map[uint64]int64{1: 10}, []uint64{1}, true)
	for look, before := 1, j.Changed().At(); look <= 3; look++ {
		var w sched.Want
		m.Sched.Update(func(c *catalog.Catalog, st *sched.State) { w = m.toHydrate(c, st) })
		if pack := m.admit(w); pack != 0 || j.Changed().At() != before+1 {
			t.Errorf("look %d: pack %d is hydrated, and others were woken %d times", look, pack, j.Changed().At()-before)
		}
	}
}

// A wish ends before the hydrator lets go of the pack that failed. The bytes of that pack are discarded.
func TestAFailedWishCountsOnlyWholePacks(t *testing.T) {
	m := bare(&Bucket{Packs: &cold.Tier{}, Usage: NewUsage(0)})
	wish := &Wish{hy: m.Hydrator, req: &sched.Wish{Left: []uint64{2}, Sizes: map[uint64]int64{1: 10, 2: 10}}}
	m.st().Wishes, m.st().Hydrating = []*sched.Wish{wish.req}, 2
	m.received.Store(7)
	if done, total := wish.Progress(); done != 17 || total != 20 {
		t.Errorf("while pack 2 comes: %d of %d bytes, want 17 of 20", done, total)
	}
	m.refuse(m.st(), 2, errStill)
	if done, total := wish.Progress(); done != 10 || total != 20 {
		t.Errorf("after pack 2 has failed: %d of %d bytes, want 10 of 20", done, total)
	}
}
