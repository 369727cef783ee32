package aofkafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
	"github.com/aof2/aof/internal/kafka/table"
)

func describeGroups(r *request, q *kmsg.DescribeGroupsRequest, p *kmsg.DescribeGroupsResponse) {
	for _, name := range q.Groups {
		out, size := kmsg.NewDescribeGroupsResponseGroup(), 0
		err := r.checkWatched(name)
		if out.Group, out.State = name, "Dead"; err == nil { // Kafka's word for a group that does not exist
			err = r.s.engine.View(r.ctx, func(all *table.Table) {
				if all.HasGroup(name) {
					out.State, out.ProtocolType = string(group.Empty), consumerType
				}
			})
		}
		if out.ErrorCode = r.code(err); err == nil {
			r.s.groups.with(name, func(g *group.Group, _ time.Time) { size = describeMembers(g, &out) })
		}
		if !r.fits(size) {
			return
		}
		p.Groups = append(p.Groups, out)
	}
}

// describeMembers returns the size of the description. As in Kafka, only a stable group shows its assignment.
func describeMembers(g *group.Group, out *kmsg.DescribeGroupsResponseGroup) int {
	if g.State != group.Empty {
		out.State, out.ProtocolType = string(g.State), g.Type
	}
	for _, m := range g.Members {
		one := kmsg.DescribeGroupsResponseGroupMember{
			MemberID: m.ID, InstanceID: instanceOf(m), ClientID: m.ClientID, ClientHost: m.ClientHost,
		}
		if g.State == group.Stable {
			one.ProtocolMetadata, _ = m.Metadata(g.Protocol)
			out.Protocol, one.MemberAssignment = g.Protocol, m.Assignment
		}
		out.Members = append(out.Members, one)
	}
	return g.Bytes()
}
