package backup_test

import (
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit"
)

func TestACursorFromNowOnNoticesAnotherHistory(t *testing.T) {
	for way, back := range waysBack {
		kit.Run(t, way, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			kit.Fill(t, st, 1, 0)
			older := back(t, d, s, bucket)
			kit.Fill(t, st, 2, 0)
			synctest.Wait()
			sought := kit.Reader(t, st, aof.ReaderOptions{})
			kit.Expect(t, "seek", sought.Seek(4), nil)
			viewed, err := d.Inspect(nil).Reader("s", aof.ReaderOptions{From: 4})
			kit.Expect(t, "reader of a view", err, nil)
			defer viewed.Close()
			cursors := map[string]string{
				"From": kit.Reader(t, st, aof.ReaderOptions{From: 4}).Cursor().String(),
				"Seek": sought.Cursor().String(),
				"View": viewed.Cursor().String(),
			}
			kit.Fill(t, st, 1, 0)
			for how, at := range cursors {
				if seq, err := kit.Resumed(t, st, at, kit.TryNext); seq != 4 || err != nil {
					t.Errorf("%s, in the same history: record %d, %v, want record 4", how, seq, err)
				}
			}
			kit.Expect(t, "close", s.Close(), nil)

			st = kit.Stream(t, older().Open(o), "s")
			kit.Fill(t, st, 5, 0)
			for how, at := range cursors {
				_, err := kit.Resumed(t, st, at, kit.TryNext)
				kit.Expect(t, how+", in another history", err, aof.ErrDiverged)
			}
		})
	}
}

func TestACursorAtTheEndOfTheBucketNoticesAnotherHistory(t *testing.T) {
	for name, evicted := range map[string]bool{"the record is only there": true, "the disk has more": false} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			kit.Fill(t, st, 1, 0)
			older := waysBack["backup"](t, d, s, bucket)
			kit.Fill(t, st, 2, 0)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			if evicted {
				kit.Evict(t, s)
			} else {
				kit.Fill(t, st, 1, 0)
			}
			at := kit.Reader(t, st, aof.ReaderOptions{From: 4, InBucket: !evicted}).Cursor()
			kit.Expect(t, "close", s.Close(), nil)

			restored, _ := kit.Restored(t, bucket)
			kit.Reader(t, kit.Stream(t, restored.Open(o), "s"), aof.ReaderOptions{FromCursor: at})
			st = kit.Stream(t, older().Open(kit.HotOnly()), "s")
			kit.Fill(t, st, 5, 0)
			_, err := kit.Resumed(t, st, at.String(), kit.TryNext)
			kit.Expect(t, "in another history", err, aof.ErrDiverged)
		})
	}
}
