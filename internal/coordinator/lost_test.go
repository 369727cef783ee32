package coordinator

import (
	"errors"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// What could not be cut is forgotten with its file: as long as there is such a file, all are looked through each time.
func TestAFileThatIsGoneIsForgotten(t *testing.T) {
	s := newTidal(t, memfs.New(1), 3)
	_ = s.c.noteUncut(1, 0, &read.DamageError{Problem: "the digest of the records does not match"})
	for i, l := range s.lanes {
		s.trim(l, uint64(len(s.want[i])))
	}
	for range 2 {
		s.more(4)
		s.roll()
		s.settle()
	}
	if f := s.c.st().Files.Of(1); f != (sched.FileStatus{}) {
		t.Errorf("after %q: %v", s.done(), f)
	}
}

// A pack that was to be cut again while it was being fetched is cut when what came was not whole.
func TestAPackThatIsBeingFetchedIsCutAgainLater(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	s.settle()
	s.warm.Doubt(1)
	var f catalog.PackFile
	var p catalog.PackState
	s.ledger.Read(func(c *catalog.Catalog) {
		f, _ = c.PackFile(1)
		p, _ = c.Pack(1)
	})
	damaged := errors.New("it is damaged there too")
	err := s.warm.Repair(packs.Known{ID: 1, Size: f.Size, Raw: f.Raw, Checksum: f.Checksum}, p.Hash, nil, func(func([]byte) error) error {
		if err := s.c.cutAgain(1); err == nil {
			t.Error("it was cut while it was fetched")
		}
		return damaged
	})
	if !errors.Is(err, damaged) {
		t.Fatal(err)
	}
	s.settle()
	if !s.warm.Sound(1) {
		t.Error("it was given up")
	}
	s.same("in the end")
}

// Who waits for a damaged pack to be made again goes on waiting while a merge holds that up.
func TestAMergeOnlyHoldsUpMending(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	s.settle()
	if err := errors.Join(s.c.snapshot(), s.c.snapshot(), s.c.recycle(1)); err != nil {
		t.Fatal(err)
	}
	s.warm.Doubt(1)
	s.c.LookAgain(nil, false)
	s.c.st().Merges.ID = 9
	if a := s.c.next(&everyone, s.j.Changed().At()); !s.c.Looks() || a.Kind == Cut {
		t.Errorf("it is due: %t, and next comes %+v", s.c.Looks(), a)
	}
	s.c.st().Merges.ID = 0
	if s.settle(); s.c.Looks() {
		t.Error("it is still due")
	}
}

// A pack that is gone may be put back, so it is left alone. That is no failed cut, which would end a waiting Upload.
func TestAPackThatIsGoneFailsNoCut(t *testing.T) {
	mem := memfs.New(1)
	s := newTidal(t, mem, 2)
	s.settle()
	if err := errors.Join(s.c.snapshot(), s.c.snapshot(), s.c.recycle(1), mem.Remove(warm.Name(1))); err != nil {
		t.Fatal(err)
	}
	s.warm.Doubt(1)
	if err := s.c.mend(nil, 1); err != nil {
		t.Error(err)
	}
}

// A cut that has read the damaged file may end after a repair has replaced that file.
func TestFindingsAboutAReplacedFileAreDiscarded(t *testing.T) {
	s := newTidal(t, memfs.New(1), 2)
	s.c.Replaced(1)
	for file := uint64(1); file <= 2; file++ {
		if err := s.c.noteUncut(file, 0, memfs.ErrIO); errors.Is(err, errOvertaken) != (file == 1) {
			t.Errorf("the cut of file %d ends with %v", file, err)
		}
		s.c.lookedAt(s.j.Hot(file), 0, false)
		if f, stale := s.c.st().Files.Of(file), file == 1; (f.Uncut.Err == nil) != stale || f.Searched == stale {
			t.Errorf("file %d: %+v", file, f)
		}
	}
}
