package aofkafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerGroupHeartbeat refuses the group protocol of KIP-848, as Kafka does where that is disabled. If the request
// were not advertised, librdkafka would wait for ever without a message.
func consumerGroupHeartbeat(r *request, _ *kmsg.ConsumerGroupHeartbeatRequest, p *kmsg.ConsumerGroupHeartbeatResponse) {
	p.ErrorCode, p.ErrorMessage = r.explain(refusef(kerr.UnsupportedVersion,
		"aof supports only the classic group protocol; set group.protocol=classic"))
}
