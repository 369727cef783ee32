package table

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
)

// The kinds of records. A record is its kind, and then the fields below. Numbers are signed varints, and a text is its
// length followed by its bytes. Streams are named by their ids, so erasing a stream leaves no name behind.
const (
	kindTopic   = 'T' // n, n stream ids; then to the end: the name and the value of a setting
	kindBatch   = 'B' // u64 little-endian First; producer, stream, epoch, sequence, records, time
	kindOffsets = 'O' // group; then to the end: stream, offset, time, metadata
)

// ErrMalformed means that a record does not have the format of this package.
var ErrMalformed = errors.New("not a record of the Kafka listener")

func appendNumbers(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

func appendText(b []byte, s string) []byte { return append(appendNumbers(b, int64(len(s))), s...) }

// Record returns the record that stores the topic.
func (t *Topic) Record() []byte {
	b := appendNumbers([]byte{kindTopic}, int64(len(t.Streams)))
	for _, id := range t.Streams {
		b = appendNumbers(b, int64(id))
	}
	for _, name := range slices.Sorted(maps.Keys(t.Settings)) {
		b = appendText(appendText(b, name), t.Settings[name])
	}
	return b
}

// Record returns the record that stores the batch.
func (b *Batch) Record() []byte {
	record := binary.LittleEndian.AppendUint64(append(make([]byte, 0, 48), kindBatch), b.First)
	return appendNumbers(record, b.Producer, int64(b.Stream), int64(b.Epoch), int64(b.Sequence), int64(b.Records),
		b.TimeMs)
}

// SetFirst changes Batch.First in the record of a batch, and keeps its length.
func SetFirst(record []byte, first uint64) { binary.LittleEndian.PutUint64(record[1:], first) }

// OffsetsRecord returns the record that stores offsets of a group. Without offsets, the record changes nothing.
func OffsetsRecord(group string, offsets ...Offset) []byte {
	b := appendText([]byte{kindOffsets}, group)
	for _, o := range offsets {
		b = appendText(appendNumbers(b, int64(o.Stream), o.Offset, o.MovedMs), o.Metadata)
	}
	return b
}

// fields reads the fields of a record. After an error, it is empty and returns zeros.
type fields struct {
	rest []byte
	err  error
}

func (f *fields) number() int64 {
	n, size := binary.Varint(f.rest)
	if size <= 0 {
		*f = fields{err: ErrMalformed}
		return 0
	}
	f.rest = f.rest[size:]
	return n
}

func (f *fields) text() string {
	n := f.number()
	if n < 0 || n > int64(len(f.rest)) {
		*f = fields{err: ErrMalformed}
		return ""
	}
	s := string(f.rest[:n])
	f.rest = f.rest[n:]
	return s
}

// change is a decoded record. One of topic, batch and offsets is set, unless the record changes nothing.
type change struct {
	topic   Topic
	batch   Batch
	group   string
	offsets []Offset
}

func decode(record []byte) (c change, err error) {
	if len(record) == 0 {
		return c, ErrMalformed
	}
	f, complete := fields{rest: record[1:]}, false
	switch kind := record[0]; {
	case kind == kindTopic:
		for n := f.number(); n > 0 && f.err == nil; n-- {
			c.topic.Streams = append(c.topic.Streams, uint32(f.number()))
		}
		for c.topic.Settings = map[string]string{}; len(f.rest) > 0; {
			name := f.text()
			c.topic.Settings[name] = f.text()
		}
		complete = len(c.topic.Streams) > 0
	case kind == kindBatch && len(f.rest) > 8:
		first := binary.LittleEndian.Uint64(f.rest)
		f.rest = f.rest[8:]
		c.batch = Batch{
			First: first, Producer: f.number(), Stream: uint32(f.number()), Epoch: int16(f.number()),
			Sequence: int32(f.number()), Records: int32(f.number()), TimeMs: f.number(),
		}
		complete = c.batch.Records > 0 && len(f.rest) == 0
	case kind == kindOffsets:
		for c.group, complete = f.text(), true; len(f.rest) > 0; {
			o := Offset{Stream: uint32(f.number()), Offset: f.number(), MovedMs: f.number(), Metadata: f.text()}
			c.offsets = append(c.offsets, o)
		}
	}
	if f.err != nil || !complete {
		return change{}, ErrMalformed
	}
	return c, nil
}

// Check returns ErrMalformed for a record that Apply cannot use.
func Check(record []byte) error {
	_, err := decode(record)
	return err
}
