package damage_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// An object that another program has found to be damaged is no copy. It is put again while its pack is here, and the pack stays until then.
func TestADamagedObjectIsPutAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Active(t, kit.Cold(bucket))
		kit.FillRounds(t, s, st, 3)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		d.ExpectDamage()
		for _, p := range s.Packs() {
			if !p.Local || !bucket.Tamper(p.Key, kit.Flipped) {
				t.Fatalf("%+v is not in both places", p)
			}
			s.NoteDamage([]aof.KnownDamage{{Damage: aof.Damage{File: p.Key, Problem: "it was read elsewhere"}}})
		}
		_, err := s.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, nil)
		synctest.Wait()
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		_, err = s.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, nil)
		if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true}); err != nil || len(rep.Damage) > 0 {
			t.Errorf("%+v, %v", rep, err)
		}
		kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{}), 1, st.Bounds().Durable)
	})
}

// Where a pack and its journal file are both damaged, whatever one of them still has gets into the bucket. A backup mends the rest, and uploads go on.
func TestAPackAndItsFileAreDamaged(t *testing.T) {
	for _, mends := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, s, st := kit.Active(t, aoftest.Small())
			kit.FillRounds(t, s, st, 3)
			synctest.Wait()
			last, p := st.Bounds().Durable, s.Packs()[0]
			path := ""
			for _, f := range s.Files() {
				if f.ID == p.File {
					path = f.Path
				}
			}
			kit.Expect(t, "close", s.Close(), nil)
			backup := d.Copy()
			d.ExpectDamage()
			kit.HarmPack(d, p.Path)
			d.FlipBit(path, 8*int64(strings.Index(string(d.Read(path)), "record 2.")))
			o := aoftest.Small()
			o.Cold = objecttest.NewMemory()
			s = d.Open(o)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
			if missing := s.Missing(); len(missing) != 1 || missing[0].First != 2 || missing[0].Last != 2 {
				t.Errorf("missing is %+v", missing)
			}
			if mends {
				_, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
				kit.Expect(t, "mend", err, nil)
				kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			}
			restored := aoftest.NewDisk(t)
			restored.ExpectDamage()
			r := restored.Restore(o.Cold, nil)
			seqs, _ := readBehind(t, kit.Stream(t, restored.Open(o), "s"))
			if lacks := map[bool]int{false: 1}[mends]; len(r.Lacks) != lacks || len(seqs) != int(last)-lacks {
				t.Errorf("mended %t: %d of %d records, and it lacks %+v", mends, len(seqs), last, r.Lacks)
			}
		})
	}
}

// Somebody cuts a sealed file while the store is open. All that it still has can be read, and Verify says what it lacks.
func TestAJournalFileIsCut(t *testing.T) {
	dir, o := t.TempDir(), kit.HotOnly()
	s, err := aof.Open(kit.Ctx, dir, o)
	kit.Expect(t, "open", err, nil)
	defer s.Close()
	st := kit.Create(t, s, "s")
	kit.FillRounds(t, s, st, 2)
	kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	f := s.Files()[0]
	kit.Expect(t, "cut", os.Truncate(filepath.Join(dir, f.Path), f.DataBytes/2), nil)
	rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{})
	if err != nil || len(rep.Damage) == 0 {
		t.Fatalf("%+v, %v", rep, err)
	}
	lost := 0
	for _, d := range rep.Damage {
		if d.First != 0 {
			lost += int(d.Last + 1 - d.First)
		}
	}
	if seqs, _ := readBehind(t, st); lost == 0 || len(seqs) != int(st.Bounds().Durable)-lost {
		t.Errorf("%d of %d records can be read, and %d are damaged", len(seqs), st.Bounds().Durable, lost)
	}
}
