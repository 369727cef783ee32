package group

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Joined is the result of Join.
type Joined struct {
	Generation       int32
	Protocol, Leader string
	Members          []Member // only for the leader, which assigns the partitions
}

// Join adds a member, or with fresh unset has an existing one join again. The ID of a fresh member must be unique. If
// it has the Instance of another member, it replaces that one.
func (g *Group) Join(now time.Time, kind string, in Member, fresh bool, reply func(Joined, error)) {
	m, err := g.find(in.ID, in.Instance), error(nil)
	if !fresh {
		m, err = g.known(in.ID, in.Instance)
	}
	if err == nil && !g.agrees(kind, in.Protocols, m) {
		err = kerr.InconsistentGroupProtocol
	}
	if err != nil {
		reply(Joined{}, err)
		return
	}
	g.Type = kind
	unchanged := false
	switch {
	case m == nil:
		m = new(Member)
		g.Members = append(g.Members, m)
	case fresh: // the leader may have assigned partitions to the old id, unless the group is stable
		m.interrupt(now, kerr.FencedInstanceID)
		_, supports := in.Metadata(g.Protocol)
		unchanged = g.State == Stable && supports && slices.Equal(m.Topics, in.Topics)
	default: // a leader joins again to have the partitions assigned anew
		m.interrupt(now, kerr.RebalanceInProgress)
		unchanged = (g.State == Syncing || g.State == Stable && m.ID != g.leader) &&
			slices.EqualFunc(m.Protocols, in.Protocols, func(a, b Protocol) bool {
				return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
			})
		in.Instance = m.Instance
	}
	wasLeader := m.ID == g.leader
	in.Assignment, in.expires = m.Assignment, now.Add(in.Session)
	if *m = in; unchanged {
		reply(g.joined(m), nil) // a replaced leader is told its old id, so that it assigns nothing
	} else {
		m.joining = reply
		g.rebalance(now)
	}
	if wasLeader {
		g.leader = m.ID
	}
	g.Tick(now)
}

// agrees reports whether all members but one support any of these protocols.
func (g *Group) agrees(kind string, protocols []Protocol, except *Member) bool {
	others := slices.ContainsFunc(g.Members, func(m *Member) bool { return m != except })
	return kind != "" && (!others || kind == g.Type) &&
		slices.ContainsFunc(protocols, func(p Protocol) bool { return g.supports(p.Name, except) })
}

func (g *Group) supports(protocol string, except *Member) bool {
	return !slices.ContainsFunc(g.Members, func(m *Member) bool {
		_, has := m.Metadata(protocol)
		return !has && m != except
	})
}

// rebalance has all members join again.
func (g *Group) rebalance(now time.Time) {
	switch g.State {
	case Joining:
		return
	case Empty:
		g.notBefore = now.Add(firstDelay)
	}
	for _, m := range g.Members {
		if m.syncing != nil {
			m.interrupt(now, kerr.RebalanceInProgress)
		}
	}
	g.State = Joining
	g.allow(now)
}

// allow gives the members the longest of their timeouts for the present phase.
func (g *Group) allow(now time.Time) {
	var longest time.Duration
	for _, m := range g.Members {
		longest = max(longest, m.Rebalance)
	}
	g.deadline = now.Add(longest)
}

// nextGeneration answers the members that have joined, of which there is at least one.
func (g *Group) nextGeneration(now time.Time) {
	if leader := g.find(g.leader, ""); leader == nil || leader.joining == nil {
		g.leader = g.Members[slices.IndexFunc(g.Members, func(m *Member) bool { return m.joining != nil })].ID
	}
	g.State, g.Generation, g.Protocol = Syncing, g.Generation+1, g.vote()
	g.allow(now)
	for _, m := range g.Members {
		if m.Assignment = nil; m.joining != nil {
			m.joining(g.joined(m), nil)
			m.joining, m.expires = nil, now.Add(m.Session)
		}
	}
}

// vote returns the protocol that most members prefer, among those that all support.
func (g *Group) vote() (winner string) {
	votes := map[string]int{}
	for _, p := range g.Members[0].Protocols {
		if g.supports(p.Name, nil) {
			votes[p.Name] = 0
		}
	}
	most := 0
	for _, m := range g.Members {
		name := m.Protocols[slices.IndexFunc(m.Protocols, func(p Protocol) bool { _, ok := votes[p.Name]; return ok })].Name
		if votes[name]++; votes[name] > most {
			winner, most = name, votes[name]
		}
	}
	return winner
}

func (g *Group) joined(m *Member) Joined {
	j := Joined{Generation: g.Generation, Protocol: g.Protocol, Leader: g.leader}
	if m.ID == g.leader {
		for _, other := range g.Members {
			j.Members = append(j.Members, *other)
		}
	}
	return j
}

// Sync returns a member's assignment, once the leader has passed those of all members, by their ids.
func (g *Group) Sync(now time.Time, who Identity, assignments map[string][]byte, reply func([]byte, error)) {
	m, err := g.current(now, who)
	switch {
	case err != nil:
		reply(nil, err)
		return
	case g.State == Joining:
		reply(nil, kerr.RebalanceInProgress)
		return
	case g.State == Stable:
		reply(m.Assignment, nil)
		return
	}
	m.interrupt(now, kerr.RebalanceInProgress)
	if m.syncing = reply; m.ID != g.leader {
		return
	}
	g.State = Stable
	for _, m := range g.Members {
		if m.Assignment = assignments[m.ID]; m.syncing != nil {
			m.syncing(m.Assignment, nil)
			m.syncing, m.expires = nil, now.Add(m.Session)
		}
	}
}
