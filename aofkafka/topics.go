package aofkafka

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofhttp"
	"github.com/aof2/aof/internal/kafka/table"
)

// maxPartitions is the most partitions of one topic. They are created in one commit.
const maxPartitions = 10_000

var topicCharacters = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)

// checkTopicName applies Kafka's rules. They exclude "#", so the stream of a partition is never a topic itself.
func checkTopicName(name string) error {
	if len(name) > 249 || name == "." || name == ".." || aof.IsReservedStream(name) || !topicCharacters.MatchString(name) {
		return errTopicName
	}
	return nil
}

var errTopicName = refusef(kerr.InvalidTopicException,
	`a topic's name has 1 to 249 ASCII letters, digits, ".", "_" and "-", and is not that of a reserved stream`)

// topic is a topic that a request names, or the reason why the request cannot use it.
type topic struct {
	table.Topic
	name string
	err  error
}

// partitionName is a partition as a request names it.
type partitionName struct {
	topic string
	n     int32
}

// find looks up a topic for which the caller has a permission, also on a follower.
func (r *request) find(name string, right aofhttp.Right) *topic {
	t := &topic{name: name, err: checkTopicName(name)}
	if t.err == nil {
		t.err = r.need(right, name)
	}
	if t.err == nil {
		t.Topic, t.err = r.s.engine.Topic(r.ctx, name)
	}
	return t
}

// topic is find for a request that only the leader serves.
func (r *request) topic(name string, right aofhttp.Right) *topic {
	if r.notLeader != nil {
		return &topic{name: name, err: r.notLeader}
	}
	return r.find(name, right)
}

// partition returns the stream of a partition.
func (r *request) partition(t *topic, n int32) (*aof.Stream, error) {
	if t.err != nil {
		return nil, t.err
	} else if n < 0 || int(n) >= len(t.Streams) {
		return nil, kerr.UnknownTopicOrPartition
	}
	st := r.s.engine.Stream(t.Streams[n])
	if st == nil {
		if len(r.s.admin) == 0 && r.s.engine.Stream(t.Streams[0]) != nil { // otherwise the whole topic is being deleted
			_ = r.noteFailure(fmt.Errorf("the stream %s#%d has been deleted, but is a partition of its topic. "+
				"Delete the topic and create it again", t.name, n))
		}
		return nil, kerr.UnknownTopicOrPartition
	}
	return st, nil
}

// topicID begins with the id of the topic's first stream. The rest tells apart streams with the same id in two stores.
func (r *request) topicID(t *topic) (id [16]byte) {
	if st := r.s.engine.Stream(t.Streams[0]); st != nil {
		kbin.AppendInt64(kbin.AppendUint32(id[:0], t.Streams[0]), int64(st.Begin().Stream))
	}
	return id
}

// grow gives a topic that number of partitions, and creates it if it has none.
func (r *request) grow(t *topic, partitions int, retention *aof.Retention) error {
	var names []string
	for n := len(t.Streams); n < partitions; n++ {
		if names = append(names, fmt.Sprint(t.name, "#", n)); n == 0 {
			names[0] = t.name
		}
	}
	settle, err := r.s.engine.Grow(r.ctx, &t.Topic, names, &aof.StreamOptions{Retention: retention})
	switch {
	case errors.Is(err, aof.ErrTooLarge):
		return refusef(kerr.InvalidPartitions, "%d partitions cannot be created at once: %v", len(names), err)
	case errors.Is(err, aof.ErrExists):
		if _, missing := r.s.store.Stream(r.ctx, t.name); missing != nil || names[0] != t.name {
			// Clients take TOPIC_ALREADY_EXISTS for a success.
			return refusef(kerr.InvalidPartitions, "a partition needs the name of another stream; remove that: %v", err)
		}
		return err
	case err != nil:
		return err
	}
	return settle(r.ctx, r.s.ack)
}

// changeTopic audits a change of an existing topic. Such changes have several steps, so they run one at a time.
func (r *request) changeTopic(name string, right aofhttp.Right, settings string, change func(*topic) error) error {
	if t := r.topic(name, right); t.err != nil {
		return t.err
	}
	select {
	case r.s.admin <- struct{}{}:
		defer func() { <-r.s.admin }()
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
	t := r.topic(name, right)
	if t.err != nil {
		return t.err
	}
	return r.audit("stream", name, settings, func() error { return change(t) })
}

// eachStream changes the streams that still exist, many at a time so that they share syncs.
func (r *request) eachStream(ids []uint32, change func(*aof.Stream) error) error {
	for some := range slices.Chunk(ids, 256) {
		errs := make([]error, len(some))
		var changing sync.WaitGroup
		for i, id := range some {
			if st := r.s.engine.Stream(id); st != nil {
				changing.Go(func() { errs[i] = change(st) })
			}
		}
		if changing.Wait(); cmp.Or(errs...) != nil {
			return cmp.Or(errs...)
		}
	}
	return nil
}

// commit changes the table, and waits until no failover can undo that.
func (r *request) commit(build func(*table.Table) ([]byte, error)) error {
	settle, err := r.s.engine.Change(r.ctx, build)
	if err != nil {
		return err
	}
	return settle(r.ctx, r.s.ack)
}

// confirm waits until no failover can undo the metadata changes so far. The journal is uploaded in order, so it waits
// for a record that follows them.
func (r *request) confirm() error {
	if r.s.ack != aof.AckBucket {
		return nil
	}
	return unsettled(r.commit(func(*table.Table) ([]byte, error) { return table.OffsetsRecord(""), nil }))
}

// confirmTable waits until no failover can undo what the request has seen in the table, which may be the change of
// another request. It writes nothing.
func (r *request) confirmTable() error {
	if r.s.ack != aof.AckBucket {
		return nil
	}
	return r.commit(func(*table.Table) ([]byte, error) { return nil, nil })
}
