package damage_test

import (
	"bytes"
	"context"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestABackupHasTheRecordsBehindADamagedLastDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, st, 3, 0)
		kit.Create(t, s, "the last decision")
		kit.Fill(t, st, 6, 0)
		path := s.Files()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		d.FlipBit(path, 8*int64(bytes.Index(d.Read(path), []byte("the last decision"))))
		for _, from := range []interface {
			Backup(context.Context, string, *aof.BackupOptions) (*aof.BackupReport, error)
		}{d.Inspect(nil), d.Open(kit.HotOnly())} {
			to, o := kit.BackupInto(t, nil)
			to.ExpectDamage()
			if rep, err := from.Backup(kit.Ctx, to.Path(), o); rep == nil || len(rep.Damage) == 0 {
				t.Errorf("%T: no damage is reported: %+v, %v", from, rep, err)
			}
			kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, to.Open(kit.HotOnly()), "s"), aof.ReaderOptions{}), 1, 9)
		}
	})
}

func TestABackupReportsADamagedFooter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, st, 3, 0)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
		f := s.Files()[0]
		d.ExpectDamage()
		d.FlipBit(f.Path, 8*(f.Bytes-10))
		to, o := kit.BackupInto(t, nil)
		to.ExpectDamage()
		if rep, err := s.Backup(kit.Ctx, to.Path(), o); rep == nil || len(rep.Damage) != 1 {
			t.Errorf("%+v, %v", rep, err)
		}
	})
}

func TestABackupHasThePacksThatLostSnapshotsKnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.FillUntil(t, st, func() bool { return s.Stats().Recycled > 5 })
		pack := s.Packs()[0]
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		for name := range d.Contents() {
			if strings.HasPrefix(name, "snapshot/0") {
				d.FlipBit(name, 8*60)
			}
		}
		to, o := kit.BackupInto(t, nil)
		to.ExpectDamage()
		if rep, err := d.Inspect(nil).Backup(kit.Ctx, to.Path(), o); rep == nil || len(rep.Damage) == 0 {
			t.Errorf("no damage is reported: %+v, %v", rep, err)
		}
		if !bytes.Equal(to.Read("unread-"+filepath.Base(pack.Path)), d.Read(pack.Path)) {
			t.Error("the copy of the pack differs")
		}
	})
}
