package aofprom

import (
	"encoding/binary"
	"io"
	"net"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
)

// kafkaAfterOneRequest returns a server that has answered ApiVersions on a connection that is still open.
func kafkaAfterOneRequest(t *testing.T, s *aof.Store) *aofkafka.Server {
	t.Helper()
	broker, err := aofkafka.New(s, aofkafka.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { broker.Shutdown(ctx) })
	client, server := net.Pipe()
	broker.Accept(server)
	var size int32
	_, err = client.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0}) // size, key, version, number, client id
	if err == nil {
		err = binary.Read(client, binary.BigEndian, &size)
	}
	if err == nil {
		_, err = io.CopyN(io.Discard, client, int64(size))
	}
	if err != nil {
		t.Fatal(err)
	}
	return broker
}

func TestKafkaRequestsAndConnectionsAreCounted(t *testing.T) {
	broker := kafkaAfterOneRequest(t, aoftest.Memory(t, nil))
	if families, _ := gather(t, Kafka(broker)); value(t, families, "aof_kafka_connections", "") != 1 {
		t.Error("the open connection is not counted")
	}
	broker.Shutdown(ctx) // a request is counted only after its response
	families, _ := gather(t, Kafka(broker))
	for name, want := range map[string]float64{
		"aof_kafka_connections": 0, "aof_kafka_requests_total": 1, "aof_kafka_request_seconds": 1,
	} {
		if got := value(t, families, name, ""); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}
