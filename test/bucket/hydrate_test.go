package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// What was evicted comes back byte for byte and is read without a request, in the next
// life too; how far it has come can be followed.
func TestHydratedRecordsAreReadFromTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		var done, total int64
		calls := 0
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{Progress: func(d, t int64) {
			if d < done || t < total {
				calls = -1 << 20
			}
			done, total, calls = d, t, calls+1
		}}), nil)
		if done != total || total == 0 || calls < 2 || kit.Local(s) != len(s.Packs()) {
			t.Errorf("%d of %d bytes in %d calls, %d packs are here", done, total, calls, kit.Local(s))
		}
		if st := s.Stats(); st.Hydrated != uint64(st.Packs) || st.Queues.Hydrate.Waiting != 0 ||
			st.HydrateTime.Count != st.Hydrated || st.WarmBytes < total || st.ColdPacks != st.Packs {
			t.Errorf("%+v", st)
		}
		check := func() {
			t.Helper()
			before := bucket.Requests()
			expectLocal(t, kit.Stream(t, s, "s"), 1, last)
			if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 || rep.NotRead > 0 {
				t.Errorf("verify: %+v, %v", rep, err)
			}
			expectRequests(t, bucket, before)
		}
		check()
		s, _ = kit.Reopen(t, d, s, kit.Roomy(bucket))
		check()
		d.Crash(1)
		if rep, err := kit.Stream(t, s, "s").Evict(kit.Ctx, aof.EvictOptions{}); err != nil || rep.Packs != len(s.Packs()) {
			t.Errorf("evict again: %+v, %v", rep, err)
		}
		kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, last)
	})
}

// A range of one stream is what comes and goes, and to ask for what is there costs
// nothing.
func TestARangeIsHydratedAndEvicted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, _ := kit.EvictedAll(t, kit.Roomy(bucket))
		packs := s.Packs()
		second, third := packs[1].Runs[0], packs[2].Runs[0]
		middle := aof.HydrateOptions{From: second.Last, To: third.First}
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, middle), nil)
		if now := s.Packs(); kit.Local(s) != 2 || !now[1].Local || !now[2].Local {
			t.Errorf("%d packs are here: %+v", kit.Local(s), now)
		}
		before := bucket.Requests()
		kit.Expect(t, "hydrate again", st.Hydrate(kit.Ctx, middle), nil)
		kit.Expect(t, "try", st.TryHydrate(middle), nil)
		expectRequests(t, bucket, before)
		rep, err := st.Evict(kit.Ctx, aof.EvictOptions{To: second.Last})
		if err != nil || rep.Packs != 1 || len(rep.Kept) > 0 || kit.Local(s) != 1 {
			t.Errorf("evict: %+v, %v, %d packs are here", rep, err, kit.Local(s))
		}
		kit.Expect(t, "a range that ends first", st.Hydrate(kit.Ctx, aof.HydrateOptions{From: 2, To: 1}), aof.ErrInvalid)
		_, err = st.Evict(kit.Ctx, aof.EvictOptions{From: 2, To: 1})
		kit.Expect(t, "a range that ends first", err, aof.ErrInvalid)
	})
}

// A reader that waits for the bucket, and hears that it is away, reads on from the disk when the pack has come there
// meanwhile.
func TestAPackThatCameMeanwhileIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, _, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		var gets atomic.Int64
		var away atomic.Bool
		bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Op != objecttest.Get {
				return f
			}
			if gets.Add(1) == 1 {
				return objecttest.Fault{Kind: objecttest.Refuse, Delay: time.Minute}
			}
			if away.Load() {
				f.Kind = objecttest.Refuse
			}
			return f
		})
		done := make(chan struct{})
		go func() {
			defer close(done)
			kit.ExpectRecords(t, st, 1, last)
		}()
		synctest.Wait()
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
		away.Store(true)
		<-done
	})
}

// TryHydrate begins, and says when to try again; then it says what became of it, once.
func TestTryHydrate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, _ := kit.EvictedAll(t, kit.Roomy(bucket))
		bucket.SetScript(kit.Away)
		wait := kit.Blocked(t, st.TryHydrate(aof.HydrateOptions{}), aof.BlockHydration)
		if n := s.Stats().Queues.Hydrate.Waiting; n != len(s.Packs()) {
			t.Errorf("%d packs are to be hydrated", n)
		}
		<-wait.Ready()
		kit.Expect(t, "a bucket that is away", st.TryHydrate(aof.HydrateOptions{}), aof.ErrUnavailable)
		bucket.SetScript(nil)
		<-time.After(time.Hour) // virtual
		wait = kit.Blocked(t, st.TryHydrate(aof.HydrateOptions{}), aof.BlockHydration)
		again := kit.Blocked(t, st.TryHydrate(aof.HydrateOptions{}), aof.BlockHydration)
		<-wait.Ready()
		<-again.Ready()
		kit.Expect(t, "when it is back", st.TryHydrate(aof.HydrateOptions{}), nil)
		expectAllLocal(t, s)
	})
}

// A caller that stops waiting takes back its request, and others get their packs.
func TestTheWaitForHydrationCanBeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, _ := kit.EvictedAll(t, kit.Roomy(bucket))
		slow := kit.Slow(5 * time.Second)
		bucket.SetScript(slow)
		soon, cancel := context.WithTimeout(kit.Ctx, 12*time.Second)
		defer cancel()
		kit.Expect(t, "hydrate", st.Hydrate(soon, aof.HydrateOptions{}), context.DeadlineExceeded)
		synctest.Wait()
		kit.PassTime(time.Minute)
		if n := kit.Local(s); n < 2 || n > 3 || s.Stats().Queues.Hydrate.Waiting != 0 {
			t.Errorf("%d packs came, %d are to come", n, s.Stats().Queues.Hydrate.Waiting)
		}
		soon, cancel = context.WithTimeout(kit.Ctx, 12*time.Second)
		defer cancel()
		other := make(chan error, 1)
		go func() { other <- st.Hydrate(kit.Ctx, aof.HydrateOptions{}) }()
		kit.Expect(t, "hydrate", st.Hydrate(soon, aof.HydrateOptions{}), context.DeadlineExceeded)
		kit.Expect(t, "the other who wants the same", <-other, nil)
		expectAllLocal(t, s)
	})
}

// Close ends hydration and the waits for it; the next life has every record.
func TestCloseEndsHydration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		bucket.SetScript(kit.Slow(time.Hour))
		waits := make(chan error, 3)
		go func() { waits <- st.Hydrate(kit.Ctx, aof.HydrateOptions{}) }()
		go func() { waits <- st.Hydrate(kit.Ctx, aof.HydrateOptions{From: last}) }()
		go func() {
			kit.Fill(t, st, 1, 10)
			err := s.Upload(kit.Ctx)
			waits <- err
		}()
		tried := kit.Blocked(t, st.TryHydrate(aof.HydrateOptions{From: 1}), aof.BlockHydration)
		synctest.Wait()
		begin := time.Now()
		kit.Expect(t, "close", s.Close(), nil)
		for range cap(waits) {
			kit.Expect(t, "a wait", <-waits, aof.ErrClosed)
		}
		<-tried.Ready()
		kit.Expect(t, "try", st.TryHydrate(aof.HydrateOptions{}), aof.ErrClosed)
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), aof.ErrClosed)
		if took := time.Since(begin); took > 0 {
			t.Errorf("close took %s of virtual time", took)
		}
		bucket.SetScript(nil)
		s = d.Open(kit.Roomy(bucket))
		kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, last+1)
	})
}

// Without a bucket, and in one that belongs to somebody else by now.
func TestHydratingWithoutTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		half := last / 2
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{To: half}), nil)
		kit.Expect(t, "close", s.Close(), nil)
		image := d.Kill(1)
		s, st = kit.Open(t, d, withoutBucket(kit.Roomy(bucket)))
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), aof.ErrInvalid)
		kit.Expect(t, "try", st.TryHydrate(aof.HydrateOptions{}), aof.ErrInvalid)
		_, err := s.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, aof.ErrInvalid)
		kit.Expect(t, "close", s.Close(), nil)

		s = d.Open(kit.Roomy(bucket))
		upload(t, s, 1, 10)
		other := image.Open(kit.Roomy(bucket))
		st = kit.Stream(t, other, "s")
		_, err = other.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, aof.ErrFenced)
		here := kit.Local(other)
		kit.Expect(t, "hydrate from the bucket of another", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
		if here == 0 || kit.Local(other) != len(other.Packs()) {
			t.Errorf("%d packs were here, now %d", here, kit.Local(other))
		}
		expectLocal(t, st, 1, last)
	})
}

// An object that is not what was uploaded never comes to the disk.
func TestOnlyWhatWasUploadedIsHydrated(t *testing.T) {
	harms := map[string]func(b, other []byte) []byte{
		"two bytes":      func(b, _ []byte) []byte { return kit.Garbled(b) },
		"cut short":      func(b, _ []byte) []byte { return b[:len(b)/2] },
		"longer":         func(b, _ []byte) []byte { return append(b, 0) },
		"another pack's": func(_, other []byte) []byte { return other },
		"gone":           func([]byte, []byte) []byte { return nil },
	}
	for name, harm := range harms {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			d, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
			packs := s.Packs()
			whole, _ := bucket.Data(packs[1].Key)
			other, _ := bucket.Data(packs[2].Key)
			bucket.Tamper(packs[1].Key, func(b []byte) []byte { return harm(b, append([]byte(nil), other...)) })
			kit.ExpectSays(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), aof.ErrCorrupt, packs[1].Path)
			if now := s.Packs(); !now[0].Local || now[1].Local {
				t.Errorf("pack 1 is here: %v, pack 2: %v", now[0].Local, now[1].Local)
			}
			if n := warmFiles(d); n != kit.Local(s) {
				t.Errorf("%d files on the disk of %d packs", n, kit.Local(s))
			}
			bucket.Place(packs[1].Key, whole)
			kit.Expect(t, "hydrate when it is whole", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
			expectLocal(t, st, 1, last)
			expectAllEvicted(t, s)
		})
	}
}

// What is read once, or verified however often, brings nothing back to the disk.
func TestWhatIsReadOnceStaysInTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.WarmBudget = 2 * kit.LeastWarmBudget
		_, s, st, last := kit.Frozen(t, o)
		before := s.Stats().Hydrated // to be merged
		for range 3 {
			expectNone(t, "damage", verify(t, s, aof.VerifyOptions{Cold: true}).Damage)
			kit.ExpectRecords(t, st, 1, last)
			synctest.Wait()
		}
		if got := s.Stats(); got.Hydrated != before || got.Queues.Hydrate.Waiting != 0 {
			t.Errorf("%+v", got)
		}
	})
}

// A pack that is damaged here is read from the bucket; evicted and hydrated it is read
// here again, in the same life.
func TestADamagedPackIsPutRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
		packs := s.Packs()
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		d.FlipBit(packs[0].Path, 8*packs[0].Bytes/2)
		d.Remove(packs[1].Path)
		s, st = kit.Open(t, d, kit.Roomy(bucket))
		kit.ExpectRecords(t, st, 1, last)
		to := packs[1].Runs[0].Last
		if rep, err := st.Evict(kit.Ctx, aof.EvictOptions{To: to}); err != nil || rep.Packs != 2 {
			t.Errorf("evict: %+v, %v", rep, err)
		}
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{To: to}), nil)
		before := bucket.Requests()
		expectLocal(t, st, 1, last)
		if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 ||
			bucket.Requests() != before {
			t.Errorf("verify: %+v, %v, requests %v, then %v", rep, err, before, bucket.Requests())
		}
	})
}

// What comes and goes while everything is verified is no damage, wherever it lies when its
// turn comes; and readers read on.
func TestVerifyingWhilePacksComeAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, last := kit.EvictedAll(t, kit.Roomy(bucket))
		end, ended := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(ended)
			for n := aof.Seq(0); !kit.IsClosed(end); n++ {
				if err := st.Hydrate(kit.Ctx, aof.HydrateOptions{From: n % last}); err != nil {
					t.Errorf("hydrate: %v", err)
				}
				if _, err := st.Evict(kit.Ctx, aof.EvictOptions{To: last - n%last}); err != nil {
					t.Errorf("evict: %v", err)
				}
			}
		}()
		for n := range testsize.Pick(t, 12, 60) {
			expectNone(t, "damage", verify(t, s, aof.VerifyOptions{Cold: n%2 == 0}).Damage)
			kit.ExpectRecords(t, st, 1, last)
		}
		close(end)
		<-ended
	})
}

// Whatever comes back, packs never take more than their budget; a range that does not fit is refused before a pack goes
// for it, and packs that may go do.
func TestHydrationStaysWithinTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.HydrateAskedOnly = true
		o.WarmBudget = 3 * kit.LeastWarmBudget
		d, s, st := kit.Active(t, o)
		for size := int64(0); size < o.WarmBudget*5/4; {
			fillNoise(t, st, 20)
			synctest.Wait()
			size = 0
			for _, p := range s.Packs() {
				size += p.Bytes
			}
		}
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Watch(t, d, kit.LeastBudget+o.WarmBudget)
		packs, last := s.Packs(), st.Bounds().Durable
		kit.Expect(t, "hydrate all", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), aof.ErrFull)
		var full *aof.FullError
		if err := st.TryHydrate(aof.HydrateOptions{}); !errors.As(err, &full) || full.Budget != o.WarmBudget ||
			!strings.Contains(err.Error(), "use a smaller range, or raise WarmBudget") {
			t.Errorf("%v", err)
		}
		for i, p := range packs[:12] {
			r := p.Runs[0]
			kit.Expect(t, fmt.Sprint("hydrate pack ", i), st.Hydrate(kit.Ctx, aof.HydrateOptions{From: r.First, To: r.Last}),
				nil)
			if !slices.ContainsFunc(s.Packs(),
				func(p aof.PackInfo) bool { return p.Local && p.Runs[0].First <= r.First && r.Last <= p.Runs[0].Last }) {
				t.Errorf("pack %d is not here", i)
			}
			expectNoise(t, st, aof.ReaderOptions{From: r.First, To: r.Last, LocalOnly: true}, r.First, r.Last)
		}
		fillNoise(t, st, 400) // new packs find room: hydrated ones go for them
		synctest.Wait()
		if got := s.Stats(); got.WarmBytes > o.WarmBudget || got.Evicted < 10 {
			t.Errorf("%+v", got)
		}
		expectNoise(t, st, aof.ReaderOptions{To: last + 400}, 1, last+400)
	})
}
