// Package group is the membership of a Kafka consumer group under the classic protocol, as a state machine without I/O,
// clock or lock. The members choose the assignment themselves, so eager and cooperative assignors need no difference
// here. Errors are a *kerr.Error.
//
// A call that has to wait for other members takes a function, which a later call invokes exactly once with the result.
// The owner passes the time to each call, and calls Tick before each of them and whenever the time Next has come.
package group

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// State is the phase of a group, under the name that Kafka's tools show.
type State string

// The states of a group.
const (
	Empty   State = "Empty"
	Joining State = "PreparingRebalance"  // it waits for all members to join
	Syncing State = "CompletingRebalance" // it waits for the leader's assignment
	Stable  State = "Stable"
)

// firstDelay is how long an empty group waits after its first member, so that members which start together need only
// one rebalance.
const firstDelay = 300 * time.Millisecond

// Protocol is an assignor that a member supports, with the member's input for it.
type Protocol struct {
	Name     string
	Metadata []byte
}

// Member is a member of a group.
type Member struct {
	ID, Instance         string // Instance is "" unless the member is static
	ClientID, ClientHost string
	Session, Rebalance   time.Duration // its timeouts
	Protocols            []Protocol    // by preference
	Topics               []string      // those it subscribes to, sorted, if the group is one of consumers
	Assignment           []byte

	expires time.Time
	joining func(Joined, error)
	syncing func(assignment []byte, err error)
}

// Metadata returns the member's input for a protocol, and whether it supports that.
func (m *Member) Metadata(protocol string) ([]byte, bool) {
	for _, p := range m.Protocols {
		if p.Name == protocol {
			return p.Metadata, true
		}
	}
	return nil, false
}

// Bytes estimates the member's memory.
func (m *Member) Bytes() int {
	n := 512 + len(m.ID) + len(m.Instance) + len(m.ClientID) + len(m.Assignment) + 16*len(m.Topics)
	for _, p := range m.Protocols {
		n += 48 + len(p.Name) + 2*len(p.Metadata) // Topics are a copy of some of it
	}
	return n
}

// waits reports whether a call of the member has not been answered. The member cannot send heartbeats meanwhile.
func (m *Member) waits() bool { return m.joining != nil || m.syncing != nil }

// interrupt ends the member's waiting calls.
func (m *Member) interrupt(now time.Time, err error) {
	if m.joining != nil {
		m.joining(Joined{}, err)
	}
	if m.syncing != nil {
		m.syncing(nil, err)
	}
	m.joining, m.syncing, m.expires = nil, nil, now.Add(m.Session)
}

// Identity is how a member names itself in a call.
type Identity struct {
	ID, Instance string
	Generation   int32
}

// Group is one group. Its exported fields may only be read.
type Group struct {
	State          State
	Generation     int32
	Type, Protocol string    // such as "consumer", and the assignor of this generation
	Members        []*Member // oldest first

	leader              string
	notBefore, deadline time.Time // of the rebalance's present phase
}

// New returns an empty group.
func New() *Group { return &Group{State: Empty} }

// Bytes estimates the memory of the members.
func (g *Group) Bytes() int {
	n := len(g.Type)
	for _, m := range g.Members {
		n += m.Bytes()
	}
	return n
}

// find returns the member with that id, or with that instance if there is one.
func (g *Group) find(id, instance string) *Member {
	for _, m := range g.Members {
		if instance != "" && m.Instance == instance || instance == "" && m.ID == id {
			return m
		}
	}
	return nil
}

// known is find for a member that must exist, and must not have been replaced.
func (g *Group) known(id, instance string) (*Member, error) {
	switch m := g.find(id, instance); {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case m.ID != id:
		return nil, kerr.FencedInstanceID
	default:
		return m, nil
	}
}

// current is known for a member of this generation. The call counts as a sign of life.
func (g *Group) current(now time.Time, who Identity) (*Member, error) {
	m, err := g.known(who.ID, who.Instance)
	if err != nil {
		return nil, err
	} else if who.Generation != g.Generation {
		return nil, kerr.IllegalGeneration
	}
	m.expires = now.Add(m.Session)
	return m, nil
}

// Heartbeat keeps a member alive, and tells it when it has to join again.
func (g *Group) Heartbeat(now time.Time, who Identity) error {
	_, err := g.current(now, who)
	if err == nil && g.State == Joining {
		return kerr.RebalanceInProgress
	}
	return err
}

// MayCommit returns nil if a client may commit offsets. One that is no member may do so only in an empty group.
func (g *Group) MayCommit(now time.Time, who Identity) error {
	if who.Generation < 0 && g.State == Empty {
		return nil
	}
	_, err := g.current(now, who)
	if err == nil && g.State == Syncing {
		return kerr.RebalanceInProgress
	}
	return err
}

// Leave removes a member. A static member may be named by its instance alone.
func (g *Group) Leave(now time.Time, id, instance string) error {
	if m := g.find(id, instance); id == "" && m != nil {
		id = m.ID
	}
	gone, err := g.known(id, instance)
	if err == nil {
		g.remove(now, func(m *Member) bool { return m == gone })
		g.Tick(now)
	}
	return err
}

// remove removes the members for which is returns true, and has the others join again.
func (g *Group) remove(now time.Time, is func(*Member) bool) {
	before := len(g.Members)
	g.Members = slices.DeleteFunc(g.Members, func(m *Member) bool {
		gone := is(m)
		if gone {
			m.interrupt(now, kerr.UnknownMemberID)
		}
		return gone
	})
	if len(g.Members) == 0 {
		g.State, g.Protocol = Empty, ""
	} else if len(g.Members) < before {
		g.rebalance(now)
	}
}

// Tick removes the members whose time has run out, and ends the phase of joining if that is due.
func (g *Group) Tick(now time.Time) {
	late := (g.State == Joining || g.State == Syncing) && !now.Before(g.deadline)
	g.remove(now, func(m *Member) bool {
		// A static member may be restarting, so it keeps its place in a rebalance until its session ends.
		return !m.waits() && (!now.Before(m.expires) || late && (m.Instance == "" || g.State == Syncing))
	})
	if g.State != Joining || now.Before(g.notBefore) {
		return
	}
	joined := func(m *Member) bool { return m.joining != nil }
	switch late = !now.Before(g.deadline); {
	case !slices.ContainsFunc(g.Members, joined):
		if late {
			g.allow(now)
		}
	case late || !slices.ContainsFunc(g.Members, func(m *Member) bool { return !joined(m) }):
		g.nextGeneration(now)
	}
}

// Next returns the time of the next Tick, while the group is rebalancing.
func (g *Group) Next(now time.Time) time.Time {
	next := g.deadline
	if now.Before(g.notBefore) {
		next = g.notBefore
	}
	for _, m := range g.Members {
		if !m.waits() && m.expires.Before(next) {
			next = m.expires
		}
	}
	return next
}
