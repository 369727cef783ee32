package statelog

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
)

var errDiverged, errRefused = errors.New("diverged"), errors.New("refused")

// pair is a record of the tables in these tests.
type pair struct {
	key   string
	value int
}

// stream is a reserved stream in memory. Its records are durable at once.
type stream struct {
	id, epoch uint64 // the ID is 0 if it does not exist; cursors of another epoch have diverged
	trimmed   uint64 // the last trimmed record
	records   []pair // including trimmed ones
	damaged   uint64 // a record that cannot be read
}

func (s *stream) end() Cursor {
	return Cursor{Stream: s.id, Epoch: s.epoch, Seq: uint64(len(s.records))}
}

func (s *stream) open(context.Context) (Stream[pair], error) {
	if s.id == 0 {
		return Stream[pair]{}, nil
	}
	return Stream[pair]{ID: s.id, First: s.trimmed + 1, Durable: s.end().Seq, Next: s.end().Seq + 1, Read: s.read}, nil
}

func (s *stream) read(_ context.Context, at Cursor, apply func(pair, uint64)) (Cursor, error) {
	if at.Seq != 0 && at.Epoch != s.epoch {
		return at, errDiverged
	}
	for seq := max(at.Seq, s.trimmed) + 1; seq <= s.end().Seq; seq++ {
		if seq == s.damaged {
			return at, errRefused
		}
		apply(s.records[seq-1], seq)
		at = Cursor{Stream: s.id, Epoch: s.epoch, Seq: seq}
	}
	return at, nil
}

// owner has a table, whose snapshots have one part for each key.
type owner struct {
	*Table[pair]
	t       *testing.T
	stream  *stream
	values  map[string]int
	applied int
}

func newOwner(t *testing.T, s *stream) *owner {
	o := &owner{t: t, stream: s}
	o.Table = New(Config[pair]{
		Open: s.open, Diverged: errDiverged,
		Reset: func() { o.values = map[string]int{} },
		Apply: func(p pair, _ uint64) { o.values[p.key], o.applied = p.value, o.applied+1 },
		Size:  func() int { return len(o.values) },
		Parts: func() (parts []func() []pair) {
			for _, key := range slices.Sorted(maps.Keys(o.values)) {
				parts = append(parts, func() []pair { return []pair{{key, o.values[key]}} })
			}
			return parts
		},
	})
	return o
}

func (o *owner) write(_ context.Context, records []pair) error {
	return o.Write(records, func(after Cursor) (Cursor, error) {
		if after != o.stream.end() {
			return after, errRefused
		}
		o.stream.records = append(o.stream.records, records...)
		return o.stream.end(), nil
	})
}

func (o *owner) set(key string, value int) {
	o.t.Helper()
	ctx := o.t.Context()
	if err := o.With(ctx, func() error { return o.write(ctx, []pair{{key, value}}) }); err != nil {
		o.t.Fatal(err)
	}
}

// expect checks the contents, and returns the position.
func (o *owner) expect(want map[string]int) (pos Position) {
	o.t.Helper()
	err := o.With(o.t.Context(), func() error { pos = o.Position(); return nil })
	if err != nil || !maps.Equal(o.values, want) {
		o.t.Fatalf("the table is %v, want %v: %v", o.values, want, err)
	}
	return pos
}

func TestATableFollowsItsStreamAndAppliesEachRecordOnce(t *testing.T) {
	s := &stream{}
	writer, reader := newOwner(t, s), newOwner(t, s)
	before := reader.expect(nil)
	s.id = 1
	writer.set("a", 1)
	reader.expect(map[string]int{"a": 1})
	writer.set("b", 2)
	writer.set("a", 3)
	s.damaged = 3
	if err := reader.With(t.Context(), func() error { return nil }); !errors.Is(err, errRefused) {
		t.Errorf("a table with an unreadable record is used: %v", err)
	}
	s.damaged = 0
	after := reader.expect(map[string]int{"a": 3, "b": 2})
	if after.Instance != before.Instance || after.At != s.end() || reader.applied != 3 || writer.applied != 3 {
		t.Errorf("from %+v to %+v, with %d and %d records applied", before, after, reader.applied, writer.applied)
	}
}

func TestARefusedCommitChangesNothing(t *testing.T) {
	o := newOwner(t, &stream{id: 1})
	o.set("a", 1)
	err := o.With(t.Context(), func() error {
		o.stream.records = append(o.stream.records, pair{"b", 2}) // another writer comes first
		return o.write(t.Context(), []pair{{"a", 3}})
	})
	if !errors.Is(err, errRefused) {
		t.Errorf("the write returned %v", err)
	}
	o.expect(map[string]int{"a": 1, "b": 2})
}

func TestATableThatMayHaveGoneBackIsANewInstance(t *testing.T) {
	for name, other := range map[string]stream{
		"deleted":     {},
		"recreated":   {id: 2, records: []pair{{"b", 1}}},
		"rolled back": {id: 1, epoch: 1, records: []pair{{"b", 1}}},
		"diverged":    {id: 1, epoch: 1, records: []pair{{"b", 1}, {"b", 1}, {"b", 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOwner(t, &stream{id: 1})
			o.set("a", 1)
			o.set("a", 2)
			o.noteSafe(2)
			before, want := o.expect(map[string]int{"a": 2}), map[string]int{}
			if *o.stream = other; other.id != 0 {
				want["b"] = 1
			}
			if after := o.expect(want); after.Instance == before.Instance || after.Safe != 0 || before.Safe != 2 {
				t.Errorf("from %+v to %+v", before, after)
			}
		})
	}
}

func TestAWaitForTheTableEndsWithItsContext(t *testing.T) {
	o := newOwner(t, &stream{})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	err := o.With(t.Context(), func() error { return o.With(ended, func() error { return errRefused }) })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the wait returned %v", err)
	}
}
