package aofkafka

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

func createTopics(r *request, q *kmsg.CreateTopicsRequest, p *kmsg.CreateTopicsResponse) {
	for i := range q.Topics {
		out := kmsg.NewCreateTopicsResponseTopic()
		out.Topic = q.Topics[i].Topic
		if !r.fits(settingsBytes) {
			return
		}
		err := createTopic(r, &q.Topics[i], q.ValidateOnly, &out)
		if errors.Is(err, aof.ErrExists) { // which clients take for a success
			err = cmp.Or(r.confirmTable(), err)
		}
		out.ErrorCode, out.ErrorMessage = r.explain(err)
		p.Topics = append(p.Topics, out)
	}
}

// createTopic accepts any replication factor and any assignment of replicas, because the bucket has the second copy.
func createTopic(r *request, in *kmsg.CreateTopicsRequestTopic, dry bool, out *kmsg.CreateTopicsResponseTopic) error {
	t, partitions := r.topic(in.Topic, aofhttp.Create), int(in.NumPartitions)
	if partitions == -1 {
		partitions = max(1, len(in.ReplicaAssignment))
	}
	switch {
	case t.err == nil:
		return fmt.Errorf("%w: topic %q", aof.ErrExists, in.Topic)
	case !errors.Is(t.err, aof.ErrNotFound):
		return t.err
	case partitions < 1 || partitions > maxPartitions:
		return refusef(kerr.InvalidPartitions, "a topic has 1 to %d partitions, not %d", maxPartitions, partitions)
	}
	asked := changes{}
	for _, c := range in.Configs {
		asked[c.Name] = c.Value
	}
	configured, retention, err := r.configured(&t.Topic, asked)
	if t.Topic = configured; err == nil && !dry {
		err = r.audit("stream", t.name, fmt.Sprint("partitions=", partitions, " ", asked), func() error {
			return r.grow(t, partitions, retention)
		})
	}
	if err != nil {
		return err
	}
	if out.NumPartitions, out.ReplicationFactor = int32(partitions), 1; dry {
		return nil
	}
	out.TopicID = r.topicID(t)
	for _, c := range describeSettings(r.effective(&t.Topic), t.Settings, nil) {
		out.Configs = append(out.Configs, kmsg.CreateTopicsResponseTopicConfig{
			Name: c.Name, Value: c.Value, Source: int8(c.Source),
		})
	}
	return nil
}
