package kafka_test

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func init() {
	kafkaClients["franz-go"] = kafkaClient{produce: franzProduce, consume: franzConsume, transact: franzTransact}
}

func newFranz(j clientJob, opts ...kgo.Opt) (*kgo.Client, error) {
	opts = append(opts, kgo.SeedBrokers(j.Broker), kgo.DefaultProduceTopic(j.Topic))
	if j.CA != "" {
		opts = append(opts, kgo.DialTLSConfig(j.tls), kgo.SASL(plain.Auth{User: "aof", Pass: j.Token}.AsMechanism()))
	}
	if j.Codec != "" {
		opts = append(opts, kgo.ProducerBatchCompression(map[string]kgo.CompressionCodec{
			"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
			"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
		}[j.Codec]))
	}
	return kgo.NewClient(opts...)
}

// openFranz returns a client that is closed with the test.
func openFranz(t *testing.T, j clientJob, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := newFranz(j, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func createClientTopic(t *testing.T, j clientJob, partitions int32, settings map[string]*string) {
	t.Helper()
	if _, err := kadm.NewClient(openFranz(t, j)).CreateTopic(t.Context(), partitions, 1, settings, j.Topic); err != nil {
		t.Fatalf("creating the topic: %v", err)
	}
}

func franzProduce(ctx context.Context, j clientJob, values []string) error {
	c, err := newFranz(j, kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Ping(ctx); err != nil { // producing would retry a failed login for ever
		return err
	}
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, kgo.StringRecord(v))
	}
	return c.ProduceSync(ctx, records...).FirstErr()
}

func franzConsume(ctx context.Context, j clientJob, n int) (values []string, _ error) {
	c, err := newFranz(j, kgo.ConsumerGroup(j.Topic), kgo.ConsumeTopics(j.Topic))
	if err != nil {
		return nil, err
	}
	defer c.Close()
	for len(values) < n {
		fetches := c.PollRecords(ctx, n-len(values))
		if err := fetches.Err(); err != nil {
			return values, err
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	return values, c.CommitUncommittedOffsets(ctx)
}

func franzTransact(ctx context.Context, j clientJob) error {
	c, err := newFranz(j, kgo.TransactionalID("payments"))
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, c.Close)()
	return c.BeginTransaction()
}

// franzMember is a member of a group that reports the partitions that it gains and loses.
type franzMember struct {
	*kgo.Client
	gained, lost chan []int32
}

func joinFranz(t *testing.T, j clientJob, opts ...kgo.Opt) franzMember {
	t.Helper()
	m := franzMember{gained: make(chan []int32, 100), lost: make(chan []int32, 100)}
	report := func(to chan []int32) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions[j.Topic]) > 0 {
				to <- slices.Sorted(slices.Values(partitions[j.Topic]))
			}
		}
	}
	m.Client = openFranz(t, j, append(opts,
		kgo.ConsumerGroup(j.Topic), kgo.ConsumeTopics(j.Topic), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.OnPartitionsAssigned(report(m.gained)), kgo.OnPartitionsRevoked(report(m.lost)),
		kgo.OnPartitionsLost(report(m.lost)))...)
	return m
}

// nextPartitions waits for the next change of a member, which must concern n partitions.
func nextPartitions(t *testing.T, changes chan []int32, n int) []int32 {
	t.Helper()
	waitUntil(t, "the member's partitions change", func() bool { return len(changes) > 0 })
	partitions := <-changes
	if len(partitions) != n {
		t.Fatalf("the change concerns the partitions %v, want %d of them", partitions, n)
	}
	return partitions
}

func TestCooperativeRebalanceMovesOnlySomePartitions(t *testing.T) {
	t.Parallel()
	j := clientJob{Broker: serve(t, "--guests").kafka, Topic: "orders"}
	createClientTopic(t, j, 4, nil)
	cooperative := kgo.Balancers(kgo.CooperativeStickyBalancer())
	first := joinFranz(t, j, cooperative)
	nextPartitions(t, first.gained, 4)
	second := joinFranz(t, j, cooperative)
	moved := nextPartitions(t, first.lost, 2)
	if got := nextPartitions(t, second.gained, 2); !slices.Equal(got, moved) {
		t.Errorf("the second member got %v, but the first gave up %v", got, moved)
	}
	second.Close()
	if got := nextPartitions(t, first.gained, 2); !slices.Equal(got, moved) || len(first.lost) > 0 {
		t.Errorf("the first member got back %v, want %v, and lost partitions %d more times", got, moved, len(first.lost))
	}
}

func TestStaticMemberRestartsWithoutRebalance(t *testing.T) {
	t.Parallel()
	j := clientJob{Broker: serve(t, "--guests").kafka, Topic: "orders"}
	createClientTopic(t, j, 4, nil)
	eager := kgo.Balancers(kgo.RangeBalancer())
	nextPartitions(t, joinFranz(t, j, eager, kgo.InstanceID("first")).gained, 4)
	second := joinFranz(t, j, eager, kgo.InstanceID("second"))
	want := nextPartitions(t, second.gained, 2)
	_, before := second.GroupMetadata()
	second.Close()
	second = joinFranz(t, j, eager, kgo.InstanceID("second"))
	got := nextPartitions(t, second.gained, 2)
	if _, after := second.GroupMetadata(); after != before || !slices.Equal(got, want) {
		t.Errorf("the member has %v in generation %d, and had %v in generation %d", got, after, want, before)
	}
}

func TestKadmAdministersTopics(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests", "--remote-admin")
	j, ctx := clientJob{Broker: s.kafka, Topic: "orders"}, t.Context()
	admin := openKadm(t, s)
	createClientTopic(t, j, 2, map[string]*string{"retention.ms": new("3600000")})
	altered, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.bytes", Value: new("5000")}}, j.Topic)
	if err != nil || len(altered) != 1 || altered[0].Err != nil {
		t.Fatalf("altering: %+v, %v", altered, err)
	}
	described, err := admin.DescribeTopicConfigs(ctx, j.Topic)
	if err != nil || len(described) != 1 {
		t.Fatalf("describing: %+v, %v", described, err)
	}
	settings := map[string]string{}
	for _, c := range described[0].Configs {
		settings[c.Key] = c.MaybeValue()
	}
	if settings["retention.ms"] != "3600000" || settings["retention.bytes"] != "5000" {
		t.Errorf("the topic has the settings %v", settings)
	}
	if added, err := admin.CreatePartitions(ctx, 1, j.Topic); err != nil || added.Error() != nil {
		t.Fatalf("adding a partition: %+v, %v", added, err)
	}
	if topics, err := admin.ListTopics(ctx); err != nil || len(topics) != 1 || len(topics[j.Topic].Partitions) != 3 {
		t.Errorf("want one topic with 3 partitions, got %+v, %v", topics, err)
	}
	if _, err := admin.DeleteTopic(ctx, j.Topic); err != nil {
		t.Fatalf("deleting the topic: %v", err)
	}
	if topics, err := openKadm(t, s).ListTopics(ctx); err != nil || len(topics) != 0 { // a client caches metadata
		t.Errorf("want no topics, got %+v, %v", topics, err)
	}
}

func TestKadmAdministersRecordsAndGroups(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests", "--remote-admin")
	j, ctx := clientJob{Broker: s.kafka, Topic: "orders"}, t.Context()
	admin := openKadm(t, s)
	if err := franzProduce(ctx, j, []string{"one", "two", "three", "four", "five"}); err != nil {
		t.Fatal(err)
	} else if _, err := franzConsume(ctx, j, 2); err != nil {
		t.Fatal(err)
	}
	if lags, err := admin.Lag(ctx, j.Topic); err != nil || lags.Error() != nil || lags[j.Topic].Lag.Total() != 3 {
		t.Errorf("want a lag of 3, got %+v, %v", lags, err)
	}
	var before kadm.Offsets
	before.AddOffset(j.Topic, 0, 3, -1)
	if deleted, err := admin.DeleteRecords(ctx, before); err != nil || deleted.Error() != nil {
		t.Fatalf("deleting records: %+v, %v", deleted, err)
	}
	if got := s.aof(t, "cat", j.Topic); got != "four\nfive\n" {
		t.Errorf("aof cat printed %q", got)
	}
	for _, want := range []error{nil, kerr.GroupIDNotFound} {
		if _, err := admin.DeleteGroup(ctx, j.Topic); !errors.Is(err, want) {
			t.Errorf("deleting the group: got %v, want %v", err, want)
		}
	}
}

// openKadm returns a client with all permissions. The server must have --remote-admin.
func openKadm(t *testing.T, s *server) *kadm.Client {
	t.Helper()
	login := plain.Auth{User: "aof", Pass: adminToken(t, s)}
	return kadm.NewClient(openFranz(t, clientJob{Broker: s.kafka}, kgo.SASL(login.AsMechanism())))
}

func adminToken(t *testing.T, s *server) string {
	t.Helper()
	return strings.TrimSpace(s.aof(t, "token", "create", "admin-"+strings.ToLower(rand.Text()), "--allow", "all"))
}
