package warm

import (
	"bytes"
	"testing"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
)

func TestAChangedByteIsUndoneInAnyBlock(t *testing.T) {
	const size = 600 << 10
	intact := bytes.Repeat([]byte("abc"), size/3)
	known := packs.Known{Size: size, Checksum: segment.Checksum(0, intact)}
	for _, at := range []int{0, 256<<10 - 1, 256 << 10, size - 1} {
		file := bytes.Clone(intact)
		file[at] ^= 0x41
		fetch := FromFile(bytes.NewReader(file), size).Corrected(&mismatchError{size, segment.Checksum(0, file), known})
		var got []byte
		err := fetch(func(b []byte) error { got = append(got, b...); return nil })
		if err != nil || !bytes.Equal(got, intact) {
			t.Errorf("byte %d is not undone: %v", at, err)
		}
	}
}
