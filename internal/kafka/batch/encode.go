package batch

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
)

// Timestamp returns the Kafka timestamp of a record.
func Timestamp(rec *aof.Record) int64 {
	if rec.EventTime.IsZero() {
		return rec.Time.UnixMilli()
	}
	return rec.EventTime.UnixMilli()
}

// Writer writes uncompressed batches, one after another. The zero value is ready for use.
type Writer struct {
	Bytes []byte // of the batches that were ended, and then of the open one

	open    kmsg.RecordBatch // its NumRecords is 0 if there is none
	at      int              // where the open batch begins
	headers []byte
}

// Bound returns a number of bytes that Add does not exceed for a record.
func (w *Writer) Bound(rec *aof.Record) int {
	n := 64 + len(rec.Data) + len(rec.Key) + len(rec.Type)
	for _, h := range rec.Headers {
		n += 6 + len(h.Name) + len(h.Value)
	}
	if w.open.NumRecords == 0 {
		n += headerBytes
	}
	return n
}

// Add adds a record to the open batch, or begins one. The records of a batch must have consecutive seqs.
func (w *Writer) Add(rec *aof.Record) {
	b, ms := &w.open, Timestamp(rec)
	if b.NumRecords == 0 {
		*b = kmsg.RecordBatch{
			FirstOffset: int64(rec.Seq) - 1, PartitionLeaderEpoch: -1, Magic: magic, FirstTimestamp: ms, MaxTimestamp: ms,
			ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		}
		w.at, w.Bytes = len(w.Bytes), append(w.Bytes, make([]byte, headerBytes)...)
	}
	keyLength, valueLength := int32(len(rec.Key)), int32(len(rec.Data))
	if rec.Key == nil {
		keyLength = -1
	}
	if rec.Null {
		valueLength = -1
	}
	w.headers = appendHeaders(w.headers[:0], rec)
	length := 1 + kbin.VarlongLen(ms-b.FirstTimestamp) + kbin.VarintLen(b.NumRecords) + kbin.VarintLen(keyLength) +
		len(rec.Key) + kbin.VarintLen(valueLength) + len(rec.Data) + len(w.headers)
	out := append(kbin.AppendVarint(w.Bytes, int32(length)), 0)
	out = kbin.AppendVarint(kbin.AppendVarlong(out, ms-b.FirstTimestamp), b.NumRecords)
	out = append(kbin.AppendVarint(out, keyLength), rec.Key...)
	out = append(kbin.AppendVarint(out, valueLength), rec.Data...)
	w.Bytes = append(out, w.headers...)
	b.LastOffsetDelta, b.NumRecords, b.MaxTimestamp = b.NumRecords, b.NumRecords+1, max(b.MaxTimestamp, ms)
}

// End completes the open batch, if there is one.
func (w *Writer) End() {
	if w.open.NumRecords == 0 {
		return
	}
	raw := w.Bytes[w.at:]
	w.open.AppendTo(raw[:0]) // without Records, this writes only the header
	binary.BigEndian.PutUint32(raw[lengthAt:], uint32(len(raw)-lengthFrom))
	binary.BigEndian.PutUint32(raw[crcAt:], crc32.Checksum(raw[crcFrom:], castagnoli))
	w.open.NumRecords = 0
}
