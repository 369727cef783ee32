package aofkafka

import (
	"cmp"
	"maps"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/group"
)

// maxMemberBytes limits the memory of the members of all groups, of which one group may take half. New members get
// only half of either, so that the existing ones can always rebalance.
const maxMemberBytes = 64 << 20

// groups are the groups that have members. They are only in memory, and need no goroutine: time passes for a group
// whenever it is used, and the requests that wait for a rebalance use it when something is due.
type groups struct {
	mu     sync.Mutex // may be taken with the table's lock
	byName map[string]*group.Group
	added  int // bytes since they were last counted, and those that were found then

	// issued has the ids that new members have been given and have not joined with. They hold up no rebalance, and so
	// need not expire.
	issued map[issuedID]bool
}

type issuedID struct{ group, member string }

// issue notes an id for redeem. If too many are unused, it drops one, whose member then asks for another. Both are
// called within with.
func (gs *groups) issue(id issuedID) {
	const most = 10_000
	for other := range gs.issued {
		if len(gs.issued) < most {
			break
		}
		delete(gs.issued, other)
	}
	gs.issued[id] = true
}

// redeem reports whether an id was issued, once.
func (gs *groups) redeem(id issuedID) bool {
	defer delete(gs.issued, id)
	return gs.issued[id]
}

// with calls do with a group, which may be empty.
func (gs *groups) with(name string, do func(g *group.Group, now time.Time)) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g, now := gs.byName[name], time.Now()
	if g == nil {
		g = group.New()
	}
	g.Tick(now)
	if do(g, now); g.State == group.Empty {
		delete(gs.byName, name)
	} else {
		gs.byName[name] = g
	}
}

func (gs *groups) isActive(name string) (active bool) {
	gs.with(name, func(g *group.Group, _ time.Time) { active = g.State != group.Empty })
	return active
}

// active returns the names of the groups that have members.
func (gs *groups) active() (names []string) {
	gs.each(func(name string, _ *group.Group) { names = append(names, name) })
	return names
}

// each calls do for each group that has members.
func (gs *groups) each(do func(name string, g *group.Group)) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.eachLocked(do)
}

func (gs *groups) eachLocked(do func(name string, g *group.Group)) {
	now := time.Now()
	maps.DeleteFunc(gs.byName, func(name string, g *group.Group) bool {
		if g.Tick(now); g.State != group.Empty {
			do(name, g)
		}
		return g.State == group.Empty
	})
}

// admit reports whether a group may get so many more bytes, for a fresh member or another. It is called within with.
func (gs *groups) admit(g *group.Group, bytes int, fresh bool) error {
	limit := maxMemberBytes
	if fresh {
		limit /= 2
	}
	if gs.added+bytes > limit { // members that have left or expired are only subtracted here
		gs.added = 0
		gs.eachLocked(func(_ string, g *group.Group) { gs.added += g.Bytes() })
	}
	if gs.added+bytes > limit || g.Bytes()+bytes > limit/2 {
		return kerr.GroupMaxSizeReached
	}
	gs.added += bytes
	return nil
}

// clear removes all members. It must be called before the first use.
func (gs *groups) clear() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.byName, gs.issued = map[string]*group.Group{}, map[issuedID]bool{}
}

// checkGroup returns why the caller cannot use a group here, or nil.
func (r *request) checkGroup(name string) error {
	if name == "" || len(name) > aof.MaxConsumerName || !utf8.ValidString(name) ||
		strings.ContainsFunc(name, unicode.IsControl) {
		return refusef(kerr.InvalidGroupID, "a group's name is 1 to %d bytes of text", aof.MaxConsumerName)
	}
	return cmp.Or(r.need(aofhttp.Consume, name), r.notLeader)
}

// checkWatched is checkGroup for a request that only looks, for which the permission to watch the store suffices.
func (r *request) checkWatched(name string) error {
	if r.may(aofhttp.Watch, "") {
		return r.notLeader
	}
	return r.checkGroup(name)
}

// onGroup calls do with a group that the caller may use.
func (r *request) onGroup(name string, do func(g *group.Group, now time.Time) error) error {
	err := r.checkGroup(name)
	if err == nil {
		r.s.groups.with(name, func(g *group.Group, now time.Time) { err = do(g, now) })
	}
	return err
}

// awaitGroup waits until a group closes done. It fails if the client has gone, or this machine stops leading.
func (r *request) awaitGroup(name string, done <-chan struct{}) error {
	for {
		wait := time.Second // other requests can bring the next event forward
		r.s.groups.with(name, func(g *group.Group, now time.Time) { wait = min(wait, g.Next(now).Sub(now)) })
		select {
		case <-done:
			return nil
		case <-r.term.Done():
			return errNotLeader
		case <-r.c.gone.Done():
			return errNotLeader
		case <-time.After(max(wait, time.Millisecond)):
		}
	}
}

func identity(member string, instance *string, generation int32) group.Identity {
	return group.Identity{ID: member, Instance: *cmp.Or(instance, new("")), Generation: generation}
}

// instanceOf returns the instance id of a static member, or nil.
func instanceOf(m *group.Member) *string {
	if m.Instance == "" {
		return nil
	}
	return new(m.Instance)
}
