// Package tail puts the newest bytes of the journal into the bucket before packs have them, and reads them back. It
// hides the objects under tail/: their format, their order, and when they may be deleted.
//
// Each life that uses the tail puts a chain of objects, one at a time and only if absent. The head names one chain.
// A restore has the packs that the head tells of, followed by the pieces in that chain.
//
// The tail only saves time and requests. Whenever it cannot go on, packs are uploaded instead, and the chain continues
// behind them: see ErrPacksFirst. So a new chain replaces an old one only when packs have the old one's records.
//
// Writer puts and deletes, Bucket reads, and Sequel adds pieces to a restored catalog.
package tail

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/klauspost/compress/zstd"

	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
)

// An object of the tail, tail/<claim>-<name>, holds one piece. All numbers are little-endian.
//
//	 0 [8] magic    "AOF2TAIL"
//	 8 u16 version  1
//	10 u16 flags    1: the frames are compressed, as one frame of zstd; another flag needs a newer program
//	12 u32 length   of the frames, not compressed
//	16 u64 claim    as in the key
//	24 u64 name     as in the key
//	32 u64 file     the id of the hot file
//	40 u64 nonce    of that file
//	48 u64 offset   of the first frame in that file
//	56 u64 place    of the newest record in this piece or an earlier one of the chain, 0 for none
//	64 u64 decided  the newest decision in this piece or an earlier one of the chain, 0 for none
//	72 u32 life     the number of the life that appended the record at place
//	76 u32 CRC32C (Castagnoli) of the bytes before
//	80 ... the frames, byte for byte as in the hot file; their own checksums cover them
//
// An empty object ends a chain, or stands for one that was erased. It keeps a late put out.
const (
	magic       = "AOF2TAIL"
	version     = 1
	compressed  = 1
	sumAt       = 76
	headerBytes = 80

	// maxPiece is the most bytes of frames in one piece.
	maxPiece = 128 << 20
	// maxCompressed is the size of the largest piece that is compressed. Larger ones come from appends so fast that
	// compressing them twice, here and for packs, would slow the appends down.
	maxCompressed = 4 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Piece is whole rounds of frames from one hot file. A sync had returned for all of them.
type Piece struct {
	Claim, Name uint64
	File, Nonce uint64
	Offset      int64
	Place       uint64 // of the newest record so far
	Decided     uint64 // the newest decision so far
	Life        uint32 // of the record at Place
	Frames      []byte
}

// Key is the key of the piece's object.
func (p *Piece) Key() string { return cold.TailObject(p.Claim, p.Name).Key() }

func newEncoder() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(128<<10), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
	if err != nil {
		panic(err) // the options are constant
	}
	return e
}

// expand decompresses frames of a known length.
func expand(b []byte, length uint32) ([]byte, error) {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return nil, err
	}
	defer d.Close()
	return d.DecodeAll(b, make([]byte, 0, length))
}

// encode returns the object. buf is headerBytes of room followed by the frames, and may become the object.
func (p *Piece) encode(buf []byte, e *zstd.Encoder) []byte {
	flags := uint16(0)
	if len(p.Frames) <= maxCompressed {
		if small := e.EncodeAll(p.Frames, make([]byte, headerBytes)); len(small) < len(buf) {
			buf, flags = small, compressed
		}
	}
	le := binary.LittleEndian
	b := le.AppendUint16(le.AppendUint16(append(buf[:0], magic...), version), flags)
	b = le.AppendUint32(b, uint32(len(p.Frames)))
	for _, v := range []uint64{p.Claim, p.Name, p.File, p.Nonce, uint64(p.Offset), p.Place, p.Decided} {
		b = le.AppendUint64(b, v)
	}
	b = le.AppendUint32(b, p.Life)
	le.PutUint32(buf[sumAt:], crc32.Checksum(b, castagnoli))
	return buf
}

// decode verifies an object, frames included. The error is cold.ErrDamaged or cold.ErrVersion.
func decode(b []byte, claim, name uint64) (*Piece, error) {
	le := binary.LittleEndian
	if len(b) < headerBytes || string(b[:len(magic)]) != magic ||
		crc32.Checksum(b[:sumAt], castagnoli) != le.Uint32(b[sumAt:]) {
		return nil, fmt.Errorf("%w: its header does not verify", cold.ErrDamaged)
	}
	flags, length := le.Uint16(b[10:]), le.Uint32(b[12:])
	if le.Uint16(b[8:]) != version || flags&^compressed != 0 {
		return nil, cold.ErrVersion
	}
	p := &Piece{
		Claim: le.Uint64(b[16:]), Name: le.Uint64(b[24:]), File: le.Uint64(b[32:]), Nonce: le.Uint64(b[40:]),
		Offset: int64(le.Uint64(b[48:])), Place: le.Uint64(b[56:]), Decided: le.Uint64(b[64:]), Life: le.Uint32(b[72:]),
		Frames: b[headerBytes:],
	}
	inFile := p.Offset >= segment.HeaderBytes && p.Offset < segment.MaxFileBytes && p.Offset%segment.FrameAlign == 0
	if p.Claim != claim || p.Name != name || !inFile || flags == compressed && length > maxCompressed {
		return nil, fmt.Errorf("%w: it is not the object that its key says", cold.ErrDamaged)
	}
	var err error
	if flags == compressed {
		p.Frames, err = expand(p.Frames, length)
	}
	if err == nil && len(p.Frames) != int(length) {
		err = fmt.Errorf("it has %d of %d bytes", len(p.Frames), length)
	}
	if err == nil {
		err = p.walk((*segment.Walker).Check)
	}
	switch {
	case errors.Is(err, segment.ErrVersion):
		return nil, cold.ErrVersion
	case err != nil:
		return nil, fmt.Errorf("%w: %w", cold.ErrDamaged, err)
	}
	return p, nil
}

// walk calls frame for each frame whose header verifies, until there is an error.
func (p *Piece) walk(frame func(*segment.Walker) error) error {
	var w segment.Walker
	for w.ResetBytes(p.Frames, p.Offset, p.Nonce); w.Next(); {
		if err := frame(&w); err != nil {
			return err
		}
	}
	return w.Err()
}
