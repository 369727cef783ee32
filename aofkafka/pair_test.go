package aofkafka_test

import (
	"context"
	"io"
	"iter"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

const lease = 15 * time.Second

// machine is one of a pair. It is also its own connection to the bucket.
type machine struct {
	*broker
	object.Store
	cut  atomic.Bool
	gate atomic.Pointer[chan struct{}] // puts wait until it is closed
}

// startPair returns a leader with the id 1, and its follower with the id 2.
func startPair(t *testing.T, acks1Disk bool) (a, b *machine) {
	t.Helper()
	bucket := objecttest.NewMemory()
	open := func(name, peer string) *machine {
		m, disk, o := &machine{Store: bucket}, memfs.New(uint64(name[0])), &aof.Options{HotFileSize: aoftest.SmallFile}
		disk.MoveTo(fsys.Identity{Directory: name})
		o.FS, o.Cold, o.Lease, o.Name, o.Address = disk, m, lease, name, "http://"+name
		store, err := aof.OpenOrFollow(kit.Ctx, name, o)
		kit.Expect(t, "open", err, nil)
		t.Cleanup(func() { _ = store.Close() }) // it fails on a machine that is cut off
		m.broker = serve(t, store, aofkafka.Options{Advertise: name + ":9092", Peer: peer + ":9092", Acks1Disk: acks1Disk}, 0)
		return m
	}
	return open("a", "b"), open("b", "a")
}

func (m *machine) holdPuts() (release func()) {
	gate := make(chan struct{})
	m.gate.Store(&gate)
	return func() { close(gate) }
}

func (m *machine) Put(ctx context.Context, key string, b object.Body, o object.PutOptions) (object.Info, error) {
	if gate := m.gate.Load(); gate != nil {
		select {
		case <-*gate:
		case <-ctx.Done():
			return object.Info{}, ctx.Err()
		}
	}
	if m.cut.Load() {
		return object.Info{}, object.ErrUnavailable
	}
	return m.Store.Put(ctx, key, b, o)
}

func (m *machine) Get(ctx context.Context, key string, r object.Range) (io.ReadCloser, object.Info, error) {
	if m.cut.Load() {
		return nil, object.Info{}, object.ErrUnavailable
	}
	return m.Store.Get(ctx, key, r)
}

func (m *machine) Head(ctx context.Context, key string) (object.Info, error) {
	if m.cut.Load() {
		return object.Info{}, object.ErrUnavailable
	}
	return m.Store.Head(ctx, key)
}

func (m *machine) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	if m.cut.Load() {
		return func(yield func(object.Info, error) bool) { yield(object.Info{}, object.ErrUnavailable) }
	}
	return m.Store.List(ctx, prefix)
}

// namesLeader expects the machine to list both brokers, and to name that leader for partitions and groups.
func (m *machine) namesLeader(id int32) {
	m.t.Helper()
	c := m.dial()
	p, hosts := c.expect(metadata(false, "orders"), nil).(*kmsg.MetadataResponse), map[int32]string{}
	for _, b := range p.Brokers {
		hosts[b.NodeID] = b.Host
	}
	equal(m.t, "brokers", hosts, map[int32]string{1: "a", 2: "b"})
	found := c.expect(&kmsg.FindCoordinatorRequest{CoordinatorKey: "billing"}, nil).(*kmsg.FindCoordinatorResponse)
	equal(m.t, "leaders", []int32{p.ControllerID, p.Topics[0].Partitions[1].Leader, found.NodeID}, []int32{id, id, id})
}

func TestEveryChangeWaitsForTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, _ := startPair(t, false)
		c := a.dial()
		c.expect(createTopic("first", 1), nil) // which upgrades the store's format
		tour(func(s step) kmsg.Response {
			release := a.holdPuts()
			if c.send(s.request); !s.stores {
				defer release()
				return c.receive(nil)
			}
			c.waits(time.Second)
			release()
			return c.receive(nil)
		})
	})
}

func TestAFollowerSendsClientsToTheLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := startPair(t, false)
		a.dial().expect(createTopic("orders", 2), nil)
		b.namesLeader(1) // at once, although it reads the bucket only every second
		a.namesLeader(1)
		c := b.dial()
		for _, s := range steps(outsider) {
			c.expect(s.request, s.follower)
		}
		c.expect(metadata(true, "new"), kerr.LeaderNotAvailable)
		c.closed()
		c = b.dial()
		c.send(produce(0, plain("a")))
		c.closed()
	})
}

func TestConsumersSeeOnlyWhatTheBucketHas(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, _ := startPair(t, true)
		c, consumer := a.dial(), a.dial()
		c.expect(createTopic("orders", 2), nil)
		c.produce(plain("a"), 0)
		release := a.holdPuts()
		c.send(produce(1, numbered(0, "b", "c")), produce(-1, numbered(0, "b", "c")))
		c.prompt().produced(nil, 1)
		c.waits(time.Second) // the repeat asks for more than the disk

		consumer.send(fetch(0, 0))
		equal(t, "high watermark", consumer.fetched(nil, "0:a")[0].HighWatermark, 1)
		equal(t, "latest offset", consumer.offsetAt(-1), 1)
		consumer.expect(fetch(0, 3), nil)
		consumer.expect(fetch(0, 4), kerr.OffsetOutOfRange)
		consumer.send(fetch(time.Minute, 2))
		consumer.waits(time.Second)
		release()
		c.produced(nil, 1)
		consumer.prompt().fetched(nil, "2:c")
	})
}

func TestRecordsThatDoNotWaitForTheBucketBecomeVisible(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, _ := startPair(t, true)
		c := a.dial()
		c.expect(createTopic("orders", 2), nil)
		c.send(produce(0, plain("a")), fetch(3*time.Second, 0))
		c.fetched(nil, "0:a")
		c.expect(produce(1, plain("b")), nil)
		c.send(fetch(3*time.Second, 1))
		c.fetched(nil, "1:b")
	})
}

func TestAFailover(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := startPair(t, false)
		c, consumer := a.dial(), a.dial()
		c.expect(createTopic("orders", 2), nil)
		c.produce(numbered(0, "a", "b"), 0)
		m := c.join()
		c.expect(m.commit(2, 0), nil)
		b.namesLeader(1)

		joiner := a.dial()
		joiner.send(member{}.join())
		a.cut.Store(true)
		began, lost := time.Now(), produce(-1, numbered(2, "lost"))
		lost.TimeoutMillis = 60_000
		c.send(lost, m.commit(3))
		consumer.send(fetch(time.Minute, 2))
		c.produced(kerr.RequestTimedOut, -1)
		c.receive(kerr.RequestTimedOut)
		consumer.fetched(nil, "")
		joiner.receive(kerr.NotCoordinator)
		equal(t, "the waits ended with the lease", time.Since(began) <= lease, true)
		for _, s := range steps(m) {
			if s.follower != nil {
				c.expect(s.request, s.follower)
			}
		}
		c.send(metadata(false))
		c.closedWithin(3 * time.Second)

		kit.PassTime(lease)
		b.namesLeader(2)
		c = b.dial()
		c.produce(numbered(0, "a", "b"), 0)
		c.produce(numbered(2, "c"), 2)
		c.has("0:a 1:b 2:c", "")
		c.expect(m.heartbeat(), kerr.UnknownMemberID)
		c.committed(2, 0)
	})
}

func TestALeaderServesAgainWhenItHasRenewedItsLease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := startPair(t, true)
		c := a.dial()
		c.expect(createTopic("orders", 2), nil)
		a.cut.Store(true)
		b.cut.Store(true)
		c.expect(produce(-1, numbered(0, "a")), kerr.RequestTimedOut)
		a.logged("a Kafka request failed", "request=Produce")
		kit.PassTime(lease)
		c.expect(produce(1, plain("b")), kerr.NotLeaderForPartition)
		a.cut.Store(false)
		kit.PassTime(lease)
		c.produce(numbered(0, "a"), 0)
		c.has("0:a")
	})
}

// Clients take these errors to mean that the change has been made.
func TestARepeatedChangeWaitsForTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, _ := startPair(t, false)
		first, second := a.dial(), a.dial()
		first.expect(createTopic("first", 1), nil) // which upgrades the store's format
		for _, s := range []struct {
			change, repeat kmsg.Request
			want           *kerr.Error
		}{
			{createTopic("orders", 2), createTopic("orders", 2), kerr.TopicAlreadyExists},
			{outsider.commit(0, 0), offsetFetch(), nil},
			{deleteGroup("billing"), deleteGroup("billing"), kerr.GroupIDNotFound},
			{deleteTopic(), deleteTopic(), kerr.UnknownTopicOrPartition},
		} {
			release := a.holdPuts()
			first.send(s.change)
			first.waits(time.Second)
			second.send(s.repeat)
			second.waits(time.Second)
			release()
			first.receive(nil)
			second.receive(s.want)
		}
	})
}
