package wire

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aof2/aof"
)

// ConsumerIn is the body of PUT /v1/consumers/NAME: the stored part of aof.ConsumerOptions.
type ConsumerIn struct {
	Names      []string `json:"names,omitzero"`
	Types      []string `json:"types,omitempty"`
	Start      Start    `json:"start,omitzero"`
	InBucket   *bool    `json:"in_bucket,omitempty"`
	Hold       bool     `json:"hold,omitempty"`
	AcceptGaps bool     `json:"accept_gaps,omitempty"`
}

// Start is an aof.Start.
type Start struct {
	End   bool   `json:"end,omitempty"`
	Time  string `json:"time,omitempty"`
	After string `json:"after,omitempty"`
}

// OfStart converts an aof.Start.
func OfStart(s aof.Start) Start {
	out := Start{End: s.End, Time: Moment(s.Time)}
	if s.After != (aof.Position{}) {
		out.After = s.After.String()
	}
	return out
}

// Parse converts a Start back.
func (s Start) Parse() (out aof.Start, err error) {
	if out.End = s.End; s.Time != "" {
		if out.Time, err = time.Parse(time.RFC3339Nano, s.Time); err != nil {
			return out, fmt.Errorf("%w: time must look like 2026-11-23T14:30:00Z, not %.40q", aof.ErrInvalid, s.Time)
		}
	}
	if s.After != "" {
		out.After, err = aof.ParsePosition(s.After)
	}
	return out, err
}

// Consumers is the response of GET /v1/consumers.
type Consumers struct {
	Consumers []Consumer `json:"consumers"`
}

// Consumer is an aof.ConsumerInfo.
type Consumer struct {
	Name       string   `json:"name"`
	Names      []string `json:"names,omitzero"` // absent for all streams
	Types      []string `json:"types,omitempty"`
	InBucket   bool     `json:"in_bucket"`
	Hold       bool     `json:"hold"`
	AcceptGaps bool     `json:"accept_gaps"`
	Position   string   `json:"position"`
	Moved      string   `json:"moved"`
	Active     bool     `json:"active"`
	LagSeconds float64  `json:"lag_seconds"`
	Stalled    bool     `json:"stalled"`
	Gaps       uint64   `json:"gaps"`
	Stopped    string   `json:"stopped,omitempty"` // trimmed, diverged or corrupt
	Why        string   `json:"why,omitempty"`     // it has stopped
}

// Stops has the errors with which a consumer can stop, by the value of Consumer.Stopped.
var Stops = map[string]error{"trimmed": aof.ErrTrimmed, "diverged": aof.ErrDiverged, "corrupt": aof.ErrCorrupt}

// OfConsumers describes consumers. The result is never nil.
func OfConsumers(infos []aof.ConsumerInfo) []Consumer {
	all := make([]Consumer, len(infos))
	for i := range infos {
		c := &infos[i]
		all[i] = Consumer{
			Name: c.Name, Names: c.Names, Types: c.Types.List(), InBucket: c.InBucket, Hold: c.Hold,
			AcceptGaps: c.AcceptGaps, Position: c.Position.String(), Moved: Moment(c.Moved), Active: c.Active,
			LagSeconds: c.Lag.Seconds(), Stalled: c.Stalled, Gaps: c.Gaps,
		}
		for name, stop := range Stops {
			if errors.Is(c.Err, stop) {
				all[i].Stopped, all[i].Why = name, strings.TrimPrefix(c.Err.Error(), "aof: ")
			}
		}
	}
	return all
}

// ConsumerProgress is an aof.Progress.
type ConsumerProgress struct {
	Name    string `json:"name"`
	Session string `json:"session"`
	From    string `json:"from"`
	To      string `json:"to"`
}

func (p *ConsumerProgress) parse() (*aof.Progress, error) {
	from, fromErr := aof.ParsePosition(p.From)
	to, toErr := aof.ParsePosition(p.To)
	if fromErr != nil || toErr != nil {
		return nil, errors.New(`"from" and "to" of "consumer" must be complete positions, as returned by a fetch`)
	}
	return &aof.Progress{Session: aof.Session{Consumer: p.Name, ID: p.Session}, From: from, To: to}, nil
}

// Fetched is an aof.Fetched. The cursor of each record is its position.
type Fetched[R any] struct {
	Standby bool   `json:"standby"`
	From    string `json:"from"`
	To      string `json:"to"`
	More    bool   `json:"more"`
	Gaps    uint64 `json:"gaps"`
	Records []R    `json:"records"`
}

// AppendFetched appends a Fetched[Record].
func AppendFetched(dst []byte, f *aof.Fetched) []byte {
	dst = fmt.Appendf(dst, `{"standby":%t,"from":"%s","to":"%s","more":%t,"gaps":%d,"records":[`,
		f.Standby, f.From, f.To, f.More, f.Gaps)
	for i := range f.Records {
		if i > 0 {
			dst = append(dst, ',')
		}
		r, at := &f.Records[i], f.Records[i].Position()
		dst = AppendNamed(dst, r.Stream, at.ID, &r.Record, at.String())
		dst = dst[:len(dst)-1] // the line break
	}
	return append(dst, "]}\n"...)
}

// ParseFetched reads the result of AppendFetched.
func ParseFetched(dec *json.Decoder) (out aof.Fetched, err error) {
	var f Fetched[fetchedRecord]
	if err := dec.Decode(&f); err != nil {
		return out, err
	}
	out = aof.Fetched{Standby: f.Standby, More: f.More, Gaps: f.Gaps, Records: make([]aof.StreamRecord, len(f.Records))}
	for i := range f.Records {
		out.Records[i] = aof.StreamRecord(f.Records[i])
	}
	return out, errors.Join(out.From.UnmarshalText([]byte(f.From)), out.To.UnmarshalText([]byte(f.To)))
}

type fetchedRecord aof.StreamRecord

// UnmarshalJSON implements json.Unmarshaler. Unlike a Record, it keeps the order of the headers.
func (r *fetchedRecord) UnmarshalJSON(b []byte) error {
	var rec aof.StreamRecord
	var at aof.Position
	dec := json.NewDecoder(bytes.NewReader(b))
	e, err := DecodeRecord(dec, func(name json.Token) (bool, error) {
		into := map[json.Token]any{"name": &rec.Stream, "time": &rec.Time, "commit": &rec.Commit, "cursor": &at}[name]
		return true, dec.Decode(cmp.Or[any](into, new(json.RawMessage)))
	})
	rec.Seq, rec.Time = at.Record.Seq, rec.Time.Local() //nolint:gosmopolitan // as a store returns it
	rec.Data, rec.EventTime, rec.Type, rec.Headers = e.Data, e.EventTime, e.Type, e.Headers
	rec.Key, rec.Null = e.Key, e.Null
	*r = fetchedRecord(rec.WithPosition(at))
	return err
}
