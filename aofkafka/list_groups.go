package aofkafka

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
	"github.com/aof2/aof/internal/kafka/table"
)

// listGroups lists nothing on a follower, because tools add up the lists of all brokers.
func listGroups(r *request, q *kmsg.ListGroupsRequest, p *kmsg.ListGroupsResponse) {
	if r.notLeader != nil {
		return
	}
	var stored []string
	p.ErrorCode = r.code(r.s.engine.View(r.ctx, func(all *table.Table) { stored = all.Groups() }))
	found := map[string]kmsg.ListGroupsResponseGroup{}
	for _, name := range stored {
		found[name] = kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: consumerType, GroupState: string(group.Empty)}
	}
	r.s.groups.each(func(name string, g *group.Group) {
		found[name] = kmsg.ListGroupsResponseGroup{Group: name, ProtocolType: g.Type, GroupState: string(g.State)}
	})
	wanted := map[string]bool{}
	for _, state := range q.StatesFilter {
		wanted[strings.ToLower(state)] = true
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		g := found[name]
		if (len(wanted) == 0 || wanted[strings.ToLower(g.GroupState)]) && r.checkWatched(name) == nil &&
			r.fits(decodedWeight+len(name)+len(g.ProtocolType)) {
			p.Groups = append(p.Groups, g)
		}
	}
}
