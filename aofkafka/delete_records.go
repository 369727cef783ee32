package aofkafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

func deleteRecords(r *request, q *kmsg.DeleteRecordsRequest, p *kmsg.DeleteRecordsResponse) {
	var trimmed []*kmsg.DeleteRecordsResponseTopicPartition
	for _, in := range q.Topics {
		t := r.topic(in.Topic, aofhttp.Trim)
		parts := make([]kmsg.DeleteRecordsResponseTopicPartition, len(in.Partitions))
		for i, asked := range in.Partitions {
			first, err := trim(r, t, asked)
			parts[i].Partition, parts[i].LowWatermark, parts[i].ErrorCode = asked.Partition, int64(first)-1, r.code(err)
			if err == nil {
				trimmed = append(trimmed, &parts[i])
			}
		}
		p.Topics = append(p.Topics, kmsg.DeleteRecordsResponseTopic{Topic: in.Topic, Partitions: parts})
	}
	if trimmed == nil {
		return
	}
	code := r.code(r.confirm())
	for _, part := range trimmed {
		part.ErrorCode = code
	}
}

// trim returns the first seq that is left.
func trim(r *request, t *topic, asked kmsg.DeleteRecordsRequestTopicPartition) (aof.Seq, error) {
	st, err := r.partition(t, asked.Partition)
	if err != nil {
		return 0, err
	}
	_, last, err := r.s.engine.Visible(r.ctx, st)
	if asked.Offset == latest {
		asked.Offset = int64(last)
	}
	switch {
	case err != nil:
		return 0, err
	case keepsAll(&t.Topic):
		return 0, kerr.PolicyViolation // as in Kafka
	case asked.Offset < 0 || asked.Offset > int64(last):
		return 0, kerr.OffsetOutOfRange
	}
	err = r.audit("stream", st.Name(), fmt.Sprint("before=", asked.Offset+1), func() error {
		return st.TrimBefore(r.ctx, aof.Seq(asked.Offset+1))
	})
	return st.Bounds().First, err
}
