package warm

import (
	"cmp"
	"runtime"

	"github.com/aof2/aof/internal/seekable"
)

// frame is a frame that its own goroutine compresses and writes.
type frame struct {
	compressor *seekable.Compressor
	src        []byte
	result     *result
}

// result says whether a frame and all before it were written.
type result struct {
	done chan struct{} // closed when err is set
	err  error
}

// mostAhead is how many frames are in progress at the same time.
func mostAhead() int { return min(runtime.GOMAXPROCS(0), 8) }

// begin starts compressing and writing a frame. If mostAhead frames are in progress, it first waits for the oldest.
//
// Hashing and writing the frames takes as long as building them, so the caller is spared that too. Each goroutine waits
// for the one before it, and so has the writer's output to itself.
func (w *writer) begin(src []byte) error {
	if err := w.catchUp(mostAhead() - 1); err != nil {
		return err
	}
	var f *frame
	if n := len(w.spare); n > 0 {
		f, w.spare = w.spare[n-1], w.spare[:n-1]
	} else {
		c, err := seekable.NewCompressor(w.level)
		if err != nil {
			return err
		}
		f = &frame{compressor: c}
	}
	var before *result
	if n := len(w.ahead); n > 0 {
		before = w.ahead[n-1].result
	}
	f.src, f.result = append(f.src[:0], src...), &result{done: make(chan struct{})}
	w.ahead = append(w.ahead, f)
	go func() {
		stored, err := f.compressor.Compress(f.src)
		if before != nil {
			<-before.done
			err = cmp.Or(before.err, err)
		}
		if err == nil {
			err = w.encoder.Take(f.src, stored)
		}
		if err == nil {
			err = w.emit(f.src, stored)
		}
		f.result.err = err
		close(f.result.done)
	}()
	return nil
}

// emit writes a frame.
func (w *writer) emit(src, stored []byte) error {
	w.w.Frames++
	w.w.Raw += int64(len(src))
	return w.out(stored)
}

// catchUp waits until only left frames are in progress. After an error, it has waited for all.
func (w *writer) catchUp(left int) (err error) {
	for len(w.ahead) > left || err != nil && len(w.ahead) > 0 {
		f := w.ahead[0]
		<-f.result.done
		w.ahead, w.spare, err = w.ahead[1:], append(w.spare, f), f.result.err
	}
	return err
}
