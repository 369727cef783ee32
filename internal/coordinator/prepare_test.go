package coordinator

import (
	"slices"
	"testing"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
)

// Once a file has been given up, who waits for one comes first.
func TestAFileIsPreparedAgainOnceOneWasGivenUp(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	for _, l := range s.lanes {
		s.trim(l, 7)
	}
	for range 2 {
		s.c.do(Action{Kind: Snapshot}, s.j.Changed().At())
	}
	s.c.fail(Prepare, memfs.ErrIO, s.j.Changed().At())
	s.c.do(Action{Kind: Recycle, File: 1}, s.j.Changed().At())
	if err := s.c.LastError(Prepare); err != nil || s.c.st().Actions[Prepare].FailedAt != 0 || s.c.state(everything, s.j.Changed().At()).Full {
		t.Errorf("still full: %v", err)
	}
}

// That there is no room for another file is told when none is made next, and only then.
func TestAFileThatWaitsForRoomHasNotFailed(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	s.c.cfg.HotOnly = true
	for range 2 { // the first snapshots would make room
		s.c.do(Action{Kind: Snapshot}, s.j.Changed().At())
	}
	s.mem.SetFree(0)
	s.done()
	s.c.do(Action{Kind: Prepare}, s.j.Changed().At())
	if got := s.done(); !slices.Contains(got, "prepare failed") {
		t.Errorf("nothing makes room, and nobody is told: %q", got)
	}
	s.mem.SetFree(-1)
	for _, l := range s.lanes {
		s.trim(l, 7)
	}
	s.mem.SetFree(0)
	s.done()
	s.c.do(Action{Kind: Prepare}, s.j.Changed().At())
	if got := s.done(); slices.Contains(got, "prepare failed") {
		t.Errorf("a file is to go next: %q", got)
	}
}

// The room of free files that were removed may do for a file that found none.
func TestAFileIsPreparedAgainOnceFreeOnesWereRemoved(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	s.roll()
	s.mem.SetFree(0)
	s.c.do(Action{Kind: Prepare}, s.j.Changed().At())
	if s.c.LastError(Prepare) == nil || s.j.Supply.Wants().Prepare {
		t.Fatalf("on a full disk: %v, another one is wanted: %v", s.c.LastError(Prepare), s.j.Supply.Wants().Prepare)
	}
	s.c.do(Action{Kind: Release}, s.j.Changed().At())
	if !s.j.Supply.Wants().Prepare {
		t.Error("no other attempt is made")
	}
}

// A snapshot takes less than was set aside for it: the rest may do for a pack that found no room.
func TestACutIsTriedAgainBehindASnapshot(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	seen := s.j.Changed().At()
	s.c.fail(Cut, fsys.ErrNoSpace, seen)
	s.c.do(Action{Kind: Snapshot}, seen)
	if failed, _ := failures(s.c.st(), s.j.Changed().At()); failed[Cut] {
		t.Error("nobody cuts")
	}
}
