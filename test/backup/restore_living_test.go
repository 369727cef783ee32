package backup_test

import (
	"context"
	"iter"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// meanwhile does something before the first list, or before the bucket is taken.
type meanwhile struct {
	object.Store
	do, take func()
}

func (m *meanwhile) Put(ctx context.Context, key string, body object.Body, o object.PutOptions) (object.Info, error) {
	if m.take != nil {
		m.take()
		m.take = nil
	}
	return m.Store.Put(ctx, key, body, o)
}

func (m *meanwhile) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	if m.do != nil {
		m.do()
		m.do = nil
	}
	return m.Store.List(ctx, prefix)
}

// Whoever restores beside the store that still runs takes the bucket as it is by then: what was erased between two looks
// at it is not missing.
func TestRestoringBesideAStoreThatGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, last := kit.Frozen(t, kit.Cold(bucket))
		erased := s.Stats().Erased
		d := aoftest.NewDisk(t)
		told, err := aof.Restore(kit.Ctx, d.Path(), &meanwhile{Store: bucket, do: func() {
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, last/2), nil)
			synctest.Wait()
			if s.Stats().Erased == erased {
				t.Error("nothing was erased")
			}
		}}, &aof.RestoreOptions{FS: d.Options(nil).FS})
		if err != nil || told.Streams[0].First != last/2 || told.Streams[0].Last != last {
			t.Fatalf("restore: %+v, %v", told, err)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, d.Open(kit.Cold(bucket)), "s"), aof.ReaderOptions{}), last/2, last)
	})
}

// What the store has uploaded until the moment at which it loses the bucket is restored.
func TestWhatIsUploadedUntilTheBucketIsTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, last := kit.Frozen(t, kit.Cold(bucket))
		d := aoftest.NewDisk(t)
		told, err := aof.Restore(kit.Ctx, d.Path(), &meanwhile{Store: bucket, take: func() {
			kit.Fill(t, st, 50, 800)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		}}, &aof.RestoreOptions{FS: d.Options(nil).FS})
		if err != nil || told.Streams[0].Last != last+50 {
			t.Fatalf("restored up to %+v of %d, %v", told, last+50, err)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, d.Open(kit.Cold(bucket)), "s"), aof.ReaderOptions{}), 1, last+50)
		kit.Fill(t, st, 50, 800)
		kit.Expect(t, "upload of the former owner", s.Upload(kit.Ctx), aof.ErrFenced)
	})
}

// A second restore can take the bucket, and delete objects, while the first still needs them. The bucket is intact.
func TestARestoreThatAnotherOvertakesIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st, _ := kit.Frozen(t, kit.Cold(bucket))
		slow := &meanwhile{Store: bucket}
		slow.take = func() {
			kit.Fill(t, st, 50, 800) // so that the bucket is listed again after it was taken
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			slow.do = func() {
				d := aoftest.NewDisk(t)
				_, err := aof.Restore(kit.Ctx, d.Path(), bucket, &aof.RestoreOptions{FS: d.Options(nil).FS})
				kit.Expect(t, "the second restore", err, nil)
				second := d.Open(kit.Cold(bucket))
				kit.Expect(t, "adopt", second.AdoptBucket(kit.Ctx), nil)
				kit.Expect(t, "forget", second.Forget(kit.Ctx, "s", aof.ForgetOptions{}), nil)
			}
		}
		_, err := aof.Restore(kit.Ctx, t.TempDir(), slow, nil)
		kit.Expect(t, "the first restore", err, aof.ErrFenced)
	})
}
