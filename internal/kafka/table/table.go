// Package table holds the durable state of the Kafka listener: the partitions and settings of topics, the last batches
// of idempotent producers, and the offsets of groups. It hides their encoding, their limits and when they expire. It
// does no I/O, and its caller guards a Table with a lock.
package table

import (
	"errors"
	"maps"
	"slices"
	"time"
)

// Engine returns the object through which package aofkafka uses an *aof.Store. Package aof sets it, so that these calls
// stay out of its public API.
var Engine func(store any) any

// ErrLimit means that the table has no space for another producer, group or offset.
var ErrLimit = errors.New("the limit is reached")

// Topic is the stored state of a topic. Its slice and its map must not be changed.
type Topic struct {
	Streams  []uint32 // the ids of the partitions' streams; the first one identifies the topic
	Settings map[string]string
}

// Table is the state in memory. Only Apply and Sweep change it.
type Table struct {
	topics      map[uint32]Topic
	producers   map[writer][]Batch // oldest first
	groups      map[string]map[uint32]Offset
	offsetBytes int
}

// New returns an empty table.
func New() *Table {
	return &Table{topics: map[uint32]Topic{}, producers: map[writer][]Batch{}, groups: map[string]map[uint32]Offset{}}
}

// Topic returns the topic of a stream. A stream without stored state is a topic with one partition.
func (t *Table) Topic(stream uint32) Topic {
	if topic, ok := t.topics[stream]; ok {
		return topic
	}
	return Topic{Streams: []uint32{stream}}
}

// Apply makes the change of a record that has passed Check.
func (t *Table) Apply(record []byte) {
	switch c, _ := decode(record); {
	case c.topic.Streams != nil:
		t.topics[c.topic.Streams[0]] = c.topic
	case c.batch.Records > 0:
		t.remember(c.batch)
	default:
		for _, o := range c.offsets {
			t.setOffset(c.group, o)
		}
	}
}

// Sweep removes the producers that have expired, and all state of streams that have been deleted. It needs no record,
// because a table that is read again is swept again.
func (t *Table) Sweep(now time.Time, exists func(stream uint32) bool) {
	maps.DeleteFunc(t.topics, func(stream uint32, _ Topic) bool { return !exists(stream) })
	expired := now.Add(-ProducerAge).UnixMilli()
	maps.DeleteFunc(t.producers, func(w writer, last []Batch) bool {
		return last[len(last)-1].TimeMs <= expired || !exists(w.stream)
	})
	for group, offsets := range t.groups {
		for stream := range offsets {
			if !exists(stream) {
				t.setOffset(group, Offset{Stream: stream, Offset: NoOffset})
			}
		}
	}
}

// Size estimates the number of records in a snapshot.
func (t *Table) Size() int {
	return len(t.topics) + remembered*len(t.producers) + len(t.groups) + t.offsetBytes/recordBytes
}

// Parts divides the table for a snapshot: see statelog.Config.Parts.
func (t *Table) Parts() (parts []func() [][]byte) {
	parts = addParts(parts, t.topics, 100, func(records [][]byte, _ uint32, topic Topic) [][]byte {
		return append(records, topic.Record())
	})
	parts = addParts(parts, t.producers, 1000, func(records [][]byte, _ writer, last []Batch) [][]byte {
		for _, b := range last {
			records = append(records, b.Record())
		}
		return records
	})
	return addParts(parts, t.groups, 10, func(records [][]byte, group string, _ map[uint32]Offset) [][]byte {
		return append(records, offsetsRecords(group, t.Offsets(group))...)
	})
}

// addParts adds one part for every n keys that m has now.
func addParts[K comparable, V any](
	parts []func() [][]byte, m map[K]V, n int, add func([][]byte, K, V) [][]byte,
) []func() [][]byte {
	for keys := range slices.Chunk(slices.Collect(maps.Keys(m)), n) {
		parts = append(parts, func() (records [][]byte) {
			for _, key := range keys {
				if v, ok := m[key]; ok {
					records = add(records, key, v)
				}
			}
			return records
		})
	}
	return parts
}
