package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/aof2/aof"
)

// TypeItems is the media type of items, the form that loses nothing of a record and is quickly read: so that of aofclient. An item is
// its kind, one byte; the length of its content, 4 bytes; and the content. All numbers are big-endian.
const TypeItems = "application/vnd.aof.items"

// Kinds of items. Whoever reads an answer passes over those that it does not know.
const (
	ItemTime    = 't' // the event time of the record that follows: seconds since 1970, 8 bytes, and nanoseconds, 4 bytes
	ItemType    = 'y' // the type of the record that follows
	ItemHeader  = 'h' // a header of the record that follows: the length of its name, 1 byte; the name; the value
	ItemKey     = 'K' // the key of the record that follows
	ItemNull    = 'N' // the record that follows has a null value
	ItemCommit  = 'm' // in an answer, the aof.CommitRef of the record that follows: place, index, records, 8 bytes each
	ItemData    = 'd' // a record to append
	ItemRecord  = 'r' // a record of an answer: RecordHead, then its data
	ItemStream  = 's' // the stream of the record that follows, in an answer with several: its place, the stream in its cursor, its id, 8 bytes each; then the name
	ItemPassed  = 'k' // in an answer with some types only, the cursor behind records of other types, as text
	ItemTail    = 'n' // there is no further record yet
	ItemBeat    = 'b' // nothing, so that a connection is not silent for long
	ItemProblem = 'p' // why the answer cannot go on, as JSON
	ItemEnd     = 'e' // the answer is complete. One without it was cut off
)

// Lengths within items.
const (
	ItemHeadBytes   = 5
	ItemTimeBytes   = 12
	ItemCommitBytes = 24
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
		return time.Time{}, errors.New("it is not a valid event time")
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
	dst = appendItemKey(appendItemLabels(AppendItemTime(dst, r.EventTime), r.Type, r.Headers), r.Key, r.Null)
	if c := &r.Commit; c.Records != 0 {
		dst = binary.BigEndian.AppendUint64(AppendItemHead(dst, ItemCommit, ItemCommitBytes), c.Place)
		dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(c.Index)), uint64(c.Records))
	}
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

// AppendItemEntry appends a record to append, with all that it has beside its data. It must have passed its Check.
func AppendItemEntry(dst []byte, e *aof.Entry) []byte {
	dst = appendItemKey(appendItemLabels(AppendItemTime(dst, e.EventTime), e.Type, e.Headers), e.Key, e.Null)
	return AppendItem(dst, ItemData, e.Data)
}

// ItemEntryBytes is how many bytes AppendItemEntry appends at most.
func ItemEntryBytes(e *aof.Entry) int {
	return (5+len(e.Headers))*ItemHeadBytes + ItemTimeBytes + e.Size()
}

func appendItemLabels(dst []byte, typ string, headers []aof.Header) []byte {
	if typ != "" {
		dst = append(AppendItemHead(dst, ItemType, len(typ)), typ...)
	}
	for _, h := range headers {
		dst = append(AppendItemHead(dst, ItemHeader, 1+len(h.Name)+len(h.Value)), byte(len(h.Name)))
		dst = append(append(dst, h.Name...), h.Value...)
	}
	return dst
}

func appendItemKey(dst, key []byte, null bool) []byte {
	if key != nil {
		dst = AppendItem(dst, ItemKey, key)
	}
	if null {
		dst = AppendItemHead(dst, ItemNull, 0)
	}
	return dst
}

// Before gathers the items that stand before a record and belong to it. The zero value has none.
type Before struct {
	time     time.Time
	typ      string
	headers  []aof.Header
	key      []byte
	null     bool
	commit   aof.CommitRef
	bytes    int    // of the headers
	some     bool   // an item was taken
	lastType string // the records of one type in a row share this string
}

// Take copies an item if it belongs to the record that follows. For an item of another kind it returns false.
func (b *Before) Take(kind byte, content []byte) (taken bool, err error) {
	switch kind {
	case ItemTime:
		if !b.time.IsZero() {
			return true, errors.New("it is the second event time of one record")
		}
		b.time, err = ParseItemTime(content)
	case ItemType:
		if b.typ != "" || len(content) == 0 || len(content) > aof.MaxType {
			return true, fmt.Errorf("a record has one type, of 1 to %d bytes", aof.MaxType)
		}
		if string(content) != b.lastType {
			b.lastType = string(content)
		}
		b.typ = b.lastType
	case ItemHeader:
		if len(content) == 0 || int(content[0]) >= len(content) {
			return true, errors.New("it is too short for the name of its header")
		}
		if b.bytes += ItemHeadBytes + len(content); b.bytes > 2*math.MaxUint16 { // no format holds as much
			return true, fmt.Errorf("%w: a record's headers can have at most %d bytes", aof.ErrTooLarge, aof.MaxHeaderBytes)
		}
		text := string(content[1:])
		b.headers = append(b.headers, aof.Header{Name: text[:content[0]], Value: text[content[0]:]})
	case ItemKey:
		if b.key != nil {
			return true, errors.New("it is the second key of one record")
		} else if len(content) > aof.MaxKey {
			return true, fmt.Errorf("%w: a record's key can have at most %d bytes", aof.ErrTooLarge, aof.MaxKey)
		}
		b.key = append([]byte{}, content...)
	case ItemNull:
		b.null = true
	default:
		return false, nil
	}
	b.some = true
	return true, err
}

// TakeOfAnswer is Take for an item of an answer, which may also be an ItemCommit, or of a kind that is not known.
func (b *Before) TakeOfAnswer(kind byte, content []byte) error {
	if kind != ItemCommit {
		_, err := b.Take(kind, content)
		return err
	}
	if len(content) != ItemCommitBytes {
		return errors.New("it names no commit")
	}
	index, records := binary.BigEndian.Uint64(content[8:]), binary.BigEndian.Uint64(content[16:])
	if index >= records || records > math.MaxInt32 {
		return fmt.Errorf("it names record %d of a commit of %d", index, records)
	}
	b.commit = aof.CommitRef{Place: binary.BigEndian.Uint64(content), Index: int(index), Records: int(records)}
	b.some = true
	return nil
}

// Waits reports whether items were taken whose record has not come.
func (b *Before) Waits() bool { return b.some }

// Entry returns the entry of an ItemData with the items before it, and begins anew. The entry is not checked.
func (b *Before) Entry(data []byte) aof.Entry {
	e := aof.Entry{Data: data, EventTime: b.time, Type: b.typ, Headers: b.headers, Key: b.key, Null: b.null}
	b.Reset()
	return e
}

// Fill gives the record of an ItemRecord the items before it, and begins anew.
func (b *Before) Fill(r *aof.Record) {
	r.EventTime, r.Type, r.Headers, r.Key, r.Null, r.Commit = b.time, b.typ, b.headers, b.key, b.null, b.commit
	b.Reset()
}

// Reset forgets the items that were taken.
func (b *Before) Reset() {
	if b.some {
		*b = Before{lastType: b.lastType}
	}
}
