package read

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/aof2/aof/internal/segment"
)

// ErrNoFooter says that a file has no footer that verifies.
var ErrNoFooter = errors.New("no footer")

// ReadFooter reads and verifies the footer of a file of the given size. A file
// that was never sealed has none: ErrNoFooter.
func (f *File) ReadFooter(size int64) (*segment.Footer, error) {
	f.mu.Lock()
	known := f.mu.footer
	f.mu.Unlock()
	if known != nil {
		return known, nil
	}
	return f.StoredFooter(size)
}

// StoredFooter is ReadFooter that reads the file also if the footer is known. It notices later damage.
func (f *File) StoredFooter(size int64) (*segment.Footer, error) {
	if size < segment.HeaderBytes+segment.FooterBytes {
		return nil, ErrNoFooter
	}
	b := make([]byte, segment.FooterBytes)
	if _, err := f.ReadAt(b, size-segment.FooterBytes); errors.Is(err, io.EOF) {
		return nil, ErrNoFooter
	} else if err != nil {
		return nil, fmt.Errorf("read the footer of %s: %w", f.name, err)
	}
	ft, err := segment.DecodeFooter(b, f.Nonce)
	if errors.Is(err, segment.ErrVersion) {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	if err != nil || ft.ID != f.ID || ft.Size() != size {
		return nil, ErrNoFooter
	}
	f.mu.Lock()
	f.mu.footer = &ft
	f.mu.Unlock()
	if f.body != nil {
		f.end.Store(ft.DataEnd) // the decision about a segment records only its size
	}
	return &ft, nil
}

// KnownFooter is the footer that was found or written, nil when there is none.
func (f *File) KnownFooter() *segment.Footer {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.footer
}

// ForgetFooter forgets the footer, because the one on the disk is incomplete or not yet known to be synced.
func (f *File) ForgetFooter() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.footer = nil
}

// ForgetIndex forgets the run index of a file that has been given up, or whose index has to be read again. The footer
// stays known, because a verifier may still need it.
func (r *Records) ForgetIndex(f *File) { r.indexes.drop(f.ID) }

// Indexed records the new footer and run index of a file. They replace any earlier ones.
func (r *Records) Indexed(f *File, ft *segment.Footer, index []byte) {
	f.mu.Lock()
	f.mu.footer = ft
	f.mu.Unlock()
	r.ForgetIndex(f)
	if x, err := segment.OpenIndex(index); err == nil {
		r.indexes.put(f.ID, x, int64(len(index)))
	}
}

// Index returns the run index of a sealed file.
func (r *Records) Index(f *File) (segment.Index, error) {
	if x, ok := r.indexes.get(f.ID); ok {
		return x, nil
	}
	ft, err := f.ReadFooter(f.Size())
	if err != nil {
		return segment.Index{}, err
	}
	b := make([]byte, ft.IndexLen)
	if _, err := f.ReadAt(b, ft.IndexOff); err != nil && !errors.Is(err, io.EOF) {
		return segment.Index{}, fmt.Errorf("read the run index of %s: %w", f.name, err)
	}
	x, err := segment.OpenIndex(b)
	if err != nil {
		return segment.Index{}, fmt.Errorf("the run index of %s: %w", f.name, err)
	}
	r.indexes.put(f.ID, x, int64(len(b)))
	return x, nil
}

// located is where the records of one stream lie in a sealed file.
type located struct {
	extents []segment.Extent
	tables  []frameTable // one for each extent; nil if they cannot be kept
}

// extentsOf returns where the records of one stream lie in a sealed file. If the index does not verify, it walks the
// data, which has checksums of its own.
func (r *Records) extentsOf(f *File, ordinal uint32) (*located, error) {
	key := runKey{f.ID, ordinal}
	if extents, ok := r.extents.get(key); ok {
		return extents, nil
	}
	x, noIndex := r.Index(f)
	if noIndex == nil {
		run, ok, err := x.Find(ordinal)
		if err == nil && ok {
			found := &located{run.Extents, make([]frameTable, len(run.Extents))}
			r.extents.put(key, found, int64(len(run.Extents))*extentMemory)
			return found, nil
		}
	}
	if errors.Is(noIndex, segment.ErrVersion) {
		return nil, noIndex
	}
	extents, err := f.walkFor(ordinal)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	if len(extents) == 0 {
		if noIndex != nil { // noIndex has the cause, for example a missing object
			return nil, fmt.Errorf("%w: %v", segment.ErrDamaged, noIndex) //nolint:errorlint // all is damage now
		}
		return nil, fmt.Errorf("%s holds no frame of stream %d: %w", f.name, ordinal, segment.ErrDamaged)
	}
	return &located{extents: extents}, nil
}

// MayHold reports whether a file has records of a stream, or cannot be read. It reads all frames. For a sealed file,
// the run index is faster.
func (f *File) MayHold(ordinal uint32) bool {
	extents, err := f.walkFor(ordinal)
	return len(extents) > 0 || err != nil
}

// Extents finds the frames of all streams by walking the data, for a file whose run index does not verify.
func (f *File) Extents() (extents map[uint32][]segment.Extent, err error) {
	extents = map[uint32][]segment.Extent{}
	err = f.walk(func(fr *segment.Frame) { extents[fr.Ordinal] = append(extents[fr.Ordinal], fr.Extent()) })
	return extents, err
}

// walkFor finds the frames of a stream by walking the data.
func (f *File) walkFor(ordinal uint32) (extents []segment.Extent, err error) {
	err = f.walk(func(fr *segment.Frame) {
		if fr.Ordinal == ordinal {
			extents = append(extents, fr.Extent())
		}
	})
	return extents, err
}

// walk calls each for the frames with records. It skips frames in bytes that cannot be read. If a segment does not
// exist, walk returns the error, because a view needs to know.
func (f *File) walk(each func(*segment.Frame)) error {
	w := segment.NewWalker(f, f.Nonce, segment.HeaderBytes, f.End(), segment.WalkerOptions{})
	for from := int64(segment.HeaderBytes); ; {
		for w.Next() || w.Resync() {
			if fr := w.FrameRef(); fr.Length > 0 && fr.Count > 0 && fr.Kind != segment.KindRoll {
				each(fr)
			}
		}
		var invalid *segment.InvalidError
		switch err := w.Err(); {
		case err == nil, errors.As(err, &invalid):
			return nil
		case !isBad(err), errors.Is(err, fs.ErrNotExist):
			return err
		}
		if from = max(from, w.Offset()) + badStep; from >= f.End() {
			return nil
		}
		w.SeekTo(from)
	}
}
