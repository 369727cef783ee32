package cold

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aof2/aof/object"
)

// A restore begins with the head and the snapshot that it names. Without one of them, no pack in the bucket can be
// restored.

// headWayOut is what to do about a damaged head.
const headWayOut = "if the bucket keeps former versions of objects, restore the newest intact one; " +
	"or remove this object, and have the store rewrite it with `aof upload --adopt` or AdoptBucket"

// IsHead reports whether a key is that of the head.
func IsHead(key string) bool { return key == headKey }

// IsSnapshot reports whether a key is that of a snapshot.
func IsSnapshot(key string) bool { return strings.HasPrefix(key, "snapshots/") }

// Broken is a head, or the snapshot that it names, that a restore cannot read.
type Broken struct {
	Key       string
	Want, Has int64 // bytes; Has is -1 when the object is not there
}

// Broken reads the head and its snapshot, and returns the one that cannot be read, nil for none.
func (t *Tier) Broken(ctx context.Context) (*Broken, error) {
	ctx, done := t.within(ctx)
	defer done()
	b := &Bucket{objects: t.objects}
	var lost SnapshotRef
	for {
		h, err := b.Look(ctx)
		switch {
		case errors.Is(err, ErrNoHead):
			return &Broken{Key: headKey, Has: -1}, nil
		case errors.Is(err, ErrDamaged):
			size := b.sizeOf(ctx, headKey)
			return &Broken{headKey, size, size}, nil
		case err != nil || h.Snapshot.Zero():
			return nil, err
		case h.Snapshot == lost: // unreadable twice: after one failure, the store may just have replaced it
			return &Broken{lost.String(), lost.Size, b.sizeOf(ctx, lost.String())}, nil
		}
		if _, err := b.ReadSnapshot(ctx, h.Snapshot); !isLost(err) {
			return nil, err
		}
		lost = h.Snapshot
	}
}

// sizeOf is how many bytes an object has, -1 if the bucket does not say.
func (b *Bucket) sizeOf(ctx context.Context, key string) int64 {
	info, err := b.objects.Head(ctx, key)
	if err != nil {
		return -1
	}
	return info.Size
}

// isLost reports whether an error of ReadSnapshot says that a restore cannot use the snapshot.
func isLost(err error) bool { return errors.Is(err, ErrDamaged) || errors.Is(err, object.ErrArchived) }

// Loses notes that the snapshot with that key cannot be read.
func (b *Bucket) Loses(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.state.lost = key
}

// Lost reports whether the newest snapshot cannot be read. Another one has to be shipped then.
func (s State) Lost() bool { return len(s.snapshots) > 0 && s.snapshots[0].String() == s.lost }

// Replaced reports whether the newest snapshot is known to have another key than this one.
func (s State) Replaced(key string) bool {
	return len(s.snapshots) > 0 && s.snapshots[0].String() != key
}

// snapshotHolds is how long it counts that a snapshot of that size could be read: a minute for each 64 KiB, and a day
// at most. A person or a rule of the bucket may have deleted it since.
func snapshotHolds(size int64) time.Duration {
	return min(time.Duration(size>>16)*time.Minute, 24*time.Hour)
}

// HasSnapshot reads the newest snapshot, unless it was seen within snapshotHolds. If the snapshot is lost, the error is
// ErrWantsSnapshot.
func (b *Bucket) HasSnapshot(ctx context.Context) error {
	ref := b.head.Snapshot
	// the monotonic clock stands still while the machine sleeps
	ago := max(time.Since(b.there), time.Now().Round(0).Sub(b.there))
	if ref.Zero() || ago < snapshotHolds(ref.Size) {
		return nil
	}
	_, err := b.ReadSnapshot(ctx, ref)
	if isLost(err) {
		b.Loses(ref.String())
		return fmt.Errorf("%w: %v", ErrWantsSnapshot, err) //nolint:errorlint // the bucket itself is as it should be
	}
	if err == nil {
		b.there = time.Now()
	}
	return err
}
