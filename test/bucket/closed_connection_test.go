package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// net/http reports a connection that was closed without a response as io.EOF.
func TestAClosedConnectionIsNotTheEndOfAStream(t *testing.T) {
	for name, closed := range map[string]error{
		"our error":        &object.Error{Op: "get", Kind: object.ErrUnavailable, Err: fmt.Errorf("get: %w", io.EOF)},
		"a caller's error": fmt.Errorf("%w: %w", object.ErrUnavailable, io.EOF),
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			_, s, _ := tailed(t, o, 3)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			kit.Expect(t, "close", s.Close(), nil)
			d, _ := kit.Restored(t, bucket)
			o.Cold = failingPacks{bucket, closed}
			s, _ = kit.Open(t, d, o)
			r, err := kit.Stream(t, s, "s").Reader(aof.ReaderOptions{ToNewest: true})
			kit.Expect(t, "reader", err, nil)
			defer r.Close()
			if _, err := r.Next(kit.Ctx); !errors.Is(err, aof.ErrUnavailable) || errors.Is(err, io.EOF) {
				t.Errorf("the read gave %v", err)
			}
		})
	}
	if err := error(&object.Error{Kind: object.ErrUnavailable, Err: io.EOF}); errors.Is(err, io.EOF) {
		t.Errorf("%v matches io.EOF", err)
	}
}

// failingPacks is a bucket whose packs cannot be read.
type failingPacks struct {
	*objecttest.Memory
	err error
}

func (f failingPacks) Get(ctx context.Context, key string, at object.Range) (io.ReadCloser, object.Info, error) {
	if isPack(key) {
		return nil, object.Info{}, f.err
	}
	return f.Memory.Get(ctx, key, at)
}
