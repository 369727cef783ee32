package bucket_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// twin is a store that has its past in common with another one. Its records name their writer.
type twin struct {
	t      *testing.T
	name   string
	disk   *aoftest.Disk
	store  *aof.Store
	stream *aof.Stream
	wrote  []string // by it and, before it was there, by the store that it is a copy of
}

// newOriginal returns a running store that has uploaded n records.
func newOriginal(t *testing.T, bucket *objecttest.Memory, n int) *twin {
	t.Helper()
	w := &twin{t: t, name: "the original"}
	w.disk, w.store, w.stream = kit.Active(t, kit.Cold(bucket))
	w.write(n)
	kit.Expect(t, "upload", w.store.Upload(kit.Ctx), nil)
	return w
}

// open begins a life, with a bucket or without one.
func (w *twin) open(bucket *objecttest.Memory) {
	w.t.Helper()
	o := kit.Cold(bucket)
	if bucket == nil {
		o.Cold = nil
	}
	w.store = w.disk.Open(o)
	w.stream = kit.Stream(w.t, w.store, "s")
}

func (w *twin) close() {
	w.t.Helper()
	kit.Expect(w.t, "close "+w.name, w.store.Close(), nil)
}

func (w *twin) write(n int) {
	w.t.Helper()
	for range n {
		text := fmt.Sprintf("%s %d", w.name, w.stream.Bounds().Next)
		_, err := w.stream.Append(kit.Ctx, []byte(text+strings.Repeat(".", 800)))
		kit.Expect(w.t, "append to "+w.name, err, nil)
		w.wrote = append(w.wrote, text)
	}
}

// copy is the directory as it lies on the disk while the store runs.
func (w *twin) copy() *twin {
	w.t.Helper()
	return &twin{t: w.t, name: "the copy", disk: w.disk.Kill(1), wrote: slices.Clone(w.wrote)}
}

// expectAll reads every record.
func (w *twin) expectAll() {
	w.t.Helper()
	r := kit.Reader(w.t, w.stream, aof.ReaderOptions{To: aof.Seq(len(w.wrote))})
	for i, want := range w.wrote {
		rec, err := r.Next(kit.Ctx)
		if got := strings.TrimRight(string(rec.Data), "."); err != nil || rec.Seq != aof.Seq(i+1) || got != want {
			w.t.Fatalf("%s: record %d is %q, %v; want %q", w.name, i+1, got, err, want)
		}
	}
}

// A directory that is copied while its store runs makes two that have one past. A copy that is behind the bucket is
// fenced, however much it has decided since. Otherwise the first store to change the bucket has it.
func TestACopyOfARunningStoreIsNotTakenForIt(t *testing.T) {
	for _, tt := range []struct {
		name   string
		before func(w *twin, bucket *objecttest.Memory) // the copy is made
		behind func(w *twin)                            // it was
		late   bool                                     // the copy may not have the bucket
	}{
		{"that the bucket knows all of", func(*twin, *objecttest.Memory) {}, func(*twin) {}, false},
		{"that the bucket knows a part of", func(w *twin, bucket *objecttest.Memory) {
			bucket.SetScript(kit.Away)
			w.write(50)
			synctest.Wait()
		}, func(*twin) {}, false},
		{"that is behind the bucket", func(*twin, *objecttest.Memory) {}, func(w *twin) {
			w.write(50)
			kit.Expect(w.t, "upload", w.store.Upload(kit.Ctx), nil)
		}, true},
	} {
		for _, first := range []string{"the original", "the copy"} {
			kit.Run(t, "a copy "+tt.name+", and "+first+" comes first", func(t *testing.T) {
				bucket := objecttest.NewMemory()
				original := newOriginal(t, bucket, 200)
				tt.before(original, bucket)
				twin := original.copy()
				bucket.SetScript(nil)
				tt.behind(original)
				twin.open(nil) // and decides more than the original has told
				twin.write(200)
				twin.close()
				twin.open(bucket)
				owner, other := original, twin
				if first == "the copy" && tt.late {
					twin.write(1)
					kit.Expect(t, "upload of the copy", twin.store.Upload(kit.Ctx), aof.ErrFenced)
				} else if first == "the copy" {
					owner, other = twin, original
				}
				rivals(t, bucket, owner, other)
			})
		}
	}
}

// rivals lets two stores change one bucket, again and again. The first to do it is its owner, and what is restored is
// what that one wrote.
func rivals(t *testing.T, bucket *objecttest.Memory, owner, other *twin) {
	t.Helper()
	for range 2 {
		owner.write(60)
		kit.Expect(t, "upload of "+owner.name, owner.store.Upload(kit.Ctx), nil)
		before, keys := head(bucket), bucket.Keys()
		other.write(60)
		err := other.store.Upload(kit.Ctx)
		kit.Expect(t, "upload of "+other.name, err, aof.ErrFenced)
		gone := slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(bucket.Keys(), key) })
		if len(gone) > 0 || head(bucket) != before ||
			err != nil && !strings.Contains(err.Error(), "restore into a new directory") {
			t.Errorf("%v; the head has changed: %v; these objects are gone: %q", err, head(bucket) != before, gone)
		}
		for _, w := range []*twin{owner, other} {
			w.expectAll()
			w.close()
			w.open(bucket)
		}
	}
	d, _ := kit.Restored(t, bucket)
	again := &twin{t: t, name: "what was restored", disk: d, wrote: owner.wrote}
	again.open(bucket)
	again.expectAll()
}

// Somebody copies the directory of a store, for a trial, and uses the copy with the same settings. However it trims and
// merges, the original gets its bucket back with one call and has lost nothing.
func TestACopyThatIsUsedCostsTheOriginalNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		original := newOriginal(t, bucket, 900)
		kit.Evict(t, original.store)
		original.close()

		o := kit.Cold(bucket)
		moved := kit.Events(o, aof.EventMoved)
		trial := openMerging(t, original.disk.Copy(), o)
		st := kit.Stream(t, trial, "s")
		kit.Fill(t, st, 300, 800)
		kit.Expect(t, "trim the copy", st.TrimBefore(kit.Ctx, 700), nil)
		kit.Expect(t, "upload the copy", trial.Upload(kit.Ctx), nil)
		<-time.After(time.Hour)
		if len(moved()) != 1 {
			t.Errorf("%d events say that the store was elsewhere before", len(moved()))
		}
		if left := trial.Stats().Queues.Erase.Waiting; left != 0 {
			t.Errorf("%d objects wait to be erased, which may not be", left)
		}

		original.open(bucket)
		kit.Expect(t, "upload", original.store.Upload(kit.Ctx), aof.ErrFenced)
		kit.Expect(t, "adopt", original.store.AdoptBucket(kit.Ctx), nil)
		original.expectAll()
		original.write(60)
		kit.Expect(t, "upload", original.store.Upload(kit.Ctx), nil)
		kit.Fill(t, st, 60, 800)
		kit.Expect(t, "upload the copy", trial.Upload(kit.Ctx), aof.ErrFenced)
		kit.Expect(t, "close the copy", trial.Close(), nil)
		original.expectAll()
		told, err := aof.Restore(kit.Ctx, "", bucket, &aof.RestoreOptions{DryRun: true})
		if err != nil || told.Streams[0].Last != aof.Seq(len(original.wrote)) ||
			told.Streams[0].Records != uint64(len(original.wrote)) {
			t.Errorf("a restore gives back %+v, %v", told, err)
		}
		original.close()
	})
}

// A store without a record or a stream gets an answer too: an empty bucket is its own from then on, and that of another
// store is not.
func TestAnEmptyStoreAdoptsABucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		owner := aoftest.NewDisk(t).Open(kit.Cold(bucket))
		kit.Expect(t, "adopt an empty bucket", owner.AdoptBucket(kit.Ctx), nil)
		objects := bucket.Keys()

		stranger := aoftest.NewDisk(t).Open(kit.Cold(bucket))
		kit.Expect(t, "adopt the bucket of another store", stranger.AdoptBucket(kit.Ctx), aof.ErrFenced)
		expectKeys(t, bucket, objects)

		kit.Fill(t, kit.Create(t, owner, "s"), 3, 100)
		kit.Expect(t, "upload", owner.Upload(kit.Ctx), nil)
		kit.Expect(t, "adopt it again", owner.AdoptBucket(kit.Ctx), nil)
	})
}

// Somebody adopts a bucket while the store is still changing it and does not know yet that it is another one's. The
// outcome of those requests is not that of AdoptBucket.
func TestAdoptingPassesOverWhatOlderRequestsFindOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		original := newOriginal(t, bucket, 100)
		trial := original.copy().disk.Open(kit.Cold(bucket))
		upload(t, trial, 10, 800)
		kit.Expect(t, "close the copy", trial.Close(), nil)
		<-time.After(time.Hour) // what the original knows of its bucket is old

		goes := map[string]chan struct{}{"packs": make(chan struct{}), "owner": make(chan struct{})}
		bucket.Watch(func(r objecttest.Request, m objecttest.Moment) {
			kind, _, _ := strings.Cut(r.Key, "/")
			if held := goes[kind]; held != nil && m == objecttest.Before {
				<-held
			}
		})
		original.write(60)                                      // a pack is on its way
		go func() { _ = original.store.CheckBucket(kit.Ctx) }() // which finds out that the bucket is the copy's
		synctest.Wait()
		adopted := make(chan error, 1)
		go func() { adopted <- original.store.AdoptBucket(kit.Ctx) }()
		synctest.Wait()
		close(goes["owner"])
		synctest.Wait()
		if len(adopted) > 0 {
			t.Errorf("adopt, with a pack on its way: %v", <-adopted)
		}
		close(goes["packs"])
		kit.Expect(t, "adopt", <-adopted, nil)
		bucket.Watch(nil)
		original.expectAll()
		original.close()
	})
}

// A fenced store keeps its packs on the disk: the owner of the bucket may erase their objects.
func TestAFencedStoreEvictsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, old, st, _ := kit.Frozen(t, kit.Cold(bucket))
		d, _ := kit.Restored(t, bucket)
		kit.Fill(t, st, 1, 100)
		kit.Expect(t, "upload of the former owner", old.Upload(kit.Ctx), aof.ErrFenced)
		first := oldestLocal(t, old).Runs[0].First
		for {
			seq := st.Bounds().Next
			if _, err := st.Append(kit.Ctx, kit.Padded(seq, 800)); err != nil {
				kit.Expect(t, "append", err, aof.ErrFull)
				break
			}
			if seq > 10_000 {
				t.Fatal("it is never full")
			}
			synctest.Wait()
		}
		s := d.Open(kit.Cold(bucket))
		own := kit.Stream(t, s, "s")
		kit.Expect(t, "trim", own.TrimBefore(kit.Ctx, own.Bounds().Durable+1), nil)
		synctest.Wait()
		last := st.Bounds().Durable
		r := kit.Reader(t, st, aof.ReaderOptions{From: first})
		kit.ExpectSeqs(t, readTo(t, r, last), first, last)
	})
}

// A store whose bucket was taken keeps a hot file whose pack is gone from the disk and cannot be cut again: the other
// store may erase the object, and then the file has the last copy.
func TestAFencedStoreKeepsWhatIsHarmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, st := kit.Active(t, o)
		upload(t, s, 200, 800)
		last := st.Bounds().Durable
		harmed := s.Packs()[0]
		kit.Expect(t, "close", s.Close(), nil)
		other, _ := kit.Restored(t, bucket)
		taken := other.Open(kit.Cold(bucket))
		own := kit.Stream(t, taken, "s")
		// So that it keeps nothing for the store that had the bucket before.
		kit.Expect(t, "adopt", taken.AdoptBucket(kit.Ctx), nil)
		kit.Expect(t, "trim", own.TrimBefore(kit.Ctx, last+1), nil)
		kit.Expect(t, "upload", taken.Upload(kit.Ctx), nil)
		<-time.After(time.Hour)
		if slices.ContainsFunc(bucket.Keys(), isPack) {
			t.Fatal("the other store has not erased what it trimmed")
		}

		d.ExpectDamage()
		d.Remove(harmed.Path)
		d.Fail(func(kind, name string) bool { return kind == "create" && strings.HasPrefix(name, harmed.Path) })
		o = kit.Tiered(kit.LeastBudget)
		o.Cold = bucket
		_, st = kit.Open(t, d, o)
		for range 30 {
			if _, err := st.Append(kit.Ctx, kit.Noise(1, 20_000)); err != nil {
				kit.Expect(t, "append", err, aof.ErrFull)
			}
			synctest.Wait()
		}
		r := kit.Reader(t, st, aof.ReaderOptions{})
		kit.ExpectSeqs(t, readTo(t, r, last), 1, last)
	})
}

// A bucket has one owner. Of two copies of a directory the one that changes it first
// goes on; the other notices before it has changed anything, says so, and serves what
// it has.
func TestOneOfTwoCopiesIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, last := kit.Frozen(t, kit.Cold(bucket))
		kit.Expect(t, "close", s.Close(), nil)
		o := kit.Cold(bucket)
		fenced := kit.Events(o, aof.EventFenced)
		other := d.Kill(1).Open(o)
		first := d.Open(kit.Cold(bucket))
		upload(t, first, 1, 100)
		objects := bucket.Keys()
		st := kit.Stream(t, other, "s")
		kit.Fill(t, st, 40, 800)
		kit.Expect(t, "upload of the other", other.Upload(kit.Ctx), aof.ErrFenced)
		synctest.Wait() // events are sent in the background
		if len(fenced()) != 1 || !slices.Equal(objects, bucket.Keys()) {
			t.Errorf("%d events, objects %v, then %v", len(fenced()), objects, bucket.Keys())
		}
		kit.ExpectRecords(t, st, 1, last+40)
		upload(t, first, 40, 800)
	})
}

// The bucket of another store is not touched, not even by a probe. Neither is one that has been emptied.
func TestABucketThatIsNotThisStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		objects := bucket.Keys()
		_, other, st := kit.Active(t, kit.Cold(bucket))
		before := bucket.Requests()
		kit.Fill(t, st, 1, 100)
		kit.Expect(t, "upload of another store", other.Upload(kit.Ctx), aof.ErrFenced)
		expectKeys(t, bucket, objects)
		after := bucket.Requests()
		if after[objecttest.Put] != before[objecttest.Put] || after[objecttest.Delete] != before[objecttest.Delete] {
			t.Errorf("requests: %v, then %v", before, after)
		}

		empty := objecttest.NewMemory()
		s, st = kit.Reopen(t, d, s, kit.Cold(empty))
		kit.Fill(t, st, 1, 100)
		kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), aof.ErrFenced, "packs of this store were uploaded")
		expectKeys(t, empty, nil)
		err := nextErr(kit.Reader(t, st, aof.ReaderOptions{From: 1}))
		if !errors.Is(err, aof.ErrUnavailable) || errors.Is(err, aof.ErrCorrupt) {
			t.Errorf("a record in the bucket that is not there: %v", err)
		}
	})
}

// What another store's bucket does not have is not lost: it is in the right one.
func TestABucketOfAnotherStoreIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := objecttest.NewMemory()
		_, s, _ := kit.Active(t, kit.Roomy(other))
		upload(t, s, 20, 800)
		d, s, _, last := kit.EvictedAll(t, kit.Roomy(objecttest.NewMemory()))
		right := s.Packs()[0]
		kit.Expect(t, "close", s.Close(), nil)

		s, st := kit.Open(t, d, kit.Roomy(other))
		r := kit.Reader(t, st, aof.ReaderOptions{})
		_, err := r.Next(kit.Ctx)
		kit.Expect(t, "read", err, aof.ErrUnavailable)
		_, err = s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
		kit.Expect(t, "verify", err, aof.ErrUnavailable)
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{To: right.Runs[0].Last}), aof.ErrUnavailable)
		kit.Fill(t, st, 20, 800)
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{From: last + 1}), last+1, last+20)
	})
}

// The head by which a life took the bucket comes late, when the next try has been decided. The store that finds it in
// its next life knows it for its own.
func TestABucketThatIsTakenLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(objecttest.Nth(2, objecttest.Fault{Kind: objecttest.Late, Later: 3}))
		d, s, st := kit.Active(t, kit.Cold(bucket))
		kit.Fill(t, st, 30, 800)
		for tries := 0; s.Upload(kit.Ctx) != nil; tries++ {
			if tries == 3 {
				t.Fatal("one lost answer, and nothing is uploaded")
			}
		}
		s, _ = kit.Reopen(t, d, s, kit.Cold(bucket))
		upload(t, s, 30, 800)
	})
}

func TestARestoreThatLosesEveryRaceIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		tailed(t, o, 0)
		var race func(objecttest.Request, objecttest.Moment)
		race = func(r objecttest.Request, m objecttest.Moment) {
			if r.Op == objecttest.Put && r.Key == "owner" && m == objecttest.Before {
				bucket.Watch(nil)
				kit.Restored(t, bucket)
				bucket.Watch(race)
			}
		}
		bucket.Watch(race)
		_, err := aof.Restore(kit.Ctx, "", bucket, &aof.RestoreOptions{FS: aoftest.NewDisk(t).Options(nil).FS})
		kit.Expect(t, "restore", err, aof.ErrFenced)
		bucket.Watch(nil)
	})
}
