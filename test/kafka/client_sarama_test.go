//go:build all

package kafka_test

import (
	"context"
	"errors"

	"github.com/IBM/sarama"
)

func init() {
	kafkaClients["sarama"] = kafkaClient{produce: saramaProduce, consume: saramaConsume, transact: saramaTransact}
}

func saramaConfig(j clientJob) *sarama.Config {
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true // a SyncProducer requires it
	c.Consumer.Offsets.Initial = sarama.OffsetOldest
	if j.CA != "" {
		c.Net.TLS.Enable, c.Net.TLS.Config = true, j.tls
		c.Net.SASL.Enable, c.Net.SASL.User, c.Net.SASL.Password = true, "aof", j.Token
	}
	return c
}

func saramaProduce(_ context.Context, j clientJob, values []string) error {
	p, err := sarama.NewSyncProducer([]string{j.Broker}, saramaConfig(j))
	if err != nil {
		return err
	}
	var messages []*sarama.ProducerMessage
	for _, v := range values {
		messages = append(messages, &sarama.ProducerMessage{Topic: j.Topic, Value: sarama.StringEncoder(v)})
	}
	return errors.Join(p.SendMessages(messages), p.Close())
}

// saramaReader ends its session after n records.
type saramaReader struct {
	n      int
	values []string
}

func (*saramaReader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaReader) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (r *saramaReader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		session.MarkMessage(m, "")
		if r.values = append(r.values, string(m.Value)); len(r.values) == r.n {
			break
		}
	}
	return nil
}

func saramaConsume(ctx context.Context, j clientJob, n int) ([]string, error) {
	group, err := sarama.NewConsumerGroup([]string{j.Broker}, j.Topic, saramaConfig(j))
	if err != nil {
		return nil, err
	}
	r := &saramaReader{n: n}
	err = errors.Join(group.Consume(ctx, []string{j.Topic}, r), group.Close())
	return r.values, err
}

func saramaTransact(_ context.Context, j clientJob) error {
	c := saramaConfig(j)
	c.Producer.Transaction.ID, c.Producer.Idempotent = "payments", true
	c.Producer.RequiredAcks, c.Net.MaxOpenRequests = sarama.WaitForAll, 1
	p, err := sarama.NewSyncProducer([]string{j.Broker}, c)
	if err != nil {
		return err
	}
	return errors.Join(p.BeginTxn(), p.Close())
}
