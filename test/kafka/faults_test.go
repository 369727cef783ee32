//go:build unix

package kafka_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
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

const (
	faultTopic      = "faults"
	faultPartitions = 4
	faultLease      = 2 * time.Second
)

func faultCount() int {
	if whole() {
		return 20
	}
	return 2
}

func TestFaultKillsLoseAndDoubleNothing(t *testing.T) {
	t.Parallel()
	p := newLossyProxy(t)
	s := p.newServer(t)
	s.start(t)
	load := startFaultLoad(t, s.server, s.address)
	for range faultCount() {
		release := p.withholdResponse(t)
		s.kill(t)
		load.round.Add(1)
		release()
		s.start(t)
		load.awaitGroup(t)
	}
	load.finish(t, s.server)
	p.checkRepeats(t)
}

func TestFaultFailoversLoseAndDoubleNothing(t *testing.T) {
	t.Parallel()
	bucket, p := t.TempDir(), newLossyProxy(t)
	leader, follower := p.newServer(t), p.newServer(t)
	addresses := []string{leader.address, follower.address}
	for i, s := range []*proxied{leader, follower} {
		s.bucket = bucket
		s.args = append(s.args, "--cold", "file://"+bucket, "--lease", faultLease.String(),
			"--name", fmt.Sprint("machine-", i), "--kafka-peer", strings.Join(addresses, ","))
		s.start(t)
		awaitRole(t, s, []string{"leads", "follows"}[i])
	}
	load := startFaultLoad(t, leader.server, addresses...)
	for i := range faultCount() {
		f := leaderFaults[i%len(leaderFaults)]
		release, began := p.withholdResponse(t), time.Now()
		f.begin(leader, t)
		release()
		awaitRole(t, follower, "leads")
		load.round.Add(1)
		if f.long {
			waitUntil(t, "a producer has resumed", func() bool { return load.ackedRound.Load() == load.round.Load() })
			t.Logf("failover %d, %s: a producer resumed after %v", i+1, f.name, time.Since(began).Round(time.Second))
			began = time.Now() // the clients' timeouts and choice of brokers have decided the time until here
		}
		if f.paused {
			leader.signal(t, syscall.SIGCONT)
		}
		load.awaitGroup(t)
		took := time.Since(began).Round(100 * time.Millisecond)
		t.Logf("failover %d, %s: the group resumed after %v", i+1, f.name, took)
		if whole() && took > faultLease+10*time.Second {
			t.Error("that is more than the lease plus 10 s")
		}
		if !f.paused {
			leader.start(t)
		}
		leader, follower = follower, leader
		awaitRole(t, follower, "follows")
	}
	load.finish(t, leader.server)
	p.checkRepeats(t)
}

// leaderFaults end a pause before they wait for the group. The system accepts connections for a paused process, and
// franz-go does not leave a coordinator to which it can connect.
var leaderFaults = []struct {
	name   string
	begin  func(*proxied, *testing.T)
	paused bool // until the other machine leads, while the clients are still connected to this one
	long   bool // and until that machine has acknowledged records
}{
	{name: "kill", begin: (*proxied).kill},
	{name: "short pause", begin: (*proxied).pause, paused: true},
	{name: "graceful stop", begin: (*proxied).stop},
	{name: "long pause", begin: (*proxied).pause, paused: true, long: true},
}

func awaitRole(t *testing.T, s *proxied, role string) {
	t.Helper()
	waitUntil(t, s.kafka+" "+role, func() bool {
		status, _ := s.get(t, "/readyz")
		_, store := s.get(t, "/v1/store")
		return status == http.StatusOK && decodeStatus(store).Pair.Role == role
	})
}

// place is the partition and offset of a record.
type place struct {
	partition int32
	offset    int64
}

// faultLoad is idempotent producers and a consumer group, with all that they have seen. A record's value is
// "PRODUCER/PARTITION NUMBER", and its key is the round in which it was produced.
type faultLoad struct {
	round      atomic.Int64 // the number of faults so far
	ackedRound atomic.Int64 // the latest round of which a record was acknowledged
	producing  context.Context
	stop       context.CancelFunc
	producers  sync.WaitGroup

	mu          sync.Mutex
	sent        map[string]int // the number of records, by PRODUCER/PARTITION
	acked, read map[place]string
	committed   [faultPartitions]int64 // one more than the latest round of which the group has committed a record
}

func startFaultLoad(t *testing.T, s *server, addresses ...string) *faultLoad {
	t.Helper()
	dialRaw(t, s.kafka).createTopic(t, faultTopic, faultPartitions)
	l := &faultLoad{sent: map[string]int{}, acked: map[place]string{}, read: map[place]string{}}
	l.producing, l.stop = context.WithCancel(t.Context())
	// Only these timeouts tell a client that a machine hangs. By default, they add up to more than 10 s.
	common := []kgo.Opt{
		kgo.SeedBrokers(addresses...), kgo.RequestTimeoutOverhead(2 * time.Second),
		kgo.ProduceRequestTimeout(2 * time.Second), kgo.FetchMaxWait(time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.AlwaysRetryEOF(), // the proxy accepts and closes a connection that a server refuses while it reopens its store
	}
	var consumers sync.WaitGroup
	for i := range 3 {
		client := eagerClient(t, s, append(common, kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.MaxBufferedRecords(200), kgo.StopProducerOnDataLossDetected())...)
		l.producers.Go(func() { l.produce(t, client, fmt.Sprint("franz-", i)) })
	}
	for range 2 {
		client := eagerClient(t, s, append(common, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(faultTopic),
			kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()))...)
		consumers.Go(func() { l.consume(t, client) })
	}
	if whole() {
		l.producers.Go(func() { l.produceWithKcat(t, addresses) })
	}
	t.Cleanup(func() { l.producers.Wait(); consumers.Wait() })
	l.awaitGroup(t)
	return l
}

// next returns the next value of a producer for a partition, or "" when the producers have to stop.
func (l *faultLoad) next(producer string, partition int) string {
	select {
	case <-l.producing.Done():
		return ""
	case <-time.After(3 * time.Millisecond): // the pace leaves processor time for the servers
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	source := fmt.Sprint(producer, "/", partition)
	l.sent[source]++
	return fmt.Sprint(source, " ", l.sent[source])
}

// note remembers the value that a client has seen at an offset.
func (l *faultLoad) note(t *testing.T, seen map[place]string, r *kgo.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := place{r.Partition, r.Offset}
	if before, ok := seen[at]; ok && before != string(r.Value) {
		t.Errorf("partition and offset %v held %q, and now hold %q", at, before, r.Value)
	}
	seen[at] = string(r.Value)
}

func (l *faultLoad) produce(t *testing.T, client *kgo.Client, name string) {
	var pending sync.WaitGroup
	defer context.AfterFunc(t.Context(), client.Close)() // which fails the records that are in flight
	defer pending.Wait()
	for i := 0; ; i = (i + 1) % faultPartitions {
		value := l.next(name, i)
		if value == "" {
			return
		}
		round := l.round.Load()
		pending.Add(1)
		r := &kgo.Record{Topic: faultTopic, Partition: int32(i), Key: fmt.Append(nil, round), Value: []byte(value)}
		client.Produce(t.Context(), r, func(r *kgo.Record, err error) {
			if err == nil {
				l.note(t, l.acked, r)
				l.ackedRound.CompareAndSwap(round-1, round)
			} else if t.Context().Err() == nil {
				t.Errorf("producing %q: %v", r.Value, err)
			}
			pending.Done()
		})
	}
}

// produceWithKcat adds librdkafka as a producer. Its exit code tells that all records were acknowledged.
func (l *faultLoad) produceWithKcat(t *testing.T, addresses []string) {
	kcat := exec.CommandContext(t.Context(), "kcat", "-P", "-E", "-b", strings.Join(addresses, ","), "-t", faultTopic,
		"-p", "0", "-X", "enable.idempotence=true", "-X", "client.id=kcat")
	var stderr output
	kcat.Stderr = &stderr
	stdin, err := kcat.StdinPipe()
	if err == nil {
		err = kcat.Start()
	}
	if err != nil {
		t.Error(err)
		return
	}
	for value := l.next("kcat", 0); value != "" && err == nil; value = l.next("kcat", 0) {
		_, err = fmt.Fprintln(stdin, value)
	}
	if err := errors.Join(err, stdin.Close(), kcat.Wait()); err != nil {
		t.Errorf("kcat: %v\n%s", err, stderr.String())
	}
}

func (l *faultLoad) consume(t *testing.T, client *kgo.Client) {
	for t.Context().Err() == nil {
		fetches := client.PollFetches(t.Context())
		fetches.EachError(func(_ string, partition int32, err error) {
			if _, lost := errors.AsType[*kgo.ErrDataLoss](err); lost || errors.Is(err, kerr.OffsetOutOfRange) {
				t.Errorf("consuming partition %d: %v", partition, err)
			}
		})
		records := fetches.Records()
		for _, r := range records {
			l.note(t, l.read, r)
		}
		if len(records) == 0 || client.CommitRecords(t.Context(), records...) != nil {
			continue // the member joins again after a fault, and reads these records again
		}
		l.mu.Lock()
		for _, r := range records {
			if round, err := strconv.ParseInt(string(r.Key), 10, 64); err == nil { // those of kcat have no key
				l.committed[r.Partition] = max(l.committed[r.Partition], round+1)
			}
		}
		l.mu.Unlock()
	}
}

// awaitGroup waits until the group has read and committed a record of the current round in every partition.
func (l *faultLoad) awaitGroup(t *testing.T) {
	t.Helper()
	waitUntil(t, fmt.Sprint("the group resumes after fault ", l.round.Load()), func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return slices.Min(l.committed[:]) > l.round.Load()
	})
}

// finish stops the producers, and compares what the clients have seen with the streams of the leader.
func (l *faultLoad) finish(t *testing.T, leader *server) {
	t.Helper()
	l.stop()
	var flushed atomic.Bool
	go func() { l.producers.Wait(); flushed.Store(true) }()
	waitUntil(t, "all records are acknowledged", flushed.Load)
	stored, counts := map[place]string{}, map[string]int{}
	for partition := range int32(faultPartitions) {
		stream := strings.TrimSuffix(fmt.Sprint(faultTopic, "#", partition), "#0")
		for offset, value := range strings.Split(strings.TrimSuffix(leader.aof(t, "cat", stream), "\n"), "\n") {
			source, number, _ := strings.Cut(value, " ")
			if counts[source]++; number != strconv.Itoa(counts[source]) {
				t.Fatalf("offset %d of %s is %q, but number %d is next", offset, stream, value, counts[source])
			}
			stored[place{partition, int64(offset)}] = value
		}
	}
	waitUntil(t, "the group has read every record", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.read) >= len(stored)
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	for source, sent := range l.sent {
		if counts[source] != sent {
			t.Errorf("%s has sent %d records, and the log has %d", source, sent, counts[source])
		}
	}
	for how, seen := range map[string]map[place]string{"acknowledged": l.acked, "read": l.read} {
		for at, value := range seen {
			if stored[at] != value {
				t.Fatalf("%q was %s at partition and offset %v, where the log has %q", value, how, at, stored[at])
			}
		}
	}
	t.Logf("the log has %d records, of which %d are from kcat", len(stored), counts["kcat/0"])
}

// lossyProxy forwards Kafka connections. It loses a Produce response on demand, and counts the batches that a server
// acknowledges again.
type lossyProxy struct {
	t       *testing.T
	running sync.WaitGroup
	lose    chan chan struct{} // the connection that takes a channel from here is stuck until that is closed

	mu      sync.Mutex
	stored  map[sentBatch]int64 // the first offset
	repeats map[string]int      // by client id
}

// sentBatch identifies the batch of an idempotent producer.
type sentBatch struct {
	client              string
	producer            int64
	epoch               int16
	partition, sequence int32
}

// sentProduce is a Produce request that awaits its response.
type sentProduce struct {
	client string
	*kmsg.ProduceRequest
}

func newLossyProxy(t *testing.T) *lossyProxy {
	p := &lossyProxy{t: t, lose: make(chan chan struct{}), stored: map[sentBatch]int64{}, repeats: map[string]int{}}
	t.Cleanup(p.running.Wait)
	return p
}

// proxied is a server that clients reach through a lossyProxy. While the server is down, the proxy's address refuses
// connections too, because franz-go looks for another coordinator only if it cannot connect.
type proxied struct {
	*server
	proxy   *lossyProxy
	address string
	bucket  string // its directory, in a pair
	l       net.Listener
}

func (p *lossyProxy) newServer(t *testing.T) *proxied {
	t.Helper()
	s := &proxied{server: newServer(t), proxy: p, address: freeAddress(t)}
	s.args = []string{"--guests", "--kafka-advertise", s.address}
	return s
}

func (s *proxied) start(t *testing.T) {
	t.Helper()
	s.server.start(t)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", s.address)
	if err != nil {
		t.Fatal(err)
	}
	s.l = l
	t.Cleanup(func() { _ = l.Close() }) // it may be closed already
	s.proxy.running.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			s.proxy.running.Go(func() { s.proxy.forward(client, s.kafka) })
		}
	})
}

func (s *proxied) kill(t *testing.T) { s.proxy.check(s.l.Close()); s.server.kill(t) }
func (s *proxied) stop(t *testing.T) { s.proxy.check(s.l.Close()); s.server.stop(t) }

// pause stops the process while it does not hold the lock of its file:// bucket, which would block the failover.
func (s *proxied) pause(t *testing.T) {
	t.Helper()
	lock, err := os.Open(filepath.Join(s.bucket, ".lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	waitUntil(t, "the bucket's lock is free", func() bool {
		return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) == nil
	})
	s.signal(t, syscall.SIGSTOP)
	t.Cleanup(func() { _ = s.process.Process.Signal(syscall.SIGCONT) }) // so that the clients of a failed test can leave
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(s.pid, &status, syscall.WUNTRACED, nil); err != nil || !status.Stopped() {
		t.Fatalf("the server has not stopped: %v, status %#x", err, status)
	}
}

// withholdResponse returns when a server has acknowledged a batch, and its producer has not learnt of that. release
// closes the producer's connection.
func (p *lossyProxy) withholdResponse(t *testing.T) (release func()) {
	t.Helper()
	released := make(chan struct{})
	select {
	case p.lose <- released:
	case <-time.After(patience):
		t.Fatal("no batch was acknowledged")
	}
	return func() { close(released) }
}

func (p *lossyProxy) forward(client net.Conn, target string) {
	defer client.Close()
	broker, err := new(net.Dialer).DialContext(context.Background(), "tcp", target)
	if err != nil {
		return
	}
	defer broker.Close()
	var pending sync.Map // of sentProduce, by correlation id
	p.running.Go(func() {
		defer broker.Close()
		for frame, err := readFrame(client); err == nil; frame, err = readFrame(client) {
			b := kbin.Reader{Src: frame[4:]}
			if key, version, id := b.Int16(), b.Int16(), b.Int32(); key == kmsg.Produce.Int16() {
				q := sentProduce{b.String(), &kmsg.ProduceRequest{Version: version}}
				p.check(readAfterHeader(q, &b))
				pending.Store(id, q)
			}
			_, _ = broker.Write(frame) // the other direction notices a failure
		}
	})
	for frame, err := readFrame(broker); err == nil; frame, err = readFrame(broker) {
		b := kbin.Reader{Src: frame[4:]}
		if q, ok := pending.LoadAndDelete(b.Int32()); ok && p.count(q.(sentProduce), &b) && p.loses() {
			return
		}
		_, _ = client.Write(frame) // the other direction notices a failure
	}
}

func (p *lossyProxy) loses() bool {
	select {
	case released := <-p.lose:
		select {
		case <-released:
		case <-p.t.Context().Done():
		}
		return true
	default:
		return false
	}
}

// count notes the batches that a response acknowledges, and reports whether there are any.
func (p *lossyProxy) count(q sentProduce, rest *kbin.Reader) (acknowledged bool) {
	response := &kmsg.ProduceResponse{Version: q.Version}
	p.check(readAfterHeader(response, rest))
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, topic := range response.Topics {
		for j, part := range topic.Partitions {
			var b kmsg.RecordBatch
			if p.check(b.ReadFrom(q.Topics[i].Partitions[j].Records)); part.ErrorCode != 0 {
				continue
			}
			id := sentBatch{q.client, b.ProducerID, b.ProducerEpoch, part.Partition, b.FirstSequence}
			if first, repeated := p.stored[id]; repeated && first != part.BaseOffset {
				p.t.Errorf("batch %+v was acknowledged at offset %d, and again at %d", id, first, part.BaseOffset)
			} else if repeated {
				p.repeats[q.client]++
			}
			p.stored[id], acknowledged = part.BaseOffset, true
		}
	}
	return acknowledged
}

func (p *lossyProxy) check(err error) {
	if err != nil {
		p.t.Errorf("the proxy has failed: %v", err)
	}
}

// checkRepeats requires that each lost response made a producer repeat a batch that was already stored.
func (p *lossyProxy) checkRepeats(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	t.Logf("of %d batches, these were repeated after they had been stored: %v", len(p.stored), p.repeats)
	if repeats := p.repeats["kgo"] + p.repeats["kcat"]; repeats < faultCount() {
		t.Errorf("%d batches were repeated in %d faults", repeats, faultCount())
	}
}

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
