package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

// An outline says where the frames of each stream lie in a file that is complete and not yet sealed. It spares reading
// the whole file. It lies in the unused room right after the data, where sealing will write the run index. An outline
// is only a hint, and is not synced. If it is missing or does not verify, the file is read instead.
//
//	 0 20  magic, version, feature bits, as in format.go
//	20  4  CRC32C that the run index ends with
//	24  8  file id
//	32  8  where the file's data ends, and the outline begins
//	40  8  length of the run index
//	48  8  the newest decision that was durable when the outline was written
//	56  4  upper bound of the number of streams with frames in the file
//	60  4  CRC32C of the nonce (8) and the 60 bytes before
//	64  -  a run index; its runs have no digests
//
// The outline of the file that is open at a clean end has a magic of its own, so that it never stands for a complete
// file. Later frames overwrite it. After the run index, it has what is needed to append to the file:
//
//	 0  8  the next place
//	 8  8  upper bound of the number of frames with records
//	16  -  8 for each run: the time of its first frame
//	 -  4  CRC32C of these bytes, continued from that of the header
const (
	outlineMagic     = "AOF2OUT\x00"
	openOutlineMagic = "AOF2OPN\x00"

	outlineIndexSumAt = 20
	outlineIDAt       = 24
	outlineAt         = 32
	outlineLengthAt   = 40
	outlineDecidedAt  = 48
	outlineStreamsAt  = 56
	outlineSumAt      = outlineHeaderBytes - sumBytes

	outlineHeaderBytes = 64
)

// Outline is where the frames of each stream lie in a file.
type Outline struct {
	ID, Nonce uint64 // those of the file's header
	DataEnd   int64
	Decided   uint64 // the newest decision that was durable when it was written
	Streams   uint32 // at most this many streams have frames in the file; Runs may omit unneeded ones
	Runs      []Run  // without digests

	// Only in the outline of an open file:
	Open          bool
	Place, Frames uint64
	Oldest        []int64 // for each of Runs
}

func outlineMagicOf(open bool) string {
	if open {
		return openOutlineMagic
	}
	return outlineMagic
}

// EncodeOutline returns the bytes to write right after the data of the file. Like EncodeIndex, it panics if the runs
// cannot be those of one file.
func EncodeOutline(o Outline) []byte {
	b := EncodeIndex(make([]byte, outlineHeaderBytes), o.Runs)
	index := b[outlineHeaderBytes:]
	putPrologue(b, outlineMagicOf(o.Open))
	copy(b[outlineIndexSumAt:], index[len(index)-sumBytes:])
	binary.LittleEndian.PutUint64(b[outlineIDAt:], o.ID)
	binary.LittleEndian.PutUint64(b[outlineAt:], uint64(o.DataEnd))
	binary.LittleEndian.PutUint64(b[outlineLengthAt:], uint64(len(index)))
	binary.LittleEndian.PutUint64(b[outlineDecidedAt:], o.Decided)
	binary.LittleEndian.PutUint32(b[outlineStreamsAt:], o.Streams)
	sum, more := outlineSum(b, o.Nonce), len(b)
	if binary.LittleEndian.PutUint32(b[outlineSumAt:], sum); !o.Open {
		return b
	}
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, o.Place), o.Frames)
	for _, ms := range o.Oldest {
		b = binary.LittleEndian.AppendUint64(b, uint64(ms))
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Update(sum, castagnoli, b[more:]))
}

// readOpen reads the fields of an open file, which begin at off. sum is the checksum of the header.
func (o *Outline) readOpen(r io.ReaderAt, off, size int64, sum uint32) error {
	b := make([]byte, 16+8*len(o.Runs)+sumBytes)
	if off+int64(len(b)) > size {
		return ErrDamaged
	} else if err := ReadFull(r, b, off); err != nil {
		return err
	}
	b, stored := b[:len(b)-sumBytes], binary.LittleEndian.Uint32(b[len(b)-sumBytes:])
	if crc32.Update(sum, castagnoli, b) != stored {
		return ErrDamaged
	}
	o.Open, o.Place, o.Frames = true, binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	for ms := range slices.Chunk(b[16:], 8) {
		o.Oldest = append(o.Oldest, int64(binary.LittleEndian.Uint64(ms)))
	}
	return nil
}

func outlineSum(b []byte, nonce uint64) uint32 {
	seed := binary.LittleEndian.AppendUint64(nil, nonce)
	return crc32.Update(crc32.Checksum(seed, castagnoli), castagnoli, b[:outlineSumAt])
}

// ReadOutline reads the outline of the file with this id and nonce, whose data ends at end and which has size bytes.
// open selects the kind of outline. The error is ErrNotSegment when there is none, ErrDamaged when it does not verify,
// ErrVersion when a newer program wrote it, or that of a read.
func ReadOutline(r io.ReaderAt, id, nonce uint64, end, size int64, open bool) (Outline, error) {
	if size-end < outlineHeaderBytes {
		return Outline{}, ErrNotSegment
	}
	head := make([]byte, outlineHeaderBytes)
	if err := ReadFull(r, head, end); err != nil {
		return Outline{}, err
	}
	if !hasMagic(head, outlineMagicOf(open)) {
		return Outline{}, ErrNotSegment
	}
	if binary.LittleEndian.Uint32(head[outlineSumAt:]) != outlineSum(head, nonce) {
		return Outline{}, fmt.Errorf("outline at %d: %w", end, ErrDamaged)
	}
	if err := checkPrologue(head); err != nil {
		return Outline{}, fmt.Errorf("outline at %d: %w", end, err)
	}
	length := binary.LittleEndian.Uint64(head[outlineLengthAt:])
	if binary.LittleEndian.Uint64(head[outlineIDAt:]) != id || binary.LittleEndian.Uint64(head[outlineAt:]) != uint64(end) ||
		length < sumBytes || length > uint64(size-end-outlineHeaderBytes) {
		return Outline{}, fmt.Errorf("outline at %d: %w", end, ErrDamaged)
	}
	index := make([]byte, length)
	if err := ReadFull(r, index, end+outlineHeaderBytes); err != nil {
		return Outline{}, err
	}
	if [sumBytes]byte(index[length-sumBytes:]) != [sumBytes]byte(head[outlineIndexSumAt:]) {
		return Outline{}, fmt.Errorf("outline at %d: %w", end, ErrDamaged)
	}
	runs, err := DecodeIndex(index)
	if err == nil && slices.ContainsFunc(runs, func(r Run) bool { return len(r.Extents) == 0 }) {
		err = ErrDamaged
	}
	o := Outline{
		ID: id, Nonce: nonce, DataEnd: end, Runs: runs,
		Decided: binary.LittleEndian.Uint64(head[outlineDecidedAt:]), Streams: binary.LittleEndian.Uint32(head[outlineStreamsAt:]),
	}
	if err == nil && open {
		err = o.readOpen(r, end+outlineHeaderBytes+int64(length), size, outlineSum(head, nonce))
	}
	if err != nil {
		return Outline{}, fmt.Errorf("outline at %d: %w", end, err)
	}
	return o, nil
}
