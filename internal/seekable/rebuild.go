package seekable

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/zstd"
)

// WithNewTable hands to put the frames of a file of size bytes as they are, and then a seek table that is made from them. If only its table was damaged,
// that is the file as it was written. Nothing here says that it is: the caller compares a checksum of the whole. The error is ErrDamaged, or that of r or put.
func WithNewTable(r io.ReaderAt, size int64, put func([]byte) error) error {
	le := binary.LittleEndian
	in := bufio.NewReaderSize(io.NewSectionReader(r, 0, size), blockBytes)
	d, err := NewDecoder()
	if err != nil {
		return err
	}
	defer d.codec.Close()
	var frame, content, entries []byte
	frames := int64(0)
	for left := size; left > TableBytes(frames); left -= int64(len(frame)) {
		var isNote bool
		if frame, isNote, err = nextFrame(in, frame[:0], min(left, maxStored(MaxFrameBytes))); err != nil {
			return fmt.Errorf("frame %d: %w", frames, err)
		}
		if content = content[:0]; !isNote {
			if content, err = d.decodeAny(content, frame); err != nil {
				return fmt.Errorf("frame %d: %w: %w", frames, ErrDamaged, err)
			}
		}
		entries = le.AppendUint32(le.AppendUint32(le.AppendUint32(entries, uint32(len(frame))), uint32(len(content))), uint32(xxhash.Sum64(content)))
		if frames++; frames > MaxFrames+1 {
			return fmt.Errorf("more than %d frames: %w", MaxFrames, ErrDamaged)
		}
		if err := put(frame); err != nil {
			return err
		}
	}
	table := le.AppendUint32(le.AppendUint32(nil, tableMagic), uint32(len(entries)+tableFooterBytes))
	table = append(le.AppendUint32(append(table, entries...), uint32(frames)), 0x80)
	return put(le.AppendUint32(table, seekableMagic))
}

// decodeAny decodes a frame of which no table says how long its content is. Only frames of a few bytes do not say so themselves.
func (d *Decoder) decodeAny(dst, frame []byte) ([]byte, error) {
	var h zstd.Header
	if err := h.Decode(frame); err != nil {
		return nil, err
	}
	return d.codec.DecodeAll(frame, slices.Grow(dst, int(min(max(h.FrameContentSize, blockBytes), MaxFrameBytes))+overAlloc))
}

// nextFrame appends the next frame to b, of most bytes at most. It follows the headers of the blocks, as RFC 8878 draws them.
func nextFrame(in *bufio.Reader, b []byte, most int64) (frame []byte, isNote bool, err error) {
	take := func(n int64) {
		if err == nil && int64(len(b))+n > most {
			err = fmt.Errorf("it is longer than it can be: %w", ErrDamaged)
		}
		if err == nil {
			b = slices.Grow(b, int(n))[:len(b)+int(n)]
			_, err = io.ReadFull(in, b[len(b)-int(n):])
		}
	}
	var h zstd.Header
	begin, err := in.Peek(zstd.HeaderMaxSize) // a table is longer, and follows
	if err != nil {
		return nil, false, err
	}
	if err := h.Decode(begin); err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if take(int64(h.HeaderSize)); h.Skippable {
		take(int64(h.SkippableSize))
		return b, true, err
	}
	for last := false; !last; {
		if take(blockHeaderBytes); err != nil {
			return nil, false, err
		}
		head := b[len(b)-blockHeaderBytes:]
		bits := int64(head[0]) | int64(head[1])<<8 | int64(head[2])<<16
		stored := bits >> 3
		if last = bits&1 != 0; bits>>1&3 == repeatedBlock {
			stored = 1
		}
		take(stored)
	}
	take(frameSumBytes)
	return b, false, err
}

const (
	tableMagic       = 0x184D2A5E
	blockHeaderBytes = 3
	repeatedBlock    = 1 // the type of a block that stores one byte, however long it is
)
