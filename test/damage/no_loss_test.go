package damage_test

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// lonePack returns a closed store, a pack in it that has no other copy, and the last seq of each stream.
func lonePack(t *testing.T) (*aoftest.Disk, aof.PackInfo, map[string]aof.Seq) {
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
	return d, pack, had
}

// expectRepaired harms a pack that has no other copy. It fails unless all records get into the bucket.
func expectRepaired(t *testing.T, harm func(d *aoftest.Disk, pack aof.PackInfo)) {
	synctest.Test(t, func(t *testing.T) {
		d, pack, had := lonePack(t)
		harm(d, pack)
		s := d.Open(kit.Cold(objecttest.NewMemory()))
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

func TestARepairThatFailsKeepsThePack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, pack, had := lonePack(t)
		d.FlipBit(pack.Path, 8*(pack.Bytes/2))
		s := d.Open(aoftest.Small())
		d.Fail(func(kind, name string) bool { return kind == "write" && strings.HasPrefix(name, pack.Path) })
		if rep, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{}); err == nil && len(rep.Damaged) == 0 {
			t.Errorf("nothing tells of the failed repair: %+v", rep)
		}
		d.Fail(nil)
		_, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		kit.Expect(t, "the second mend", err, nil)
		expectAll(t, s, had)
	})
}

func TestAPackThatIsMadeAgainKeepsEachReadableRecord(t *testing.T) {
	for _, size := range []int{300, 800, 5000} {
		synctest.Test(t, func(t *testing.T) {
			_, s, st := kit.Active(t, &aof.Options{HotFileSize: 2 << 20})
			batch := make([][]byte, 900<<10/size)
			for i := range batch {
				batch[i] = append([]byte(kit.Text(aof.Seq(i+1))), kit.Noise(uint64(i), size)...)
			}
			kit.Append(t, st, batch...)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			<-time.After(time.Minute)      // cutting waits for the end of a burst
			d, o := kit.BackupInto(t, nil) // a backup has the pack without its hot file
			_, err := s.Backup(kit.Ctx, d.Path(), o)
			kit.Expect(t, "backup", err, nil)
			d.ExpectDamage()
			kit.HarmPack(d, s.Packs()[0].Path)
			s, st = kit.Open(t, d, &aof.Options{HotFileSize: 2 << 20})
			var readable []aof.Seq
			r := kit.Reader(t, st, aof.ReaderOptions{ToNewest: true})
			for range batch {
				if rec, err := r.Next(kit.Ctx); err == nil {
					readable = append(readable, rec.Seq)
				}
			}
			_, err = s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
			kit.Expect(t, "mend", err, nil)
			lost := s.Missing()
			if len(lost) != 1 || slices.Contains(readable, lost[0].First) || slices.Contains(readable, lost[0].Last) {
				t.Errorf("%d of %d records were readable, and missing is %+v", len(readable), len(batch), lost)
			}
		})
	}
}
