package packs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/internal/seekable"
	"github.com/aof2/aof/internal/seekable/seekabletest"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

// pack is a pack in memory.
type pack struct {
	known Known
	raw   []byte
	file  []byte
}

// frameBytes is what a frame of a test's pack holds.
const frameBytes = 120 << 10

// makePack makes one of so many frames.
func makePack(t testing.TB, id uint64, frames int) (p pack) {
	t.Helper()
	p.raw, p.file = seekabletest.File(t, byte(id), frames, frameBytes)
	p.known = Known{ID: id, Size: int64(len(p.file)), Raw: int64(len(p.raw)), Checksum: segment.Checksum(0, p.file)}
	return p
}

// memory is a source that counts, and that can be made to fail or to wait.
type memory struct {
	mu    sync.Mutex
	file  []byte
	reads int
	last  []int // what each read of a frame said it goes on to
	again bool  // what was read wrongly may be read again
	hook  func(ctx context.Context) error
}

func (m *memory) Size(context.Context) (int64, error) { return int64(len(m.file)), nil }

func (m *memory) ReadStored(ctx context.Context, b []byte, off int64) error {
	m.mu.Lock()
	m.reads++
	hook := m.hook
	m.mu.Unlock()
	if hook != nil {
		if err := hook(ctx); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if copy(b, m.file[min(off, int64(len(m.file))):]) < len(b) {
		return fmt.Errorf("the file ends: %w", ErrDamaged)
	}
	return nil
}

func (m *memory) ReadFrame(ctx context.Context, b []byte, _ *seekable.Table, f seekable.Frame, last int) error {
	m.mu.Lock()
	m.last = append(m.last, last-f.Index)
	m.mu.Unlock()
	return m.ReadStored(ctx, b, f.StoredOff)
}

func (m *memory) Suspect(int64, int64) bool { return m.again }

func newCache(t testing.TB, frameBytes int64) *Cache {
	t.Helper()
	c, err := NewCache(frameBytes, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// copyOf is a copy of the pack of which the table is known, and its source.
func (p pack) copyOf(t testing.TB, c *Cache, name string) (*Copy, *memory, *seekable.Table) {
	t.Helper()
	m := &memory{file: bytes.Clone(p.file)}
	cp := c.Copy(name, p.known, m, seekable.TailBytes)
	table, err := cp.Table(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	m.reads = 0
	return cp, m, table
}

// same reads a copy in windows and compares it.
func same(t testing.TB, p *Copy, want []byte, window int) {
	t.Helper()
	b := make([]byte, window)
	for off := 0; off < len(want); off += window {
		n, err := p.ReadAt(t.Context(), b, int64(off))
		if short := len(want)-off < window; err != nil && !(short && err == io.EOF) || n != min(window, len(want)-off) {
			t.Fatalf("%d bytes at %d, %v", n, off, err)
		}
		if !bytes.Equal(b[:n], want[off:off+n]) {
			t.Fatalf("other bytes at %d", off)
		}
	}
}
