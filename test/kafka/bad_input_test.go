package kafka_test

import (
	"bytes"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A badInput sends something to the server, and checks the reaction. Its connections stay open until its test ends.
type badInput struct {
	name    string
	send    func(t *testing.T, s *server)
	timeout bool // the server closes the connections only after a time, for which the whole size waits
}

func badInputs() []badInput {
	hugeCount := kbin.AppendInt32(nil, 1<<31-1)
	acksAndTimeout := []byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0x27, 0x10} // after a null transactional id
	joinHead := []byte("\x00\x01g\x00\x00\x27\x10\x00\x00\x00\x08consumer")
	damaged := rawBatchOf("value")
	damaged[len(damaged)-2] ^= 1
	return []badInput{
		{name: "negative length", send: hangsUp(announce(-1, 0))},
		{name: "huge length", send: hangsUp(announce(1<<31-1, 0))},
		{name: "short length", send: hangsUp(announce(3, 0))},
		{name: "huge count in Produce", send: hangsUp(rawFrame(kmsg.Produce, 3, acksAndTimeout, hugeCount))},
		{name: "huge count in Metadata", send: hangsUp(rawFrame(kmsg.Metadata, 1, hugeCount))},
		{name: "huge count in JoinGroup", send: hangsUp(rawFrame(kmsg.JoinGroup, 0, joinHead, hugeCount))},
		{name: "millions of topics in Produce", send: hangsUp(rawFrame(kmsg.Produce, 3, acksAndTimeout,
			kbin.AppendInt32(nil, 2_000_000), make([]byte, 6*2_000_000)))},
		{name: "a million protocols announced in JoinGroup", send: hangsUp(rawFrame(kmsg.JoinGroup, 0, joinHead,
			kbin.AppendInt32(nil, 1_000_000), make([]byte, 1_000_000)))},
		{name: "HTTP request", send: hangsUp([]byte("GET /v1/streams HTTP/1.1\r\nHost: localhost\r\n\r\n"))},
		{name: "TLS hello", send: sendTLSHello},
		{name: "bad checksum", send: refusesBatch(damaged, kerr.CorruptMessage)},
		{name: "gzip bomb", send: sendBomb(kgo.GzipCompression())},
		{name: "snappy bomb", send: sendBomb(kgo.SnappyCompression())},
		{name: "lz4 bomb", send: sendBomb(kgo.Lz4Compression())},
		{name: "zstd bomb", send: sendBomb(kgo.ZstdCompression())},
		{name: "a million tiny records", send: refusesBatch(
			rawBatch(0, 1_000_000, bytes.Repeat(rawRecord(""), 1_000_000)), kerr.MessageTooLarge)},
		{name: "idle connections", send: openIdle},
		{name: "silence after a length", send: stalls(200, announce(60<<20, 0)), timeout: true},
		{name: "silence after 8 KiB", send: stalls(200, announce(60<<20, 8<<10)), timeout: true},
		{name: "silence after 3 MiB", send: stalls(8, announce(60<<20, 3<<20)), timeout: true},
		{name: "responses that are never read", send: fetchWithoutReading},
	}
}

func TestBadInputDoesNotStopOtherClients(t *testing.T) {
	t.Parallel()
	s := newServer(t, "--guests")
	s.env = []string{"GOMEMLIMIT=256MiB"}
	s.start(t)
	c := dialRaw(t, s.kafka)
	c.createTopic(t, "good", 1)
	c.createTopic(t, "bad", 1, kmsg.CreateTopicsRequestTopicConfig{Name: "max.message.bytes", Value: new("100000000")})
	good := startGoodClient(t, s)
	for _, input := range badInputs() {
		t.Run(input.name, func(t *testing.T) {
			good.longest.Store(0)
			input.send(t, s)
			good.awaitProgress(t)
			if input.timeout && whole() {
				awaitHangUps(t, s)
				good.awaitProgress(t)
			}
			longest := time.Duration(good.longest.Load()).Round(time.Millisecond)
			t.Logf("the good client's longest round trip took %v; the peak RSS is %d MiB", longest, peakMiB(t, s))
		})
	}
	if stored := s.aof(t, "cat", "bad"); stored != "" {
		t.Errorf("%d bytes of refused batches were stored", len(stored))
	}
	if peak := peakMiB(t, s); peak > 400 {
		t.Errorf("the peak RSS is %d MiB with a limit of 256 MiB", peak)
	}
}

// awaitHangUps waits until only the good client's connections, and one more, are open. The server closes the others
// in waves, because a request's time begins when it gets memory.
func awaitHangUps(t *testing.T, s *server) {
	t.Helper()
	const series = "aof_kafka_connections"
	for open := s.metric(t, series); open > 4; open = s.metric(t, series) {
		waitUntil(t, "the server closes a connection", func() bool { return s.metric(t, series) < open })
	}
}

// goodClient produces a record and consumes it, again and again.
type goodClient struct{ rounds, longest atomic.Int64 }

func startGoodClient(t *testing.T, s *server) *goodClient {
	t.Helper()
	g := new(goodClient)
	client := eagerClient(t, s, kgo.ConsumeTopics("good"), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	var running sync.WaitGroup
	running.Go(func() {
		for ctx := t.Context(); ctx.Err() == nil; g.rounds.Add(1) {
			began, value := time.Now(), fmt.Appendf(nil, "%1000d", g.rounds.Load())
			err := client.ProduceSync(ctx, &kgo.Record{Topic: "good", Value: value}).FirstErr()
			var got []*kgo.Record
			for err == nil && len(got) == 0 {
				fetches := client.PollFetches(ctx)
				got, err = fetches.Records(), fetches.Err()
			}
			if ctx.Err() == nil && (err != nil || len(got) != 1 || !bytes.Equal(got[0].Value, value)) {
				t.Errorf("in round %d, the good client got %d records and the error %v", g.rounds.Load(), len(got), err)
				return
			}
			g.longest.Store(max(g.longest.Load(), int64(time.Since(began))))
		}
	})
	t.Cleanup(func() { client.Close(); running.Wait() })
	g.awaitProgress(t)
	return g
}

func (g *goodClient) awaitProgress(t *testing.T) {
	t.Helper()
	goal := g.rounds.Load() + 5
	waitUntil(t, "the good client makes progress", func() bool { return g.rounds.Load() >= goal })
}

// peakMiB returns the largest resident size that the server has had, or 0 on a system without /proc.
func peakMiB(t *testing.T, s *server) int {
	t.Helper()
	if runtime.GOOS != "linux" {
		return 0
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.pid))
	if err != nil {
		t.Fatal(err)
	}
	var kiB int
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	if _, err := fmt.Sscan(rest, &kiB); err != nil {
		t.Fatal(err)
	}
	return kiB >> 10
}

// announce returns the beginning of a Produce request that claims to have a length.
func announce(length int32, bodyBytes int) []byte {
	frame := rawFrame(kmsg.Produce, 3, make([]byte, bodyBytes))
	binary.BigEndian.PutUint32(frame, uint32(length))
	return frame
}

func hangsUp(input []byte) func(*testing.T, *server) {
	return func(t *testing.T, s *server) {
		c := dialRaw(t, s.kafka)
		_, _ = c.Write(input) // the server may hang up before the end
		if n, err := io.Copy(io.Discard, c); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("the server has sent %d bytes, and the connection ended with %v", n, err)
		}
	}
}

func sendTLSHello(t *testing.T, s *server) {
	err := tls.Client(dialRaw(t, s.kafka), &tls.Config{ServerName: "localhost"}).HandshakeContext(t.Context())
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the handshake ended with %v", err)
	}
}

func refusesBatch(batch []byte, want error) func(*testing.T, *server) {
	return func(t *testing.T, s *server) {
		if err := dialRaw(t, s.kafka).produce(t, "bad", batch); !errors.Is(err, want) {
			t.Errorf("the result is %v, want %v", err, want)
		}
	}
}

// sendBomb sends 320 MiB of zeros as a series of compressed frames.
func sendBomb(codec kgo.CompressionCodec) func(*testing.T, *server) {
	return func(t *testing.T, s *server) {
		compressor, err := kgo.DefaultCompressor(codec)
		if err != nil {
			t.Fatal(err)
		}
		var head []byte
		frame, kind := compressor.Compress(new(bytes.Buffer), make([]byte, 4<<20))
		if kind == kgo.CodecSnappy { // only Java's framing has several blocks
			head, frame = []byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"), kbin.AppendBytes(nil, frame)
		}
		refusesBatch(rawBatch(kind, 1, append(head, bytes.Repeat(frame, 80)...)), kerr.MessageTooLarge)(t, s)
	}
}

func openIdle(t *testing.T, s *server) {
	for range 1000 {
		dialRaw(t, s.kafka)
	}
	waitUntil(t, "the connections are accepted", func() bool { return s.metric(t, "aof_kafka_connections") > 1000 })
}

// stalls sends the same input on many connections, and then neither writes nor reads.
func stalls(connections int, input []byte) func(*testing.T, *server) {
	return func(t *testing.T, s *server) {
		var writing sync.WaitGroup
		t.Cleanup(writing.Wait)
		for range connections {
			c := dialRaw(t, s.kafka)
			writing.Go(func() { _, _ = c.Write(input) }) // the server may hang up, or stop reading
		}
	}
}

func fetchWithoutReading(t *testing.T, s *server) {
	c, batch := dialRaw(t, s.kafka), rawBatchOf(strings.Repeat("x", 1_000_000))
	c.createTopic(t, "large", 1)
	for range 8 {
		if err := c.produce(t, "large", batch); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	stalls(16, bytes.Repeat(encodeRequest(rawFetch("large", 0, time.Second)), 10))(t, s)
	if whole() { // not all are closed, because short responses fit into the system's buffers
		waitUntil(t, "the server gives up writing", func() bool { return strings.Contains(s.log(), `"error":"write tcp`) })
	}
}
