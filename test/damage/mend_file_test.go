package damage_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// A backup that has the same wrong bytes mends nothing, although they are those that the file was sealed with.
func TestABackupWithTheSameDamageMendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.HotOnly())
		kit.Fill(t, st, 9, 100)
		path := s.Files()[0].Path
		d.ExpectDamage()
		d.FlipBit(path, 8*int64(strings.Index(string(d.Read(path)), "record 7.")))
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
		backup := d.Copy()
		backup.ExpectDamage()
		rep, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
		if err != nil || len(rep.Mended) > 0 || !slices.Equal(rep.Damaged, []string{path}) {
			t.Errorf("%+v, %v", rep, err)
		}
		expectKnown(t, s, "s 7-7")
	})
}

// A backup mends a sealed file that has lost its end, without a restart.
func TestABackupMendsAFileThatIsTooShort(t *testing.T) {
	dir, backup := t.TempDir(), t.TempDir()
	s, err := aof.Open(kit.Ctx, dir, kit.HotOnly())
	kit.Expect(t, "open", err, nil)
	kit.Fill(t, kit.Create(t, s, "s"), 20, 100)
	kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	_, err = s.Backup(kit.Ctx, backup, nil)
	f := s.Files()[0]
	kit.Expect(t, "back up, close and cut", errors.Join(err, s.Close(), os.Truncate(filepath.Join(dir, f.Path), f.DataBytes-1000)), nil)
	s, err = aof.Open(kit.Ctx, dir, kit.HotOnly())
	kit.Expect(t, "open", err, nil)
	defer s.Close()
	v, err := aof.Inspect(kit.Ctx, backup, nil)
	kit.Expect(t, "inspect", err, nil)
	defer v.Close()
	_, err = s.Mend(kit.Ctx, v, aof.VerifyOptions{})
	kit.Expect(t, "mend", err, nil)
	expectAll(t, s, map[string]aof.Seq{"s": 20})
	if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) > 0 {
		t.Errorf("%+v, %v", rep, err)
	}
}

// A footer counts also if it is damaged while the store is closed, and a pack has the records of its file.
func TestADamagedFooterBesideAPackIsReported(t *testing.T) {
	for _, withBackup := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			d, s, st := kit.Active(t, aoftest.Small())
			kit.Fill(t, st, 9, 100)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			kit.PassTime(time.Minute)
			f := s.Files()[0]
			kit.Expect(t, "close", s.Close(), nil)
			var backup *aof.View
			if withBackup {
				backup = d.Copy().Inspect(nil)
			}
			d.ExpectDamage()
			d.FlipBit(f.Path, 8*(f.Bytes-10))
			s = d.Open(aoftest.Small())
			if known := s.Damaged(); len(known) != 1 || known[0].File != f.Path || !known[0].Spared {
				t.Errorf("known damage: %+v", known)
			}
			for _, want := range []int{1, 0} {
				if rep, err := s.Verify(kit.Ctx, aof.VerifyOptions{}); err != nil || len(rep.Damage) != want {
					t.Errorf("verify: %+v, %v, want %d damaged", rep, err, want)
				}
				if rep, err := s.Mend(kit.Ctx, backup, aof.VerifyOptions{}); err != nil || len(rep.Damaged) > 0 {
					t.Errorf("mend: %+v, %v", rep, err)
				}
			}
			expectAll(t, s, map[string]aof.Seq{"s": 9})
		})
	}
}

func TestMendWaitsForARecyclingThatIsDecided(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 9, 100)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		kit.PassTime(time.Minute)
		f := s.Files()[0]
		d.ExpectDamage()
		d.FlipBit(f.Path, 8*(f.Bytes-10))
		hold := d.HoldSyncs()
		defer hold.Release()
		for range 2 { // the second call begins behind the decision
			ctx, cancel := context.WithTimeout(kit.Ctx, time.Second)
			_, err := s.Mend(ctx, nil, aof.VerifyOptions{})
			cancel()
			kit.Expect(t, "mend before the file has gone", err, context.DeadlineExceeded)
		}
		hold.Release()
		if rep, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{}); err != nil || len(rep.Damaged) > 0 || has(s, f.Path) {
			t.Errorf("%+v, %v, files %v", rep, err, s.Files())
		}
	})
}
