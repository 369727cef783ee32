package aofkafka

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/group"
	"github.com/aof2/aof/internal/kafka/table"
)

func offsetDelete(r *request, q *kmsg.OffsetDeleteRequest, p *kmsg.OffsetDeleteResponse) {
	if p.ErrorCode = r.code(r.checkGroup(q.Group)); p.ErrorCode != 0 {
		return
	}
	var offsets []table.Offset
	for _, in := range q.Topics {
		t, out := r.topic(in.Topic, aofhttp.Read), kmsg.OffsetDeleteResponseTopic{Topic: in.Topic}
		r.s.groups.with(q.Group, func(g *group.Group, _ time.Time) {
			if t.err == nil && slices.ContainsFunc(g.Members, func(m *group.Member) bool {
				return g.Type != consumerType || slices.Contains(m.Topics, in.Topic)
			}) {
				t.err = kerr.GroupSubscribedToTopic
			}
		})
		for _, part := range in.Partitions {
			_, err := r.partition(t, part.Partition)
			if err == nil {
				offsets = append(offsets, table.Offset{Stream: t.Streams[part.Partition], Offset: table.NoOffset})
			}
			out.Partitions = append(out.Partitions, kmsg.OffsetDeleteResponseTopicPartition{
				Partition: part.Partition, ErrorCode: r.code(err),
			})
		}
		p.Topics = append(p.Topics, out)
	}
	p.ErrorCode = r.code(r.audit("group", q.Group, "", func() error {
		return r.commit(func(all *table.Table) ([]byte, error) {
			if !all.HasGroup(q.Group) && !r.s.groups.isActive(q.Group) {
				return nil, kerr.GroupIDNotFound
			}
			return all.Commit(q.Group, offsets)
		})
	}))
}
