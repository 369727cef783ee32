package kafka_test

import (
	"context"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
)

func TestEmbeddedBroker(t *testing.T) {
	broker, err := aofkafka.New(aoftest.Memory(t, nil), aofkafka.Options{Allow: aofhttp.Everybody})
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Shutdown(context.Background())
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go broker.Serve(listener)

	client, err := kgo.NewClient(kgo.SeedBrokers(listener.Addr().String()), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("hello")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := client.PollFetches(t.Context()); got.Err() != nil || string(got.Records()[0].Value) != "hello" {
		t.Fatalf("got %v, %v", got.Records(), got.Err())
	}
}
