// Package sent is the server's side of sending, and the messages that both sides use. It hides where a server keeps
// how far it has each stream of its senders, and how it tells one history of a stream from another.
//
// A record of a sender is known by its stream's number, the life that accepted it, and its seq. The server keeps the
// last record that it has of each life. docs/adr/0064-sending.md says why.
package sent

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/aof2/aof"
)

// TypeLoad is the media type of a request with records: the length of a Load as JSON (4 bytes, big-endian), that JSON,
// and the records as the items of an append.
const TypeLoad = "application/vnd.aof.load"

// MostVia is how many stores a Piece names in Via.
const MostVia = 64

// ErrNotInBucket is part of a sender's error for a Standing with a Why.
var ErrNotInBucket = errors.New("the server has the records, but has not uploaded them to its bucket yet")

// ErrCursorLost is part of a sender's error for a Known with CursorLost. It wraps aof.ErrMismatch.
var ErrCursorLost error = cursorLost{}

type cursorLost struct{}

func (cursorLost) Error() string {
	return "the server has records of this stream, but has lost its cursor in " + Stream
}
func (cursorLost) Unwrap() error { return aof.ErrMismatch }

// ID is a Position.Store or a Cursor.Stream. JSON has it as 16 hexadecimal digits.
type ID uint64

func (id ID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(b []byte) error {
	n, err := strconv.ParseUint(string(b), 16, 64)
	*id = ID(n)
	return err
}

// Mark is a cursor of a sender without its stream and its digest. The zero Mark is before the first record.
type Mark struct {
	Life uint32  `json:"life"` // that accepted the record
	Nth  uint32  `json:"nth"`  // how many records that life had accepted before
	Seq  aof.Seq `json:"seq"`
}

// MarkOf returns the Mark of a cursor.
func MarkOf(c aof.Cursor) Mark { return Mark{uint32(c.Epoch >> 32), uint32(c.Epoch), c.Seq} }

// In returns the cursor that m is in a stream.
func (m Mark) In(stream ID) aof.Cursor {
	return aof.Cursor{Stream: uint64(stream), Epoch: uint64(m.Life)<<32 | uint64(m.Nth), Seq: m.Seq}
}

// Span is records of one stream that one life accepted.
type Span struct {
	First aof.Seq `json:"first"`
	Last  Mark    `json:"last"`
}

// Branch is one history of a sender's stream, as far as the server has it.
type Branch struct {
	// Suffix is empty for the first history. A later one goes to the stream whose name has this suffix.
	Suffix string  `json:"suffix,omitempty"`
	After  aof.Seq `json:"after,omitempty"` // the last record that a later history has in common with another
	Head   Mark    `json:"head"`            // the last record
	Gaps   []Range `json:"gaps,omitempty"`  // the newest ranges that the sender did not have any more
}

// Range is records of a sender that the server lacks.
type Range struct {
	First aof.Seq   `json:"first"`
	Last  aof.Seq   `json:"last"`
	Time  time.Time `json:"time"` // when the server heard of it
}

// Target returns the name of the server's stream for a branch of the stream that is sent to name.
func (b *Branch) Target(name string) string {
	if room := aof.MaxStreamName - len(b.Suffix); len(name) > room {
		for room > 0 && !utf8.RuneStart(name[room]) {
			room--
		}
		name = name[:room]
	}
	return name + b.Suffix
}

// Greeting is the part that all requests of a sender have.
type Greeting struct {
	Store  ID     `json:"store"`
	Name   string `json:"name,omitempty"`   // of the sender, for people
	Behind bool   `json:"behind,omitempty"` // the sender has more to send
	Life   string `json:"life,omitempty"`   // Standing.Life, of the answers that the request relies on
}

// Question asks how far the server has some streams.
type Question struct {
	Greeting
	Streams []Asked `json:"streams,omitempty"`
	Await   *Await  `json:"await,omitempty"`
	// Receipts has the sender's last Known.Receipt for each of the first Streams, or "".
	Receipts []string `json:"receipts,omitempty"`
}

// Asked is a stream in a Question.
type Asked struct {
	Stream ID     `json:"stream"`
	Name   string `json:"name"`            // at the server
	Lives  bool   `json:"lives,omitempty"` // asks for Known.Lives
}

// Await asks the server to upload, and to delay its answer until Standing.Safe has reached Version.
type Await struct {
	Version aof.Seq `json:"version"`
	Name    string  `json:"name"` // of any stream that the caller may append to
}

// Standing is the answer to a Question and to a Load.
type Standing struct {
	Store ID `json:"store"`
	// Life changes whenever the server may have gone back. Earlier answers then count for nothing.
	Life string `json:"life"`
	// Version grows with each Load. The answer is true of this version, which is durable.
	Version aof.Seq `json:"version"`
	// Safe is a version that is known to be in the bucket. Without a bucket it is Version.
	Safe aof.Seq `json:"safe"`
	Why  string  `json:"why,omitempty"` // the failure that keeps the bucket from an awaited version

	MaxRecord int64 `json:"max_record"`
	MaxBatch  int64 `json:"max_batch"`

	// Streams is in the order of the request. The answer to a Question may end early, but has at least one.
	Streams []Known `json:"streams,omitempty"`
}

// Known is how far the server has one stream. The answer to a Load has only the branch that got the records.
type Known struct {
	Branches []Branch `json:"branches,omitempty"`
	Lives    []Span   `json:"lives,omitempty"`   // the newest first
	Version  aof.Seq  `json:"version,omitempty"` // the branches are in the bucket once Standing.Safe has reached it
	Creates  bool     `json:"creates,omitempty"` // the caller may begin another branch
	Refused  string   `json:"refused,omitempty"` // the right that the caller lacks

	// Receipt, in the answer to a Load, identifies the last record that the load has appended to the server's stream.
	Receipt string `json:"receipt,omitempty"`
	// CursorLost says that the server has the record of the question's receipt, but no cursor for the stream.
	CursorLost bool `json:"cursor_lost,omitempty"`
}

// Load describes the records of one request. They become one commit.
type Load struct {
	Greeting
	Streams []Piece `json:"streams"`
	// Parts has two numbers for each row of records of one stream: the index in Streams, and how many records.
	Parts []int `json:"parts,omitempty"`
	// Groups has the number of records of each commit of the sender, and 1 for each other record before the last commit.
	Groups []int `json:"groups,omitempty"`
}

// Piece is the share of one stream in a Load.
type Piece struct {
	Stream ID     `json:"stream"`
	Name   string `json:"name"` // at the server
	// After is the last record before Spans that the server has. It is the head of a branch, unless Fork is set.
	After Mark   `json:"after"`
	Fork  bool   `json:"fork,omitempty"`  // the server has other records after After, from another history
	Spans []Span `json:"spans,omitempty"` // the records. Seqs that no span has are a gap
	// Lacks ends a gap that follows the last span.
	Lacks aof.Seq `json:"lacks,omitempty"`
	Via   []ID    `json:"via,omitempty"` // stores from which the sender has got records of this stream
}

// Head returns the bytes that stand before the records in a request.
func (l *Load) Head() []byte {
	text, _ := json.Marshal(l) // which has nothing that can fail
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(text)), uint32(len(text))), text...)
}

// CutLoad splits a request into the JSON of its Load and the items of its records.
func CutLoad(body []byte) (head, items []byte, err error) {
	if len(body) < 4 || int64(binary.BigEndian.Uint32(body)) > int64(len(body)-4) {
		return nil, nil, invalidf("the body does not begin with the description of its records")
	}
	n := 4 + int(binary.BigEndian.Uint32(body))
	return body[4:n], body[n:], nil
}

// CountStreams returns how many streams the JSON of a Question or a Load has, without allocating memory for them. It
// returns an error for JSON that is neither.
func CountStreams(text []byte) (int, error) {
	var message struct {
		Streams objectCount `json:"streams"`
	}
	err := json.Unmarshal(text, &message)
	return int(message.Streams), err
}

// objectCount is the length of an array of objects. If a key is repeated, the lengths of its arrays are added.
type objectCount int

// UnmarshalJSON implements json.Unmarshaler.
func (n *objectCount) UnmarshalJSON(array []byte) error {
	var objects []struct{}
	err := json.Unmarshal(array, &objects)
	*n += objectCount(len(objects))
	return err
}

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", aof.ErrInvalid, fmt.Sprintf(format, args...))
}
