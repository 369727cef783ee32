package snapshot

import (
	"slices"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
)

// lowerLimit makes every snapshot too large. A test that calls it must not be parallel.
func lowerLimit(t *testing.T) {
	was := maxBytes
	t.Cleanup(func() { maxBytes = was })
	maxBytes = 10
}

func TestASnapshotAboveTheLimitIsNotWritten(t *testing.T) {
	s := threeSnapshots(t)
	before := s.kept()
	lowerLimit(t)
	s.Create("another")
	if err := s.write(); err == nil || !slices.Equal(s.kept(), before) {
		t.Errorf("write: %v; kept are %q", err, s.kept())
	}
	s = open(t, s.Kill())
	s.Ledger.Read(func(c *catalog.Catalog) {
		if c.Len() != 4 || s.Found.ReadOnly != nil {
			t.Errorf("%d streams, %v", c.Len(), s.Found.ReadOnly)
		}
	})

	backup := memfs.New(1)
	err := WriteFirst(backup, First(catalog.New(), catalog.Position{}, [16]byte{}))
	if entries, _ := backup.List(Dir); err == nil || len(entries) > 0 {
		t.Errorf("the first snapshots: %v, %v", entries, err)
	}
}

func TestASnapshotAboveTheLimitIsReadIfItIsIntact(t *testing.T) {
	s := threeSnapshots(t)
	names := s.kept()
	lowerLimit(t)
	s.Mem.FlipBit(Dir+"/"+names[0], 800)
	good, problems, err := Load(s.Mem)
	if err != nil || len(problems) != 1 || len(good) != 1 || good[0].Catalog.Len() != 3 {
		t.Errorf("%d good, %q, %v", len(good), problems, err)
	}
}

func TestADamagedSnapshotIsReplacedByTheNext(t *testing.T) {
	t.Parallel()
	for damaged := range keeps {
		for _, restart := range []bool{false, true} {
			s := threeSnapshots(t)
			names := s.kept()
			s.Mem.FlipBit(Dir+"/"+names[damaged], 800)
			if restart {
				s = open(t, s.Kill())
			} else {
				s.set.Replace(Dir + "/" + names[damaged])
			}
			s.Must(s.write())
			good, problems, err := Load(s.Mem)
			if err != nil || len(problems) > 0 || len(good) != keeps || good[0].Name != Dir+"/"+names[1-damaged] ||
				s.set.Kept().Damaged {
				t.Errorf("snapshot %d, restart %v: kept are %q: %q, %v", damaged, restart, s.kept(), problems, err)
			}
		}
	}
}
