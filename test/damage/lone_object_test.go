package damage_test

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// loneObject is an open store with a damaged object that is the only copy of its pack.
type loneObject struct {
	disk   *aoftest.Disk
	bucket *objecttest.Memory
	store  *aof.Store
	stream *aof.Stream
	pack   aof.PackInfo
	intact []byte // the object before the damage
}

func newLoneObject(t *testing.T, askedOnly bool, harm func([]byte) []byte) *loneObject {
	l := &loneObject{bucket: objecttest.NewMemory()}
	o := kit.Roomy(l.bucket)
	o.HydrateAskedOnly = askedOnly
	l.disk, l.store, l.stream, _ = kit.EvictedAll(t, o)
	synctest.Wait()
	l.disk.ExpectDamage()
	l.pack = l.store.Packs()[0]
	l.bucket.Tamper(l.pack.Key, func(b []byte) []byte { l.intact = bytes.Clone(b); return harm(b) })
	return l
}

func (l *loneObject) mend() error {
	_, err := l.store.Mend(kit.Ctx, nil, aof.VerifyOptions{Cold: true})
	return err
}

// meet has a reader meet the damage, and lets the store do what it does by itself.
func (l *loneObject) meet(t *testing.T) {
	readBehind(t, l.stream)
	synctest.Wait()
}

func (l *loneObject) expectRepaired(t *testing.T) {
	t.Helper()
	synctest.Wait()
	if now, _ := l.bucket.Data(l.pack.Key); !bytes.Equal(now, l.intact) {
		t.Error("the object is not what was uploaded")
	}
	expectMissing(t, l.store)
	if known := l.store.Damaged(); len(known) > 0 {
		t.Errorf("still damaged: %+v", known)
	}
	expectAll(t, l.store, map[string]aof.Seq{l.stream.Name(): l.stream.Bounds().Durable})
}

func TestAStoreUndoesAChangedByteInAnObjectByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneObject(t, false, kit.Flipped)
		l.meet(t)
		l.expectRepaired(t)
	})
}

func TestHydrateUndoesAChangedByteInAnObject(t *testing.T) {
	for half := range 3 {
		synctest.Test(t, func(t *testing.T) {
			l := newLoneObject(t, true, func(b []byte) []byte { b[(len(b)-1)*half/2] ^= 0xff; return b })
			kit.Expect(t, "hydrate", l.stream.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
			l.expectRepaired(t)
		})
	}
}

func TestMendKeepsAnObjectUntilItsChangedByteIsUndone(t *testing.T) {
	for _, askedOnly := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			l := newLoneObject(t, askedOnly, kit.Flipped)
			l.disk.Fail(func(kind, name string) bool { return kind == "write" && strings.HasPrefix(name, l.pack.Path) })
			if l.mend() == nil {
				t.Error("nothing tells of the failed repair")
			}
			synctest.Wait()
			l.disk.Fail(nil)
			kit.Expect(t, "the second mend", l.mend(), nil)
			l.expectRepaired(t)
		})
	}
}

func TestAnObjectBeyondRepairIsNotFetchedWithEachUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoneObject(t, false, kit.Garbled)
		l.meet(t)
		l.bucket.Place(l.pack.Key, l.intact) // another fetch would succeed
		_ = l.store.Upload(kit.Ctx)
		synctest.Wait()
		if l.store.Packs()[0].Local {
			t.Error("the object was fetched again")
		}
	})
}

func TestMoreObjectsAreRepairedThanFitOnTheDisk(t *testing.T) {
	for _, mends := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Cold(bucket)
			o.HydrateAskedOnly = mends
			o.HotBudget = 480 << 10 // most packs have no hot file
			d, s, st := kit.Active(t, o)
			for n := uint64(0); s.Stats().Packs < 30; n++ {
				kit.Append(t, st, kit.Noise(n, 3000))
				synctest.Wait()
			}
			d.ExpectDamage()
			for _, p := range s.Packs() {
				if !p.Local {
					bucket.Tamper(p.Key, kit.Flipped)
				}
			}
			bucket.SetScript(kit.Fails(objecttest.Put, "packs/", objecttest.Fault{Delay: time.Second}))
			all := aof.VerifyOptions{Cold: true}
			_, err := s.Verify(kit.Ctx, all)
			if mends {
				_, err = s.Mend(kit.Ctx, nil, all)
			}
			kit.Expect(t, "meeting the damage", err, nil)
			<-time.After(2 * time.Minute)
			if rep, err := s.Verify(kit.Ctx, all); err != nil || len(rep.Damage) > 0 {
				t.Errorf("mends %t: %+v, %v, want no damage", mends, rep, err)
			}
		})
	}
}

// The pack is so large that one read does not count as reading it often, which would have it hydrated too.
func TestOneReadOfALargeObjectStartsItsRepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := &aof.Options{HotFileSize: 2 << 20, Cold: bucket, UploadEvery: aof.Forever}
		_, s, st := kit.Active(t, o)
		for n := range uint64(150) {
			kit.Append(t, st, kit.Noise(n, 10_000))
		}
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		key := s.Packs()[0].Key
		kit.Expect(t, "close", s.Close(), nil)
		d := aoftest.NewDisk(t)
		d.ExpectDamage()
		d.Restore(bucket, nil)
		_, st = kit.Open(t, d, o)
		kit.Fill(t, st, 1, 10)
		<-time.After(time.Minute)
		if !bucket.Tamper(key, func(b []byte) []byte { b[1000] ^= 1; return b }) {
			t.Fatal("there is no object")
		}
		_, _ = kit.Reader(t, st, aof.ReaderOptions{To: 1}).Next(kit.Ctx) // the repair may overtake it
		<-time.After(10 * time.Second)
		_, err := kit.Reader(t, st, aof.ReaderOptions{To: 1}).Next(kit.Ctx)
		kit.Expect(t, "the second read", err, nil)
	})
}
