package aofkafka

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/internal/kafka/group"
)

// Limits of a member.
const (
	minSession   = time.Second
	maxSession   = 30 * time.Minute // as in Kafka
	maxProtocols = 32
)

// consumerType is the protocol type of consumers. Other types, such as that of Kafka Connect, are passed on unread.
const consumerType = "consumer"

// joinGroup first gives a new member only its id, where the version allows that, so that it can leave during its first
// rebalance. A new member also leaves if its connection ends before that is complete.
func joinGroup(r *request, q *kmsg.JoinGroupRequest, p *kmsg.JoinGroupResponse) {
	m, fresh := memberOf(r, q), q.MemberID == ""
	p.MemberID, p.Protocol = q.MemberID, new("")
	var joined group.Joined
	var result error
	done := make(chan struct{})
	err := r.onGroup(q.Group, func(g *group.Group, now time.Time) error {
		if m.Session < minSession || m.Session > maxSession {
			return kerr.InvalidSessionTimeout
		} else if len(m.Protocols) > maxProtocols {
			return kerr.InconsistentGroupProtocol
		}
		if id := (issuedID{q.Group, m.ID}); fresh && m.Instance == "" && q.Version >= 4 {
			r.s.groups.issue(id)
			p.MemberID = m.ID
			return kerr.MemberIDRequired
		} else if r.s.groups.redeem(id) {
			fresh = true
		}
		if err := r.s.groups.admit(g, m.Bytes()+len(q.ProtocolType), fresh); err != nil {
			return r.noteFailure(err)
		}
		g.Join(now, q.ProtocolType, m, fresh, func(j group.Joined, err error) { joined, result = j, err; close(done) })
		return nil
	})
	q.Protocols = nil
	r.keepOnly(len(m.Protocols))
	r.later = func() {
		if err == nil {
			if err = r.awaitGroup(q.Group, done); err == nil {
				err = result
			} else if fresh && m.Instance == "" {
				r.s.groups.with(q.Group, func(g *group.Group, now time.Time) { _ = g.Leave(now, m.ID, "") }) // it may be gone
			}
		}
		if p.ErrorCode = r.code(err); err != nil {
			return
		}
		p.MemberID, p.Generation, p.LeaderID = m.ID, joined.Generation, joined.Leader
		p.ProtocolType, p.Protocol = &q.ProtocolType, &joined.Protocol
		for _, other := range joined.Members {
			if metadata, _ := other.Metadata(joined.Protocol); r.fits(len(metadata)) {
				p.Members = append(p.Members, kmsg.JoinGroupResponseMember{
					MemberID: other.ID, InstanceID: instanceOf(&other), ProtocolMetadata: metadata,
				})
			}
		}
	}
}

func memberOf(r *request, q *kmsg.JoinGroupRequest) group.Member {
	host, _, _ := net.SplitHostPort(r.c.net.RemoteAddr().String())
	m := group.Member{
		ID: q.MemberID, Instance: *cmp.Or(q.InstanceID, new("")), ClientID: r.clientID, ClientHost: "/" + host,
		Session:   time.Duration(q.SessionTimeoutMillis) * time.Millisecond,
		Rebalance: time.Duration(q.RebalanceTimeoutMillis) * time.Millisecond,
	}
	if m.ID == "" {
		m.ID = fmt.Sprintf("%.100s-%s", cmp.Or(m.Instance, r.clientID), rand.Text())
	}
	if m.Rebalance <= 0 {
		m.Rebalance = m.Session
	}
	for _, offered := range q.Protocols { // copies, so that the member does not keep the whole request
		m.Protocols = append(m.Protocols, group.Protocol{Name: offered.Name, Metadata: bytes.Clone(offered.Metadata)})
	}
	if q.ProtocolType == consumerType && len(m.Protocols) > 0 {
		var subscription kmsg.ConsumerMemberMetadata
		_ = subscription.ReadFrom(m.Protocols[0].Metadata) // the topics come first, and only they are needed
		m.Topics = slices.Sorted(slices.Values(subscription.Topics))
	}
	return m
}
