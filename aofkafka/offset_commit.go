package aofkafka

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/group"
	"github.com/aof2/aof/internal/kafka/table"
)

const maxOffsetMetadata = 4096 // bytes, as in Kafka

func offsetCommit(r *request, q *kmsg.OffsetCommitRequest, p *kmsg.OffsetCommitResponse) {
	refused, now := r.checkGroup(q.Group), r.s.store.Options().Now().UnixMilli()
	var offsets []table.Offset
	var codes []*int16 // of these
	p.Topics = make([]kmsg.OffsetCommitResponseTopic, len(q.Topics))
	for i, in := range q.Topics {
		t, out := r.topic(in.Topic, aofhttp.Read), &p.Topics[i]
		out.Topic, out.Partitions = in.Topic, make([]kmsg.OffsetCommitResponseTopicPartition, len(in.Partitions))
		for j, part := range in.Partitions {
			metadata := *cmp.Or(part.Metadata, new(""))
			_, err := r.partition(t, part.Partition)
			if err = cmp.Or(refused, err); err == nil && len(metadata) > maxOffsetMetadata {
				err = kerr.OffsetMetadataTooLarge
			}
			if out.Partitions[j].Partition, out.Partitions[j].ErrorCode = part.Partition, r.code(err); err == nil {
				stream := t.Streams[part.Partition]
				offsets = append(offsets, table.Offset{Stream: stream, Offset: part.Offset, MovedMs: now, Metadata: metadata})
				codes = append(codes, &out.Partitions[j].ErrorCode)
			}
		}
	}
	if offsets == nil {
		return
	}
	// The member is checked with the table's lock, so that its commit cannot follow one of the next generation.
	settle, err := r.s.engine.Change(r.ctx, func(all *table.Table) ([]byte, error) {
		if err := r.onGroup(q.Group, func(g *group.Group, now time.Time) error {
			return g.MayCommit(now, identity(q.MemberID, q.InstanceID, q.Generation))
		}); err != nil {
			return nil, err
		}
		return all.Commit(q.Group, offsets)
	})
	r.later = func() {
		if err == nil {
			err = settle(r.ctx, r.s.ack)
		} else if errors.Is(err, aof.ErrTooLarge) {
			err = kerr.InvalidCommitOffsetSize
		}
		code := r.code(err)
		for _, c := range codes {
			*c = code
		}
	}
}
