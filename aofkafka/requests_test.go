package aofkafka_test

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/test/kit"
)

// This file builds requests and reads responses. Unless they take other names, they use the topic "orders" and the
// group "billing". Lists of batches or offsets have one element for each partition.

func batchOf(b kmsg.RecordBatch, records ...kmsg.Record) []byte {
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records, b.NumRecords, b.LastOffsetDelta = r.AppendTo(b.Records), int32(i+1), int32(i)
	}
	b.Magic, b.Length = 2, int32(49+len(b.Records))
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

// numbered returns a batch of an idempotent producer, or of another one if sequence is -1.
func numbered(sequence int32, values ...string) []byte {
	var records []kmsg.Record
	for _, v := range values {
		records = append(records, kmsg.Record{Value: []byte(v)})
	}
	b := kmsg.RecordBatch{ProducerID: 7, FirstSequence: sequence, FirstTimestamp: -1}
	if sequence == -1 {
		b.ProducerID = -1
	}
	return batchOf(b, records...)
}

func plain(values ...string) []byte { return numbered(-1, values...) }

// produce leaves out the partitions whose batch is nil.
func produce(acks int16, batches ...[]byte) *kmsg.ProduceRequest {
	t := kmsg.ProduceRequestTopic{Topic: "orders"}
	for i, b := range batches {
		if b != nil {
			t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i), Records: b})
		}
	}
	return &kmsg.ProduceRequest{Acks: acks, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{t}}
}

// produced expects a response to Produce with these offsets.
func (c *client) produced(want *kerr.Error, offsets ...int64) {
	c.t.Helper()
	var got []int64
	for _, part := range c.receive(want).(*kmsg.ProduceResponse).Topics[0].Partitions {
		got = append(got, part.BaseOffset)
	}
	equal(c.t, "base offsets", got, offsets)
}

// produce writes a batch to the first partition with acks=all, and expects its offset.
func (c *client) produce(batch []byte, offset int64) {
	c.t.Helper()
	c.send(produce(-1, batch))
	c.produced(nil, offset)
}

func fetch(wait time.Duration, offsets ...int64) *kmsg.FetchRequest {
	q, t := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: "orders"}
	for i, offset := range offsets {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = int32(i), offset, 1<<20
		t.Partitions = append(t.Partitions, part)
	}
	q.MaxWaitMillis, q.MinBytes, q.Topics = int32(wait.Milliseconds()), 1, []kmsg.FetchRequestTopic{t}
	return q
}

func partitions(p kmsg.Response) []kmsg.FetchResponseTopicPartition {
	return p.(*kmsg.FetchResponse).Topics[0].Partitions
}

// fetchedRecord has the record's timestamp in TimestampDelta64.
type fetchedRecord struct {
	kmsg.Record
	offset int64
}

func recordsOf(t *testing.T, part kmsg.FetchResponseTopicPartition) (all []fetchedRecord) {
	t.Helper()
	for raw := part.RecordBatches; len(raw) > 0; {
		var b kmsg.RecordBatch
		kit.Expect(t, "decode a batch", b.ReadFrom(raw), nil)
		for raw = raw[12+b.Length:]; len(b.Records) > 0; {
			var r kmsg.Record
			length, n := kbin.Varint(b.Records)
			kit.Expect(t, "decode a record", r.ReadFrom(b.Records[:n+int(length)]), nil)
			b.Records, r.TimestampDelta64 = b.Records[n+int(length):], r.TimestampDelta64+b.FirstTimestamp
			all = append(all, fetchedRecord{r, b.FirstOffset + int64(r.OffsetDelta)})
		}
	}
	return all
}

// fetched expects a response to Fetch. The records of each partition are written as "0:a 1:b", without final dots.
func (c *client) fetched(code *kerr.Error, want ...string) []kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	var got []string
	parts := partitions(c.receive(code))
	for _, part := range parts {
		var words []string
		for _, r := range recordsOf(c.t, part) {
			words = append(words, fmt.Sprint(r.offset, ":", strings.TrimRight(string(r.Value), ".")))
		}
		got = append(got, strings.Join(words, " "))
	}
	equal(c.t, "fetched records", got, want)
	return parts
}

// has expects all records of the first partitions.
func (c *client) has(want ...string) {
	c.t.Helper()
	c.send(fetch(0, make([]int64, len(want))...))
	c.fetched(nil, want...)
}

func padded(value string, size int) string { return value + strings.Repeat(".", size-len(value)) }

func listOffsets(timestamp int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}},
	}}
}

func (c *client) offsetAt(timestamp int64) int64 {
	c.t.Helper()
	return c.expect(listOffsets(timestamp), nil).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// metadata asks for all topics if there is no name.
func metadata(create bool, names ...string) *kmsg.MetadataRequest {
	q := &kmsg.MetadataRequest{AllowAutoTopicCreation: create}
	for _, name := range names {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return q
}

// topics returns the number of partitions of each topic.
func (c *client) topics() map[string]int {
	c.t.Helper()
	all := map[string]int{}
	for _, t := range c.expect(metadata(false), nil).(*kmsg.MetadataResponse).Topics {
		all[*t.Topic] = len(t.Partitions)
	}
	return all
}

// createTopic takes settings as "name=value".
func createTopic(name string, partitions int32, settings ...string) *kmsg.CreateTopicsRequest {
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 3}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	return &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{t}}
}

func createPartitions(count int32) *kmsg.CreatePartitionsRequest {
	return &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: count}}}
}

func deleteTopic() *kmsg.DeleteTopicsRequest {
	return &kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}}
}

func deleteRecords(offset int64) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
	}}
}

// alter sets each "name=value", and deletes each "name".
func alter(settings ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}
	for _, s := range settings {
		name, value, set := strings.Cut(s, "=")
		c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
		if !set {
			c.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		r.Configs = append(r.Configs, c)
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

// alterAll replaces all settings with one.
func alterAll(name, value string) *kmsg.AlterConfigsRequest {
	return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
}

func describeConfigs(names ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: names},
	}}
}

func (c *client) setting(name string) string {
	c.t.Helper()
	configs := c.expect(describeConfigs(name), nil).(*kmsg.DescribeConfigsResponse).Resources[0].Configs
	equal(c.t, "number of settings named "+name, len(configs), 1)
	return *configs[0].Value
}

func authenticate(token string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00ignored\x00" + token)}
}

// member is a member of the group, in one generation.
type member struct {
	id         string
	generation int32
}

// outsider commits offsets without being a member.
var outsider = member{generation: -1}

func (m member) join() *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{"orders"}}
	return &kmsg.JoinGroupRequest{
		Group: "billing", MemberID: m.id, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "consumer",
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
}

func joined(p kmsg.Response) member {
	j := p.(*kmsg.JoinGroupResponse)
	return member{j.MemberID, j.Generation}
}

// sync assigns each of these members its own id.
func (m member) sync(assigned ...member) *kmsg.SyncGroupRequest {
	q := &kmsg.SyncGroupRequest{Group: "billing", MemberID: m.id, Generation: m.generation}
	for _, to := range assigned {
		q.GroupAssignment = append(q.GroupAssignment,
			kmsg.SyncGroupRequestGroupAssignment{MemberID: to.id, MemberAssignment: []byte(to.id)})
	}
	return q
}

// join makes the client the only member of the group.
func (c *client) join() member {
	c.t.Helper()
	m := joined(c.expect(member{}.join(), nil))
	c.expect(m.sync(m), nil)
	return m
}

func (m member) heartbeat() *kmsg.HeartbeatRequest {
	return &kmsg.HeartbeatRequest{Group: "billing", MemberID: m.id, Generation: m.generation}
}

func (m member) leave() *kmsg.LeaveGroupRequest {
	return &kmsg.LeaveGroupRequest{
		Group: "billing", MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}},
	}
}

func (m member) commit(offsets ...int64) *kmsg.OffsetCommitRequest {
	t := kmsg.OffsetCommitRequestTopic{Topic: "orders"}
	for i, offset := range offsets {
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: int32(i), Offset: offset})
	}
	return &kmsg.OffsetCommitRequest{
		Group: "billing", MemberID: m.id, Generation: m.generation, Topics: []kmsg.OffsetCommitRequestTopic{t},
	}
}

func offsetFetch() *kmsg.OffsetFetchRequest {
	return &kmsg.OffsetFetchRequest{
		Group: "billing", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0, 1}}},
	}
}

// committed expects the group's offsets in the first two partitions.
func (c *client) committed(first, second int64) {
	c.t.Helper()
	parts := c.expect(offsetFetch(), nil).(*kmsg.OffsetFetchResponse).Topics[0].Partitions
	equal(c.t, "committed offsets", []int64{parts[0].Offset, parts[1].Offset}, []int64{first, second})
}

func offsetDelete() *kmsg.OffsetDeleteRequest {
	return &kmsg.OffsetDeleteRequest{Group: "billing", Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}},
	}}
}

func deleteGroup(name string) *kmsg.DeleteGroupsRequest {
	return &kmsg.DeleteGroupsRequest{Groups: []string{name}}
}

// groups returns "name state" for each group.
func (c *client) groups(states ...string) (all []string) {
	c.t.Helper()
	for _, g := range c.expect(&kmsg.ListGroupsRequest{StatesFilter: states}, nil).(*kmsg.ListGroupsResponse).Groups {
		all = append(all, g.Group+" "+g.GroupState)
	}
	return all
}

// step is a request of the tour.
type step struct {
	request  kmsg.Request
	needs    string      // permissions
	follower *kerr.Error // the response of a machine that does not lead
	stores   bool        // it changes the store
}

// steps has every request but those of SASL and KIP-848, in an order in which they succeed and leave an empty store.
func steps(m member) []step {
	partition, coordinator, controller := kerr.NotLeaderForPartition, kerr.NotCoordinator, kerr.NotController
	return []step{
		{&kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1"}, "", nil, false},
		{kmsg.NewPtrDescribeClusterRequest(), "", nil, false},
		{&kmsg.InitProducerIDRequest{}, "", nil, false},
		{createTopic("orders", 1), "create", controller, true},
		{createPartitions(2), "create", controller, true},
		{metadata(false, "orders"), "list", nil, false},
		{alterAll("segment.ms", "1"), "trim", controller, true},
		{alter("retention.bytes=1000000"), "trim", controller, true},
		{describeConfigs(), "list", nil, false},
		{produce(-1, numbered(0, "a")), "append", partition, true},
		{produce(1, plain("b")), "append", partition, true},
		{fetch(0, 0), "read", partition, false},
		{listOffsets(-1), "list", partition, false},
		{listOffsets(0), "list read", partition, false},
		{&kmsg.FindCoordinatorRequest{CoordinatorKey: "billing"}, "consume", nil, false},
		{member{}.join(), "consume", coordinator, false},
		{m.sync(m), "consume", coordinator, false},
		{m.heartbeat(), "consume", coordinator, false},
		{m.commit(1, 0), "consume read", coordinator, true},
		{offsetFetch(), "consume list", coordinator, false},
		{&kmsg.ListGroupsRequest{}, "", nil, false},
		{&kmsg.DescribeGroupsRequest{Groups: []string{"billing"}}, "consume", coordinator, false},
		{m.leave(), "consume", coordinator, false},
		{offsetDelete(), "consume read", coordinator, true},
		{deleteGroup("billing"), "consume", coordinator, true},
		{deleteRecords(1), "trim", partition, true},
		{deleteTopic(), "delete", controller, true},
	}
}

// tour calls do with each step, which returns its successful response.
func tour(do func(step) kmsg.Response) {
	var m member
	for i := range steps(m) {
		if p := do(steps(m)[i]); p.Key() == kmsg.JoinGroup.Int16() {
			m = joined(p)
		}
	}
}

// allBut returns a token with all permissions on topics and groups except one.
func allBut(right string) string {
	all := strings.Fields("may list read append create trim delete consume")
	return strings.Join(slices.DeleteFunc(all, func(r string) bool { return r == right }), " ")
}
