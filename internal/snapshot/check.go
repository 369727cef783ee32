package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Checked is what a check of the decisions found.
type Checked struct {
	Snapshots   []File // oldest first, without their catalogs
	First, Last uint64 // of the decisions in hot files, 0 when there are none
	Decisions   uint64 // how many there are
	Folded      uint64 // of them: those between the oldest snapshot and the newest
	Behind      uint64 // and those behind the newest
	Sealed      int    // sealed files that are what was decided of them
	Runs        int    // runs in these
	Chain       journal.Chain
	Problems    []string
}

func (c *Checked) problem(format string, args ...any) {
	c.Problems = append(c.Problems, fmt.Sprintf(format, args...))
}

// Check folds every decision in hot files onto the oldest snapshot, and holds what that gives against each
// snapshot on the way, byte for byte, and at the end against what the ledger works with. It holds the sealed files
// against the decisions that sealed them, and the hot files against each other. Nothing is changed.
//
// What a view finds wrong because a program has moved on since is read.ErrStale.
func Check(ctx context.Context, fsy fsys.FS, j *journal.Journal, ledger *ledger.Ledger) (*Checked, error) {
	c, err := checkDecisions(ctx, fsy, j, ledger)
	if (err != nil || len(c.Problems) > 0) && ctx.Err() == nil && (j.Directory.MovedOn() || newerSnapshot(fsy, ledger)) {
		return nil, read.ErrStale
	}
	return c, err
}

// newerSnapshot reports whether there is a snapshot with decisions that the ledger does not know. The one before it may have gone.
func newerSnapshot(fsy fsys.FS, ledger *ledger.Ledger) (newer bool) {
	good, _, err := rawSnapshots(fsy)
	ledger.Read(func(c *catalog.Catalog) {
		newer = err == nil && len(good) > 0 && good[len(good)-1].Position.Seq > c.LastSeq()
	})
	return newer
}

func checkDecisions(ctx context.Context, fsy fsys.FS, j *journal.Journal, ledger *ledger.Ledger) (*Checked, error) {
	good, bad, err := rawSnapshots(fsy)
	if err != nil {
		return nil, err
	}
	c := &Checked{}
	for _, name := range bad {
		c.problem("%s does not verify", name)
	}
	f := folding{checked: c, left: good}
	if err := f.begin(); err != nil {
		return nil, err
	}
	damage, err := j.Decisions(ctx, f.decision)
	if err != nil {
		return nil, err
	}
	for _, d := range damage {
		c.problem("metadata change %d, in %s at %d, does not verify", d.First, d.File, d.Offset)
	}
	f.end(ledger)
	if err := c.sealed(j, ledger); err != nil {
		return nil, err
	}
	if c.Chain, err = j.Directory.CheckChain(); err != nil {
		return nil, err
	}
	c.Problems = append(c.Problems, c.Chain.Problems...)
	for _, s := range good {
		s.raw = nil
		c.Snapshots = append(c.Snapshots, s)
	}
	return c, nil
}

// Size is the length of the snapshot.
func (s *File) Size() int64 { return s.bytes }

// folding folds decisions.
type folding struct {
	checked *Checked
	catalog *catalog.Catalog
	left    []File // that have not been met
	newest  uint64 // the last decision in the newest of them
	stopped bool   // what follows is not folded any more
}

// begin begins with the oldest snapshot, or with nothing where there is none.
func (f *folding) begin() error {
	f.catalog = catalog.New()
	if len(f.left) == 0 {
		return nil
	}
	oldest := f.left[0]
	var err error
	if f.catalog, _, _, err = catalog.DecodeSnapshot(oldest.raw); err != nil {
		return fmt.Errorf("%s: %w", oldest.Name, err)
	}
	f.newest = f.left[len(f.left)-1].Position.Seq
	f.compare()
	return nil
}

// compare holds the fold against the snapshots that stand at this decision.
func (f *folding) compare() {
	for len(f.left) > 0 && f.left[0].Position.Seq == f.catalog.LastSeq() {
		s := f.left[0]
		f.left = f.left[1:]
		again := catalog.EncodeSnapshot(nil, f.catalog, s.Position, s.Store)
		if !bytes.Equal(again, s.raw) && !bytes.Equal(again, reencoded(&s)) {
			f.checked.problem("%s is not what the metadata changes up to %d add up to: they differ from byte %d on",
				s.Name, s.Position.Seq, differsAt(again, s.raw))
		}
	}
}

// reencoded is a snapshot as this version writes it, nil when it cannot be read.
func reencoded(s *File) []byte {
	c, _, _, err := catalog.DecodeSnapshot(s.raw)
	if err != nil {
		return nil
	}
	return catalog.EncodeSnapshot(nil, c, s.Position, s.Store)
}

func differsAt(a, b []byte) int {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return i
		}
	}
	return min(len(a), len(b))
}

func (f *folding) decision(d journal.DecisionAt) error {
	c := f.checked
	if c.Decisions++; c.First == 0 {
		c.First = d.Seq
	}
	c.Last = max(c.Last, d.Seq)
	next := f.catalog.LastSeq() + 1
	if f.stopped || d.Seq < next {
		return nil
	}
	if d.Seq > next {
		f.stop("metadata changes %d to %d are missing before %s at %d", next, d.Seq-1, d.File, d.Offset)
		return nil
	}
	decision, err := catalog.Decode(d.Payload)
	if err == nil {
		err = f.catalog.Apply(d.Seq, decision)
	}
	if errors.Is(err, catalog.ErrVersion) {
		return fmt.Errorf("metadata change %d: %w", d.Seq, err)
	}
	if err != nil {
		f.stop("metadata change %d, in %s at %d: %v", d.Seq, d.File, d.Offset, err)
		return nil
	}
	if d.Seq <= f.newest {
		c.Folded++
	} else {
		c.Behind++
	}
	f.compare()
	return nil
}

func (f *folding) stop(format string, args ...any) {
	f.stopped = true
	f.checked.problem(format, args...)
}

// end holds the fold against the ledger.
func (f *folding) end(ledger *ledger.Ledger) {
	if f.stopped {
		return
	}
	for _, s := range f.left {
		f.checked.problem("%s holds metadata changes up to %d, and there are none behind %d",
			s.Name, s.Position.Seq, f.catalog.LastSeq())
	}
	ledger.Read(func(c *catalog.Catalog) {
		works, fold := catalog.EncodeSnapshot(nil, c, catalog.Position{}, [16]byte{}), catalog.EncodeSnapshot(nil, f.catalog, catalog.Position{}, [16]byte{})
		if len(f.left) == 0 && !bytes.Equal(works, fold) {
			f.checked.problem("metadata changes 1 to %d, applied to the oldest snapshot, differ from the catalog in use, "+
				"which is from the newest", f.catalog.LastSeq())
		}
	})
}

// sealed holds the sealed files that are there against what was decided of them.
func (c *Checked) sealed(j *journal.Journal, ledger *ledger.Ledger) error {
	var files []catalog.FileState
	ledger.Read(func(cat *catalog.Catalog) {
		for f := range cat.Files() {
			files = append(files, f)
		}
	})
	for _, d := range files {
		f := j.Hot(d.File)
		if f == nil || f.State() != read.StateSealed {
			continue // that it is missing is told of the chain
		}
		footer, runs, err := j.Sealer.SealedAs(f)
		switch {
		case errors.Is(err, segment.ErrDamaged), errors.Is(err, segment.ErrNotSegment):
			c.problem("%s: %v", f.Name(), err)
			continue
		case err != nil:
			return err
		}
		ledger.Read(func(cat *catalog.Catalog) { runs = decided(cat, d.Sealed, runs) })
		if why := difference(d.Sealed, footer, runs); why != "" {
			c.problem("%s does not match its catalog entry: %s", f.Name(), why)
			continue
		}
		c.Sealed++
		c.Runs += len(runs)
	}
	return nil
}

// decided leaves out the runs that the decision does not name because their streams had been deleted before the file was sealed.
func decided(cat *catalog.Catalog, d catalog.Sealed, runs []segment.Run) []segment.Run {
	return slices.DeleteFunc(runs, func(r segment.Run) bool {
		_, named := slices.BinarySearchFunc(d.Runs, r.Ordinal, func(n catalog.Run, ordinal uint32) int { return cmp.Compare(n.Ordinal, ordinal) })
		return !named && cat.Gone(r.Ordinal)
	})
}

// difference says how a sealed file differs from what was decided of it, or nothing.
func difference(d catalog.Sealed, footer segment.Footer, runs []segment.Run) string {
	switch {
	case footer.DataEnd != d.DataEnd || footer.Size() != d.Size:
		return fmt.Sprintf("its data ends at %d of %d bytes, not at %d of %d", footer.DataEnd, footer.Size(), d.DataEnd, d.Size)
	case footer.Checksum != d.Checksum:
		return "its checksum differs"
	case footer.IndexHash != d.IndexHash:
		return "its run index differs"
	case len(runs) != len(d.Runs):
		return fmt.Sprintf("it has %d runs, not %d", len(runs), len(d.Runs))
	}
	for i, r := range d.Runs {
		if x := runs[i]; x.Ordinal != r.Ordinal || x.First != r.First || x.Last != r.Last || x.Newest() != r.Newest {
			return fmt.Sprintf("it has records %d to %d of stream %d, not %d to %d of stream %d", x.First, x.Last, x.Ordinal, r.First, r.Last, r.Ordinal)
		}
	}
	return ""
}

// rawSnapshots reads the snapshots, oldest first, with their bytes, and names those that do not verify.
func rawSnapshots(fsy fsys.FS) (good []File, bad []string, err error) {
	err = readEach(fsy, false, func(string) {}, func(s File, whole bool) {
		if whole {
			good = append(good, s)
		} else {
			bad = append(bad, s.Name)
		}
	})
	inOrder(good)
	return good, bad, err
}
