package append_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/kit"
)

// busyDisk is a slow disk from which the sealer and the cutter read 250 MB a second.
type busyDisk struct {
	*memfs.Mem
	uncut int64
}

// MostUncut is how much may wait to be cut.
func (d *busyDisk) MostUncut() int64 { return d.uncut }

func newBusyDisk(uncut int64) *busyDisk { return &busyDisk{newSlowDisk(4), uncut} }

// newSlowDisk takes as long on each machine: a fifth of a millisecond for a sync, and perByte to read a byte.
func newSlowDisk(perByte time.Duration) *memfs.Mem {
	d := memfs.New(1)
	d.SetHook(func(op *memfs.Op) error {
		switch op.Kind {
		case memfs.OpSync:
			<-time.After(200 * time.Microsecond)
		case memfs.OpRead:
			<-time.After(time.Duration(op.Len) * perByte)
		}
		return nil
	})
	return d
}

// lines are records that compress well.
func lines(n int) [][]byte {
	all := make([][]byte, n)
	for i := range all {
		all[i] = fmt.Appendf(nil, "%099d\n", i)
	}
	return all
}

// load has 64 writers append until enough is true, and returns what the first of them met.
func load(t *testing.T, s *aof.Store, enough func(aof.Stats) bool) (failed error) {
	var writers sync.WaitGroup
	var over atomic.Bool
	var one sync.Mutex // writer at a time tells
	for i := range 64 {
		st := kit.Create(t, s, fmt.Sprint(i))
		writers.Go(func() {
			for !over.Load() {
				_, err := st.Append(kit.Ctx, lines(100)...)
				one.Lock()
				if failed = cmp.Or(failed, err); failed != nil || enough(s.Stats()) {
					over.Store(true)
				}
				one.Unlock()
			}
		})
	}
	writers.Wait()
	return failed
}

func TestPacksAreCutUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := kit.OpenOn(t, newBusyDisk(0), aof.Options{HotFileSize: 256 << 10, HotBudget: 64 << 20}) // 8 MiB may wait for the end of a burst
		if err := load(t, s, func(st aof.Stats) bool { return st.Sealed >= 100 }); err != nil {
			t.Fatal(err)
		}
		if st := s.Stats(); st.Cut < 10 {
			t.Errorf("%d files were sealed, and %d were cut", st.Sealed, st.Cut)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// What waits to be cut stays below its limit, whatever is appended: appends wait for it.
func TestAppendsWaitForCutting(t *testing.T) {
	for _, policy := range []aof.WhenFull{aof.FailWhenFull, aof.WaitWhenFull} {
		synctest.Test(t, func(t *testing.T) {
			const most, file = 2 << 20, 256 << 10
			s := kit.OpenOn(t, newBusyDisk(most), aof.Options{HotFileSize: file, WhenFull: policy})
			waiting, refused := 0, false
			err := load(t, s, func(st aof.Stats) bool {
				waiting = max(waiting, st.Queues.Cut.Waiting)
				if !refused {
					_, err := kit.Stream(t, s, "0").TryAppend(lines(100)...)
					var b *aof.WouldBlockError
					refused = errors.As(err, &b) && b.Kind == aof.BlockAdmission
				}
				return st.Sealed >= 100
			})
			if err != nil || !refused || waiting > most/file+4 {
				t.Errorf("%v: %v; %d files waited to be cut; a Try form was told to wait: %v", policy, err, waiting, refused)
			}
			kit.Expect(t, "close", s.Close(), nil)
		})
	}
}

// If nothing can be cut, appends that do not wait for room are told why; trims go on.
func TestAppendsAreToldWhyNothingIsCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newBusyDisk(2 << 20)
		s := kit.OpenOn(t, d, aof.Options{HotFileSize: 256 << 10, WarmBudget: 1 << 20})
		st := kit.Create(t, s, "s")
		var err error
		for err == nil {
			b := make([]byte, 10_000)
			for i := range b { // does not compress
				b[i] = byte(d.Uint64())
			}
			_, err = st.Append(kit.Ctx, b)
		}
		var full *aof.FullError
		if !errors.As(err, &full) || !strings.Contains(err.Error(), "waiting to be compressed") ||
			!strings.Contains(err.Error(), "budget of 1.0 MiB") {
			t.Errorf("%v", err)
		}
		for seq := aof.Seq(1); seq < st.Bounds().Next; seq += 7 {
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, seq), nil)
		}
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next), nil)
		if _, err := st.Append(kit.Ctx, lines(100)...); err != nil {
			t.Errorf("behind the trims: %v", err)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// Once appends are refused, the store has all the time that it wants: what it holds is in packs then, as far as these have room. A budget
// leaves room for what a file system may add to each file, and packs leave some to be written again.
func TestAFullStoreHasCompressedWhatItCan(t *testing.T) {
	for _, budget := range []int64{640 << 10, 2 << 20} {
		synctest.Test(t, func(t *testing.T) {
			s := kit.OpenOn(t, memfs.New(1), aof.Options{HotFileSize: 256 << 10, HotBudget: 4 << 20, WarmBudget: budget})
			st := kit.Create(t, s, "s")
			var err error
			for err == nil {
				_, err = st.Append(kit.Ctx, lines(100)...)
			}
			<-time.After(time.Hour)
			_, err = st.Append(kit.Ctx, lines(100)...)
			now, most := s.Stats(), int64(0)
			for _, p := range s.Packs() {
				most = max(most, p.Bytes)
			}
			free := now.WarmBudget - now.WarmBytes - int64(len(s.Packs()))*4<<10 - 16<<10
			if uncut := now.Queues.Cut.Waiting; err != nil && uncut > 0 && free > 6*most {
				t.Errorf("%d files wait to be cut, the largest pack has %d bytes, there is room for %d, and an append is refused: %v", uncut, most, free, err)
			}
			if len(s.Packs()) < 20 {
				t.Errorf("the store is full with %d packs", len(s.Packs()))
			}
			kit.Expect(t, "close", s.Close(), nil)
		})
	}
}

func TestAnImportKeepsToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		s := kit.OpenOn(t, newBusyDisk(0), aof.Options{HotFileSize: 64 << 10})
		st, err := s.CreateStream(kit.Ctx, "s", &aof.StreamOptions{Retention: &aof.Retention{MaxBytes: limit}})
		if err != nil {
			t.Fatal(err)
		}
		batch := make([]aof.Entry, 100)
		for i, line := range lines(100) {
			batch[i].Data = line
		}
		for range 2100 { // 21 times the limit
			if _, err := st.AppendBatch(kit.Ctx, &aof.Batch{Records: batch, Ack: aof.AckAccepted}); err != nil {
				t.Fatal(err)
			}
		}
		kit.Expect(t, "wait", st.WaitDurable(kit.Ctx, st.Bounds().Next-1), nil)
		b := st.Bounds()
		if held := int64(b.Next-b.First) * 100; held > 4*limit {
			t.Errorf("a stream with a limit of %d bytes holds %d", limit, held)
		}
		aoftest.Check(t, s)
		kit.Expect(t, "close", s.Close(), nil)
	})
}
