package bucket_test

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// cached answers the next few looks at the head from an old copy of the bucket.
type cached struct {
	*objecttest.Memory
	old   *objecttest.Memory
	looks atomic.Int32
}

func (c *cached) from(key string) object.Store {
	if key == "owner" && c.looks.Add(-1) >= 0 {
		return c.old
	}
	return c.Memory
}

func (c *cached) Head(ctx context.Context, key string) (object.Info, error) {
	return c.from(key).Head(ctx, key)
}

func (c *cached) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	return c.from(key).Get(ctx, key, r)
}

// The head of an earlier life is no successor's. If the owner deleted its piece for it, that delete could arrive once
// more after the piece was put again and acknowledged.
func TestAnOldHeadCostsNoPieceOfTheTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := tailed(t, o, 1)
		kit.Expect(t, "close", s.Close(), nil)
		proxy := &cached{Memory: bucket, old: bucket.Clone()}
		o.Cold = proxy
		_, st := kit.Open(t, d, o)
		_, err := appendAcked(kit.Ctx, st)
		kit.Expect(t, "append", err, nil)
		synctest.Wait()
		bucket.SetScript(kit.Fails(objecttest.Delete, "tail/", objecttest.Fault{Kind: objecttest.Twice, Later: 1 << 30}))
		proxy.looks.Store(2)
		seq, err := appendAcked(kit.Ctx, st)
		if bucket.Settle(); err != nil || proxy.looks.Load() > 0 || restorable(t, bucket) != seq {
			t.Errorf("record %d, %v; a restore has %d", seq, err, restorable(t, bucket))
		}
	})
}
