// Package wire is what streams, records and results look like as JSON, for the command and over HTTP alike.
//
// Its field names are part of what was released: fields are added, and none is renamed or taken away.
package wire

import (
	"time"

	"github.com/aof2/aof"
)

// Stream describes a stream.
type Stream struct {
	Name     string  `json:"name"`
	ID       uint32  `json:"id"`
	Created  string  `json:"created"`
	Records  uint64  `json:"records"`
	First    aof.Seq `json:"first"`   // the oldest record, or next when there is none
	Durable  aof.Seq `json:"durable"` // the newest record that can be read
	Next     aof.Seq `json:"next"`
	Bytes    int64   `json:"bytes"`      // in hot files, headers included
	Files    int     `json:"files"`      // hot files that hold records of it
	Warm     int64   `json:"warm_bytes"` // in packs, before they were compressed
	Cold     int64   `json:"cold_bytes"` // of those, in packs that are in the bucket only
	Packs    int     `json:"packs"`      // that hold records of it
	Metadata []byte  `json:"metadata_base64,omitempty"`
	Newest   string  `json:"newest,omitempty"`  // no record has a later time
	Missing  uint64  `json:"missing,omitempty"` // records from first to durable that no copy has
}

// OfStream is the description of a stream.
func OfStream(i aof.StreamInfo) Stream {
	return Stream{
		Name: i.Name, ID: i.ID, Created: i.Created.UTC().Format(time.RFC3339Nano),
		Records: i.Records(), First: i.Bounds.First, Durable: i.Bounds.Durable, Next: i.Bounds.Next,
		Bytes: i.Bytes, Files: i.Runs, Warm: i.WarmBytes, Cold: i.ColdBytes, Packs: i.Segments, Metadata: i.Metadata, Newest: Moment(i.Newest), Missing: i.Missing,
	}
}

// Appended is what an append reports.
type Appended struct {
	Stream   string  `json:"stream"`
	First    aof.Seq `json:"first"` // 0 when nothing was appended
	Last     aof.Seq `json:"last"`
	Records  uint64  `json:"records"`
	Bytes    int64   `json:"bytes"`
	Next     aof.Seq `json:"next"`
	Expected aof.Seq `json:"expected,omitempty"` // what next was to be and is not
	Seconds  float64 `json:"seconds"`

	Repeated bool `json:"repeated,omitempty"` // an earlier request with the same key has appended these records

	// WithoutEventTime counts the records that got no event time although it was to be read from their text.
	WithoutEventTime uint64 `json:"without_event_time,omitempty"`
}

// Limits are how much a stream keeps.
type Limits struct {
	Own        bool    `json:"own"` // they are the stream's, else those of the store
	MaxAge     float64 `json:"max_age_seconds"`
	MaxBytes   int64   `json:"max_bytes"`
	MaxRecords int64   `json:"max_records"`
}

// OfLimits describes the limits of a stream.
func OfLimits(r aof.Retention, own bool) Limits {
	return Limits{own, r.MaxAge.Seconds(), r.MaxBytes, r.MaxRecords}
}
