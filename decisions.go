package aof

import (
	"context"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
)

// Decision is one metadata change, such as the creation of a stream, as recorded in the journal.
type Decision struct {
	Seq    uint64 // metadata changes are numbered 1, 2, 3 and so on
	File   string // relative to the store's directory
	Offset int64  // of its frame
	Time   time.Time
	Kind   string // "created", "sealed", "packed" and so on; internal/catalog/format.go describes them all
	Fields []DecisionField
}

// DecisionField is one field of a metadata change: a name, and a value that is a bool, int64, uint64, string,
// []DecisionField, or a []any of these. Checksums, hashes and bytes are hexadecimal strings.
type DecisionField struct {
	Name  string
	Value any
}

// Decisions calls fn for every metadata change in the existing journal files, oldest first, including those that a
// snapshot covers. It returns the changes that fail verification. If fn returns an error, Decisions stops.
func (v *View) Decisions(ctx context.Context, fn func(Decision) error) ([]Damage, error) {
	var own error
	bad, err := v.journal.Decisions(ctx, func(at journal.DecisionAt) error {
		d, err := catalog.Decode(at.Payload)
		if err != nil {
			return err
		}
		kind, fields := catalog.Describe(d)
		said := publicFields(fields)
		if d, is := d.(catalog.Deleted); is {
			said = append(said, v.nameOf(d.Ordinal)...)
		}
		own = fn(Decision{at.Seq, at.File, at.Offset, time.UnixMilli(at.TimeMs), kind, said})
		return own
	})
	damage := make([]Damage, len(bad))
	for i, d := range bad {
		damage[i] = publicDamage(d, "")
	}
	if err != nil && own == nil {
		err = translate(err)
	}
	return damage, err
}

// nameOf returns the name of a deleted stream, if the store still knows it. The decision that created the stream may
// have been removed.
func (v *View) nameOf(ordinal uint32) (name []DecisionField) {
	v.ledger.Read(func(c *catalog.Catalog) {
		if s, known := c.ByOrdinal(ordinal); known && s.Name != "" {
			name = []DecisionField{{"name", s.Name}}
		}
	})
	return name
}

func publicFields(fields []catalog.Field) []DecisionField {
	public := make([]DecisionField, len(fields))
	for i, f := range fields {
		public[i] = DecisionField{f.Name, publicValue(f.Value)}
	}
	return public
}

func publicValue(value any) any {
	switch value := value.(type) {
	case []catalog.Field:
		return publicFields(value)
	case []any:
		list := make([]any, len(value))
		for i, v := range value {
			list[i] = publicValue(v)
		}
		return list
	}
	return value
}

// JournalReport is the result of [View.CheckJournal].
type JournalReport struct {
	Snapshots   []SnapshotInfo // oldest first
	First, Last uint64         // the range of metadata changes in journal files; 0 if there are none
	Decisions   uint64         // the number of those changes
	Folded      uint64         // changes between the oldest snapshot and the newest
	Behind      uint64         // changes after the newest snapshot
	Sealed      int            // sealed files that match the metadata change that sealed them
	Runs        int            // runs in those files (see RunInfo)
	Files       []uint64       // journal files with data, in order
	Links       int            // files that begin where the previous one ends
	Named       []uint64       // journal files that journal/current names
	Clean       bool           // journal/current records where the journal ended at the last Close
	Epoch       uint64
	Problems    []string // one sentence each
}

// SnapshotInfo describes a snapshot of the catalog.
type SnapshotInfo struct {
	Path  string // relative to the store's directory
	Seq   uint64 // the last metadata change that it includes
	Bytes int64
}

// CheckJournal checks that the store's metadata is consistent:
//
//   - Applying the metadata changes to the oldest snapshot yields the newest one, byte for byte.
//   - Applying the later changes yields the catalog that the store uses.
//   - Each sealed file matches the change that sealed it.
//   - The journal files follow one another, and journal/current names them.
//
// It does not read records; [View.Verify] does. It returns ErrStale if the program that has the store open has changed
// the files in the meantime.
func (v *View) CheckJournal(ctx context.Context) (*JournalReport, error) {
	if err := v.needsDir("a check of the journal"); err != nil {
		return nil, err
	}
	c, err := snapshot.Check(ctx, v.fs, v.journal, v.ledger)
	if err != nil {
		return nil, translate(err)
	}
	r := &JournalReport{
		First: c.First, Last: c.Last, Decisions: c.Decisions, Folded: c.Folded, Behind: c.Behind, Sealed: c.Sealed, Runs: c.Runs,
		Files: c.Chain.Files, Links: c.Chain.Links, Named: c.Chain.Named, Clean: c.Chain.Clean, Epoch: c.Chain.Epoch, Problems: c.Problems,
	}
	for i := range c.Snapshots {
		s := &c.Snapshots[i]
		r.Snapshots = append(r.Snapshots, SnapshotInfo{s.Name, s.Position.Seq, s.Size()})
	}
	return r, nil
}
