package aofkafka

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/batch"
	"github.com/aof2/aof/internal/memory"
)

// The timestamps that stand for the ends of a partition.
const (
	latest   = -1
	earliest = -2
)

func listOffsets(r *request, q *kmsg.ListOffsetsRequest, p *kmsg.ListOffsetsResponse) {
	for _, in := range q.Topics {
		t, out := r.topic(in.Topic, aofhttp.List), kmsg.ListOffsetsResponseTopic{Topic: in.Topic}
		for _, asked := range in.Partitions {
			part := kmsg.NewListOffsetsResponseTopicPartition()
			part.Partition = asked.Partition
			part.ErrorCode = r.code(findOffset(r, t, asked.Timestamp, &part))
			out.Partitions = append(out.Partitions, part)
		}
		p.Topics = append(p.Topics, out)
	}
}

// findOffset searches by the time at which the store accepted a record. The producers' times are in no order, so a
// search by them would have to read the whole history.
func findOffset(r *request, t *topic, ms int64, out *kmsg.ListOffsetsResponseTopicPartition) error {
	st, err := r.partition(t, out.Partition)
	if err != nil {
		return err
	}
	b, last, err := r.s.engine.Visible(r.ctx, st)
	switch {
	case err != nil:
		return err
	case ms == latest:
		out.Offset = int64(last)
		return nil
	case ms == earliest:
		out.Offset = int64(b.First) - 1
		return nil
	case ms < 0:
		return kerr.UnsupportedVersion
	}
	if err := r.need(aofhttp.Read, t.name); err != nil {
		return err
	}
	ctx := memory.WithAccount(r.ctx, &r.ticket.Answers)
	seq, err := st.SeqAt(ctx, time.UnixMilli(ms))
	if err != nil || seq > last {
		return err
	}
	for rec, err := range st.Read(ctx, aof.ReaderOptions{From: seq, To: seq}) {
		if errors.Is(err, aof.ErrTrimmed) { // since the search
			return kerr.OffsetNotAvailable
		} else if err != nil {
			return err
		}
		out.Offset, out.Timestamp = int64(seq)-1, batch.Timestamp(&rec)
	}
	return nil
}
