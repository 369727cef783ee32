package aofkafka

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/batch"
	"github.com/aof2/aof/internal/kafka/table"
)

// decodeProduce is ProduceRequest.ReadFrom within the memory budget. That method trusts the lengths of arrays, with
// which the largest request could take gigabytes.
func decodeProduce(r *request, q *kmsg.ProduceRequest, b *kbin.Reader) error {
	text, bytes, length, tags := b.NullableString, b.NullableBytes, b.ArrayLen, func() {}
	if q.IsFlexible() {
		text, bytes, length = b.CompactNullableString, b.CompactNullableBytes, b.CompactArrayLen
		tags = func() { kmsg.SkipTags(b) }
	}
	elements := func() int {
		n := max(0, int(length()))
		if r.fatal == nil {
			r.fatal = r.reserve(&r.answer, n*elementBytes)
		}
		if r.fatal != nil {
			return 0
		}
		return n
	}
	if q.Version >= 3 {
		q.TransactionID = text()
	}
	q.Acks, q.TimeoutMillis = b.Int16(), b.Int32()
	q.Topics = make([]kmsg.ProduceRequestTopic, elements())
	for i := range q.Topics {
		t := &q.Topics[i]
		t.Topic = fmt.Sprintf("%.250s", *cmp.Or(text(), new(""))) // a longer name is refused too
		t.Partitions = make([]kmsg.ProduceRequestTopicPartition, elements())
		for j := range t.Partitions {
			t.Partitions[j].Partition, t.Partitions[j].Records = b.Int32(), bytes()
			tags()
		}
		tags()
	}
	return b.Complete()
}

// serveProduce accepts each partition as a commit of its own. They share a sync, for which only the response waits.
func serveProduce(r *request, rest *kbin.Reader) error {
	q := new(kmsg.ProduceRequest)
	if err := cmp.Or(r.expect(q, rest), decodeProduce(r, q, rest)); err != nil || r.fatal != nil {
		return err
	}
	defer r.body.shrink(0) // the store has its copy
	p, ack := r.response.(*kmsg.ProduceResponse), r.s.ack
	if q.Acks == 1 && r.s.o.Acks1Disk {
		ack = aof.AckDurable
	}
	wait := requestWait
	if q.Acks != 0 && q.TimeoutMillis > 0 {
		wait = max(time.Second, time.Duration(q.TimeoutMillis)*time.Millisecond)
	}
	r.within(wait)
	var waits []func()
	var failed error
	p.Topics = make([]kmsg.ProduceResponseTopic, len(q.Topics))
	for i, in := range q.Topics {
		t := r.topic(in.Topic, aofhttp.Append)
		t.err = cmp.Or(checkProduce(q), t.err)
		p.Topics[i].Topic, p.Topics[i].Partitions = in.Topic, make([]kmsg.ProduceResponseTopicPartition, len(in.Partitions))
		for j, part := range in.Partitions {
			out := &p.Topics[i].Partitions[j]
			*out = kmsg.NewProduceResponseTopicPartition()
			out.Partition, out.BaseOffset = part.Partition, -1
			first, settle, err := produce(r, t, part)
			if out.ErrorCode, out.ErrorMessage = r.explain(err); err != nil {
				failed = err
				continue
			}
			waits = append(waits, func() {
				if out.ErrorCode, out.ErrorMessage = r.explain(settle(r.ctx, ack)); out.ErrorCode == 0 {
					out.BaseOffset = int64(first) - 1
				}
			})
		}
	}
	r.later = func() {
		for _, wait := range waits {
			wait()
		}
	}
	if q.Acks == 0 { // only a closed connection makes such a producer look for the leader
		if r.response = nil; failed != nil {
			r.fatal = fmt.Errorf("records with acks=0 were refused: %w", failed)
		}
	}
	return nil
}

func checkProduce(q *kmsg.ProduceRequest) error {
	switch {
	case q.Version < 3:
		return kerr.UnsupportedForMessageFormat
	case q.Acks < -1 || q.Acks > 1:
		return kerr.InvalidRequiredAcks
	case q.TransactionID != nil && *q.TransactionID != "":
		return errTransactions
	}
	return nil
}

// produce has the store accept the batch of one partition, and returns the seq of its first record.
func produce(r *request, t *topic, in kmsg.ProduceRequestTopicPartition) (first aof.Seq, _ settle, err error) {
	b, malformed := batch.Parse(in.Records)
	var numbered *table.Batch
	name, overtakes := partitionName{t.name, in.Partition}, false
	if b.ProducerID >= 0 && b.NumRecords > 0 {
		numbered = &table.Batch{
			Producer: b.ProducerID, Epoch: b.ProducerEpoch, Sequence: b.FirstSequence, Records: b.NumRecords,
		}
		overtakes = r.c.overtakes(name, numbered)
		defer func() { r.noteBatch(name, numbered, overtakes, err) }()
	}
	st, err := r.partition(t, in.Partition)
	if err = cmp.Or(err, malformed); err != nil {
		return 0, nil, err
	}
	limit, set := number(&t.Topic, maxMessageBytes)
	if !set {
		limit = defaultMaxMessage
	}
	if int64(len(in.Records)) > limit {
		return 0, nil, refusef(kerr.MessageTooLarge, "the record batch has %d bytes, and the topic's %s is %d",
			len(in.Records), maxMessageBytes, limit)
	}
	defer r.body.shrink(r.body.used)
	entries, err := b.Entries(r.s.limit, &r.body)
	if err != nil {
		return 0, nil, err
	}
	return r.s.engine.Append(r.ctx, st, entries, numbered, overtakes)
}

// overtakes reports whether b was sent behind a batch of the same producer that was refused, and will be sent again.
// Batches are only in flight together on one connection.
func (c *conn) overtakes(name partitionName, b *table.Batch) bool {
	refused, ok := c.refused[name]
	return ok && refused.Producer == b.Producer && refused.Epoch == b.Epoch && refused.Sequence != b.Sequence
}

// noteBatch records the result of a batch for overtakes.
func (r *request) noteBatch(name partitionName, b *table.Batch, overtakes bool, err error) {
	switch c := r.c; {
	case err == nil:
		delete(c.refused, name)
	case overtakes, errors.Is(err, table.ErrOutOfOrder), errors.Is(err, kerr.TopicAuthorizationFailed),
		checkTopicName(name.topic) != nil: // the client does not begin again with this batch
	case len(c.refused) >= maxPartitions:
		r.hangUp = true // the client then sends all its batches again, in order
	case c.refused == nil:
		c.refused = map[partitionName]table.Batch{name: *b}
	default:
		c.refused[name] = *b
	}
}
