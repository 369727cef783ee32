//go:build unix

package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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
		t.Logf("failover %d, %s: the group resumed after %v", i+1, f.name, time.Since(began).Round(100*time.Millisecond))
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
