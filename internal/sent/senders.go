package sent

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof"
)

// Sender is a store that has sent records, as a server knows it. Seqs are those of the sender.
type Sender struct {
	Store   string `json:"store"`          // its Position.Store in hexadecimal; copies of a store have the same
	Name    string `json:"name,omitempty"` // that it gave itself
	Caller  string `json:"caller"`         // the name of its token
	Records uint64 `json:"records"`
	Bytes   uint64 `json:"bytes"`

	Newest time.Time `json:"newest,omitzero"` // the event time of its last record here
	Last   time.Time `json:"last"`            // when its last load came
	Seen   time.Time `json:"seen"`            // when it last asked; after a restart of the server, up to 12 hours earlier
	Behind bool      `json:"behind"`          // it then had more to send

	GapCount    uint64    `json:"gap_count"` // of at most 8 for each stream
	PartedCount uint64    `json:"parted_count"`
	Gaps        []Gap     `json:"gaps,omitempty"`   // the newest 100, the oldest first
	Parted      []Parting `json:"parted,omitempty"` // the same

	active bool // it was the last sender of some stream
}

// Gap is records that the server lacks, and that their sender did not have any more.
type Gap struct {
	Stream string    `json:"stream"` // at the server; "" if it has been deleted
	First  aof.Seq   `json:"first"`
	Last   aof.Seq   `json:"last"`
	Time   time.Time `json:"time"`

	id uint32
}

// Parting says that a stream has the records of a second history.
type Parting struct {
	Stream string    `json:"stream"` // at the server; "" if it has been deleted
	After  aof.Seq   `json:"after"`  // the last record that the histories have in common
	Time   time.Time `json:"time"`

	id uint32
}

// mostListed is how many gaps and how many partings a Sender has.
const mostListed = 100

// row is the stored part of a Sender.
type row struct {
	Store   ID        `json:"store"`
	Name    string    `json:"name,omitempty"`
	Caller  string    `json:"caller"`
	Records uint64    `json:"records"`
	Bytes   uint64    `json:"bytes"`
	Newest  time.Time `json:"newest,omitzero"`
	Last    time.Time `json:"last"`
	Behind  bool      `json:"behind,omitempty"`
	Heard   time.Time `json:"heard,omitzero"` // the last question that was stored

	seen time.Time
}

// heardEvery is how often the question of an idle sender is stored. Otherwise the sender would seem to have been silent
// since its last load after each restart or failover.
const heardEvery = 12 * time.Hour

// hear notes that a sender has asked. The caller has the turn.
func (s *Server) hear(ctx context.Context, from *Caller, g *Greeting) {
	r := s.rows[rowOf(from, g).key()]
	if r == nil {
		return
	}
	if r.seen, r.Behind = s.now(), g.Behind; r.seen.Sub(later(r.Last, r.Heard)) >= heardEvery {
		r.Heard = r.seen.UTC()
		room, done := from.Room(ctx)
		defer done()
		_, _ = s.write(room, []*item{{Sender: r}}, nil, nil) // a failure only leaves the older time
	}
}

func rowOf(from *Caller, g *Greeting) *row {
	return &row{Store: g.Store, Name: g.Name, Caller: from.Name, Behind: g.Behind}
}

// key has the caller in it, so no caller changes the row of another.
func (r *row) key() ID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %q %q", r.Store, r.Name, r.Caller))
	return ID(binary.LittleEndian.Uint64(sum[:]))
}

// count makes r the row after a load. before is nil for a new sender.
func (r *row) count(before *row, records []aof.Entry, now time.Time) {
	if r.Last = now; before != nil {
		r.Records, r.Bytes, r.Newest = before.Records, before.Bytes, before.Newest
	}
	r.Records += uint64(len(records))
	for i := range records {
		r.Bytes += uint64(len(records[i].Data))
	}
	if n := len(records); n > 0 {
		if at := records[n-1].EventTime.UTC(); at.Year() >= 0 && at.Year() <= 9999 { // JSON has no other years
			r.Newest = at
		}
	}
}

// Senders lists the senders of a store or a view, as Table.Senders does.
func Senders(ctx context.Context, src Source) ([]Sender, error) { return NewTable(src).Senders(ctx) }

// Senders lists the stores that have sent records, by name. It looks at each of their streams.
func (t *Table) Senders(ctx context.Context) ([]Sender, error) { return t.senders(ctx, time.Time{}) }

// senders is Senders with only the gaps and partings since a time.
func (t *Table) senders(ctx context.Context, since time.Time) (all []Sender, err error) {
	err = t.log.With(ctx, func() error {
		index := map[ID]int{}
		for key, r := range t.rows {
			index[key] = len(all)
			all = append(all, Sender{
				Store: r.Store.String(), Name: r.Name, Caller: r.Caller, Records: r.Records, Bytes: r.Bytes,
				Newest: r.Newest, Last: r.Last, Seen: later(r.seen, later(r.Last, r.Heard)), Behind: r.Behind,
			})
		}
		for _, e := range t.entries {
			for _, b := range e.branches {
				if i, known := index[b.Sender]; known {
					all[i].add(b, since)
				}
			}
		}
		return nil
	})
	slices.SortFunc(all, func(a, b Sender) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Caller, b.Caller), cmp.Compare(a.Store, b.Store))
	})
	names := map[uint32][]*string{}
	for i := range all {
		all[i].shorten(names)
	}
	if len(names) > 0 {
		for name, info := range t.src.Streams() {
			for _, field := range names[info.ID] {
				*field = name
			}
		}
	}
	return all, err
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (s *Sender) add(b *history, since time.Time) {
	s.active = true
	for _, g := range b.Gaps {
		if !g.Time.Before(since) {
			s.Gaps = append(s.Gaps, Gap{First: g.First, Last: g.Last, Time: g.Time, id: b.Into})
		}
	}
	if b.Suffix != "" && !b.Began.Before(since) {
		s.Parted = append(s.Parted, Parting{After: b.After, Time: b.Began, id: b.Into})
	}
}

// shorten counts and cuts the lists of a sender. It adds their fields for names to names, by the id of the stream.
func (s *Sender) shorten(names map[uint32][]*string) {
	s.GapCount, s.PartedCount = uint64(len(s.Gaps)), uint64(len(s.Parted))
	slices.SortFunc(s.Gaps, func(a, b Gap) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.id, b.id), cmp.Compare(a.First, b.First))
	})
	slices.SortFunc(s.Parted, func(a, b Parting) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.id, b.id)) })
	s.Gaps, s.Parted = s.Gaps[max(0, len(s.Gaps)-mostListed):], s.Parted[max(0, len(s.Parted)-mostListed):]
	for i := range s.Gaps {
		names[s.Gaps[i].id] = append(names[s.Gaps[i].id], &s.Gaps[i].Stream)
	}
	for i := range s.Parted {
		names[s.Parted[i].id] = append(names[s.Parted[i].id], &s.Parted[i].Stream)
	}
}
