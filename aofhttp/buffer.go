package aofhttp

import (
	"math/bits"
	"sync"

	"github.com/aof2/aof/internal/access"
)

// buffers are kept for the next request, by their size: that doubles from leastBuffer to 8 MiB.
var buffers [12]sync.Pool

const leastBuffer = 4 << 10

// buffer is memory that counts in a holding. The zero size holds nothing.
type buffer struct {
	data []byte
	in   *access.Holding
}

// sizeClass is the index in buffers of the smallest ones with so many bytes.
func sizeClass(bytes int) int { return bits.Len(uint(max(bytes, 1)-1) / leastBuffer) }

// grow makes room for so many bytes in all.
func (b *buffer) grow(size int) error {
	if size <= cap(b.data) {
		return nil
	}
	class := sizeClass(size)
	if class < len(buffers) {
		size = leastBuffer << class
	}
	if err := b.in.Hold(int64(size - cap(b.data))); err != nil {
		return err
	}
	var larger []byte
	if class < len(buffers) {
		if kept, is := buffers[class].Get().(*[]byte); is {
			larger = *kept
		}
	}
	if larger == nil {
		larger = make([]byte, 0, size)
	}
	larger = append(larger, b.data...)
	b.keep()
	b.data = larger
	return nil
}

// keep leaves the memory to the next request. Nothing of the data may be used any more. It counts until the request ends.
func (b *buffer) keep() {
	if class := sizeClass(cap(b.data)); class < len(buffers) && cap(b.data) == leastBuffer<<class {
		kept := b.data[:0]
		buffers[class].Put(&kept)
	}
	b.data = nil
}
