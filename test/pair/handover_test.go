package pair_test

import (
	"errors"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/kit"
)

// fillUp lets another program take all space of the disk, and appends until that fails. The records are durable, and
// not in the bucket. It returns the number of the stream's records.
func (m *machine) fillUp() int {
	m.w.Helper()
	st := m.stream()
	m.disk.SetHook(func(*memfs.Op) error { m.disk.SetFree(0); return nil })
	for ; m.store.Writable() == nil; pass(looks / 100) { // a prepared file may still have room
		if _, err := st.Append(m.w.Context(), make([]byte, 2000)); !errors.Is(err, aof.ErrFull) {
			kit.Expect(m.w, "append", err, nil)
		}
	}
	return int(st.Bounds().Durable)
}

// handovers counts how often the machine has offered leadership.
func (m *machine) handovers() (n int) {
	for _, e := range m.told(aof.EventLapsed) {
		if errors.Is(e.Err, aof.ErrFull) {
			n++
		}
	}
	return n
}

func TestALeaderWithAFullDiskUploadsEverythingAndHandsOver(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		n := a.fillUp()
		b.follows(term - looks).leads(term)
		if got := len(b.append(aof.AckBucket, "more").records()); got != n+1 {
			w.Errorf("the new leader has %d records of %d", got, n+1)
		}
		pass(2 * looks)
		kit.Expect(w, "the former leader", a.store.Turn().Lost, aof.ErrFenced)
	})
}

func TestALeaderWithAFullDiskKeepsLeadingIfNobodyTakesOver(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		a.fillUp()
		if pass(9 * time.Minute); a.handovers() != 1 || a.store.Turn().Lapsed {
			w.Fatalf("%d handovers in nine minutes; %+v", a.handovers(), a.store.Turn())
		}
		if pass(3 * time.Minute); a.handovers() != 2 {
			w.Fatalf("%d handovers in twelve minutes", a.handovers())
		}
		a.disk.SetHook(nil)
		a.disk.SetFree(-1)
		pass(time.Minute)
		a.append(aof.AckBucket, "two")
		w.machine("b").start().follows(2 * term)
	})
}

func TestALeaderWithAFullDiskWaitsForAFollowerThatIsReady(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		b := w.machine("b")
		b.disk.SetFree(1 << 20)
		b.follow()
		pass(2 * term)
		a.fillUp()
		if pass(3 * time.Minute); a.handovers() > 0 {
			w.Fatal("the lease was offered to a follower without space")
		}
		b.disk.SetFree(-1)
		b.takesOver(2 * time.Minute)
	})
}

func TestAMachineHandsOverOnceInTenMinutesAcrossFailovers(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.fillUp()
		b.leads(2 * term).end()
		a.disk.SetHook(nil)
		a.disk.SetFree(-1)
		a = a.again().start().leads(2*looks).append(aof.AckBucket, "back")
		b = b.again().start()
		a.fillUp()
		b.follows(9 * time.Minute).leads(2 * time.Minute)
	})
}

func TestALeaderWithAFullDiskKeepsLeadingIfTheUploadFails(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.refusePuts("tail/", "packs/")
		n := a.fillUp()
		if b.follows(5 * time.Minute); a.handovers() > 0 {
			w.Fatal("the lease was offered")
		}
		a.line.around.Store(nil)
		if got := len(b.leads(3 * time.Minute).records()); got != n {
			w.Errorf("the new leader has %d records of %d", got, n)
		}
	})
}

func TestALeaderWhoseBudgetIsUsedUpKeepsLeading(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a := w.machine("a")
		a.opts.HotBudget, a.opts.WarmBudget = kit.LeastBudget, kit.LeastWarmBudget
		a.start().leads(0).append(aof.AckBucket, "one")
		b := w.machine("b").start()
		a.refusePuts("packs/")
		var err error
		for i := uint64(0); err == nil; i++ {
			_, err = a.stream().AppendBatch(w.Context(), kit.Batch(aof.AckBucket, kit.Noise(i, 8<<10)))
		}
		b.follows(5 * term)
		kit.Expect(w, "writable", a.store.Writable(), aof.ErrFull)
	})
}
