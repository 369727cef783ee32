package aofkafka_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func (c *client) describeGroup() kmsg.DescribeGroupsResponseGroup {
	c.t.Helper()
	return c.expect(&kmsg.DescribeGroupsRequest{Groups: []string{"billing"}}, nil).(*kmsg.DescribeGroupsResponse).Groups[0]
}

func TestARebalance(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, one := start(t, nil)
		equal(t, "state", one.describeGroup().State, "Dead")
		old, two := one.join(), b.dial()
		two.send(member{}.join())
		two.waits(time.Second)
		one.expect(old.heartbeat(), kerr.RebalanceInProgress)
		one.expect(old.commit(1), nil)
		p := one.expect(old.join(), nil)
		equal(t, "members that the leader learns", len(p.(*kmsg.JoinGroupResponse).Members), 2)
		leader, other := joined(p), joined(two.prompt().receive(nil))
		two.send(other.sync())
		two.waits(time.Second)
		one.expect(leader.sync(leader, other), nil)
		equal(t, "assignment", string(two.prompt().receive(nil).(*kmsg.SyncGroupResponse).MemberAssignment), other.id)

		one.expect(old.commit(5), kerr.IllegalGeneration)
		one.expect(outsider.commit(5), kerr.UnknownMemberID)
		one.expect(offsetDelete(), kerr.GroupSubscribedToTopic)
		one.expect(deleteGroup("billing"), kerr.NonEmptyGroup)
		one.committed(1, -1)
		g := one.describeGroup()
		equal(t, "description", []string{g.State, g.Protocol, string(g.Members[1].MemberAssignment), g.Members[1].ClientID},
			[]string{"Stable", "range", other.id, "test"})
		equal(t, "stable groups", one.groups("stable"), []string{"billing Stable"})
		equal(t, "empty groups", one.groups("Empty"), nil)

		one.send(leader.join()) // the other member has fallen silent, and no further request moves the group on
		one.waits(44 * time.Second)
		equal(t, "members", len(one.receive(nil).(*kmsg.JoinGroupResponse).Members), 1)
		kit.PassTime(time.Minute)
		equal(t, "groups", one.groups(), []string{"billing Empty"})
	})
}

func TestANewMemberLeavesWithItsConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.join()
		impatient := b.dial()
		impatient.send(member{}.join())
		impatient.waits(time.Second)
		equal(t, "members", len(c.describeGroup().Members), 2)
		kit.Expect(t, "close", impatient.net.Close(), nil)
		synctest.Wait()
		equal(t, "members", len(c.describeGroup().Members), 1)
	})
}

func TestAStaticMemberFencesItsPredecessor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		q := member{}.join()
		q.InstanceID = new("host-1")
		old := joined(c.expect(q, nil))
		c.expect(old.sync(old), nil)
		equal(t, "generation", joined(c.expect(q, nil)).generation, old.generation)
		commit, leave := old.commit(1), member{}.leave()
		commit.InstanceID, leave.Members[0].InstanceID = q.InstanceID, q.InstanceID
		c.expect(commit, kerr.FencedInstanceID)
		c.expect(leave, nil)
		equal(t, "groups", c.groups(), nil)
	})
}

func TestRefusalsOfGroups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		for _, name := range []string{"", "a\nb", "\xff", strings.Repeat("x", 256)} {
			c.expect(deleteGroup(name), kerr.InvalidGroupID)
		}
		c.expect(deleteGroup("billing"), kerr.GroupIDNotFound)
		c.expect(offsetDelete(), kerr.GroupIDNotFound)
		c.expect(member{id: "unknown"}.join(), kerr.UnknownMemberID)
		hasty, wordy, longest := member{}.join(), outsider.commit(1, 2, 3), outsider.commit(1)
		hasty.SessionTimeoutMillis, longest.Group = 999, strings.Repeat("x", 255)
		wordy.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4097))
		c.expect(hasty, kerr.InvalidSessionTimeout)
		c.expect(wordy, kerr.OffsetMetadataTooLarge)
		c.committed(-1, 2)
		c.expect(longest, nil)
		c.expect(deleteGroup(longest.Group), nil)
		c.expect(deleteGroup("billing"), nil)
		c.join()
		c.expect(deleteGroup("billing"), kerr.NonEmptyGroup) // it has a member, and no offsets
	})
}

func TestAFullGroupRefusesOnlyNewMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := serve(t, aoftest.Memory(t, aoftest.Small()), aofkafka.Options{}, 0)
		c := b.dial()
		large := func(m member) *kmsg.JoinGroupRequest {
			q := m.join()
			q.Protocols = append(q.Protocols, kmsg.JoinGroupRequestProtocol{Name: "large", Metadata: make([]byte, 100<<10)})
			return q
		}
		first := joined(c.expect(large(member{}), nil))
		for range 100 {
			other := b.dial()
			other.send(large(member{}))
			if synctest.Wait(); len(other.frames) > 0 {
				other.receive(kerr.GroupMaxSizeReached)
				c.expect(large(first), nil)
				return
			}
		}
		t.Fatal("the group never fills")
	})
}

func TestARepeatedCommitWaitsForTheSameSync(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		hold, again := b.disk.HoldSyncs(), b.dial()
		c.send(outsider.commit(1))
		c.waits(time.Second)
		again.send(outsider.commit(1))
		again.waits(time.Second)
		hold.Release()
		c.receive(nil)
		again.receive(nil)
	})
}

func consumers(t *testing.T, list func(context.Context) ([]aof.ConsumerInfo, error)) []aof.ConsumerInfo {
	t.Helper()
	all, err := list(t.Context())
	kit.Expect(t, "consumers", err, nil)
	return all
}

func TestAGroupIsAConsumer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		const name = aof.KafkaGroupPrefix + "billing"
		c.produce(plain("a"), 0)
		kit.PassTime(time.Minute)
		second := time.Now()
		c.produce(plain("b", "c"), 1)
		m := c.join()
		c.expect(m.commit(1, 0), nil)
		kit.PassTime(10 * time.Second)
		view := b.disk.Crash(1).Inspect(nil)
		for active, all := range map[bool][]aof.ConsumerInfo{
			true: consumers(t, b.store.Consumers), false: consumers(t, view.Consumers),
		} {
			if len(all) != 1 || all[0].Name != name || all[0].Active != active || all[0].Stalled ||
				all[0].Lag != time.Since(second) || strings.Join(all[0].Names, " ") != "orders" {
				t.Errorf("the consumers are %+v", all)
			}
		}
		kit.Expect(t, "reset with a member", b.store.ResetConsumer(t.Context(), name, aof.Start{}), aof.ErrInvalid)
		kit.Expect(t, "delete with a member", b.store.DeleteConsumer(t.Context(), name), aof.ErrInvalid)
		kit.PassTime(5 * time.Minute)
		equal(t, "stalled", consumers(t, b.store.Consumers)[0].Stalled, true)

		for offset, to := range map[int64]aof.Start{0: {}, 1: {Time: second}, 3: {End: true}} {
			kit.Expect(t, "reset", b.store.ResetConsumer(t.Context(), name, to), nil)
			c.committed(offset, 0)
			equal(t, "has lag", consumers(t, b.store.Consumers)[0].Lag > 0, offset < 3)
		}
		kit.Expect(t, "delete", b.store.DeleteConsumer(t.Context(), name), nil)
		kit.Expect(t, "delete again", b.store.DeleteConsumer(t.Context(), name), aof.ErrNotFound)
		c.committed(-1, -1)
	})
}

func TestANewMemberCanLeaveDuringItsFirstRebalance(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, one := start(t, nil)
		first, two := one.join(), b.dial()
		two.asksForID = true
		for version := range int16(4) {
			two.version = 4 + version
			second := joined(two.expect(member{}.join(), kerr.MemberIDRequired))
			one.expect(first.heartbeat(), nil) // an id alone causes no rebalance
			if version%2 == 0 {
				two.expect(second.leave(), nil)
				two.expect(second.join(), kerr.UnknownMemberID)
				continue
			}
			two.send(second.join())
			two.waits(time.Second)
			two.send(second.leave())
			two.receive(kerr.UnknownMemberID)
			two.receive(nil)
			first = joined(one.expect(first.join(), nil))
			one.expect(first.sync(first), nil)
		}
	})
}

func TestAGroupIsListedAndResetWithoutOffsets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		const name = aof.KafkaGroupPrefix + "billing"
		c.expect(produce(-1, plain("a"), plain("b", "c")), nil)
		m := c.join()
		if all := consumers(t, b.store.Consumers); len(all) != 1 || all[0].Name != name || !all[0].Active {
			t.Errorf("before the first commit, the consumers are %+v", all)
		}
		c.expect(m.commit(0), nil)
		c.expect(m.leave(), nil)
		kit.Expect(t, "reset", b.store.ResetConsumer(t.Context(), name, aof.Start{End: true}), nil)
		c.committed(1, 2)
	})
}
