//go:build unix

package kafka_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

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
