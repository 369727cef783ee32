// Package kept knows what a directory has alone after another machine has taken its bucket over. It hides how the two
// histories are compared, and how the old store gives way to the copy of these records in one step.
//
// The copy is an ordinary store, so the root package writes and reads it.
package kept

import (
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/notes"
)

const noteName = "note"

// Note says where the records of a kept store came from. It has no names and no metadata: these are in the kept store,
// where Forget finds them.
type Note struct {
	At      time.Time `json:"at"`
	Store   string    `json:"store"`        // the id of the old store, in hexadecimal digits
	To      string    `json:"to,omitempty"` // the machine that had the turn then
	Streams []Stream  `json:"streams,omitempty"`
	Damaged []string  `json:"damaged,omitempty"` // files of the old store that stay in Old
	Problem string    `json:"problem,omitempty"` // why all files of the old store stay in Old
}

// Stream is a stream in which the two histories differ.
type Stream struct {
	Name     string `json:"-"`
	Metadata []byte `json:"-"`

	In   uint32 `json:"in"`             // the ordinal of the stream with its name in the kept store
	ID   uint32 `json:"id"`             // its ordinal in the old store
	Same bool   `json:"same,omitempty"` // the other history has this stream, under the same ordinal

	Seqs       []Range `json:"seqs,omitempty"`       // that the kept records had, in their order
	Unreadable []Range `json:"unreadable,omitempty"` // records that may have been only here, and are damaged

	// The decisions that were taken back.
	Created bool            `json:"created,omitempty"`
	Deleted bool            `json:"deleted,omitempty"`
	Trimmed uint64          `json:"trimmed,omitempty"` // the trim point
	Limited bool            `json:"limited,omitempty"`
	Limits  *catalog.Limits `json:"limits,omitempty"` // with Limited, nil means those of the store
}

// Range is the records First to Last.
type Range struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// extend adds records that follow all of the ranges.
func extend(ranges []Range, first, last uint64) []Range {
	if n := len(ranges); n > 0 && ranges[n-1].Last+1 == first {
		ranges[n-1].Last = last
		return ranges
	}
	return append(ranges, Range{first, last})
}

// ReadNote returns the note of a kept store, and whether it has one that can be read.
func ReadNote(store fsys.FS) (Note, bool) { return notes.Read[Note](store, noteName) }

// WriteNote replaces the note of a kept store, durably.
func WriteNote(store fsys.FS, n *Note) error { return notes.Write(store, noteName, n) }
