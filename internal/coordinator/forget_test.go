package coordinator

import (
	"errors"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/sched"
)

// Packs that hold what is to be forgotten are written again together, and then nothing holds it.
func TestForgottenPacksBecomeOne(t *testing.T) {
	s := newPacked(t, memfs.New(1), 8)
	s.settle()
	s.done()
	s.trim(s.lanes[0], 49)
	f := s.c.Forget(map[uint32]uint64{s.lanes[0].Ordinal: 49})
	defer f.Withdraw()
	s.settle()
	merges := 0
	for _, did := range s.done() {
		if did == "merge" {
			merges++
		}
	}
	if left, err := f.Step(); !left.None || err != nil || merges != 1 {
		t.Errorf("after %d merges %+v is left: %v", merges, left, err)
	}
	s.whole("forgotten")
}

// Where packs cannot be written again, the reason is told, in one sentence.
func TestWhatKeepsFromForgettingIsTold(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.settle()
	s.warmRoom(0)
	s.trim(s.lanes[0], 7)
	f := s.c.Forget(map[uint32]uint64{s.lanes[0].Ordinal: 7})
	defer f.Withdraw()
	for range mostTries + 1 {
		s.settle()
	}
	left, err := f.Step()
	if left.None || !errors.Is(err, fsys.ErrNoSpace) {
		t.Fatalf("%+v is left, because of %v", left, err)
	}
	if strings.ContainsAny(err.Error(), "\n;") || strings.Contains(err.Error(), "coordinator") {
		t.Errorf("this is no plain sentence: %v", err)
	}
}

// The largest pack is written again in the room that a plan says it takes: no larger one comes of it.
func TestTheLargestPackIsForgottenInTheRoomThatIsForeseen(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.settle()
	s.trim(s.lanes[0], 2)
	before := map[uint32]uint64{s.lanes[0].Ordinal: 2}
	var room int64
	s.ledger.Read(func(cat *catalog.Catalog) { room = ForgetNeeds(cat, nil, cat.LeftoversOf(s.lanes[0].Ordinal, 2)) })
	s.warmRoom(0)
	s.warmRoom(s.c.cfg.WarmRoom.Wants(room, 16<<10))
	f := s.c.Forget(before)
	defer f.Withdraw()
	for range mostTries + 1 {
		s.settle()
	}
	if left, err := f.Step(); !left.None || err != nil {
		t.Errorf("%+v is left with room for %d bytes: %v", left, room, err)
	}
}

// As long as something goes that gives room back, it is not given up to write a pack again.
func TestForgettingWaitsForRoomThatComes(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.settle()
	s.warmRoom(0)
	s.trim(s.lanes[0], 7)
	s.c.st().Merges.Replaced = []sched.Replaced{{Pack: 99, Ended: make(chan struct{})}}
	f := s.c.Forget(map[uint32]uint64{s.lanes[0].Ordinal: 7})
	defer f.Withdraw()
	for range mostTries + 1 {
		s.settle()
	}
	if left, err := f.Step(); left.None || err != nil || !s.c.merging.defers {
		t.Errorf("%+v is left, because of %v, and the merger looks again: %t", left, err, s.c.merging.defers)
	}
}
