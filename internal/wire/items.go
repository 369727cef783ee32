package wire

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/aof2/aof"
)

// TypeItems is the media type of items, the form that loses nothing of a record and is quickly read: so that of aofclient. An item is
// its kind, one byte; the length of its content, 4 bytes; and the content. All numbers are big-endian.
const TypeItems = "application/vnd.aof.items"

// Kinds of items. Whoever reads an answer passes over those that it does not know.
const (
	ItemTime    = 't' // the event time of the record that follows: seconds since 1970, 8 bytes, and nanoseconds, 4 bytes
	ItemData    = 'd' // a record to append
	ItemRecord  = 'r' // a record of an answer: RecordHead, then its data
	ItemStream  = 's' // the stream of the record that follows, in an answer with several: its place, the stream in its cursor, its id, 8 bytes each; then the name
	ItemTail    = 'n' // there is no further record yet
	ItemBeat    = 'b' // nothing, so that a connection is not silent for long
	ItemProblem = 'p' // why the answer cannot go on, as JSON
	ItemEnd     = 'e' // the answer is complete. One without it was cut off
)

// Lengths within items.
const (
	ItemHeadBytes   = 5
	ItemTimeBytes   = 12
	RecordHeadBytes = 32
	StreamHeadBytes = 24
)

// AppendItemHead appends what stands before the content of an item.
func AppendItemHead(dst []byte, kind byte, length int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, kind), uint32(length))
}

// AppendItem appends an item.
func AppendItem(dst []byte, kind byte, content []byte) []byte {
	return append(AppendItemHead(dst, kind, len(content)), content...)
}

// AppendItemTime appends the event time of the record that follows, if it has one.
func AppendItemTime(dst []byte, t time.Time) []byte {
	if t.IsZero() {
		return dst
	}
	dst = AppendItemHead(dst, ItemTime, ItemTimeBytes)
	dst = binary.BigEndian.AppendUint64(dst, uint64(t.Unix()))
	return binary.BigEndian.AppendUint32(dst, uint32(t.Nanosecond()))
}

// ParseItemTime reads the content of an ItemTime.
func ParseItemTime(b []byte) (time.Time, error) {
	if len(b) != ItemTimeBytes || binary.BigEndian.Uint32(b[8:]) >= uint32(time.Second) {
		return time.Time{}, errors.New("it is no event time")
	}
	return time.Unix(int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint32(b[8:]))), nil
}

// AppendItemRecord appends a record with the place behind it, which is in the same stream as all others of the answer: its seq, its time in
// milliseconds since 1970, the cursor's epoch and its digest, 8 bytes each; then the data.
func AppendItemRecord(dst []byte, r *aof.Record, behind aof.Cursor) []byte {
	return append(AppendItemRecordHead(dst, r, behind), r.Data...)
}

// AppendItemRecordHead is AppendItemRecord without the data, which has to follow.
func AppendItemRecordHead(dst []byte, r *aof.Record, behind aof.Cursor) []byte {
	dst = AppendItemTime(dst, r.EventTime)
	dst = AppendItemHead(dst, ItemRecord, RecordHeadBytes+len(r.Data))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Seq))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Time.UnixMilli()))
	dst = binary.BigEndian.AppendUint64(dst, behind.Epoch)
	return binary.BigEndian.AppendUint64(dst, behind.Digest)
}

// AppendItemStream appends what stands before a record among those of other streams.
func AppendItemStream(dst []byte, behind aof.Position, name string) []byte {
	dst = AppendItemHead(dst, ItemStream, StreamHeadBytes+len(name))
	dst = binary.BigEndian.AppendUint64(dst, behind.Place)
	dst = binary.BigEndian.AppendUint64(dst, behind.Record.Stream)
	dst = binary.BigEndian.AppendUint64(dst, uint64(behind.ID))
	return append(dst, name...)
}

// ParseItemStream reads the content of an ItemStream into behind.
func ParseItemStream(b []byte, behind *aof.Position) (name string, err error) {
	if len(b) < StreamHeadBytes {
		return "", errors.New("it is too short for a stream")
	}
	behind.Place, behind.Record.Stream = binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])
	behind.ID = uint32(binary.BigEndian.Uint64(b[16:]))
	return string(b[StreamHeadBytes:]), nil
}

// ParseItemRecord reads the content of an ItemRecord into r and behind, whose Stream stays as it is. The data is part of b.
func ParseItemRecord(b []byte, r *aof.Record, behind *aof.Cursor) error {
	if len(b) < RecordHeadBytes {
		return errors.New("it is too short for a record")
	}
	r.Seq = aof.Seq(binary.BigEndian.Uint64(b))
	r.Time = time.UnixMilli(int64(binary.BigEndian.Uint64(b[8:])))
	behind.Seq, behind.Epoch, behind.Digest = r.Seq, binary.BigEndian.Uint64(b[16:]), binary.BigEndian.Uint64(b[24:])
	r.Data = b[RecordHeadBytes:]
	return nil
}
