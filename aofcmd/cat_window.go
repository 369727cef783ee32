package aofcmd

import (
	"context"
	"time"

	"github.com/aof2/aof"
)

// window chooses records of one stream by the times at which they were accepted. The clock that gave these may have gone back.
type window struct {
	since time.Time
	until moment
	last  func() time.Time // of the last record; nil where more is to come
	begun bool             // a record of since or later was met
	own   bool             // the times are those that the appender gave, which come in any order
}

// ownLate is how long before its own time a record may have been accepted, and is found by that all the same.
const ownLate = 24 * time.Hour

// begins is the time from which on records have to be looked at.
func (o *catOptions) begins() time.Time {
	if o.eventTime && o.since.set {
		return o.since.at.Add(-ownLate)
	}
	return o.since.at
}

// timeOf is the time by which a record is chosen.
func (w *window) timeOf(r *aof.Record) time.Time {
	if w.own && !r.EventTime.IsZero() {
		return r.EventTime
	}
	return r.Time
}

// judge says whether a record is to be printed, and whether it is behind all that are. A record that is later than the last one of its stream
// was accepted while the clock was ahead, and ends nothing.
func (w *window) judge(t time.Time) (printed, ends bool) {
	if w.own {
		return !t.Before(w.since) && !w.until.past(t), false
	}
	w.begun = w.begun || !t.Before(w.since)
	switch {
	case !w.begun:
		return false, false
	case w.until.past(t):
		return false, w.last == nil || !w.last().Before(t)
	}
	return w.last == nil || !w.until.set || !t.Before(w.since), false
}

// lastOf looks for the time of the last record, once. newest opens a reader of it. Where it cannot be read, the time is later than any other.
func lastOf(ctx context.Context, newest func() (recordReader, error)) func() time.Time {
	var last time.Time
	return func() time.Time {
		if !last.IsZero() {
			return last
		}
		last = time.UnixMilli(1<<63 - 1)
		r, err := newest()
		if err != nil {
			return last
		}
		defer func() { _ = r.Close() }() // it was only read from
		if record, err := r.Next(ctx); err == nil {
			last = record.Time
		}
		return last
	}
}

// noteOwnTimes says how to go by the times that records have of their own, if none was accepted in the time that was asked for.
func noteOwnTimes(ctx context.Context, note noter, o *catOptions, p *printer, newest func() (recordReader, error)) {
	if p.selected() > 0 || o.eventTime || o.follow || !o.since.set && !o.until.set {
		return
	}
	r, err := newest()
	if err != nil {
		return // the printing has told of it, or nothing depends on it
	}
	defer func() { _ = r.Close() }() // it was only read from
	if record, err := r.Next(ctx); err == nil && !record.EventTime.IsZero() {
		note("no record was accepted in that period. To search by event time, add --event-time")
	}
}
