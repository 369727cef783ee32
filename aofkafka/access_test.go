package aofkafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestEachRequestNeedsExactlyItsPermissions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := serveDisk(t, aoftest.NewDisk(t), nil)
		tour(func(s step) kmsg.Response {
			for right := range strings.FieldsSeq(s.needs) {
				want := kerr.TopicAuthorizationFailed
				if right == "consume" {
					want = kerr.GroupAuthorizationFailed
				}
				b.login(allBut(right)).expect(s.request, want)
			}
			return b.login("may "+s.needs).expect(s.request, nil)
		})
		for _, request := range strings.Fields("CreateTopics CreatePartitions AlterConfigs DeleteRecords DeleteTopics") {
			b.logged("kafka="+request, "caller=holder", "stream=orders", "done")
		}
		b.logged("kafka=DeleteGroups", "caller=holder", "group=billing", "done")
	})
}

func TestATokenSeesOnlyItsTopicsAndGroups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, guest := start(t, nil)
		secret := guest.expect(createTopic("secret", 1), nil).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
		otherTopic, otherGroup := outsider.commit(1), outsider.commit(1)
		otherTopic.Topics[0].Topic, otherGroup.Group = "secret", "audit"
		for _, q := range []kmsg.Request{outsider.commit(1, 2), otherTopic, otherGroup} {
			guest.expect(q, nil)
		}

		c := b.login(allBut(""))
		equal(t, "topics", c.topics(), map[string]int{"orders": 2})
		c.expect(metadata(true, "secret"), kerr.TopicAuthorizationFailed)
		c.expect(metadata(true, "missing"), kerr.TopicAuthorizationFailed)
		c.expect(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: secret}}}, kerr.UnknownTopicID)
		c.expect(produce(-1, nil, plain("a grant covers all partitions")), nil)
		equal(t, "groups", c.groups(), []string{"billing Empty"})
		all := c.expect(&kmsg.OffsetFetchRequest{Group: "billing"}, nil).(*kmsg.OffsetFetchResponse).Topics
		equal(t, "topics and partitions with offsets", [2]int{len(all), len(all[0].Partitions)}, [2]int{1, 2})

		watcher := b.login("may watch list read")
		equal(t, "groups", watcher.groups(), []string{"audit Empty", "billing Empty"})
		watcher.committed(1, 2)
		watcher.expect(outsider.commit(5), kerr.GroupAuthorizationFailed)

		guest.expect(deleteTopic(), nil)
		b.login(allBut("create")).expect(metadata(true, "orders"), kerr.UnknownTopicOrPartition)
		c.expect(metadata(true, "orders"), nil)
	})
}

func TestSASL(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := start(t, nil)
		b.private.Store(true)
		handshake := &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
		for version := range int16(3) {
			c := b.dial()
			c.expect(&kmsg.ApiVersionsRequest{}, nil)
			c.expect(handshake, nil)
			c.version = version
			c.expect(authenticate("may read"), nil)
			c.waits(time.Minute) // the time to authenticate no longer applies
			c.has("")
		}
		for token, good := range map[string]bool{"may read": true, "wrong": false} {
			c := b.dial()
			c.version = 0
			c.expect(handshake, nil)
			if c.write(kbin.AppendBytes(nil, authenticate(token).SASLAuthBytes)); !good {
				c.closed()
				continue
			}
			equal(t, "response to a bare password", c.frame(), []byte{})
			c.has("")
		}
	})
}

func TestClientsWithoutATokenAreDisconnected(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := start(t, nil)
		b.private.Store(true)
		scram, wrong, early, guest, large, silent := b.dial(), b.dial(), b.dial(), b.dial(), b.dial(), b.dial()
		scram.expect(&kmsg.SASLHandshakeRequest{Mechanism: "SCRAM-SHA-256"}, kerr.UnsupportedSaslMechanism)
		wrong.expect(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, nil)
		wrong.expect(authenticate("hunter2"), kerr.SaslAuthenticationFailed)
		early.expect(authenticate("may read"), kerr.SaslAuthenticationFailed)
		guest.send(metadata(false))
		large.send(authenticate(padded("may", 16<<10)))
		for _, c := range []*client{scram, wrong, early, guest, large} {
			c.closed()
		}
		kit.PassTime(9 * time.Second)
		silent.expect(&kmsg.ApiVersionsRequest{}, nil)
		silent.closedWithin(2 * time.Second)
		equal(t, "the log has the password", strings.Contains(b.log.String(), "hunter2"), false)
	})
}

func TestARevokedTokenEndsItsConnections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, guest := start(t, nil)
		c := b.login("may read")
		c.send(fetch(10*time.Second, 0))
		c.waits(2 * time.Second)
		b.revokeAt.Store(1)
		guest.produce(plain("a"), 0)
		c.fetched(nil, "")
		c.send(fetch(0, 0))
		c.closed()
	})
}

func TestTheLogNamesEachCauseOfASilentClient(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := serveDisk(t, aoftest.NewDisk(t), nil)
		b.private.Store(true)
		for _, request := range [][]byte{[]byte("GET / HTTP/1.1\r\n"), encode(metadata(false), 9, 1)} {
			c := b.dial()
			c.write(request)
			c.closed()
		}
		c := b.login("may list append")
		for range 3 {
			c.expect(metadata(true, "orders"), kerr.UnknownTopicOrPartition)
		}
		b.logged("may be using HTTP")
		b.logged("has not authenticated")
		b.logged("repeatedly refused", "create")
	})
}
