package segment

import "testing"

func TestEachChangeOfOneByteIsLocated(t *testing.T) {
	b := []byte("each byte of this text takes each value")
	size, want := int64(len(b)), Checksum(0, b)
	if _, flipped := ChangedByte(size, want, want); flipped != 0 {
		t.Errorf("without a change, bits %#x have flipped", flipped)
	}
	for at := range size {
		for bits := byte(1); bits != 0; bits++ {
			b[at] ^= bits
			if off, flipped := ChangedByte(size, Checksum(0, b), want); off != at || flipped != bits {
				t.Fatalf("bits %#x at %d were taken for %#x at %d", bits, at, flipped, off)
			}
			b[(at+1)%size] ^= 1
			if off, flipped := ChangedByte(size, Checksum(0, b), want); flipped != 0 {
				t.Fatalf("two bytes from %d were taken for one at %d", at, off)
			}
			b[(at+1)%size] ^= 1
			b[at] ^= bits
		}
	}
}
