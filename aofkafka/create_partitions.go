package aofkafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
)

func createPartitions(r *request, q *kmsg.CreatePartitionsRequest, p *kmsg.CreatePartitionsResponse) {
	for _, in := range q.Topics {
		out := kmsg.CreatePartitionsResponseTopic{Topic: in.Topic}
		settings := fmt.Sprint("partitions=", in.Count, " validate_only=", q.ValidateOnly)
		out.ErrorCode, out.ErrorMessage = r.explain(r.changeTopic(in.Topic, aofhttp.Create, settings, func(t *topic) error {
			if int(in.Count) <= len(t.Streams) || in.Count > maxPartitions {
				return refusef(kerr.InvalidPartitions, "the topic has %d partitions; ask for more, and at most %d",
					len(t.Streams), maxPartitions)
			} else if q.ValidateOnly {
				return nil
			}
			return r.grow(t, int(in.Count), r.retention(&t.Topic))
		}))
		p.Topics = append(p.Topics, out)
	}
}
