package aofkafka

import (
	"context"
	"errors"
	"io"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/batch"
	"github.com/aof2/aof/internal/memory"
)

const (
	maxFetchBytes = 8 << 20 // of the records in a response, unless a single one has more
	maxFetchWait  = 20 * time.Second
	fetchStep     = 8 << 10 // memory is taken in steps of at least this size
)

// fetching is a Fetch request that is being answered.
type fetching struct {
	*request
	parts   []*fetchPart
	records batch.Writer // of all partitions
	limit   int          // for the bytes of records
	held    int          // of these, as the budget knows them
	full    bool         // the response takes no further record
	urgent  bool         // it has an error on which the client has to act
	patient time.Time    // until when this pass waits for records from the bucket
}

// fetchPart is one partition of a Fetch.
type fetchPart struct {
	out     *kmsg.FetchResponseTopicPartition
	st      *aof.Stream
	next    aof.Seq
	space   int      // for further bytes
	batches [][2]int // ranges of fetching.records
	behind  bool     // it has records that are being fetched from the bucket, or wait for that
	ready   <-chan struct{}
	err     error
}

// fetch has no sessions. A response with the session id 0 tells the client to name all partitions each time.
func fetch(r *request, q *kmsg.FetchRequest, p *kmsg.FetchResponse) {
	if q.SessionID != 0 && q.SessionEpoch > 0 {
		p.ErrorCode = r.code(kerr.FetchSessionIDNotFound)
		return
	}
	f := &fetching{request: r, limit: min(int(q.MaxBytes), maxFetchBytes)}
	p.Topics = make([]kmsg.FetchResponseTopic, len(q.Topics))
	for i, in := range q.Topics {
		t := r.topic(in.Topic, aofhttp.Read)
		p.Topics[i].Topic, p.Topics[i].Partitions = in.Topic, make([]kmsg.FetchResponseTopicPartition, len(in.Partitions))
		for j, asked := range in.Partitions {
			part := &fetchPart{out: &p.Topics[i].Partitions[j], next: aof.Seq(max(asked.FetchOffset, -1) + 1)}
			*part.out = kmsg.NewFetchResponseTopicPartition()
			part.out.Partition, part.out.HighWatermark, part.space = asked.Partition, -1, int(asked.PartitionMaxBytes)
			part.st, part.err = r.partition(t, asked.Partition)
			f.parts = append(f.parts, part)
		}
	}
	r.keepOnly(len(q.Topics) + len(f.parts))
	r.later = func() {
		r.within(requestWait)
		buf := buffers.Get().(*[]byte)
		f.records.Bytes = (*buf)[:0]
		f.gather(int(q.MinBytes), min(time.Duration(q.MaxWaitMillis)*time.Millisecond, maxFetchWait))
		f.complete()
		*buf, r.lent = f.records.Bytes, buf
	}
}

// gather reads until the response has enough bytes, or the time is over. After a failure of the store it waits too,
// because the client retries at once.
func (f *fetching) gather(enough int, wait time.Duration) {
	ctx, cancel := context.WithTimeout(f.ctx, wait)
	defer cancel()
	defer f.c.remote.keepOnly(f.parts)
	for f.pass(); len(f.records.Bytes) < enough && !f.full && !f.urgent && len(f.parts) > 0; f.pass() {
		waits := []<-chan struct{}{ctx.Done(), f.c.gone.Done()}
		for _, part := range f.parts {
			switch {
			case part.err != nil || f.isFilled(part):
			case part.behind:
				waits = append(waits, part.ready)
			default:
				waits = append(waits, f.s.engine.Reached(part.st, part.next))
			}
		}
		if awaitAny(slices.Compact(waits)); ctx.Err() != nil || f.c.gone.Err() != nil {
			return
		}
		if time.Since(f.began) > time.Second && !f.stillAllowed() {
			return
		}
	}
}

// isFilled reports whether a partition can add nothing more to the response.
func (f *fetching) isFilled(part *fetchPart) bool { return part.space <= 0 && len(f.records.Bytes) > 0 }

// stillAllowed reports whether the caller's token was not revoked during a wait. Otherwise the next request finds out.
func (f *fetching) stillAllowed() bool {
	_, err := f.login.identify()
	return err == nil
}

// awaitAny waits until one of the channels is closed. It needs no goroutine for each.
func awaitAny(channels []<-chan struct{}) {
	cases := make([]reflect.SelectCase, min(len(channels), 1<<16)) // the most that Select takes
	for i := range cases {
		cases[i] = reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(channels[i])}
	}
	reflect.Select(cases)
}

// pass reads what each partition has at present.
func (f *fetching) pass() {
	f.patient = time.Time{}
	begin := f.c.fetchFirst
	for i := range f.parts {
		at, from := (begin+i)%len(f.parts), len(f.records.Bytes)
		part := f.parts[at]
		if part.err == nil {
			part.err = f.read(part)
		}
		if f.records.End(); len(f.records.Bytes) > from {
			part.batches = append(part.batches, [2]int{from, len(f.records.Bytes)})
			if from == 0 {
				f.c.fetchFirst = at + 1
			}
			f.full = f.full || part.space <= 0 && len(f.parts) == 1
		}
		if part.err != nil {
			_, trouble := f.classify(part.err)
			f.urgent = f.urgent || !trouble
		}
	}
}

// read adds the visible records of a partition that fit.
func (f *fetching) read(part *fetchPart) error {
	b, last, err := f.s.engine.Visible(f.ctx, part.st)
	if err != nil {
		return err
	}
	part.out.HighWatermark, part.out.LastStableOffset, part.out.LogStartOffset = int64(last), int64(last), int64(b.First)-1
	part.behind, part.ready = false, nil
	switch {
	case part.next < b.First || part.next > b.Next: // records that are not visible yet are in range
		return kerr.OffsetOutOfRange
	case part.next > last || f.full || f.isFilled(part):
		return nil
	case f.c.remote.has(part):
		return f.readRemote(part, last)
	}
	o := aof.ReaderOptions{From: part.next, To: last, LocalOnly: true}
	reader, err := f.s.engine.Reader(memory.WithAccount(f.ctx, &f.ticket.Answers), part.st, o)
	if err != nil {
		return err
	}
	defer reader.Close()
	for {
		rec, err := reader.Next(f.ctx)
		switch {
		case err == nil:
			if fits, err := f.add(part, &rec); !fits {
				return err
			}
		case errors.Is(err, aof.ErrNotLocal):
			return f.readRemote(part, last)
		case err == io.EOF:
			return nil
		default:
			return err
		}
	}
}

// add adds a record to the response if it fits. The first one fits whatever the client's limits are, or the client
// could never get past it.
func (f *fetching) add(part *fetchPart, rec *aof.Record) (fits bool, err error) {
	size, before := f.records.Bound(rec), len(f.records.Bytes)
	if before > 0 {
		if f.full = before+size > f.limit; f.full || size > part.space {
			part.space = 0
			return false, nil
		}
	}
	if before+size > f.held {
		more := before + size - f.held + max(before/4, fetchStep) // counted twice, for the encoded response
		if before == 0 {
			err = f.reserve(&f.answer, 2*more)
		} else if f.full = f.answer.Hold(2*int64(more)) != nil; f.full {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		f.held += more
	}
	f.records.Add(rec)
	part.next, part.space = rec.Seq+1, part.space-(len(f.records.Bytes)-before)
	return true, nil
}

// complete fills in the partitions. One that has records leaves its error to the next fetch, which meets it again.
func (f *fetching) complete() {
	for _, part := range f.parts {
		out := part.out
		out.RecordBatches = []byte{} // some clients cannot decode null
		for i, at := range part.batches {
			if b := f.records.Bytes[at[0]:at[1]:at[1]]; i == 0 {
				out.RecordBatches = b
			} else {
				out.RecordBatches = append(out.RecordBatches, b...)
			}
		}
		if part.batches == nil {
			out.ErrorCode = f.code(part.err)
		}
	}
}
