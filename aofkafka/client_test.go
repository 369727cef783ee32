package aofkafka_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof/test/kit"
)

// advertised has the first and the last version of each request.
var advertised = map[kmsg.Key][2]int16{
	kmsg.Produce: {0, 9}, kmsg.Fetch: {4, 12}, kmsg.ListOffsets: {1, 6}, kmsg.Metadata: {0, 12},
	kmsg.OffsetCommit: {2, 8}, kmsg.OffsetFetch: {1, 7}, kmsg.FindCoordinator: {0, 3}, kmsg.JoinGroup: {0, 7},
	kmsg.Heartbeat: {0, 4}, kmsg.LeaveGroup: {0, 4}, kmsg.SyncGroup: {0, 5}, kmsg.DescribeGroups: {0, 5},
	kmsg.ListGroups: {0, 4}, kmsg.SASLHandshake: {0, 1}, kmsg.ApiVersions: {0, 4}, kmsg.CreateTopics: {0, 7},
	kmsg.DeleteTopics: {0, 5}, kmsg.DeleteRecords: {0, 2}, kmsg.InitProducerID: {0, 4}, kmsg.DescribeConfigs: {0, 4},
	kmsg.AlterConfigs: {0, 2}, kmsg.SASLAuthenticate: {0, 2}, kmsg.CreatePartitions: {0, 3}, kmsg.DeleteGroups: {0, 2},
	kmsg.IncrementalAlterConfigs: {0, 1}, kmsg.OffsetDelete: {0, 0}, kmsg.DescribeCluster: {0, 1},
	kmsg.ConsumerGroupHeartbeat: {0, 1},
}

// client is a connection. It reads responses as soon as the server writes them.
type client struct {
	t       *testing.T
	net     net.Conn
	version int16       // each request has the advertised version that is nearest to this
	frames  chan []byte // closed when the connection is
	sent    int32
	waiting []pending

	asksForID bool // otherwise a new member joins with version 3 at most, which takes one request
}

type pending struct {
	correlation int32
	response    kmsg.Response
}

func (b *broker) dial() *client {
	near, far := net.Pipe()
	b.Accept(far)
	c := &client{t: b.t, net: near, version: 100, frames: make(chan []byte, 100)}
	go func() {
		defer close(c.frames)
		var size uint32
		for binary.Read(near, binary.BigEndian, &size) == nil {
			frame := make([]byte, size)
			if _, err := io.ReadFull(near, frame); err != nil {
				return
			}
			c.frames <- frame
		}
	}()
	return c
}

// login connects with a token: see broker.allow.
func (b *broker) login(token string) *client {
	b.t.Helper()
	c := b.dial()
	c.expect(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}, nil)
	c.expect(authenticate(token), nil)
	return c
}

// encode sets the version of a request, and returns its bytes.
func encode(q kmsg.Request, version int16, correlation int32) []byte {
	q.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, q, correlation)
}

func (c *client) write(b []byte) {
	_, _ = c.net.Write(b) // the server may close the connection first, which the test sees when it reads
}

// send sends requests without waiting for their responses.
func (c *client) send(requests ...kmsg.Request) {
	for _, q := range requests {
		c.sent++
		versions := advertised[kmsg.Key(q.Key())]
		if j, is := q.(*kmsg.JoinGroupRequest); is && j.MemberID == "" && j.InstanceID == nil && !c.asksForID {
			versions[1] = 3
		}
		c.write(encode(q, min(max(c.version, versions[0]), versions[1]), c.sent))
		if p, is := q.(*kmsg.ProduceRequest); !is || p.Acks != 0 {
			c.waiting = append(c.waiting, pending{c.sent, q.ResponseKind()})
		}
	}
}

// frame returns the next response, or nil if the connection is closed.
func (c *client) frame() []byte {
	c.t.Helper()
	select {
	case frame := <-c.frames:
		return frame
	case <-time.After(2 * time.Minute):
		c.t.Fatal("the server neither responds nor closes the connection")
		return nil
	}
}

// receive returns the response to the oldest request, and expects its first error code, which is nil for none.
func (c *client) receive(want *kerr.Error) kmsg.Response {
	c.t.Helper()
	p := c.next()
	if got := firstError(reflect.ValueOf(p)); got != want {
		c.t.Fatalf("%s v%d: got %v, want %v: %.600s", kmsg.NameForKey(p.Key()), p.GetVersion(), got, want, fmt.Sprint(p))
	}
	return p
}

// next is receive for any error code.
func (c *client) next() kmsg.Response {
	c.t.Helper()
	r, p := kbin.Reader{Src: c.frame()}, c.waiting[0].response
	if r.Src == nil {
		c.t.Fatalf("the connection was closed during %s", kmsg.NameForKey(p.Key()))
	}
	equal(c.t, "correlation id", r.Int32(), c.waiting[0].correlation)
	if c.waiting = c.waiting[1:]; p.IsFlexible() && p.Key() != kmsg.ApiVersions.Int16() {
		kmsg.SkipTags(&r)
	}
	kit.Expect(c.t, "decode "+kmsg.NameForKey(p.Key()), p.ReadFrom(r.Src), nil)
	return p
}

func firstError(v reflect.Value) (first *kerr.Error) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() {
			first = kerr.TypedErrorForCode(int16(code.Int()))
		}
		for i := 0; i < v.NumField() && first == nil; i++ {
			first = firstError(v.Field(i))
		}
	case reflect.Slice:
		for i := 0; v.Type().Elem().Kind() == reflect.Struct && i < v.Len() && first == nil; i++ {
			first = firstError(v.Index(i))
		}
	default:
	}
	return first
}

func (c *client) expect(q kmsg.Request, want *kerr.Error) kmsg.Response {
	c.t.Helper()
	c.send(q)
	return c.receive(want)
}

// waits expects no response within that time.
func (c *client) waits(d time.Duration) {
	c.t.Helper()
	kit.PassTime(d)
	select {
	case frame, open := <-c.frames:
		c.t.Fatalf("the server did not wait: open %v, response %.200q to %v", open, frame, c.waiting)
	default:
	}
}

// prompt expects that the server responds without any time passing.
func (c *client) prompt() *client {
	c.t.Helper()
	if synctest.Wait(); len(c.frames) == 0 {
		c.t.Fatalf("%T is still waiting", c.waiting[0].response)
	}
	return c
}

// closed expects the end of the connection, within a second and without a further response.
func (c *client) closed() {
	c.t.Helper()
	c.closedWithin(time.Second)
}

func (c *client) closedWithin(d time.Duration) {
	c.t.Helper()
	select {
	case frame, open := <-c.frames:
		if open {
			c.t.Fatalf("the server responded with %.200q instead of closing the connection", frame)
		}
	case <-time.After(d):
		c.t.Fatal("the connection is still open")
	}
}
