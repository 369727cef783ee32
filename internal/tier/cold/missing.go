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

// MissingError says that a bucket lacks objects that lie nowhere else.
type MissingError struct{ Objects []Missing }

func (e *MissingError) Error() string {
	return fmt.Sprintf("the bucket lacks %d objects that lie nowhere else", len(e.Objects))
}

// Absent returns which of the packs have no object in the bucket, or one of another size. It reads none: it lists them, a thousand
// with one request, and does not try again.
func (t *Tier) Absent(ctx context.Context, want []Known) (missing []Missing, err error) {
	ctx, done := t.within(ctx)
	defer done()
	sizes, err := Sizes(ctx, t.objects)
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
			return nil, err // it is the bucket that is another one
		}
	}
	return missing, nil
}

// Sizes lists how many bytes each object has that lies among the packs, by its key.
func Sizes(ctx context.Context, objects object.Store) (map[string]int64, error) {
	sizes := map[string]int64{}
	for info, err := range objects.List(ctx, "packs/") {
		if err != nil {
			return nil, fmt.Errorf("list the packs in the bucket: %w", err)
		}
		sizes[info.Key] = info.Size
	}
	return sizes, nil
}

// Lacks makes these the packs that the bucket has not got although it is told that it has, from the next head on. Their ids grow.
func (b *Bucket) Lacks(packs []uint64) {
	b.missing = packs[:min(len(packs), maxMissing)]
	b.untold = len(packs) > maxMissing
}

// Reaches makes place the one up to which nothing is lost if the store is, from the next decisions or snapshot on that are shipped. They
// include what that relies on.
func (b *Bucket) Reaches(place uint64) { b.reach = place }

// place is what a head says of where it is.
func (b *Bucket) place() uint64 { return object.Checksum([]byte(b.objects.Address())) }
