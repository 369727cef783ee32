//go:build unix

package kafka_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFaultFullStoreDelaysAProducer(t *testing.T) {
	t.Parallel()
	s := serve(t, "--guests", "--hot-budget", "8MiB", "--hot-only")
	c := dialRaw(t, s.kafka)
	c.createTopic(t, "filler", 1)
	c.createTopic(t, "orders", 1)
	padding, filled := strings.Repeat("x", 100_000), 0
	for ; ; filled++ {
		if err := c.produce(t, "filler", rawBatchOf(padding)); errors.Is(err, kerr.KafkaStorageError) {
			break
		} else if err != nil || filled > 100 {
			t.Fatalf("after %d records, a store of 8 MiB answered %v", filled, err)
		}
	}
	client := eagerClient(t, s, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(128<<10))
	var want strings.Builder
	results := make(chan error, 10)
	for i := range cap(results) {
		r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i, padding)}
		fmt.Fprintf(&want, "%s\n", r.Value)
		client.Produce(t.Context(), r, func(_ *kgo.Record, err error) { results <- err })
	}
	awaitStorageErrors(t, s, "Produce")
	s.aof(t, "trim", "filler", "--before", strconv.Itoa(filled+1))
	waitUntil(t, "the producer has continued", func() bool { return len(results) == cap(results) })
	for range cap(results) {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
	if got := s.aof(t, "cat", "orders"); got != want.String() {
		t.Errorf("the stream has %q", strings.ReplaceAll(got, padding, ""))
	}
}

func TestFaultUnreachableBucketDelaysAConsumer(t *testing.T) {
	t.Parallel()
	bucket := filepath.Join(t.TempDir(), "bucket")
	first, s := newServer(t), newServer(t, "--guests")
	values := appendNumbered(t, first)
	first.aof(t, "upload", "--cold", "file://"+bucket)
	s.aof(t, "restore", "--from", "file://"+bucket) // unlike aof evict, this leaves no journal file with the records
	s.start(t)
	if err := os.Rename(bucket, bucket+".away"); err != nil {
		t.Fatal(err)
	}
	consumeThroughFault(t, s, values, 0, func() {
		if err := os.Rename(bucket+".away", bucket); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFaultDamagedRecordDelaysAConsumer(t *testing.T) {
	t.Parallel()
	const damaged = 50
	s, backup := serve(t, "--guests", "--hot-only"), filepath.Join(t.TempDir(), "backup")
	values := appendNumbered(t, s)
	s.aof(t, "seal")
	s.stop(t)
	s.aof(t, "backup", backup)
	file := journalFileWith(t, s, values[damaged])
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	content[bytes.Index(content, []byte(values[damaged]))] ^= 1
	if err := errors.Join(os.Chmod(file, 0o600), os.WriteFile(file, content, 0o600)); err != nil {
		t.Fatal(err)
	}
	s.start(t)
	consumeThroughFault(t, s, values, damaged, func() { s.aof(t, "repair", backup) })
}

// appendNumbered appends distinct records to the stream "orders", and returns them.
func appendNumbered(t *testing.T, s *server) (values []string) {
	t.Helper()
	for i := range 100 {
		values = append(values, fmt.Sprintf("order number %03d", i))
	}
	s.aofWithInput(t, strings.Join(values, "\n"), "append", "orders")
	return values
}

// journalFileWith returns the path of a journal file that contains a value.
func journalFileWith(t *testing.T, s *server, value string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(s.dir, "journal", "*.aof"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if content, err := os.ReadFile(file); err != nil {
			t.Fatal(err)
		} else if bytes.Contains(content, []byte(value)) {
			return file
		}
	}
	t.Fatalf("no journal file has %q", value)
	return ""
}

// consumeThroughFault requires that the record at an offset of "orders" cannot be fetched until mend is called, and
// that a consumer nevertheless gets all values once and in order.
func consumeThroughFault(t *testing.T, s *server, values []string, unreadable int64, mend func()) {
	t.Helper()
	c := dialRaw(t, s.kafka)
	waitUntil(t, "a fetch fails", func() bool {
		response := c.ask(t, rawFetch("orders", unreadable, 50*time.Millisecond)).(*kmsg.FetchResponse)
		part := response.Topics[0].Partitions[0]
		err := kerr.ErrorForCode(part.ErrorCode)
		if len(part.RecordBatches) > 0 || err != nil && !errors.Is(err, kerr.KafkaStorageError) {
			t.Fatalf("the fetch has returned %d bytes and the error %v", len(part.RecordBatches), err)
		}
		return err != nil
	})
	client := eagerClient(t, s, kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(50*time.Millisecond),
		kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()))
	got := pollExactly(t, client, int(unreadable))
	awaitStorageErrors(t, s, "Fetch")
	mend()
	for i, r := range append(got, pollExactly(t, client, len(values)-len(got))...) {
		if r.Offset != int64(i) || string(r.Value) != values[i] {
			t.Fatalf("record %d is %q with offset %d", i, r.Value, r.Offset)
		}
	}
}

// awaitStorageErrors waits until a client has retried a request that fails, and requires the health check.
func awaitStorageErrors(t *testing.T, s *server, request string) {
	t.Helper()
	name := fmt.Sprintf(`aof_kafka_requests_total{error="KAFKA_STORAGE_ERROR",request=%q}`, request)
	before := s.metric(t, name)
	waitUntil(t, "the client has retried", func() bool { return s.metric(t, name) >= before+2 })
	waitUntil(t, "the health check kafka fails", func() bool {
		_, store := s.get(t, "/v1/store")
		return slices.Contains(decodeStatus(store).Findings, statusFinding{"kafka"})
	})
}

type statusFinding struct{ Kind string }

type storeStatus struct {
	Pair     struct{ Role string }
	Findings []statusFinding
}

// decodeStatus decodes the response of GET /v1/store. The result is empty while a server has no store open.
func decodeStatus(body string) (status storeStatus) {
	_ = json.Unmarshal([]byte(body), &status)
	return status
}
