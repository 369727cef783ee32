package damage_test

import (
	"bytes"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// expectRepaired harms a pack that has no other copy. It fails unless all records get into the bucket.
func expectRepaired(t *testing.T, harm func(d *aoftest.Disk, pack aof.PackInfo)) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 9, 100)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
		file, pack := s.Files()[0].Path, s.Packs()[0]
		for slices.ContainsFunc(s.Files(), func(f aof.FileInfo) bool { return f.Path == file }) {
			kit.FillRounds(t, s, st, 1)
			synctest.Wait()
		}
		had := map[string]aof.Seq{st.Name(): st.Bounds().Durable}
		kit.Expect(t, "close", s.Close(), nil)
		harm(d, pack)
		s = d.Open(kit.Cold(objecttest.NewMemory()))
		_ = s.Upload(kit.Ctx) // it meets the damage
		synctest.Wait()
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		expectMissing(t, s)
		expectKnown(t, s)
		expectAll(t, s, had)
		if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true}); err != nil || len(rep.Damage) > 0 {
			t.Errorf("verify: %+v, %v, want no damage", rep, err)
		}
	})
}

func TestOneChangedByteInAPackCostsNoRecord(t *testing.T) {
	for quarter := range int64(5) {
		expectRepaired(t, func(d *aoftest.Disk, pack aof.PackInfo) {
			at := (pack.Bytes - 1) * quarter / 4
			d.Write(pack.Path, []byte{^d.Read(pack.Path)[at]}, at)
		})
	}
}

func TestADamagedSeekTableCostsNoRecord(t *testing.T) {
	for behind := int64(2); behind <= 41; behind += 3 { // its end, two entries, and its beginning
		expectRepaired(t, func(d *aoftest.Disk, pack aof.PackInfo) {
			d.FlipBit(pack.Path, 8*(pack.Bytes-behind))
			d.FlipBit(pack.Path, 8*(pack.Bytes-behind+1)) // the checksum would locate a single byte
		})
	}
}

func TestACutTellsOfDamageThatCostsNoRecord(t *testing.T) {
	for what, offset := range map[string]func(aof.FileInfo) int64{
		"run index": func(f aof.FileInfo) int64 { return f.DataBytes + 30 },
		"footer":    func(f aof.FileInfo) int64 { return f.Bytes - 20 },
	} {
		kit.Run(t, what, func(t *testing.T) {
			d, had := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) { d.FlipBit(f.Path, 8*offset(f)) })
			var told atomic.Bool
			o := aoftest.Small()
			o.OnEvent = func(e aof.Event) { told.CompareAndSwap(false, e.Kind == aof.EventDamage) }
			s := d.Open(o)
			kit.Expect(t, "catch up", s.CatchUp(kit.Ctx), nil)
			synctest.Wait()
			if !told.Load() {
				t.Error("no event tells of the damage")
			}
			expectAll(t, s, had)
		})
	}
}

func TestAReaderGetsWhatACutSavesOfAShortFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.HotOnly())
		for range 9 {
			kit.Fill(t, st, 1, 100)
		}
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		path := s.Files()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		short, _, _ := bytes.Cut(d.Read(path), []byte("record 7."))
		d.Remove(path)
		d.Write(path, short, 0)
		for _, o := range []*aof.Options{kit.HotOnly(), aoftest.Small()} {
			s = d.Open(o)
			synctest.Wait()
			seqs, lost := readBehind(t, kit.Stream(t, s, "s"))
			if len(seqs) != 6 || !slices.Equal(lost, []string{"7-9"}) {
				t.Errorf("HotOnly %t: read %v and lost %v, want 7-9 lost", o.HotOnly, seqs, lost)
			}
			kit.Expect(t, "close", s.Close(), nil)
		}
	})
}
