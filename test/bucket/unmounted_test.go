package bucket_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// unmount removes the objects with a prefix, and returns a function that puts them back.
func unmount(bucket *objecttest.Memory, prefix string) (mount func()) {
	saved, keys := bucket.Clone(), keysOf(bucket, prefix)
	for _, key := range keys {
		deleted(bucket, key)
	}
	return func() {
		for _, key := range keys {
			data, _ := saved.Data(key)
			bucket.Place(key, data)
		}
	}
}

func TestAnEmptyBucketIsNotAdoptedWhileAPackIsDamaged(t *testing.T) {
	t.Parallel()
	for _, then := range []string{"mounted", "only the manifest is lost", "NewBucket"} {
		kit.Run(t, then, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, _, last := kit.Uploaded(t, o)
			pack := s.Packs()[0].Path
			kit.Expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			kit.HarmPack(d, pack)
			mount := unmount(bucket, "")
			s = d.Open(o)
			kit.ExpectSays(t, "adopt", s.AdoptBucket(kit.Ctx), aof.ErrFenced, pack)
			expectKeys(t, bucket, nil)
			switch then {
			case "NewBucket":
				kit.Expect(t, "close", s.Close(), nil)
				o.NewBucket = true
				s = d.Open(o)
			case "mounted":
				mount()
			default:
				mount()
				deleted(bucket, "owner")
			}
			kit.Expect(t, "adopt again", s.AdoptBucket(kit.Ctx), nil)
			kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, last)
		})
	}
}

func TestMendFromABackupKeepsObjectsThatMayReturn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Active(t, kit.Cold(bucket))
		kit.Fill(t, st, 3, 800)
		backup := d.Copy() // it has some records of the first pack, and none of the others
		for s.Stats().Evicted < 5 {
			kit.Fill(t, st, 20, 800)
			synctest.Wait()
		}
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		first := s.Packs()[0].Key
		d.ExpectDamage()
		mount := unmount(bucket, "packs/")
		for range 2 { // the first repair uploads the local packs again, so the folder is no longer empty
			report, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
			if err != nil || !slices.Contains(report.Damaged, first) || len(s.Missing()) > 0 {
				t.Fatalf("%+v, %v, and missing are %+v", report, err, s.Missing())
			}
		}
		mount()
		kit.ExpectRecords(t, st, 1, st.Bounds().Durable)
	})
}

func TestUploadsBeginOnceTheBucketIsMounted(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{0, time.Minute, aof.Forever} {
		kit.Run(t, every.String(), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, _, _ := kit.Uploaded(t, o)
			kit.Expect(t, "close", s.Close(), nil)
			mount := unmount(bucket, "")
			o.UploadEvery = every
			s = d.Open(o)
			st := kit.Stream(t, s, "s")
			kit.Fill(t, st, 3, 100)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			kit.PassTime(10 * time.Minute)
			if s.Stats().UploadErr == nil {
				t.Error("the empty mount point is not reported")
			}
			expectKeys(t, bucket, nil)
			mount()
			kit.PassTime(10 * time.Minute)
			if every != aof.Forever {
				kit.Fill(t, st, 3, 100)
				kit.PassTime(2 * time.Minute)
			}
			got := kit.DryRestored(t, bucket).Streams[0].Last
			if err := s.Stats().UploadErr; got != st.Bounds().Durable || err != nil {
				t.Errorf("the bucket has %d of %d records: %v", got, st.Bounds().Durable, err)
			}
		})
	}
}
