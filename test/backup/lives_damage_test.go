package backup_test

import (
	"bytes"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// harm flips the first bit of a record in the open file. A second call flips it back.
func harm(d *aoftest.Disk, s *aof.Store, seq aof.Seq) {
	d.ExpectDamage()
	for _, f := range s.Files() {
		if f.State == aof.FileOpen {
			d.FlipBit(f.Path, 8*int64(bytes.Index(d.Read(f.Path), []byte(kit.Text(seq))[1:])-1))
		}
	}
}

func TestACursorBehindDamageNoticesAnotherHistory(t *testing.T) {
	for way, back := range waysBack {
		kit.Run(t, way, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			kit.Fill(t, st, 1, 0)
			older := back(t, d, s, bucket)
			kit.Fill(t, st, 2, 0)
			harm(d, s, 3)
			r := kit.Reader(t, st, aof.ReaderOptions{From: 2})
			for _, want := range []error{nil, aof.ErrCorrupt} {
				_, err := r.Next(kit.Ctx)
				kit.Expect(t, "next", err, want)
			}
			at := r.Cursor().String()
			harm(d, s, 3) // a mended record is no other history
			kit.Fill(t, st, 1, 0)
			if seq, err := kit.Resumed(t, st, at, kit.TryNext); seq != 4 || err != nil {
				t.Errorf("in the same history: record %d, %v, want record 4", seq, err)
			}
			kit.Expect(t, "close", s.Close(), nil)

			st = kit.Stream(t, older().Open(o), "s")
			kit.Fill(t, st, 5, 0)
			_, err := kit.Resumed(t, st, at, kit.TryNext)
			kit.Expect(t, "in another history", err, aof.ErrDiverged)
		})
	}
}

func TestDamageToARecordThatWasReadStopsNoConsumer(t *testing.T) {
	for name, next := range kit.Nexts() {
		kit.Run(t, name, func(t *testing.T) {
			d, s, st := kit.Active(t, aoftest.Small())
			kit.Fill(t, st, 3, 0)
			at := kit.CursorAt(t, st, 1)
			harm(d, s, 1)
			if seq, err := kit.Resumed(t, st, at, next); seq != 2 || err != nil || len(s.Damaged()) != 1 {
				t.Errorf("record %d, %v, known damage %v: want record 2 and one damage", seq, err, s.Damaged())
			}
			harm(d, s, 2)
			_, err := kit.Resumed(t, st, at, next)
			kit.Expect(t, "a record that was not read", err, aof.ErrCorrupt)
		})
	}
}
