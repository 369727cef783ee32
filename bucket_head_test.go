package aof_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

var lostObjects = map[string]func([]byte) []byte{"deleted": harms["deleted"], "flipped": flipped}

// dryRestore is why nothing can be restored from a bucket.
func dryRestore(t *testing.T, bucket *objecttest.Memory) error {
	d := aoftest.NewDisk(t)
	_, err := aof.Restore(ctx, d.Path(), bucket, &aof.RestoreOptions{FS: d.Options(nil).FS, DryRun: true})
	return err
}

// expectBroken checks that both checks of a view name this object of the bucket and no other, or none if key is "".
func expectBroken(t *testing.T, d *aoftest.Disk, bucket *objecttest.Memory, key string) {
	t.Helper()
	v, err := aof.Inspect(ctx, d.Path(), d.Options(roomy(bucket)))
	expect(t, "inspect", err, nil)
	defer func() { expect(t, "close", v.Close(), nil) }()
	report, err := v.Verify(ctx, aof.VerifyOptions{Cold: true})
	expect(t, "verify", err, nil)
	missing, err := v.MissingObjects(ctx)
	expect(t, "list", err, nil)
	if key == "" && len(report.Damage)+len(missing) == 0 {
		return
	}
	if len(report.Damage) != 1 || report.Damage[0].File != key || len(missing) != 1 || missing[0].Key != key {
		t.Errorf("damaged: %+v, missing: %+v, want %q", report.Damage, missing, key)
	}
}

// Nothing can be restored without the newest snapshot. Whatever a store does with its bucket shows that it is lost, and the store writes another.
func TestALostSnapshotInTheBucketIsWrittenAgain(t *testing.T) {
	notices := map[string]func(*aof.Store, *aof.Stream) error{
		"verify": func(s *aof.Store, _ *aof.Stream) error {
			_, err := s.Verify(ctx, aof.VerifyOptions{Cold: true})
			return err
		},
		"list":   func(s *aof.Store, _ *aof.Stream) error { _, err := s.MissingObjects(ctx); return err },
		"check":  func(s *aof.Store, _ *aof.Stream) error { <-time.After(3 * time.Minute); return s.CheckBucket(ctx) },
		"upload": func(_ *aof.Store, st *aof.Stream) error { _, err := st.Append(ctx, []byte("x")); return err },
	}
	for what, harm := range lostObjects {
		for how, notice := range notices {
			t.Run(what+" "+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					bucket := objecttest.NewMemory()
					d, s, st := active(t, roomy(bucket))
					for range 2 { // a later life begins with a snapshot
						expect(t, "close", s.Close(), nil)
						s = d.Open(roomy(bucket))
						st = stream(t, s, "s")
						fill(t, st, 3, 10)
						expect(t, "upload", s.Upload(ctx), nil)
					}
					d.ExpectDamage()
					key := slices.Max(bucket.Keys())
					if !strings.HasPrefix(key, "snapshots/") {
						t.Fatalf("no snapshot among %q", bucket.Keys())
					}
					bucket.Tamper(key, harm)
					expect(t, "restore", dryRestore(t, bucket), aof.ErrCorrupt)
					expectBroken(t, d, bucket, key)
					expect(t, how, notice(s, st), nil)
					expect(t, "upload", s.Upload(ctx), nil)
					expect(t, "restore", dryRestore(t, bucket), nil)
					expectBroken(t, d, bucket, "")
					if left := s.Damaged(); len(left) > 0 || slices.Contains(bucket.Keys(), key) {
						t.Errorf("left are %+v and %q", left, bucket.Keys())
					}
				})
			})
		}
	}
}

// A lost head is found, and the way out that the errors name works, also where packs lie in the bucket alone.
func TestALostHeadIsWrittenAnew(t *testing.T) {
	for what, harm := range lostObjects {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bucket := objecttest.NewMemory()
				d, s, _, last := evictedAll(t, roomy(bucket))
				expect(t, "close", s.Close(), nil)
				d.ExpectDamage()
				bucket.Tamper("owner", harm)
				expectBroken(t, d, bucket, "owner")
				s = d.Open(roomy(bucket))
				if err := s.Upload(ctx); err == nil || !strings.Contains(err.Error(), "--adopt") {
					t.Errorf("upload: %v", err)
				}
				bucket.Tamper("owner", harms["deleted"])
				expect(t, "adopt", s.AdoptBucket(ctx), nil)
				expect(t, "close", s.Close(), nil)
				expectBroken(t, d, bucket, "")
				again, _ := restored(t, bucket)
				expectSeqs(t, read(t, stream(t, again.Open(cold(bucket)), "s"), aof.ReaderOptions{To: last}), 1, last)
			})
		})
	}
}
