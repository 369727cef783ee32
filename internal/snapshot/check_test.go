package snapshot

import (
	"errors"
	"strings"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/segment"
)

func (s *store) check() *Checked {
	s.t.Helper()
	c, err := Check(s.t.Context(), s.Mem, s.Journal, s.Ledger)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// aged is a store with two snapshots, sealed files and decisions before, between and behind them.
func aged(t *testing.T) *store {
	t.Helper()
	s := open(t, memfs.New(1))
	for i := range 3 {
		l := s.Create("stream " + string(rune('a'+i)))
		s.Append(l, "one", "two", "three")
		s.Seal()
		s.Trim(l, 2)
		if i < 2 {
			if err := s.write(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return s
}

func TestDecisionsAddUpToEverySnapshot(t *testing.T) {
	s := aged(t)
	c := s.check()
	if len(c.Problems) > 0 {
		t.Fatalf("%q", c.Problems)
	}
	if len(c.Snapshots) != 2 || c.Folded != c.Snapshots[1].Position.Seq-c.Snapshots[0].Position.Seq ||
		c.Folded == 0 || c.Behind == 0 || c.Last != c.Snapshots[1].Position.Seq+c.Behind ||
		c.First != 1 || c.Decisions != c.Last || c.Sealed != 3 || c.Runs != 3 || c.Snapshots[0].Size() == 0 {
		t.Errorf("%+v", c)
	}
	if c = open(t, s.Kill()).check(); len(c.Problems) > 0 { // and in the next life
		t.Errorf("after a kill: %q", c.Problems)
	}
	if c = open(t, memfs.New(2)).check(); len(c.Problems) > 0 {
		t.Errorf("of a store that has written nothing yet: %q", c.Problems)
	}
}

// forge writes another snapshot instead of one, as a mistake of ours in folding or writing would.
func (s *store) forge(which int, change func(*catalog.Catalog)) {
	s.t.Helper()
	name := Dir + "/" + s.kept()[which]
	old, err := s.Mem.Open(name)
	if err != nil {
		s.t.Fatal(err)
	}
	size, _ := old.Size()
	raw := make([]byte, size)
	if _, err = old.ReadAt(raw, 0); errors.Join(err, old.Close()) != nil {
		s.t.Fatal(err)
	}
	c, p, id, err := catalog.DecodeSnapshot(raw)
	if err != nil {
		s.t.Fatal(err)
	}
	change(c)
	b := catalog.EncodeSnapshot(nil, c, p, id)
	if err := s.Mem.Remove(name); err != nil {
		s.t.Fatal(err)
	}
	f, err := s.Mem.Create(name)
	if err == nil {
		_, err = f.WriteAt(b, 0)
	}
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// again is the catalog before a snapshot with another decision instead of its last.
func again(t *testing.T, c *catalog.Catalog, last catalog.Decision) {
	t.Helper()
	fresh := catalog.New()
	for seq := uint64(1); seq < c.LastSeq(); seq++ {
		d := catalog.Created{Ordinal: uint32(seq), Name: strings.Repeat("x", int(seq))}
		if err := fresh.Apply(seq, d); err != nil {
			t.Fatal(err)
		}
	}
	if err := fresh.Apply(c.LastSeq(), last); err != nil {
		t.Fatal(err)
	}
	*c = *fresh
}

func TestASnapshotThatIsNotWhatWasDecidedIsFound(t *testing.T) {
	for which, name := range []string{"the older one", "the newer one"} {
		s := aged(t)
		s.forge(which, func(c *catalog.Catalog) { again(t, c, catalog.Deleted{Ordinal: 1}) })
		c := s.check()
		text := strings.Join(c.Problems, "\n")
		if text == "" || which == 1 && !strings.Contains(text, "is not what the metadata changes up to") {
			t.Errorf("%s: %q", name, c.Problems)
		}
	}
}

func TestWhatIsMissingForTheFoldIsFound(t *testing.T) {
	for _, row := range []struct {
		name string
		harm func(s *store)
		says string
	}{
		{"the newer snapshot does not verify", func(s *store) {
			s.Mem.FlipBit(Dir+"/"+s.kept()[1], 800)
		}, " does not verify"},
		{"a decision does not verify", func(s *store) {
			bits := int64(0)
			if _, err := s.Journal.Decisions(s.t.Context(), func(d journal.DecisionAt) error {
				if d.File == s.Journal.DataFiles()[2].Name() && bits == 0 {
					bits = 8 * (d.Offset + segment.FrameHeaderBytes + segment.RecordHeaderBytes)
				}
				return nil
			}); err != nil || !s.Mem.FlipBit(s.Journal.DataFiles()[2].Name(), bits) {
				s.t.Fatalf("nothing was harmed: %v", err)
			}
		}, "does not verify"},
		{"a sealed file has another footer", func(s *store) {
			f := s.Journal.DataFiles()[0]
			s.Mem.FlipBit(f.Name(), 8*(f.Size()-10))
		}, "the footer of "},
		{"a file is gone", func(s *store) { s.Mem.DeleteFile(s.Journal.DataFiles()[1].Name()) }, "is not there"},
	} {
		s := aged(t)
		row.harm(s)
		mem := s.Kill()
		s = open(t, mem)
		if c := s.check(); !strings.Contains(strings.Join(c.Problems, "\n"), row.says) {
			t.Errorf("%s: %q, want %q", row.name, c.Problems, row.says)
		}
	}
}
