package main

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/aof2/aof"
)

// What row P15 lays down, and for how long; tests take less.
var (
	lastingBudget = 256 << 20        // of hot files: with 2 GiB the rates are the same, but only after 20 seconds
	lastingRun    = 10 * time.Second // whatever other rows take
	firstBytes    = 1 << 30          // of a burst
)

// lasting is row P15: appends at full speed while files are cut, for as long as they come, and for as long as nothing has to wait.
func lasting() []cell {
	w := work{size: 1 << 10, writers: 64, batch: 100, streams: 1}
	return []cell{
		{
			name: "durable without end, 64 writers, batches of 100", work: w,
			reference: "n: the group buffer, and packing on all processors", ours: newOursLasting, other: newPackedLoop,
			checks: []check{rate(0.8)},
		},
		{
			name: "durable without end, 64 writers, 100 lines each", work: work{size: 160, writers: 64, batch: 100, streams: 1},
			reference: "n: the group buffer, and packing on all processors", ours: newOursLasting, other: newPackedLoop,
			checks: []check{rate(0.9), limit("p99 of an append", seconds, 0.05, sample.slow), {
				measure: "longest append, against theirs and 150 ms", unit: seconds, atMost: true, bar: 1,
				ours:  func(s sample) float64 { return s.longest.Seconds() },
				other: func(_, other sample) float64 { return other.longest.Seconds() + 0.15 },
			}},
		},
		{
			name: "the first GiB after a rest, 64 writers, batches of 100", work: w, quick: true,
			reference: "ours, cutting nothing", ours: newOursBurst(false), other: newOursBurst(true), checks: []check{rate(0.9)},
		},
	}
}

// lineWriters are writers that append lines of a log. Neighbours in the log differ.
type lineWriters struct {
	work  work
	lines [][]byte
}

func newLineWriters(w work) lineWriters {
	different := lastingBudget / 16 // bytes: many times what is compressed together
	return lineWriters{w, logLines(different/w.size, w.size)}
}

// writer appends the next lines whenever it is called, whatever it is given.
func (l lineWriters) writer(i int, add appender) appender {
	at := i * len(l.lines) / l.work.writers
	return func([][]byte) error {
		if at+l.work.batch > len(l.lines) {
			at = 0
		}
		at += l.work.batch
		return add(l.lines[at-l.work.batch : at])
	}
}

// appendAll returns when so many bytes have been appended.
func (l lineWriters) appendAll(bytes int, newAppender func(writer int) appender) (sample, error) {
	appends := int64(bytes / l.work.size / l.work.batch)
	var begun atomic.Int64
	took := make(latencies, l.work.writers)
	out, err := drive(l.work, 0, func(i int) appender {
		add := took.timed(i, l.writer(i, newAppender(i)))
		return func([][]byte) error {
			for begun.Add(1) <= appends {
				if err := add(nil); err != nil {
					return err
				}
			}
			return nil
		}
	})
	took.into(&out)
	out.appends, out.records = appends, appends*int64(l.work.batch)
	return out, err
}

// inBalance fills the budget, and measures then. waits tells how many bytes wait to be packed. What has been added to them in the
// end does not count, because that rate would not last.
func (l lineWriters) inBalance(newAppender func(writer int) appender, waits func() int64) (sample, error) {
	if _, err := l.appendAll(2*lastingBudget, newAppender); err != nil {
		return sample{}, err
	}
	before := waits()
	took := make(latencies, l.work.writers)
	out, err := drive(l.work, lastingRun, func(i int) appender { return took.timed(i, l.writer(i, newAppender(i))) })
	took.into(&out)
	out.records -= max(0, waits()-before) / int64(l.work.size)
	return out, err
}

// oursLasting has default options but for the budget.
type oursLasting struct {
	*ours
	writers lineWriters
}

func newOursLasting(dir string, w work) (side, error) {
	return openLasting(dir, w, aof.Options{HotBudget: int64(lastingBudget)})
}

func openLasting(dir string, w work, opts aof.Options) (*oursLasting, error) {
	o, err := openTiered(dir, w, waitDurable, opts)
	if err != nil {
		return nil, err
	}
	return &oursLasting{o, newLineWriters(w)}, nil
}

// prepare does nothing: each run begins with what brings the store into balance.
func (o *oursLasting) prepare(time.Duration) error { return nil }

func (o *oursLasting) run(time.Duration) (sample, error) {
	before := o.store.Stats()
	out, err := o.writers.inBalance(o.appender, o.waits)
	o.count(&out, before)
	out.syncs = -1 // those of the time before are among them
	return out, err
}

// waits is how many bytes lie in complete hot files that wait to be sealed or cut.
func (o *oursLasting) waits() int64 {
	largest := int64(0)
	for _, f := range o.store.Files() {
		largest = max(largest, f.DataBytes)
	}
	q := o.store.Stats().Queues
	return int64(q.Seal.Waiting+q.Cut.Waiting) * largest
}

// rest trims everything, and returns when nothing is left to be cut or removed.
func (o *oursLasting) rest() error {
	ctx, cancel := context.WithTimeout(context.Background(), restLimit)
	defer cancel()
	if err := o.trim(ctx); err != nil {
		return err
	}
	for {
		if s := o.store.Stats(); s.Queues.Seal.Waiting+s.Queues.Cut.Waiting+s.Packs == 0 {
			return o.settled(ctx)
		}
		select {
		case <-o.changed:
		case <-ctx.Done():
			return errors.New("the store does not come to rest")
		}
	}
}

// oursBurst appends as much as nothing has to wait for, and then rests.
type oursBurst struct{ *oursLasting }

func newOursBurst(hotOnly bool) contestant {
	return func(dir string, w work) (side, error) {
		o, err := openLasting(dir, w, aof.Options{HotOnly: hotOnly})
		return &oursBurst{o}, err
	}
}

// prepare has the store make files of their full size.
func (o *oursBurst) prepare(d time.Duration) error {
	_, err := o.run(d)
	return errors.Join(err, o.rest())
}

func (o *oursBurst) run(time.Duration) (sample, error) {
	before := o.store.Stats()
	out, err := o.writers.appendAll(firstBytes, o.appender)
	o.count(&out, before)
	return out, err
}
