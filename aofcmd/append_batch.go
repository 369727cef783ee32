package aofcmd

import (
	"context"
	"errors"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/follow"
	"github.com/aof2/aof/internal/records"
)

// take appends the complete records, in batches.
func (ap *appender) take(ctx context.Context, cutter records.Cutter) error {
	defer ap.tally.told()
	for {
		record, ok, err := cutter.Next()
		if err != nil || !ok {
			if err == nil || !ap.oneBatch {
				err = errors.Join(ap.flush(ctx), err)
			}
			return err
		}
		if ap.skip > 0 {
			ap.skip--
			ap.tally.passed(cutter.Taken(), ap.rest())
			continue
		}
		entry := entryOf(cutter, record, &ap.labels)
		size := entry.Size() + len(entry.Headers)*gatheredHeader
		if !ap.oneBatch && (len(ap.records) == maxBatchRecords || ap.bytes+size > maxBatchBytes) {
			if err := ap.flush(ctx); err != nil {
				return err
			}
		}
		if ap.oneBatch && (len(ap.records) == follow.BatchLines || size > len(record)) { // no follower sends more
			return errOverBatch
		}
		if len(ap.records) == cap(ap.records) { // short records take many times their bytes
			if err := ap.holds(cutter, len(ap.records)*entryBytes); err != nil {
				return err
			}
		}
		ap.noteFuture(entry.EventTime)
		ap.records, ap.ends = append(ap.records, entry), append(ap.ends, cutter.Taken())
		ap.bytes += size
	}
}

// noteFuture tells once of an event time that is most likely a mistake. It is kept all the same.
func (ap *appender) noteFuture(event time.Time) {
	const century = 100 * 365 * 24 * time.Hour
	if !ap.future && !event.IsZero() && event.Sub(ap.start) > century {
		ap.future = true
		ap.note("%s has an event time in the year %d, which is stored unchanged. If it came from a number, check the unit",
			quoteName(ap.in), event.Year())
	}
}

// flush hands the gathered records to the store.
func (ap *appender) flush(ctx context.Context) error {
	err := ap.hand(ctx, ap.records, ap.ends)
	clear(ap.records)
	ap.records, ap.ends, ap.bytes = ap.records[:0], ap.ends[:0], 0
	return err
}

// hand appends records as one batch, or in smaller ones where the settings allow
// no batch of that size. By the law of append they are counted exactly when a seq
// came back.
func (ap *appender) hand(ctx context.Context, records []aof.Entry, ends []int64) error {
	n := len(records)
	if n == 0 {
		return nil
	}
	if ap.there != nil {
		return ap.there.match(ctx, records)
	}
	first, err := ap.to.append(ctx, &aof.Batch{Records: records, ExpectNext: ap.expect, Ack: aof.AckAccepted})
	if isTooLarge(err) && n > 1 {
		if ap.oneBatch {
			return errOverBatch
		}
		if err := ap.hand(ctx, records[:n/2], ends[:n/2]); err != nil {
			return err
		}
		return ap.hand(ctx, records[n/2:], ends[n/2:])
	}
	if first > 0 {
		if ap.done.First == 0 {
			ap.done.First = first
		}
		ap.done.Last = first + aof.Seq(n) - 1
		if ap.expect != 0 {
			ap.expect = ap.done.Last + 1
		}
		ap.done.Records += uint64(n)
		ap.batches = append(ap.batches, accepted{ap.done.Last, ap.done.Records})
		for _, r := range records {
			ap.done.Bytes += int64(len(r.Data))
			if ap.times != nil && r.EventTime.IsZero() {
				ap.done.WithoutEventTime++
			}
		}
		ap.tally.accepted(ends[n-1], ap.to, ap.rest())
		if ap.bucket {
			ap.onlyHere = append(ap.onlyHere, ap.done.Last)
		}
	}
	if err == nil && len(ap.onlyHere) > bucketAhead {
		return ap.awaitBucket(ctx, 1)
	}
	var refused *aof.MismatchError
	if errors.As(err, &refused) {
		if err = ap.compare(ctx, refused); err == nil {
			err = ap.there.match(ctx, records)
		}
	}
	return err
}

// entryOf returns the entry for the record that a cutter has just returned. flags has the labels of the command line,
// which are never combined with an input format that has its own.
func entryOf(cutter records.Cutter, data []byte, flags *aof.Entry) aof.Entry {
	e := aof.Entry(cutter.Labels())
	if e.Data, e.EventTime = data, cutter.EventTime(); flags.Type != "" || flags.Headers != nil {
		e.Type, e.Headers = flags.Type, flags.Headers
	}
	return e
}
