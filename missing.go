package aof

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/read"
)

// MissingRecords are durable records of a stream that have no intact copy on the disk or in the bucket. They were
// damaged before a second copy existed, or lost with a disk. Reading them returns ErrCorrupt.
type MissingRecords struct {
	Stream      string
	ID          uint32 // StreamInfo.ID
	First, Last Seq
	File        string // the damaged file that is kept for them, relative to the store's directory; "" for none
	GivenUp     bool   // the records have been marked as lost: see Store.GiveUp
}

// Missing lists the missing records, by stream. It omits damaged records that have an intact copy, and damage that no
// read has detected yet; Verify finds that.
func (s *Store) Missing() []MissingRecords { return missingIn(s.instance().ledger) }

// Missing lists the records that are missing, as Store.Missing does.
func (v *View) Missing() []MissingRecords { return missingIn(v.ledger) }

func missingIn(l *ledger.Ledger) (missing []MissingRecords) {
	l.Read(func(cat *catalog.Catalog) { missing = missingOf(cat) })
	return missing
}

func missingOf(cat *catalog.Catalog) (missing []MissingRecords) {
	open, givenUp := cat.Missing()
	for _, r := range open {
		missing = append(missing, missingRecords(cat, r, false))
	}
	for _, r := range givenUp {
		missing = append(missing, missingRecords(cat, r, true))
	}
	slices.SortFunc(missing, func(a, b MissingRecords) int {
		return catalog.ByRange(catalog.Range{Ordinal: a.ID, First: uint64(a.First)}, catalog.Range{Ordinal: b.ID, First: uint64(b.First)})
	})
	return missing
}

func missingRecords(cat *catalog.Catalog, r catalog.Range, givenUp bool) MissingRecords {
	s, _ := cat.ByOrdinal(r.Ordinal)
	m := MissingRecords{Stream: s.Name, ID: r.Ordinal, First: Seq(r.First), Last: Seq(r.Last), GivenUp: givenUp}
	if file := cat.KeptFor(r); file != 0 {
		m.File = journal.FileName(file)
	}
	return m
}

// missingAt describes records that were in a file or an object.
func missingAt(cat *catalog.Catalog, ranges []catalog.Range, file string) (missing []MissingRecords) {
	for _, r := range ranges {
		s, _ := cat.ByOrdinal(r.Ordinal)
		missing = append(missing, MissingRecords{Stream: s.Name, ID: r.Ordinal, First: Seq(r.First), Last: Seq(r.Last), File: file})
	}
	return missing
}

// GiveUp marks records that Missing lists as lost. Verify and monitoring then no longer count them as damage, and the
// damaged file may be removed. Reading them still returns ErrCorrupt, unless Mend later finds them in a backup. Records
// that are not missing are unaffected. Call [Store.Upload] to wait until the change is in the bucket.
func (s *Store) GiveUp(ctx context.Context, records []MissingRecords) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	t, err := wr.decide(ctx, func(c *catalog.Catalog) (catalog.Decision, error) {
		open, _ := c.Missing()
		var given []catalog.Range
		for _, m := range open {
			for _, r := range records {
				if r.ID == m.Ordinal && uint64(r.First) <= m.Last && uint64(r.Last) >= m.First {
					given = append(given, catalog.Range{Ordinal: m.Ordinal, First: max(m.First, uint64(r.First)), Last: min(m.Last, uint64(r.Last))})
				}
			}
		}
		if given = catalog.Joined(given); len(given) == 0 {
			return nil, errNothingMissing
		}
		return catalog.GivenUp{Records: given}, nil
	}, ledger.Hooks{})
	if errors.Is(err, errNothingMissing) {
		return nil
	}
	if err != nil {
		return err
	}
	return wr.settled(ctx, t)
}

var errNothingMissing = errors.New("none of these records is missing")

// noCopy is what is wrong with records that are missing.
const noCopy = "no copy has these records"

// problemOf is what a reader says of damaged records. Records that were given up must not look like new damage.
func problemOf(l *ledger.Ledger, ordinal uint32, d *read.DamageError) string {
	var givenUp []catalog.Range
	l.Read(func(c *catalog.Catalog) { _, givenUp = c.MissingOf(ordinal) })
	for _, r := range givenUp {
		if r.First <= d.First && d.Last <= r.Last {
			return noCopy + ", and they were given up"
		}
	}
	return d.Problem
}

func (m *MissingRecords) damage() Damage {
	return Damage{File: m.File, Stream: m.Stream, First: m.First, Last: m.Last, Problem: noCopy}
}

// holds reports whether damage is to some of the records, or to none but them.
func (m *MissingRecords) holds(d *Damage) (some, all bool) {
	some = d.Stream == m.Stream && d.First != 0 && d.First <= m.Last && m.First <= d.Last
	return some, some && m.First <= d.First && d.Last <= m.Last
}

// settles reports whether the damage is only to records that were given up, or to bytes of the file that was kept for
// them.
func (m *MissingRecords) settles(d *Damage) bool {
	_, all := m.holds(d)
	return m.GivenUp && (all || d.First == 0 && d.File != "" && d.File == m.File)
}

// withMissing adds the other missing records to the damage that a verification has met. It leaves out the records
// that were given up.
func withMissing(damage []Damage, missing []MissingRecords) []Damage {
	for _, m := range missing {
		if m.GivenUp {
			damage = slices.DeleteFunc(damage, func(d Damage) bool { return m.settles(&d) })
		} else if !slices.ContainsFunc(damage, func(d Damage) bool {
			return d.Stream == m.Stream && 0 < d.First && d.First <= m.First && m.Last <= d.Last
		}) {
			damage = append(damage, m.damage())
		}
	}
	return damage
}

// missingError is a *CorruptError for the first records that are missing and were not given up, nil if there are none.
func missingError(missing []MissingRecords) error {
	missing = slices.DeleteFunc(missing, func(m MissingRecords) bool { return m.GivenUp })
	if len(missing) == 0 {
		return nil
	}
	m, problem := missing[0], noCopy
	if more := len(missing) - 1; more > 0 {
		problem += fmt.Sprintf(", and %d more ranges are missing", more)
	}
	return &CorruptError{File: m.File, Stream: m.Stream, First: m.First, Last: m.Last, Problem: problem}
}
