package aofkafka_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestCreatingTopics(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		for _, name := range []string{"", ".", "..", "a/b", "a#1", "größe", strings.Repeat("x", 250)} {
			c.expect(createTopic(name, 1), kerr.InvalidTopicException)
		}
		c.expect(createTopic("orders", 5), kerr.TopicAlreadyExists)
		c.expect(createTopic("new", 0), kerr.InvalidPartitions)
		c.expect(createTopic("new", 10_001), kerr.InvalidPartitions)
		c.expect(createPartitions(2), kerr.InvalidPartitions)
		c.expect(createPartitions(10_001), kerr.InvalidPartitions)
		c.expect(metadata(false, "new"), kerr.UnknownTopicOrPartition)
		dry, dryGrowth := createTopic("new", 3), createPartitions(9)
		dry.ValidateOnly, dryGrowth.ValidateOnly = true, true
		long := strings.Repeat("x", 249)
		for _, q := range []kmsg.Request{dry, dryGrowth, createTopic("default", -1), createTopic(long, 11)} {
			c.expect(q, nil)
		}
		kit.Create(t, b.store, "from-go")
		kit.Create(t, b.store, "no/topic")
		other := b.dial()
		c.send(metadata(true, "automatic"))
		other.expect(metadata(true, "automatic"), nil)
		c.receive(nil)
		equal(t, "topics", c.topics(), map[string]int{"orders": 2, "default": 1, long: 11, "from-go": 1, "automatic": 1})
	})
}

func TestAStreamIsNoPartitionBecauseOfItsName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b := serveDisk(t, aoftest.NewDisk(t), nil)
		c := b.dial()
		kit.Append(t, kit.Create(t, b.store, "orders#1"), []byte("private"))
		c.expect(createTopic("orders", 2), kerr.InvalidPartitions)
		equal(t, "topics", c.topics(), map[string]int{})
		c.expect(createTopic("orders", 1), nil)
		c.expect(createPartitions(3), kerr.InvalidPartitions)
		equal(t, "topics", c.topics(), map[string]int{"orders": 1})
		c.send(fetch(0, 0, 0))
		c.fetched(kerr.UnknownTopicOrPartition, "", "")
		c.expect(produce(-1, nil, plain("a")), kerr.UnknownTopicOrPartition)
		c.expect(deleteTopic(), nil)
		equal(t, "streams", kit.StreamNames(b.store), []string{"orders#1"})
	})
}

func TestDeletingATopicEndsItsState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		id := c.expect(metadata(false, "orders"), nil).(*kmsg.MetadataResponse).Topics[0].TopicID
		byID := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
		equal(t, "name", *c.expect(byID, nil).(*kmsg.MetadataResponse).Topics[0].Topic, "orders")
		c.produce(numbered(0, "old"), 0)
		c.expect(outsider.commit(1, 0), nil)
		c.expect(alter("cleanup.policy=compact"), nil)
		c.expect(deleteTopic(), nil)
		c.expect(deleteTopic(), kerr.UnknownTopicOrPartition)
		equal(t, "number of streams", len(kit.StreamNames(b.store)), 0)

		c.expect(createTopic("orders", 2), nil)
		c.expect(byID, kerr.UnknownTopicID)
		c.committed(-1, -1)
		c.produce(numbered(0, "new"), 0)
		c.has("0:new", "")
		equal(t, "policy", c.setting("cleanup.policy"), "delete")
		equal(t, "number of consumers", len(consumers(t, b.store.Consumers)), 0)
		kit.PassTime(2 * time.Minute)
		equal(t, "groups", c.groups(), nil)
	})
}

// limits expects the streams of both partitions to have these limits of their own, or those of the store for nil.
func (b *broker) limits(what string, want *aof.Retention, streams ...string) {
	b.t.Helper()
	for _, name := range append(streams, "orders", "orders#1") {
		var got *aof.Retention
		if r, own := b.stream(name).Retention(); own {
			got = &r
		}
		equal(b.t, what+" on "+name, got, want)
	}
}

func TestSettingsBecomeRetentionLimits(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := aoftest.Small()
		o.Retention = aof.Retention{MaxAge: time.Hour}
		b, c := start(t, o)
		for _, step := range []struct {
			settings string
			want     *aof.Retention
			reported string // retention.ms and retention.bytes
		}{
			{"min.insync.replicas=2", nil, "3600000 -1"},
			{"retention.bytes=5000", &aof.Retention{MaxAge: time.Hour, MaxBytes: 5000}, "3600000 5000"},
			{"retention.ms=60000", &aof.Retention{MaxAge: time.Minute, MaxBytes: 5000}, "60000 5000"},
			{"cleanup.policy=compact", &aof.Retention{}, "-1 -1"},
			{"retention.ms=1000", &aof.Retention{}, "-1 -1"},
			{"cleanup.policy=compact,delete", &aof.Retention{MaxAge: time.Second, MaxBytes: 5000}, "1000 5000"},
			{"retention.ms=-1 retention.bytes", &aof.Retention{}, "-1 -1"},
			{"retention.ms=9223372036854775807", &aof.Retention{}, "-1 -1"},
			{"retention.ms=0 retention.bytes=0", &aof.Retention{MaxAge: time.Millisecond, MaxBytes: 1}, "1 1"},
			{"retention.ms retention.bytes", nil, "3600000 -1"},
			{"cleanup.policy=compact", &aof.Retention{}, "-1 -1"},
			{"cleanup.policy", nil, "3600000 -1"},
		} {
			c.expect(alter(strings.Fields(step.settings)...), nil)
			b.limits(step.settings, step.want)
			equal(t, step.settings, c.setting("retention.ms")+" "+c.setting("retention.bytes"), step.reported)
		}

		c.expect(deleteTopic(), nil)
		c.expect(createTopic("orders", 2, "cleanup.policy=compact", "retention.ms=1"), nil)
		c.expect(createPartitions(3), nil)
		b.limits("a new compacted topic", &aof.Retention{}, "orders#2")
		c.expect(deleteRecords(0), kerr.PolicyViolation)
		c.expect(alterAll("segment.ms", "1"), nil)
		b.limits("all settings replaced", nil, "orders#2")
	})
}

func TestSettingsKeepTheLimitsOfAnOperator(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		set := aof.Retention{MaxRecords: 10, MaxBytes: 5000}
		for _, name := range []string{"orders", "orders#1"} {
			kit.Expect(t, "set", b.stream(name).SetRetention(t.Context(), &set), nil)
		}
		c.expect(alterAll("retention.ms", "1000"), nil)
		b.limits("retention.ms", &aof.Retention{MaxRecords: 10, MaxBytes: 5000, MaxAge: time.Second})
	})
}

func TestRefusedSettingsChangeNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		for _, setting := range []string{
			"unknown=1", "retention.ms=soon", "retention.bytes=-2", "cleanup.policy=shred", "max.message.bytes=-1",
			"max.message.bytes=2147483648", "message.timestamp.type=LogAppendTime", padded("segment.ms=", 200),
		} {
			p := c.expect(createTopic("new", 1, setting), kerr.InvalidConfig).(*kmsg.CreateTopicsResponse)
			if name, _, _ := strings.Cut(setting, "="); !strings.Contains(*p.Topics[0].ErrorMessage, name) {
				t.Errorf("the message %q does not name %s", *p.Topics[0].ErrorMessage, name)
			}
			c.expect(alter("retention.bytes=1", setting), kerr.InvalidConfig)
		}
		dry, add, ofBroker := alter("retention.ms=1"), alter("cleanup.policy=compact"), alter("retention.ms=1")
		dry.ValidateOnly, add.Resources[0].Configs[0].Op = true, kmsg.IncrementalAlterConfigOpAppend
		ofBroker.Resources[0].ResourceType = kmsg.ConfigResourceTypeBroker
		c.expect(dry, nil)
		c.expect(add, kerr.InvalidConfig)
		c.expect(ofBroker, kerr.InvalidRequest)
		b.limits("refused settings", nil)
		equal(t, "topics", c.topics(), map[string]int{"orders": 2})
		equal(t, "max.message.bytes", c.setting("max.message.bytes"), "1048588")
	})
}

func TestADeletedPartitionIsReportedToTheOperator(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		kit.Expect(t, "delete", b.stream("orders#1").Delete(t.Context()), nil)
		c.expect(produce(-1, nil, plain("a")), kerr.UnknownTopicOrPartition)
		b.logged("a Kafka request failed", "orders#1 has been deleted")
		c.expect(deleteTopic(), nil)
		c.expect(createTopic("orders", 2), nil)
	})
}

// A full store accepts a retention limit, but not the record with the topic's settings.
func TestAPartlyMadeChangeIsNotReportedAsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		b.disk.SetFree(0)
		for _, size := range []int{4000, 100, 1} {
			for err := error(nil); err == nil; {
				_, err = b.stream("orders").Append(t.Context(), kit.Noise(1, size))
			}
		}
		c.expect(alter("retention.bytes=100000000"), kerr.RequestTimedOut)
		b.limits("the limit", &aof.Retention{MaxBytes: 100_000_000})
		b.disk.SetFree(-1)
	})
}
