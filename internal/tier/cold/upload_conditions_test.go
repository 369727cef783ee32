package cold

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// conditionsOnly is a bucket whose policy refuses puts without a condition.
type conditionsOnly struct{ object.Store }

func (c conditionsOnly) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if o == (object.PutOptions{}) {
		return object.Info{}, object.ErrDenied
	}
	return c.Store.Put(ctx, key, b, o)
}

func TestASuspectObjectIsReplacedWithAConditionalPut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		want := makePack(t, 1, 3)
		for _, there := range [][]byte{nil, want.file[:100]} {
			m := objecttest.NewMemory()
			if there != nil {
				m.Place(want.key(), there)
			}
			tier := open(t, conditionsOnly{m}, Config{})
			tier.Judge(want.known.ID, false)
			err := tier.Upload(t.Context(), want.known, bytes.NewReader(want.file))
			if got, _ := m.Data(want.key()); err != nil || !bytes.Equal(got, want.file) {
				t.Errorf("over %d bytes, the object has %d: %v", len(there), len(got), err)
			}
		}
	})
}
