package aof

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"sort"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/notes"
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
// far reaches t. If t is after the newest record, the next record to be appended is read next, whatever its time.
//
// SeekTime reads records from at most one journal file or pack. If these records are only in the bucket, SeekTime waits
// for the bucket without a time limit, or returns a *NotLocalError if the Reader has LocalOnly.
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

// SeqAt returns the seq of the first record that the store accepted at t or later. If t is after the newest durable
// record, it returns the seq after that record. TrimBefore with this seq therefore removes the records older than t.
//
// Times are the store's wall clock, in milliseconds. If the clock went back, the result is the first record at which
// the latest time so far reaches t. A record's time that lies in the future is ignored, because the clock was ahead:
// the record counts as being as old as the next record whose time is not in the future.
//
// SeqAt reads records from at most one journal file or pack, and a few more records if the clock was ahead. If these
// are only in the bucket, it waits for the bucket until ctx ends.
func (st *Stream) SeqAt(ctx context.Context, t time.Time) (Seq, error) {
	return onStream(ctx, st, func(st *Stream) (Seq, error) {
		r, err := st.reader(ctx, ReaderOptions{})
		if err != nil {
			return 0, err
		}
		defer func() { _ = r.Close() }() // which never fails
		return r.seqAt(ctx, t, st.store.opts.Now())
	})
}

// SeqAt is like [Stream.SeqAt] for a stream of the view.
func (v *View) SeqAt(ctx context.Context, name string, t time.Time) (Seq, error) {
	r, err := v.Reader(name, ReaderOptions{})
	if err != nil {
		return 0, err
	}
	defer func() { _ = r.Close() }() // which never fails
	return r.seqAt(ctx, t, v.opts.Now())
}

func (r *Reader) seqAt(ctx context.Context, t, now time.Time) (Seq, error) {
	r.to, r.ends = r.newest(bounds(r.j, r.lane)), true
	future := now.Add(notes.ClockSlack)
	for from := Seq(1); ; {
		seq, err := r.findTime(ctx, from, ceilMilli(t))
		if err != nil || t.After(future) {
			return seq, err
		}
		next, at, err := r.behindFuture(ctx, seq, future)
		if err != nil || next == seq || !at.Before(t) {
			return seq, err
		}
		from = next + 1
	}
}

// behindFuture returns the first record from seq on whose time is not in the future, and that time. If there is none,
// it returns seq. If the clock was ahead several times, the result may be a record after a later one of these periods.
func (r *Reader) behindFuture(ctx context.Context, seq Seq, future time.Time) (next Seq, at time.Time, err error) {
	isPast := func(i Seq) bool {
		accepted, failed := r.timeOf(ctx, i)
		if err = cmp.Or(err, failed); err != nil {
			return true
		}
		if accepted.After(future) {
			return false
		}
		next, at = i, accepted
		return true
	}
	if seq > r.to || isPast(seq) {
		return seq, at, err
	}
	ahead, step := seq, Seq(1)
	for ; !isPast(min(ahead+step, r.to)); step *= 2 {
		if ahead = min(ahead+step, r.to); ahead == r.to {
			return seq, at, nil
		}
	}
	between := min(step, r.to-ahead) - 1
	// The last record that isPast accepts during the search is the first one with a past time.
	sort.Search(int(between), func(i int) bool { return isPast(ahead + 1 + Seq(i)) })
	return next, at, err
}

// timeOf returns when record seq was accepted. If the record is damaged, it uses the next one that can be read. For a
// record that is trimmed or after the newest, it returns a time far in the future: it is not known to be past.
func (r *Reader) timeOf(ctx context.Context, seq Seq) (time.Time, error) {
	err := r.Seek(seq)
	for err == nil {
		var rec Record
		if rec, err = r.Next(ctx); err == nil {
			return rec.Time, nil
		}
		if errors.Is(err, ErrCorrupt) { // Next continues after the damage
			err = nil
		}
	}
	if errors.Is(err, io.EOF) || errors.Is(err, ErrTrimmed) {
		return time.Unix(1<<40, 0), nil
	}
	return time.Time{}, err
}
