package damage_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A backup with all records has what is intact in a damaged object.
func TestABackupOfADamagedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, _ := kit.Frozen(t, kit.Cold(bucket))
		d.ExpectDamage()
		p := s.Packs()[0]
		if !bucket.Tamper(p.Key, kit.Garbled) {
			t.Fatalf("%+v is not in the bucket", p)
		}
		want, _ := readBehind(t, st)
		to, opts := kit.BackupInto(t, nil)
		to.ExpectDamage()
		opts.All = true
		r, err := s.Backup(kit.Ctx, to.Path(), opts)
		if err != nil || r.RemotePacks != 0 || len(r.Damage) == 0 {
			t.Fatalf("%+v, %v", r, err)
		}
		if got, _ := readBehind(t, kit.Stream(t, to.Open(kit.HotOnly()), "s")); !slices.Equal(got, want) {
			t.Errorf("the backup has %v, the store %v", got, want)
		}
	})
}

// A file that was damaged at the start, and has been recycled since, is no damage for a backup.
func TestABackupIsNotToldOfARecycledFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, _ := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) { d.FlipBit(f.Path, 8*(f.Bytes-20)) })
		s := d.Open(kit.HotOnly())
		for _, name := range s.StreamNames("") {
			kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, name), nil)
		}
		synctest.Wait()
		to, opts := kit.BackupInto(t, nil)
		if r, err := s.Backup(kit.Ctx, to.Path(), opts); err != nil || len(r.Damage) > 0 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
