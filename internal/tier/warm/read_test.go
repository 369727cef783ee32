package warm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/packs"
)

func TestProblemsAreReportedAndTheOthersServed(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 800)
	var known []packs.Known
	for id := uint64(1); id <= 4; id++ {
		known = append(known, write(t, tier, id, want))
	}
	if err := m.Remove(packName(2)); err != nil {
		t.Fatal(err)
	}
	h, err := m.OpenWrite(packName(3))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.Truncate(known[2].Size-1), h.Close()); err != nil {
		t.Fatal(err)
	}
	again, found := open(t, Config{FS: m, Packs: known, Next: 5})
	if len(found.Problems) != 2 || found.Problems[0].ID != 2 || !errors.Is(found.Problems[0].Err, fs.ErrNotExist) ||
		found.Problems[1].Name != packName(3) || !errors.Is(found.Problems[1].Err, packs.ErrDamaged) {
		t.Errorf("found %+v", found)
	}
	for _, id := range []uint64{1, 4} {
		same(t, get(t, again, id), want.raw, 4096)
		verify(t, again, id)
	}
	if _, err := again.Pack(2); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the missing pack: %v", err)
	}
	var bad *packs.DamageError
	if _, err := again.Pack(3); !errors.As(err, &bad) || bad.Off != 0 || bad.Len != known[2].Raw || bad.StoredOff != known[2].Size-1 {
		t.Errorf("the short pack: %v", err)
	}
	if damage, err := again.Verify(context.Background(), 3, func() {}); err != nil || len(damage) != 1 {
		t.Errorf("the short pack verifies with %v, %v", damage, err)
	}
	for _, id := range []uint64{2, 3} { // what cannot be read can be given up
		if err := again.Drop(id); err != nil {
			t.Error(err)
		}
	}
	if _, err := again.Pack(9); !errors.Is(err, ErrUnknown) {
		t.Errorf("a pack that never was: %v", err)
	}
}

func TestOnlyOurUnfinishedFilesGoAtOpen(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 100)
	for id := uint64(1); id <= 4; id++ {
		write(t, tier, id, want)
	}
	foreign := []string{
		"0000000000000009.pack.zst.tm", "000000000000000A.pack.zst.tmp", "0000000000000000.pack.zst.tmp", "9.pack.zst.tmp", "notes.tmp",
	}
	for _, name := range append([]string{"0000000000000009.pack.zst.tmp"}, foreign...) {
		f, err := m.Create(Dir + "/" + name)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	again, found := open(t, Config{FS: m, Next: 3})
	if fmt.Sprint(found.Dropped) != fmt.Sprint([]Stray{{1, found.Dropped[0].Size}, {2, found.Dropped[0].Size}}) ||
		len(found.Undecided) != 2 || found.Undecided[0].ID != 3 || found.Undecided[0].Size == 0 {
		t.Errorf("found %+v", found)
	}
	left := names(t, m)
	if len(left) != 4+len(foreign) {
		t.Errorf("there is %v", left)
	}
	if err := again.RemoveDropped(); err != nil {
		t.Fatal(err)
	}
	write(t, again, 3, makePack(t, 2, 50)) // what was not decided is replaced
	same(t, get(t, again, 3), makePack(t, 2, 50).raw, 4096)
	if err := again.Drop(4); err != nil { // or dropped
		t.Fatal(err)
	}
	if left = names(t, m); len(left) != 1+len(foreign) {
		t.Errorf("there is %v", left)
	}
	verify(t, again, 3)
}

func TestDropWaitsForLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: m, Next: 1})
		want := makePack(t, 1, 800)
		write(t, tier, 1, want)
		p := get(t, tier, 1)
		if !p.Acquire() {
			t.Fatal("no lease")
		}
		var dropped atomic.Bool
		done := make(chan error)
		go func() {
			err := tier.Drop(1)
			dropped.Store(true)
			done <- err
		}()
		synctest.Wait()
		if dropped.Load() || p.Acquire() {
			t.Error("dropped under a lease, or leased while it is dropped")
		}
		same(t, p, want.raw, 4096)
		if _, err := tier.Write(1, nil, nil, want.build); !errors.Is(err, fs.ErrExist) {
			t.Errorf("written while it is dropped: %v", err)
		}
		p.Release()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if list := names(t, m); len(list) > 0 {
			t.Errorf("there is %v", list)
		}
		if _, err := p.ReadAt(make([]byte, 10), 0); !errors.Is(err, ErrUnknown) {
			t.Errorf("read after it was dropped: %v", err)
		}
		if _, err := tier.Pack(1); !errors.Is(err, ErrUnknown) {
			t.Errorf("there is a pack: %v", err)
		}
		if err := tier.Drop(1); !errors.Is(err, ErrUnknown) {
			t.Errorf("dropped twice: %v", err)
		}
	})
}

// Who verifies a pack keeps nobody from dropping it: behind the next frame he is told that it is gone.
func TestAPackGoesWhileItIsVerified(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	write(t, tier, 1, makePack(t, 1, 2000))
	var ended <-chan struct{}
	frames := 0
	_, err := tier.Verify(context.Background(), 1, func() {
		if frames++; frames == 1 {
			ended, _ = tier.Retire(1)
		}
	})
	if frames != 1 || !errors.Is(err, ErrUnknown) {
		t.Errorf("%d frames, %v", frames, err)
	}
	select {
	case <-ended:
	default:
		t.Error("a lease is left")
	}
	if err := tier.Remove(1); err != nil {
		t.Error(err)
	}
}

// A failed read can itself cause the repair that retires the file.
func TestAVerificationKeepsTheErrorOfAPackThatGoes(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	write(t, tier, 1, makePack(t, 1, 20))
	failed := errors.New("no memory for the read")
	m.SetHook(func(op *memfs.Op) error {
		if op.Kind != memfs.OpRead {
			return nil
		}
		_, _ = tier.Retire(1)
		return failed
	})
	if _, err := tier.Verify(context.Background(), 1, func() {}); !errors.Is(err, failed) {
		t.Errorf("the verification ends with %v", err)
	}
	if err := tier.Remove(1); err != nil {
		t.Error(err)
	}
}

func TestADropThatFailsIsMadeUpFor(t *testing.T) {
	for _, kind := range []memfs.OpKind{memfs.OpRemove, memfs.OpSyncDir} {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: m, Next: 1})
		write(t, tier, 1, makePack(t, 1, 20))
		failing := true
		m.SetHook(func(op *memfs.Op) error {
			if failing && op.Kind == kind {
				return memfs.ErrIO
			}
			return nil
		})
		if err := tier.Drop(1); !errors.Is(err, memfs.ErrIO) {
			t.Errorf("%s fails: %v", kind, err)
		}
		if err := tier.RemoveDropped(); !errors.Is(err, memfs.ErrIO) {
			t.Errorf("%s fails again: %v", kind, err)
		}
		failing = false
		if err := tier.RemoveDropped(); err != nil {
			t.Error(err)
		}
		if list := names(t, m); len(list) > 0 {
			t.Errorf("there is %v", list)
		}
		rng := rand.New(rand.NewPCG(1, 1))
		if list := names(t, m.Crash(rng, memfs.RandomLoss(rng))); len(list) > 0 {
			t.Errorf("after a loss of power there is %v", list)
		}
		if n := 0; true {
			m.SetHook(func(*memfs.Op) error { n++; return nil })
			if err := tier.RemoveDropped(); err != nil || n > 0 {
				t.Errorf("with nothing to do: %v, %d operations", err, n)
			}
		}
	}
}

// A pack that was not decided after all, and whose file the disk does not let go, keeps its id from no other: or nothing
// would be cut any more in this life.
func TestAnUndecidedPackThatStaysIsReplaced(t *testing.T) {
	for _, kind := range []memfs.OpKind{memfs.OpRemove, memfs.OpSyncDir} {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: m, Next: 1})
		write(t, tier, 1, makePack(t, 1, 20))
		m.SetHook(func(op *memfs.Op) error {
			if op.Kind == kind {
				return memfs.ErrIO
			}
			return nil
		})
		if err := tier.Drop(1); !errors.Is(err, memfs.ErrIO) {
			t.Errorf("%s fails: %v", kind, err)
		}
		m.SetHook(nil)
		want := makePack(t, 2, 30)
		write(t, tier, 1, want)
		if err := tier.RemoveDropped(); err != nil {
			t.Error(err)
		}
		same(t, get(t, tier, 1), want.raw, 4096)
	}
}

// Whichever byte of the file is another, a read gives the right bytes or names a range that holds it, and Verify
// finds it. (A byte of the seek table may cost the frame it speaks of, or the pack.)
func TestDamageIsAnExactRange(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 2500)
	known := write(t, tier, 1, want)
	rng := rand.New(rand.NewPCG(9, 9))
	table, err := get(t, tier, 1).copy.Table(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ends := known.Size - table.Stored() // the frames do
	for i := range 60 {
		at := rng.Int64N(known.Size)
		if i < 20 {
			at = known.Size - 1 - int64(i)
		}
		change(t, m, packName(1), at, flip)
		fresh, _ := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 2})
		p := get(t, fresh, 1)
		good, whole := 0, int64(len(want.raw))
		for off := int64(0); off < whole; {
			b := make([]byte, min(100_000, whole-off))
			n, err := p.ReadAt(b, off)
			if !bytes.Equal(b[:n], want.raw[off:off+int64(n)]) {
				t.Fatalf("byte %d is another: wrong bytes at %d", at, off)
			}
			good += n
			if off += int64(n); err == nil {
				continue
			}
			var bad *packs.DamageError
			if !errors.As(err, &bad) || !errors.Is(err, packs.ErrDamaged) || bad.Pack != packName(1) || off < bad.Off || off >= bad.Off+bad.Len ||
				at < ends && (at < bad.StoredOff || at >= bad.StoredOff+bad.StoredLen) {
				t.Fatalf("byte %d is another: %v at %d", at, err, off)
			}
			off = bad.Off + bad.Len
		}
		if at < ends && int64(good) < whole-200_000 {
			t.Errorf("byte %d is another: only %d bytes of %d can be had", at, good, whole)
		}
		damage, err := fresh.Verify(context.Background(), 1, func() {})
		if err != nil || len(damage) != 1 || at < ends && (at < damage[0].StoredOff || at >= damage[0].StoredOff+damage[0].StoredLen) {
			t.Errorf("byte %d is another: verify says %v, %v", at, damage, err)
		}
		fresh.Close()
		change(t, m, packName(1), at, flip)
	}
	verify(t, tier, 1)
}

// Another pack of the same size under the name is noticed, if not by a read then by Verify.
func TestVerifyHoldsTheFileAgainstItsChecksum(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	known := write(t, tier, 1, makePack(t, 1, 100))
	known.Checksum++
	again, _ := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 2})
	if damage, err := again.Verify(context.Background(), 1, func() {}); err != nil || len(damage) != 1 || damage[0].Len != 0 {
		t.Errorf("%v, %v", damage, err)
	}
	known.Raw++
	other, _ := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 2})
	if _, err := get(t, other, 1).ReadAt(make([]byte, 1), 0); !errors.Is(err, packs.ErrDamaged) {
		t.Errorf("a table of another length: %v", err)
	}
}

// A disk that fails is an error and no damage, and is not remembered.
func TestAFailedReadIsNotDamage(t *testing.T) {
	want := makePack(t, 1, 800)
	for fail := 0; ; fail++ {
		m := memfs.New(1)
		first, _ := open(t, Config{FS: m, Next: 1})
		known := write(t, first, 1, want)
		tier, _ := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 2})
		p := get(t, tier, 1)
		n, failed := 0, ""
		m.SetHook(func(op *memfs.Op) error {
			if n++; n-1 == fail || failed != "" && op.Kind == memfs.OpRead { // one read alone is tried again
				failed = op.String()
				return memfs.ErrIO
			}
			return nil
		})
		_, err := p.ReadAt(make([]byte, 5000), 100)
		m.SetHook(nil)
		if failed == "" {
			if err != nil || fail < 3 {
				t.Errorf("%v after %d operations", err, n)
			}
			return
		}
		if !errors.Is(err, memfs.ErrIO) || errors.Is(err, packs.ErrDamaged) {
			t.Errorf("%s fails: %v", failed, err)
		}
		same(t, p, want.raw, 5000)
		verify(t, tier, 1)
	}
}

// openFiles counts the files that are open.
type openFiles struct {
	fsys.FS
	open, most atomic.Int64
}

type countedFile struct {
	fsys.File
	files *openFiles
	once  sync.Once
}

func (o *openFiles) Open(name string) (fsys.File, error) {
	f, err := o.FS.Open(name)
	if err != nil {
		return nil, err
	}
	if n := o.open.Add(1); n > o.most.Load() {
		o.most.Store(n)
	}
	return &countedFile{File: f, files: o}, nil
}

func (c *countedFile) Close() error {
	c.once.Do(func() { c.files.open.Add(-1) })
	return c.File.Close()
}

func TestMorePacksThanMayBeOpen(t *testing.T) {
	files := &openFiles{FS: memfs.New(1)}
	tier, _ := open(t, Config{FS: files, Next: 1, CacheBytes: 1})
	want := makePack(t, 1, 30)
	for id := uint64(1); id <= 3*maxHandles; id++ {
		write(t, tier, id, want)
	}
	for range 2 {
		for id := uint64(1); id <= 3*maxHandles; id++ {
			same(t, get(t, tier, id), want.raw, 3000)
		}
	}
	if n := files.most.Load(); n > maxHandles+1 {
		t.Errorf("%d files were open", n)
	}
	for id := uint64(1); id <= 2*maxHandles; id++ {
		if err := tier.Drop(id); err != nil {
			t.Fatal(err)
		}
	}
	tier.Close()
	if n := files.open.Load(); n != 0 {
		t.Errorf("%d files are open after Close", n)
	}
}

func TestCloseEndsReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: m, Next: 1})
		want := makePack(t, 1, 800)
		write(t, tier, 1, want)
		p := get(t, tier, 1)
		hold := make(chan struct{})
		m.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpRead {
				<-hold
			}
			return nil
		})
		done := make(chan error)
		go func() {
			_, err := p.ReadAt(make([]byte, 100), 0)
			done <- err
		}()
		synctest.Wait()
		if err := tier.Close(); err != nil {
			t.Error(err)
		}
		close(hold)
		if err := <-done; !errors.Is(err, ErrClosed) {
			t.Errorf("a read that Close overtook: %v", err)
		}
		_, read := p.ReadAt(make([]byte, 100), 0)
		_, pack := tier.Pack(1)
		_, written := tier.Write(2, nil, nil, want.build)
		for _, err := range []error{read, pack, written, tier.Drop(1), tier.RemoveDropped()} {
			if !errors.Is(err, ErrClosed) {
				t.Errorf("after Close: %v", err)
			}
		}
		if err := tier.Close(); err != nil {
			t.Errorf("closed twice: %v", err)
		}
	})
}

// Readers, drops and writes at the same time; run with -race.
func TestReadersBesideDropsAndWrites(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1, CacheBytes: 600 << 10})
	want := makePack(t, 1, 1500, 200)
	const count = 6
	for id := uint64(1); id <= count; id++ {
		write(t, tier, id, want)
	}
	var wg sync.WaitGroup
	for r := range 4 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(r), 1))
			b := make([]byte, 300_000)
			for range 150 {
				p, err := tier.Pack(1 + rng.Uint64N(2*count))
				if err != nil || !p.Acquire() {
					continue
				}
				off := rng.Int64N(int64(len(want.raw)))
				n, err := p.ReadAt(b[:rng.IntN(len(b))], off)
				if !bytes.Equal(b[:n], want.raw[off:off+int64(n)]) || errors.Is(err, packs.ErrDamaged) {
					t.Errorf("wrong bytes at %d, %v", off, err)
				}
				p.Release()
			}
		})
	}
	wg.Go(func() {
		for id := uint64(1); id <= count; id++ {
			write(t, tier, count+id, want)
			if err := tier.Drop(id); err != nil {
				t.Error(err)
			}
		}
	})
	wg.Wait()
	for id := uint64(count + 1); id <= 2*count; id++ {
		verify(t, tier, id)
	}
}

// What was seen of a copy is kept in mind until somebody sees something else.
func TestACopyIsInDoubtUntilItVerifies(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	known := write(t, tier, 1, makePack(t, 1, 800))
	for _, bit := range []int64{8 * known.Size / 2, 8 * (known.Size - 12)} { // in a frame, and in what the table says of one
		for _, sound := range []bool{false, true} { // the second time it is whole again
			if !m.FlipBit(packName(1), bit) {
				t.Fatal("no such bit")
			}
			damage, err := tier.Verify(context.Background(), 1, func() {})
			if err != nil || (len(damage) == 0) != sound || tier.Sound(1) != sound || tier.Whole() {
				t.Errorf("bit %d: sound is %v, not %v: %v, %v", bit, tier.Sound(1), sound, damage, err)
			}
		}
	}
}
