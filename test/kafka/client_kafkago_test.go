//go:build all

package kafka_test

import (
	"context"
	"errors"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"
)

func init() {
	kafkaClients["kafka-go"] = kafkaClient{
		needsTopic: true, produce: kafkaGoProduce, consume: kafkaGoConsume, transact: kafkaGoTransact,
	}
}

func kafkaGoProduce(ctx context.Context, j clientJob, values []string) error {
	transport := &kafkago.Transport{}
	defer transport.CloseIdleConnections()
	if j.CA != "" {
		transport.TLS, transport.SASL = j.tls, plain.Mechanism{Username: "aof", Password: j.Token}
	}
	w := &kafkago.Writer{Addr: kafkago.TCP(j.Broker), Topic: j.Topic, Transport: transport}
	var messages []kafkago.Message
	for _, v := range values {
		messages = append(messages, kafkago.Message{Value: []byte(v)})
	}
	return errors.Join(w.WriteMessages(ctx, messages...), w.Close())
}

func kafkaGoConsume(ctx context.Context, j clientJob, n int) (values []string, err error) {
	config := kafkago.ReaderConfig{Brokers: []string{j.Broker}, Topic: j.Topic, GroupID: j.Topic}
	if j.CA != "" {
		config.Dialer = &kafkago.Dialer{TLS: j.tls, SASLMechanism: plain.Mechanism{Username: "aof", Password: j.Token}}
	}
	r := kafkago.NewReader(config)
	for len(values) < n && err == nil {
		var m kafkago.Message
		m, err = r.ReadMessage(ctx)
		values = append(values, string(m.Value))
	}
	return values, errors.Join(err, r.Close())
}

// kafkaGoTransact sends the first request of a transaction, because kafka-go has no transactional writer.
func kafkaGoTransact(ctx context.Context, j clientJob) error {
	transport := &kafkago.Transport{}
	defer transport.CloseIdleConnections()
	c := &kafkago.Client{Addr: kafkago.TCP(j.Broker), Transport: transport}
	p, err := c.InitProducerID(ctx, &kafkago.InitProducerIDRequest{TransactionalID: "payments"})
	if err != nil {
		return err
	}
	return p.Error
}
