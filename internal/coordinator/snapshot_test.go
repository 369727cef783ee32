package coordinator

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/snapshot"
)

// A disk without a free byte keeps no snapshot from being written: its room was set aside before a file was prepared.
func TestSnapshotsOnAFullDisk(t *testing.T) {
	s := open(t, memfs.New(1))
	for i := range 40 {
		s.create(fmt.Sprint("stream ", i))
	}
	s.append(s.j.Lane(1), "a")
	for s.j.Supply.Wants().Prepare { // as before the first roll
		if _, err := s.step(); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		s.mem.SetFree(0)
		for range 5 {
			if err := s.c.snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.kept(); len(got) != 2 {
			t.Errorf("there are %q", got)
		}
		s = open(t, s.kill()) // the next life finds the room where it was
		s.mem.SetFree(-1)
		if err := s.c.snapshots.Reserve(); err != nil {
			t.Fatal(err)
		}
	}
}

// Without room for the next snapshot no hot file is prepared, and who waits for one hears that the disk is full.
func TestNoFileWithoutRoomForASnapshot(t *testing.T) {
	s := open(t, memfs.New(1))
	s.create("a") // which prepared the first file
	s.mem.SetFree(testFileSize + memfs.PageBytes)
	for i := range 100 {
		_, err := s.j.TryAppend(s.j.Lane(1), journal.Batch{Records: [][]byte{make([]byte, 1000)}}, false, nil) // nobody waits for it
		if errors.Is(err, journal.ErrFull) {
			if got := s.names(journal.Dir); len(got) != 2 {
				t.Errorf("there are %q", got)
			}
			return
		}
		if err != nil && !isBlocked(err) {
			t.Fatal(err)
		}
		if kind, err := s.step(); err != nil && kind != Prepare {
			t.Fatalf("append %d: %s: %v", i, actionNames[kind], err)
		}
	}
	t.Error("appends are never refused")
}

// A snapshot that is taken just before a seal ends has all decisions, and still begins in the sealed file.
func TestASnapshotFollowsOneThatBeginsInASealedFile(t *testing.T) {
	s := open(t, memfs.New(1))
	s.create("a")
	s.roll()
	f := s.j.Sealer.Rolled()
	seal, err := s.j.Sealer.Seal(f, s.c.carried, func() {})
	if err != nil {
		t.Fatal(err)
	}
	s.decide(catalog.Sealed{
		File: f.ID, DataEnd: seal.DataEnd, Size: seal.Size, Checksum: seal.Checksum, IndexHash: seal.IndexHash,
	}, ledger.Hooks{})
	if err := s.c.save(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.j.Sealer.SealDecided(seal)
	if st := s.c.state(everything, s.j.Changed().At()); !st.Unsaved {
		t.Errorf("no snapshot is due, and the newest begins in file %d", s.c.snapshots.Kept().Newest)
	}
	s.settle()
	if begins := s.c.snapshots.Kept().Newest; begins <= f.ID {
		t.Errorf("the newest snapshot begins in file %d, and file %d is sealed", begins, f.ID)
	}
}

func (s *store) check() *snapshot.Checked {
	s.t.Helper()
	c, err := snapshot.Check(s.t.Context(), s.mem, s.j, s.ledger)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// A life is killed or loses power at any operation on its snapshots, and the next one gives up the hot files that it could not. Whatever snapshots
// there are at each moment, all decisions behind the oldest are there too.
func TestDecisionsStayAsLongAsASnapshotBeforeThem(t *testing.T) {
	recycles := func(s *store, l *journal.Lane) {
		for range 3 {
			s.append(l, "one", "two", "three")
			s.roll()
			s.settle()
			s.trim(l, l.Durable()+1)
			s.settle()
		}
	}
	for n := 1; ; n++ {
		s := open(t, memfs.New(uint64(n)))
		l := s.create("stream")
		recycles(s, l)
		i, images := 0, []*memfs.Mem(nil)
		mem := s.mem
		mem.SetHook(func(op *memfs.Op) error {
			if !op.Kind.Changes() || !strings.HasPrefix(op.Name, snapshot.Dir) {
				return nil
			}
			if i++; i == n {
				images = append(images, mem.Kill(newRand(uint64(n))), mem.Crash(newRand(uint64(n)), memfs.Loss{}))
			}
			return nil
		})
		recycles(s, l)
		mem.SetHook(nil)
		s.end()
		if len(images) == 0 {
			if n < 10 {
				t.Errorf("%d operations", n)
			}
			return
		}
		for _, image := range images {
			s := open(t, image)
			s.create("another")
			for does := Activate; does != Sleep; {
				if c := s.check(); len(c.Problems) > 0 {
					t.Errorf("operation %d: of %q: %q", n, s.kept(), c.Problems)
				}
				var err error
				if does, err = s.step(); err != nil {
					t.Fatal(err)
				}
			}
			s.end()
		}
	}
}
