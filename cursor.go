package aof

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Cursor is a position in a stream: right after record Seq, as a reader saw it. Save it, in its text form, with the
// results that you derived from the records. A later reader, even after a restart, either resumes exactly there or
// reports that it cannot (ErrDiverged, ErrTrimmed). [Record.Cursor], [Reader.Cursor] and [Stream.CursorAfter] return
// cursors. A cursor belongs to a stream if its Stream field equals that of the cursor from [Stream.Begin].
//
// The zero Cursor is not a position. To start without a saved cursor, use [Stream.Begin]. Reading from there fails with
// ErrTrimmed if the first records have been trimmed.
type Cursor struct {
	Stream uint64 // identifies the stream among all streams of all stores, including those of the same name
	Epoch  uint64 // identifies the run (from Open to Close) that accepted the record; 0 if no record was seen
	Seq    Seq
	// Digest is a hash of the record's time and contents. It is 0 if no record was seen, and in cursors of the first
	// released version. It is 1 if the record was skipped, in which case Epoch is that of another record: see Past.
	Digest uint64
}

// passedDigest is the Digest of a cursor after an unread record. A record with this hash is compared by its life alone.
const passedDigest = 1

// Past returns a cursor that resumes after record last, skipping the records between c and last. The new cursor still
// detects a store that never had the record of c. A reader skips damaged records in this way.
func (c Cursor) Past(last Seq) Cursor {
	switch {
	case last <= c.Seq:
		return c
	case lifeOf(c.Epoch) == 0:
		return Cursor{Stream: c.Stream, Seq: last}
	}
	return Cursor{Stream: c.Stream, Epoch: c.Epoch, Seq: last, Digest: passedDigest}
}

var cursorTable = crc32.MakeTable(crc32.Castagnoli)

// String returns the cursor as one word of printable ASCII, which ParseCursor reads.
func (c Cursor) String() string {
	// A server formats a cursor for each record, and fmt takes five times as long.
	b := appendHex(make([]byte, 0, 96), c.Stream, 16)
	b = strconv.AppendUint(append(b, '-'), c.Epoch, 10)
	b = strconv.AppendUint(append(b, '-'), uint64(c.Seq), 10)
	if c.Digest != 0 {
		b = appendHex(append(b, '-'), c.Digest, 16)
	}
	return string(appendHex(append(b, '-'), uint64(crc32.Checksum(b, cursorTable)), 8))
}

// appendHex appends the lowest hexadecimal digits of n.
func appendHex(b []byte, n uint64, digits int) []byte {
	for shift := 4 * (digits - 1); shift >= 0; shift -= 4 {
		b = append(b, "0123456789abcdef"[n>>shift&15])
	}
	return b
}

// ParseCursor parses the result of [Cursor.String]. It returns ErrInvalid for any other text.
func ParseCursor(s string) (Cursor, error) {
	var c Cursor
	var sum uint32
	format, fields := "%016x-%d-%d-%08x", []any{&c.Stream, &c.Epoch, &c.Seq, &sum}
	if strings.Count(s, "-") == len(fields) {
		format, fields = "%016x-%d-%d-%016x-%08x", []any{&c.Stream, &c.Epoch, &c.Seq, &c.Digest, &sum}
	}
	if _, err := fmt.Sscanf(s, format, fields...); err != nil || c.String() != s {
		return Cursor{}, invalidf("%q is not a complete cursor: use it as Cursor.String returned it", s)
	}
	return c, nil
}

// MarshalText implements encoding.TextMarshaler.
func (c Cursor) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Its errors are those of ParseCursor.
func (c *Cursor) UnmarshalText(b []byte) (err error) {
	*c, err = ParseCursor(string(b))
	return err
}

// Value implements driver.Valuer, so that a cursor can be saved in a database in the same transaction as the results
// derived from the records. The value is the text that String returns.
func (c Cursor) Value() (driver.Value, error) { return c.String(), nil }

// Scan implements sql.Scanner for the result of Value. It returns ErrInvalid for anything else, including NULL.
func (c *Cursor) Scan(v any) error {
	switch v := v.(type) {
	case string:
		return c.UnmarshalText([]byte(v))
	case []byte:
		return c.UnmarshalText(v)
	}
	return invalidf("a %T is not a cursor: save what Cursor.Value returned", v)
}

// Begin returns the position before the first record that the stream ever had. Use it in a consumer that has no saved
// cursor yet. Resuming there is like ReaderOptions.From: 1, so it fails with ErrTrimmed if record 1 was trimmed.
func (st *Stream) Begin() Cursor {
	return Cursor{Stream: st.store.journal.Identity(st.lane, st.name, st.created.UnixMilli())}
}

// CursorAfter returns the cursor right after an accepted record that has not been trimmed, such as one that an append
// returned. A reader that resumes there gets the records after it. CursorAfter reads the record, wherever it is stored;
// if you read the stream anyway, use [Reader.Cursor]. It returns ErrInvalid if no such record has been accepted. The
// other errors are those of a Reader, and the context's.
func (st *Stream) CursorAfter(ctx context.Context, seq Seq) (Cursor, error) {
	st = st.current()
	if b := st.Bounds(); seq == 0 || seq >= b.Next {
		return Cursor{}, invalidf("record %d has not been accepted: the next one will be %d", seq, b.Next)
	}
	r, err := st.reader(ctx, ReaderOptions{From: seq, To: seq})
	if err != nil {
		return Cursor{}, err
	}
	defer func() { _ = r.Close() }() // which never fails
	if at := r.before(seq + 1); uint64(seq) > st.lane.Durable() {
		return at, nil
	}
	if _, err = r.Next(ctx); err != nil {
		return Cursor{}, err
	}
	return r.Cursor(), nil
}

// Cursor is CursorAfter without a context. If only the bucket has the record, Cursor waits for it without a limit.
//
// Deprecated: use CursorAfter.
func (st *Stream) Cursor(seq Seq) (Cursor, error) { return st.CursorAfter(context.Background(), seq) }

// resume positions the reader so that it continues after c.
func (r *Reader) resume(c Cursor, b Bounds) error {
	switch {
	case c.Stream != r.at.Stream:
		return r.diverged(c, "the cursor is from another stream")
	case c.Seq >= b.Next:
		return r.diverged(c, fmt.Sprintf("there is no such record, the next one will be %d", b.Next))
	case r.epochs.strange(c.Epoch, 0):
		return r.diverged(c, anotherLife)
	case c.Seq+1 < b.First:
		return &TrimmedError{First: b.First}
	}
	r.at = c
	r.cursor.Seek(uint64(c.Seq + 1))
	if c.Seq >= b.First && c.Epoch != 0 && c.Digest != passedDigest {
		r.cursor.Seek(uint64(c.Seq)) // confirm reads the record again
		r.resumes = true
	}
	return nil
}

// confirm checks that the record after which the reader resumes is the one that the cursor saw. It reads only from
// memory. If the record has been trimmed meanwhile, nothing is checked.
func (r *Reader) confirm() error {
	found, err := r.cursor.Next()
	if errors.Is(err, read.ErrRefill) {
		return nil // it is confirmed once it has been fetched
	} else if err != nil {
		return r.failed(err)
	}
	if why := r.other(found); why != "" {
		r.cursor.Seek(uint64(r.at.Seq)) // every further call says the same
		return r.diverged(r.at, why)
	}
	r.at.Digest = found.Fingerprint() // the cursor may have had no digest
	r.resumes = false
	return nil
}

const anotherLife = "this store does not have the cursor's record: the store was restored from an older copy, " +
	"or the record was lost in a crash"

// other says why found is not the record that the reader's cursor saw, or returns "" if it is. Epochs are counted, so a
// store that was put back from a copy can use the same epoch again, for other records.
func (r *Reader) other(found *segment.Record) string {
	epoch := r.cursor.Epoch()
	if lifeOf(r.at.Epoch) != 0 {
		if epoch = r.epochs.of(found.Place, 0); epoch == 0 && r.epochs.ledger.MayForget() {
			epoch = r.at.Epoch // only the digest is left to compare
		}
	}
	if epoch != r.at.Epoch {
		return anotherLife
	}
	if r.at.Digest != 0 && r.at.Digest != found.Fingerprint() {
		return fmt.Sprintf("another record has this seq, accepted at %s", time.UnixMilli(found.TimeMs).UTC().Format(time.RFC3339Nano))
	}
	return ""
}

// failed turns an error of r.cursor into the error that the reader returns. It returns nil if the record after which
// the reader resumes has just been trimmed, but no later record has. It also returns nil if only that record is
// damaged, and resume has checked its life. Other damage is reported and then skipped.
func (r *Reader) failed(err error) error {
	var t *read.TrimmedError
	var d *read.DamageError
	switch {
	case r.resumes && errors.As(err, &t) && t.First <= uint64(r.at.Seq)+1:
		r.resumes = false
		r.cursor.Seek(uint64(r.at.Seq) + 1)
		return nil
	case errors.As(err, &d):
		last := Seq(r.cursor.Seq() - 1)
		seen := r.resumes && last == r.at.Seq && lifeOf(r.at.Epoch) != 0
		r.resumes, r.at = false, r.at.Past(last)
		if seen {
			return nil
		}
	}
	return r.translate(err)
}

func (r *Reader) diverged(c Cursor, why string) error {
	return &DivergedError{Stream: r.name, Seq: c.Seq, Why: why}
}

// Cursor returns the position right after the last record returned. If the reader has returned none, that is the
// position where it begins. The last record stays valid. With ReaderOptions.Types, a call that returns no record moves
// the position over the records that it has skipped.
func (r *Reader) Cursor() Cursor {
	r.settle()
	return r.at
}

// cursorOf returns the cursor after the record that was found last, without the digest, which takes time to compute.
func (r *Reader) cursorOf(rec *segment.Record) Cursor {
	return Cursor{Stream: r.at.Stream, Epoch: r.epochs.of(rec.Place, r.at.Epoch), Seq: Seq(rec.Seq)}
}

// settle stores the life and the digest of the last returned record in r.at. This is put off until the cursor is asked
// for or the record is released, because the cursors of most records are never needed.
func (r *Reader) settle() {
	if r.seen != nil {
		r.at.Epoch, r.at.Digest, r.seen = r.epochs.of(r.seen.Place, r.at.Epoch), r.seen.Fingerprint(), nil
	}
}

// The upper half of Cursor.Epoch is the number of the life that appended the record. The lower half counts the records
// that this life appended before, up to math.MaxUint32. So a cursor carries the place of its record without a change to
// its text form.
//
// The number is 0 if no life is known: the record is older than the numbering of lives, or it could not be read when
// the cursor was made. Then the lower half is the epoch of the record's frame.

// epochs computes Cursor.Epoch. It caches the last life, because consecutive records are mostly of the same life.
type epochs struct {
	ledger *ledger.Ledger
	life   catalog.Life
	end    uint64 // the first place after the records of life
}

// of returns the Cursor.Epoch of the record at place. epoch is that of the record's frame.
func (e *epochs) of(place, epoch uint64) uint64 {
	if place < e.life.First || place >= e.end {
		e.life, e.end = e.ledger.LifeAt(place)
	}
	if e.life.Number == 0 {
		return epoch
	}
	return uint64(e.life.Number)<<32 | min(place-e.life.First, math.MaxUint32)
}

// lifeOf returns the number of the life in a Cursor.Epoch, 0 for none.
func lifeOf(epoch uint64) uint32 { return uint32(epoch >> 32) }

// strange reports whether the record with this Cursor.Epoch was never in this store. place is the record's place, or 0
// if the caller does not know it.
func (e *epochs) strange(epoch, place uint64) bool {
	return lifeOf(epoch) != 0 && !e.ledger.Has(lifeOf(epoch), epoch&math.MaxUint32, place)
}
