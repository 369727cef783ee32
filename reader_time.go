package aof

import (
	"context"
	"math"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/read"
)

// ceilMilli returns t in milliseconds, the precision of the store's times. It rounds up, so that no record before t
// matches. A time that does not fit into an int64 is clamped.
func ceilMilli(t time.Time) int64 {
	switch s := t.Unix(); {
	case s >= math.MaxInt64/1000:
		return math.MaxInt64
	case s <= math.MinInt64/1000:
		return math.MinInt64
	}
	ms := t.UnixMilli()
	if t.Nanosecond()%int(time.Millisecond) != 0 {
		ms++
	}
	return ms
}

// SeekTime makes the first record that the store accepted at t or later the next one to be read. Times are the store's
// wall clock, in milliseconds. If the clock went back, SeekTime chooses the first record at which the latest time so
// far reaches t. If t is after the newest record, the next record to come is read next, whatever its time.
//
// SeekTime reads records from at most one hot file or pack. If these records are only in the bucket, SeekTime waits for
// the bucket without a time limit, or returns a *NotLocalError if the Reader has LocalOnly.
//
// Deprecated: use Stream.SeqAt, which waits with a context, and then Seek.
func (r *Reader) SeekTime(t time.Time) error {
	err := r.seekTime(t)
	if err != nil && r.outlived(err) {
		return r.moveOn(ReaderOptions{FromTime: time.UnixMilli(max(ceilMilli(t), 0))})
	}
	return err
}

// seekTime is SeekTime within one life.
func (r *Reader) seekTime(t time.Time) error {
	if r.closed || r.j.Closed() {
		return ErrClosed
	}
	if r.fetch != nil {
		r.leaveFetch()
		// If the search fails, the reader stays where it is, even before damage that the fetch has met.
		r.cursor.Seek(r.next())
	}
	seq, err := r.findTime(context.Background(), 1, ceilMilli(t))
	if err != nil {
		return err
	}
	r.jump(seq)
	return nil
}

// findTime returns the first record at or after from that is not older than timeMs, among those the reader may see.
func (r *Reader) findTime(ctx context.Context, from Seq, timeMs int64) (Seq, error) {
	seq, err := r.search(r.cursor, from, timeMs, false)
	if isRemote(err) && !r.localOnly {
		seq, err = r.searchFar(ctx, from, timeMs)
	}
	if err != nil {
		return 0, r.translate(err)
	}
	return Seq(seq), nil
}

// search does the work of findTime. It sends requests to the bucket only if remote is true.
func (r *Reader) search(c *read.Cursor, from Seq, timeMs int64, remote bool) (uint64, error) {
	if r.undurable {
		return c.FindTimeAccepted(timeMs, remote)
	}
	return r.j.Records.FindTime(&r.lane.Stream, uint64(from), timeMs, remote, r.account)
}

// searchFar runs search in another goroutine, so that ctx can end the wait for the bucket. The search has a cursor of
// its own, because the reader may be closed before the search ends.
func (r *Reader) searchFar(ctx context.Context, from Seq, timeMs int64) (seq uint64, err error) {
	done := make(chan struct{})
	var found uint64
	var failed error
	if !r.fetches.run(r.fetches.remote, func() {
		defer close(done)
		c := r.anotherCursor(1)
		defer c.Detach()
		found, failed = r.search(c, from, timeMs, true)
	}) {
		return 0, ErrClosed
	}
	select {
	case <-done:
		return found, failed
	case <-ctx.Done():
		return 0, ctxerr.Error(ctx)
	}
}
