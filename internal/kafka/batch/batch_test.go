package batch

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/test/kit/testsize"
)

const testLimit = 256 << 10

// allowance is a memory.Account with so many bytes left.
type allowance int64

var errNoMemory = errors.New("no memory is left")

func (a *allowance) Hold(bytes int64) error {
	if bytes > int64(*a) {
		return errNoMemory
	}
	*a -= allowance(bytes)
	return nil
}

func decode(raw []byte) ([]aof.Entry, error) {
	b, err := Parse(raw)
	if err != nil {
		return nil, err
	}
	return b.Entries(testLimit, new(allowance(1<<30)))
}

// repair corrects the length and the checksum of a batch.
func repair(raw []byte) []byte {
	if len(raw) >= 21 {
		binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
		binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	}
	return raw
}

// build encodes records with kmsg. Their timestamps are their deltas, unless change, which may be nil, sets a base.
func build(change func(*kmsg.RecordBatch), records ...kmsg.Record) []byte {
	b := kmsg.RecordBatch{Magic: 2, ProducerID: -1, NumRecords: int32(len(records))}
	for i, r := range records {
		r.OffsetDelta, r.Length = int32(i), 0
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	if change != nil {
		change(&b)
	}
	return repair(b.AppendTo(nil))
}

// write encodes entries with a Writer, as the records from offset 100 on.
func write(t *testing.T, entries []aof.Entry) []byte {
	t.Helper()
	w := Writer{Bytes: []byte("before")}
	for i, e := range entries {
		rec := &aof.Record{
			Seq: aof.Seq(101 + i), Time: time.UnixMilli(noTimestamp), Data: e.Data, EventTime: e.EventTime, Type: e.Type,
			Headers: e.Headers, Key: e.Key, Null: e.Null,
		}
		most := len(w.Bytes) + w.Bound(rec)
		if w.Add(rec); len(w.Bytes) > most {
			t.Fatalf("record %d exceeds its bound by %d bytes", i, len(w.Bytes)-most)
		}
	}
	w.End()
	w.End()
	return bytes.TrimPrefix(w.Bytes, []byte("before"))
}

// read decodes the result of write with kmsg, into records as build takes them.
func read(t *testing.T, raw []byte) (records []kmsg.Record) {
	t.Helper()
	var b kmsg.RecordBatch
	if err := b.ReadFrom(raw); err != nil || !bytes.Equal(raw, repair(bytes.Clone(raw))) {
		t.Fatalf("the batch has a wrong length or checksum: %v", err)
	}
	var times []int64
	for rest := b.Records; len(rest) > 0; {
		var r kmsg.Record
		length, n := kbin.Varint(rest)
		if err := r.ReadFrom(rest[:n+int(length)]); err != nil || int(r.OffsetDelta) != len(records) {
			t.Fatalf("record %d has the offset delta %d: %v", len(records), r.OffsetDelta, err)
		}
		rest, times = rest[n+int(length):], append(times, b.FirstTimestamp+r.TimestampDelta64)
		records = append(records, kmsg.Record{
			TimestampDelta64: times[len(times)-1], Key: r.Key, Value: r.Value, Headers: append([]kmsg.Header(nil), r.Headers...),
		})
	}
	if n := int32(len(records)); b.FirstOffset != 100 || b.NumRecords != n || b.LastOffsetDelta != n-1 ||
		b.MaxTimestamp != slices.Max(times) || b.ProducerID != -1 {
		t.Fatalf("the header does not describe its %d records: %+v", n, b)
	}
	return records
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func someBytes(r *rand.Rand) []byte {
	return pick(r, nil, []byte{}, []byte("größe"), []byte{0xff, 0}, bytes.Repeat([]byte("x"), r.IntN(300)))
}

func someTime(r *rand.Rand) int64 {
	return pick(r, 0, -2, noTimestamp, leastTimestamp, mostTimestamp, 1_700_000_000_000+r.Int64N(1000))
}

func TestKafkaRecordsComeBackUnchanged(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Pick[uint64](t, 300, 20_000) {
		r := rand.New(rand.NewPCG(seed, 1))
		records := make([]kmsg.Record, 1+r.IntN(8))
		for i := range records {
			records[i] = kmsg.Record{TimestampDelta64: someTime(r), Key: someBytes(r), Value: someBytes(r)}
			for range r.IntN(4) {
				name := pick(r, "a", "b", "A", "", "\xff", "two words", typeHeader, typeHeader, wholeHeader)
				records[i].Headers = append(records[i].Headers, kmsg.Header{Key: name, Value: someBytes(r)})
			}
		}
		entries, err := decode(build(nil, records...))
		for _, e := range entries {
			err = errors.Join(err, e.Check())
		}
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if got := read(t, write(t, entries)); !reflect.DeepEqual(got, records) {
			t.Fatalf("seed %d:\n got %#v\nwant %#v", seed, got, records)
		}
	}
}

func TestEntriesComeBackUnchanged(t *testing.T) {
	t.Parallel()
	for seed := range testsize.Pick[uint64](t, 300, 20_000) {
		r := rand.New(rand.NewPCG(seed, 2))
		entries := make([]aof.Entry, 1+r.IntN(8))
		for i := range entries {
			e := aof.Entry{Key: someBytes(r), Data: someBytes(r), Type: pick(r, "", "order.paid")}
			if ms := someTime(r); ms != noTimestamp {
				e.EventTime = time.UnixMilli(ms)
			}
			for n := range r.IntN(4) {
				e.Headers = append(e.Headers, aof.Header{Name: fmt.Sprint("name", n), Value: pick(r, "", "größe")})
			}
			e.Null = e.Data == nil
			entries[i] = e
		}
		got, err := decode(write(t, entries))
		for i := range got {
			got[i].Headers = append([]aof.Header(nil), got[i].Headers...)
		}
		if err != nil || !reflect.DeepEqual(got, entries) {
			t.Fatalf("seed %d: %v\n got %#v\nwant %#v", seed, err, got, entries)
		}
	}
}

func headers(pairs ...string) (r kmsg.Record) {
	for pair := range slices.Chunk(pairs, 2) {
		r.Headers = append(r.Headers, kmsg.Header{Key: pair[0], Value: []byte(pair[1])})
	}
	return r
}

func TestOnlyHeadersThatBreakTheRulesAreWrapped(t *testing.T) {
	t.Parallel()
	var many []string
	for i := range aof.MaxHeaders + 1 {
		many = append(many, fmt.Sprint("h", i), "")
	}
	for name, c := range map[string]struct {
		record      kmsg.Record
		kind, first string
	}{
		"plain":        {headers("a", "1", "b", ""), "", "a"},
		"type":         {headers("aof-type", "paid", "a", "1"), "paid", "a"},
		"second type":  {headers("a", "1", "aof-type", "paid"), "", "a"},
		"empty type":   {headers("aof-type", ""), "", "aof-type"},
		"illegal type": {headers("aof-type", "\n"), "", "aof-kafka-headers"},
		"repeated":     {headers("a", "1", "a", "2"), "", "aof-kafka-headers"},
		"binary":       {headers("a", "\xff"), "", "aof-kafka-headers"},
		"null":         {kmsg.Record{Headers: []kmsg.Header{{Key: "a"}}}, "", "aof-kafka-headers"},
		"most":         {headers(many[2:]...), "", "h1"},
		"too many":     {headers(many...), "", "aof-kafka-headers"},
		"large":        {headers("a", strings.Repeat("x", 31<<10)), "", "a"},
	} {
		entries, err := decode(build(nil, c.record))
		if err != nil || entries[0].Type != c.kind || entries[0].Headers[0].Name != c.first {
			t.Errorf("%s: %.200v, %v", name, entries, err)
		} else if got := read(t, write(t, entries)); !reflect.DeepEqual(got[0], c.record) {
			t.Errorf("%s came back as %.200v", name, got)
		}
	}
}

func TestOtherWritersMayUseTheWrappingHeader(t *testing.T) {
	t.Parallel()
	list := base64.StdEncoding.EncodeToString([]byte("\x02\x02k\x02v"))
	for value, want := range map[string]kmsg.Record{
		list:     headers("aof-type", "paid", "a", "1", "k", "v"),
		"no!":    headers("aof-type", "paid", "a", "1", wholeHeader, "no!"),
		"":       headers("aof-type", "paid", "a", "1", wholeHeader, ""),
		list[:4]: headers("aof-type", "paid", "a", "1", wholeHeader, list[:4]),
	} {
		e := aof.Entry{Type: "paid", Headers: []aof.Header{{Name: "a", Value: "1"}, {Name: wholeHeader, Value: value}}}
		if got := read(t, write(t, []aof.Entry{e}))[0]; !reflect.DeepEqual(got.Headers, want.Headers) || got.Value == nil {
			t.Errorf("%q: %+v", value, got)
		}
	}
}

// compressors returns a change for build for each way in which clients compress.
func compressors(tb testing.TB) map[string]func(*kmsg.RecordBatch) {
	tb.Helper()
	stream := func(c codec, open func(io.Writer) (io.WriteCloser, error)) func(*kmsg.RecordBatch) {
		return func(b *kmsg.RecordBatch) {
			var out bytes.Buffer
			w, err := open(&out)
			if err == nil {
				_, err = w.Write(b.Records)
				err = errors.Join(err, w.Close())
			}
			if b.Attributes, b.Records = int16(c), out.Bytes(); err != nil {
				tb.Error(err)
			}
		}
	}
	return map[string]func(*kmsg.RecordBatch){
		"gzip": stream(1, func(w io.Writer) (io.WriteCloser, error) { return gzip.NewWriter(w), nil }),
		"lz4": stream(3, func(w io.Writer) (io.WriteCloser, error) {
			z := lz4.NewWriter(w)
			return z, z.Apply(lz4.BlockSizeOption(lz4.Block64Kb))
		}),
		"zstd": stream(4, func(w io.Writer) (io.WriteCloser, error) {
			return zstd.NewWriter(w, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<16))
		}),
		"snappy": func(b *kmsg.RecordBatch) { b.Attributes, b.Records = 2, s2.EncodeSnappy(nil, b.Records) },
		"snappy of Java": func(b *kmsg.RecordBatch) {
			framed := []byte("\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01")
			for block := range slices.Chunk(b.Records, 32<<10) {
				framed = kbin.AppendBytes(framed, s2.EncodeSnappy(nil, block))
			}
			b.Attributes, b.Records = 2, framed
		},
	}
}

func TestEveryCodec(t *testing.T) {
	t.Parallel()
	large := kmsg.Record{Value: bytes.Repeat([]byte("abc"), 30_000)}
	for name, compress := range compressors(t) {
		if _, err := decode(build(compress, large, large, large)); !errors.Is(err, kerr.MessageTooLarge) {
			t.Errorf("%s, beyond the limit: %v", name, err)
		}
		raw := build(compress, large, large)
		if _, err := decode(repair(bytes.Clone(raw[:len(raw)-20]))); !errors.Is(err, kerr.InvalidRecord) {
			t.Errorf("%s, truncated: %v", name, err)
		}
		entries, err := decode(raw) // with a decoder that has failed before
		if err != nil || len(entries) != 2 || !bytes.Equal(entries[1].Data, large.Value) {
			t.Fatalf("%s: %d entries, %v", name, len(entries), err)
		}
		b, err := Parse(raw)
		if err == nil {
			_, err = b.Entries(testLimit, new(allowance(len(large.Value))))
		}
		if !errors.Is(err, errNoMemory) {
			t.Errorf("%s, without memory: %v", name, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	type header = kmsg.RecordBatch
	one := kmsg.Record{Value: []byte("value")}
	with := func(change func(*header)) []byte { return build(change, one, one) }
	good := with(nil)
	for code, cases := range map[*kerr.Error]map[string][]byte{
		kerr.UnsupportedForMessageFormat: {"format 1": with(func(b *header) { b.Magic = 1 })},
		kerr.UnsupportedCompressionType:  {"codec 5": with(func(b *header) { b.Attributes = 5 })},
		kerr.InvalidTimestamp:            {"nanoseconds": with(func(b *header) { b.FirstTimestamp = 1.7e18 })},
		kerr.CorruptMessage: {
			"nothing":   nil,
			"truncated": good[:len(good)-1],
			"checksum":  append(bytes.Clone(good[:len(good)-1]), 1),
			"format 3":  with(func(b *header) { b.Magic = 3 }),
		},
		kerr.InvalidRecord: {
			"two batches":       slices.Concat(good, good),
			"no records":        build(nil),
			"transaction":       with(func(b *header) { b.Attributes = 0x10 }),
			"control":           with(func(b *header) { b.Attributes = 0x20 }),
			"negative sequence": with(func(b *header) { b.ProducerID, b.FirstSequence = 1, -1 }),
			"negative epoch":    with(func(b *header) { b.ProducerID, b.ProducerEpoch = 1, -1 }),
			"huge count":        with(func(b *header) { b.NumRecords = 1<<31 - 1 }),
			"missing record":    with(func(b *header) { b.NumRecords = 3 }),
			"further record":    with(func(b *header) { b.NumRecords = 1 }),
			"missing header":    with(func(b *header) { b.Records[len(b.Records)-1] = 2 }),
			"negative headers":  with(func(b *header) { b.Records[len(b.Records)-1] = 1 }),
		},
		kerr.MessageTooLarge: {
			"headers":         build(nil, headers("a", strings.Repeat("x", 32<<10))),
			"wrapped headers": build(nil, headers("a", strings.Repeat("\xff", 24<<10))),
		},
	} {
		for name, raw := range cases {
			if _, err := decode(raw); !errors.Is(err, code) {
				t.Errorf("%s: %v, want %s", name, err, code.Message)
			}
		}
	}
}

// FuzzBatch checks that a batch is either refused with an error code, or survives being written and read again.
func FuzzBatch(f *testing.F) {
	records := []kmsg.Record{{Key: []byte("k"), Value: []byte("v")}, headers("aof-type", "t"), headers("a", "", "a", "")}
	f.Add(build(nil, records...))
	for _, compress := range compressors(f) {
		f.Add(build(compress, records...))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		entries, err := decode(repair(bytes.Clone(raw)))
		if _, coded := errors.AsType[*kerr.Error](err); coded {
			return
		} else if err != nil {
			t.Fatalf("the error has no code: %v", err)
		}
		written := write(t, entries)
		again, err := decode(written)
		if err != nil || !bytes.Equal(write(t, again), written) {
			t.Fatalf("%+v came back as %+v, %v", entries, again, err)
		}
	})
}
