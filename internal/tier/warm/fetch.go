package warm

import (
	"errors"
	"fmt"
	"io"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
)

// Fetch passes the stored bytes of a pack to put, in order. put may change them.
type Fetch func(put func(b []byte) error) error

// FromFile fetches the first size bytes of a file, or all of a shorter one.
func FromFile(file io.ReaderAt, size int64) Fetch {
	return func(put func(b []byte) error) error {
		b := make([]byte, min(size, 256<<10))
		for off := int64(0); off < size; off += int64(len(b)) {
			b = b[:min(int64(len(b)), size-off)]
			n, err := file.ReadAt(b, off)
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if err := put(b[:n]); err != nil || n < len(b) {
				return err
			}
		}
		return nil
	}
}

// Corrected returns a Fetch that undoes the change of a single byte in f. err is the error of a Hydrate or Repair that
// used f: its checksum locates the byte. If no single byte explains err, Corrected returns nil.
func (f Fetch) Corrected(err error) Fetch {
	e, is := errors.AsType[*mismatchError](err)
	if !is || e.size != e.want.Size {
		return nil
	}
	changed, flipped := segment.ChangedByte(e.size, e.checksum, e.want.Checksum)
	if flipped == 0 {
		return nil
	}
	return func(put func(b []byte) error) error {
		ahead := changed
		return f(func(b []byte) error {
			if ahead >= 0 && ahead < int64(len(b)) {
				b[ahead] ^= flipped
			}
			ahead -= int64(len(b))
			return put(b)
		})
	}
}

// mismatchError says that the fetched bytes are not those of the pack.
type mismatchError struct {
	size     int64
	checksum uint64
	want     packs.Known
}

func (e *mismatchError) Error() string {
	return fmt.Sprintf("%d bytes with checksum %016x arrived instead of the %d with %016x that were written: %v",
		e.size, e.checksum, e.want.Size, e.want.Checksum, packs.ErrDamaged)
}

// Unwrap makes it packs.ErrDamaged.
func (e *mismatchError) Unwrap() error { return packs.ErrDamaged }
