package pair_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// leader expects that exactly one of the machines leads after d, and returns it.
func (w *world) leader(d time.Duration, among ...*machine) *machine {
	w.Helper()
	pass(d)
	leaders := slices.DeleteFunc(slices.Clone(among), func(m *machine) bool {
		if !m.returns(0) {
			return true
		}
		return !m.leads(0).store.Turn().Leads
	})
	if len(leaders) != 1 {
		w.Fatalf("%d machines lead", len(leaders))
	}
	return leaders[0]
}

func TestOfMachinesThatBeginAtOnceOneLeads(t *testing.T) {
	inWorld(t, func(w *world) {
		w.bucket.SetScript(kit.Slow(10 * time.Millisecond)) // so that each finds no head
		left := []*machine{w.machine("a").start(), w.machine("b").start(), w.machine("c").start()}
		var all []string
		for len(left) > 0 {
			m := w.leader(term, left...).has(all...)
			all = append(all, m.opts.Name)
			m.append(aof.AckDurable, m.opts.Name).end()
			left = slices.DeleteFunc(left, func(other *machine) bool { return other == m })
			if kept, err := aof.ListKept(w.Context(), "", m.opts); err != nil || len(kept) > 0 {
				w.Errorf("%+v, %v", kept, err)
			}
		}
	})
}

// diesAt cuts the machine's line at its nth change of the bucket, before or after the effect.
func (m *machine) diesAt(n int, after bool) {
	var changes atomic.Int32
	m.line.wrap(func(_ context.Context, op objecttest.Op, _ string, do func() error) error {
		if !op.Changes() || int(changes.Add(1)) != n {
			return do()
		}
		if m.line.cut.Store(true); after {
			_ = do() // the answer is lost
		}
		return errCut
	})
}

func TestAMachineDiesAtEachStepOfItsFirstOpen(t *testing.T) {
	for step, more := 0, true; more; step += testsize.Pick(t, 5, 1) {
		inWorld(t, func(w *world) {
			a := w.machine("a")
			a.diesAt(step/2+1, step%2 == 1)
			more = !a.start().returns(0)
			a = a.dies()
			b := w.machine("b").start().leads(waits+looks).append(aof.AckBucket, "one")
			a.start().follows(2 * looks)
			b.end()
			a.leads(looks).has("one")
		})
	}
}

func TestOfThreeThatTakeOverOneDiesAtEachStep(t *testing.T) {
	for step, more := 0, true; more; step += testsize.Pick(t, 5, 1) {
		inWorld(t, func(w *world) {
			a, b := w.pair()
			pass(time.Millisecond) // b looks first
			c, d := w.machine("c").start(), w.machine("d").start()
			pass(looks * 5 / 2)
			b.diesAt(step/2+1, step%2 == 1)
			a.end()
			more = !b.returns(looks) && b.line.cut.Load()
			b = b.dies()
			m := w.leader(waits+2*looks, c, d).has("one").append(aof.AckBucket, "two")
			b.start().follows(2 * looks)
			for _, other := range []*machine{c, d} {
				if other != m {
					other.end()
				}
			}
			m.end()
			b.leads(looks).has("one", "two")
		})
	}
}

// The machine that takes over was left behind with a record of its own, so that its takeover has every step.
func TestPowerIsLostAtEachStepOfATakeover(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.line.cut.Store(true)
		a = a.append(aof.AckDurable, "only on a").dies()
		b.leads(waits+looks).append(aof.AckBucket, "two").end()

		type moment struct {
			disk   *memfs.Mem
			bucket *objecttest.Memory
		}
		var mu sync.Mutex
		var moments []moment
		steps, every := 0, testsize.Pick(t, 7, 1)
		a.disk.SetHook(func(op *memfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			changes := []memfs.OpKind{memfs.OpCreate, memfs.OpRename, memfs.OpRemove, memfs.OpSync, memfs.OpSyncDir}
			if !slices.Contains(changes, op.Kind) {
				return nil
			}
			if steps++; steps%every == 0 {
				rng := rand.New(rand.NewPCG(uint64(steps), 2))
				moments = append(moments, moment{a.disk.Crash(rng, memfs.RandomLoss(rng)), w.bucket.Clone()})
			}
			return nil
		})
		a.start().leads(0).disk.SetHook(nil)
		a.end()
		for i, at := range moments {
			w.bucket = at.bucket
			m := w.on(at.disk, "a").start().leads(waits+looks).has("one", "two")
			kept, err := aof.ListKept(w.Context(), "a", m.opts)
			if moved := m.told(aof.EventMoved); err != nil || len(kept) != 1 || kept[0].Records != 1 || len(moved) > 0 {
				w.Errorf("step %d of %d: %+v, %v, %+v", (i+1)*every, steps, kept, err, moved)
			}
			m.end()
		}
	})
}

// The machine between the two ships nothing, so the first one learns only in its own takeover where its records end.
func TestAMachineThatTakesBackKeepsOnlyWhatTheBucketLacks(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.append(aof.AckBucket, "two").line.cut.Store(true)
		a = a.append(aof.AckDurable, "only on a").dies()
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			b.line.cut.Store(op == objecttest.Put && key == "owner")
			return do()
		})
		b.follows(waits + looks).dies()
		a.start().follows(term).leads(waits).has("one", "two")
		if kept, err := aof.ListKept(w.Context(), "a", a.opts); err != nil || len(kept) != 1 || kept[0].Records != 1 {
			w.Errorf("%+v, %v", kept, err)
		}
	})
}

// The first commit is in the bucket, the second only on the disk of the former leader.
func TestATakeoverJustBehindACommit(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		for _, ack := range []aof.Ack{aof.AckBucket, aof.AckDurable} {
			records := []aof.Entry{{Data: []byte(ack.String())}}
			parts := []aof.Part{{Stream: a.stream().Name(), Records: records}, {Stream: "t", Records: records}}
			_, err := a.store.Commit(kit.Ctx, &aof.Commit{Ack: ack, Append: parts})
			kit.Expect(w.T, "commit", err, nil)
			a.line.cut.Store(true)
		}
		a = a.dies()
		b.leads(waits+looks).has("one", "bucket")
		if got := kit.Stream(w.T, b.store, "t").Bounds().Durable; got != 1 {
			w.Errorf("the other stream has %d records", got)
		}
		b.end()
		a.start().leads(waits + looks)
		kept, err := aof.ListKept(w.Context(), "a", a.opts)
		if err != nil || len(kept) != 1 {
			w.Fatalf("%+v, %v", kept, err)
		}
		v, err := aof.Inspect(w.Context(), "kept", &aof.Options{FS: fsys.Sub(a.disk, kept[0].Dir)})
		kit.Expect(w.T, "inspect", err, nil)
		defer func() { kit.Expect(w.T, "close", v.Close(), nil) }()
		r, err := v.Reader("t", aof.ReaderOptions{})
		kit.Expect(w.T, "read", err, nil)
		if rec, err := r.Next(w.Context()); err != nil || rec.Commit != (aof.CommitRef{Place: 1, Index: 1, Records: 2}) {
			w.Errorf("the kept record is %+v, %v", rec, err)
		}
		kit.Expect(w.T, "close", r.Close(), nil)
	})
}

// The listing for the deletion of the former chain is answered when the new chain has begun.
func TestASlowSweepAfterATakeoverSparesTheNewTail(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.List && key == "tail/" {
				<-time.After(5 * time.Second)
			}
			return do()
		})
		a.append(aof.AckBucket, "two").dies()
		b.leads(waits+looks).append(aof.AckBucket, "three", "four", "five")
		pass(term)
		b.dies()
		w.machine("c").start().leads(waits+looks).has("one", "two", "three", "four", "five")
	})
}

func TestATakeoverThatLastsLongIsRenewed(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		pass(looks / 2)
		c := w.machine("c").start().follows(looks * 3 / 4)
		var once sync.Once
		b.disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpWrite {
				once.Do(func() { <-time.After(3 * term) })
			}
			return nil
		})
		c.line.cut.Store(true)
		a.end()
		pass(looks)
		c.line.cut.Store(false)
		b.leads(3 * term).has("one")
		c.follows(0)
	})
}

func TestAFollowerWithAFullDiskSaysSoInTime(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		b.disk.SetFree(0)
		if e := b.follows(looks).told(aof.EventWaiting); !errors.Is(e[len(e)-1].Err, aof.ErrFull) {
			w.Errorf("b has said %+v", e)
		}
		a.end()
		b.follows(term).disk.SetFree(1 << 30)
		b.leads(3 * looks).has("one")
	})
}

func TestAFollowerWhoseTakeoverFailsLetsAnotherTakeOver(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		b.disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpWrite {
				return fsys.ErrNoSpace
			}
			return nil
		})
		a.end()
		if e := b.follows(looks).told(aof.EventWaiting); !errors.Is(e[len(e)-1].Err, fsys.ErrNoSpace) {
			w.Errorf("b has said %+v", e)
		}
		w.machine("c").start().leads(0).append(aof.AckDurable, "two").end()
		b.disk.SetHook(nil)
		b.leads(2*term).has("one", "two")
	})
}

func TestATwinOfTheDirectoryWaits(t *testing.T) {
	for name, place := range map[string]string{"a": "a copy", "twin": "a"} {
		inWorld(t, func(w *world) {
			a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
			pass(time.Minute)
			disk := a.disk.Kill(rand.New(rand.NewPCG(1, 1)))
			disk.MoveTo(fsys.Identity{Directory: place})
			twin := w.on(disk, name).start().follows(2 * term)
			a.append(aof.AckBucket, "two").dies()
			twin.leads(waits+2*looks).has("one", "two")
		})
	}
}

func TestADiskThatHasMovedGoesOnWithItsRecords(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		a.line.cut.Store(true)
		disk := a.append(aof.AckDurable, "two").dies().disk
		disk.MoveTo(fsys.Identity{Directory: "elsewhere"})
		w.on(disk, "b").start().follows(term).leads(waits).has("one", "two")
	})
}

func TestAnOwnerThatComesBackAtTheLastMomentStays(t *testing.T) {
	for _, copied := range []bool{false, true} {
		inWorld(t, func(w *world) {
			a, b := w.machine("a").start().leads(0).append(aof.AckBucket, "one"), w.machine("b")
			if pass(time.Minute); copied {
				b = w.on(a.disk.Kill(rand.New(rand.NewPCG(1, 1))), "a")
				b.disk.MoveTo(fsys.Identity{Directory: "a copy"})
			}
			a.line.cut.Store(true)
			b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
				if op == objecttest.Put && key == "owner" && a.line.cut.Swap(false) {
					<-time.After(2 * time.Second)
				}
				return do()
			})
			b.start().follows(4 * term)
			a.append(aof.AckBucket, "two")
		})
	}
}

func TestADirectoryOfSomethingElseIsRefused(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		other, s, st := kit.Active(w, aoftest.Small())
		kit.Fill(w, st, 1, 10)
		notes := aoftest.NewDisk(w)
		backup, into := kit.BackupInto(w.T, nil)
		notes.Write("notes.txt", []byte("mine"), 0)
		_, err := a.store.Backup(w.Context(), "", into)
		if err := errors.Join(err, s.Close()); err != nil {
			w.Fatal(err)
		}
		a.end()
		for d, want := range map[*aoftest.Disk]error{other: aof.ErrFenced, notes: aof.ErrInvalid, backup: aof.ErrFenced} {
			before, m := d.Contents(), w.machine("b")
			m.opts.FS = d.Options(nil).FS
			m.start().refuses(want)
			after := d.Contents()
			if before["LOCK"], after["LOCK"] = "", ""; !maps.Equal(before, after) {
				w.Errorf("%v, and the directory has changed", m.err)
			}
		}
	})
}

func TestAFollowerBeginsNoStoreWhenTheHeadIsGone(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		st := a.stream()
		if err := w.bucket.Delete(w.Context(), "owner"); err != nil {
			w.Fatal(err)
		}
		b.follows(3 * term)
		if _, err := st.TryAppend(nil); err == nil {
			w.Error("a goes on without a head")
		}
	})
}

// storm is three machines that append whenever they lead, and open their stores again when they are fenced.
type storm struct {
	*world
	mu       sync.Mutex
	stores   map[string]*aof.Store
	inBucket []string
	lives    int
}

// serve is the program on a machine.
func (s *storm) serve(ctx context.Context, m *machine) {
	for n := 0; ctx.Err() == nil; {
		store, err := aof.Open(ctx, m.opts.Name, m.opts)
		if err != nil {
			if ctx.Err() == nil {
				s.Errorf("%s: %v", m.opts.Name, err)
			}
			return
		}
		s.note(func() { s.stores[m.opts.Name], s.lives = store, s.lives+1 })
		st, err := store.OpenStream(ctx, "orders", nil)
		for ; err == nil; <-time.After(2 * time.Second) {
			n++
			text := fmt.Sprint(m.opts.Name, n)
			if _, err = st.AppendBatch(ctx, batch(aof.AckBucket, text)); err == nil {
				s.note(func() { s.inBucket = append(s.inBucket, text) })
			}
		}
		if ctx.Err() == nil && !errors.Is(err, aof.ErrFenced) {
			s.Errorf("%s: %v", m.opts.Name, err)
		}
		_ = store.Close() // it fails if records were in doubt
	}
}

func (s *storm) note(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// watch checks for d that at most one machine may acknowledge.
func (s *storm) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); pass(200 * time.Millisecond) {
		var writable []string
		s.note(func() {
			for name, store := range s.stores {
				if store.Writable() == nil {
					writable = append(writable, name)
				}
			}
		})
		if len(writable) > 1 {
			s.Errorf("%q take appends at once", writable)
		}
	}
}

func TestNoRecordInTheBucketIsLostInAStorm(t *testing.T) {
	for seed := range uint64(testsize.Pick(t, 1, 20, 2000)) {
		inWorld(t, func(w *world) {
			s, rng := &storm{world: w, stores: map[string]*aof.Store{}}, rand.New(rand.NewPCG(seed, 3))
			w.bucket.SetScript(objecttest.Random(seed, 8, objecttest.Refuse, objecttest.Lose, objecttest.Late, objecttest.Twice))
			ctx, cancel := context.WithCancel(w.Context())
			var programs sync.WaitGroup
			for _, name := range []string{"a", "b", "c"} {
				m := w.machine(name)
				programs.Go(func() { s.serve(ctx, m) })
			}
			for range 6 {
				cut := rng.IntN(7)
				for i, m := range w.machines {
					m.line.cut.Store(cut>>i&1 == 1)
				}
				s.watch(time.Duration(rng.Int64N(int64(3 * term))))
			}
			cancel()
			programs.Wait()
			w.bucket.SetScript(nil)
			all := w.machine("last").start().leads(2 * term).records()
			acked := slices.DeleteFunc(slices.Clone(all), func(r string) bool { return !slices.Contains(s.inBucket, r) })
			if len(slices.Compact(slices.Sorted(slices.Values(all)))) != len(all) || !slices.Equal(acked, s.inBucket) {
				w.Errorf("seed %d: acknowledged were %q, and the log is %q", seed, s.inBucket, all)
			}
			w.Logf("seed %d: %d lives, %d records", seed, s.lives, len(all))
		})
	}
}
