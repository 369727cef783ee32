// Package records cuts the input of aof append into records.
//
// It hides the three formats of an input: text with delimiters, records with lengths, and lines of JSON. It also hides
// where the reads of an input end, and how a mistake in an input is put into words. Package wire reads the JSON of a
// single record, for this package and for the server.
package records

import (
	"cmp"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/human"
	"github.com/aof2/aof/internal/logfile"
	"github.com/aof2/aof/internal/wire"
)

// Kind is the way in which an input separates its records.
type Kind int

// The kinds of input.
const (
	Text     Kind = iota // A delimiter ends each record.
	Prefixed             // Each record follows its length.
	JSON                 // Each line is a record as aof cat --format json prints it.
)

// Format describes an input. All fields but Kind are for Text alone.
type Format struct {
	Kind      Kind
	Delimiter []byte
	Whole     bool // Bytes after the last delimiter are no record.
	Timed     bool // A record may begin with its event time.

	// Times reads the event times if Timed is set. Inputs that continue each other share it. It may be nil.
	Times *logfile.Times
}

// Cutter returns a cutter for one input. The cutter refuses a record of more than limit bytes.
func (f Format) Cutter(limit int64) Cutter {
	switch f.Kind {
	case Prefixed:
		return &prefixedCutter{limit: limit}
	case JSON:
		return newJSONCutter(limit)
	default:
		c := &textCutter{delimiter: f.Delimiter, limit: limit, whole: f.Whole}
		if f.Timed {
			c.times = cmp.Or(f.Times, new(logfile.Times))
		}
		return c
	}
}

// Cutter cuts the bytes of one input into records. It holds at most one unfinished record and the bytes fed last.
type Cutter interface {
	// Feed takes the next bytes of the input. The records that Next has returned become invalid.
	Feed(data []byte)
	// End says that the input has no more bytes.
	End()
	// Next returns the next complete record, or false if it needs more input. Its error is an *Error. No record follows
	// an error.
	Next() (record []byte, ok bool, err error)
	// EventTime is the event time of the record that Next returned last, or zero.
	EventTime() time.Time
	// Labels are the type, headers and key of the record that Next returned last. Only JSON has any.
	Labels() wire.Labels
	// Taken is the offset in the input after the record that Next returned last.
	Taken() int64
	// Holds is the memory that the unfinished record takes, in bytes.
	Holds() int
}

// Unit is the word with which an error counts the parts of an input.
type Unit string

// The units.
const (
	Line   Unit = "line"
	Record Unit = "record"
)

// Error is a mistake in an input. All records before the mistake are good.
type Error struct {
	Advice  string
	Unit    Unit // It is empty if the text itself says where the mistake is.
	TooLong bool // The record is over the limit. Otherwise the input is damaged.
	Foreign bool // The line was not meant as a record in JSON. It may be the data of a record.

	text   string
	number uint64 // of the line or the record, from 1
}

func (e *Error) Error() string { return e.After(0) }

// After is the text of the error for an input whose first n units went through another cutter.
func (e *Error) After(n uint64) string {
	if e.Unit == "" {
		return e.text
	}
	return fmt.Sprintf("%s %d %s", e.Unit, n+e.number, e.text)
}

// OverLimit is in the error for a line that is too long. The command of commit cf052ecd looks for these words.
const OverLimit = "is over the limit of "

func tooLong(unit Unit, number uint64, limit int64) error {
	return &Error{
		TooLong: true, Unit: unit, number: number, text: OverLimit + human.Size(limit),
		Advice: "split it, or raise --max-record",
	}
}
