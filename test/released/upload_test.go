package released

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The records of format 1 have no places, so nothing may judge by places whether the bucket lacks them.
func TestUploadEveryUploadsWhatAReleaseHasLeftOnTheDisk(t *testing.T) {
	all, _ := filepath.Glob("testdata/*/*.json")
	tried := 0
	for _, path := range all {
		path = strings.TrimSuffix(path, ".json")
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, disk, bucket := load(t, path)
				if disk.ExpectDamage(); !f.Options.Bucket || f.Restoring {
					return
				}
				tried++
				<-time.After(time.Until(f.Written) + time.Hour)
				o := f.Options.with(bucket)
				o.UploadEvery = time.Second
				s := disk.Open(o)
				<-time.After(time.Minute)
				for name := range s.Streams() {
					st, err := s.Stream(ctx, name)
					if err != nil {
						t.Fatal(err)
					}
					b := st.Bounds()
					if has, err := st.InBucket(ctx); err != nil || has < b.Durable && b.First <= b.Durable {
						t.Errorf("%s: the bucket ends with %d of %d: %v", name, has, b.Durable, err)
					}
				}
			})
		})
	}
	if tried == 0 {
		t.Error("no release has left a store with a bucket")
	}
}

// Without UploadEvery, opening a store from before the journal tail changes nothing, and its bucket keeps its rhythm.
func TestABucketOfAReleaseGetsNoTailByItself(t *testing.T) {
	all, _ := filepath.Glob("testdata/*/*.json")
	all = slices.DeleteFunc(all, func(path string) bool {
		return !slices.Contains([]string{"9050520", "cf052ecd"}, filepath.Base(filepath.Dir(path)))
	})
	for _, path := range all {
		path = strings.TrimSuffix(path, ".json")
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, disk, bucket := load(t, path)
				if disk.ExpectDamage(); !f.Options.Bucket || f.Restoring {
					return
				}
				<-time.After(time.Until(f.Written) + time.Hour)
				_, begun := bucket.Data("owner")
				s := disk.Open(f.Options.with(bucket))
				<-time.After(time.Minute)
				if n := bucket.Requests().Total(); n > 0 {
					t.Errorf("opening has sent %d requests", n)
				}
				st, err := s.OpenStream(ctx, "later", nil)
				for i := 0; err == nil && i < 3; i++ {
					_, err = st.Append(ctx, []byte("record"))
					<-time.After(time.Minute)
				}
				tail := slices.ContainsFunc(bucket.Keys(), func(key string) bool { return strings.HasPrefix(key, "tail/") })
				if begun && tail {
					t.Errorf("the bucket has %v", bucket.Keys())
				}
			})
		})
	}
}
