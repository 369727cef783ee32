package aofkafka

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/table"
)

// offsetFetch reports no offset only if it is certain that there is none, because the client then resets its position.
func offsetFetch(r *request, q *kmsg.OffsetFetchRequest, p *kmsg.OffsetFetchResponse) {
	var stored []table.Offset
	failed := r.checkWatched(q.Group)
	if failed == nil {
		failed = r.s.engine.View(r.ctx, func(all *table.Table) { stored = all.Offsets(q.Group) })
	}
	if failed == nil {
		failed = r.confirmTable()
	}
	if q.Topics == nil && q.Version >= 2 {
		q.Topics = committedTopics(r, stored)
	}
	for _, in := range q.Topics {
		t, out := r.topic(in.Topic, aofhttp.List), kmsg.OffsetFetchResponseTopic{Topic: in.Topic}
		var forbidden error
		if !r.may(aofhttp.List, in.Topic) {
			forbidden = kerr.TopicAuthorizationFailed
		} else if !isHidden(t.err) {
			failed = cmp.Or(failed, t.err)
		}
		for _, n := range in.Partitions {
			at := table.Offset{Offset: table.NoOffset}
			if n >= 0 && int(n) < len(t.Streams) {
				if i, ok := slices.BinarySearchFunc(stored, t.Streams[n], func(o table.Offset, stream uint32) int {
					return cmp.Compare(o.Stream, stream)
				}); ok && r.fits(len(stored[i].Metadata)) {
					at = stored[i]
				}
			}
			out.Partitions = append(out.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition: n, Offset: at.Offset, LeaderEpoch: -1, Metadata: &at.Metadata,
				ErrorCode: r.code(cmp.Or(failed, forbidden)),
			})
		}
		p.Topics = append(p.Topics, out)
	}
	p.ErrorCode = r.code(failed)
}

// committedTopics returns the partitions that have these offsets, as far as the caller may see them.
func committedTopics(r *request, offsets []table.Offset) (topics []kmsg.OffsetFetchRequestTopic) {
	index := map[string]int{}
	for _, o := range offsets {
		st := r.s.engine.Stream(o.Stream)
		if st == nil {
			continue
		}
		name, suffix, _ := strings.Cut(st.Name(), "#")
		n, _ := strconv.Atoi(suffix) // 0 without one
		if !r.may(aofhttp.List, name) || !r.fits(decodedWeight) {
			continue
		}
		if _, ok := index[name]; !ok {
			index[name], topics = len(topics), append(topics, kmsg.OffsetFetchRequestTopic{Topic: name})
		}
		topics[index[name]].Partitions = append(topics[index[name]].Partitions, int32(n))
	}
	return topics
}
