package bucket_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// A bucket that was away for long is asked again, also by a store that is never at rest.
func TestABusyStoreAsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, st := kit.Active(t, o)
		busy := func(d time.Duration) {
			for end := time.Now().Add(d); time.Now().Before(end); synctest.Wait() {
				kit.Fill(t, st, 40, 800)
				<-time.After(20 * time.Second)
			}
		}
		bucket.SetScript(kit.Away)
		busy(20 * time.Minute)
		bucket.SetScript(nil)
		busy(10 * time.Minute)
		if got := s.Stats(); got.Uploaded == 0 {
			t.Errorf("the bucket is back for ten minutes, and nothing was uploaded: %+v", got)
		}
	})
}

// A bucket that was away for long is asked again soon once it is back, if appends find no room without it: not all the
// time, and not before the server wants to be.
func TestAFullStoreAsksAgainSoon(t *testing.T) {
	for _, wants := range []time.Duration{0, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			_, s, st := kit.Active(t, kit.Cold(bucket))
			upload(t, s, 100, 800)
			const away = 2 * time.Hour
			begin := time.Now()
			var asked atomic.Int64
			var back atomic.Bool
			bucket.SetScript(func(objecttest.Request) objecttest.Fault {
				if back.Load() {
					return objecttest.Fault{}
				}
				asked.Add(1)
				back.Store(time.Since(begin) > away) // right behind a request that failed
				return objecttest.Fault{Kind: objecttest.Refuse, RetryAfter: wants}
			})
			kit.Expect(t, "append", kit.FillUntilRefused(t, st, 800), aof.ErrFull)
			for !back.Load() {
				<-time.After(time.Second)
			}
			begin = time.Now()
			for {
				_, err := st.Append(kit.Ctx, make([]byte, 800))
				if err == nil {
					break
				}
				kit.Expect(t, "append", err, aof.ErrFull)
				<-time.After(time.Second)
			}
			if took := time.Since(begin); took > wants+15*time.Second || asked.Load() > int64(away/(5*time.Second))+100 {
				t.Errorf("%s until there was room again, behind %d requests", took, asked.Load())
			}
		})
	}
}

// What streams do not keep any more gives its room back while the bucket is away, also where it lies in packs beside
// records that stay and that the bucket never had: in one long life as in many short ones. When the bucket is back it
// gets what stays before it is told of what went, and a restore brings all of it back.
func TestTrimmedRecordsGiveRoomBackWithoutTheBucket(t *testing.T) {
	rounds := testsize.Pick(t, 40, 100)
	for name, life := range map[string]int{"one life": rounds, "short lives": 1} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Tiered(kit.LeastBudget)
			o.Cold, o.WarmBudget, o.Retention = bucket, 1<<20, aof.Retention{MaxBytes: 200 << 10}
			d := aoftest.NewDisk(t)
			kit.Watch(t, d, o.HotBudget+o.WarmBudget)
			s := d.Open(o)
			loud, quiet := kit.Create(t, s, "loud"), kit.Create(t, s, "quiet")
			fillNoise(t, loud, 100)
			fillNoise(t, quiet, 100)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			bucket.SetScript(kit.Away)
			fillNoise(t, loud, 60)
			kit.PassTime(time.Minute) // or the store is full before it knows
			for round := range rounds {
				if round%life == 0 {
					kit.Expect(t, "close", s.Close(), nil)
					s = d.Open(o)
					loud, quiet = kit.Stream(t, s, "loud"), kit.Stream(t, s, "quiet")
				}
				if fillNoise(t, quiet, 4); t.Failed() {
					return
				}
				fillNoise(t, loud, 60)
			}
			kit.WhileUploading(t, s, bucket, 15*time.Millisecond, func() {
				for _, st := range kit.DryRestored(t, bucket).Streams {
					if st.Records < 100 {
						t.Fatalf("the bucket gives back %+v", st)
					}
				}
			})
			after, _ := kit.Restored(t, bucket)
			again := after.Open(kit.Cold(bucket))
			for _, st := range []*aof.Stream{loud, quiet} {
				b := st.Bounds()
				expectNoise(t, st, aof.ReaderOptions{To: b.Durable}, b.First, b.Durable)
				expectNoise(t, kit.Stream(t, again, st.Name()), aof.ReaderOptions{To: b.Durable}, b.First, b.Durable)
			}
		})
	}
}

// While the bucket gets packs that were written again without it, a restore has no gaps.
func TestNoGapsBehindMergesWithoutTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Tiered(kit.LeastBudget)
		o.Cold, o.WarmBudget = bucket, 1<<20
		_, s, loud := kit.Active(t, o)
		quiet := kit.Create(t, s, "quiet")
		fillNoise(t, quiet, 100)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		bucket.SetScript(kit.Away)
		fillNoise(t, loud, 60)
		kit.PassTime(time.Minute) // or the store is full before it knows
		for range 60 {
			fillNoise(t, quiet, 4)
			fillNoise(t, loud, 60)
			if next := loud.Bounds().Next; next > 300 {
				kit.Expect(t, "trim", loud.TrimBefore(kit.Ctx, next-300), nil)
			}
		}
		if s.Stats().Merged == 0 {
			t.Error("nothing was merged")
		}
		kit.WhileUploading(t, s, bucket, 50*time.Millisecond, func() {
			now := bucket.Clone()
			d, _ := kit.Restored(t, now)
			r := d.Open(kit.Cold(now))
			b := kit.Stream(t, r, "quiet").Bounds()
			expectNoise(t, kit.Stream(t, r, "quiet"), aof.ReaderOptions{To: b.Durable}, 1, b.Durable)
			kit.Expect(t, "close", r.Close(), nil)
		})
	})
}

// A store whose bucket has gone makes no other in its place: it says so, goes on with what it has, and with the bucket
// once that is back.
func TestABucketThatIsBackGoesOn(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "mount", "bucket")
	open := func() *aof.Options {
		bucket, err := object.OpenDirectory(dir)
		kit.Expect(t, "open the bucket", err, nil)
		o := kit.Roomy(nil)
		o.Cold = bucket
		return o
	}
	closeBoth := func(s *aof.Store, o *aof.Options) {
		kit.Expect(t, "close", errors.Join(s.Close(), o.Cold.Close()), nil)
	}
	o := open()
	d, s, _ := kit.Active(t, o)
	upload(t, s, 20, 800)
	closeBoth(s, o)
	mount := filepath.Dir(dir)
	kit.Expect(t, "unmount", os.Rename(mount, mount+".away"), nil)

	o = open()
	s, st := kit.Open(t, d, o)
	kit.Fill(t, st, 20, 800)
	kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrUnavailable)
	if _, err := os.Stat(mount); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("something was made there: %v", err)
	}
	kit.Expect(t, "mount", os.Rename(mount+".away", mount), nil)
	kit.Expect(t, "upload to the bucket that is back", s.Upload(kit.Ctx), nil)

	kit.Fill(t, st, 20, 800)
	kit.Expect(t, "unmount while it is in use", os.Rename(mount, mount+".away"), nil)
	err := s.Upload(kit.Ctx)
	kit.Expect(t, "upload", err, aof.ErrUnavailable)
	if errors.Is(err, aof.ErrReadOnly) || !aof.Retryable(err) {
		t.Errorf("the store is said to be gone: %v", err)
	}
	kit.Expect(t, "mount", os.Rename(mount+".away", mount), nil)
	kit.Expect(t, "upload to the bucket that is back again", s.Upload(kit.Ctx), nil)
	closeBoth(s, o)
}

// Where there is no room because nothing may go to the bucket, that is said, and not only that there is none.
func TestNoRoomForWantOfTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, last := kit.Frozen(t, kit.Cold(bucket))
		kit.Expect(t, "close", s.Close(), nil)
		away := objecttest.NewMemory()
		away.SetScript(kit.Refusing(objecttest.Get, func(string, int) bool { return true }))
		s = d.Open(kit.Cold(away))
		kit.Expect(t, "hydrate", kit.Stream(t, s, "s").Hydrate(kit.Ctx, aof.HydrateOptions{To: 1}), aof.ErrUnavailable)
		kit.Expect(t, "close", s.Close(), nil)

		s = d.Open(withoutBucket(kit.Cold(nil)))
		var full *aof.FullError
		if err := kit.FillUntilRefused(t, kit.Stream(t, s, "s"), 1000); !errors.As(err, &full) {
			t.Fatalf("append behind record %d: %v", last, err)
		}
		kit.Expect(t, "what keeps packs here", full.UploadErr, aof.ErrUnavailable)
	})
}

// A bucket that is away stops nothing local: appends go on until the budgets are used
// up, records in it can be had again when it is back, and so can room.
func TestTheBucketIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, _, st, last := kit.Frozen(t, kit.Cold(bucket))
		most := kit.Watch(t, d, kit.LeastBudget+kit.LeastWarmBudget)
		bucket.SetScript(kit.Away)
		r := kit.Reader(t, st, aof.ReaderOptions{From: 1})
		kit.Expect(t, "a record in a bucket that is away", nextErr(r), aof.ErrUnavailable)
		var err error
		for err == nil { // an append waits while there is hope, and there is for as long as requests are patient
			if _, err = st.Append(kit.Ctx, kit.Noise(uint64(last), 2000)); err == nil {
				last++
			}
		}
		kit.Expect(t, "append", err, aof.ErrFull)
		if most.Load() > kit.LeastBudget+kit.LeastWarmBudget {
			t.Errorf("%d bytes were taken", most.Load())
		}
		bucket.SetScript(nil)
		kit.PassTime(10 * time.Minute) // virtual: attempts are rare by now
		kit.Append(t, st, kit.Noise(uint64(last), 2000))
		if rec, err := r.Next(kit.Ctx); err != nil || rec.Seq != 1 {
			t.Errorf("the record when it is back: %d, %v", rec.Seq, err)
		}
	})
}

// Without a bucket the records that are in it only are not lost, and not there.
func TestTheBucketIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, last := kit.Frozen(t, kit.Cold(bucket))
		kit.Expect(t, "close", s.Close(), nil)
		s = d.Open(withoutBucket(kit.Cold(bucket)))
		expectNone(t, "damage", s.Recovery().Damage)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrInvalid)
		st := kit.Stream(t, s, "s")
		r := kit.Reader(t, st, aof.ReaderOptions{From: 1})
		kit.Expect(t, "a record in the bucket", nextErr(r), aof.ErrUnavailable)
		kit.Fill(t, st, 5, 100)
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{From: last}), last, last+5)
	})
}

// A reader that waits for the bucket can stop waiting, seek, or close. The fetch goes on for the next call.
func TestTheWaitForTheBucketCanBeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, _, st, last := kit.Frozen(t, kit.Cold(bucket))
		bucket.SetScript(kit.Slow(5 * time.Second))
		r, err := st.Reader(aof.ReaderOptions{From: 1})
		kit.Expect(t, "reader", err, nil)
		soon, cancel := context.WithTimeout(kit.Ctx, time.Second)
		defer cancel()
		if _, err := r.Next(soon); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("Next: %v", err)
		}
		wait := kit.Blocked(t, func() error { _, err := r.TryNext(); return err }(), aof.BlockHydration)
		kit.Expect(t, "seek", r.Seek(last), nil)
		if rec, err := r.Next(kit.Ctx); err != nil || rec.Seq != last {
			t.Errorf("a local record meanwhile: %d, %v", rec.Seq, err)
		}
		<-wait.Ready()
		kit.Expect(t, "seek", r.Seek(1), nil)
		if _, err := r.TryNext(); err == nil {
			t.Error("a cursor that stood somewhere else holds record 1")
		}
		kit.Expect(t, "close", r.Close(), nil) // with a fetch at work
	})
}

// Close ends every wait for the bucket, and requests under way.
func TestCloseEndsTheWaitsForTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, _ := kit.Frozen(t, kit.Cold(bucket))
		bucket.SetScript(kit.Slow(time.Hour))
		waits := make(chan error, 4)
		for range cap(waits) - 1 {
			go func() {
				r, err := st.Reader(aof.ReaderOptions{From: 1})
				if err == nil {
					_, err = r.Next(kit.Ctx)
				}
				waits <- err
			}()
		}
		kit.Fill(t, st, 1, 100)
		go func() { waits <- s.Upload(kit.Ctx) }()
		synctest.Wait()
		begin := time.Now()
		kit.Expect(t, "close", s.Close(), nil)
		for range cap(waits) {
			kit.Expect(t, "a wait", <-waits, aof.ErrClosed)
		}
		if took := time.Since(begin); took > 0 {
			t.Errorf("close took %s of virtual time", took)
		}
	})
}
