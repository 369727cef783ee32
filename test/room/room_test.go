package room_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// taken is what all files of a store take on its disk.
func taken(t *testing.T, disk fsys.FS) (total int64) {
	t.Helper()
	for _, dir := range []string{".", "journal", "snapshot", "warm"} {
		entries, err := disk.List(dir)
		if err != nil && dir == "." {
			t.Fatal(err)
		}
		for _, e := range entries {
			total += e.Allocated
		}
	}
	return total
}

// A store takes room as it grows: 1 MiB with its first records. Later it has what was appended, the open file and two
// files that stand ready. If appends are fast, each of these three is up to four times as large as what was appended.
func TestAStoreTakesWhatItNeeds(t *testing.T) {
	disk := memfs.New(1)
	s := kit.OpenOn(t, disk, aof.Options{HotOnly: true})
	st := kit.Create(t, s, "s")
	kit.Fill(t, st, 10, 100)
	if n := taken(t, disk); n > 1<<20 {
		t.Errorf("a store with ten records takes %d bytes", n)
	}
	for _, held := range []int64{1 << 20, 8 << 20, 24 << 20} {
		for int64(s.Stats().Bytes) < held {
			kit.Fill(t, st, 4, 100_000)
		}
		if n, appended := taken(t, disk), int64(s.Stats().Bytes); n > 1<<20+(1+3*4)*appended {
			t.Errorf("a store with %d bytes takes %d", appended, n)
		}
	}
	kit.Expect(t, "close", s.Close(), nil)
}

// The largest batch that the options allow is accepted at any time, also as the first one, and where files are small yet.
func TestALargeBatchFindsRoom(t *testing.T) {
	for _, budget := range []int64{0, 48 << 20, 128 << 20} {
		o := aof.Options{HotBudget: budget, HotOnly: true}
		e, err := o.Effective()
		if err != nil {
			t.Fatal(err)
		}
		if budget != 48<<20 && e.MaxBatch != aof.DefaultMaxBatch {
			t.Errorf("with a budget of %d the largest batch has %d bytes", budget, e.MaxBatch)
		}
		disk := memfs.New(1)
		s := kit.OpenOn(t, disk, o)
		st := kit.Create(t, s, "s")
		large := make([]byte, e.MaxBatch/2-1000)
		for i := range 2 {
			if _, err := st.Append(kit.Ctx, large, large); err != nil {
				t.Fatalf("budget %d: batch %d of %d bytes: %v", budget, i, e.MaxBatch, err)
			}
			kit.Fill(t, st, 3, 100)
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next), nil)
			kit.Expect(t, "reclaim", s.Reclaim(kit.Ctx), nil)
		}
		_, err = st.Append(kit.Ctx, large, large, large)
		if !errors.Is(err, aof.ErrTooLarge) {
			t.Errorf("budget %d: more than the largest batch: %v", budget, err)
		}
		kit.Expect(t, "close", s.Close(), nil)
	}
}

// A store that is full goes on however often it is killed, with one trim in each life, and appends until it is full again: each
// life takes no more room than it gives back.
func TestAFullStoreGoesOnBehindAHundredKills(t *testing.T) {
	for _, c := range []struct {
		name  string
		o     aof.Options
		later int64 // the budget behind the first kill
	}{
		{"files of one size", aof.Options{HotFileSize: 64 << 10, HotBudget: 15 * 64 << 10, HotOnly: true}, 15 * 64 << 10},
		{"files that grow", aof.Options{HotBudget: 8 << 20, HotOnly: true}, 8 << 20},
		{"with packs", aof.Options{HotBudget: 8 << 20}, 8 << 20},
		{"a budget that was lowered", aof.Options{HotBudget: 8 << 20, HotOnly: true}, 4 << 20},
		{"a budget that was lowered a little", aof.Options{HotBudget: 8 << 20, HotOnly: true}, 7 << 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := c.o
			disk := memfs.New(1)
			s := kit.OpenOn(t, disk, o)
			st := kit.Create(t, s, "s")
			var err error
			for err == nil && st.Bounds().Next < 30_000 {
				_, err = st.Append(kit.Ctx, make([]byte, 900))
			}
			if o.HotOnly && !errors.Is(err, aof.ErrFull) {
				t.Fatal(err)
			}
			next := st.Bounds().Next
			for kill := range testsize.Pick(t, 25, 100) {
				disk = disk.Kill(rand.New(rand.NewPCG(uint64(kill), 1)))
				abandon(t, s)
				o.HotBudget = c.later
				s = kit.OpenOn(t, disk, o)
				st = kit.Stream(t, s, "s")
				if b := st.Bounds(); b.Next != next {
					t.Fatalf("behind kill %d the next record is %d and not %d", kill, b.Next, next)
				}
				if err := st.TrimBefore(kit.Ctx, st.Bounds().First+1); err != nil {
					t.Fatalf("behind kill %d: trim one record: %v", kill, err)
				}
				for err = nil; err == nil && o.HotOnly; { // what was given back is used at once
					_, err = st.Append(kit.Ctx, make([]byte, 400))
				}
				next = st.Bounds().Next
			}
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, next), nil)
			kit.Expect(t, "reclaim", s.Reclaim(kit.Ctx), nil)
			kit.Fill(t, st, 10, 900)
			kit.Expect(t, "close", s.Close(), nil)
		})
	}
}

// abandon closes a store whose disk has been left behind.
func abandon(t *testing.T, s *aof.Store) {
	t.Helper()
	if err := s.Close(); err != nil && !errors.Is(err, aof.ErrFull) {
		t.Log(err)
	}
}
