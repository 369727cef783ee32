package group

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof/test/kit/testsize"
)

const session, rebalance = 10 * time.Second, 30 * time.Second

// world is a group with its clock.
type world struct {
	*testing.T
	g     *Group
	now   time.Time
	ids   int
	calls []*call
}

// call is a Join or a Sync.
type call struct {
	answers    int
	joined     Joined
	assignment string
	err        error
}

// client is a process that uses the group.
type client struct {
	w *world
	Identity
	protocols []Protocol
	topics    []string
	last      *call
}

func newWorld(t *testing.T) *world { return &world{T: t, g: New(), now: time.Unix(1000, 0)} }

func (w *world) client(instance string, protocols ...string) *client {
	c := &client{w: w, Identity: Identity{Instance: instance}, last: &call{answers: 1}}
	for _, name := range protocols {
		c.protocols = append(c.protocols, Protocol{Name: name})
	}
	return c
}

// pass lets time pass. While the group rebalances, it ticks only at the times that Next asks for.
func (w *world) pass(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); w.g.Tick(w.now) {
		next := w.g.Next(w.now)
		if w.g.State == Empty || w.g.State == Stable || next.After(end) {
			next = end
		} else if !next.After(w.now) {
			w.Fatalf("a tick at %v asks for the next at %v", w.now, next)
		}
		w.now = next
	}
}

func (c *client) begin() *call {
	c.last = new(call)
	c.w.calls = append(c.w.calls, c.last)
	return c.last
}

func (c *client) join() *call {
	k, fresh := c.begin(), c.ID == ""
	if fresh {
		c.w.ids++
		c.ID = fmt.Sprint("m", c.w.ids)
	}
	m := Member{
		ID: c.ID, Instance: c.Instance, Session: session, Rebalance: rebalance, Protocols: slices.Clone(c.protocols),
		Topics: c.topics,
	}
	c.w.g.Join(c.w.now, "consumer", m, fresh, func(j Joined, err error) {
		if k.answers, k.joined, k.err = k.answers+1, j, err; err == nil {
			c.Generation = j.Generation
		}
	})
	return k
}

// sync assigns each member its id and the generation, if the last call has made the client the leader.
func (c *client) sync() *call {
	assignments := map[string][]byte{}
	for _, m := range c.last.joined.Members {
		assignments[m.ID] = fmt.Append(nil, m.ID, "/", c.Generation)
	}
	k := c.begin()
	c.w.g.Sync(c.w.now, c.Identity, assignments, func(a []byte, err error) {
		k.answers, k.assignment, k.err = k.answers+1, string(a), err
	})
	return k
}

func (c *client) heartbeat() error { return c.w.g.Heartbeat(c.w.now, c.Identity) }

func (w *world) expect(err, want error) {
	w.Helper()
	if !errors.Is(err, want) {
		w.Fatalf("got %v, want %v", err, want)
	}
}

func (w *world) answered(k *call, want error) *call {
	w.Helper()
	if k.answers != 1 {
		w.Fatalf("the call has %d answers in the state %s", k.answers, w.g.State)
	}
	w.expect(k.err, want)
	return k
}

func (w *world) is(state State, generation int32, members int) {
	w.Helper()
	if g := w.g; g.State != state || g.Generation != generation || len(g.Members) != members {
		w.Fatalf("the group is %s in generation %d with %d members", g.State, g.Generation, len(g.Members))
	}
}

// stable returns a group in its first generation, and its members. The first is the leader.
func stable(t *testing.T, instanceA, instanceB string) (w *world, a, b *client) {
	t.Helper()
	t.Parallel()
	w = newWorld(t)
	a, b = w.client(instanceA, "range"), w.client(instanceB, "range")
	a.join()
	b.join()
	w.pass(firstDelay)
	w.answered(a.sync(), nil)
	w.answered(b.sync(), nil)
	w.is(Stable, 1, 2)
	return w, a, b
}

// passAlive lets time pass while a member sends heartbeats.
func (w *world) passAlive(d time.Duration, c *client, want error) {
	w.Helper()
	for range d / time.Second {
		w.expect(c.heartbeat(), want)
		w.pass(time.Second)
	}
}

func TestANewMemberCausesARebalance(t *testing.T) {
	w, a, b := stable(t, "", "")
	c, old := w.client("", "range"), a.Identity
	c.join()
	w.expect(a.heartbeat(), kerr.RebalanceInProgress)
	w.expect(w.g.MayCommit(w.now, old), nil) // an eager member commits before it joins again
	w.answered(b.sync(), kerr.RebalanceInProgress)
	a.join()
	w.is(Joining, 1, 3)
	if j := w.answered(b.join(), nil).joined; j.Leader != a.ID || j.Members != nil || len(a.last.joined.Members) != 3 {
		t.Fatalf("the leader learnt %+v, and another member %+v", a.last.joined, j)
	}
	w.expect(w.g.MayCommit(w.now, a.Identity), kerr.RebalanceInProgress)
	early := b.sync()
	a.sync()
	if got := w.answered(early, nil).assignment + " " + w.answered(c.sync(), nil).assignment; got != "m2/2 m3/2" {
		t.Errorf("the assignments are %q", got)
	}
	w.expect(w.g.MayCommit(w.now, old), kerr.IllegalGeneration)
	w.expect(w.g.MayCommit(w.now, Identity{Generation: -1}), kerr.UnknownMemberID)
	w.expect(New().MayCommit(w.now, Identity{Generation: -1}), nil)
}

func TestJoiningAgainRebalancesOnlyForAChangeOrTheLeader(t *testing.T) {
	w, a, b := stable(t, "", "")
	w.answered(b.join(), nil)
	w.is(Stable, 1, 2)
	b.protocols[0].Metadata = []byte("a cooperative member has given up a partition")
	first := b.join()
	b.join()
	w.answered(first, kerr.RebalanceInProgress)
	if got, _ := w.answered(a.join(), nil).joined.Members[1].Metadata("range"); len(got) == 0 {
		t.Error("the leader has not got the new metadata")
	}
	a.sync()
	w.is(Stable, 2, 2)
	a.join()
	w.is(Joining, 2, 2)
}

func TestMembersAgreeOnAProtocol(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.answered(w.client("").join(), kerr.InconsistentGroupProtocol)
	first := w.client("", "own", "range", "sticky").join()
	w.client("", "sticky", "range").join()
	w.client("", "other", "sticky", "range").join()
	w.answered(w.client("", "own").join(), kerr.InconsistentGroupProtocol)
	w.g.Join(w.now, "connect", Member{ID: "c", Protocols: []Protocol{{Name: "range"}}}, true, func(_ Joined, err error) {
		w.expect(err, kerr.InconsistentGroupProtocol)
	})
	w.pass(firstDelay)
	if w.is(Syncing, 1, 3); first.joined.Protocol != "sticky" {
		t.Errorf("the protocol is %q", first.joined.Protocol)
	}
}

func TestAStaticMemberRestartsWithoutARebalance(t *testing.T) {
	w, a, b := stable(t, "a", "b")
	again := w.client("a", "range")
	if j := w.answered(again.join(), nil).joined; j.Leader == again.ID || j.Members != nil {
		t.Errorf("the restarted leader is asked to assign partitions: %+v", j)
	}
	if got := w.answered(again.sync(), nil).assignment; got != "m1/1" {
		t.Errorf("its assignment is %q", got)
	}
	w.is(Stable, 1, 2)
	w.expect(a.heartbeat(), kerr.FencedInstanceID)
	w.expect(w.g.MayCommit(w.now, a.Identity), kerr.FencedInstanceID)
	w.expect(w.g.Leave(w.now, a.ID, "a"), kerr.FencedInstanceID)
	w.answered(a.join(), kerr.FencedInstanceID)

	changed := w.client("b", "range")
	changed.topics = []string{"another"}
	waiting := changed.join()
	w.is(Joining, 1, 2)
	w.client("b", "range").join()
	w.answered(waiting, kerr.FencedInstanceID)
	w.expect(b.heartbeat(), kerr.FencedInstanceID)
	w.expect(w.g.Leave(w.now, "", "a"), nil)
	w.is(Syncing, 2, 1)
}

func TestASilentMemberExpires(t *testing.T) {
	w, a, b := stable(t, "", "static")
	w.passAlive(session, a, nil)
	w.is(Joining, 1, 1)
	w.expect(b.heartbeat(), kerr.UnknownMemberID)
	w.answered(b.join(), kerr.UnknownMemberID)
	w.expect(w.g.Leave(w.now, a.ID, ""), nil)
	w.is(Empty, 1, 0)
}

func TestOnlyAStaticMemberMayMissARebalance(t *testing.T) {
	for instance, members := range map[string]int{"": 1, "static": 2} {
		t.Run(instance, func(t *testing.T) {
			w, a, b := stable(t, instance, "")
			b.protocols[0].Metadata = []byte("changed")
			b.join()
			w.passAlive(rebalance, a, kerr.RebalanceInProgress) // the session of b does not end while it waits
			if w.is(Syncing, 2, members); w.answered(b.last, nil).joined.Leader != b.ID {
				t.Errorf("the leader is %s, which has not joined", b.last.joined.Leader)
			}
		})
	}
}

func TestALeaderThatNeverSyncsIsRemoved(t *testing.T) {
	w, a, b := stable(t, "static", "")
	a.join()
	b.join()
	b.sync()
	w.passAlive(rebalance, a, nil)
	w.answered(b.last, kerr.RebalanceInProgress)
	b.join()
	b.sync()
	w.is(Stable, 3, 1)
}

// behave does the next step of a correct client.
func (c *client) behave() {
	err := c.last.err
	switch {
	case c.last.answers == 0:
		return
	case err == nil && c.last.joined.Generation > 0:
		c.sync()
		return
	case err == nil:
		err = c.heartbeat()
	}
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.FencedInstanceID) {
		c.ID = ""
	}
	if err != nil {
		c.join()
	}
}

// misbehave does anything, at any time.
func (w *world) misbehave(r *rand.Rand, clients []*client) {
	i := r.IntN(len(clients))
	switch c := clients[i]; r.IntN(12) {
	case 0:
		c.join()
	case 1:
		c.sync()
	case 2:
		_ = w.g.Leave(w.now, c.ID, c.Instance) // the client need not be a member
	case 3:
		clients[i] = w.client(c.Instance, [][]string{{"range"}, {"sticky"}, {"sticky", "range"}, nil}[r.IntN(4)]...)
	case 4:
		w.pass(time.Duration(r.Int64N(int64(rebalance))) >> r.IntN(8))
	case 5:
		c.topics = []string{fmt.Sprint(r.IntN(2))}
	default:
		c.behave()
	}
}

func TestEveryCallIsAnsweredOnceAndTheGroupRecovers(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Pick[uint64](t, 300, 30_000) {
		r, w := rand.New(rand.NewPCG(seed, 1)), newWorld(t)
		var clients []*client
		for _, instance := range []string{"", "", "", "a", "b"} {
			clients = append(clients, w.client(instance, "range"))
		}
		for range r.IntN(200) {
			w.misbehave(r, clients)
		}
		for _, c := range clients {
			c.protocols = []Protocol{{Name: "range"}, {Name: "sticky"}}
		}
		for range 3 * rebalance / time.Second {
			for _, c := range clients {
				c.behave()
			}
			w.pass(time.Second)
		}
		if w.g.State != Stable || len(w.g.Members) != len(clients) {
			t.Fatalf("seed %d: the group is %s with %d members", seed, w.g.State, len(w.g.Members))
		}
		for _, c := range clients {
			if err := c.heartbeat(); err != nil {
				t.Fatalf("seed %d: %+v: %v", seed, c.Identity, err)
			}
		}
		if i := slices.IndexFunc(w.calls, func(k *call) bool { return k.answers != 1 }); i >= 0 {
			t.Fatalf("seed %d: call %d has %d answers", seed, i, w.calls[i].answers)
		}
	}
}
