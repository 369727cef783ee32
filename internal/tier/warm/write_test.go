package warm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
	"github.com/aof2/aof/internal/segment"
)

func TestAPackHoldsWhatWasAdded(t *testing.T) {
	m := memfs.New(1)
	want := makePack(t, 1, 2000, 3, 700)
	tier, found := open(t, Config{FS: m, Next: 1})
	if len(found.Problems)+len(found.Undecided)+len(found.Dropped) > 0 {
		t.Errorf("found %+v on an empty disk", found)
	}
	known := write(t, tier, 1, want)
	again, found := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 2})
	if len(found.Problems)+len(found.Undecided)+len(found.Dropped) > 0 {
		t.Errorf("found %+v", found)
	}
	for _, tier := range []*Tier{tier, again} {
		p := get(t, tier, 1)
		for _, window := range []int{4096, 100_000, 256 << 10, len(want.raw)} {
			same(t, p, want.raw, window)
		}
		end := p.Size()
		for i := len(want.parts) - 1; i >= 0; i-- {
			start, h, f, err := segment.LastSegment(p, end)
			if err != nil || end-start != want.parts[i].Size || f.Records != want.parts[i].Records || h.ID&0xffff != uint64(i+1) {
				t.Fatalf("segment %d: %d to %d, %+v, %v", i, start, end, f, err)
			}
			end = start
		}
		if n, err := p.ReadAt(make([]byte, 10), p.Size()-3); n != 3 || err != io.EOF {
			t.Errorf("over the end: %d, %v", n, err)
		}
		if n, err := p.ReadAt(make([]byte, 10), p.Size()); n != 0 || err != io.EOF {
			t.Errorf("behind the end: %d, %v", n, err)
		}
		if _, err := p.ReadAt(make([]byte, 10), -1); !errors.Is(err, fs.ErrInvalid) {
			t.Errorf("before the start: %v", err)
		}
		verify(t, tier, 1)
	}
}

func TestWhatIsWrittenIsDescribed(t *testing.T) {
	dir := t.TempDir()
	f, err := fsys.Dir(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	tier, _ := open(t, Config{FS: f, Next: 1})
	want := makePack(t, 1, 2000, 3)
	w, err := tier.Write(0x1f, nil, nil, want.build)
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "warm", "000000000000001f.pack.zst"))
	if err != nil {
		t.Fatal(err)
	}
	if w.Size != int64(len(b)) || w.Raw != int64(len(want.raw)) || w.Checksum != segment.Checksum(0, b) || w.Hash != sha256.Sum256(b) {
		t.Errorf("%d bytes are described as %+v", len(b), w)
	}
	verify(t, tier, 0x1f)
}

// Everybody's zstd reads a pack.
func TestZstdGivesTheSegmentsBack(t *testing.T) {
	zstd, err := exec.LookPath("zstd")
	if err != nil {
		t.Skip("there is no zstd here; on Debian: apt-get install zstd")
	}
	dir := t.TempDir()
	f, err := fsys.Dir(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	tier, _ := open(t, Config{FS: f, Next: 1})
	want := makePack(t, 1, 2000, 3, 700)
	want.units = append(want.units, make([]byte, 3<<20)) // one of more than a block
	want.raw = append(want.raw, make([]byte, 3<<20)...)
	write(t, tier, 1, want)
	got, err := exec.Command(zstd, "-q", "-d", "-c", filepath.Join(dir, packName(1))).Output()
	if err != nil || !bytes.Equal(got, want.raw) {
		t.Errorf("zstd gives %d bytes of %d, %v", len(got), len(want.raw), err)
	}
}

func TestAUnitIsInOneFrame(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	rng := rand.New(rand.NewPCG(3, 3))
	var p pack
	for range 200 {
		n := 1 + rng.IntN(70_000)
		if rng.IntN(20) == 0 {
			n = DefaultFrameBytes - 1 + rng.IntN(300_000)
		}
		p.units = append(p.units, bytes.Repeat([]byte{byte(n)}, n))
		p.raw = append(p.raw, p.units[len(p.units)-1]...)
	}
	write(t, tier, 1, p)
	table, err := get(t, tier, 1).copy.Table(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	off := int64(0)
	for i, u := range p.units {
		f, ok := table.Find(off)
		if !ok || off+int64(len(u)) > f.End() {
			t.Errorf("unit %d of %d bytes at %d is not whole in frame %+v", i, len(u), off, f)
		}
		if f.Len > DefaultFrameBytes && f.Len != int64(len(u)) {
			t.Errorf("unit %d of %d bytes shares a frame of %d", i, len(u), f.Len)
		}
		off += int64(len(u))
	}
	if few := int64(len(p.raw))/DefaultFrameBytes*2 + 20; int64(table.Len()) > few {
		t.Errorf("%d frames for %d bytes", table.Len(), len(p.raw))
	}
	verify(t, tier, 1)
}

func TestTheSameUnitsGiveTheSamePack(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 2000, 3)
	a := write(t, tier, 1, want)
	write(t, tier, 2, makePack(t, 2, 500))
	if b := write(t, tier, 3, want); a.Checksum != b.Checksum || a.Size != b.Size {
		t.Errorf("%+v and %+v", a, b)
	}
}

func TestAPackIsWrittenOnce(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 20)
	write(t, tier, 1, want)
	before := names(t, m)
	for name, err := range map[string]error{
		"twice":        fs.ErrExist,
		"with id 0":    fs.ErrExist,
		"of no unit":   nil,
		"not finished": errStopped,
		"within one":   fs.ErrExist,
	} {
		id, build := uint64(9), want.build
		switch name {
		case "twice":
			id = 1
		case "with id 0":
			id = 0
		case "of no unit":
			build = func(func([]byte) error) error { return nil }
		case "not finished":
			build = func(add func([]byte) error) error { return errors.Join(add(want.raw), errStopped) }
		case "within one":
			build = func(func([]byte) error) error {
				_, err := tier.Write(9, nil, nil, want.build)
				return err
			}
		}
		if _, got := tier.Write(id, nil, nil, build); got == nil || err != nil && !errors.Is(got, err) {
			t.Errorf("a pack %s: %v", name, got)
		}
	}
	if after := names(t, m); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("there is %v where %v was", after, before)
	}
	same(t, get(t, tier, 1), want.raw, 4096)
	verify(t, tier, 1)
}

var errStopped = errors.New("stopped")

// Each operation of a Write fails once. The Write fails with it, leaves nothing, and the next one makes the pack.
func TestEachFailureOfAWriteIsReported(t *testing.T) {
	want := makePack(t, 1, 2500, 3)
	for fail := 0; ; fail++ {
		m := memfs.New(uint64(fail))
		tier, _ := open(t, Config{FS: m, Next: 1})
		n, failed := 0, ""
		m.SetHook(func(op *memfs.Op) error {
			if n++; n-1 == fail {
				failed, op.Partial = op.String(), int(op.Len/2)
				return memfs.ErrIO
			}
			return nil
		})
		_, err := tier.Write(1, nil, nil, want.build)
		m.SetHook(nil)
		if failed == "" {
			if err != nil || fail < 10 {
				t.Errorf("without a failure after %d operations: %v", fail, err)
			}
			return
		}
		if !errors.Is(err, memfs.ErrIO) {
			t.Errorf("%s fails: %v", failed, err)
		}
		if _, err := tier.Pack(1); !errors.Is(err, ErrUnknown) {
			t.Errorf("%s fails: there is a pack, %v", failed, err)
		}
		if list, err := m.List(Dir); err == nil && len(list) > 0 {
			t.Errorf("%s fails: %v is left", failed, list)
		}
		write(t, tier, 1, want)
		same(t, get(t, tier, 1), want.raw, 256<<10)
		verify(t, tier, 1)
	}
}

// A full disk is an error that says so, and gives back what was taken.
func TestAFullDiskEndsAWrite(t *testing.T) {
	want := makePack(t, 1, 2500)
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	m.SetFree(40 << 10)
	used := m.Used()
	if _, err := tier.Write(1, nil, nil, want.build); !errors.Is(err, fsys.ErrNoSpace) {
		t.Errorf("on a full disk: %v", err)
	}
	if m.Used() > used+8192 {
		t.Errorf("%d bytes are taken where %d were", m.Used(), used)
	}
	m.SetFree(-1)
	write(t, tier, 1, want)
	verify(t, tier, 1)
}

// liar is a disk that gives other bytes than were written, once the cache has been dropped.
type liar struct {
	fsys.FS
	at int64
}

type liarFile struct {
	fsys.File
	at      int64
	dropped bool
}

func (l *liar) Create(name string) (fsys.File, error) {
	f, err := l.FS.Create(name)
	return &liarFile{File: f, at: l.at}, err
}

func (l *liarFile) DropCache() error {
	l.dropped = true
	return l.File.DropCache()
}

func (l *liarFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := l.File.ReadAt(b, off)
	if i := l.at - off; l.dropped && i >= 0 && i < int64(n) {
		b[i] ^= 1
	}
	return n, err
}

func TestAPackThatReadsBackOtherwiseDoesNotCount(t *testing.T) {
	want := makePack(t, 1, 1000)
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	size := write(t, tier, 1, want).Size
	for _, at := range []int64{0, size / 2, size - 1} {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: &liar{m, at}, Next: 1})
		if _, err := tier.Write(1, nil, nil, want.build); !errors.Is(err, packs.ErrDamaged) {
			t.Errorf("byte %d is another: %v", at, err)
		}
		if list := names(t, m); len(list) > 0 {
			t.Errorf("%v is left", list)
		}
	}
}

// Power is lost at each operation of a Write. What is under the pack's name afterwards is the whole pack, and once
// Write has returned it is there.
func TestACrashAtEachOperationOfAWrite(t *testing.T) {
	want := makePack(t, 1, 1500, 3)
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	var known packs.Known
	all := moments(m, 5, func() { known = write(t, tier, 1, want) })
	for _, at := range all {
		after, found := open(t, Config{FS: at.disk, Next: 1})
		for _, name := range namesIfAny(at.disk) {
			if name != filepath.Base(packName(1)) {
				t.Errorf("%s: %s is left", at.op, name)
			}
		}
		whole := len(found.Undecided) == 1
		if at.op == theEnd && !whole {
			t.Errorf("%s: the pack is gone", at.op)
		}
		if whole {
			decided, problems := open(t, Config{FS: at.disk, Packs: []packs.Known{known}, Next: 2})
			if len(problems.Problems) > 0 {
				t.Fatalf("%s: %v", at.op, problems.Problems[0].Err)
			}
			verify(t, decided, 1)
		}
		if k := write(t, after, 1, want); k != known {
			t.Errorf("%s: cut again it is %+v, not %+v", at.op, k, known)
		}
		verify(t, after, 1)
	}
}

func namesIfAny(f fsys.FS) (list []string) {
	entries, _ := f.List(Dir)
	for _, e := range entries {
		list = append(list, e.Name)
	}
	return list
}

func TestAViewChangesNothing(t *testing.T) {
	m := memfs.New(1)
	tier, _ := open(t, Config{FS: m, Next: 1})
	want := makePack(t, 1, 200)
	known := write(t, tier, 1, want)
	write(t, tier, 2, want)
	if f, err := m.Create(tmpName(3)); err != nil {
		t.Fatal(err)
	} else {
		f.Close()
	}
	before := names(t, m)
	m.SetHook(func(op *memfs.Op) error {
		if op.Kind.Changes() && op.Kind != memfs.OpDropCache {
			t.Errorf("a view does %s", op)
		}
		return nil
	})
	view, _ := open(t, Config{FS: m, Packs: []packs.Known{known}, Next: 3, View: true})
	same(t, get(t, view, 1), want.raw, 4096)
	verify(t, view, 1)
	_, err := view.Write(5, nil, nil, want.build)
	for _, err := range []error{err, view.Drop(1), view.RemoveDropped()} {
		if !errors.Is(err, ErrView) {
			t.Error(err)
		}
	}
	if after := names(t, m); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("%v became %v", before, after)
	}
	m.SetHook(nil)
}

func TestLevelsDecodeAlike(t *testing.T) {
	want := makePack(t, 1, 500)
	for _, level := range []seekable.Level{seekable.Fastest, seekable.Default, seekable.Better} {
		tier, _ := open(t, Config{FS: memfs.New(1), Next: 1, Level: level, FrameBytes: 64 << 10})
		write(t, tier, 1, want)
		same(t, get(t, tier, 1), want.raw, 256<<10)
		verify(t, tier, 1)
	}
}

// Two begin the first packs at the same time, and the sync that makes their directory durable fails for one. The directory that it
// takes back is not the one that the other believes in.
func TestOneDirectoryIsMadeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := memfs.New(1)
		tier, _ := open(t, Config{FS: m, Next: 1})
		want := makePack(t, 1, 20)
		one, other := make(chan struct{}), make(chan error, 1)
		m.SetHook(func(op *memfs.Op) error {
			if op.Kind != memfs.OpSyncDir {
				return nil
			}
			m.SetHook(func(op *memfs.Op) error {
				if op.Kind == memfs.OpRemove && op.Name == tmpName(2) { // the directory is there for the other one
					<-one
				}
				return nil
			})
			go func() {
				_, err := tier.Write(2, nil, nil, want.build)
				other <- err
			}()
			synctest.Wait()
			return memfs.ErrIO
		})
		if _, err := tier.Write(1, nil, nil, want.build); !errors.Is(err, memfs.ErrIO) {
			t.Errorf("the directory cannot be synced: %v", err)
		}
		close(one)
		if err := <-other; err != nil {
			t.Errorf("the other one: %v", err)
		}
		write(t, tier, 1, want)
		verify(t, tier, 1)
		verify(t, tier, 2)
	})
}
