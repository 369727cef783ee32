package damage_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// What is damaged or missing here comes back from the bucket and takes the place of what is there: because somebody asks, or by
// itself as soon as it is known. Nothing is decided for that, and nothing else is fetched.
func TestADamagedPackIsReplaced(t *testing.T) {
	for name, repair := range map[string]func(s *aof.Store, st *aof.Stream) error{
		"hydrate": func(_ *aof.Store, st *aof.Stream) error { return st.Hydrate(kit.Ctx, aof.HydrateOptions{Verify: true}) },
		"by itself": func(s *aof.Store, st *aof.Stream) error {
			kit.Fill(t, st, 1, 10)
			_, err := s.Verify(kit.Ctx, aof.VerifyOptions{})
			synctest.Wait()
			return err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			o := kit.Roomy(bucket)
			o.HydrateAskedOnly = name == "hydrate"
			d, s, st, _ := kit.EvictedAll(t, o)
			kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
			packs := s.Packs()
			kit.Expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			kit.HarmPack(d, packs[0].Path)
			d.Remove(packs[1].Path)
			s = d.Open(o)
			st = kit.Stream(t, s, "s")
			kit.Expect(t, name, repair(s, st), nil)
			if n := s.Stats().Hydrated; n != 2 || kit.Local(s) != len(packs) {
				t.Errorf("%s: %d packs came, %d of %d are here", name, n, kit.Local(s), len(packs))
			}
			before := bucket.Requests()
			kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{LocalOnly: true}), 1, st.Bounds().Durable)
			kit.Expect(t, "hydrate what is whole", st.Hydrate(kit.Ctx, aof.HydrateOptions{Verify: true}), nil)
			if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 || bucket.Requests() != before {
				t.Errorf("%s: verify: %+v, %v, requests %v, then %v", name, rep, err, before, bucket.Requests())
			}
			d.Crash(1)
			if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 {
				t.Errorf("%s: verify in the next life: %+v, %v", name, rep, err)
			}
		})
	}
}

// Where the bucket has not got it whole either, that is said, and what there is here stays.
func TestADamagedPackStaysWhereTheBucketHasNoBetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Roomy(bucket)
		o.HydrateAskedOnly = false
		d, s, st, last := kit.EvictedAll(t, o)
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{}), nil)
		p := s.Packs()[0]
		d.ExpectDamage()
		kit.HarmPack(d, p.Path)
		bucket.Tamper(p.Key, kit.Garbled)
		harmed := string(d.Read(p.Path))
		kit.Expect(t, "hydrate", st.Hydrate(kit.Ctx, aof.HydrateOptions{Verify: true}), aof.ErrCorrupt)
		if string(d.Read(p.Path)) != harmed {
			t.Error("the file is another one")
		}
		before := bucket.Requests()
		kit.Fill(t, st, 1, 10)
		<-time.After(24 * time.Hour)
		synctest.Wait()
		if n := bucket.Requests()[objecttest.Get] - before[objecttest.Get]; n > 0 {
			t.Errorf("%d times it was asked for again", n)
		}
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{From: p.Runs[0].Last + 1}), p.Runs[0].Last+1, last+1)
	})
}

// What is damaged here and was not uploaded yet cannot come from the bucket: Hydrate says so, and brings the rest.
func TestWhatIsDamagedBeforeItsUploadCannotBeHydrated(t *testing.T) {
	for name, harm := range map[string]func(d *aoftest.Disk, p aof.PackInfo){
		"damaged": func(d *aoftest.Disk, p aof.PackInfo) { kit.HarmPack(d, p.Path) },
		"missing": func(d *aoftest.Disk, p aof.PackInfo) { d.Remove(p.Path) },
	} {
		synctest.Test(t, func(t *testing.T) {
			d, s, st := kit.Active(t, aoftest.Small())
			for s.Stats().Recycled < 3 {
				kit.Fill(t, st, 20, 700)
				synctest.Wait()
			}
			packs := s.Packs()
			kit.Expect(t, "close", s.Close(), nil)
			d.ExpectDamage()
			harm(d, packs[0])
			s = d.Open(kit.Roomy(objecttest.NewMemory()))
			st = kit.Stream(t, s, "s")
			kit.Expect(t, name, st.Hydrate(kit.Ctx, aof.HydrateOptions{Verify: true, From: packs[1].Runs[0].First}), nil)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
			_, err := s.Evict(kit.Ctx)
			kit.Expect(t, "evict", err, nil)
			for range 2 {
				err := st.Hydrate(kit.Ctx, aof.HydrateOptions{Verify: true})
				lost := map[string]string{"damaged": "no copy has these records", "missing": packs[0].Path}[name] // the damaged one was made again of what it has
				if kit.Expect(t, name, err, aof.ErrCorrupt); err != nil && !strings.Contains(err.Error(), lost) {
					t.Errorf("%s: %v", name, err)
				}
			}
			if n := kit.Local(s); n != len(s.Packs()) {
				t.Errorf("%s: %d of %d packs are here", name, n, len(s.Packs()))
			}
		})
	}
}
