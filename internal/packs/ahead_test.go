package packs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof/internal/seekable"
)

// stored is a frame as it is stored.
func (p pack) stored(f seekable.Frame) []byte { return bytes.Clone(p.file[f.StoredOff:][:f.StoredLen]) }

// early is what the cache counts as decoded ahead and not read.
func (c *Cache) early() int64 {
	c.frames.mu.Lock()
	defer c.frames.mu.Unlock()
	return c.frames.mu.early
}

func TestWhatWasDecodedAheadIsReadWithoutTheSource(t *testing.T) {
	want := makePack(t, 1, 6)
	p, m, table := want.copyOf(t, newCache(t, 32<<20), "a")
	var told []int
	for i := range 6 {
		f := table.Frame(i)
		if !p.Ahead(f, want.stored(f), func(last int) { told = append(told, i*10+last) }) {
			t.Fatalf("no room for frame %d", i)
		}
		if !p.Ahead(f, nil, nil) {
			t.Fatal("a frame that is there needs no room")
		}
	}
	read := func(off, n int64) {
		t.Helper()
		b := make([]byte, n)
		if _, err := p.ReadAt(t.Context(), b, off); err != nil || !bytes.Equal(b, want.raw[off:off+n]) {
			t.Fatalf("%d bytes at %d: %v", n, off, err)
		}
	}
	read(0, table.Frame(2).Off+100) // two frames and a piece of the third
	read(table.Frame(2).Off+100, 100)
	read(table.Frame(4).Off, table.Frame(4).Len)
	read(0, int64(len(want.raw)))
	if m.reads != 0 {
		t.Errorf("%d reads of the source", m.reads)
	}
	if len(told) != 6 || told[0] != 2 || told[1] != 12 || told[2] != 22 || told[3] != 44 || told[4] != 35 || told[5] != 55 {
		t.Errorf("each is told once, and how far its reader goes: %v", told)
	}
	if n := p.cache.early(); n != 0 {
		t.Errorf("%d bytes count as not read", n)
	}
}

func TestWhatIsDecodedAheadIsBounded(t *testing.T) {
	want := makePack(t, 1, 40)
	p, _, table := want.copyOf(t, newCache(t, 8<<20), "a")
	begin := func() (n int) {
		for i := range table.Len() {
			f := table.Frame(i)
			if !p.Ahead(f, want.stored(f), func(int) {}) {
				break
			}
			n++
		}
		return n
	}
	first := begin()
	if first*frameBytes > 2<<20 || (first+2)*frameBytes < 2<<20 {
		t.Errorf("%d frames of %d bytes were decoded ahead", first, frameBytes)
	}
	if _, err := p.ReadAt(t.Context(), make([]byte, frameBytes), 0); err != nil {
		t.Fatal(err)
	}
	if again := begin(); again != first+1 {
		t.Errorf("behind the read of one frame it is %d of them, not one more than %d", again, first)
	}
	p.ForgetPack()
	if n := p.cache.early(); n != 0 {
		t.Errorf("%d bytes of a pack that was forgotten count", n)
	}
	small, _, table := want.copyOf(t, newCache(t, frameBytes), "a")
	if small.Ahead(table.Frame(0), want.stored(table.Frame(0)), func(int) {}) {
		t.Error("a cache that keeps no such frame has room for it")
	}
}

// Scans of several streams have more frames decoded ahead than the share of fresh frames holds.
func TestFramesDecodedAheadStayInAFullCache(t *testing.T) {
	often, want := makePack(t, 1, 40), makePack(t, 2, 7)
	cache := newCache(t, 4<<20)
	p, _, table := often.copyOf(t, cache, "a")
	for i := range 2 * table.Len() {
		if _, err := p.ReadAt(t.Context(), make([]byte, 10), table.Frame(i/2).Off); err != nil {
			t.Fatal(err)
		}
	}
	q, m, table := want.copyOf(t, cache, "b")
	for i := range table.Len() {
		if f := table.Frame(i); !q.Ahead(f, want.stored(f), func(int) {}) {
			t.Fatalf("no room for frame %d", i)
		}
	}
	if same(t, q, want.raw, frameBytes); m.reads != 0 {
		t.Errorf("%d of %d frames were decoded again", m.reads, table.Len())
	}
}

// Frames that were decoded for who stopped reading make room for those who read on.
func TestWhatNobodyComesForMakesRoom(t *testing.T) {
	left, want := makePack(t, 1, 40), makePack(t, 2, 40)
	cache := newCache(t, 8<<20)
	p, _, table := left.copyOf(t, cache, "a")
	for i := 0; i < table.Len() && p.Ahead(table.Frame(i), left.stored(table.Frame(i)), func(int) {}); i++ {
	}
	q, _, table := want.copyOf(t, cache, "b")
	f := table.Frame(0)
	for range idleReads {
		if q.Ahead(f, want.stored(f), func(int) {}) {
			t.Fatal("there is room, and somebody may still come")
		}
		if _, err := q.ReadAt(t.Context(), make([]byte, 10), table.Frame(20).Off); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := q.ReadAt(t.Context(), make([]byte, 10), table.Frame(20).Off); err != nil {
		t.Fatal(err)
	}
	if !q.Ahead(f, want.stored(f), func(int) {}) || cache.early() != int64(seekable.Room(f)) {
		t.Errorf("%d bytes count as decoded ahead, and one frame was for who reads on", cache.early())
	}
	cache.frames.mu.Lock()
	defer cache.frames.mu.Unlock()
	if n := len(cache.frames.mu.entries); n != 2 || n != len(cache.frames.mu.fresh) {
		t.Errorf("%d frames are known, %d queued", n, len(cache.frames.mu.fresh))
	}
}

// A frame that does not verify is read from the source by whoever wants it, whether they came before that was known or
// behind it; the frames around it are not touched.
func TestDamageOfWhatWasDecodedAheadIsLeftToReaders(t *testing.T) {
	want := makePack(t, 1, 3)
	synctest.Test(t, func(t *testing.T) {
		for _, whole := range []bool{true, false} {
			p, m, table := want.copyOf(t, newCache(t, 32<<20), "a")
			bad := want.stored(table.Frame(1))
			bad[len(bad)/2] ^= 1
			for i, b := range [][]byte{want.stored(table.Frame(0)), bad, want.stored(table.Frame(2))} {
				p.Ahead(table.Frame(i), b, func(int) {})
			}
			same(t, p, want.raw, frameBytes/2)
			if m.reads != 1 {
				t.Errorf("%d reads where one frame was damaged", m.reads)
			}
			p.cache.Clear()
			hold := make(chan struct{})
			var wg sync.WaitGroup
			wg.Go(func() {
				fill, _ := p.cache.frames.ahead(p, table.Frame(1), func(int) {})
				fill(func([]byte) error { <-hold; return errBroken })
			})
			synctest.Wait()
			n := int64(100)
			if whole {
				n = table.Frame(1).Len
			}
			called, off := context.WithCancelCause(t.Context())
			wg.Go(func() {
				if _, err := p.ReadAt(called, make([]byte, n), table.Frame(1).Off); !errors.Is(err, io.ErrNoProgress) {
					t.Errorf("who was called off: %v", err)
				}
			})
			synctest.Wait()
			off(io.ErrNoProgress)
			synctest.Wait()
			wg.Go(func() {
				b := make([]byte, n)
				if _, err := p.ReadAt(t.Context(), b, table.Frame(1).Off); err != nil || !bytes.Equal(b, want.raw[table.Frame(1).Off:][:n]) {
					t.Errorf("who waited: %v", err)
				}
			})
			synctest.Wait()
			close(hold)
			wg.Wait()
			if n := p.cache.early(); n != 0 {
				t.Errorf("%d bytes count as not read", n)
			}
		}
	})
}

// Expect reads each frame once, within the memory for frames that are decoded ahead, and leaves damage to the reader.
func TestExpectedFramesAreDecodedBeforeTheyAreRead(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	want := makePack(t, 1, 40)
	p, m, table := want.copyOf(t, newCache(t, 8<<20), "a")
	bad := table.Frame(3)
	m.file[bad.StoredOff+bad.StoredLen/2]++
	p.Expect(100, table.Frame(2).Off)
	p.Expect(100, table.Frame(2).Off)
	b := make([]byte, bad.Off)
	if _, err := p.ReadAt(t.Context(), b, 0); err != nil || !bytes.Equal(b, want.raw[:bad.Off]) || m.reads != 3 {
		t.Errorf("three frames took %d reads of the source: %v", m.reads, err)
	}
	p.Expect(bad.Off, int64(len(want.raw)))
	if n := p.cache.early(); n > 8<<20/earlyShare || n < 8<<20/earlyShare/2 {
		t.Errorf("%d bytes are decoded ahead", n)
	}
	if n, err := p.ReadAt(t.Context(), b, bad.Off); n != 0 || !errors.Is(err, ErrDamaged) {
		t.Errorf("the damaged frame gives %d bytes and %v", n, err)
	}
	if p.cache.Clear(); len(p.cache.frames.mu.filling) > 0 {
		t.Error("Clear has returned while frames are being decoded")
	}
}
