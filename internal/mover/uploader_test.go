package mover

import (
	"slices"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tier/cold"
)

// The cutter may have repaired a pack before the upload that met the damage has ended. The pack is not skipped then.
func TestAPackIsSkippedUnlessItWasRepairedDuringItsUpload(t *testing.T) {
	m := bare(&Bucket{Packs: &cold.Tier{}}) // the files of its packs are missing
	for _, repaired := range []uint64{3, 4} {
		m.uploader.sends(3)
		m.IsBack(repaired)
		if _, err := m.uploader.put(3, catalog.PackFile{}); err == nil {
			t.Fatal("a pack without a file was put")
		}
		if lost := m.Lost(3); (lost == nil) != (repaired == 3) {
			t.Errorf("after a repair of pack %d, the reason to skip pack 3 is %v", repaired, lost)
		}
	}
}

// The catalog has a pack that was cut again a moment before the tier has it. Nothing is wrong with its file.
func TestAPackThatIsJustComingIsNotDoubted(t *testing.T) {
	m := bare(&Bucket{Packs: &cold.Tier{}})
	if _, err := m.uploader.put(7, catalog.PackFile{}); err == nil || slices.Contains(m.Warm.Doubted(), 7) {
		t.Errorf("%v, and the packs in doubt are %v", err, m.Warm.Doubted())
	}
}

// No ship follows an upload that is not decided, so nothing would ever take its note away.
func TestTheUploadOfAPackThatIsGoneIsNotNoted(t *testing.T) {
	m := bare(&Bucket{Packs: &cold.Tier{}})
	if d, err := m.uploader.uploaded(uploadedPacks(t), m.st(), 99); err == nil || len(m.st().Unshipped) > 0 {
		t.Errorf("%v, %v, and the uploads to ship are %v", d, err, m.st().Unshipped)
	}
}
