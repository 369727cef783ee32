package mover

import (
	"testing"

	"github.com/aof2/aof/internal/catalog"
)

// A bucket that was told nothing yet, and is to be told nothing, makes no room: who waits for some is refused.
func TestABucketThatNobodyLooksAtMakesNoRoom(t *testing.T) {
	m := bare(&Bucket{})
	if evict, working := m.Outlook(catalog.New(), m.st()); evict != 0 || working {
		t.Errorf("pack %d goes, or another may: %v", evict, working)
	}
}
