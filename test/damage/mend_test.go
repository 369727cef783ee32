package damage_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A backup mends what is damaged: a record, an index, or a pack, before and after the file was cut, and in a store without packs.
func TestABackupMendsWhatIsDamaged(t *testing.T) {
	record := func(d *aoftest.Disk, f aof.FileInfo) {
		d.FlipBit(f.Path, 8*int64(strings.Index(string(d.Read(f.Path)), "record 7.")))
	}
	for what, row := range map[string]struct {
		harm    func(d *aoftest.Disk, f aof.FileInfo)
		hotOnly bool
		itself  bool // the store has mended it by then
	}{
		"a record":                          {harm: record},
		"a record in a store without packs": {harm: record, hotOnly: true},
		"the run index":                     {harm: func(d *aoftest.Disk, f aof.FileInfo) { d.FlipBit(f.Path, 8*(f.DataBytes+40)) }, itself: true},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var backup *aoftest.Disk
				var path string
				d, had := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) {
					backup, path = d.Copy(), f.Path
					row.harm(d, f)
				})
				o := aoftest.Small()
				if o.Cold = objecttest.NewMemory(); row.hotOnly {
					o = kit.HotOnly()
				}
				s := d.Open(o)
				kit.Fill(t, kit.Stream(t, s, "b"), 1, 0)
				synctest.Wait()
				v := backup.Inspect(nil)
				rep, err := s.Mend(kit.Ctx, v, aof.VerifyOptions{})
				var mended []string
				if !row.itself {
					mended = []string{path}
				}
				if err != nil || !slices.Equal(rep.Mended, mended) || len(rep.Damaged) > 0 {
					t.Errorf("%+v, %v", rep, err)
				}
				expectMissing(t, s)
				expectKnown(t, s)
				if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true}); err != nil || len(rep.Damage) > 0 {
					t.Errorf("%+v, %v", rep, err)
				}
				for name, last := range had {
					if seqs, lost := readBehind(t, kit.Stream(t, s, name)); len(lost) > 0 || len(seqs) < int(last) {
						t.Errorf("%s: %d records, and lost %v", name, len(seqs), lost)
					}
				}
				rep, err = s.Mend(kit.Ctx, v, aof.VerifyOptions{})
				if err != nil || len(rep.Mended)+len(rep.Damaged) > 0 {
					t.Errorf("where nothing is damaged: %+v, %v", rep, err)
				}
			})
		})
	}
}

// A pack that was damaged is mended too. What the backup has damaged as well, or is of another store, is not taken.
func TestWhatABackupDoesNotMend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		for s.Stats().Recycled < 3 {
			kit.Fill(t, st, 20, 700)
			synctest.Wait()
		}
		kit.Expect(t, "close", s.Close(), nil)
		backup, bad := d.Copy(), d.Copy()
		bad.ExpectDamage()
		d.ExpectDamage()
		s = d.Open(aoftest.Small())
		pack := s.Packs()[0].Path
		for _, disk := range []*aoftest.Disk{d, bad} {
			kit.HarmPack(disk, pack)
		}
		rep, err := s.Mend(kit.Ctx, bad.Inspect(nil), aof.VerifyOptions{})
		lost := s.Missing()
		if err != nil || len(rep.Mended) > 0 || rep.Found > 0 || len(lost) != 1 {
			t.Errorf("from a copy with the same damage: %+v, %v, missing is %+v", rep, err, lost)
		}
		stranger := aoftest.NewDisk(t)
		kit.Expect(t, "close", kit.Create(t, stranger.Open(aoftest.Small()), "s").Delete(kit.Ctx), nil)
		_, err = s.Mend(kit.Ctx, stranger.Inspect(nil), aof.VerifyOptions{})
		kit.Expect(t, "from another store", err, aof.ErrInvalid)
		rep, err = s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || rep.Found != uint64(lost[0].Last+1-lost[0].First) {
			t.Errorf("from a backup: %+v, %v", rep, err)
		}
		if known := s.Damaged(); len(known) > 0 {
			t.Errorf("damage is listed after it was mended: %+v", known)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, s, "s"), aof.ReaderOptions{}), 1, kit.Stream(t, s, "s").Bounds().Durable)
	})
}

// A backup that is older than a file has no copy of it, and the records that are missing all the same.
func TestAnOlderBackupHasTheRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, kit.Create(t, s, "alone"), 1, 0)
		kit.Fill(t, st, 10, 100)
		kit.Expect(t, "close", s.Close(), nil)
		backup := d.Copy()
		s = d.Open(kit.HotOnly())
		kit.Fill(t, kit.Stream(t, s, "s"), 10, 100)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		path := s.Files()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		for _, what := range []string{"record 7.", "record 15."} {
			d.FlipBit(path, 8*int64(strings.Index(string(d.Read(path)), what)))
		}
		s = d.Open(aoftest.Small())
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 0)
		synctest.Wait()
		expectMissing(t, s, "s 7-7 in "+path, "s 15-15 in "+path)
		rep, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || rep.Found != 1 || len(rep.Mended) > 0 || !slices.Equal(rep.Damaged, []string{path}) {
			t.Errorf("%+v, %v", rep, err)
		}
		expectMissing(t, s, "s 15-15 in "+path)
		if seqs, lost := readBehind(t, kit.Stream(t, s, "s")); len(seqs) != 20 || fmt.Sprint(lost) != "[15-15]" {
			t.Errorf("%d records, lost %v", len(seqs), lost)
		}
	})
}

// A restored store has no journal files from before, and gets its missing records from a backup too.
func TestABackupMendsARestoredStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var backup *aoftest.Disk
		d, had := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) {
			backup = d.Copy()
			for _, what := range []string{"record 7.", "record 1"} {
				d.FlipBit(f.Path, 8*int64(strings.Index(string(d.Read(f.Path)), what)))
			}
		})
		o := aoftest.Small()
		o.Cold = objecttest.NewMemory()
		s := d.Open(o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
		lost := len(s.Missing())
		restored := aoftest.NewDisk(t)
		restored.ExpectDamage()
		restored.Restore(o.Cold, nil)
		s = restored.Open(o)
		rep, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || int(rep.Found) != lost || lost != 2 {
			t.Errorf("%d were lost, %+v, %v", lost, rep, err)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, s, "a"), aof.ReaderOptions{}), 1, had["a"])
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		again := aoftest.NewDisk(t)
		if r := again.Restore(o.Cold, nil); len(r.Lacks) > 0 {
			t.Errorf("another restore lacks %+v", r.Lacks)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, again.Open(o), "a"), aof.ReaderOptions{}), 1, had["a"])
	})
}

// Damage in the file that is being written to is mended as well, also to the newest record.
func TestABackupMendsTheOpenFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 7, 100)
		path := s.Files()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		backup := d.Copy()
		s = d.Open(aoftest.Small())
		kit.Fill(t, kit.Stream(t, s, "s"), 3, 100)
		d.ExpectDamage()
		for _, what := range []string{"record 4.", "record 7."} {
			d.FlipBit(path, 8*int64(strings.Index(string(d.Read(path)), what)))
		}
		rep, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || rep.Found != 2 || len(rep.Damaged) > 0 {
			t.Errorf("%+v, %v", rep, err)
		}
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, s, "s"), aof.ReaderOptions{}), 1, 10)
		synctest.Wait()
		if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 || has(s, path) {
			t.Errorf("%+v, %v", rep, err)
		}
	})
}

// A damaged pack that nothing else has is made again without what cannot be read: the rest gets into the bucket.
func TestADamagedPackKeepsNoOthersFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		for s.Stats().Recycled < 3 {
			body := append([]byte(kit.Text(st.Bounds().Next)), kit.Noise(uint64(st.Bounds().Next), 700)...)
			_, err := st.Append(kit.Ctx, body)
			kit.Expect(t, "append", err, nil)
			synctest.Wait()
		}
		last := st.Bounds().Durable
		kit.Expect(t, "close", s.Close(), nil)
		backup := d.Copy()
		d.ExpectDamage()
		o := aoftest.Small()
		o.Cold = objecttest.NewMemory()
		s = d.Open(o)
		pack := s.Packs()[0].Path
		kit.HarmPack(d, pack)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
		missing := s.Missing()
		restored := aoftest.NewDisk(t)
		restored.ExpectDamage()
		r := restored.Restore(o.Cold, nil)
		seqs, lost := readBehind(t, kit.Stream(t, restored.Open(o), "s"))
		if len(lost) == 0 || len(r.Lacks) != len(missing) || len(seqs) < int(last)/2 {
			t.Errorf("%d of %d records, lost %v, missing here %+v, in the bucket %+v", len(seqs), last, lost, missing, r.Lacks)
		}
		rep, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || rep.Found == 0 {
			t.Errorf("%+v, %v", rep, err)
		}
		expectMissing(t, s)
		if seqs, lost := readBehind(t, kit.Stream(t, s, "s")); len(lost) > 0 || len(seqs) != int(last) {
			t.Errorf("%d of %d records, lost %v", len(seqs), last, lost)
		}
	})
}

// An object that is gone from the bucket is mended from a backup if its pack lies nowhere else. What the backup does not have is missing then, and
// can be given up.
func TestABackupMendsTheBucket(t *testing.T) {
	for what, harm := range kit.Harms {
		for _, withBackup := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, backup %t", what, withBackup), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					d, s, st := kit.Active(t, aoftest.Small())
					kit.FillRounds(t, s, st, 4)
					kit.Expect(t, "close", s.Close(), nil)
					backup, bucket := d.Copy(), objecttest.NewMemory()
					s = d.Open(kit.Cold(bucket))
					kit.FillRounds(t, s, kit.Stream(t, s, "s"), 2)
					kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
					_, err := s.Evict(kit.Ctx)
					kit.Expect(t, "evict", err, nil)
					lost := uint64(0)
					isHot := func(f aof.FileInfo) bool { return f.ID == s.Packs()[2].File }
					for slices.ContainsFunc(s.Files(), isHot) {
						kit.FillRounds(t, s, kit.Stream(t, s, "s"), 1)
					}
					for _, p := range s.Packs()[1:3] {
						if p.Local || !bucket.Tamper(p.Key, harm) {
							t.Fatalf("%+v is not in the bucket alone", p)
						}
						lost += uint64(p.Runs[0].Last + 1 - p.Runs[0].First)
					}
					d.ExpectDamage()
					var v *aof.View
					if withBackup {
						v = backup.Inspect(nil)
					}
					rep, err := s.Mend(kit.Ctx, v, aof.VerifyOptions{})
					kit.Expect(t, "mend", err, nil)
					if missing := s.Missing(); withBackup == (len(missing) > 0) || withBackup == (rep.Found != lost) {
						t.Errorf("%d records were lost, %+v, still missing %+v", lost, rep, missing)
					}
					kit.Expect(t, "give up", s.GiveUp(kit.Ctx, s.Missing()), nil)
					kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
					if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true}); err != nil || len(rep.Damage) > 0 {
						t.Errorf("%+v, %v", rep, err)
					}
					expectKnown(t, s)
				})
			})
		}
	}
}

// A bucket that is empty may be another one, or not be mounted. It makes nothing missing.
func TestMendDoesNotBelieveAnEmptyBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		for _, key := range bucket.Keys() {
			bucket.Tamper(key, func([]byte) []byte { return nil })
		}
		d.ExpectDamage()
		_, err := s.Verify(kit.Ctx, aof.VerifyOptions{Cold: true})
		kit.Expect(t, "verify", err, aof.ErrUnavailable)
		_, err = s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		kit.Expect(t, "mend", err, nil)
		expectMissing(t, s)
	})
}
