package bucket_test

import (
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// expectWhole uploads a store. Then it and a restore of it have the records 1..last, without damage and without a tail.
func expectWhole(t *testing.T, s *aof.Store, o *aof.Options, last aof.Seq) {
	t.Helper()
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	kit.PassTime(time.Minute)
	kit.PassTime(5 * time.Minute)
	kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, last)
	expectNone(t, "damage", verify(t, s, aof.VerifyOptions{Cold: true}).Damage)
	expectNone(t, "the tail", tailOf(o.Cold.(*objecttest.Memory)))
	expectRestored(t, o, last)
}

// Record 3 is in the tail, and is then damaged in its hot file.
func TestTheTailMendsARecordThatIsDamagedBeforeItsCut(t *testing.T) {
	for _, then := range []string{"at once", "restarted", "cut without the bucket", "disk lost", "tail unreadable"} {
		kit.Run(t, then, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, _ := tailed(t, o, 3)
			flip(d, s, kit.Text(3))
			switch then {
			case "restarted":
				s, _ = kit.Reopen(t, d, s, o)
			case "cut without the bucket":
				s, _ = kit.Reopen(t, d, s, aoftest.Small())
				kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
				if kit.PassTime(time.Minute); len(s.Missing()) != 1 {
					t.Fatalf("missing: %v", s.Missing())
				}
				s, _ = kit.Reopen(t, d, s, o)
			case "disk lost": // the head tells of the pack without the record, and the mended pack is not uploaded
				third := func(key string, _ int) bool { return isPack(key) && strings.HasSuffix(key, "3") }
				bucket.SetScript(kit.Refusing(objecttest.Put, third))
				_ = s.Upload(kit.Ctx)
				kit.Create(t, s, "t")
				kit.PassTime(10 * time.Minute)
				d, _ = kit.Restored(t, bucket)
				bucket.SetScript(nil)
				s, _ = kit.Open(t, d, o)
			case "tail unreadable":
				bucket.SetScript(kit.Fails(objecttest.Get, "tail/", refused))
				_ = s.Upload(kit.Ctx)
				kit.PassTime(10 * time.Minute)
				bucket.SetScript(nil)
			}
			expectWhole(t, s, o, 4)
		})
	}
}

// After a repair, `aof repair --give-up` marks the missing records as lost, which would release their last copy.
func TestARepairOfARestoredStoreTakesRecordsFromTheTail(t *testing.T) {
	kit.Run(t, "", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := tailed(t, o, 3)
		flip(d, s, kit.Text(3))
		s, _ = kit.Reopen(t, d, s, o)
		bucket.SetScript(kit.Away)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		kit.PassTime(time.Minute)
		rebuilt := func(key string, _ int) bool { return strings.HasSuffix(key, "3.pack.zst") }
		bucket.SetScript(kit.Refusing(objecttest.Put, rebuilt)) // only the pack without the record is uploaded
		kit.PassTime(10 * time.Minute)
		d, _ = kit.Restored(t, bucket)
		bucket.SetScript(nil)
		if s, _ = kit.Open(t, d, o); len(s.Missing()) != 1 {
			t.Fatalf("missing after the restore: %v", s.Missing())
		}
		_, err := s.Mend(kit.Ctx, nil, aof.VerifyOptions{})
		kit.Expect(t, "repair", err, nil)
		expectNone(t, "missing", s.Missing())
		expectWhole(t, s, o, 4)
	})
}

// The hot file is due for removal, because it also holds a deleted stream.
func TestDeletedAgeGivesUpNoRecordThatTheTailHas(t *testing.T) {
	kit.Run(t, "", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.DeletedAge = time.Minute
		d, s, _ := tailed(t, o, 3)
		_, err := appendAcked(kit.Ctx, kit.Create(t, s, "deleted"))
		kit.Expect(t, "append", err, nil)
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "deleted"), nil)
		flip(d, s, kit.Text(3))
		bucket.SetScript(kit.Fails(objecttest.Get, "tail/", refused))
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		kit.PassTime(10 * time.Minute)
		bucket.SetScript(nil)
		expectWhole(t, s, o, 4)
	})
}

func TestARecordThatIsDamagedInTheTailTooHoldsNothingUp(t *testing.T) {
	kit.Run(t, "", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, st := tailed(t, o, 3)
		flip(d, s, kit.Text(3))
		bucket.Tamper(tailOf(bucket)[1], kit.Flipped)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
		kit.PassTime(5 * time.Minute)
		expectNone(t, "the tail", tailOf(bucket))
		expectOnlyHere(t, st.WaitInBucket(kit.Ctx, 3), 3, aof.ErrCorrupt)
	})
}

// The disk fails to read a hot file, or its pack, that the tail has. A later pack is uploaded, and the disk is lost.
func TestARestoreFillsAGapBetweenPacksFromTheTail(t *testing.T) {
	for _, unread := range []string{"hot file", "pack"} {
		kit.Run(t, unread, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := tailed(t, o, 2)
			for _, name := range []string{"only in the gap", "goes on"} {
				_, err := appendAcked(kit.Ctx, kit.Create(t, s, name))
				kit.Expect(t, "append", err, nil)
			}
			d.ExpectDamage()
			path, copied := "", ""
			for _, f := range s.Files() {
				if strings.Contains(string(d.Read(f.Path)), kit.Text(3)) {
					path = f.Path
				}
			}
			if unread == "pack" {
				bucket.SetScript(kit.Fails(objecttest.Put, "packs/", refused))
				_ = s.Upload(kit.Ctx)
				copied = s.Packs()[1].Path
			}
			seq := aof.Seq(3)
			d.Fail(func(op, name string) bool {
				return op == "read" && (strings.HasSuffix(name, path) || copied != "" && strings.HasSuffix(name, copied))
			})
			bucket.SetScript(nil)
			_ = s.Seal(kit.Ctx)
			for range 2 {
				kit.Fill(t, st, 1, 100)
				seq++
				_ = s.Upload(within(t, time.Minute))
				kit.PassTime(5 * time.Minute)
			}
			got := kit.DryRestored(t, bucket)
			if got.Packs < 2 || copied != "" && got.FromTail != 4 || len(got.Lacks) > 0 {
				t.Fatalf("a dry run: %+v", got)
			}
			d.Fail(nil)
			_ = s.Close()
			for range 2 { // the first restored store uploads nothing
				d, _ = kit.Restored(t, bucket)
			}
			s, _ = kit.Open(t, d, o)
			expectNone(t, "damage", verify(t, s, aof.VerifyOptions{Cold: true}).Damage)
			kit.Fill(t, kit.Stream(t, s, "goes on"), 1, 100)
			kit.ExpectRecords(t, kit.Stream(t, s, "goes on"), 1, 2)
			kit.ExpectRecords(t, kit.Stream(t, s, "only in the gap"), 1, 1)
			expectWhole(t, s, o, seq)
		})
	}
}
