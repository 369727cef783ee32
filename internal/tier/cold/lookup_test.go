package cold

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
)

// hidingAbsence denies gets and heads of absent keys, as S3 does without an unconditional right to list.
type hidingAbsence struct{ object.Store }

func deniedIfAbsent(err error) error {
	if errors.Is(err, object.ErrNotFound) {
		return &object.Error{Kind: object.ErrDenied, Code: "AccessDenied"}
	}
	return err
}

func (h hidingAbsence) Head(ctx context.Context, key string) (object.Info, error) {
	info, err := h.Store.Head(ctx, key)
	return info, deniedIfAbsent(err)
}

func (h hidingAbsence) Get(ctx context.Context, key string, at object.Range) (io.ReadCloser, object.Info, error) {
	body, info, err := h.Store.Get(ctx, key, at)
	return body, info, deniedIfAbsent(err)
}

func TestADeniedLookupMeansAbsentOnlyIfTheManifestIsServed(t *testing.T) {
	t.Parallel()
	bucket := hidingAbsence{objecttest.NewMemory()}
	if sizes, err := Lookup(t.Context(), bucket, []string{"absent"}); !errors.Is(err, object.ErrDenied) {
		t.Errorf("a bucket that denies everything gave %v, %v", sizes, err)
	}
	if _, err := bucket.Put(t.Context(), headKey, object.Bytes([]byte("abc")), object.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if sizes, err := Lookup(t.Context(), bucket, []string{"absent", headKey}); !slices.Equal(sizes, []int64{-1, 3}) {
		t.Errorf("got %v, %v", sizes, err)
	}
}
