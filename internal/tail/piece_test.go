package tail

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/test/kit/golden"
)

const sampleClaim, sampleName = 0x0000000300000009, 17

// add appends a frame with one record, as a part of the round that begins at watermark.
func (p *Piece) add(watermark int64, ordinal uint32, seq, place uint64, record []byte) {
	frame := segment.AppendFrame(nil, segment.KindData, ordinal, seq, 1_700_000_000_000, [][]byte{record})
	segment.SetPlace(frame, place)
	segment.FinishFrame(frame, p.Nonce, p.end(), watermark, 5)
	p.Frames = append(p.Frames, frame...)
}

func (p *Piece) end() int64 { return p.Offset + int64(len(p.Frames)) }

// samplePiece has something in every field.
func samplePiece() *Piece {
	p := &Piece{
		Claim: sampleClaim, Name: sampleName, File: 0x0102030405060708, Nonce: 0x1112131415161719,
		Offset: 2 * segment.HeaderBytes, Place: 0x2122232425262728, Decided: 0x3132333435363738, Life: 0x41424344,
	}
	p.add(p.Offset, 7, 3, p.Place-1, []byte(strings.Repeat("again and ", 30)))
	p.add(p.Offset, 8, 1, p.Place, []byte("once"))
	return p
}

// object encodes a piece.
func (p *Piece) object() []byte {
	return p.encode(append(make([]byte, headerBytes), p.Frames...), newEncoder())
}

// withBody returns an object with the header of b, but for its flags and its length, and with another body.
func withBody(b []byte, flags uint16, length uint32, body []byte) []byte {
	b = append(slices.Clone(b[:headerBytes]), body...)
	binary.LittleEndian.PutUint16(b[10:], flags)
	binary.LittleEndian.PutUint32(b[12:], length)
	return sealed(b)
}

// sealed makes the checksum of the header right.
func sealed(b []byte) []byte {
	if len(b) >= headerBytes {
		binary.LittleEndian.PutUint32(b[sumAt:], crc32.Checksum(b[:sumAt], castagnoli))
	}
	return b
}

// plain returns the sample's object without compression.
func plain() []byte {
	p := samplePiece()
	return withBody(p.object(), 0, uint32(len(p.Frames)), p.Frames)
}

// The compressed bytes may change with the compressor. So that file is only read, and only its header is compared.
func TestAPieceIsWrittenAsItWasAgreed(t *testing.T) {
	text, err := os.ReadFile("testdata/piece-compressed.hex")
	if err != nil {
		t.Fatal(err)
	}
	small, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	if got := samplePiece().object(); err != nil || !bytes.Equal(got[:headerBytes], small[:headerBytes]) {
		t.Errorf("the header is not the golden one: %v\n%x", err, got)
	}
	for _, b := range [][]byte{golden.Hex(t, "piece", plain()), small, samplePiece().object()} {
		if back, err := decode(b, sampleClaim, sampleName); err != nil || !reflect.DeepEqual(back, samplePiece()) {
			t.Errorf("%x is read as %+v, %v", b, back, err)
		}
	}
}

func TestALargePieceIsNotCompressed(t *testing.T) {
	p := samplePiece()
	p.add(p.end(), 8, 2, p.Place+1, make([]byte, maxCompressed))
	b := p.object()
	if back, err := decode(b, sampleClaim, sampleName); err != nil || !bytes.Equal(back.Frames, b[headerBytes:]) {
		t.Errorf("%d bytes of frames take %d: %v", len(p.Frames), len(b), err)
	}
}

// No bit of a piece changes unnoticed, and no piece is cut unnoticed, not even between two frames.
func TestAHarmedPieceIsDamaged(t *testing.T) {
	for _, whole := range [][]byte{plain(), samplePiece().object()} {
		for at := range whole {
			flipped := slices.Clone(whole)
			flipped[at] ^= 1 << (at % 8)
			for _, b := range [][]byte{flipped, whole[:at]} {
				p, err := decode(b, sampleClaim, sampleName)
				if !errors.Is(err, cold.ErrDamaged) && !reflect.DeepEqual(p, samplePiece()) { // zstd has unused bits
					t.Fatalf("%d of %d bytes, harmed at %d: %v", len(b), len(whole), at, err)
				}
			}
		}
	}
}

func TestAPieceUnderAnotherKeyIsDamaged(t *testing.T) {
	for _, key := range [][2]uint64{{sampleClaim + 1, sampleName}, {sampleClaim, sampleName + 1}} {
		if _, err := decode(plain(), key[0], key[1]); !errors.Is(err, cold.ErrDamaged) {
			t.Errorf("under %x: %v", key, err)
		}
	}
}

func TestAPieceOfANewerProgramIsNotDamage(t *testing.T) {
	for _, at := range []int{8, 10} { // version, flags
		b := plain()
		b[at] += 2
		if _, err := decode(sealed(b), sampleClaim, sampleName); !errors.Is(err, cold.ErrVersion) {
			t.Errorf("with byte %d changed: %v", at, err)
		}
	}
}

// The decoder never panics. It takes no more memory than the largest compressed piece needs, whatever the object says.
func FuzzDecodePiece(f *testing.F) {
	small := samplePiece().object()
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		f.Fatal(err)
	}
	bomb := bytes.Repeat(e.EncodeAll(make([]byte, 1<<20), nil), 64)
	// A frame of zstd without a length: a window of 512 MiB, and blocks that repeat one byte 128 Ki times.
	endless := append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, 19 << 3}, bytes.Repeat([]byte{2, 0, 0x10, 'x'}, 500)...)
	for _, b := range [][]byte{
		plain(), small, withBody(small, 0, 0, nil), withBody(small, compressed, 1<<32-1, small[headerBytes:]),
		withBody(small, compressed, maxCompressed, bomb), withBody(small, compressed, maxCompressed, endless),
	} {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		b = sealed(slices.Clone(b))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		p, err := decode(b, sampleClaim, sampleName)
		runtime.ReadMemStats(&after)
		// The buffer grows once, when the first block does not fit.
		if took := after.TotalAlloc - before.TotalAlloc; took > 3*maxCompressed+uint64(len(b)) {
			t.Errorf("%d bytes take %d", len(b), took)
		}
		if err != nil {
			if !errors.Is(err, cold.ErrDamaged) && !errors.Is(err, cold.ErrVersion) {
				t.Errorf("an error of no known kind: %v", err)
			}
			return
		}
		if back, err := decode(p.object(), sampleClaim, sampleName); err != nil || !bytes.Equal(back.Frames, p.Frames) {
			t.Errorf("written again, it is %+v, %v", back, err)
		}
	})
}

// Wherever the bytes of a file are cut, the piece ends with a round, and so has the records up to some place. Within a
// round the frames are arranged by stream, so their places are not in order.
func TestAPieceEndsWithARound(t *testing.T) {
	file, seqs, place := &Piece{Nonce: 9, Offset: segment.HeaderBytes}, map[uint32]uint64{}, uint64(0)
	var ends []int64 // of the rounds
	for _, round := range [][]uint32{{1, 2, 1}, {2}, {3, 1, 2, 3, 1}, {1, 1}, {2, 1, 2}} {
		watermark := file.end()
		for ordinal := range uint32(4) {
			for i, of := range round {
				if of == ordinal {
					seqs[of]++
					file.add(watermark, of, seqs[of], place+uint64(i)+1, make([]byte, 10*i))
				}
			}
		}
		place, ends = place+uint64(len(round)), append(ends, int64(len(file.Frames)))
	}
	seen := map[int64]bool{}
	for cut := range len(file.Frames) {
		p := *file
		p.Frames = p.Frames[:cut]
		length := p.wholeRounds()
		seen[length], p.Frames = true, p.Frames[:length]
		l, err := p.link()
		records := uint64(0)
		for _, s := range l.records {
			records += s.last + 1 - s.first
		}
		if err != nil || records != l.place || length != 0 && !slices.Contains(ends, length) {
			t.Fatalf("of %d bytes %d are taken, with %d records up to place %d: %v", cut, length, records, l.place, err)
		}
	}
	if len(seen) != len(ends) { // nothing, and all but the last round
		t.Errorf("pieces ended at %v, and rounds at %v", seen, ends)
	}
}
