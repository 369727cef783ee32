package mover

import (
	"errors"
	"testing"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object/objecttest"
)

// A pack that is to be put where its object was is put, though the bucket did not say whether it has it: the next life must not
// be the first to try.
func TestWhatIsPutAgainNeedsNoAnswerBefore(t *testing.T) {
	known := cold.Known{Known: packs.Known{ID: 7, Size: 100, Raw: 100, Checksum: 1}, Claim: 1}
	tier := cold.Open(cold.Config{Store: objecttest.NewMemory(), Packs: []cold.Known{known}})
	defer tier.Close()
	if err := tier.Has(t.Context(), known); !errors.Is(err, cold.ErrMissing) || tier.Sound(7) {
		t.Fatalf("an object that is not there: %v", err)
	}
	m := bare(&Bucket{Packs: tier})
	m.st().AddLacking(7)
	if err := m.noteUnanswered(m.st(), 7, errors.New("denied")); err == nil || !uploadsAgain(m.st(), 7) {
		t.Errorf("it is not put again: %v, %v", err, m.st().Packs.Of(7).Lost)
	}
}
