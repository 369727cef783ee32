package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

// intactStart returns the header and roll frame of a file.
func intactStart() []byte {
	b := AppendRoll(newFile().b, 41, 2*HeaderBytes, testTime)
	FinishFrame(b[HeaderBytes:], testNonce, HeaderBytes, 0, 9)
	return b
}

func TestEveryChangedByteOfAStartIsCorrected(t *testing.T) {
	t.Parallel()
	want, rng := intactStart(), rand.New(rand.NewPCG(1, 2))
	if len(want) != StartBytes || CorrectStart(want) != nil {
		t.Fatalf("an intact start of %d bytes is corrected", len(want))
	}
	for off := range want {
		b := bytes.Clone(want)
		b[off] ^= byte(1 + rng.IntN(255))
		if c := CorrectStart(b); c == nil || *c != (Correction{int64(off), want[off]}) || !bytes.Equal(b, want) {
			t.Fatalf("byte %d: correction %+v", off, c)
		}
	}
}

// A CRC is linear, so two changes collide at some distance if and only if they collide with one in the last byte.
func TestAChangedByteOfABlockHasOneExplanation(t *testing.T) {
	t.Parallel()
	for flipped := 1; flipped < 256; flipped++ {
		b, candidates := newFile().b, 0
		b[HeaderBytes-1] ^= byte(flipped)
		CorrectBlock(b, func() bool { candidates++; return false })
		if candidates != 1 {
			t.Errorf("bits %#x: %d candidates", flipped, candidates)
		}
	}
}

func TestAMatchingChecksumAloneIsNoProof(t *testing.T) {
	t.Parallel()
	// The nonce and the checksum are wrong, in a way that a changed byte of the padding would explain.
	b := intactStart()
	b[headerNonceAt]++
	b[2000] = 1
	binary.LittleEndian.PutUint32(b[headerSumAt:], crc32.Checksum(b[:headerSumAt], castagnoli))
	b[2000] = 0
	found := bytes.Clone(b)
	if c := CorrectStart(b); c != nil || !bytes.Equal(b, found) {
		t.Errorf("correction %+v", c)
	}
}

func TestANewerHeaderIsNeverDamage(t *testing.T) {
	t.Parallel()
	newer := intactStart()
	newer[versionAt], newer[2000] = version+1, 7
	binary.LittleEndian.PutUint32(newer[headerSumAt:], crc32.Checksum(newer[:headerSumAt], castagnoli))
	if c := CorrectStart(newer); c != nil {
		t.Errorf("an intact header gets the correction %+v", c)
	}
	for _, off := range []int{0, versionAt, 2000, headerSumAt} {
		b := bytes.Clone(newer)
		b[off] ^= 3
		CorrectStart(b)
		if _, err := DecodeHeader(b); !errors.Is(err, ErrVersion) {
			t.Errorf("byte %d: %v", off, err)
		}
	}
}

// Whatever two bytes change, the start is either restored or left as it was found.
func FuzzCorrectStart(f *testing.F) {
	rng := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		f.Add(uint16(rng.IntN(72)), uint16(rng.IntN(HeaderBytes)), byte(rng.Uint32()), byte(rng.Uint32()))
		f.Add(uint16(StartBytes-1-rng.IntN(88)), uint16(HeaderBytes+rng.IntN(88)), byte(rng.Uint32()), byte(rng.Uint32()))
	}
	f.Fuzz(func(t *testing.T, at1, at2 uint16, bits1, bits2 byte) {
		want, b := intactStart(), intactStart()
		b[at1%StartBytes] ^= bits1
		b[at2%StartBytes] ^= bits2
		found := bytes.Clone(b)
		c := CorrectStart(b)
		if c.Apply(found, 0); !bytes.Equal(b, found) || c != nil && c.Byte != want[c.Off] {
			t.Errorf("correction %+v", c)
		}
		CorrectStart(b[:int(at1)%len(b)])
	})
}
