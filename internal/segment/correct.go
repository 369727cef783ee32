package segment

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

const (
	rollFrameBytes = oneHeadBytes + rollBytes

	// StartBytes is the size of a hot file's header and roll frame. Recovery needs both to place the file in the journal.
	StartBytes = HeaderBytes + rollFrameBytes

	// BlockResidue is the CRC32C of any bytes that end with their own CRC32C.
	BlockResidue = 0x48674bc7
)

// Correction is the original value of a byte that has changed.
type Correction struct {
	Off  int64
	Byte byte
}

// Apply corrects p, which was read at off. A nil Correction changes nothing.
func (c *Correction) Apply(p []byte, off int64) {
	if c != nil && off <= c.Off && c.Off-off < int64(len(p)) {
		p[c.Off-off] = c.Byte
	}
}

// Damage describes the part of a hot file in which CorrectStart has found the byte.
func (c *Correction) Damage() (off, length int64, problem string) {
	const why = " does not verify: one byte has changed, and its checksum gives the original"
	if c.Off < HeaderBytes {
		return 0, HeaderBytes, "the header" + why
	}
	return HeaderBytes, rollFrameBytes, "the roll frame" + why
}

// CorrectStart undoes the change of a single byte in b, the first StartBytes of a hot file, or all of a shorter one. It
// returns nil and leaves b alone if b is intact or has any other damage. The result may be a header or frame of a newer
// version, which the decoders then refuse as such.
func CorrectStart(b []byte) *Correction {
	if len(b) < HeaderBytes {
		return nil
	}
	if h, err := DecodeHeader(b); err == nil {
		return correctRoll(b[HeaderBytes:], h.Nonce)
	}
	return CorrectBlock(b[:HeaderBytes], func() bool {
		_, err := DecodeHeader(b)
		return errors.Is(err, ErrVersion) || err == nil && allZero(b[headerCapacityAt+8:headerSumAt])
	})
}

// CorrectBlock undoes the change of a single byte in b, a block of up to 4 KiB that ends with its CRC32C. No two such
// changes give the same checksum. But one in 4,000 other kinds of damage looks like one of them, so the correction is
// kept only if valid then confirms the rest of the block: above all, that its padding is still zero.
func CorrectBlock(b []byte, valid func() bool) *Correction {
	// See ChangedByte for the method.
	register := crc32.Checksum(b, castagnoli) ^ BlockResidue
	for off := len(b) - 1; off >= 0 && register != 0; off-- {
		for range 8 {
			out := register >> 31
			register = (register^out*crc32.Castagnoli)<<1 | out
		}
		if register>>8 == 0 {
			if b[off] ^= byte(register); valid() {
				return &Correction{int64(off), b[off]}
			}
			b[off] ^= byte(register)
		}
	}
	return nil
}

// correctRoll tries every change of one byte, because a roll frame is short and has two nested checksums.
func correctRoll(b []byte, nonce uint64) *Correction {
	if len(b) < rollFrameBytes {
		return nil
	}
	var w Walker
	valid := func() bool {
		w.ResetBytes(b[:rollFrameBytes], HeaderBytes, nonce)
		return w.Next() && w.frame.Kind == KindRoll && w.NextRecord() || errors.Is(w.Err(), ErrVersion)
	}
	if valid() {
		return nil
	}
	tried := b[:rollFrameBytes]
	if binary.LittleEndian.Uint32(b) != syncWord(nonce) { // as in every prepared file, which has no frame yet
		tried = b[:lengthAt]
	}
	for off, found := range tried {
		for value := range 256 {
			if b[off] = byte(value); valid() {
				return &Correction{HeaderBytes + int64(off), b[off]}
			}
		}
		b[off] = found
	}
	return nil
}
