// Package state holds the tables by which a store recognises a repeated commit: idempotency keys, and the numbered
// requests of clients. It hides their encoding, their limits and when their entries expire. It does no I/O, and its
// caller guards each table with a lock.
//
// # Format
//
// A record of either table has this form. Numbers are little-endian.
//
//	 0 [16] id       the first half of a SHA-256 of the store's salt, the caller, and the key or the client's id
//	16 u64  caller   a hash of the caller's name; 0 for the program that has the store open
//	24 u64  number   of a client's request; for a key, the masked hash of the contents
//	32 u64  lowest   number that the client still waits for; for a key, the nanoseconds for which it is kept
//	40 u64  place    global position of the commit's first record
//	48 parts, each:  u32 stream id | u32 number of records | u64 first seq | u64 masked digest of the last record
//
// The second half of the SHA-256 is the mask, and is never stored. Without the key, a record therefore reveals nothing
// about contents that were erased since.
package state

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

const (
	callerAt  = 16
	numberAt  = 24
	lowestAt  = 32
	placeAt   = 40
	partsAt   = 48
	partBytes = 24
)

var le = binary.LittleEndian

// ErrLimit means that a table has no space for another entry of a caller.
var ErrLimit = errors.New("the limit is reached")

// ErrMalformed means that a record does not have the format of this package.
var ErrMalformed = errors.New("not a receipt")

// Receipt says where the records of a commit were appended.
type Receipt struct {
	Place uint64 // of the first record
	Parts []Part
}

// Part is the share of one stream in a Receipt.
type Part struct {
	Ordinal, Records uint32
	First, Digest    uint64
}

// Origin is the sender of a commit. The zero value is the program that has the store open.
type Origin struct {
	Caller string // keys belong to this name

	Client string // the random id of a client that numbers its requests; "" for none
	Number uint64 // of this request, from 1
	Lowest uint64 // the client has finished with all lower numbers
}

type originKey struct{}

// WithOrigin returns a context whose commits have that origin.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin of the commits made with ctx.
func OriginOf(ctx context.Context) Origin {
	o, _ := ctx.Value(originKey{}).(Origin)
	return o
}

type id [16]byte

// Name identifies a key or a client in its table.
type Name struct {
	id             id
	caller         uint64
	contents, mask uint64
}

// NameOf returns the name of a caller's key or client id.
func NameOf(salt [16]byte, caller, key string) Name {
	b := append(make([]byte, 0, 192), salt[:]...)
	b = append(binary.AppendUvarint(b, uint64(len(caller))), caller...)
	sum := sha256.Sum256(append(b, key...))
	n := Name{id: id(sum[:16]), contents: le.Uint64(sum[16:]), mask: le.Uint64(sum[24:])}
	if caller != "" {
		sum = sha256.Sum256(b)
		n.caller = le.Uint64(sum[:]) | 1
	}
	return n
}

// record returns a record without its receipt.
func (n *Name) record(number, lowest uint64, parts int) []byte {
	b := make([]byte, partsAt+parts*partBytes)
	copy(b, n.id[:])
	le.PutUint64(b[callerAt:], n.caller)
	le.PutUint64(b[numberAt:], number)
	le.PutUint64(b[lowestAt:], lowest)
	return b
}

// Fill writes the receipt into a record that Keys.Admit or Clients.Admit has returned.
func (n *Name) Fill(record []byte, r Receipt) {
	le.PutUint64(record[placeAt:], r.Place)
	for i, p := range r.Parts {
		b := record[partsAt+i*partBytes:]
		le.PutUint32(b, p.Ordinal)
		le.PutUint32(b[4:], p.Records)
		le.PutUint64(b[8:], p.First)
		le.PutUint64(b[16:], p.Digest^n.mask)
	}
}

// Found is the first commit with a key or a number.
type Found struct {
	Receipt
	Seq uint64 // the commit is durable, or in the bucket, once this record of the table's stream is
}

func (n *Name) found(record []byte, seq uint64) *Found {
	f := &Found{Receipt{Place: le.Uint64(record[placeAt:])}, seq}
	for b := record[partsAt:]; len(b) > 0; b = b[partBytes:] {
		f.Parts = append(f.Parts, Part{le.Uint32(b), le.Uint32(b[4:]), le.Uint64(b[8:]), le.Uint64(b[16:]) ^ n.mask})
	}
	return f
}

// Check returns ErrMalformed unless a record may be passed to Apply.
func Check(record []byte) error {
	if len(record) <= partsAt || (len(record)-partsAt)%partBytes != 0 {
		return fmt.Errorf("%w: it has %d bytes", ErrMalformed, len(record))
	}
	return nil
}

// quota limits the entries of a table.
type quota struct {
	limit, used int
	byCaller    map[uint64]int
}

// weight is the number of entries that a record counts as. One for every eight parts bounds a table's memory.
func weight(record []byte) int { return 1 + (len(record)-partsAt-1)/(8*partBytes) }

// admit refuses a record that exceeds the limit, or its caller's share. A caller may hold nine times as many entries as
// are free. A single caller can thus use 90 % of the table, and a flood still leaves space for the others.
func (q *quota) admit(record []byte) error {
	const share = 9
	caller, free := le.Uint64(record[callerAt:]), q.limit-q.used
	switch {
	case weight(record) > free:
		return fmt.Errorf("%w: %d of %d are in use", ErrLimit, q.used, q.limit)
	case caller != 0 && q.byCaller[caller]/share >= free:
		return fmt.Errorf("%w: this caller has used its share, %d of %d", ErrLimit, q.byCaller[caller], q.limit)
	}
	return nil
}

// count adds a record to the entries in use, or removes it with a sign of -1.
func (q *quota) count(record []byte, sign int) {
	caller, n := le.Uint64(record[callerAt:]), sign*weight(record)
	q.used += n
	if q.byCaller[caller] += n; q.byCaller[caller] == 0 {
		delete(q.byCaller, caller)
	}
}

// Used returns the number of entries that count against the limit.
func (q *quota) Used() int { return q.used }
