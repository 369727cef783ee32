package bucket_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A copy of the bucket that is not complete yet proves no loss. Mend counts the objects as lost only after the bucket
// was taken without them.
func TestMendDoesNotBelieveABucketThatWasCopiedInPart(t *testing.T) {
	for _, anew := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := openCopied(t, anew, kit.Roomy)
			_, err := c.store.Mend(kit.Ctx, nil, aof.VerifyOptions{})
			if errors.As(err, new(*aof.MissingError)) == anew || (len(c.store.Missing()) > 0) != anew {
				t.Fatalf("with NewBucket %t: %v, and missing are %+v", anew, err, c.store.Missing())
			}
		})
	}
}

// The bucket of a copy of the store has the same store in its head, and other objects.
func TestMendDoesNotBelieveTheBucketOfACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own, other := objecttest.NewMemory(), objecttest.NewMemory()
		other.Behave(objecttest.Server{Address: "elsewhere"})
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, st, 3, 800)
		kit.Expect(t, "close", s.Close(), nil)
		s = d.Copy().Open(kit.Cold(other))
		kit.Expect(t, "upload of the copy", s.Upload(kit.Ctx), nil)
		s = d.Open(kit.Cold(own))
		for s.Stats().Evicted < 5 {
			kit.Fill(t, kit.Stream(t, s, "s"), 20, 800)
			synctest.Wait()
		}
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Expect(t, "close", s.Close(), nil)

		s = d.Open(kit.Roomy(other))
		_, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		if !errors.Is(err, aof.ErrFenced) || len(s.Missing()) > 0 {
			t.Errorf("%v, and missing are %+v", err, s.Missing())
		}
		kit.Expect(t, "close", s.Close(), nil)
		st = kit.Stream(t, d.Open(kit.Cold(own)), "s")
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{}), 1, st.Bounds().Durable)
	})
}

// noRoomForPacks is a disk that says it has room, and refuses each new pack until it is freed.
type noRoomForPacks struct {
	fsys.FS
	freed atomic.Bool
}

func (d *noRoomForPacks) Create(name string) (fsys.File, error) {
	if strings.HasPrefix(name, "warm/") && !d.freed.Load() {
		return nil, fsys.ErrNoSpace
	}
	return d.FS.Create(name)
}

// Mend writes a pack in place of a lost object. If no room comes for that pack, Mend says so and does not wait.
func TestMendEndsIfThereIsNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		key := s.Packs()[0].Key
		kit.Expect(t, "close", s.Close(), nil)
		d = d.Copy()
		d.ExpectDamage()
		bucket = bucket.Clone()
		deleted(bucket, key)
		o := d.Options(kit.Roomy(bucket))
		disk := &noRoomForPacks{FS: o.FS}
		o.FS = disk
		s = kit.OpenAt(t, "memory", o)
		defer s.Close()
		_, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		kit.Expect(t, "mend", err, aof.ErrFull)
		disk.freed.Store(true)
		_, err = s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		if err != nil || len(s.Missing()) != 1 {
			t.Errorf("with room: %v, and missing are %+v", err, s.Missing())
		}
	})
}
