package aofkafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
)

func leaveGroup(r *request, q *kmsg.LeaveGroupRequest, p *kmsg.LeaveGroupResponse) {
	leave := func(who group.Identity) int16 {
		return r.code(r.onGroup(q.Group, func(g *group.Group, now time.Time) error {
			if r.s.groups.redeem(issuedID{q.Group, who.ID}) {
				return nil
			}
			return g.Leave(now, who.ID, who.Instance)
		}))
	}
	if q.Version < 3 {
		p.ErrorCode = leave(group.Identity{ID: q.MemberID})
		return
	}
	if p.ErrorCode = r.code(r.checkGroup(q.Group)); p.ErrorCode != 0 {
		return
	}
	for _, m := range q.Members {
		p.Members = append(p.Members, kmsg.LeaveGroupResponseMember{
			MemberID: m.MemberID, InstanceID: m.InstanceID, ErrorCode: leave(identity(m.MemberID, m.InstanceID, 0)),
		})
	}
}
