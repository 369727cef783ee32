package bucket_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// An upload skips a pack that the disk fails to read. A restore would then have a gap before the later records.
func TestNoRecordIsConfirmedBehindOneThatWasSkipped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		d, packs := packedHere(t)
		d.ExpectDamage()
		var mended atomic.Bool
		d.Fail(func(kind, name string) bool { return kind == "read" && name == packs[1].Path && !mended.Load() })
		o := kit.Tiered(kit.LeastBudget)
		o.Cold = objecttest.NewMemory()
		s := d.Open(o)
		kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), nil, "pack 2")
		st := kit.Stream(t, s, "s")
		last := st.Bounds().Durable
		ctx, cancel := context.WithTimeout(kit.Ctx, time.Minute)
		defer cancel()

		var unsettled *aof.UnsettledError
		if err := st.WaitInBucket(ctx, last); !errors.As(err, &unsettled) || ctx.Err() != nil {
			t.Errorf("the wait for the last record ends with %v", err)
		}
		before, err := st.InBucket(ctx)
		if err != nil || before == 0 || before >= last {
			t.Fatalf("the bucket has the records up to %d of %d: %v", before, last, err)
		}
		kit.Expect(t, "wait for the record before the gap", st.WaitInBucket(ctx, before), nil)
		read := aof.Seq(0)
		for rec, err := range st.Read(ctx, aof.ReaderOptions{InBucket: true, ToNewest: true}) {
			kit.Expect(t, "read", err, nil)
			read = rec.Seq
		}
		if read != before {
			t.Errorf("a reader ends at %d, and the gap follows %d", read, before)
		}

		mended.Store(true)
		kit.Expect(t, "wait once the disk reads again", st.WaitInBucket(ctx, last), nil)
	})
}
