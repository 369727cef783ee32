package mover

import (
	"fmt"
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object/objecttest"
)

// Who wants everything up to a moment in the bucket waits until the bucket is told of what was still being cut then.
func TestTheGoalIncludesWhatIsBeingCut(t *testing.T) {
	_, j, l := running(t, catalog.New())
	tier := cold.Open(cold.Config{Store: objecttest.NewMemory()})
	defer tier.Close()
	m := New(Config{Bucket: &Bucket{Packs: tier}, Journal: j, Ledger: l, Sched: sched.New(l), Now: time.Now})
	decide := func() {
		t.Helper()
		if _, err := l.Decide(func(c *catalog.Catalog) (catalog.Decision, error) {
			return catalog.Created{Ordinal: c.NextOrdinal(), Name: fmt.Sprint(c.NextOrdinal()), TimeMs: 1}, nil
		}, ledger.Hooks{}); err != nil {
			t.Fatal(err)
		}
		m.Tell() // a pack that is uploaded is told of in any case
	}
	decide()
	m.st().Shipped = 1
	goal := Goal{File: 1}
	if waiting, _ := m.Left(&goal, true); waiting {
		t.Error("something is left to upload, before anything was cut")
	}
	decide() // as a pack would be that was cut meanwhile
	if waiting, _ := m.Left(&goal, false); !waiting {
		t.Error("nobody waits until the bucket is told of what was decided while files were cut")
	}
}
