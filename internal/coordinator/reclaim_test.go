package coordinator

import (
	"errors"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/tier/warm"
)

// A merge whose packs go meanwhile leaves a pack for a moment that nobody needs. Whoever reclaims room waits for that of it too.
func TestReclaimWaitsForAMergeOfPacksThatHaveGone(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.settle()
	reclaimed := func() bool {
		s.j.FilesMayBeFree()
		seen := s.j.Changed().At()
		s.c.noteReclaimed(State{Held: s.c.state(workers[0].does, seen).Held}, seen)
		return s.c.Reclaimed().At() >= seen
	}
	s.mem.SetHook(func(op *memfs.Op) error {
		if op.Kind != memfs.OpRename || !strings.HasPrefix(op.Name, warm.Dir) {
			return nil
		}
		s.mem.SetHook(nil)
		if !reclaimed() {
			t.Error("a merge of packs that are needed is waited for")
		}
		s.trim(s.lanes[0], 7)
		s.trim(s.lanes[1], 7)
		s.decide(catalog.Dropped{Pack: 1}, ledger.Hooks{})
		if reclaimed() {
			t.Error("the pack that was made for nothing is not waited for")
		}
		return s.c.cfg.Warm.Drop(1)
	})
	if err := s.mergeThese(1, 2, 3); !errors.Is(err, errOvertaken) {
		t.Fatalf("merged: %v", err)
	}
	if !reclaimed() {
		t.Error("the merge has ended, and is still waited for")
	}
}
