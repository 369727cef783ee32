package damage_test

import (
	"errors"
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

// expectAll fails unless each stream has all records that it had.
func expectAll(t *testing.T, s *aof.Store, had map[string]aof.Seq) {
	t.Helper()
	for name, last := range had {
		if seqs, lost := readBehind(t, kit.Stream(t, s, name)); len(lost) > 0 || len(seqs) < int(last) {
			t.Errorf("%s: %d of %d records, and lost %v", name, len(seqs), last, lost)
		}
	}
}

// A sealed file that is gone before it was cut costs its records and nothing else. They are listed, and a backup mends them without a restart.
func TestASealedFileIsGone(t *testing.T) {
	for _, mends := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var backup *aoftest.Disk
			d, had := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) {
				backup = d.Copy()
				d.Remove(f.Path)
			})
			o := kit.Cold(objecttest.NewMemory())
			s := d.Open(o)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
			restored := aoftest.NewDisk(t)
			restored.ExpectDamage()
			if r := restored.Restore(o.Cold, &aof.RestoreOptions{DryRun: true}); len(s.Missing()) != len(had) || len(r.Lacks) != len(had) {
				t.Errorf("missing is %+v, and a restore lacks %+v", s.Missing(), r.Lacks)
			}
			if mends {
				_, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
				kit.Expect(t, "mend", err, nil)
				expectAll(t, s, had)
			} else {
				kit.Expect(t, "give up", s.GiveUp(kit.Ctx, s.Missing()), nil)
			}
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			synctest.Wait()
			expectKnown(t, s)
		})
	}
}

// A pack that is made again keeps what it had, also if its hot file has lost that since.
func TestMendingLosesNoRecord(t *testing.T) {
	for what, harm := range map[string]func(d *aoftest.Disk, f aof.FileInfo){
		"another record": func(d *aoftest.Disk, f aof.FileInfo) {
			d.FlipBit(f.Path, 8*int64(strings.Index(string(d.Read(f.Path)), "record 9.")))
		},
		"the whole file": func(d *aoftest.Disk, f aof.FileInfo) { d.Remove(f.Path) },
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d, s, o, path, _ := withoutOne(t)
				f := s.Files()[0]
				kit.Expect(t, "close", s.Close(), nil)
				harm(d, f)
				backup := d.Copy() // it has these records in its pack alone
				backup.ExpectDamage()
				for _, p := range backup.Inspect(nil).Packs() {
					backup.Remove(p.Path)
				}
				s = d.Open(o)
				_, err := s.Mend(kit.Ctx, backup.Inspect(nil), aof.VerifyOptions{})
				kit.Expect(t, "mend", err, nil)
				expectMissing(t, s, "a 7-7 in "+path)
			})
		})
	}
}

// Age alone gives up no record: the damaged file stays until something that was deleted has to leave it.
func TestWhatIsMissingIsNotGivenUpForItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, _, path, _ := withoutOne(t)
		other := kit.Create(t, s, "elsewhere")
		kit.Fill(t, other, 1, 0)
		kit.Expect(t, "delete", other.Delete(kit.Ctx), nil)
		<-time.After(2 * aof.DefaultDeletedAge)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 in "+path)
		expectKnown(t, s, "a 7-7")
		kit.Expect(t, "trim", kit.Stream(t, s, "b").TrimBefore(kit.Ctx, 2), nil)
		<-time.After(2 * aof.DefaultDeletedAge)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 given up")
	})
}

// A store that keeps a damaged file can be used without the bucket that has the pack of this file.
func TestADamagedFileWithoutTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, _, path, _ := withoutOne(t)
		_, err := s.Evict(kit.Ctx)
		kit.Expect(t, "evict and close", errors.Join(err, s.Close()), nil)
		s = d.Open(aoftest.Small())
		kit.Fill(t, kit.Stream(t, s, "b"), 1, 0)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 in "+path)
	})
}

// A warning tells of records that are given up because their file has to go.
func TestAnEventTellsWhatIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, _, path, _ := withoutOne(t)
		var told atomic.Pointer[aof.CorruptError]
		defer s.OnEvent(func(e aof.Event) {
			if c, is := errors.AsType[*aof.CorruptError](e.Err); is && e.Kind == aof.EventDamage &&
				strings.Contains(e.Detail, "marked as lost") {
				told.Store(c)
			}
		})()
		kit.Expect(t, "trim", kit.Stream(t, s, "b").TrimBefore(kit.Ctx, 2), nil)
		<-time.After(2 * aof.DefaultDeletedAge)
		synctest.Wait()
		if c := told.Load(); c == nil || c.File != path || c.Stream != "a" || c.First != 7 || c.Last != 7 {
			t.Errorf("told of %+v", c)
		}
	})
}

// A backup mends what was given up. If such a record is lost once more, it is looked for again.
func TestWhatWasGivenUpIsMended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var backup *aoftest.Disk
		d, had := harmedStore(t, func(d *aoftest.Disk, f aof.FileInfo) {
			backup = d.Copy()
			d.FlipBit(f.Path, 8*int64(strings.Index(string(d.Read(f.Path)), "record 7.")))
		})
		s := d.Open(aoftest.Small())
		for _, from := range []*aof.View{nil, backup.Inspect(nil)} {
			_, err := s.Mend(kit.Ctx, from, aof.VerifyOptions{})
			kit.Expect(t, "mend and give up", errors.Join(err, s.GiveUp(kit.Ctx, s.Missing())), nil)
		}
		expectMissing(t, s)
		expectAll(t, s, had)
		press(t, s)
		pack := s.Packs()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		d.Remove(pack)
		s = d.Open(aoftest.Small())
		_, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		if missing := s.Missing(); err != nil || len(missing) == 0 || slices.ContainsFunc(missing, func(m aof.MissingRecords) bool { return m.GivenUp }) {
			t.Errorf("%+v, %v", missing, err)
		}
	})
}

// A hot file that is gone is no other copy of its damaged pack.
func TestAFileThatIsGoneSparesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 9, 100)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		synctest.Wait()
		file, pack := s.Files()[0].Path, s.Packs()[0].Path
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		d.Remove(file)
		d.Remove(pack)
		known := d.Open(aoftest.Small()).Damaged()
		if !slices.ContainsFunc(known, func(k aof.KnownDamage) bool { return k.File == pack && !k.Spared }) {
			t.Errorf("%+v", known)
		}
	})
}
