package aofkafka_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestEveryVersionOfEveryRequest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, used := serveDisk(t, aoftest.NewDisk(t), nil).dial(), map[kmsg.Key]bool{}
		for c.version = 0; c.version <= 12; c.version++ {
			tour(func(s step) kmsg.Response {
				key, version := kmsg.Key(s.request.Key()), c.version
				if used[key] = true; key == kmsg.Produce && version < 3 {
					c.expect(s.request, kerr.UnsupportedForMessageFormat)
					c.version = 3
					defer func() { c.version = version }()
				}
				p := c.expect(s.request, nil)
				switch key {
				case kmsg.DeleteRecords:
					equal(t, "first offset", c.offsetAt(-2), 1)
				case kmsg.OffsetFetch:
					c.has("0:a 1:b", "")
					c.committed(1, 0)
				}
				return p
			})
		}
		equal(t, "types of requests, with those of SASL and KIP-848", len(used)+3, len(advertised))
	})
}

func TestAPIVersions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := serveDisk(t, aoftest.NewDisk(t), nil).dial()
		newest := c.expect(&kmsg.ApiVersionsRequest{}, nil)
		c.write(encode(&kmsg.ApiVersionsRequest{}, 99, 5))
		c.waiting = []pending{{5, &kmsg.ApiVersionsResponse{Version: 0}}}
		for _, p := range []kmsg.Response{newest, c.receive(kerr.UnsupportedVersion)} {
			got := map[kmsg.Key][2]int16{}
			for _, k := range p.(*kmsg.ApiVersionsResponse).ApiKeys {
				got[kmsg.Key(k.ApiKey)] = [2]int16{k.MinVersion, k.MaxVersion}
			}
			equal(t, "versions", got, advertised)
		}
	})
}

func TestBadInputClosesOnlyItsConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, good := start(t, nil)
		sized := func(raw []byte, size int) []byte {
			return append(binary.BigEndian.AppendUint32(nil, uint32(size)), raw[4:]...)
		}
		ask, empty := encode(metadata(false), 1, 1), encode(&kmsg.ProduceRequest{Acks: 1}, 3, 1)
		hugeArray := []byte{0x7f, 0xff, 0xff, 0xff}
		for _, raw := range [][]byte{
			[]byte("GET / HTTP/1.1\r\n\r\n"), sized(ask, -1), sized(ask, 4), sized(ask, 1<<20+1), sized(empty, 100<<20+1),
			sized(ask[:len(ask)-1], len(ask)-5), encode(&kmsg.EndTxnRequest{}, 0, 1), encode(fetch(0), 13, 1),
			encode(fetch(0), 3, 1), slices.Concat(ask[:len(ask)-4], hugeArray), slices.Concat(empty[:len(empty)-4], hugeArray),
		} {
			c := b.dial()
			c.write(raw)
			c.closed()
		}
		b.logged("may be using HTTP or TLS")

		stalled, idle := b.dial(), b.dial()
		stalled.write(sized(empty, 100<<20))
		good.produce(plain("a"), 0)
		stalled.closedWithin(time.Minute)
		idle.closedWithin(10 * time.Minute)
	})
}

func TestTransactionsAreRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		id, q := new("id"), produce(-1, plain("a"))
		q.TransactionID = id
		c.expect(q, kerr.TransactionalIDAuthorizationFailed)
		c.expect(&kmsg.InitProducerIDRequest{TransactionalID: id}, kerr.TransactionalIDAuthorizationFailed)
		c.expect(&kmsg.FindCoordinatorRequest{CoordinatorKey: *id, CoordinatorType: 1},
			kerr.TransactionalIDAuthorizationFailed)
		c.has("")
	})
}

func TestTheNewGroupProtocolIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		for c.version = range 2 {
			c.expect(&kmsg.ConsumerGroupHeartbeatRequest{Group: "billing"}, kerr.UnsupportedVersion)
		}
	})
}

func TestShutdownEndsPollsAndCompletesProduce(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, producer := start(t, nil)
		consumer, joiner, idle, hold := b.dial(), b.dial(), b.dial(), b.disk.HoldSyncs()
		consumer.send(fetch(time.Minute, 0))
		joiner.send(member{}.join())
		producer.send(produce(-1, plain("a")))
		synctest.Wait()
		done := make(chan struct{})
		go func() { b.Shutdown(context.Background()); close(done) }()
		consumer.prompt().fetched(nil, "")
		joiner.prompt().receive(kerr.NotCoordinator)
		idle.closed()
		b.dial().closed()
		producer.waits(time.Second)
		equal(t, "Shutdown has returned", kit.IsClosed(done), false)
		hold.Release()
		producer.produced(nil, 0)
		producer.closed()
		<-done
		equal(t, "results of Produce", b.Stats().Requests["Produce"].Results, map[string]uint64{"NONE": 1})
	})
}

func TestShutdownAbortsRequestsWhenItsContextEnds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		defer b.disk.HoldSyncs().Release()
		c.send(produce(-1, plain("a")))
		deaf, far := net.Pipe() // it never reads its response
		b.Accept(far)
		_, err := deaf.Write(encode(metadata(false), 1, 1))
		kit.Expect(t, "write", err, nil)
		synctest.Wait()
		began := time.Now()
		b.abort()
		equal(t, "time for Shutdown", time.Since(began), 0)
	})
}

func TestServeEndsWithShutdown(t *testing.T) {
	t.Parallel()
	s, err := aofkafka.New(aoftest.Memory(t, aoftest.Small()), aofkafka.Options{Allow: aofhttp.Everybody})
	kit.Expect(t, "server", err, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	kit.Expect(t, "listen", err, nil)
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	c, err := net.Dial("tcp", l.Addr().String())
	kit.Expect(t, "dial", err, nil)
	defer c.Close()
	_, err = c.Write(encode(metadata(false), 0, 1))
	kit.Expect(t, "write", err, nil)
	_, err = io.ReadFull(c, make([]byte, 8))
	kit.Expect(t, "read", err, nil)
	s.Shutdown(t.Context())
	kit.Expect(t, "serve", <-served, aofkafka.ErrClosed)
	body, err := io.ReadAll(c)
	var p kmsg.MetadataResponse
	kit.Expect(t, "read", err, nil)
	kit.Expect(t, "decode", p.ReadFrom(body), nil)
	equal(t, "advertised port", int(p.Brokers[0].Port), l.Addr().(*net.TCPAddr).Port)
}

func TestAddressesAreChecked(t *testing.T) {
	t.Parallel()
	for _, o := range []aofkafka.Options{
		{Advertise: "a"},
		{Advertise: ":9092"},
		{Advertise: "0.0.0.0:9092"},
		{Advertise: "a:0"},
		{Advertise: "a:65536"},
		{Peer: "b:1"},
		{Advertise: "a:1", Peer: "a:1"},
		{Advertise: "a:1", Peer: "b"},
	} {
		if o.Check(true) == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
	if o := (aofkafka.Options{Advertise: "[::1]:1", Peer: "b:1"}); o.Check(true) != nil || o.Check(false) == nil {
		t.Errorf("a pair with a lease: %v; without one: %v", o.Check(true), o.Check(false))
	}
}

// FuzzRequest checks that no input makes the server panic, hang or keep memory, or keeps it from serving other clients.
func FuzzRequest(f *testing.F) {
	var oldest [][]byte
	for _, s := range steps(outsider) {
		versions := advertised[kmsg.Key(s.request.Key())]
		f.Add(encode(s.request, versions[1], 1))
		oldest = append(oldest, encode(s.request, versions[0], 1))
	}
	f.Add(bytes.Join(oldest, nil))
	f.Add(encode(&kmsg.ConsumerGroupHeartbeatRequest{Group: "billing"}, 1, 1))
	handshake := &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
	f.Add(append(encode(handshake, 1, 1), encode(authenticate("may list"), 2, 2)...))
	f.Add(append(encode(handshake, 0, 1), "\x00\x00\x00\x05\x00\x00may"...))
	f.Fuzz(func(t *testing.T, input []byte) {
		synctest.Test(t, func(t *testing.T) {
			b, other := start(t, nil)
			near, far := net.Pipe()
			b.Accept(far)
			go func() { _, _ = io.Copy(io.Discard, near) }() // until the connection is closed
			_, _ = near.Write(input)                         // the server may close it first
			kit.PassTime(time.Second)
			kit.Expect(t, "close", near.Close(), nil)
			other.expect(metadata(false), nil)
			b.Shutdown(context.Background())
		})
	})
}
