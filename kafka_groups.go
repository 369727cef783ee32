package aof

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/kafka/table"
)

// KafkaGroupPrefix begins the name under which a group of Kafka consumers appears among the consumers: the group
// "billing" is "kafka:billing". Such a consumer has an offset in each partition instead of a Position. While the group
// has no members, it can be deleted, and reset to the beginning, the end or a time.
const KafkaGroupPrefix = "kafka:"

// active returns the groups that have members.
func (e kafkaEngine) active() []string {
	if list := e.store.activeGroups.Load(); list != nil {
		return (*list)()
	}
	return nil
}

// markActive marks the groups that have members among sorted descriptions, and adds those that have no offset yet.
func (e kafkaEngine) markActive(all []ConsumerInfo) []ConsumerInfo {
	for _, group := range e.active() {
		info := newGroupInfo(group, &e.store.opts)
		i, found := slices.BinarySearchFunc(all, info, byConsumerName)
		if !found {
			all = slices.Insert(all, i, info)
		}
		all[i].Active = true
	}
	return all
}

func newGroupInfo(group string, o *Options) ConsumerInfo {
	return ConsumerInfo{Name: KafkaGroupPrefix + group, Names: []string{}, InBucket: o.Lease > 0, AcceptGaps: true}
}

func byConsumerName(a, b ConsumerInfo) int { return strings.Compare(a.Name, b.Name) }

// describe adds the groups to the descriptions of the other consumers, and sorts them all by name.
func (k *kafkaTable) describe(ctx context.Context, all []ConsumerInfo, o *Options) ([]ConsumerInfo, error) {
	groups := map[string][]table.Offset{}
	err := k.With(ctx, func() error {
		for _, name := range k.contents.Groups() {
			groups[name] = k.contents.Offsets(name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for name, offsets := range groups {
		info := newGroupInfo(name, o)
		for _, at := range offsets {
			if err := k.addLag(ctx, &info, at); err != nil {
				return nil, fmt.Errorf("find the lag of consumer %q: %w", info.Name, err)
			}
		}
		if slices.Sort(info.Names); len(info.Names) > 0 { // otherwise all its topics have been deleted
			info.Names = slices.Compact(info.Names)
			all = append(all, info)
		}
	}
	slices.SortFunc(all, byConsumerName)
	return all, nil
}

// addLag adds one partition to the description of a group.
func (k *kafkaTable) addLag(ctx context.Context, info *ConsumerInfo, at table.Offset) error {
	var s catalog.StreamState
	k.from.ledger.Read(func(c *catalog.Catalog) { s, _ = c.ByOrdinal(at.Stream) })
	lane, moved := k.from.journal.Lane(at.Stream), time.UnixMilli(at.MovedMs)
	if lane == nil || s.Deleted {
		return nil
	}
	topic, _, _ := strings.Cut(s.Name, "#")
	if info.Names = append(info.Names, topic); moved.After(info.Moved) {
		info.Moved = moved
	}
	next := uint64(at.Offset) + 1
	if first := lane.First(); next < first {
		next = first
		info.Gaps++
	}
	if next > lane.Durable() {
		return nil
	}
	oldest, err := k.timeOf(ctx, &s, recordID{at.Stream, next})
	switch {
	case errors.Is(err, ErrCorrupt), errors.Is(err, ErrTrimmed), errors.Is(err, ErrNotFound):
		oldest = moved // the nearest time that is known
	case err != nil:
		return err
	}
	now := k.now()
	info.Lag = max(info.Lag, now.Sub(oldest), time.Millisecond)
	info.Stalled = info.Stalled || min(now.Sub(oldest), now.Sub(moved)) >= stalledAfter
	return nil
}

// timeOf returns when a record was accepted. It caches the result, because the record of a group that stands still may
// be in the bucket, and the health checks ask every few seconds.
func (k *kafkaTable) timeOf(ctx context.Context, s *catalog.StreamState, id recordID) (time.Time, error) {
	const mostCached = 1 << 16
	k.mu.Lock()
	at, known := k.times[id]
	k.mu.Unlock()
	if known {
		return at, nil
	}
	at, _, err := k.from.readOne(ctx, id, s)
	if err != nil {
		return at, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.times) >= mostCached {
		clear(k.times)
	}
	k.times[id] = at
	return at, nil
}

// partitionsOf returns the streams of all topics in which a group has an offset. Some may be listed twice.
func (e kafkaEngine) partitionsOf(ctx context.Context, group string) (ids []uint32, err error) {
	var offsets []table.Offset
	if err := e.View(ctx, func(t *table.Table) { offsets = t.Offsets(group) }); err != nil {
		return nil, err
	}
	seen := map[string]bool{}
	for _, at := range offsets {
		st := e.Stream(at.Stream)
		if ids = append(ids, at.Stream); st == nil {
			continue
		}
		if name, _, _ := strings.Cut(st.name, "#"); !seen[name] {
			t, err := e.Topic(ctx, name)
			if err != nil && !errors.Is(err, ErrNotFound) {
				return nil, err
			}
			seen[name], ids = true, append(ids, t.Streams...)
		}
	}
	return ids, nil
}

// moveGroup sets the offsets of a group in all partitions of its topics, or removes them if to is nil.
func (e kafkaEngine) moveGroup(ctx context.Context, group string, to *Start) error {
	if to != nil && to.After != (Position{}) {
		return invalidf("a Kafka group has no Position; reset it to the beginning, the end or a time")
	}
	ids, err := e.partitionsOf(ctx, group)
	if err != nil {
		return err
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	offsets := make([]table.Offset, len(ids))
	for i, id := range ids {
		offsets[i] = table.Offset{Stream: id, Offset: table.NoOffset, MovedMs: e.store.opts.Now().UnixMilli()}
		st := e.Stream(id)
		if to == nil || st == nil {
			continue
		}
		b, last, err := e.Visible(ctx, st)
		if next := b.First; err == nil && !to.End {
			if !to.Time.IsZero() {
				next, err = st.SeqAt(ctx, to.Time)
			}
			last = min(last, next-1)
		}
		if offsets[i].Offset = int64(last); err != nil {
			return err
		}
	}
	settle, err := e.Change(ctx, func(t *table.Table) ([]byte, error) {
		if slices.Contains(e.active(), group) {
			return nil, invalidf("the Kafka group %q has members; stop its consumers first", group)
		} else if len(offsets) == 0 {
			return nil, errNoConsumer(KafkaGroupPrefix + group)
		}
		return t.Commit(group, offsets)
	})
	if err != nil {
		return err
	} else if e.store.opts.Lease > 0 {
		return settle(ctx, AckBucket)
	}
	return settle(ctx, AckDurable)
}
