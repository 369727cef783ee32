package journal

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/segment"
)

// gatedFS can hold up a read of a hot file, before its bytes are read or after,
// and notices a file that is closed under a reader.
type gatedFS struct {
	fsys.FS
	name   string // of that file
	after  bool
	armed  atomic.Bool
	at     chan struct{} // closed when a read is held up
	gate   chan struct{} // closed to let it go on
	pulled atomic.Int64  // files that were closed under a reader
}

func newGatedFS(mem *memfs.Mem, id uint64, after bool) *gatedFS {
	return &gatedFS{FS: mem, name: fileName(id), after: after, at: make(chan struct{}), gate: make(chan struct{})}
}

func (g *gatedFS) Open(name string) (fsys.File, error) {
	f, err := g.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &gatedFile{File: f, fs: g, name: name}, nil
}

type gatedFile struct {
	fsys.File
	fs      *gatedFS
	name    string
	readers atomic.Int64
}

func (f *gatedFile) ReadAt(p []byte, off int64) (int, error) {
	f.readers.Add(1)
	defer f.readers.Add(-1)
	if f.name != f.fs.name || !f.fs.armed.CompareAndSwap(true, false) {
		return f.File.ReadAt(p, off)
	}
	if f.fs.after {
		n, err := f.File.ReadAt(p, off)
		close(f.fs.at)
		<-f.fs.gate
		return n, err
	}
	close(f.fs.at)
	<-f.fs.gate
	return f.File.ReadAt(p, off)
}

func (f *gatedFile) Close() error {
	if f.readers.Load() > 0 {
		f.fs.pulled.Add(1)
	}
	return f.File.Close()
}

// Close does not wait for readers at work, whose read may hang. Their file stays
// open under them, so that they never read from what has got its descriptor; and
// what they read they are not given, for it may be another process's by then.
func TestAReadThatCloseOvertakes(t *testing.T) {
	rows := []struct {
		name        string
		id          uint64 // the records are numbered like their files
		view, after bool
	}{
		{"of an unsealed file, before its bytes are read", 2, false, false},
		{"of an unsealed file, after", 2, false, true},
		{"of a sealed file's index, before", 1, false, false},
		{"of a sealed file's index, after", 1, false, true},
		{"in a view, before", 2, true, false},
		{"in a view, after", 2, true, true},
		{"of an index in a view, before", 1, true, false},
		{"of an index in a view, after", 1, true, true},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			mem, from := threeFiles(t)
			g := newGatedFS(mem, row.id, row.after)
			from.fs, from.view = g, row.view
			w := open(t, mem, from)
			c := w.j.Records.Cursor(&w.j.Lane(1).Stream, row.id)
			g.armed.Store(true)
			filled := make(chan error, 1)
			go func() { filled <- c.Fill() }()
			<-g.at

			var err error
			if row.view {
				err = w.j.CloseView()
			} else {
				err = w.j.Close(context.Background())
			}
			w.over = true
			if err != nil {
				t.Errorf("close: %v", err)
			}
			// The lock is free now: somebody else recycles the file.
			poke(t, mem, fileName(row.id), 0, make([]byte, testFileSize))
			close(g.gate)
			if err := <-filled; !errors.Is(err, ErrClosed) {
				t.Errorf("the reader is told %v", err)
			}
			if c.Holds() {
				t.Error("the reader holds what it read")
			}
			if n := g.pulled.Load(); n != 0 {
				t.Errorf("%d files were closed under a reader", n)
			}
			c.Release()
			// Who comes later opens nothing.
			if err := w.j.Records.Cursor(&w.j.Lane(1).Stream, 3).Fill(); !errors.Is(err, ErrClosed) {
				t.Errorf("a later reader is told %v", err)
			}
		})
	}
}

// countingFS counts the files that are open.
type countingFS struct {
	fsys.FS
	open atomic.Int64
}

func (c *countingFS) Open(name string) (fsys.File, error) {
	f, err := c.FS.Open(name)
	if err != nil {
		return nil, err
	}
	c.open.Add(1)
	return &countedFile{f, c}, nil
}

type countedFile struct {
	fsys.File
	fs *countingFS
}

func (f *countedFile) Close() error {
	f.fs.open.Add(-1)
	return f.File.Close()
}

// Files that are looked at and find no place in the journal are closed too: here one that is sealed and whose beginning
// does not verify, as a view meets it that reads it while a running program recycles it.
func TestNoFileStaysOpenThatHasNoPlace(t *testing.T) {
	w := begin(t)
	l := w.create()
	for range 3 {
		w.append(l, "a")
		w.roll()
	}
	w.append(l, "a")
	w.seal()
	if _, err := w.j.Sealer.Seal(w.j.Sealer.Rolled(), noState, func() {}); err != nil { // which is not decided
		t.Fatal(err)
	}
	mem := w.kill()
	garble(t, mem, 2, segment.HeaderBytes+8)
	counting := &countingFS{FS: mem}
	w = open(t, mem, life{fs: counting, view: true})
	if w.found.ReadOnly == nil || counting.open.Load() == 0 {
		t.Fatalf("%d files are open, %+v", counting.open.Load(), w.found)
	}
	w.end()
	if n := counting.open.Load(); n != 0 {
		t.Errorf("%d files are open still", n)
	}
}
