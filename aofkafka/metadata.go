package aofkafka

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
)

func metadata(r *request, q *kmsg.MetadataRequest, p *kmsg.MetadataResponse) {
	all := q.Topics == nil || q.Version == 0 && len(q.Topics) == 0
	if (all || len(q.Topics) > 0) && !r.catchUp() {
		return
	}
	brokers, leader := r.brokers()
	for _, b := range brokers {
		p.Brokers = append(p.Brokers, kmsg.MetadataResponseBroker{NodeID: b.id, Host: b.host, Port: b.port})
	}
	p.ClusterID, p.ControllerID = new(r.s.clusterID()), leader.id
	if all {
		for _, name := range r.s.store.StreamNames("") {
			if t := r.find(name, aofhttp.List); !isHidden(t.err) {
				p.Topics = append(p.Topics, describeTopic(r, t, leader))
			}
		}
	}
	for _, asked := range q.Topics {
		if asked.Topic != nil && *asked.Topic != "" || asked.TopicID == [16]byte{} {
			t := findOrCreate(r, *cmp.Or(asked.Topic, new("")), q.AllowAutoTopicCreation || q.Version < 4)
			p.Topics = append(p.Topics, describeTopic(r, t, leader))
			continue
		}
		described := describeTopic(r, findByID(r, asked.TopicID), leader)
		described.TopicID = asked.TopicID
		p.Topics = append(p.Topics, described)
	}
}

// catchUp makes sure that a machine which does not lead knows all topics that the leader has acknowledged. Otherwise a
// producer could spread its keys over too few partitions. If that fails, the client has to ask the other machine.
func (r *request) catchUp() bool {
	if r.notLeader != nil {
		r.within(2 * time.Second)
		if err := r.s.store.ConfirmCurrent(r.ctx); err != nil {
			r.fatal = fmt.Errorf("this machine is not the leader, and cannot confirm that it is current: %w", err)
		}
		r.within(requestWait)
	}
	return r.fatal == nil
}

// isHidden reports whether a stream is no topic for the caller.
func isHidden(err error) bool {
	return slices.ContainsFunc([]error{kerr.InvalidTopicException, kerr.TopicAuthorizationFailed, aof.ErrNotFound},
		func(e error) bool { return errors.Is(err, e) })
}

func findOrCreate(r *request, name string, create bool) *topic {
	t := r.find(name, aofhttp.List)
	switch {
	case !errors.Is(t.err, aof.ErrNotFound) || !create:
	case !r.may(aofhttp.Create, name):
		if r.may(aofhttp.Append, name) { // a producer waits for the topic without a message
			r.s.host.Admitted(r.login.attempt(r.caller.Name, name), r.need(aofhttp.Create, name))
		}
	case r.notLeader != nil: // without the connection, the client asks the leader next
		t.err, r.hangUp = r.notLeader, true
	default:
		t.err = r.audit("stream", name, "", func() error { return r.grow(t, 1, nil) })
		if errors.Is(t.err, aof.ErrExists) { // another client was faster
			t = r.find(name, aofhttp.List)
		}
	}
	return t
}

func findByID(r *request, id [16]byte) *topic {
	if st := r.s.engine.Stream(binary.BigEndian.Uint32(id[:])); st != nil {
		if t := r.find(st.Name(), aofhttp.List); !isHidden(t.err) && (t.err != nil || r.topicID(t) == id) {
			return t
		}
	}
	return &topic{err: kerr.UnknownTopicID}
}

func describeTopic(r *request, t *topic, leader broker) kmsg.MetadataResponseTopic {
	const topicBytes, partitionBytes = 128, 128
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.ErrorCode = &t.name, r.code(t.err)
	if t.err != nil || !r.fits(topicBytes+len(t.name)+len(t.Streams)*partitionBytes) {
		return out
	}
	one := kmsg.NewMetadataResponseTopicPartition()
	if one.Leader = leader.id; leader == noBroker {
		one.ErrorCode = r.code(r.notLeader)
	} else {
		one.Replicas, one.ISR = []int32{leader.id}, []int32{leader.id}
	}
	out.TopicID, out.Partitions = r.topicID(t), make([]kmsg.MetadataResponseTopicPartition, len(t.Streams))
	for i := range out.Partitions {
		one.Partition = int32(i)
		out.Partitions[i] = one
	}
	return out
}
