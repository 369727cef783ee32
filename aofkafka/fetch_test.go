package aofkafka_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestLongPolls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, producer := start(t, nil)
		c := b.dial()
		c.send(fetch(2*time.Second, 0, 0))
		c.waits(2*time.Second - time.Millisecond)
		kit.PassTime(time.Millisecond)
		c.prompt().fetched(nil, "", "")

		hold := b.disk.HoldSyncs()
		c.send(fetch(time.Minute, 0, 0))
		producer.send(produce(-1, nil, plain("a")))
		c.waits(time.Second)
		hold.Release()
		equal(t, "high watermark", c.prompt().fetched(nil, "", "0:a")[1].HighWatermark, 1)

		q := fetch(time.Minute, 0, 0)
		q.MinBytes = 1000
		c.send(q)
		kit.Append(t, b.stream("orders"), []byte("b"))
		c.waits(time.Second)
		kit.Append(t, b.stream("orders#1"), []byte(padded("c", 1000)))
		c.prompt().fetched(nil, "0:b", "0:a 1:c")

		c.send(fetch(time.Minute, 1))
		c.waits(time.Second)
		b.dial().expect(deleteTopic(), nil)
		c.prompt().fetched(kerr.UnknownTopicOrPartition, "")
	})
}

func TestALongPollEndsWithItsConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.send(fetch(time.Minute, 0))
		c.waits(time.Second)
		kit.Expect(t, "close", c.net.Close(), nil)
		synctest.Wait()
		equal(t, "connections", b.Stats().Connections, 0)
	})
}

func TestOffsetsOutOfRange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		c.produce(plain("a", "b", "c"), 0)
		c.expect(deleteRecords(4), kerr.OffsetOutOfRange)
		c.expect(deleteRecords(2), nil)
		for _, offset := range []int64{math.MinInt64, -1, 1, 4, math.MaxInt64} {
			c.send(fetch(time.Minute, offset))
			c.prompt().fetched(kerr.OffsetOutOfRange, "")
		}
		c.send(fetch(0, 2))
		equal(t, "first offset", c.fetched(nil, "2:c")[0].LogStartOffset, 2)
		c.expect(deleteRecords(-1), nil)
		equal(t, "ends", [2]int64{c.offsetAt(-2), c.offsetAt(-1)}, [2]int64{3, 3})

		q := fetch(0, 3)
		equal(t, "session", c.expect(q, nil).(*kmsg.FetchResponse).SessionID, 0)
		q.SessionID, q.SessionEpoch = 1, 1
		c.expect(q, kerr.FetchSessionIDNotFound)
	})
}

func TestFetchLimitsAndFairness(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		three := plain(padded("a", 1000), padded("b", 1000), padded("c", 1000))
		c.expect(produce(-1, three, three), nil)
		limited := func(whole, each int32) *kmsg.FetchRequest {
			q := fetch(time.Minute, 0, 0)
			q.MaxBytes, q.Topics[0].Partitions[0].PartitionMaxBytes = whole, each
			q.Topics[0].Partitions[1].PartitionMaxBytes = each
			return q
		}
		for _, limits := range [][2]int32{{1, 1 << 20}, {1 << 20, 1}, {0, 0}} { // each record exceeds them
			c := b.dial()
			c.send(limited(limits[0], limits[1]), limited(limits[0], limits[1]), limited(limits[0], limits[1]))
			c.prompt().fetched(nil, "0:a", "")
			c.fetched(nil, "", "0:a")
			c.fetched(nil, "0:a", "")
		}
		c.send(limited(3500, 2500), limited(1<<20, 2500))
		c.fetched(nil, "0:a 1:b", "0:a")
		c.fetched(nil, "0:a 1:b", "0:a 1:b")
	})
}

// A fetch that has waited for a second checks its token whenever it wakes up, which shows how often it does.
func TestAFetchDoesNotSpinOnARecordThatDoesNotFit(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, _ := start(t, nil)
		c, q := b.login("may read"), fetch(5*time.Second, 0, 0)
		q.MinBytes, q.Topics[0].Partitions[1].PartitionMaxBytes = 10_000, 100
		c.send(q)
		kit.Append(t, b.stream("orders"), []byte("a"))
		c.waits(2 * time.Second)
		b.revokeAt.Store(b.checks.Load() + 10)
		kit.Append(t, b.stream("orders#1"), []byte(padded("b", 200)))
		c.waits(time.Second)
		c.fetched(nil, "0:a", "")
	})
}

func TestOffsetsByTime(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		began := time.Now().UnixMilli()
		equal(t, "offset in an empty partition", c.offsetAt(0), -1)
		c.produce(plain("a", "b"), 0)
		kit.PassTime(time.Second)
		c.produce(batchOf(kmsg.RecordBatch{ProducerID: -1, FirstTimestamp: 5}, kmsg.Record{}), 2) // the store's time counts
		for timestamp, want := range map[int64]int64{
			-2: 0, -1: 3, 0: 0, began: 0, began + 1: 2, began + 1000: 2, began + 1001: -1, math.MaxInt64: -1,
		} {
			if got := c.offsetAt(timestamp); got != want {
				t.Errorf("the offset at %d is %d, want %d", timestamp, got, want)
			}
		}
	})
}

const historyRecords = 150

// withHistory returns a server whose first partition has records from kit.Fill, which are only in packs.
func withHistory(t *testing.T, o *aof.Options) (*broker, *client) {
	t.Helper()
	o.HotBudget = kit.LeastBudget
	b, _ := start(t, o)
	kit.Fill(t, b.stream("orders"), historyRecords, 800)
	filler := kit.Create(t, b.store, "filler")
	for slices.ContainsFunc(b.store.Files(), func(f aof.FileInfo) bool {
		return slices.ContainsFunc(f.Runs, func(r aof.RunInfo) bool { return r.Stream == "orders" })
	}) {
		kit.Fill(t, filler, 1, 20_000)
		synctest.Wait()
	}
	b.abort()
	kit.Expect(t, "close", b.store.Close(), nil) // which forgets the records in memory
	b = serveDisk(t, b.disk, o)
	c := b.dial()
	c.expect(metadata(false), nil) // which reads the state
	return b, c
}

// inBucket is withHistory for records that are only in the bucket.
func inBucket(t *testing.T) (*objecttest.Memory, *broker, *client) {
	t.Helper()
	bucket, o := kit.WithBucket()
	o.HydrateAskedOnly = true
	b, c := withHistory(t, o)
	kit.Expect(t, "upload", b.store.Upload(t.Context()), nil)
	kit.Evict(t, b.store)
	equal(t, "local packs", kit.Local(b.store), 0)
	t.Cleanup(func() { bucket.SetScript(nil) })
	return bucket, b, c
}

// consume fetches the history in small pieces from an offset on. It returns the next offset, and the first error.
func (c *client) consume(offset int64) (int64, error) {
	c.t.Helper()
	for range 2000 {
		q := fetch(100*time.Millisecond, offset)
		q.MaxBytes = 10_000
		c.send(q)
		part := partitions(c.next())[0]
		for _, r := range recordsOf(c.t, part) {
			if r.offset != offset || strings.TrimRight(string(r.Value), ".") != kit.Text(aof.Seq(offset+1)) {
				c.t.Fatalf("at offset %d, got offset %d with %.20q", offset, r.offset, r.Value)
			}
			offset++
		}
		if part.ErrorCode != 0 || offset == historyRecords {
			return offset, kerr.ErrorForCode(part.ErrorCode)
		}
	}
	c.t.Fatalf("the consumer is stuck at offset %d without an error", offset)
	return 0, nil
}

func TestASlowBucketDoesNotHoldUpOtherPartitions(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bucket, b, c := inBucket(t)
		bucket.SetScript(kit.Slow(time.Second)) // longer than any fetch of consume waits
		kit.Append(t, b.stream("orders#1"), []byte("hot"))
		c.send(fetch(time.Minute, 0, 0))
		kit.PassTime(50 * time.Millisecond)
		c.prompt().fetched(nil, "", "0:hot")
		b.dial().expect(fetch(0, 0), nil)      // Shutdown has to close the reader of this connection
		for _, from := range []int64{100, 0} { // the consumer seeks while its reader waits
			_, err := c.consume(from)
			kit.Expect(t, "consume", err, nil)
		}
		equal(t, "offset by time", c.offsetAt(0), 0)
	})
}

func TestOneFetchReadsSeveralPartitionsFromTheBucket(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bucket, _, c := inBucket(t)
		bucket.SetScript(kit.Slow(time.Second))
		q := fetch(time.Minute, 0)
		q.Topics = append(q.Topics, fetch(0, 0).Topics...)
		q.MinBytes, q.Topics[1].Topic = historyRecords*800+20_000, "filler"
		for _, topic := range c.expect(q, nil).(*kmsg.FetchResponse).Topics {
			if records := recordsOf(t, topic.Partitions[0]); len(records) == 0 || records[0].offset != 0 {
				t.Errorf("%s has %d records", topic.Topic, len(records))
			}
		}
	})
}

func TestAnUnreachableBucketIsAStorageError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bucket, b, c := inBucket(t)
		bucket.SetScript(kit.Away)
		offset, err := c.consume(0)
		kit.Expect(t, "consume", err, kerr.KafkaStorageError)
		b.logged("a Kafka request failed", "request=Fetch")
		c.expect(listOffsets(0), kerr.KafkaStorageError)
		bucket.SetScript(nil)
		kit.PassTime(time.Minute)
		_, err = c.consume(offset)
		kit.Expect(t, "consume", err, nil)
	})
}

func TestAMissingObjectIsAStorageError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bucket, _, c := inBucket(t)
		bucket.SetScript(kit.Fails(objecttest.Get, "", objecttest.Fault{Kind: objecttest.Lie}))
		_, err := c.consume(0)
		kit.Expect(t, "consume", err, kerr.KafkaStorageError)
	})
}

func TestDamageIsAnErrorAndNoGap(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := withHistory(t, aoftest.Small())
		b.disk.ExpectDamage()
		kit.HarmPack(b.disk, b.store.Packs()[1].Path)
		offset, err := c.consume(0)
		kit.Expect(t, "consume", err, kerr.KafkaStorageError)
		if offset == 0 {
			t.Error("the records before the damage were not delivered")
		}
		b.logged("a Kafka request failed", "request=Fetch")
		kit.Append(t, b.stream("orders#1"), []byte("intact"))
		c.send(fetch(time.Minute, offset, 0))
		c.prompt().fetched(kerr.KafkaStorageError, "", "0:intact")
	})
}

// A client that is told that its group has no offset, or that its offset is out of range, resets its position.
func TestUnreadableStateIsAnErrorAndNoReset(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.expect(outsider.commit(0, 0), nil)
		kit.Expect(t, "seal", b.store.Seal(t.Context()), nil)
		synctest.Wait()
		disk := b.disk.Crash(1)
		disk.ExpectDamage()
		store := disk.Open(aoftest.Small())
		kit.Expect(t, "close", store.Close(), nil)
		pack := b.store.Packs()[0].Path
		disk.Write(pack, make([]byte, len(disk.Read(pack))), 0)
		for _, f := range b.store.Files() {
			if len(f.Runs) > 0 {
				disk.Write(f.Path, make([]byte, f.DataBytes-4096), 4096)
			}
		}
		c = serveDisk(t, disk, nil).dial()
		c.expect(offsetFetch(), kerr.CoordinatorLoadInProgress)
		c.expect(fetch(0, 0, 0), kerr.KafkaStorageError)
		c.expect(metadata(true, "orders"), kerr.LeaderNotAvailable)
	})
}
