package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/merge"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/warm"
)

// newPacked returns a store whose oldest files are packs only: as many as are given, with some more that are not cut. In
// each there are six records of both streams.
func newPacked(t *testing.T, mem *memfs.Mem, packs int) *tidal {
	t.Helper()
	s := newTidal(t, mem, packs+1)
	s.pack(packs)
	return s
}

// mergeThese merges these packs, whatever the plan thinks of it.
func (s *tidal) mergeThese(packs ...uint64) error {
	s.c.merging.next = group{packs: packs}
	err := s.c.act(Action{Kind: Merge, Pack: packs[0]})
	for pack, _ := unread(s.c.st()); err == nil && pack != 0; pack, _ = unread(s.c.st()) {
		err = s.c.act(Action{Kind: Remove, Pack: pack})
	}
	return err
}

// packIDs are the packs there are.
func (s *store) packIDs() (ids []uint64) {
	s.ledger.Read(func(c *catalog.Catalog) {
		for p := range c.Packs() {
			ids = append(ids, p.Pack)
		}
	})
	return ids
}

// stopAt runs do and calls at once, at the change of the disk of that number, whoever makes it; nothing else changes
// meanwhile. It returns what that was, and when nothing is under way any more.
func stopAt(mem *memfs.Mem, stop int, at func(what string), do func()) (what string) {
	var mu sync.Mutex
	n := 0
	mem.SetHook(func(op *memfs.Op) error {
		if !op.Kind.Changes() {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if n++; n-1 == stop {
			what = op.String()
			at(what)
		}
		return nil
	})
	do()
	mem.SetHook(nil)
	mu.Lock() // a file may be prepared beside
	defer mu.Unlock()
	n = stop + 1
	return what
}

// Wherever a merge is stopped, readers read everything at that moment, and so do those of the next life after the process
// or the machine died there.
func TestEverythingIsReadWhereverAMergeStops(t *testing.T) {
	t.Run("one slice", func(t *testing.T) { mergeStops(t, merge.SliceHolds) })
	t.Run("many slices", func(t *testing.T) { mergeStops(t, 1) })
}

func mergeStops(t *testing.T, holds int64) {
	for stop := 0; ; stop++ {
		s := newPacked(t, memfs.New(1), 3)
		s.c.cfg.SliceHolds = holds
		s.trim(s.lanes[0], 4) // in the middle of its first segment
		s.trim(s.lanes[1], 8) // behind its first segment
		var killed, crashed *memfs.Mem
		at := stopAt(s.mem, stop, func(what string) {
			s.same("at " + what)
			killed, crashed = s.mem.Kill(newRand(uint64(stop))), s.mem.Crash(newRand(uint64(stop)), memfs.Loss{})
		}, func() {
			if err := s.mergeThese(1, 2, 3); err != nil {
				t.Fatal(err)
			}
		})
		s.same("at the end")
		s.whole("at the end")
		s.chained("at the end")
		if ids := s.packIDs(); !slices.Equal(ids, []uint64{4}) {
			t.Fatalf("packs %v are left", ids)
		}
		if at == "" {
			if stop < 12 {
				t.Errorf("there were %d operations", stop)
			}
			return
		}
		s.end()
		for how, mem := range map[string]*memfs.Mem{"killed": killed, "crashed": crashed} {
			next := s.reopened(mem)
			next.same(how + " at " + at)
			next.more(1)
			next.settle()
			next.same(how + " at " + at + ", and settled")
			next.whole(how + " at " + at)
			if slices.Contains(next.packIDs(), 1) {
				if err := next.mergeThese(1, 2, 3); err != nil {
					t.Fatalf("%s at %s, and merged: %v", how, at, err)
				}
			}
			next.same(how + " at " + at + ", and merged")
			next.whole(how + " at " + at + ", and merged")
			next.chained(how + " at " + at + ", and merged")
			next.end()
		}
	}
}

// chained fails unless the digest of each segment goes on from that of the one before, and ends in what hashing its
// records gives, with all that is left out.
func (s *tidal) chained(what string) {
	s.t.Helper()
	b := locator.New(locator.Config{Ledger: s.ledger, Warm: s.warm, Store: s.found.Store})
	for i, l := range s.lanes {
		var state catalog.StreamState
		s.ledger.Read(func(c *catalog.Catalog) { state, _ = c.ByOrdinal(l.Ordinal) })
		d, _ := segment.NewDigester(nil)
		next := uint64(1)
		hash := func(until uint64) {
			for ; next <= until; next++ {
				d.Add(segment.Record{Seq: next, TimeMs: 1, Payload: []byte(s.want[i][next-1])})
			}
		}
		for _, r := range state.Segments {
			run, err := s.j.Records.RunOf(b.OnDisk(l.Ordinal, r), l.Ordinal)
			if err != nil || run.Restarted || run.First != r.First || run.Last != r.Last {
				s.t.Fatalf("%s: segment %+v: %+v, %v", what, r, run, err)
			}
			if hash(r.First - 1); !slices.Equal(d.State(), run.Before) {
				s.t.Errorf("%s: stream %d: the segment from record %d on begins in another state", what, i, r.First)
			}
			if hash(r.Last); !slices.Equal(d.State(), run.After) {
				s.t.Errorf("%s: stream %d: the segment up to record %d ends in another state", what, i, r.Last)
			}
		}
	}
}

// What fails once is done again, as if nothing had happened: nothing is lost and nothing is left behind.
func TestMergesThatFailAreDoneAgain(t *testing.T) {
	for stop := 0; ; stop++ {
		s := newPacked(t, memfs.New(1), 3)
		var mu sync.Mutex
		n, at := 0, ""
		s.mem.SetHook(func(op *memfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if !strings.HasPrefix(op.Name, warm.Dir) {
				return nil
			}
			if n++; n-1 != stop {
				return nil
			}
			at = op.String()
			return memfs.ErrIO
		})
		failed := s.mergeThese(1, 2, 3)
		s.mem.SetHook(nil)
		s.same("after the failure of " + at)
		if failed != nil && slices.Contains(s.packIDs(), 1) {
			s.whole("after the failure of " + at)
			s.c.merging.excluded = map[uint64]error{}
			if err := s.mergeThese(1, 2, 3); err != nil {
				t.Fatalf("%s fails, and again: %v", at, err)
			}
		}
		s.same("after " + at + " was done again")
		if failed == nil || !strings.HasPrefix(at, "remove") && !strings.HasPrefix(at, "sync-dir") {
			s.whole("after " + at + " was done again")
		}
		if at == "" {
			if stop < 12 {
				t.Errorf("there were %d operations", stop)
			}
			return
		}
		s.end()
	}
}

// A deleted stream's bytes go with the next merge, and what is trimmed of another one.
func TestWhatIsDeadIsLeftOut(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	s.decide(catalog.Deleted{Ordinal: s.lanes[1].Ordinal}, ledger.Hooks{})
	s.trim(s.lanes[0], 10)
	s.lanes, s.want = s.lanes[:1], s.want[:1]
	if err := s.mergeThese(1, 2, 3); err != nil {
		t.Fatal(err)
	}
	s.same("merged")
	s.chained("merged")
	var p catalog.PackState
	s.ledger.Read(func(c *catalog.Catalog) { p, _ = c.Pack(4) })
	if len(p.Segments) != 1 || p.Segments[0].First != 10 || p.Segments[0].Last != 18 || p.Oldest != 1 || p.File != 3 {
		t.Fatalf("the pack is %+v", p)
	}
	raw := make([]byte, p.Segments[0].Len)
	pack, err := s.warm.Pack(4)
	if err != nil || !pack.Acquire() {
		t.Fatal(err)
	}
	defer pack.Release()
	if _, err := pack.ReadAt(raw, 0); err != nil {
		t.Fatal(err)
	}
	for _, gone := range []string{"9 of stream 0", "of stream 1"} {
		if strings.Contains(string(raw), gone) {
			t.Errorf("%q is still there", gone)
		}
	}
}

// Many streams that trickle through many files end in few packs, with the entries of as many segments.
func TestManyTricklingStreamsTakeFewSegments(t *testing.T) {
	const streams, files = 20, 60
	s := openSized(t, memfs.New(1), false, 64<<10)
	lanes := make([]*journal.Lane, streams)
	for i := range lanes {
		lanes[i] = s.create(fmt.Sprintf("stream %03d", i))
	}
	for file := range files {
		for i, l := range lanes {
			s.append(l, fmt.Sprintf("%d of %d", file, i))
		}
		s.roll()
		s.settle()
	}
	segments, runs := 0, 0
	s.ledger.Read(func(c *catalog.Catalog) {
		for st := range c.Streams() {
			segments, runs = segments+len(st.Segments), runs+len(st.Runs)
		}
	})
	packs := s.warmPacks()
	t.Logf("%d streams in %d files: %d packs with %d segments, %d runs in hot files", streams, files, packs, segments, runs)
	if limit := mergeFrom * streams; segments > limit || packs > mergeFrom {
		t.Errorf("%d segments in %d packs, no more than %d were to be expected", segments, packs, limit)
	}
	for i, l := range lanes {
		got, err := s.read(l)
		if err != nil || len(got) != files || got[files-1] != fmt.Sprintf("%d of %d", files-1, i) {
			t.Fatalf("stream %d: %d records, %v", i, len(got), err)
		}
	}
}

// A pack half of which is dead is written again by itself once nothing else is to be done, and its room comes back.
func TestAHalfDeadPackIsWrittenAgain(t *testing.T) {
	s := newPacked(t, memfs.New(1), 2)
	s.done()
	s.trim(s.lanes[0], 13)
	s.settle()
	if did := s.done(); !slices.Contains(did, "merge") {
		t.Errorf("what was done: %q", did)
	}
	s.same("settled")
	s.chained("settled")
	s.whole("settled")
	s.ledger.Read(func(c *catalog.Catalog) {
		for _, w := range c.Weights(slices.Collect(c.PackIDs())) {
			if w.Raw != w.Live {
				t.Errorf("%+v", w)
			}
		}
	})
}

// A merge of packs in which something does not verify is given up, and they are left alone in this life; others are not.
func TestADamagedPackIsNotMerged(t *testing.T) {
	s := newPacked(t, memfs.New(1), 4)
	s.mem.FlipBit(warm.Name(2), 300)
	var damage *read.DamageError
	if err := s.mergeThese(1, 2, 3); !errors.As(err, &damage) {
		t.Fatalf("the merge: %v", err)
	}
	if len(s.c.merging.excluded) != 1 || s.c.merging.excluded[2] == nil {
		t.Errorf("left are %v", s.c.merging.excluded)
	}
	s.whole("after the attempt")
	if ids := s.packIDs(); !slices.Equal(ids, []uint64{1, 2, 3, 4}) {
		t.Errorf("packs %v", ids)
	}
	s.ledger.Read(func(c *catalog.Catalog) {
		for _, w := range c.Weights(slices.Collect(c.PackIDs())) {
			if s.c.mayMerge(w) != (w.Pack != 2) {
				t.Errorf("pack %d may be merged: %v", w.Pack, w.Pack == 2)
			}
		}
	})
	if err := s.mergeThese(3, 4); err != nil {
		t.Error(err)
	}
}

// Segments between which records are missing are not joined, and that is no failure.
func TestWhatDoesNotFollowIsNotJoined(t *testing.T) {
	s := newPacked(t, memfs.New(1), 4)
	if err := s.mergeThese(1, 3, 4); err != nil || !s.c.merging.parted[3] {
		t.Fatalf("parted at %v, %v", s.c.merging.parted, err)
	}
	s.whole("after the attempt")
	if ids := s.packIDs(); !slices.Equal(ids, []uint64{1, 2, 3, 4}) {
		t.Errorf("packs %v", ids)
	}
	s.same("after the attempt")
}

// bulk is a store with packs that are large enough for a merge to let others go first.
func bulk(t *testing.T) (s *store, l *journal.Lane) {
	t.Helper()
	s = openSized(t, memfs.New(1), true, 2<<20)
	l = s.create("a")
	for range 4 {
		for range 8 {
			s.append(l, strings.Repeat("x", 200<<10))
		}
		s.roll()
		s.settle()
	}
	s.c.cfg.HotOnly = false
	for _, do := range []func() error{
		func() error { return s.c.cut(1) }, func() error { return s.c.cut(2) }, s.c.snapshot, s.c.snapshot,
		func() error { return s.c.recycle(1) }, func() error { return s.c.recycle(2) },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}
	s.done()
	return s, l
}

// Files are cut while packs are merged, into packs of other ids, and all are there in the end and in the next life.
func TestFilesAreCutBesideAMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := bulk(t)
		begun, goesOn := atomic.Bool{}, make(chan struct{})
		s.mem.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpWrite && strings.HasPrefix(op.Name, warm.Dir) && !begun.Swap(true) {
				<-goesOn
			}
			return nil
		})
		s.c.merging.next = group{packs: []uint64{1, 2}}
		merged := make(chan error, 1)
		go func() { merged <- s.c.merge() }()
		for !begun.Load() {
			<-time.After(time.Millisecond)
		}
		if err := s.c.cut(3); err != nil {
			t.Fatal(err)
		}
		close(goesOn)
		if err := errors.Join(<-merged, s.c.cut(4)); err != nil {
			t.Fatal(err)
		}
		if ids := s.packIDs(); !slices.Equal(ids, []uint64{3, 4, 5}) {
			t.Errorf("packs %v", ids)
		}
		if got, err := s.read(l); err != nil || len(got) != 32 {
			t.Errorf("%d records, %v", len(got), err)
		}
		next := openSized(t, s.kill(), false, 2<<20)
		if got, err := next.read(next.j.Lane(l.Ordinal)); err != nil || len(got) != 32 {
			t.Errorf("the next life reads %d records, %v", len(got), err)
		}
		next.end()
	})
}

// A merge ends when one of its packs is dropped, and when the store closes; nothing of it is left.
func TestAMergeThatIsOvertakenLeavesNothing(t *testing.T) {
	for _, what := range []string{"dropped", "stopped"} {
		s, l := bulk(t)
		done := false
		s.mem.SetHook(func(op *memfs.Op) error {
			if op.Kind != memfs.OpWrite || !strings.HasPrefix(op.Name, warm.Dir) || done {
				return nil
			}
			done = true
			if what == "stopped" {
				s.c.Stop()
				return nil
			}
			s.trim(l, 9)
			return s.c.drop()
		})
		s.c.merging.next = group{packs: []uint64{1, 2}}
		err := s.c.merge()
		s.mem.SetHook(nil)
		if want := map[string]error{"dropped": errOvertaken, "stopped": errStopped}[what]; !errors.Is(err, want) {
			t.Errorf("%s: %v", what, err)
		}
		for _, name := range s.names(warm.Dir) {
			if strings.HasSuffix(name, ".tmp") {
				t.Errorf("%s: %s is left", what, name)
			}
		}
		if what == "dropped" {
			s.settle()
			if ids := s.packIDs(); slices.Contains(ids, 1) {
				t.Errorf("packs %v", ids)
			}
			if got, err := s.read(l); err != nil || len(got) != 24 {
				t.Errorf("%d records, %v", len(got), err)
			}
		}
		s.end()
	}
}

// Who reads in a pack that is merged goes on in the new one; the old one stays until then.
func TestAMergedPackStaysWhileItIsRead(t *testing.T) {
	s := newPacked(t, memfs.New(1), 3)
	p, err := s.warm.Pack(2)
	if err != nil || !p.Acquire() {
		t.Fatal(err)
	}
	c := s.j.Records.Cursor(&s.lanes[0].Stream, 1)
	defer c.Release()
	for c.Seq() < 8 {
		if !c.Holds() {
			if err := c.Fill(); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := c.Next(); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.mergeThese(1, 2, 3); err != nil {
		t.Fatal(err)
	}
	if got := s.names(warm.Dir); !slices.Equal(got, []string{"0000000000000002.pack.zst", "0000000000000004.pack.zst"}) {
		t.Errorf("there are %q", got)
	}
	if kind, err := s.step(); kind == Remove || err != nil {
		t.Errorf("%s: %v", actionNames[kind], err)
	}
	if _, err := p.ReadAt(make([]byte, 100), 0); err != nil {
		t.Errorf("the pack that is read: %v", err)
	}
	p.Release()
	s.settle()
	s.whole("released")
	for c.Seq() <= 18 {
		if !c.Holds() {
			if err := c.Fill(); err != nil {
				t.Fatal(err)
			}
		}
		r, err := c.Next()
		if err != nil || string(r.Payload) != s.want[0][r.Seq-1] {
			t.Fatalf("record %d: %v", r.Seq, err)
		}
	}
}
