package coordinator

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/tier/warm"
)

// What somebody brought back stays as it is; what is away is merged in the bucket, where that lets it.
func TestWhichPacksMayBeMerged(t *testing.T) {
	s := newPacked(t, memfs.New(1), 4)
	here := catalog.Location{Claim: 1, Uploaded: true}
	away := catalog.Location{Claim: 1, Uploaded: true, Evicted: true}
	for _, row := range []struct {
		name  string
		w     catalog.Weight
		quiet bool
		want  bool
	}{
		{"it never left", catalog.Weight{Pack: 1, Location: here}, false, true},
		{"its hot file is there", catalog.Weight{Pack: 1, Location: here, Hot: true}, true, false},
		{"it came back", catalog.Weight{Pack: 1, Location: here, Hydrated: true}, true, false},
		{"it is away", catalog.Weight{Pack: 1, Location: away}, false, false},
		{"it is away, and the bucket is there", catalog.Weight{Pack: 1, Location: away}, true, true},
	} {
		if s.c.merging.quiet = row.quiet; s.c.mayMerge(row.w) != row.want {
			t.Errorf("%s: %v", row.name, !row.want)
		}
	}
}

// A life that is killed may leave the file of a pack that it has merged and not decided. The next life gives the id to another merge,
// which waits until that file is gone.
func TestAMergeWaitsForTheFileThatHadItsName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPacked(t, memfs.New(1), 3)
		const id = 4
		s.c.st().Merges.ID = id
		if err := s.c.cut(id); err != nil {
			t.Fatal(err)
		}
		if _, err := s.warm.Write(id, nil, nil, func(add func([]byte) error) error { return add([]byte("merged")) }); err != nil {
			t.Fatal(err)
		}
		s = s.reopened(s.kill())
		removed := make(chan struct{})
		s.mem.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpRemove && op.Name == warm.Name(id) {
				<-removed
			}
			return nil
		})
		activated, merged := make(chan error, 1), make(chan error, 1)
		go func() { activated <- s.c.act(Action{Kind: Activate}) }()
		synctest.Wait()
		go func() { merged <- s.mergeThese(1, 2, 3) }()
		synctest.Wait()
		close(removed)
		if err := errors.Join(<-activated, <-merged); err != nil || !slices.Equal(s.packIDs(), []uint64{id, id + 1}) {
			t.Errorf("packs %v, %v", s.packIDs(), err)
		}
		s.same("merged")
		s.end()
	})
}

// Packs that went while a merge of what is here waited for its turn are not merged.
func TestWhatHasGoneIsNotMergedHere(t *testing.T) {
	s := newPacked(t, memfs.New(1), 4)
	decide := func(all ...catalog.Decision) {
		for _, d := range all {
			if err := s.c.decide(byKeeper, func(*catalog.Catalog) (catalog.Decision, error) { return d, nil }); err != nil {
				t.Fatal(err)
			}
		}
	}
	decide(catalog.Claimed{Claim: 1}, catalog.Uploading{Pack: 2}, catalog.Uploaded{Pack: 2}, catalog.Evicted{Pack: 2})
	if err := s.mergeThese(1, 2, 3); err != nil || !slices.Equal(s.packIDs(), []uint64{1, 2, 3, 4}) {
		t.Errorf("packs %v, %v", s.packIDs(), err)
	}
	decide(catalog.Hydrated{Pack: 2})
	if err := s.mergeThese(1, 2, 3); err != nil || !slices.Equal(s.packIDs(), []uint64{4, 5}) {
		t.Errorf("packs %v, %v", s.packIDs(), err)
	}
	s.same("merged")
	s.chained("merged")
}

// Pieces are not joined against the limits of a stream, even where that was planned before it had any.
func TestAMergeThatWasPlannedBeforeALimit(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	limit := func(records int64) {
		err := s.c.decide(byKeeper, func(*catalog.Catalog) (catalog.Decision, error) {
			return catalog.Limited{Ordinal: 1, Own: true, Limits: catalog.Limits{MaxRecords: records}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	limit(18*joinedPart - 1)
	if err := s.mergeThese(1, 2, 3); err != nil || !slices.Equal(s.packIDs(), []uint64{1, 2, 3}) {
		t.Errorf("packs %v, %v", s.packIDs(), err)
	}
	limit(18 * joinedPart)
	if err := s.mergeThese(1, 2, 3); err != nil || !slices.Equal(s.packIDs(), []uint64{4}) {
		t.Errorf("packs %v, %v", s.packIDs(), err)
	}
}
