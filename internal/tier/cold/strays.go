package cold

import (
	"cmp"
	"context"
	"fmt"

	"github.com/aof2/aof/object"
)

// Stray is the object of a pack or a snapshot, which the store may not know.
type Stray struct {
	Key   string
	Claim uint64
}

// ListStrays lists the packs and snapshots in a bucket that are not empty.
func ListStrays(ctx context.Context, objects object.Store) (all []Stray, err error) {
	for _, prefix := range []string{"packs/", "snapshots/"} {
		for info, err := range objects.List(ctx, prefix) {
			if err != nil {
				return nil, fmt.Errorf("list %s in the bucket: %w", prefix, err)
			}
			var claim, number uint64
			if n, _ := fmt.Sscanf(info.Key, prefix+"%016x-%016x", &claim, &number); n == 2 && info.Size > 0 {
				all = append(all, Stray{info.Key, claim})
			}
		}
	}
	return all, nil
}

// DeleteStray deletes an object, if a look shows that the bucket is still this life's.
func (t *Tier) DeleteStray(ctx context.Context, b *Bucket, o Stray) error {
	if other, err := t.Successor(ctx, b, b.State().Claim); err != nil || other != nil {
		return cmp.Or(err, ErrFenced)
	}
	return t.remote.delete(ctx, o.Key)
}
