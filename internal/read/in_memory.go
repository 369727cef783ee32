package read

import (
	"sort"
	"sync"

	"github.com/aof2/aof/internal/segment"
)

// Memory is the parts of a hot file that a view holds in memory.
type Memory struct {
	*File
	body memoryBody
}

// NewMemory returns a file without bytes.
func NewMemory(id, nonce uint64, name string) *Memory {
	m := &Memory{}
	m.File = &File{ID: id, Nonce: nonce, name: name, body: &m.body}
	m.SetState(StateOpen)
	return m
}

// Add gives the file bytes at an offset behind all that it has. It keeps b.
func (m *Memory) Add(off int64, b []byte) {
	m.body.mu.Lock()
	defer m.body.mu.Unlock()
	m.body.parts = append(m.body.parts, memoryPart{off, b})
	m.SetSize(off + int64(len(b)))
	m.SetEnd(m.Size())
}

// Drop frees the bytes, although idle readers may still point to the file. It is called once no stream has a run there.
func (m *Memory) Drop() {
	m.body.mu.Lock()
	defer m.body.mu.Unlock()
	m.body.parts = nil
}

// memoryBody is the Body of a Memory. It needs no leases.
type memoryBody struct {
	mu    sync.Mutex
	parts []memoryPart // in the order of their offsets
}

type memoryPart struct {
	off   int64
	bytes []byte
}

// ReadAt implements Body. Bytes between two parts read as zeros.
func (b *memoryBody) ReadAt(p []byte, off int64) (int, error) {
	b.mu.Lock()
	parts := b.parts
	b.mu.Unlock()
	if parts == nil {
		return 0, ErrElsewhere
	}
	clear(p)
	i := sort.Search(len(parts), func(i int) bool { return parts[i].off+int64(len(parts[i].bytes)) > off })
	for _, part := range parts[i:] {
		at := part.off - off
		if at >= int64(len(p)) {
			break
		}
		copy(p[max(at, 0):], part.bytes[max(-at, 0):])
	}
	return len(p), nil
}

func (*memoryBody) Acquire() bool                             { return true }
func (*memoryBody) Release()                                  {}
func (*memoryBody) Expect(int64, int64)                       {}
func (*memoryBody) Until(int64)                               {}
func (*memoryBody) Where(off int64) int64                     { return off }
func (*memoryBody) Within(off, length int64) (from, to int64) { return off, off + length }

// Frames is frames of one stream that lie side by side in a file.
type Frames struct {
	File   *File
	Extent segment.Extent
	Next   uint64 // the seq after their last record
}

// Show adds frames to a stream of a view. With anew, they replace all runs in the same step.
func (s *Stream) Show(frames []Frames, anew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if anew {
		s.mu.runs, s.mu.grows = nil, nil
	}
	for _, f := range frames {
		s.addLocked(f.File, f.Extent, f.Next)
	}
}
