package table

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/test/kit/testsize"
)

func always(uint32) bool { return true }

func snapshot(t *Table) (records [][]byte) {
	for _, part := range t.Parts() {
		records = append(records, part()...)
	}
	return records
}

func replay(t *testing.T, records [][]byte) *Table {
	t.Helper()
	all := New()
	for _, record := range records {
		if err := Check(record); err != nil {
			t.Fatalf("%q: %v", record, err)
		}
		all.Apply(record)
	}
	return all
}

func TestAdmit(t *testing.T) {
	t.Parallel()
	all, next := New(), uint64(1)
	for i, step := range []struct {
		epoch             int16
		sequence, records int32
		overtakes         bool
		repeats           uint64
		err               error
	}{
		{sequence: 9, records: 1, overtakes: true, err: ErrOutOfOrder},
		{sequence: 7, records: 2}, // an unknown producer may begin anywhere
		{sequence: 7, records: 2, repeats: 1},
		{sequence: 7, records: 1, err: ErrOutOfOrder},
		{sequence: 10, records: 1, err: ErrOutOfOrder},
		{sequence: 9, records: 1, overtakes: true}, // the sequence numbers of a known producer suffice
		{sequence: 10, records: 1},
		{sequence: 11, records: 1},
		{sequence: 12, records: 1},
		{sequence: 7, records: 2, repeats: 1}, // the fifth last
		{sequence: 13, records: 1},
		{sequence: 7, records: 2, err: ErrOutOfOrder},
		{sequence: 9, records: 1, repeats: 3},
		{epoch: 1, sequence: 13, records: 1, err: ErrOutOfOrder},
		{epoch: 1, sequence: 14, records: 1, err: ErrOutOfOrder},
		{epoch: 1, records: math.MaxInt32},
		{sequence: 13, records: 1, err: ErrOldEpoch},
		{epoch: 1, sequence: math.MaxInt32, records: 3},
		{epoch: 1, sequence: 3, records: 1, err: ErrOutOfOrder},
		{epoch: 1, sequence: 2, records: 1},
	} {
		b := Batch{Producer: 1, Stream: 1, Epoch: step.epoch, Sequence: step.sequence, Records: step.records}
		first, err := all.Admit(&b, step.overtakes)
		if first != step.repeats || !errors.Is(err, step.err) {
			t.Fatalf("step %d, %+v: %d, %v", i, step, first, err)
		} else if first == 0 && err == nil {
			record := b.Record()
			SetFirst(record, next)
			all.Apply(record)
			next += uint64(b.Records)
		}
	}
	for _, other := range []Batch{{Producer: 2, Stream: 1, Records: 1}, {Producer: 1, Stream: 2, Records: 1}} {
		if first, err := all.Admit(&other, false); first != 0 || err != nil {
			t.Errorf("%+v: %d, %v", other, first, err)
		}
	}
}

func TestOnlyNewProducersAreRefusedAtTheLimit(t *testing.T) {
	t.Parallel()
	all, known := New(), []Batch{{Records: 1, First: 1}}
	all.producers = make(map[writer][]Batch, MaxProducers)
	for id := range int64(MaxProducers) {
		all.producers[writer{producer: id}] = known
	}
	if _, err := all.Admit(&Batch{Producer: MaxProducers, Records: 1}, false); !errors.Is(err, ErrLimit) {
		t.Errorf("a new producer: %v", err)
	}
	if _, err := all.Admit(&Batch{Sequence: 1, Records: 1}, false); err != nil {
		t.Errorf("a known producer: %v", err)
	}
}

func TestLimitsOfOffsets(t *testing.T) {
	t.Parallel()
	expect := func(all *Table, want error, group string, offsets ...Offset) {
		t.Helper()
		if _, err := all.Commit(group, offsets); !errors.Is(err, want) {
			t.Errorf("commit to group %s: %v, want %v", group, err, want)
		}
	}
	groups, large, metadata := New(), New(), strings.Repeat("x", 1<<20-64)
	for i := range MaxGroups {
		groups.setOffset(fmt.Sprint(i), Offset{})
	}
	expect(groups, ErrLimit, "new", Offset{})
	expect(groups, nil, "0", Offset{Stream: 1})

	for stream := range uint32(MaxOffsetBytes >> 20) {
		large.setOffset("g", Offset{Stream: stream, Metadata: metadata})
	}
	expect(large, ErrLimit, "g", Offset{Stream: 100})
	expect(large, nil, "g", Offset{Offset: 1, Metadata: metadata})
	expect(large, nil, "g", Offset{Offset: NoOffset}, Offset{Stream: 100})
	expect(large, ErrLimit, "g", Offset{Offset: NoOffset}, Offset{Offset: NoOffset},
		Offset{Stream: 100, Metadata: metadata}, Offset{Stream: 101})
}

func TestCommitStoresOnlyChanges(t *testing.T) {
	t.Parallel()
	all := New()
	for i, step := range []struct {
		offsets []Offset
		writes  bool
		want    Offset
	}{
		{[]Offset{{Offset: -7, MovedMs: 1}}, false, Offset{Offset: NoOffset}},
		{[]Offset{{Offset: 5, MovedMs: 2}}, true, Offset{Offset: 5, MovedMs: 2}},
		{[]Offset{{Offset: 5, MovedMs: 3}}, false, Offset{Offset: 5, MovedMs: 2}},
		{[]Offset{{Offset: 5, MovedMs: 4, Metadata: "m"}}, true, Offset{Offset: 5, MovedMs: 2, Metadata: "m"}},
		{[]Offset{{Offset: 0, MovedMs: 5}}, true, Offset{MovedMs: 5}},
		{[]Offset{{Offset: 9, MovedMs: 6}, {MovedMs: 6}}, false, Offset{MovedMs: 5}}, // the last one counts
		{[]Offset{{Offset: -7}}, true, Offset{Offset: NoOffset}},
	} {
		record, err := all.Commit("g", step.offsets)
		if record != nil {
			all.Apply(record)
		}
		if got := all.Offset("g", 0); err != nil || got != step.want || (record != nil) != step.writes {
			t.Errorf("step %d: %+v after the record %q, %v", i, got, record, err)
		}
	}
	if !reflect.DeepEqual(all, New()) {
		t.Errorf("a removed offset has left %+v", all)
	}
}

func TestSweepRemovesExpiredProducersAndDeletedStreams(t *testing.T) {
	t.Parallel()
	kept := [][]byte{
		(&Topic{Streams: []uint32{1, 3}}).Record(),
		(&Batch{Producer: 1, Stream: 1, Records: 1, First: 1, TimeMs: 0}).Record(),
		(&Batch{Producer: 1, Stream: 1, Records: 1, First: 2, TimeMs: 1}).Record(),
		OffsetsRecord("both", Offset{Stream: 1, Offset: 4}),
	}
	all := replay(t, append(slices.Clone(kept),
		(&Topic{Streams: []uint32{2, 4}}).Record(),
		(&Batch{Producer: 2, Stream: 1, Records: 1, First: 3, TimeMs: 0}).Record(),
		(&Batch{Producer: 1, Stream: 2, Records: 1, First: 1, TimeMs: 1}).Record(),
		OffsetsRecord("both", Offset{Stream: 2}), OffsetsRecord("gone", Offset{Stream: 2})))
	all.Sweep(time.UnixMilli(0).Add(ProducerAge), func(stream uint32) bool { return stream != 2 })
	if want := replay(t, kept); !reflect.DeepEqual(all, want) {
		t.Errorf("got %+v, want %+v", all, want)
	}
}

// someRecord returns a change of few keys, so that they are often overwritten. n increases with each call.
func someRecord(r *rand.Rand, n int) []byte {
	stream := r.Uint32N(3)
	switch r.IntN(4) {
	case 0:
		return (&Topic{Streams: []uint32{stream, r.Uint32()}, Settings: map[string]string{"n": fmt.Sprint(n)}}).Record()
	case 1:
		return OffsetsRecord(fmt.Sprint(r.IntN(14)), Offset{
			Stream: stream, Offset: r.Int64N(4) - 1, MovedMs: int64(n), Metadata: strings.Repeat("m", r.IntN(2)*recordBytes),
		})
	default:
		return (&Batch{Producer: r.Int64N(2), Stream: stream, Sequence: r.Int32(), Records: 1, First: uint64(n + 1)}).Record()
	}
}

// The state stream is trimmed at any record up to the first of a snapshot, whose parts alternate with other changes.
func TestEverySuffixWithASnapshotRebuildsTheTable(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Pick[uint64](t, 4, 300) {
		r, all := rand.New(rand.NewPCG(seed, 1)), New()
		var log [][]byte
		write := func(records ...[]byte) {
			for _, record := range records {
				all.Apply(record)
				log = append(log, record)
			}
		}
		change := func(n int) {
			for range n {
				write(someRecord(r, len(log)))
			}
		}
		change(90)
		begin := len(log)
		for _, part := range all.Parts() {
			change(r.IntN(8))
			write(part()...)
		}
		change(r.IntN(8))
		for from := range begin + 1 {
			if !reflect.DeepEqual(replay(t, log[from:]), all) {
				t.Fatalf("seed %d: the records from %d on give another table; the snapshot begins at %d", seed, from, begin)
			}
		}
	}
}

func TestMalformedRecords(t *testing.T) {
	t.Parallel()
	b, offsets := (&Batch{Records: 1}).Record(), OffsetsRecord("g", Offset{Metadata: "m"})
	for _, record := range [][]byte{
		nil, []byte("X"), []byte("O"), []byte("O\x01"), []byte("T\x04\x02"), []byte("T\x02\x02\x02a"), new(Topic).Record(),
		new(Batch).Record(), b[:len(b)-1], append(slices.Clone(b), 0), offsets[:len(offsets)-1],
	} {
		if err := Check(record); !errors.Is(err, ErrMalformed) {
			t.Errorf("%q: %v", record, err)
		}
	}
}

// FuzzRecord checks that a record which passes Check gives a table that a snapshot preserves.
func FuzzRecord(f *testing.F) {
	f.Add((&Topic{Streams: []uint32{1, 2}, Settings: map[string]string{"a": "b"}}).Record())
	f.Add((&Batch{Producer: 1, Records: 1, First: 1}).Record())
	f.Add(OffsetsRecord("g", Offset{Stream: 1, Offset: 2, Metadata: "m"}, Offset{Stream: 2, Offset: NoOffset}))
	f.Fuzz(func(t *testing.T, record []byte) {
		if Check(record) != nil {
			return
		}
		all := replay(t, [][]byte{record, record})
		all.Sweep(time.UnixMilli(0), always)
		if again := replay(t, snapshot(all)); !reflect.DeepEqual(again, all) {
			t.Fatalf("%+v became %+v", all, again)
		}
	})
}
