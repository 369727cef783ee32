package bucket_test

import (
	"errors"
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

var lostObjects = map[string]func([]byte) []byte{"deleted": kit.Harms["deleted"], "flipped": kit.Flipped}

// expectBroken checks that both checks of a view name this object of the bucket and no other, or none if key is "".
func expectBroken(t *testing.T, d *aoftest.Disk, bucket *objecttest.Memory, key string) {
	t.Helper()
	v, err := aof.Inspect(kit.Ctx, d.Path(), d.Options(kit.Roomy(bucket)))
	kit.Expect(t, "inspect", err, nil)
	defer func() { kit.Expect(t, "close", v.Close(), nil) }()
	report, err := v.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
	kit.Expect(t, "verify", err, nil)
	missing, err := v.MissingObjects(kit.Ctx)
	kit.Expect(t, "list", err, nil)
	if key == "" && len(report.Damage)+len(missing) == 0 {
		return
	}
	if len(report.Damage) != 1 || report.Damage[0].File != key || len(missing) != 1 || missing[0].Key != key {
		t.Errorf("damaged: %+v, missing: %+v, want %q", report.Damage, missing, key)
	}
}

// Nothing can be restored without the newest snapshot. Whatever a store does with its bucket shows that it is lost, and
// the store writes another.
func TestALostSnapshotInTheBucketIsWrittenAgain(t *testing.T) {
	notices := map[string]func(*aof.Store, *aof.Stream) error{
		"verify": func(s *aof.Store, _ *aof.Stream) error {
			_, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
			return err
		},
		"list":   func(s *aof.Store, _ *aof.Stream) error { _, err := s.MissingObjects(kit.Ctx); return err },
		"check":  func(s *aof.Store, _ *aof.Stream) error { <-time.After(3 * time.Minute); return s.CheckBucket(kit.Ctx) },
		"upload": func(_ *aof.Store, st *aof.Stream) error { _, err := st.Append(kit.Ctx, []byte("x")); return err },
	}
	for what, harm := range lostObjects {
		for how, notice := range notices {
			kit.Run(t, what+" "+how, func(t *testing.T) {
				bucket := objecttest.NewMemory()
				d, s, st := kit.Active(t, kit.Roomy(bucket))
				for range 2 { // a later life begins with a snapshot
					s, st = kit.Reopen(t, d, s, kit.Roomy(bucket))
					upload(t, s, 3, 10)
				}
				d.ExpectDamage()
				key := slices.Max(bucket.Keys())
				if !strings.HasPrefix(key, "snapshots/") {
					t.Fatalf("no snapshot among %q", bucket.Keys())
				}
				bucket.Tamper(key, harm)
				kit.Expect(t, "restore", dryRestore(t, bucket), aof.ErrCorrupt)
				expectBroken(t, d, bucket, key)
				kit.Expect(t, how, notice(s, st), nil)
				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
				kit.Expect(t, "restore", dryRestore(t, bucket), nil)
				expectBroken(t, d, bucket, "")
				if left := s.Damaged(); len(left) > 0 || slices.Contains(bucket.Keys(), key) {
					t.Errorf("left are %+v and %q", left, bucket.Keys())
				}
			})
		}
	}
}

// A lost head is found, and the way out that the errors name works, also where packs lie in the bucket alone.
func TestALostHeadIsWrittenAnew(t *testing.T) {
	for what, harm := range lostObjects {
		kit.Run(t, what, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			d, s, _, last := kit.EvictedAll(t, kit.Roomy(bucket))
			kit.Expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			bucket.Tamper("owner", harm)
			expectBroken(t, d, bucket, "owner")
			s = d.Open(kit.Roomy(bucket))
			kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), nil, "--adopt")
			deleted(bucket, "owner")
			kit.Expect(t, "adopt", s.AdoptBucket(kit.Ctx), nil)
			kit.Expect(t, "close", s.Close(), nil)
			expectBroken(t, d, bucket, "")
			again, _ := kit.Restored(t, bucket)
			kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, again.Open(kit.Cold(bucket)), "s"), aof.ReaderOptions{To: last}), 1,
				last)
		})
	}
}

// A snapshot of the catalog that is gone from the bucket is put there again with the next thing that the bucket is
// told, a day later at the latest: without it nothing could be restored, although every pack is there.
func TestASnapshotThatIsGoneIsPutAgain(t *testing.T) {
	for name, again := range map[string]bool{"a day later": false, "in the next life": true} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Cold(bucket)
			d, s, _ := kit.Active(t, o)
			upload(t, s, 20, 800)
			kit.Create(t, s, "other") // the bucket is not told of it in this life, and so gets a snapshot in the next
			s, _ = kit.Reopen(t, d, s, o)
			upload(t, s, 20, 800)
			lost := keysOf(bucket, "snapshots/")
			if len(lost) == 0 {
				t.Fatal("there is no snapshot in the bucket")
			}
			for _, key := range lost {
				deleted(bucket, key)
			}
			if again {
				s, _ = kit.Reopen(t, d, s, o)
			} else {
				<-time.After(25 * time.Hour)
			}
			upload(t, s, 20, 800)
			expectRestored(t, o, 60)
		})
	}
}

// Where the newest snapshot is lost, a restore that may be incomplete takes the one before: every stream is as it was
// then, and the store goes on in its bucket.
func TestTheSnapshotBeforeIsRestored(t *testing.T) {
	for name, harm := range kit.Harms {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Cold(bucket)
			d, s, st := kit.Active(t, o)
			var had []aof.Seq
			for _, other := range []string{"a", "b", "c"} {
				upload(t, s, 20, 800)
				had = append(had, st.Bounds().Durable)
				kit.Create(t, s, other) // the bucket is not told of it in this life, and so gets a snapshot in the next
				s, st = kit.Reopen(t, d, s, o)
			}
			kit.Expect(t, "close", s.Close(), nil)
			keys := keysOf(bucket, "snapshots/")
			if len(keys) != 2 {
				t.Fatalf("the snapshots are %q", keys)
			}
			bucket.Tamper(keys[1], harm)

			d = aoftest.NewDisk(t)
			ro := aof.RestoreOptions{FS: d.Options(nil).FS}
			_, err := aof.Restore(kit.Ctx, d.Path(), bucket, &ro)
			if !errors.Is(err, aof.ErrCorrupt) || !strings.Contains(err.Error(), "uses the previous one") {
				t.Fatalf("%s: %v", name, err)
			}
			ro.Incomplete = true
			r, err := aof.Restore(kit.Ctx, d.Path(), bucket, &ro)
			kit.Expect(t, name, err, nil)
			last := r.Streams[1].Last
			if len(r.Streams) != 2 || last < had[0] || last >= had[2] || r.Lost == 0 || r.Unknown == 0 || len(r.Missing) > 0 {
				t.Fatalf("%s: %+v", name, r)
			}
			s, st = kit.Open(t, d, o)
			kit.ExpectRecords(t, st, 1, last)
			upload(t, s, 20, 800)
			kit.Expect(t, "close", s.Close(), nil)
			if d, r = kit.Restored(t, bucket); r.Lost > 0 {
				t.Errorf("%s, restored again: %+v", name, r)
			}
			kit.ExpectRecords(t, kit.Stream(t, d.Open(o), "s"), 1, last+20)
		})
	}
}
