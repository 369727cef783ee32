package cold

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/aof2/aof/object"
)

// LookupsAtOnce is how many requests Lookup makes at a time.
const LookupsAtOnce = 16

// Lookup asks for objects by key, and returns their sizes, -1 for an absent one. Some servers list a new object only
// seconds after it can be read, so an object counts as absent only after a lookup.
func Lookup(ctx context.Context, objects object.Store, keys []string) ([]int64, error) {
	sizes := make([]int64, len(keys))
	for from := 0; from < len(keys); from += LookupsAtOnce {
		var errs [LookupsAtOnce]error
		var requests sync.WaitGroup
		for i := from; i < min(from+LookupsAtOnce, len(keys)); i++ {
			requests.Go(func() { sizes[i], errs[i-from] = sizeOf(ctx, objects, keys[i]) })
		}
		requests.Wait()
		if err := cmp.Or(errs[:]...); err != nil {
			return nil, fmt.Errorf("look for an object that the bucket does not list: %w", err)
		}
	}
	return sizes, nil
}

func sizeOf(ctx context.Context, objects object.Store, key string) (int64, error) {
	body, info, err := objects.Get(ctx, key, object.Range{Len: 1})
	switch {
	case err == nil:
		_ = body.Close() // only the size matters
	case !errors.Is(err, object.ErrNotFound) && !errors.Is(err, object.ErrUnavailable): // it may be empty or archived
		refused := err
		if info, err = objects.Head(ctx, key); deniedAsAbsent(ctx, objects, refused, err) {
			return -1, nil
		}
	}
	if errors.Is(err, object.ErrNotFound) {
		return -1, nil
	}
	return info.Size, err
}

// deniedAsAbsent reports whether the errors of a get and a head stand for an absent object. S3 denies both for an absent
// key if the policy allows listings only with a condition. It then still serves the manifest.
func deniedAsAbsent(ctx context.Context, objects object.Store, get, head error) bool {
	refusal, known := errors.AsType[*object.Error](get)
	if !known || refusal.Code != "AccessDenied" || !errors.Is(head, object.ErrDenied) {
		return false
	}
	_, err := objects.Head(ctx, headKey)
	return err == nil
}
