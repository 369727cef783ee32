package kafka_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestServeRefusesWrongSettings(t *testing.T) {
	t.Parallel()
	taken, err := new(net.ListenConfig).Listen(t.Context(), "tcp", freeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = taken.Close() })
	for _, c := range []struct {
		name, args string
		code       int
		says       string
	}{
		{"public without TLS", "--kafka-listen 0.0.0.0:PORT", 2, "--tls-cert"},
		{"public with guests", "--kafka-listen 0.0.0.0:PORT --plain-http --guests", 2, "guests"},
		{"no port", "--kafka-listen 127.0.0.1", 2, "kafka"},
		{"pair without peer", "--kafka-listen ADDRESS PAIR", 2, "set --kafka-peer"},
		{"its own peer", "--kafka-listen ADDRESS PAIR --kafka-peer ADDRESS", 2, "set --kafka-peer"},
		{"peer without lease", "--kafka-listen ADDRESS --kafka-peer TAKEN", 2, "a store with a lease"},
		{"wildcard advertised", "--kafka-listen ADDRESS --kafka-advertise 0.0.0.0:PORT", 2, "clients cannot connect to"},
		{"advertise without listen", "--kafka-advertise ADDRESS", 2, "add --kafka-listen"},
		{"not a boolean", "--kafka-acks1-disk=maybe", 2, "kafka-acks1-disk"},
		{"port in use", "--kafka-listen TAKEN --lock-wait 1ms", 4, "another address with --kafka-listen"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newServer(t)
			_, port, _ := strings.Cut(s.kafka, ":")
			args := strings.NewReplacer("PORT", port, "ADDRESS", s.kafka, "TAKEN", taken.Addr().String(),
				"PAIR", "--lease 2s --cold file://"+s.dir+"-bucket").Replace(c.args)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			command := s.command(ctx, strings.Fields("serve --listen none "+args)...)
			out, err := command.CombinedOutput()
			if command.ProcessState.ExitCode() != c.code || !bytes.Contains(out, []byte(c.says)) {
				t.Errorf("the result is %v, want the exit code %d and %q in:\n%s", err, c.code, c.says, out)
			}
		})
	}
}

// loginRaw returns a connection that has authenticated with a new token.
func loginRaw(t *testing.T, s *server, name, allow string) rawConn {
	t.Helper()
	var token struct{ Secret string }
	if err := json.Unmarshal([]byte(s.aof(t, "token", "create", name, "--allow", allow, "--json")), &token); err != nil {
		t.Fatal(err)
	}
	c := dialRaw(t, s.kafka)
	c.ask(t, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	login := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00any\x00" + token.Secret)}
	if err := kerr.ErrorForCode(c.ask(t, login).(*kmsg.SASLAuthenticateResponse).ErrorCode); err != nil {
		t.Fatal(err)
	}
	return c
}

func TestServeEndsTheConnectionOfARevokedToken(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := loginRaw(t, s, "shop", "all")
	c.createTopic(t, "orders", 1)
	s.aof(t, "token", "revoke", "shop")
	s.signal(t, syscall.SIGHUP)
	waitUntil(t, "the connection ends", func() bool {
		c.send(t, &kmsg.MetadataRequest{})
		_, err := readFrame(c)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		return err != nil
	})
}

func TestServeAuditsChanges(t *testing.T) {
	t.Parallel()
	s := serve(t, "--remote-admin")
	c := loginRaw(t, s, "operator", "all")
	c.createTopic(t, "orders", 3)
	c.ask(t, &kmsg.DeleteTopicsRequest{TopicNames: []string{"orders"}, TimeoutMillis: 30_000})
	s.stop(t)
	var got []string
	for line := range strings.Lines(s.log()) {
		var e struct{ Msg, Kafka, Caller, From, Stream, Result string }
		if json.Unmarshal([]byte(line), &e) == nil && e.Kafka != "" && e.From == c.LocalAddr().String() {
			got = append(got, strings.Join([]string{e.Msg, e.Kafka, e.Caller, e.Stream, e.Result}, "|"))
		}
	}
	want := []string{
		"audit: ended|CreateTopics|operator|orders|done",
		"audit: asked for|DeleteTopics|operator|orders|",
		"audit: ended|DeleteTopics|operator|orders|done",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the audit lines are %q, want %q", got, want)
	}
}

func TestServeHasKafkaMetrics(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests")
	c := dialRaw(t, s.kafka)
	c.createTopic(t, "orders", 1)
	for _, topic := range []string{"orders", "orders", "missing"} {
		if err := c.produce(t, topic, rawBatchOf("value")); (err == nil) != (topic == "orders") {
			t.Fatalf("producing to %s: %v", topic, err)
		}
	}
	for name, want := range map[string]float64{
		`aof_kafka_requests_total{error="NONE",request="Produce"}`:                       2,
		`aof_kafka_requests_total{error="UNKNOWN_TOPIC_OR_PARTITION",request="Produce"}`: 1,
		`aof_kafka_request_seconds_count{request="Produce"}`:                             3,
		`aof_kafka_connections`: 1,
	} {
		waitUntil(t, fmt.Sprint(name, " is ", want), func() bool { return s.metric(t, name) == want })
	}
}

// billingCommit commits an offset in "orders" for the group "billing", which has no members.
func billingCommit(offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 5, Group: "billing", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}}
}

func awaitCommit(t *testing.T, c rawConn) {
	t.Helper()
	p := c.receive(t, billingCommit(0)).(*kmsg.OffsetCommitResponse)
	if err := kerr.ErrorForCode(p.Topics[0].Partitions[0].ErrorCode); err != nil {
		t.Fatal(err)
	}
}

func checkBillingOffset(t *testing.T, s *server, want int64) {
	t.Helper()
	p := dialRaw(t, s.kafka).ask(t, &kmsg.OffsetFetchRequest{
		Version: 1, Group: "billing", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}},
	}).(*kmsg.OffsetFetchResponse)
	if got := p.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != want {
		t.Errorf("the offset is %d with the error %v, want %d", got.Offset, kerr.ErrorForCode(got.ErrorCode), want)
	}
}

// serveBilling starts a server on which the group "billing" has committed the first of three records.
func serveBilling(t *testing.T) *server {
	t.Helper()
	s := serve(t, "--guests")
	s.aofWithInput(t, "one\ntwo\nthree\n", "append", "orders")
	c := dialRaw(t, s.kafka)
	c.send(t, billingCommit(1))
	awaitCommit(t, c)
	return s
}

func TestServeShowsGroupsAmongTheConsumers(t *testing.T) {
	t.Parallel()
	s := serveBilling(t)
	listed := s.aof(t, "consumer", "ls", "--json")
	var group struct {
		Name  string
		Names []string
		Lag   float64 `json:"lag_seconds"`
	}
	if err := json.Unmarshal([]byte(listed), &group); err != nil {
		t.Fatal(err)
	}
	if group.Name != "kafka:billing" || !reflect.DeepEqual(group.Names, []string{"orders"}) || group.Lag <= 0 {
		t.Errorf("aof consumer ls printed %s", listed)
	}
	if status, body := s.get(t, "/v1/consumers"); !strings.Contains(body, `"name":"kafka:billing"`) {
		t.Errorf("GET /v1/consumers returned %d and %s", status, body)
	}
	waitUntil(t, "the metrics have the lag", func() bool {
		return s.metric(t, `aof_consumer_lag_seconds{consumer="kafka:billing"}`) > 0
	})
}

func TestServeResetsAndRemovesGroups(t *testing.T) {
	t.Parallel()
	for _, stopped := range []bool{false, true} {
		t.Run(fmt.Sprint("stopped=", stopped), func(t *testing.T) {
			t.Parallel()
			s := serveBilling(t)
			for _, step := range []struct {
				args string
				want int64
			}{{"reset kafka:billing --end", 3}, {"reset kafka:billing --beginning", 0}, {"rm kafka:billing", -1}} {
				if stopped {
					s.stop(t)
				}
				if s.aof(t, strings.Fields("consumer "+step.args)...); stopped {
					s.start(t)
				}
				checkBillingOffset(t, s, step.want)
			}
		})
	}
}

func TestServeKeepsKeysAndHeadersInCopies(t *testing.T) {
	t.Parallel()
	type header = kgo.RecordHeader
	odd := []byte{0, 0xff, '\n', 0x80}
	records := []*kgo.Record{
		{Key: nil, Value: nil},
		{Key: []byte{}, Value: []byte{}},
		{Key: odd, Value: odd, Headers: []header{{Key: "binary", Value: odd}}},
		{Key: []byte("gone"), Headers: []header{{Key: "null"}, {Key: "empty", Value: []byte{}}}},
		{Value: []byte("v"), Headers: []header{{Key: "twice", Value: []byte("1")}, {Key: "twice", Value: []byte("2")}}},
		{Value: []byte("v"), Headers: []header{{Key: "aof-type", Value: []byte("paid")}, {Key: "by", Value: []byte("Ada")}}},
		{Value: []byte("v"), Headers: []header{{Key: "z", Value: []byte("1")}, {Key: "a", Value: []byte("2")}}},
	}
	for i, r := range records {
		r.Topic, r.Timestamp = "orders", time.UnixMilli(1_700_000_000_000+int64(i))
	}
	from, to := serve(t, "--guests"), serve(t)
	producer := eagerClient(t, from, kgo.AllowAutoTopicCreation())
	if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	to.aofWithInput(t, from.aof(t, "cat", "orders", "--format", "json"), "append", "imported", "--format", "json")
	tokenFile := filepath.Join(to.dir, "first.token")
	from.aof(t, "send", to.url, "orders", "--once", "--prefix", "sent.", "--token-file", tokenFile)
	token, err := os.ReadFile(tokenFile)
	if err != nil {
		t.Fatal(err)
	}
	login := kgo.SASL(plain.Auth{User: "any", Pass: strings.TrimSpace(string(token))}.AsMechanism())
	contents := func(r *kgo.Record) string {
		return fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, append([]header{}, r.Headers...), r.Timestamp.UnixMilli())
	}
	for _, topic := range []string{"imported", "sent.orders"} {
		for i, r := range pollExactly(t, eagerClient(t, to, login, kgo.ConsumeTopics(topic)), len(records)) {
			if got, want := contents(r), contents(records[i]); got != want {
				t.Errorf("record %d of %s is\n%s, want\n%s", i, topic, got, want)
			}
		}
	}
}

func TestServeAnswersPendingRequestsWhenItStops(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests")
	c := dialRaw(t, s.kafka)
	c.createTopic(t, "empty", 1)
	c.createTopic(t, "orders", 1)
	// Responses keep their order, so those of the Produce requests wait behind the long poll.
	poll, produce := rawFetch("empty", 0, patience), rawProduce("orders", rawBatchOf("value"))
	c.send(t, poll, produce, produce, produce)
	waitUntil(t, "the records are stored", func() bool { return s.aof(t, "cat", "orders") == "value\nvalue\nvalue\n" })
	s.stop(t)
	c.receive(t, poll)
	for want := range int64(3) {
		got := c.receive(t, produce).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if got.ErrorCode != 0 || got.BaseOffset != want {
			t.Errorf("the offset is %d with the error %v, want %d", got.BaseOffset, kerr.ErrorForCode(got.ErrorCode), want)
		}
	}
}

func TestServeStartsAfterManyOffsetCommits(t *testing.T) {
	t.Parallel()
	commits := int64(500)
	if whole() {
		commits = 1_000_000
	}
	s := serveBilling(t)
	restart := func(offset int64) time.Duration {
		s.kill(t)
		began := time.Now()
		s.start(t)
		checkBillingOffset(t, s, offset)
		return time.Since(began).Round(time.Millisecond)
	}
	before, c, began := restart(1), dialRaw(t, s.kafka), time.Now()
	const window = 250
	for first := int64(1); first <= commits; first += window {
		var requests []kmsg.Request
		for i := range int64(window) {
			requests = append(requests, billingCommit(first+i))
		}
		c.send(t, requests...)
		for range requests {
			awaitCommit(t, c)
		}
	}
	t.Logf("%d commits took %v", commits, time.Since(began).Round(time.Millisecond))
	t.Logf("a restart and the first OffsetFetch took %v with them, and %v without", restart(commits), before)
}
