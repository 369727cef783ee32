package aofkafka

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

// deleteTopics deletes only streams. Offsets and producers belong to the ids of these, which are never used again.
func deleteTopics(r *request, q *kmsg.DeleteTopicsRequest, p *kmsg.DeleteTopicsResponse) {
	remove := func(st *aof.Stream) error { return st.Delete(r.ctx) }
	for _, name := range q.TopicNames {
		err := r.changeTopic(name, aofhttp.Delete, "", func(t *topic) error {
			// The first stream goes last, so that the request can be repeated after a crash.
			if err := r.eachStream(t.Streams[1:], remove); err != nil {
				return unsettled(err)
			}
			return unsettled(r.eachStream(t.Streams[:1], remove))
		})
		if err == nil || errors.Is(err, aof.ErrNotFound) { // an earlier request may have deleted it just now
			err = cmp.Or(r.confirm(), err)
		}
		out := kmsg.DeleteTopicsResponseTopic{Topic: &name}
		out.ErrorCode, out.ErrorMessage = r.explain(err)
		p.Topics = append(p.Topics, out)
	}
}
