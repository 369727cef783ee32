// Package inspect hides how one file of a store is read without the store around it: a pack or the object of one, a hot
// file, or the segments of a pack that somebody has decompressed. It finds out which it is by what is in it, and goes
// over its records. Names of streams are in none of them, so streams are ordinals here.
//
// Whatever is damaged is an exact range, and all around it is read: what holds a file together, headers, run indexes and
// footers, is needed for nothing but to say what is missing.
//
// Concurrency: nothing here starts a goroutine or takes a lock. A File belongs to one goroutine at a time.
package inspect

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/seekable"
	"github.com/aof2/aof/internal/segment"
)

// ErrForeign says that the bytes are none of the files that can be read alone.
var ErrForeign = errors.New("lone: neither a pack, nor a journal file, nor segments")

// Kind is what a file is.
type Kind uint8

// The kinds of files.
const (
	Pack     Kind = iota + 1 // compressed segments with their seek table
	Hot                      // a file of the journal
	Segments                 // what a pack holds, decompressed
)

// Run is what a file has of one stream.
type Run struct {
	Ordinal     uint32
	First, Last uint64
	Bytes       int64 // of its frames
}

// Damage is a range of the file that does not verify, and the records that it took. A Len of 0 is a place.
type Damage struct {
	Off, Len    int64
	Ordinal     uint32 // 0 when it is not known whose it was
	First, Last uint64 // 0 when no records are known to be lost
	Problem     string
}

// File is a file that was recognised.
type File struct {
	kind   Kind
	r      io.ReaderAt // what it holds
	size   int64
	packed *packed // of a pack
	parts  []*part
	damage []Damage // of what holds it together
	pack   uint64   // what the ids of its segments have in common
	sealed bool
}

// Open finds out what the size bytes behind r are. The error is ErrForeign, one that is segment.ErrVersion or
// segment.ErrDamaged, or that of a read.
func Open(ctx context.Context, r io.ReaderAt, size int64) (*File, error) {
	f := &File{r: r, size: size}
	head := make([]byte, min(size, segment.StartBytes))
	if err := segment.ReadFull(r, head, 0); err != nil {
		return nil, err
	}
	if fix := segment.CorrectStart(head); fix != nil {
		var d Damage
		d.Off, d.Len, d.Problem = fix.Damage()
		f.r, f.damage = corrected{r, fix}, []Damage{d}
	}
	h, headErr := segment.DecodeHeader(head)
	switch {
	case errors.Is(headErr, segment.ErrVersion):
		return nil, fmt.Errorf("its header: %w", headErr)
	case headErr == nil && !isSegment(h.ID):
		f.kind = Hot
		return f, f.openHot(h)
	case headErr == nil:
		f.kind = Segments
		return f, f.find()
	case errors.Is(headErr, segment.ErrDamaged):
		return f, f.findBehind(f.find)
	case len(head) >= 4 && binary.LittleEndian.Uint32(head) == encryptedMagic:
		return nil, fmt.Errorf("it is an encrypted pack: %w", segment.ErrVersion)
	}
	table, err := seekable.ReadTable(r, size, seekable.TailBytes)
	switch {
	case err == nil:
		f.kind = Pack
		if f.packed, err = newPacked(ctx, r, size, table); err != nil {
			return nil, err
		}
		f.r, f.size = f.packed, table.Size()
		return f, f.find()
	case errors.Is(err, seekable.ErrDamaged):
		return nil, fmt.Errorf("its seek table (%w): %w", err, segment.ErrDamaged)
	case !errors.Is(err, seekable.ErrNotSeekable):
		return nil, err
	case isZstd(head):
		return nil, fmt.Errorf("it is compressed with zstd and no seek table is at its end: %w", segment.ErrDamaged)
	}
	return f, f.findBehind(func() error { return ErrForeign })
}

// corrected reads a file with one changed byte undone.
type corrected struct {
	r   io.ReaderAt
	fix *segment.Correction
}

// ReadAt implements io.ReaderAt.
func (c corrected) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.r.ReadAt(p, off)
	c.fix.Apply(p[:n], off)
	return n, err
}

// findBehind opens what has lost its beginning: what it is shows the footer at its end, or else is to be found out.
func (f *File) findBehind(otherwise func() error) error {
	_, _, footer, err := segment.LastSegment(f.r, f.size)
	f.kind = Segments
	switch {
	case footer.ID == 0 && unverified(err):
		return otherwise()
	case footer.ID == 0:
		return err
	case isSegment(footer.ID):
		return f.find()
	}
	f.kind = Hot
	return f.openHot(segment.Header{ID: footer.ID, Nonce: footer.Nonce})
}

// encryptedMagic is what an encrypted pack begins with. This version neither writes nor reads any.
const encryptedMagic = 0x184D2A5C

func isZstd(b []byte) bool {
	return len(b) >= 4 && [4]byte(b) == [4]byte{0x28, 0xB5, 0x2F, 0xFD}
}

// isSegment tells the id of a segment from that of a hot file.
func isSegment(id uint64) bool { return id>>63 == 1 }

// unverified reports whether an error is that bytes are not what they should be, or not there.
func unverified(err error) bool {
	return errors.Is(err, segment.ErrNotSegment) || errors.Is(err, segment.ErrDamaged) || errors.Is(err, io.ErrUnexpectedEOF)
}

// Kind is what the file is.
func (f *File) Kind() Kind { return f.kind }

// Sealed reports whether the file says itself where its records end. That of a hot file which is not sealed is what it
// looks like: the last records in it may never have counted.
func (f *File) Sealed() bool { return f.kind != Hot || f.sealed }

// Runs is what there is of each stream, by ordinal, as far as it is known before it is read.
func (f *File) Runs() []Run {
	runs := map[uint32]Run{}
	for _, p := range f.parts {
		for _, r := range p.runs {
			all, ok := runs[r.Ordinal]
			if !ok {
				all = r
			} else {
				all.First, all.Last, all.Bytes = min(all.First, r.First), max(all.Last, r.Last), all.Bytes+r.Bytes
			}
			runs[r.Ordinal] = all
		}
	}
	return slices.SortedFunc(maps.Values(runs), func(a, b Run) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
}

// report is damage at a place in what the file holds, as a place in the file.
func (f *File) report(d Damage) Damage {
	if f.packed != nil {
		return f.packed.locate(d)
	}
	return d
}
