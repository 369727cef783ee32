package mover

import (
	"errors"
	"runtime"
	"slices"

	"github.com/aof2/aof/internal/tier/warm"
)

// outgoing is the file of a pack that is being uploaded. The pack is acquired for each read, so removing it waits for
// one read at most, and not for the bucket.
type outgoing struct {
	*warm.Pack
	mover *shared
}

// readAtOnce is how much is read before other goroutines may run: the object store may ask for a whole pack at once.
const readAtOnce = 256 << 10

var errGivenUp = errors.New("mover: the pack has been given up")

// ReadAt implements io.ReaderAt.
func (l outgoing) ReadAt(b []byte, off int64) (n int, err error) {
	l.mover.Bucket.Lease.GiveWay(l.mover.ctx.Done())
	if !l.Acquire() {
		return 0, errGivenUp
	}
	defer l.Release()
	for piece := range slices.Chunk(b, readAtOnce) {
		runtime.Gosched()
		got, err := l.Stored().ReadAt(piece, off+int64(n))
		if n += got; err != nil {
			return n, err
		}
	}
	return n, nil
}
