package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
)

func TestTheMergerHasNoDeadlineOnceTheJournalHasFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, merger := openStore(t, memfs.New(1), false), &worker{name: byMerger}
		l := s.create("s")
		s.settle()
		if s.c.putOff(); time.Until(s.c.looksAt(merger)) != time.Minute {
			t.Errorf("after a failed merge, the merger plans again at %v", s.c.looksAt(merger))
		}
		s.mem.SetHook(func(*memfs.Op) error { return errors.New("the disk is gone") })
		ticket, err := s.j.TryAppend(l, journal.Batch{Records: [][]byte{{1}}}, true, nil)
		if err != nil || s.j.Wait(t.Context(), ticket) == nil {
			t.Fatal("the append was refused, or has succeeded:", err)
		}
		if at := s.c.looksAt(merger); !at.IsZero() {
			t.Errorf("the merger would spin from %v on", at)
		}
	})
}
