// Package kafka_test tests aof serve with real Kafka clients. The binary is $AOF, or else it is built from the main
// module. With AOF_TESTS=whole, the tests run at their full size.
package kafka_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// patience limits every wait for something that must happen. Only a failing test waits this long.
const patience = time.Minute

// aofBinary is the path of the aof command.
var aofBinary = os.Getenv("AOF")

func TestMain(m *testing.M) {
	if aofBinary == "" {
		dir, err := os.MkdirTemp("", "aof-kafka-")
		if err != nil {
			panic(err)
		}
		defer os.RemoveAll(dir)
		aofBinary = filepath.Join(dir, "aof")
		build := exec.CommandContext(context.Background(), "go", "build", "-o", aofBinary, "./cmd/aof")
		build.Dir = "../.."
		if out, err := build.CombinedOutput(); err != nil {
			panic(fmt.Sprintf("building aof: %v\n%s", err, out))
		}
	}
	m.Run()
}

// whole reports whether the tests run at their full size.
func whole() bool { return os.Getenv("AOF_TESTS") == "whole" }

// server is a process of aof serve. It keeps its directory and ports when it is started again.
type server struct {
	dir   string   // the store; without --guests, first.token in it has all permissions
	kafka string   // host:port for Kafka clients
	url   string   // of the HTTP API
	pid   int      // of the latest process
	args  []string // further arguments of aof serve; a flag given here overrides the harness's
	env   []string // further environment variables, as NAME=VALUE

	listen  string
	stderr  output
	process *exec.Cmd
	ended   chan struct{} // closed when the latest process has exited
}

// serve starts a server on free ports, and ends it with the test.
func serve(t testing.TB, args ...string) *server {
	t.Helper()
	s := newServer(t, args...)
	s.start(t)
	return s
}

// newServer only chooses the directory and ports, so that a test can use them in args, or set env, before start.
func newServer(t testing.TB, args ...string) *server {
	t.Helper()
	parent, err := os.MkdirTemp("", "aof-") // the path of t.TempDir can be too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	s := &server{dir: filepath.Join(parent, "store"), kafka: freeAddress(t), listen: freeAddress(t), args: args}
	s.url = "http://" + s.listen
	if slices.Contains(args, "--tls-cert") {
		s.url = "https://" + s.listen
	}
	t.Cleanup(func() {
		s.kill(t)
		if log := s.log(); t.Failed() {
			t.Logf("the log of %s ends with:\n%s", s.kafka, log[max(0, len(log)-6000):])
		}
		if err := os.RemoveAll(parent); err != nil {
			t.Error(err)
		}
	})
	return s
}

// start starts the process and waits until it is ready.
func (s *server) start(t testing.TB) {
	t.Helper()
	args := []string{"serve", "--json", "--listen", s.listen, "--kafka-listen", s.kafka}
	process, ended := s.command(context.Background(), append(args, s.args...)...), make(chan struct{})
	var stdout output
	process.Stdout, process.Stderr = &stdout, &s.stderr
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	s.process, s.pid, s.ended = process, process.Process.Pid, ended
	go func() {
		_ = process.Wait() // stop checks the exit code
		close(ended)
	}()
	waitUntil(t, "the server is ready", func() bool {
		if !s.running() {
			t.Fatalf("the server did not start: %v", process.ProcessState)
		}
		return strings.HasSuffix(stdout.String(), "}\n")
	})
}

func (s *server) running() bool {
	select {
	case <-s.ended:
		return false
	default:
		return s.ended != nil
	}
}

func (s *server) signal(t testing.TB, signal os.Signal) {
	t.Helper()
	if err := s.process.Process.Signal(signal); err != nil {
		t.Fatalf("sending %v to the server: %v", signal, err)
	}
}

// kill ends the process as kill -9 does, if it is running.
func (s *server) kill(t testing.TB) {
	t.Helper()
	if s.running() {
		s.signal(t, syscall.SIGKILL)
		<-s.ended
	}
}

// stop ends the process gracefully, and requires the exit code 0.
func (s *server) stop(t testing.TB) {
	t.Helper()
	s.signal(t, syscall.SIGTERM)
	waitUntil(t, "the server has stopped", func() bool { return !s.running() })
	if !s.process.ProcessState.Success() {
		t.Fatalf("the server stopped with %v", s.process.ProcessState)
	}
}

// log returns what all the server's processes have written to stderr.
func (s *server) log() string { return s.stderr.String() }

// command prepares an aof command for the server's store.
func (s *server) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, aofBinary, append([]string{"--dir", s.dir}, args...)...)
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "AOF_") })
	c.Env = append(append(c.Env, "AWS_EC2_METADATA_DISABLED=true"), s.env...)
	return c
}

// aof runs a command that must succeed on the server's store, and returns its standard output.
func (s *server) aof(t testing.TB, args ...string) string {
	t.Helper()
	return s.aofWithInput(t, "", args...)
}

func (s *server) aofWithInput(t testing.TB, input string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var stderr bytes.Buffer
	c := s.command(ctx, args...)
	c.Stdin, c.Stderr = strings.NewReader(input), &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("aof %s: %v\n%s", strings.Join(args, " "), err, cmp.Or(stderr.String(), string(out)))
	}
	return string(out)
}

// output collects what a process writes, and can be read meanwhile.
type output struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

var (
	firstPort = rand.IntN(20000)
	portsUsed atomic.Int32
)

// freeAddress returns a loopback address that nothing listens on. Its port is below those that the system assigns, so
// that no outgoing connection takes it while a server is down.
func freeAddress(t testing.TB) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10000+(firstPort+int(portsUsed.Add(1)))%20000)
		if l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address); err == nil && l.Close() == nil {
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}

// waitUntil polls a condition that another process brings about.
func waitUntil(t testing.TB, what string, done func() bool) {
	t.Helper()
	deadline, tick := time.Now().Add(patience), time.NewTicker(10*time.Millisecond)
	defer tick.Stop()
	for !done() {
		if now := <-tick.C; now.After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// get returns the status and body of a request on the owner's socket. The status is 0 if there is no response.
func (s *server) get(t testing.TB, path string) (status int, body string) {
	t.Helper()
	client := http.Client{Timeout: patience, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(s.dir, "aof.sock"))
		},
	}}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost"+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, string(text)
}

// metric returns the value of a series, given with its labels. It is 0 if the series does not exist.
func (s *server) metric(t testing.TB, series string) (value float64) {
	t.Helper()
	status, body := s.get(t, "/metrics")
	if status != http.StatusOK {
		t.Fatalf("GET /metrics returned %d and %s", status, body)
	}
	if _, rest, found := strings.Cut(body, "\n"+series+" "); found {
		if _, err := fmt.Sscan(rest, &value); err != nil {
			t.Fatal(err)
		}
	}
	return value
}

// eagerClient returns a franz-go client of the server that retries without long pauses.
func eagerClient(t testing.TB, s *server, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	const pause = 100 * time.Millisecond
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.kafka), kgo.MetadataMinAge(pause), kgo.RetryBackoffFn(func(int) time.Duration { return pause }),
	}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// pollExactly returns the next n records of a consumer.
func pollExactly(t testing.TB, client *kgo.Client, n int) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for len(records) < n {
		fetches := client.PollRecords(ctx, n-len(records))
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", len(records), n, err)
		}
		records = append(records, fetches.Records()...)
	}
	return records
}

// rawConn is a connection without a client library, which would retry errors and refuse to send bad input.
type rawConn struct{ net.Conn }

func dialRaw(t testing.TB, address string) rawConn {
	t.Helper()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // it may be closed already
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	return rawConn{c}
}

func (c rawConn) send(t testing.TB, requests ...kmsg.Request) {
	t.Helper()
	var frames []byte
	for _, q := range requests {
		frames = append(frames, encodeRequest(q)...)
	}
	if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write(frames); err != nil {
		t.Fatal(err)
	}
}

// receive reads the response to a request like q.
func (c rawConn) receive(t testing.TB, q kmsg.Request) kmsg.Response {
	t.Helper()
	response := q.ResponseKind()
	frame, err := readFrame(c)
	if err == nil {
		err = readAfterHeader(response, &kbin.Reader{Src: frame[8:]})
	}
	if err != nil {
		t.Fatalf("reading the response to %s: %v", kmsg.NameForKey(q.Key()), err)
	}
	return response
}

func (c rawConn) ask(t testing.TB, q kmsg.Request) kmsg.Response {
	t.Helper()
	c.send(t, q)
	return c.receive(t, q)
}

func (c rawConn) createTopic(t testing.TB, name string, partitions int32, set ...kmsg.CreateTopicsRequestTopicConfig) {
	t.Helper()
	p := c.ask(t, &kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: partitions, ReplicationFactor: 1, Configs: set},
	}}).(*kmsg.CreateTopicsResponse)
	if err := kerr.ErrorForCode(p.Topics[0].ErrorCode); err != nil {
		t.Fatalf("creating %s: %v", name, err)
	}
}

// produce sends a batch to partition 0, and returns the error in the response.
func (c rawConn) produce(t testing.TB, topic string, batch []byte) error {
	t.Helper()
	return kerr.ErrorForCode(c.ask(t, rawProduce(topic, batch)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func rawProduce(topic string, batch []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}}
}

func rawFetch(topic string, offset int64, wait time.Duration) *kmsg.FetchRequest {
	return &kmsg.FetchRequest{
		Version: 6, ReplicaID: -1, MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: 50 << 20,
		Topics: []kmsg.FetchRequestTopic{
			{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: offset, PartitionMaxBytes: 50 << 20}}},
		},
	}
}

// rawRecord encodes a record that has only a value.
func rawRecord(value string) []byte {
	body := (&kmsg.Record{Value: []byte(value)}).AppendTo(nil)[1:] // without the length of 0
	return kbin.AppendVarintBytes(nil, body)
}

func rawBatchOf(value string) []byte { return rawBatch(kgo.CodecNone, 1, rawRecord(value)) }

// rawBatch puts a header with a correct length and checksum before the encoded records.
func rawBatch(codec kgo.CompressionCodecType, count int32, records []byte) []byte {
	const lengthAt, crcAt = 8, 17
	b := (&kmsg.RecordBatch{
		Magic: 2, Attributes: int16(codec), LastOffsetDelta: count - 1, ProducerID: -1, NumRecords: count, Records: records,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// rawFrame encodes a request of a version without tagged fields.
func rawFrame(key kmsg.Key, version int16, body ...[]byte) []byte {
	header := kbin.AppendString(kbin.AppendInt32(kbin.AppendInt16(kbin.AppendInt16(nil, key.Int16()), version), 1), "raw")
	return kbin.AppendBytes(nil, append(header, slices.Concat(body...)...))
}

func encodeRequest(q kmsg.Request) []byte {
	return rawFrame(kmsg.Key(q.Key()), q.GetVersion(), q.AppendTo(nil))
}

// readFrame reads a request or a response, including its length.
func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	_, err := io.ReadFull(r, frame[4:])
	return frame, err
}

// kafkaMessage is a request or a response.
type kafkaMessage interface {
	IsFlexible() bool
	ReadFrom(body []byte) error
}

// readAfterHeader skips the tagged fields of a header, and decodes the body.
func readAfterHeader(m kafkaMessage, rest *kbin.Reader) error {
	if m.IsFlexible() {
		kmsg.SkipTags(rest)
	}
	return m.ReadFrom(rest.Src)
}
