package aofkafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
)

func heartbeat(r *request, q *kmsg.HeartbeatRequest, p *kmsg.HeartbeatResponse) {
	p.ErrorCode = r.code(r.onGroup(q.Group, func(g *group.Group, now time.Time) error {
		return g.Heartbeat(now, identity(q.MemberID, q.InstanceID, q.Generation))
	}))
}
