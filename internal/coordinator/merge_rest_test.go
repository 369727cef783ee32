package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// In a life in which nothing was appended yet nothing is merged: to open a store writes nothing.
func TestNothingIsMergedBeforeTheFirstAppend(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.trim(s.lanes[0], 13)
	there := s.names(warm.Dir)
	next := s.reopened(s.kill())
	next.c.cfg.Merge = MergeOften{1, 1}
	next.settle()
	if did := next.done(); len(did) > 0 {
		t.Errorf("what was done: %q", did)
	}
	if names := next.names(warm.Dir); !slices.Equal(names, there) {
		t.Errorf("there are %q", names)
	}
	next.more(1)
	next.settle()
	if did := next.done(); !slices.Contains(did, "merge") {
		t.Errorf("what was done: %q", did)
	}
}

// While a file between two packs is not cut they are not merged: what it holds would come to lie before some of what
// the merged pack holds, and behind the rest.
func TestPacksAreNotMergedAcrossAFileThatIsNotCut(t *testing.T) {
	s := &tidal{store: openStore(t, memfs.New(1), true)}
	for _, name := range []string{"a", "b"} {
		s.lanes, s.want = append(s.lanes, s.create(name)), append(s.want, nil)
	}
	for _, lanes := range [][]int{{0}, {1}, {0, 1}, {0}} { // what is in each file
		for _, i := range lanes {
			rec := fmt.Sprintf("%d of stream %d", len(s.want[i])+1, i)
			s.append(s.lanes[i], rec)
			s.want[i] = append(s.want[i], rec)
		}
		s.roll()
		s.settle()
	}
	s.more(1)
	s.c.cfg.HotOnly = false
	for _, a := range []Action{
		{Kind: Cut, File: 1},
		{Kind: Cut, File: 3},
		{Kind: Cut, File: 4},
		{Kind: Snapshot},
		{Kind: Snapshot},
		{Kind: Recycle, File: 1},
		{Kind: Recycle, File: 3},
		{Kind: Recycle, File: 4},
	} {
		if err := s.c.act(a); err != nil {
			t.Fatal(err)
		}
	}
	s.c.st().Files.Edit(2).Uncut = sched.Uncut{Err: memfs.ErrIO, Final: true} // as if something in it did not verify
	s.c.cfg.Merge = MergeOften{1, 1}
	s.settle()
	if ids := s.packIDs(); !slices.Equal(ids, []uint64{1, 4}) {
		t.Errorf("packs %v", ids)
	}
	s.c.st().Files.Delete(2)
	s.settle()
	s.same("with all of it cut")
	s.chained("with all of it cut")
}

// What a merged pack says of itself fits into a file: more packs are not merged at once, and nothing is written again and
// again in vain.
func TestAMergeThatCouldNotBeDecidedIsNotTried(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	most := int(journal.BatchRoom(testFileSize)/2) - catalog.MergedBound(2, 0, 0)
	per := catalog.MergedBound(2, 1, 0) - catalog.MergedBound(2, 0, 0)
	if g := (group{packs: []uint64{1, 2}, joins: most / per}); !s.c.roomFor(g) {
		t.Error("there is room")
	}
	if g := (group{packs: []uint64{1, 2}, joins: most/per + 1}); s.c.roomFor(g) {
		t.Error("there is no room")
	}
	all := weights(1<<20, 1<<20, 1<<20, 1<<20)
	g, _ := planMerge(all, MergeOften{0, 1}, always, always, room)
	if want := all[0].LiveSegments * len(g.packs); g.joins != want {
		t.Errorf("%d segments of %d", g.joins, want)
	}
}

// A merge whose decision is refused waits for other packs before it is tried again, and leaves nothing.
func TestAMergeThatIsRefusedWaits(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.settle()
	s.mem.SetHook(func(op *memfs.Op) error {
		if op.Kind != memfs.OpRename || !strings.HasPrefix(op.Name, warm.Dir) {
			return nil
		}
		s.mem.SetHook(nil)
		s.trim(s.lanes[0], 7)
		s.trim(s.lanes[1], 7)
		s.decide(catalog.Dropped{Pack: 1}, ledger.Hooks{}) // the first of them goes at the last moment
		return s.c.cfg.Warm.Drop(1)
	})
	err := s.mergeThese(1, 2, 3)
	if !errors.Is(err, errOvertaken) {
		t.Fatalf("merged: %v", err)
	}
	s.whole("refused")
	s.same("refused")
	s.c.cfg.Merge = MergeOften{1, 1}
	s.done()
	s.settle()
	if did := s.done(); slices.Contains(did, "merge") {
		t.Errorf("what was done: %q", did)
	}
}

// A merge that failed is tried again after a while, although nothing has changed since: appends may wait for the room that it gives back.
func TestAMergeThatFailedIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newPacked(t, memfs.New(1), 3)
		s.c.cfg.Merge = MergeOften{1, 1}
		s.mem.SetHook(func(op *memfs.Op) error {
			if strings.HasPrefix(op.Name, warm.Dir) && op.Kind.Changes() {
				return memfs.ErrIO
			}
			return nil
		})
		s.work()
		if err := s.c.LastError(Merge); !errors.Is(err, memfs.ErrIO) {
			t.Fatalf("the disk fails, and the merge: %v", err)
		}
		s.mem.SetHook(nil)
		before := s.j.Changed().At()
		<-time.After(time.Until(s.c.looksAt(&worker{name: byMerger})))
		if a := s.c.next(&everyone, before); a.Kind != Merge || s.j.Changed().At() != before {
			t.Errorf("%s comes next, after %d changes", actionNames[a.Kind], s.j.Changed().At()-before)
		}
	})
}

// warmRoom gives the store so many bytes for packs beside those that are there.
func (s *tidal) warmRoom(more int64) {
	s.t.Helper()
	for _, name := range s.names(warm.Dir) {
		more += s.mem.Taken(warm.Dir + "/" + name)
	}
	room, err := budget.New(s.mem, more, budget.Everybody, warm.Dir)
	if err != nil {
		s.t.Fatal(err)
	}
	s.c.cfg.WarmRoom = room
}

// A merge that gives no room back leaves as much as another cut may need; one that does may use it.
func TestAMergeLeavesRoomForACut(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	g := group{packs: []uint64{1, 2}, bytes: 1 << 20}
	s.warmRoom(g.bytes + int64(len(s.names(warm.Dir))+1)*4<<10 + 16<<10) // with what the budget leaves for the file system and for small files
	if s.c.roomFor(g) {
		t.Error("there is room for the merge, and none for a cut beside it")
	}
	if g.frees = true; !s.c.roomFor(g) {
		t.Error("there is no room for a merge that gives some back")
	}
}

// A merge makes way when a cut beside it finds no room, unless it gives some back itself.
func TestAMergeMakesWayForACutWithoutRoom(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.warmRoom(0)
	if err := s.c.overtakes(group{packs: []uint64{1, 2}}); err != nil {
		t.Errorf("before the cut: %v", err)
	}
	s.c.do(Action{Kind: Cut, File: 4}, s.j.Changed().At())
	for _, frees := range []bool{false, true} {
		if err := s.c.overtakes(group{packs: []uint64{1, 2}, frees: frees}); errors.Is(err, errOvertaken) == frees {
			t.Errorf("gives room back: %v; %v", frees, err)
		}
	}
}
