package state

import (
	"errors"
	"time"
)

// ErrReused means that a key was first used with other contents.
var ErrReused = errors.New("the key was used with other contents")

// Keys is the table of idempotency keys. Keys expire in the order of their records, so the table needs no snapshot:
// its stream is trimmed at the oldest key.
//
// A key expires by the monotonic clock, so a wall clock that jumps while the store is open forgets none early.
type Keys struct {
	// AsWritten keeps a key for the time that applied when it was written, if that is longer.
	AsWritten bool

	quota
	keep  time.Duration
	began time.Time

	// The entries lie in chunks, oldest first, so that a million of them contain no pointer for the garbage collector.
	// An entry is the time of its key since began, its seq, the length of its record, and the record.
	chunks  [][]byte
	dropped uint64        // chunks before the first
	head    int           // offset of the oldest entry in the first chunk
	index   map[id]uint64 // number of the chunk << 32 | offset
	expired uint64        // seq of the last key that has expired
}

const (
	entryHead  = 20
	chunkBytes = 64 << 10
)

// NewKeys returns an empty table that holds up to limit keys, each for the duration keep.
func NewKeys(limit int, keep time.Duration) *Keys {
	return &Keys{
		quota: quota{limit: limit, byCaller: map[uint64]int{}}, keep: keep, began: time.Now(), index: map[id]uint64{},
	}
}

// Find returns the first commit with a key, or nil. contents is a hash of the commit's contents.
func (k *Keys) Find(n *Name, contents uint64) (*Found, error) {
	k.Expire()
	at, ok := k.index[n.id]
	if !ok {
		return nil, nil
	}
	entry := k.chunks[at>>32-k.dropped][uint32(at):]
	record := recordIn(entry)
	if le.Uint64(record[numberAt:]) != contents^n.contents {
		return nil, ErrReused
	}
	return n.found(record, le.Uint64(entry[8:])), nil
}

// Admit returns the record for a new key, or ErrLimit.
func (k *Keys) Admit(n *Name, contents uint64, parts int) ([]byte, error) {
	record := n.record(contents^n.contents, uint64(k.keep), parts)
	return record, k.admit(record)
}

// Apply adds the key of a record that has the given age.
func (k *Keys) Apply(record []byte, seq uint64, age time.Duration) {
	if age >= k.keepFor(record) && len(k.chunks) == 0 {
		k.expired = seq
		return
	}
	last := len(k.chunks) - 1
	if size := entryHead + len(record); last < 0 || cap(k.chunks[last])-len(k.chunks[last]) < size {
		k.chunks, last = append(k.chunks, make([]byte, 0, max(chunkBytes, size))), last+1
	}
	chunk := k.chunks[last]
	k.index[id(record)] = (k.dropped+uint64(last))<<32 | uint64(len(chunk))
	chunk = le.AppendUint64(chunk, uint64(time.Since(k.began)-min(max(age, 0), k.keepFor(record))))
	chunk = le.AppendUint32(le.AppendUint64(chunk, seq), uint32(len(record)))
	k.chunks[last] = append(chunk, record...)
	k.count(record, 1)
}

// keepFor returns how long a key is kept.
func (k *Keys) keepFor(record []byte) time.Duration {
	if k.AsWritten {
		return max(k.keep, time.Duration(le.Uint64(record[lowestAt:])))
	}
	return k.keep
}

func recordIn(entry []byte) []byte { return entry[entryHead:][:le.Uint32(entry[16:])] }

// Expire removes the keys that are old enough. It returns the seq up to which the stream holds only expired keys.
func (k *Keys) Expire() uint64 {
	for now := time.Since(k.began); len(k.chunks) > 0; {
		entry := k.chunks[0][k.head:]
		record := recordIn(entry)
		if now-time.Duration(le.Uint64(entry)) < k.keepFor(record) {
			break
		}
		if k.index[id(record)] == k.dropped<<32|uint64(k.head) { // otherwise the key was used again later
			delete(k.index, id(record))
		}
		k.count(record, -1)
		k.expired, k.head = le.Uint64(entry[8:]), k.head+entryHead+len(record)
		if k.head == len(k.chunks[0]) {
			k.chunks[0] = nil
			k.chunks, k.dropped, k.head = k.chunks[1:], k.dropped+1, 0
		}
	}
	return k.expired
}
