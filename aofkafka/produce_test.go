package aofkafka_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofkafka"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/access"
	"github.com/aof2/aof/test/kit"
)

func TestKafkaRecordsAreOrdinaryRecords(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		records := []kmsg.Record{
			{TimestampDelta64: 1234, Key: []byte("k"), Value: []byte("v"), Headers: []kmsg.Header{
				{Key: "aof-type", Value: []byte("paid")}, {Key: "a", Value: []byte("1")},
			}},
			{TimestampDelta64: 253402300799999, Key: []byte{}},
			{TimestampDelta64: -62135596799999, Value: []byte{}, Headers: []kmsg.Header{{Key: "null"}}},
			{},
		}
		c.produce(batchOf(kmsg.RecordBatch{ProducerID: 7}, records...), 0)
		kit.Append(t, b.stream("orders"), []byte("from Go"))
		records = append(records, kmsg.Record{TimestampDelta64: time.Now().UnixMilli(), Value: []byte("from Go")})
		got := recordsOf(t, partitions(c.expect(fetch(0, 0), nil))[0])
		equal(t, "number of records", len(got), len(records))
		for i, r := range got {
			equal(t, "record", kmsg.Record{
				TimestampDelta64: r.TimestampDelta64, Key: r.Key, Value: r.Value, Headers: append([]kmsg.Header(nil), r.Headers...),
			}, records[i])
		}
		rec, err := kit.Reader(t, b.stream("orders"), aof.ReaderOptions{}).Next(t.Context())
		if err != nil || rec.Seq != 1 || rec.Type != "paid" || rec.Header("a") != "1" || string(rec.Key) != "k" ||
			rec.EventTime.UnixMilli() != 1234 || rec.Commit.Records != 0 {
			t.Errorf("the first record is %+v, %v", rec, err)
		}
	})
}

func TestProduceIsAcceptedWhileAnEarlierOneWaitsForItsSync(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		hold := b.disk.HoldSyncs()
		c.send(produce(-1, numbered(0, "a", "b")), produce(0, plain("c")), metadata(false), produce(1, numbered(2, "d")))
		c.waits(time.Second)
		equal(t, "next seq", b.stream("orders").Bounds().Next, 5)
		b.dial().has("")
		hold.Release()
		c.produced(nil, 0)
		c.receive(nil)
		c.produced(nil, 3)
		c.has("0:a 1:b 2:c 3:d")
	})
}

func TestADurableProduceDoesNotTimeOutBehindALongPoll(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		c.send(fetch(15*time.Second, 0), produce(-1, nil, numbered(0, "a")), outsider.commit(1))
		c.fetched(nil, "")
		c.produced(nil, 0)
		c.receive(nil)
	})
}

func TestARefusalWithoutAcksClosesTheConnection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		c.send(produce(-1, plain("a")), produce(0, nil, nil, plain("no such partition")))
		c.produced(nil, 0)
		c.closed()
	})
}

func TestPartitionsSucceedRepeatAndFailIndependently(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		c.expect(createPartitions(3), nil)
		c.expect(produce(-1, numbered(0, "a"), numbered(0, "b"), numbered(math.MaxInt32, "c", "d")), nil)
		c.send(produce(-1, numbered(5, "gap"), numbered(0, "b"), numbered(1, "e")))
		c.produced(kerr.OutOfOrderSequenceNumber, -1, 0, 2)
		c.has("0:a", "0:b", "0:c 1:d 2:e")

		one := kmsg.Record{Value: []byte("f")}
		c.produce(batchOf(kmsg.RecordBatch{ProducerID: 7, ProducerEpoch: 1}, one), 1)
		c.expect(produce(-1, numbered(1, "old")), kerr.InvalidProducerEpoch)
		c.expect(produce(2, plain("a")), kerr.InvalidRequiredAcks)
		c.expect(produce(-1, batchOf(kmsg.RecordBatch{ProducerID: -1}, kmsg.Record{Key: make([]byte, aof.MaxKey+1)})),
			kerr.MessageTooLarge)
	})
}

func TestARepeatWaitsForTheSameSync(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.produce(plain("a"), 0)
		hold, again := b.disk.HoldSyncs(), b.dial()
		c.send(produce(-1, numbered(0, "b")))
		c.produced(kerr.RequestTimedOut, -1)
		again.send(produce(-1, numbered(0, "b")))
		again.waits(time.Second)
		hold.Release()
		again.produced(nil, 1)
		c.has("0:a 1:b")
	})
}

func TestABatchAndItsSequenceNumberSurviveACrashTogether(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.produce(numbered(0, "a", "b"), 0)
		c.expect(outsider.commit(2, 0), nil)
		defer b.disk.HoldSyncs().Release()
		c.send(produce(-1, numbered(2, "c")))
		c.waits(0)
		for _, disk := range []*aoftest.Disk{b.disk.Kill(1), b.disk.Crash(1), b.disk.Crash(2)} {
			c := serveDisk(t, disk, nil).dial()
			c.produce(numbered(0, "a", "b"), 0)
			c.produce(numbered(2, "c"), 2)
			c.has("0:a 1:b 2:c", "")
			c.committed(2, 0)
		}
	})
}

func TestStateSurvivesASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.produce(numbered(0, "a"), 0)
		c.expect(alter("segment.ms=5"), nil)
		c.expect(outsider.commit(1, 0), nil)
		const batches = 4200 // more than a state stream keeps
		for sequence := range int32(batches) {
			c.send(produce(0, nil, numbered(sequence, "")))
		}
		c.send(produce(-1, nil, numbered(batches, "")))
		c.produced(nil, batches)
		kit.PassTime(2 * time.Minute)
		if !slices.ContainsFunc(b.store.Packs(), func(p aof.PackInfo) bool { return p.LiveBytes < p.DataBytes }) {
			t.Fatal("the state stream was not trimmed, so there was no snapshot")
		}

		c = serveDisk(t, b.disk.Crash(1), nil).dial()
		c.send(produce(-1, numbered(0, "a"), numbered(batches-4, "")))
		c.produced(nil, 0, batches-4)
		c.committed(1, 0)
		equal(t, "segment.ms", c.setting("segment.ms"), "5")
	})
}

func TestAnExpiredProducerContinuesAnywhere(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		o := aoftest.Small()
		skew := kit.SkewedClock(o, 0)
		_, c := start(t, o)
		c.produce(numbered(0, "a"), 0)
		skew.Store(int64(23 * time.Hour))
		kit.PassTime(2 * time.Minute)
		c.expect(produce(-1, numbered(9, "b")), kerr.OutOfOrderSequenceNumber)
		skew.Store(int64(24 * time.Hour))
		kit.PassTime(2 * time.Minute)
		c.produce(numbered(9, "b"), 1)
	})
}

func TestProducerIDsAreNotCounted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ids := map[int64]bool{}
		for range 2 {
			p := serveDisk(t, aoftest.NewDisk(t), nil).dial().expect(&kmsg.InitProducerIDRequest{}, nil)
			ids[p.(*kmsg.InitProducerIDResponse).ProducerID] = true
		}
		equal(t, "different ids from two new stores", len(ids), 2)
	})
}

func TestNoBatchOvertakesARefusedOne(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, nil)
		damaged := numbered(0, "a")
		damaged[len(damaged)-2]++
		c.expect(produce(-1, damaged), kerr.CorruptMessage)
		c.expect(produce(-1, numbered(1, "b")), kerr.OutOfOrderSequenceNumber)
		c.expect(produce(-1, numbered(2, "c")), kerr.OutOfOrderSequenceNumber)
		c.produce(numbered(0, "a"), 0)
		c.produce(numbered(1, "b"), 1)
	})
}

func TestAFailedSyncIsNoSuccess(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.produce(numbered(0, "a"), 0)
		b.disk.FailSyncs(-1)
		c.send(produce(-1, numbered(1, "b")))
		c.produced(kerr.RequestTimedOut, -1)
		b.logged("a Kafka request failed", "request=Produce")
		c.send(produce(-1, numbered(1, "b")))
		if code := c.next().(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != kerr.RequestTimedOut.Code &&
			code != kerr.KafkaStorageError.Code {
			t.Errorf("the repeat has the code %d", code)
		}
		c.has("0:a")
		b.disk.FailSyncs(0)
		b.abort()
		kit.Expect(t, "close", b.store.Close(), aof.ErrReadOnly)

		c = serveDisk(t, b.disk.Crash(1), nil).dial()
		c.produce(numbered(1, "b"), 1)
		c.has("0:a 1:b")
	})
}

func TestAFullStoreIsAStorageError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		b.disk.SetFree(0)
		value := string(kit.Noise(1, 4000))
		for sequence := range int32(1000) {
			c.send(produce(-1, numbered(sequence, value)))
			if code := c.next().(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; code != 0 {
				kit.Expect(t, "produce", kerr.ErrorForCode(code), kerr.KafkaStorageError)
				b.logged("a Kafka request failed", "request=Produce")
				b.disk.SetFree(-1)
				kit.PassTime(time.Minute)
				c.produce(numbered(sequence, value), int64(sequence))
				return
			}
		}
		t.Fatal("the disk never fills")
	})
}

// zipped returns a batch with one compressed record of that size.
func zipped(t *testing.T, size int) []byte {
	t.Helper()
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(plain(padded("z", size))[61:])
	kit.Expect(t, "compress", errors.Join(err, w.Close()), nil)
	return batchOf(kmsg.RecordBatch{Attributes: 1, ProducerID: -1, NumRecords: 1, Records: out.Bytes()})
}

func TestLimitsApplyToEachBatch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		_, c := start(t, &aof.Options{HotFileSize: 256 << 10, MaxRecord: 100 << 10, MaxBatch: 128 << 10})
		c.expect(alter("max.message.bytes=1000"), nil)
		c.expect(produce(-1, plain(strings.Repeat("x", 1000))), kerr.MessageTooLarge)
		c.expect(produce(-1, zipped(t, 129<<10)), kerr.MessageTooLarge)
		c.expect(produce(-1, zipped(t, 101<<10)), kerr.MessageTooLarge)
		c.expect(produce(-1, zipped(t, 90<<10), zipped(t, 90<<10)), nil)
		c.has("0:z", "0:z")
	})
}

func TestRequestsShareTheMemoryBudgetWithHTTP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const whole = 4 << 20
		b := serve(t, aoftest.Memory(t, &aof.Options{HotFileSize: 1 << 20}), aofkafka.Options{}, whole)
		c, large := b.dial(), produce(-1, plain(padded("a", 200<<10)))
		c.expect(createTopic("orders", 1), nil)
		var others [2]access.Ticket // the first has the caller's share, and the second is the outsized request
		for i := range others {
			refuse := func(_ bool, _ int64, why string) error { return errors.New(why) }
			kit.Expect(t, "enter", b.http.Host().Budget.Enter(&others[i], "everybody", 1, false, refuse), nil)
			kit.Expect(t, "hold", others[i].Bodies.Hold(whole/2), nil)
		}
		c.produce(plain("a small request needs nothing from the budget"), 0)

		refused := b.dial()
		refused.send(large)
		refused.closed()
		b.logged("a Kafka request failed", "memory limit")

		go c.write(encode(large, 9, 1))
		c.waiting = []pending{{1, large.ResponseKind()}}
		c.waits(time.Second)
		others[0].Leave()
		others[1].Leave()
		c.prompt().produced(nil, 1)
	})
}

// The store's background work begins with the first append, which a table full of expired producers would refuse.
func TestProducersExpireBeforeTheFirstAppendAfterARestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		b, c := start(t, nil)
		c.produce(numbered(0, "a"), 0)
		o := aoftest.Small()
		kit.SkewedClock(o, 25*time.Hour)
		serveDisk(t, b.disk.Crash(1), o).dial().produce(numbered(9, "b"), 1)
	})
}

func TestAnOutageAfterARestartDoesNotStopProducers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.HotBudget, o.LocalAge, o.UploadEvery = kit.LeastBudget, time.Minute, time.Second
		b, c := start(t, o)
		c.produce(numbered(0, "a"), 0)
		c.expect(outsider.commit(1, 0), nil)
		kit.Expect(t, "seal", b.store.Seal(t.Context()), nil)
		kit.PassTime(time.Hour)
		equal(t, "local packs", kit.Local(b.store), 0)
		packs := len(b.store.Packs())
		kit.PassTime(time.Hour)
		equal(t, "packs of an idle store", len(b.store.Packs()), packs)

		disk := b.disk.Crash(1)
		bucket.SetScript(kit.Away)
		defer bucket.SetScript(nil)
		c = serveDisk(t, disk, o).dial()
		c.produce(numbered(1, "b"), 1)
		c.committed(1, 0)
	})
}
