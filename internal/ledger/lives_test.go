package ledger_test

import (
	"math"
	"testing"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/test/kit/barestore"
)

// appendFirst appends the first records of a life to stream 1, and returns the life.
func appendFirst(s *barestore.Store, records int) catalog.Life {
	p := journal.Part{Lane: s.Journal.Lane(1), Batch: journal.Batch{Records: make([][]byte, records)}}
	s.Do(func() (journal.Ticket, error) {
		return s.Ledger.Append(&journal.Commit{Parts: []journal.Part{p}}, nil, nil)
	})
	life, _ := s.Catalog().LifeAt(math.MaxUint64)
	return life
}

// A copy of the directory has the records that its original had appended by then, and none of the later ones,
// although its own records take the same places.
func TestACopyHasOnlyThePastThatItShares(t *testing.T) {
	s := barestore.Open(t, memfs.New(1))
	s.Create("a")
	original := appendFirst(s, 3)
	if again := appendFirst(s, 1); again != original || original.Number == 0 || original.First != 1 {
		t.Fatalf("one life has begun as %+v and as %+v", original, again)
	}
	s = barestore.Open(t, s.Kill())
	check := func(when string) {
		t.Helper()
		if life, end := s.Ledger.LifeAt(4); life != original || end != 5 {
			t.Errorf("%s: place 4 is of %+v, which ends before %d", when, life, end)
		}
		for _, tt := range []struct {
			life          uint32
			behind, place uint64
			has           bool
		}{
			{original.Number, 3, 0, true},
			{original.Number, 0, 4, true},
			{original.Number, 4, 0, false},
			{original.Number, 0, 5, false},
			{original.Number + 1, 0, 1, false},
		} {
			if s.Ledger.Has(tt.life, tt.behind, tt.place) != tt.has {
				t.Errorf("%s: Has is wrong about %+v", when, tt)
			}
		}
	}
	check("before the copy appends")
	if own := appendFirst(s, 2); own.First != 5 || !s.Ledger.Has(own.Number, 1, 0) {
		t.Errorf("the copy has begun as %+v", own)
	}
	check("after the copy has appended")
}

// newStream is the ledger.Streams of a commit that creates stream 2.
type newStream struct{ told bool }

func (*newStream) Find(*catalog.Catalog) ([]catalog.Created, error) {
	return []catalog.Created{{Ordinal: 2, Name: "b"}}, nil
}

func (n *newStream) Made(journal.Ticket) { n.told = true }

func TestAStreamBeginsWithItsRecordsOrNotAtAll(t *testing.T) {
	s := barestore.Open(t, memfs.New(1))
	s.Create("a")
	var made newStream
	begin := func(record []byte) (journal.Ticket, error) {
		p := journal.Part{Lane: journal.NewLane(2), Batch: journal.Batch{Records: [][]byte{record}}}
		return s.Ledger.Append(&journal.Commit{Parts: []journal.Part{p}}, &made, nil)
	}
	if _, err := begin(make([]byte, barestore.FileSize)); err == nil || made.told || s.Catalog().LastSeq() != 1 {
		t.Fatalf("with a record that is too large: %d decisions, %v", s.Catalog().LastSeq(), err)
	}
	s.Do(func() (journal.Ticket, error) { return begin([]byte("one")) })
	if !made.told || s.Journal.Lane(2) == nil {
		t.Fatal("the caller or the journal does not know the stream")
	}
	s = barestore.Open(t, s.Kill())
	life, _ := s.Ledger.LifeAt(1)
	if got, err := s.Read(s.Journal.Lane(2)); err != nil || len(got) != 1 || got[0] != "one" || life.Number == 0 {
		t.Errorf("the next life reads %q of %+v, %v", got, life, err)
	}
}

// The bucket's head promises a restore the records up to Reach.
func TestReachEndsBeforeTheFirstRecordThatIsOnlyHere(t *testing.T) {
	s := barestore.Open(t, memfs.New(1))
	l := s.Create("a")
	packed := catalog.Packed{
		Pack: 1, File: 1, Size: 100, Checksum: 1, Places: catalog.Places{First: 1, Last: 2},
		Segments: []catalog.Segment{{Ordinal: 1, First: 1, Last: 2, Len: 100, Newest: 1}},
	}
	for _, tt := range []struct {
		name  string
		step  func()
		reach uint64
	}{
		{"in the open file", func() { s.Append(l, "1", "2") }, 0},
		{"in a sealed file", func() { s.Seal() }, 0},
		{"in a pack", func() { s.Decide(packed) }, 0},
		{"being uploaded", func() { s.Decide(catalog.Claimed{Claim: 1}, catalog.Uploading{Pack: 1}) }, 0},
		{"uploaded", func() { s.Decide(catalog.Uploaded{Pack: 1}) }, 2},
		{"more in the open file", func() { s.Append(l, "3") }, 2},
	} {
		if tt.step(); s.Ledger.Reach() != tt.reach {
			t.Errorf("%s: it reaches place %d, want %d", tt.name, s.Ledger.Reach(), tt.reach)
		}
	}
}
