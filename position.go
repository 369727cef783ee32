package aof

import (
	"database/sql/driver"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
)

// Position is a point in the global order of all streams: right after one record, as a [StoreReader] saw it. Save it,
// in its text form, with the results that you derived from the records. A later reader can resume exactly there, even
// after a restart. The zero Position is before all records.
type Position struct {
	Store  uint64 // identifies the store
	Place  uint64 // global position: the number of records accepted up to here, or more after a restore
	ID     uint32 // StreamInfo.ID of the stream of the last record; 0 if there was none
	Record Cursor // of the last record, in its stream; if it names no stream, only its Epoch counts
}

// End returns the position after all durable records. A reader that resumes there reads only new records.
func (s *Store) End() Position { return s.instance().end() }

// End returns the position after all records of the view.
func (v *View) End() Position { return v.end() }

func (l *readState) end() Position { return endOf(l.journal, l.ledger) }

func endOf(j *journal.Journal, known *ledger.Ledger) Position {
	return positionAt(j.Identity(j.Lane(0), "", 0), j.Order.Placed(), &epochs{ledger: known})
}

// positionAt returns the position after all records up to a place.
func positionAt(store, place uint64, e *epochs) Position {
	epoch := e.of(place, 0)
	// No life has appended a record at this place, so later records may get the same places in another copy.
	if epoch == 0 && e.life.First > 0 {
		place = e.life.First - 1
		epoch = e.of(place, 0)
	}
	return Position{Store: store, Place: place, Record: Cursor{Epoch: epoch}}
}

const positionForm = "%016x-%d-%d-%016x-%d-%d-%016x"

// String returns the position as one word of printable ASCII, which ParsePosition reads.
func (p Position) String() string {
	s := fmt.Sprintf(positionForm, p.Store, p.Place, p.ID, p.Record.Stream, p.Record.Epoch, p.Record.Seq, p.Record.Digest)
	return fmt.Sprintf("%s-%08x", s, crc32.Checksum([]byte(s), cursorTable))
}

// ParsePosition parses the result of [Position.String]. It returns ErrInvalid for any other text.
func ParsePosition(s string) (Position, error) {
	var p Position
	var sum uint32
	c := &p.Record
	if _, err := fmt.Sscanf(s, positionForm+"-%08x", &p.Store, &p.Place, &p.ID, &c.Stream, &c.Epoch, &c.Seq, &c.Digest, &sum); err == nil && p.String() == s {
		return p, nil
	}
	if _, err := ParseCursor(strings.TrimSpace(s)); err == nil {
		return Position{}, invalidf("%q is the cursor of one stream, and not a position among all streams", s)
	}
	return Position{}, invalidf("%q is not a complete position: use it as Position.String returned it", s)
}

// MarshalText implements encoding.TextMarshaler.
func (p Position) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. Its errors are those of ParsePosition.
func (p *Position) UnmarshalText(b []byte) (err error) {
	*p, err = ParsePosition(string(b))
	return err
}

// Value implements driver.Valuer, so that a position can be saved in a database in the same transaction as the results
// derived from the records. The value is the text that String returns.
func (p Position) Value() (driver.Value, error) { return p.String(), nil }

// Scan implements sql.Scanner for the result of Value. It returns ErrInvalid for anything else, including NULL.
func (p *Position) Scan(v any) error {
	switch v := v.(type) {
	case string:
		return p.UnmarshalText([]byte(v))
	case []byte:
		return p.UnmarshalText(v)
	}
	return invalidf("a %T is not a position: save what Position.Value returned", v)
}
