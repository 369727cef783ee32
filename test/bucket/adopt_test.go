package bucket_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// slowMover is a disk that makes the mover pause before each move, so that all others run first.
type slowMover struct{ fsys.FS }

func (slowMover) Yield(who string) {
	if who == "mover" {
		<-time.After(time.Millisecond)
	}
}

// restoredAndOpen returns a bucket with packs of 200 records, and a store that was restored from it.
func restoredAndOpen(t *testing.T) (*objecttest.Memory, *aof.Store, *aof.Stream) {
	t.Helper()
	bucket, o := kit.WithBucket()
	_, s, _ := kit.Active(t, o)
	upload(t, s, 200, 800)
	kit.Expect(t, "close", s.Close(), nil)
	disk, _ := kit.Restored(t, bucket)
	o = disk.Options(kit.Cold(bucket))
	o.FS = slowMover{o.FS}
	s = kit.OpenAt(t, disk.Path(), o)
	t.Cleanup(func() { kit.Expect(t, "close", s.Close(), nil) })
	return bucket, s, kit.Stream(t, s, "s")
}

// A look at the bucket that began before the call finds that everything is shipped. That does not end the call.
func TestAdoptBucketReturnsOnlyWhenTheBucketIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, s, _ := restoredAndOpen(t)
		before := bucket.Keys()
		bucket.SetScript(kit.Slow(time.Second))
		uploaded := make(chan error, 1)
		go func() { uploaded <- s.Upload(kit.Ctx) }()
		kit.PassTime(time.Second / 2)
		kit.Expect(t, "adopt", s.AdoptBucket(kit.Ctx), nil)
		if slices.Equal(bucket.Keys(), before) {
			t.Errorf("the bucket has no snapshot of the adoption: %v", before)
		}
		kit.Expect(t, "upload", <-uploaded, nil)
	})
}

func TestAdoptBucketErasesWhatWasKeptForTheOtherCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, s, st := restoredAndOpen(t)
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next), nil)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		if kit.PassTime(time.Hour); !slices.ContainsFunc(bucket.Keys(), isPack) {
			t.Fatal("the store has kept nothing for the other copy")
		}
		kit.Expect(t, "adopt", s.AdoptBucket(kit.Ctx), nil)
		if kit.PassTime(time.Hour); slices.ContainsFunc(bucket.Keys(), isPack) {
			t.Errorf("the bucket still has %v", bucket.Keys())
		}
	})
}

// An adoption tells the bucket of every upload, so no pack stays on the disk to wait for another ship.
func TestAnAdoptionShipsTheUploadThatWasFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, st := kit.Active(t, o)
		upload(t, s, 20, 800)
		disk, _ := kit.Restored(t, bucket)
		other := disk.Open(kit.Cold(bucket))
		upload(t, other, 1, 800)
		kit.Expect(t, "close", other.Close(), nil)
		kit.Fill(t, st, 1, 800)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrFenced)
		kit.Expect(t, "adopt", s.AdoptBucket(kit.Ctx), nil)
		ctx, cancel := context.WithTimeout(kit.Ctx, time.Minute)
		defer cancel()
		if rep, err := s.Evict(ctx); err != nil || len(rep.Kept) > 0 {
			t.Errorf("%+v, %v", rep, err)
		}
	})
}
