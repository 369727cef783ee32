package cold

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/object"
)

// Missing is the object of a pack that is not in the bucket, or has another size than it was put with.
type Missing struct {
	Known
	Has int64 // bytes, -1 when it is not there
}

// MissingError says that a bucket lacks objects that have no other copy.
type MissingError struct{ Objects []Missing }

func (e *MissingError) Error() string {
	return fmt.Sprintf("the bucket lacks %d objects that exist nowhere else", len(e.Objects))
}

// Absent returns the packs that have no object in the bucket, or one of another size. It lists them, a thousand with
// each request, and does not retry.
func (t *Tier) Absent(ctx context.Context, want []Known) (missing []Missing, err error) {
	ctx, done := t.within(ctx)
	defer done()
	sizes, err := Sizes(ctx, t.objects, want...)
	t.remote.lists.note(ctx, err)
	if err != nil {
		return nil, err
	}
	for _, k := range want {
		has, there := sizes[Key(k.Claim, k.ID)]
		if !there {
			has = -1
		}
		if has != k.Size {
			missing = append(missing, Missing{k, has})
		}
	}
	if len(missing) > 0 {
		if err := t.missing(ctx, ErrMissing); !errors.Is(err, ErrMissing) {
			return nil, err // this is the wrong bucket
		}
	}
	return missing, nil
}

// Sizes returns the size of each object under packs/, by key. It looks up those of the expected packs that the listing
// lacks or shows with another size.
func Sizes(ctx context.Context, objects object.Store, expected ...Known) (map[string]int64, error) {
	sizes := map[string]int64{}
	for info, err := range objects.List(ctx, "packs/") {
		if err != nil {
			return nil, fmt.Errorf("list the packs in the bucket: %w", err)
		}
		sizes[info.Key] = info.Size
	}
	var doubted []string
	for _, k := range expected {
		if key := Key(k.Claim, k.ID); sizes[key] != k.Size {
			doubted = append(doubted, key)
		}
	}
	found, err := Lookup(ctx, objects, doubted)
	for i, size := range found {
		if sizes[doubted[i]] = size; size < 0 {
			delete(sizes, doubted[i])
		}
	}
	return sizes, err
}

// MayList returns an error if a listing fails that a restore needs. It reads one page of each.
func MayList(ctx context.Context, objects object.Store) error {
	for _, prefix := range []string{"packs/", tailPrefix} {
		for _, err := range objects.List(ctx, prefix) {
			if err != nil {
				return fmt.Errorf("list %s in the bucket: %w", prefix, err)
			}
			break
		}
	}
	return nil
}

// Lacks sets the packs whose uploads are shipped but whose objects are missing, from the next head on. The ids are in
// ascending order.
func (b *Bucket) Lacks(packs []uint64) {
	b.missing = packs[:min(len(packs), maxMissing)]
	b.untold = len(packs) > maxMissing
}

// Reaches sets the place up to which no record is lost if the local store is lost. It applies from the next shipped
// decisions or snapshot on, which must include the decisions that it relies on.
func (b *Bucket) Reaches(place uint64) { b.reach = place }

// place is the checksum of the bucket's address, as a head stores it. It is not the place of a record.
func (b *Bucket) place() uint64 { return object.Checksum([]byte(b.objects.Address())) }
