package cold

import (
	"testing"

	"github.com/aof2/aof/object/objecttest"
)

// The test lowers a limit of the package, so it is not parallel.
func TestASnapshotThatNoRestoreCouldReadIsNotPut(t *testing.T) {
	defer func(was int64) { maxSnapshotBytes = was }(maxSnapshotBytes)
	maxSnapshotBytes = int64(len("small"))
	b, _ := taken(t, objecttest.NewMemory(), 1, Standing{})
	if err := b.ShipSnapshot(t.Context(), 1, []byte("small")); err != nil {
		t.Fatal(err)
	}
	if b.ShipSnapshot(t.Context(), 2, []byte("too large")) == nil {
		t.Error("it was shipped")
	}
	b.Release()
	claim, _, err := b.Claim(t.Context(), Standing{Store: storeID, Anew: true, Adopts: true})
	if err != nil {
		t.Fatal(err)
	}
	if b.Adopt(t.Context(), claim, 2, 4, []byte("too large")) == nil {
		t.Error("the bucket was adopted with it")
	}
	head, err := b.Look(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if raw, err := b.ReadSnapshot(t.Context(), head.Snapshot); err != nil || string(raw) != "small" {
		t.Errorf("the manifest names %q: %v", raw, err)
	}
}
