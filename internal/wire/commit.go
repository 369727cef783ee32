package wire

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/human"
)

// Commit is the body of POST /v1/commits, and the input of aof commit. ParseCommit reads it.
type Commit struct {
	If     []Condition `json:"if,omitempty"`
	Append []Part      `json:"append"`

	Request  []byte            `json:"request_base64,omitzero"`
	Consumer *ConsumerProgress `json:"consumer,omitempty"`
}

// Condition is an aof.Condition.
type Condition struct {
	Stream string  `json:"stream"`
	Next   aof.Seq `json:"next,omitempty"`
	After  string  `json:"after,omitempty"`
	Absent bool    `json:"absent,omitempty"`
}

// Part is an aof.Part. Metadata and Retention are for a stream that the part creates.
type Part struct {
	Stream    string    `json:"stream"`
	Records   []Entry   `json:"records"`
	MustExist bool      `json:"must_exist,omitempty"`
	Metadata  []byte    `json:"metadata_base64,omitempty"`
	Retention *LimitsIn `json:"retention,omitempty"`
}

// Entry is a record to append. It has either Data or Base64.
type Entry struct {
	Data      *string `json:"data,omitempty"`
	Base64    []byte  `json:"data_base64,omitzero"`
	EventTime string  `json:"event_time,omitempty"`
	Type      string  `json:"type,omitempty"`
	Headers   Headers `json:"headers,omitempty"`
	Key       *string `json:"key,omitempty"`
	KeyBase64 []byte  `json:"key_base64,omitzero"`
	Null      bool    `json:"null,omitempty"`
}

// Headers are those of a record. In JSON they are an object that keeps their order.
type Headers []aof.Header

// MarshalJSON implements json.Marshaler.
func (h Headers) MarshalJSON() ([]byte, error) {
	return bytes.TrimPrefix(AppendLabels(nil, "", h), []byte(`,"headers":`)), nil
}

// OfCommit is a commit as a client sends it. The data is in base64, whose size does not depend on its bytes.
func OfCommit(c *aof.Commit) *Commit {
	out := &Commit{Append: make([]Part, len(c.Append)), Request: c.Request}
	if p := c.Progress; p != nil {
		out.Consumer = &ConsumerProgress{p.Session.Consumer, p.Session.ID, p.From.String(), p.To.String()}
	}
	for _, cond := range c.If {
		out.If = append(out.If, ofCondition(cond))
	}
	for i, p := range c.Append {
		to := &out.Append[i]
		*to = Part{Stream: p.Stream, Records: make([]Entry, len(p.Records)), MustExist: p.MustExist}
		for j := range p.Records {
			to.Records[j] = ofEntry(&p.Records[j])
		}
		if o := p.Options; o != nil {
			to.Metadata, to.Retention = o.Metadata, OfRetention(o.Retention)
		}
	}
	return out
}

func ofCondition(c aof.Condition) Condition {
	out := Condition{Stream: c.Stream, Next: c.Next, Absent: c.Absent}
	if c.After != (aof.Cursor{}) {
		out.After = c.After.String()
	}
	return out
}

func ofEntry(e *aof.Entry) Entry {
	out := Entry{Base64: e.Data, Type: e.Type, Headers: e.Headers, KeyBase64: e.Key, Null: e.Null}
	if e.Data == nil {
		out.Base64 = []byte{}
	}
	if !e.EventTime.IsZero() {
		out.EventTime = e.EventTime.UTC().Format(time.RFC3339Nano)
	}
	return out
}

// Committed is the report of a commit.
type Committed struct {
	Parts   []PartReceipt `json:"parts"`
	Records uint64        `json:"records"`
	Bytes   int64         `json:"bytes"`
	Seconds float64       `json:"seconds"`

	Repeated bool `json:"repeated,omitempty"` // an earlier request has appended these records
}

// PartReceipt is an aof.PartReceipt.
type PartReceipt struct {
	Stream string  `json:"stream"`
	First  aof.Seq `json:"first"`
	Last   aof.Seq `json:"last"`
	Cursor string  `json:"cursor"`
	Life   string  `json:"life,omitempty"` // for a further wait, if a server's wait for the bucket has ended early
}

// OfReceipt is the report of a commit that was accepted.
func OfReceipt(c *aof.Commit, r aof.Receipt) Committed {
	done := Committed{Parts: make([]PartReceipt, len(r.Parts)), Repeated: r.Repeated}
	for i, p := range r.Parts {
		done.Parts[i] = PartReceipt{Stream: p.Stream, First: p.First, Last: p.Last, Cursor: p.Cursor.String()}
		done.Records += uint64(p.Last - p.First + 1)
	}
	for i := range c.Append {
		for j := range c.Append[i].Records {
			done.Bytes += int64(len(c.Append[i].Records[j].Data))
		}
	}
	return done
}

// FailedCondition is an aof.FailedCondition.
type FailedCondition struct {
	Index     int       `json:"index"` // among the conditions, from 0
	Condition Condition `json:"condition"`
	Exists    bool      `json:"exists"`
	Next      aof.Seq   `json:"next"`
	Diverged  bool      `json:"diverged,omitempty"`
}

// OfFailed lists the conditions that have refused a commit.
func OfFailed(e *aof.ConditionError) []FailedCondition {
	all := make([]FailedCondition, len(e.Failed))
	for i, f := range e.Failed {
		all[i] = FailedCondition{f.Index, ofCondition(f.Condition), f.Exists, f.Next, f.Diverged}
	}
	return all
}

// LimitsIn are the limits of a stream as clients write them: as people do, or as Limits has them.
type LimitsIn struct {
	MaxAge     string   `json:"max_age,omitempty"` // such as 30d or 12h
	Seconds    *float64 `json:"max_age_seconds,omitempty"`
	MaxBytes   int64    `json:"max_bytes,omitempty"`
	MaxRecords int64    `json:"max_records,omitempty"`
	Own        bool     `json:"own,omitempty"` // as it was read; a stream that is given limits has its own
}

// OfRetention is the limits as a client sends them. It is nil for nil.
func OfRetention(r *aof.Retention) *LimitsIn {
	if r == nil {
		return nil
	}
	l := &LimitsIn{MaxBytes: r.MaxBytes, MaxRecords: r.MaxRecords}
	if r.MaxAge != 0 {
		l.MaxAge = r.MaxAge.String()
	}
	return l
}

// Retention reads the limits.
func (l *LimitsIn) Retention() (aof.Retention, error) {
	r := aof.Retention{MaxBytes: l.MaxBytes, MaxRecords: l.MaxRecords}
	switch {
	case l.MaxAge != "" && l.Seconds != nil:
		return r, errors.New("specify either max_age or max_age_seconds, not both")
	case l.MaxAge != "":
		age, ok := human.ParseAge(l.MaxAge)
		if !ok {
			return r, fmt.Errorf("max_age must be an age such as 12h or 30d, not %.40q", l.MaxAge)
		}
		r.MaxAge = age
	case l.Seconds != nil:
		if *l.Seconds < 0 || *l.Seconds >= aof.Forever.Seconds() {
			return r, fmt.Errorf("max_age_seconds cannot be %v", *l.Seconds)
		}
		// The store refuses an age that is no whole number of milliseconds.
		r.MaxAge = time.Duration(math.Round(*l.Seconds*1e6)) * time.Microsecond
	}
	return r, nil
}
