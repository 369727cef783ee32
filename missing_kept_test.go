package aof_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

// expectAll fails unless each stream has all records that it had.
func expectAll(t *testing.T, s *aof.Store, had map[string]aof.Seq) {
	t.Helper()
	for name, last := range had {
		if seqs, lost := readBehind(t, stream(t, s, name)); len(lost) > 0 || len(seqs) < int(last) {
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
			o := cold(objecttest.NewMemory())
			s := d.Open(o)
			expect(t, "upload", s.Upload(ctx), aof.ErrCorrupt)
			restored := aoftest.NewDisk(t)
			restored.ExpectDamage()
			if r := restored.Restore(o.Cold, &aof.RestoreOptions{DryRun: true}); len(s.Missing()) != len(had) || len(r.Lacks) != len(had) {
				t.Errorf("missing is %+v, and a restore lacks %+v", s.Missing(), r.Lacks)
			}
			if mends {
				_, err := s.Mend(ctx, backup.Inspect(nil), aof.VerifyOptions{})
				expect(t, "mend", err, nil)
				expectAll(t, s, had)
			} else {
				expect(t, "give up", s.GiveUp(ctx, s.Missing()), nil)
			}
			expect(t, "upload", s.Upload(ctx), nil)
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
				expect(t, "close", s.Close(), nil)
				harm(d, f)
				backup := d.Copy() // it has these records in its pack alone
				backup.ExpectDamage()
				for _, p := range backup.Inspect(nil).Packs() {
					backup.Remove(p.Path)
				}
				s = d.Open(o)
				_, err := s.Mend(ctx, backup.Inspect(nil), aof.VerifyOptions{})
				expect(t, "mend", err, nil)
				expectMissing(t, s, "a 7-7 in "+path)
			})
		})
	}
}

// Age alone gives up no record: the damaged file stays until something that was deleted has to leave it.
func TestWhatIsMissingIsNotGivenUpForItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s, _, path, _ := withoutOne(t)
		other := create(t, s, "elsewhere")
		fill(t, other, 1, 0)
		expect(t, "delete", other.Delete(ctx), nil)
		<-time.After(2 * aof.DefaultDeletedAge)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 in "+path)
		expectKnown(t, s, "a 7-7")
		expect(t, "trim", stream(t, s, "b").TrimBefore(ctx, 2), nil)
		<-time.After(2 * aof.DefaultDeletedAge)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 given up")
	})
}

// A store that keeps a damaged file can be used without the bucket that has the pack of this file.
func TestADamagedFileWithoutTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, _, path, _ := withoutOne(t)
		_, err := s.Evict(ctx)
		expect(t, "evict and close", errors.Join(err, s.Close()), nil)
		s = d.Open(aoftest.Small())
		fill(t, stream(t, s, "b"), 1, 0)
		synctest.Wait()
		expectMissing(t, s, "a 7-7 in "+path)
	})
}
