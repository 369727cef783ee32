package coordinator

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// manyFiles is a catalog of so many sealed files with a run of each of so many streams, all of them packed and
// recycled but for the last ones.
func manyFiles(tb testing.TB, files, streams, hot int) *catalog.Catalog {
	c := catalog.New()
	apply := func(d catalog.Decision) {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			tb.Fatal(err)
		}
	}
	for i := range streams {
		apply(catalog.Created{Ordinal: uint32(i + 1), Name: fmt.Sprint("stream ", i), TimeMs: 1})
	}
	for n := 1; n <= files; n++ {
		d := catalog.Sealed{File: uint64(n), DataEnd: 1 << 19, Size: 1 << 20}
		p := catalog.Packed{Pack: uint64(n), File: d.File, Size: 1 << 18}
		for i := range streams {
			r := catalog.Run{Ordinal: uint32(i + 1), First: uint64(n), Last: uint64(n)}
			d.Runs = append(d.Runs, r)
			p.Segments = append(p.Segments, catalog.Segment{Ordinal: r.Ordinal, First: r.First, Last: r.Last, Off: int64(i) * 5000, Len: 5000})
		}
		apply(d)
		if n > files-hot {
			continue
		}
		apply(p)
		apply(catalog.Recycled{File: d.File})
	}
	return c
}

// benched is a coordinator over a catalog of files and packs that are not there, in a life in which something was appended.
func benched(tb testing.TB, cat *catalog.Catalog) *Coordinator {
	mem := memfs.New(1)
	tier, _, err := warm.Open(warm.Config{FS: mem, Next: 1})
	if err != nil {
		tb.Fatal(err)
	}
	ledger := ledger.New(cat)
	rec, err := journal.Recover(context.Background(), journal.Config{FS: mem, FileSize: testFileSize, MaxUnflushed: 1 << 20, Random: mem.Uint64}, journal.Start{}, false, ledger)
	if err != nil {
		tb.Fatal(err)
	}
	j := rec.Attach(nil, nil)
	if err := j.Supply.Activate(nil); err != nil {
		tb.Fatal(err)
	}
	return New(Config{FS: mem, Journal: j, Ledger: ledger, Warm: tier, Retain: retention.Config{Now: time.Now}})
}

// BenchmarkState is what one event costs the coordinator before it acts: with 100,000 segments in packs, and with as many
// sealed files that were not cut.
func BenchmarkState(b *testing.B) {
	for _, bench := range []struct {
		name                string
		files, streams, hot int
		uncut               bool
	}{
		{"segments=100000", 100, 1000, 16, false},
		{"files=10000", 10_000, 1, 10_000, false},
		{"files=10000,oneDamaged", 10_000, 1, 10_000, true},
	} {
		b.Run(bench.name, func(b *testing.B) {
			c := benched(b, manyFiles(b, bench.files, bench.streams, bench.hot))
			if bench.uncut {
				c.st().Files.Edit(1).Uncut = sched.Uncut{Err: memfs.ErrIO, Final: true}
			}
			b.ReportAllocs()
			for b.Loop() {
				if a := c.next(&everyone, 0); a.Kind == Activate {
					b.Fatal(a)
				}
			}
		})
	}
}

// agrees holds what the catalog knows against a look through all files.
func (s *store) agrees() {
	s.t.Helper()
	var known, seen State
	s.c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		s.c.files(cat, st, &known)
		s.c.through(cat, st, &seen)
	})
	if known.Packed == known.Dead {
		known.Packed = seen.Packed // it goes because it is dead
	}
	if known != seen {
		s.t.Errorf("the catalog knows %+v, and a look through all files says %+v", known, seen)
	}
}

// Who waits for the room that a merge is to give back waits for the merger to look whenever something has changed, and no longer for
// a merge that has failed.
func TestNobodyWaitsForTheRoomOfAMergeThatFailed(t *testing.T) {
	s, _ := bulk(t)
	defer s.end()
	at, keeps := s.j.Changed().At(), workers[0].does
	s.c.st().Merges.Frees = true
	if !s.c.state(keeps, at).MergeFrees || !s.c.awaitsMerger {
		t.Error("what was found before the last change counts for good")
	}
	s.c.choices.Advance(at)
	if !s.c.state(keeps, at).MergeFrees || s.c.awaitsMerger {
		t.Error("nobody waits for a merge")
	}
	s.mem.SetFree(0)
	s.c.merging.next = group{packs: []uint64{1, 2}}
	s.c.do(Action{Kind: Merge}, at)
	if s.c.LastError(Merge) == nil {
		t.Fatal("a merge on a full disk")
	}
	if s.c.state(keeps, at).MergeFrees {
		t.Error("a merge that failed still counts")
	}
	s.mem.SetFree(-1)
}

// Where there are many packs the merger looks beside a cut. If that cut then finds no room, appends wait until the merger has looked again.
func TestAMergeMayGiveRoomBackToACutThatFailsBehindALook(t *testing.T) {
	s := newPacked(t, memfs.New(1), manyMore+1)
	defer s.end()
	s.c.cfg.Merge.From = 1
	at := s.j.Changed().At()
	s.c.state(1<<Merge, at)
	s.c.fail(Cut, fsys.ErrNoSpace, at)
	if !s.c.state(workers[0].does, at).MergeFrees {
		t.Error("what the merger found before the cut failed counts for good")
	}
	s.c.state(1<<Merge, at)
	if s.c.state(workers[0].does, at); s.c.awaitsMerger {
		t.Error("what the merger found behind that does not count")
	}
}

// Who asks for the room of free files may have trimmed others a moment ago. They go when that is known, or the others would be kept.
func TestFreeFilesGoBehindWhatBecomesFree(t *testing.T) {
	s, _ := bulk(t)
	defer s.end()
	next := s.c.Reclaim()
	if s.c.state(workers[0].does, next-1).ToRelease {
		t.Error("they go by a plan that was begun before")
	}
	if !s.c.state(workers[0].does, next).ToRelease {
		t.Error("they do not go")
	}
}
