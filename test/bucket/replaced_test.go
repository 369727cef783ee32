package bucket_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	tier "github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// An older copy of the store's bucket gets the packs that it lacks before it is told of them. While it cannot get them,
// it is told nothing and nothing is erased from it: a restore has the records that the copy had.
func TestAnOlderCopyOfTheBucketGetsWhatItLacks(t *testing.T) {
	noPuts, noHeads := kit.Fails(objecttest.Put, "packs/", refused), kit.Fails(objecttest.Head, "packs/", refused)
	for name, c := range map[string]struct {
		rounds               int               // of uploads since the copy was made
		tight, evicts, trims bool              // the disk holds few packs; all are evicted; the copy's records are trimmed
		script               objecttest.Script // of the copy
		want                 error
	}{
		"the packs are on the disk":         {rounds: 3},
		"the records are in hot files":      {rounds: 3, evicts: true},
		"the records are nowhere":           {rounds: 40, tight: true, want: aof.ErrCorrupt},
		"it takes no packs":                 {rounds: 1, script: noPuts, want: aof.ErrUnavailable},
		"it does not say which it has":      {rounds: 1, script: noHeads, want: aof.ErrUnavailable},
		"it takes none, and its own expire": {rounds: 1, script: noPuts, trims: true, want: aof.ErrUnavailable},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Roomy(bucket)
			if c.tight {
				o = kit.Cold(bucket)
			}
			d, s, st := kit.Active(t, o)
			upload(t, s, 20, 800)
			older, last := bucket.Clone(), st.Bounds().Durable
			for range c.rounds {
				upload(t, s, 20, 800)
			}
			if c.evicts {
				kit.Evict(t, s)
			}
			older.SetScript(c.script)
			o.Cold = older
			if s, st = kit.Reopen(t, d, s, o); c.trims {
				kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, last+1), nil)
			}
			err := s.Upload(kit.Ctx)
			kit.Expect(t, "upload", err, c.want)
			switch {
			case c.want == nil:
				last += aof.Seq(20 * c.rounds)
			case c.script == nil:
				kit.ExpectSays(t, "upload", err, c.want, "packs/")
			default:
				<-time.After(time.Hour)
			}
			kit.Expect(t, "close", s.Close(), nil)
			older.SetScript(nil)
			expectRestored(t, kit.Roomy(older), last)
		})
	}
}

// copiedInPart is a store whose bucket was copied to another address, but for every second pack.
type copiedInPart struct {
	store   *aof.Store
	stream  *aof.Stream
	last    aof.Seq
	bucket  *objecttest.Memory
	missing map[string][]byte // what was not copied
	nowhere []string          // the keys of those of it that lie nowhere else
}

func openCopied(t *testing.T, anew bool, options func(*objecttest.Memory) *aof.Options) *copiedInPart {
	t.Helper()
	former := objecttest.NewMemory()
	d, s, _, last := kit.Frozen(t, kit.Cold(former))
	c := &copiedInPart{last: last, bucket: former.Clone(), missing: map[string][]byte{}}
	c.bucket.Behave(objecttest.Server{Address: "elsewhere"})
	hot := map[uint64]bool{}
	for _, f := range s.Files() {
		hot[f.ID] = true
	}
	here := 0
	for i, p := range s.Packs() {
		if i%2 == 0 {
			continue
		}
		c.missing[p.Key], _ = former.Data(p.Key)
		deleted(c.bucket, p.Key)
		if p.Local {
			here++
		} else if !hot[p.File] {
			c.nowhere = append(c.nowhere, p.Key)
		}
	}
	if len(c.nowhere) < 2 || here == 0 {
		t.Fatalf("%d of %d missing packs lie here, %d nowhere", here, len(c.missing), len(c.nowhere))
	}
	kit.Expect(t, "close", s.Close(), nil)
	d.ExpectDamage()
	o := options(c.bucket)
	o.NewBucket = anew
	c.store = d.Open(o)
	c.stream = kit.Stream(t, c.store, "s")
	kit.Fill(t, c.stream, 3, 800)
	return c
}

// A bucket at another address that lacks what lies nowhere else is refused with all that it lacks, and left as it is,
// while the store goes on. Once the rest was copied the store takes it by itself, and puts there what it has here.
func TestABucketThatWasCopiedInPart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openCopied(t, false, kit.Cold)
		before, keys, here := head(c.bucket), c.bucket.Keys(), kit.Local(c.store)
		for range 2 {
			err := c.store.Upload(kit.Ctx)
			var lacks *aof.MissingError
			if !errors.As(err, &lacks) || len(lacks.Objects) != len(c.nowhere) || lacks.Objects[0].Key != c.nowhere[0] {
				t.Fatalf("upload: %v, and these are missing: %q", err, c.nowhere)
			}
		}
		for range 20 { // as long as there is room
			if _, err := c.stream.Append(kit.Ctx, make([]byte, 800)); err != nil {
				kit.Expect(t, "append", err, aof.ErrFull)
			}
		}
		synctest.Wait()
		if now := c.store.Stats(); head(c.bucket) != before || !slices.Equal(c.bucket.Keys(), keys) ||
			kit.Local(c.store) < here {
			t.Errorf("something has changed there, or went from here: %+v", now)
		}

		for _, key := range c.nowhere {
			c.bucket.Place(key, c.missing[key])
		}
		<-time.After(10 * time.Minute)
		if now := c.store.Stats(); now.UploadErr != nil {
			t.Errorf("it is complete: %+v", now)
		}
		kit.Expect(t, "upload", c.store.Upload(kit.Ctx), nil)
		expectNone(t, "still missing", absentObjects(t, c.store))
		kit.Expect(t, "close", c.store.Close(), nil)
		c.bucket.Behave(objecttest.Server{Address: "somewhere else"})
		d, _ := kit.Restored(t, c.bucket)
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, d.Open(kit.Cold(c.bucket)), "s"), aof.ReaderOptions{To: c.last}), 1,
			c.last)
	})
}

// With NewBucket a store goes on with a bucket in which something is missing for good.
func TestABucketIsTakenWithoutWhatIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := openCopied(t, true, kit.Cold)
		kit.Expect(t, "upload", c.store.Upload(kit.Ctx), nil)
		if keys := absentObjects(t, c.store); !slices.Equal(keys, c.nowhere) {
			t.Errorf("missing are %q, and not %q", keys, c.nowhere)
		}
	})
}

// A bucket that moved is listed until it was told of something there, and no other one ever is.
func TestOnlyABucketThatMovedIsListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _ := kit.Active(t, kit.Roomy(bucket))
		for _, row := range []struct {
			address string
			lists   int
		}{{"", 0}, {"there", 1}, {"there", 0}, {"here", 1}, {"here", 0}} {
			kit.Expect(t, "close", s.Close(), nil)
			bucket.Behave(objecttest.Server{Address: row.address})
			s = d.Open(kit.Roomy(bucket))
			before := bucket.Requests()[objecttest.List] + 2 // the probe lists its own objects
			upload(t, s, 20, 800)
			if lists := bucket.Requests()[objecttest.List] - before; lists != row.lists {
				t.Errorf("at %q it was listed %d times, not %d", row.address, lists, row.lists)
			}
		}
	})
}

// A bucket is told of nothing that it has not got, and nothing goes from it before it is told, although it does not
// always answer: a restore from any moment finds all that it needs, or nothing at all.
func TestRestoringFromABucketThatLacksPacks(t *testing.T) {
	for _, tt := range []struct {
		name           string
		merges, former bool
	}{
		{"a new one", false, false},
		{"a new one, and packs were merged that the former never got", true, false},
		{"the former one, which does not know of a trim", false, true},
	} {
		kit.Run(t, tt.name, func(t *testing.T) { lacksPacks(t, tt.merges, tt.former) })
	}
}

func lacksPacks(t *testing.T, merges, former bool) {
	d := aoftest.NewDisk(t)
	open := func(bucket *objecttest.Memory) *aof.Store {
		o := d.Options(kit.Cold(bucket))
		o.HotBudget, o.WarmBudget, o.NewBucket = 0, 0, true
		if merges {
			o.FS = kit.Often{FS: o.FS}
		}
		return kit.OpenAt(t, d.Path(), o)
	}
	bucket := objecttest.NewMemory()
	bucket.SetScript(kit.Refusing(objecttest.Put, func(key string, n int) bool { return isPack(key) && n > 26 }))
	s := open(bucket)
	st := kit.Create(t, s, "s")
	for try := 0; s.Stats().Uploaded < 6 || merges && s.Stats().Merged == 0; try++ {
		if try == 100 {
			t.Fatalf("nothing is merged: %+v", s.Stats())
		}
		kit.Fill(t, st, 20, 800)
		kit.PassTime(time.Second)
	}
	old := bucket.Keys()
	if former {
		bucket.SetScript(kit.Refusing(objecttest.Put, func(string, int) bool { return true }))
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Durable/2), nil)
		synctest.Wait()
	} else {
		bucket = objecttest.NewMemory()
	}
	kit.Expect(t, "close", s.Close(), nil)

	var mu sync.Mutex
	var moments []*objecttest.Memory
	bucket.SetScript(kit.Refusing(objecttest.Head,
		func(key string, n int) bool { return n < 40 && slices.Contains(old, key) }))
	bucket.Watch(func(r objecttest.Request, at objecttest.Moment) {
		if at == objecttest.After && (r.Op == objecttest.Put || r.Op == objecttest.Delete) {
			mu.Lock()
			defer mu.Unlock()
			moments = append(moments, bucket.Clone())
		}
	})
	s = open(bucket)
	st = kit.Stream(t, s, "s")
	kit.Fill(t, st, 300, 800)
	for try := 0; s.Upload(kit.Ctx) != nil; try++ {
		if try == 100 {
			t.Fatal("it is never uploaded")
		}
		<-time.After(time.Minute)
	}
	last := st.Bounds().Durable
	kit.Expect(t, "close", s.Close(), nil)
	for i, m := range moments {
		told, err := aof.Restore(kit.Ctx, "", m, &aof.RestoreOptions{DryRun: true})
		if err != nil && !errors.Is(err, aof.ErrNotFound) {
			t.Fatalf("moment %d of %d: %v", i, len(moments), err)
		}
		if i == len(moments)-1 && (err != nil || told.Streams[0].Last != last) {
			t.Errorf("in the end: %+v, %v", told, err)
		}
	}
}

// A pack that the disk does not give for a moment is put into a new bucket by the next Upload, in the next life too.
func TestAPackThatCouldNotBeReadIsPutIntoANewBucket(t *testing.T) {
	for name, again := range map[string]bool{"in the same life": false, "in the next life": true} {
		kit.Run(t, name, func(t *testing.T) {
			d, s, st := kit.Several(t, kit.Roomy(objecttest.NewMemory()))
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			last, pack := st.Bounds().Durable, s.Packs()[1].Path
			kit.Expect(t, "close", s.Close(), nil)

			bucket := objecttest.NewMemory()
			o := kit.Roomy(bucket)
			o.NewBucket = true
			s = d.Open(o)
			d.Fail(func(kind, name string) bool { return kind == "read" && name == pack })
			kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), nil, "upload pack 2")
			d.Fail(nil)
			if again {
				s, _ = kit.Reopen(t, d, s, kit.Roomy(bucket))
			}
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			kit.Expect(t, "close", s.Close(), nil)
			expectRestored(t, kit.Roomy(bucket), last)
		})
	}
}

// What lies in the former bucket alone and nobody can read any more keeps no store from another one, although its packs
// have not been dropped yet.
func TestANewBucketForAStoreOfWhichAllWasDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, _, _ := kit.Frozen(t, kit.Cold(objecttest.NewMemory()))
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "s"), nil)
		d = d.Kill(1)
		kit.Expect(t, "close", s.Close(), nil)
		o := kit.Cold(objecttest.NewMemory())
		o.NewBucket = true
		s = d.Open(o)
		kit.Fill(t, kit.Create(t, s, "next"), 3, 800)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	})
}

// mergedOnly is a store whose last packs were merged and never uploaded: the bucket has those that the merged ones took
// the place of. merged are the paths of these.
func mergedOnly(t *testing.T) (d *aoftest.Disk, bucket *objecttest.Memory, last aof.Seq, merged []string) {
	t.Helper()
	d, bucket = aoftest.NewDisk(t), objecttest.NewMemory()
	o := aoftest.Small()
	o.Cold = bucket
	bucket.SetScript(kit.Refusing(objecttest.Put, func(key string, n int) bool { return isPack(key) && n > 26 }))
	s := openMerging(t, d, o)
	st := kit.Create(t, s, "s")
	for try := 0; s.Stats().Merged == 0; try++ {
		if try == 100 {
			t.Fatalf("nothing is merged: %+v", s.Stats())
		}
		kit.Fill(t, st, 20, 800)
		kit.PassTime(time.Second)
	}
	last = st.Bounds().Durable
	kit.Expect(t, "close", s.Close(), nil)
	for _, p := range s.Packs() {
		if p.OldestFile != p.File && p.Key == "" {
			merged = append(merged, p.Path)
		}
	}
	bucket.SetScript(nil)
	return d, bucket, last, merged
}

// A merged pack that is damaged before its upload takes nothing with it: the objects of the packs that it was made of
// stay, Upload says so, and a restore has every record.
func TestAMergedPackThatIsDamagedBeforeItsUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, bucket, last, merged := mergedOnly(t)
		d.ExpectDamage()
		for _, path := range merged {
			d.FlipBit(path, 4000)
		}
		s := d.Open(kit.Cold(bucket))
		kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt, "a restore recovers them")
		expectRestored(t, kit.Cold(bucket), last)
	})
}

// A new bucket never had the packs that a merged one took the place of. Where the disk does not give the merged one for
// a moment, the bucket says that it lacks them, Upload promises nothing of a restore, and the next life puts the merged
// one there.
func TestAMergedPackThatCouldNotBeReadIsPutIntoANewBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _, last, merged := mergedOnly(t)
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		o.NewBucket = true
		for range 2 {
			s := d.Open(o)
			d.Fail(func(kind, name string) bool { return kind == "read" && slices.Contains(merged, name) })
			err := s.Upload(kit.Ctx)
			if err == nil || !strings.Contains(err.Error(), "cannot be read") || strings.Contains(err.Error(), "a restore") {
				t.Errorf("upload: %v", err)
			}
			missing, err := s.MissingObjects(kit.Ctx)
			kit.Expect(t, "look for what is missing", err, nil)
			expectAdmitted(t, bucket, missing)
			d.Fail(nil)
			kit.Expect(t, "close", s.Close(), nil)
		}
		s := d.Open(o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		expectNone(t, "still missing", absentObjects(t, s))
		kit.Expect(t, "close", s.Close(), nil)
		expectRestored(t, kit.Cold(bucket), last)
	})
}

// The merged pack gets into the bucket without an Upload, once the disk gives it again.
func TestAMergedPackThatCouldNotBeReadIsUploadedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, bucket, _, merged := mergedOnly(t)
		s := d.Open(kit.Cold(bucket))
		d.Fail(func(kind, name string) bool { return kind == "read" && slices.Contains(merged, name) })
		kit.Fill(t, kit.Stream(t, s, "s"), 100, 800)
		kit.PassTime(time.Hour)
		left := func() bool { return slices.ContainsFunc(s.Packs(), func(p aof.PackInfo) bool { return p.Key == "" }) }
		if !left() {
			t.Error("the pack was read")
		}
		d.Fail(nil)
		kit.PassTime(2 * time.Hour)
		if left() {
			t.Errorf("a pack is in no bucket: %+v", s.Packs())
		}
	})
}

// expectAdmitted expects that a restore is refused for exactly what the store says is missing, and that the bucket
// knows of each.
func expectAdmitted(t *testing.T, bucket *objecttest.Memory, missing []aof.MissingObject) {
	t.Helper()
	_, err := aof.Restore(kit.Ctx, "", bucket, &aof.RestoreOptions{DryRun: true})
	var refusal *aof.MissingError
	if !errors.As(err, &refusal) || !slices.Equal(refusal.Objects, missing) {
		t.Fatalf("a restore: %v; the store misses %v", err, missing)
	}
	head, err := tier.NewBucket(bucket, rand.Uint64).Look(kit.Ctx)
	if kit.Expect(t, "look at the head", err, nil); len(head.Missing) != len(missing) {
		t.Errorf("the bucket says that it lacks packs %v, and the store that it lacks %v", head.Missing, missing)
	}
}
