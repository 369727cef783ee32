// Package batch converts between Kafka's record batches (format 2) and aof's records. It hides the four codecs, and how
// types and headers that only one side can represent are kept. Errors of the input match a *kerr.Error.
package batch

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/memory"
)

// The header of a batch, from https://kafka.apache.org/documentation/#recordbatch.
const (
	lengthAt    = 8
	lengthFrom  = 12 // the length counts the bytes from here on
	magicAt     = 16
	crcAt       = 17
	crcFrom     = 21
	headerBytes = 61
	magic       = 2

	codecBits       = 0x07
	transactionBits = 0x30 // transactional, control
	noTimestamp     = -1
)

const (
	leastRecord = 7   // bytes in a batch
	entryBytes  = 256 // memory for a record until it is in the journal, without its bytes
)

// The years 1 to 9999, which are those that JSON can represent. An aof.Entry has no way to say the very first instant.
const leastTimestamp, mostTimestamp = -62135596799999, 253402300799999

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func refusef(code *kerr.Error, format string, args ...any) error {
	return Refusal{code, fmt.Sprintf(format, args...)}
}

// Refusal is a Kafka error code with a message for people.
type Refusal struct {
	Code *kerr.Error
	Why  string
}

func (r Refusal) Error() string { return r.Why }

// Unwrap returns the code.
func (r Refusal) Unwrap() error { return r.Code }

// Batch is a record batch with a valid header and checksum. It refers to the memory that it was parsed from.
type Batch struct{ kmsg.RecordBatch }

// Parse checks the records of one partition in a Produce request, which must be exactly one batch.
func Parse(raw []byte) (b Batch, err error) {
	switch {
	case len(raw) > magicAt && raw[magicAt] < magic:
		return b, refusef(kerr.UnsupportedForMessageFormat, "message format %d is not supported; the client must use "+
			"the format of Kafka 0.11 or later", raw[magicAt])
	case len(raw) < headerBytes || b.ReadFrom(raw) != nil || b.Magic != magic:
		return b, refusef(kerr.CorruptMessage, "the record batch is incomplete, or has an unknown format")
	case int(b.Length) != len(raw)-lengthFrom:
		return b, refusef(kerr.InvalidRecord, "a partition must have exactly one record batch")
	case crc32.Checksum(raw[crcFrom:], castagnoli) != binary.BigEndian.Uint32(raw[crcAt:]):
		return b, refusef(kerr.CorruptMessage, "the checksum of the record batch is wrong")
	case b.Attributes&transactionBits != 0:
		return b, refusef(kerr.InvalidRecord, "aof does not support transactions")
	case b.NumRecords < 1, b.ProducerID >= 0 && (b.FirstSequence < 0 || b.ProducerEpoch < 0):
		return b, refusef(kerr.InvalidRecord, "the record batch has no records, or a negative sequence number or epoch")
	}
	return b, nil
}

// Entries decodes the records, which may take limit bytes after decompression. It counts its memory in the account.
// The entries refer to the memory of the batch.
func (b *Batch) Entries(limit int, account memory.Account) ([]aof.Entry, error) {
	body, err := decompress(codec(b.Attributes&codecBits), b.Records, limit, account)
	if err != nil {
		return nil, err
	}
	if int(b.NumRecords) > len(body)/leastRecord {
		return nil, refusef(kerr.InvalidRecord, "%d records do not fit into %d bytes", b.NumRecords, len(body))
	}
	if err := account.Hold(int64(b.NumRecords) * entryBytes); err != nil {
		return nil, err
	}
	entries, r := make([]aof.Entry, b.NumRecords), kbin.Reader{Src: body}
	for i := range entries {
		if err := decodeRecord(&entries[i], r.VarintBytes(), b.FirstTimestamp, account); err != nil {
			return nil, fmt.Errorf("record %d of the batch: %w", i+1, err)
		}
	}
	if len(r.Src) > 0 {
		return nil, refusef(kerr.InvalidRecord, "the batch has more than its %d records", b.NumRecords)
	}
	return entries, nil
}

var errMalformed = Refusal{kerr.InvalidRecord, "it is malformed"}

func decodeRecord(e *aof.Entry, raw []byte, baseTime int64, account memory.Account) error {
	r := kbin.Reader{Src: raw}
	r.Int8() // attributes, which are unused
	ms := baseTime + r.Varlong()
	r.Varint() // the offset, which the store assigns
	e.Key, e.Data = r.VarintBytes(), r.VarintBytes()
	switch {
	case !r.Ok():
		return errMalformed
	case ms < leastTimestamp || ms > mostTimestamp:
		return refusef(kerr.InvalidTimestamp, "its timestamp %d is not in milliseconds since 1970", ms)
	case ms != noTimestamp:
		e.EventTime = time.UnixMilli(ms)
	}
	e.Null = e.Data == nil
	if err := account.Hold(int64(len(e.Key))); err != nil { // the store copies a key once more than a value
		return err
	}
	return decodeHeaders(e, r.Src, account)
}
