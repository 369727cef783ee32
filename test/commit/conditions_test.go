package commit_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// part is a part with one record for each text.
func part(stream string, texts ...string) aof.Part {
	p := aof.Part{Stream: stream}
	for _, text := range texts {
		p.Records = append(p.Records, aof.Entry{Data: []byte(text)})
	}
	return p
}

func of(parts ...aof.Part) *aof.Commit { return &aof.Commit{Append: parts} }

func commit(t testing.TB, s *aof.Store, parts ...aof.Part) aof.Receipt {
	t.Helper()
	done, err := s.Commit(kit.Ctx, of(parts...))
	if err != nil {
		t.Fatal(err)
	}
	return done
}

// under commits one record to the stream "out" under conditions, and returns those that failed.
func under(t *testing.T, s *aof.Store, conditions ...aof.Condition) []aof.FailedCondition {
	t.Helper()
	before := s.End()
	_, err := s.Commit(kit.Ctx, &aof.Commit{If: conditions, Append: []aof.Part{part("out", "x")}})
	var refused *aof.ConditionError
	if !errors.As(err, &refused) {
		kit.Expect(t, "commit", err, nil)
		return nil
	}
	diverged := slices.ContainsFunc(refused.Failed, func(f aof.FailedCondition) bool { return f.Diverged })
	if !errors.Is(err, aof.ErrMismatch) || errors.Is(err, aof.ErrDiverged) != diverged || s.End() != before {
		t.Errorf("refused with %v, and the store went from %v to %v", err, before, s.End())
	}
	return refused.Failed
}

// texts returns "stream:data" for each record of the store, in its order.
func texts(t testing.TB, s *aof.Store) (all []string) {
	t.Helper()
	for rec, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, rec.Stream+":"+string(rec.Data))
	}
	return all
}

func TestARefusalNamesEveryConditionThatFailed(t *testing.T) {
	s := aoftest.Memory(t, aoftest.Small())
	first := commit(t, s, part("a", "1")).Parts[0].Cursor
	second := commit(t, s, part("a", "2"), part("b", "1")).Parts[0].Cursor
	empty := kit.Create(t, s, "empty")
	holding := []aof.Condition{
		{Stream: "a", Next: 3},
		{Stream: "a", After: second},
		{Stream: "empty", Next: 1},
		{Stream: "empty", After: empty.Begin()},
		{Stream: "none", Next: 1},
		{Stream: "none", Absent: true},
	}
	for i, want := range []aof.FailedCondition{
		{Condition: aof.Condition{Stream: "a", Next: 2}, Exists: true, Next: 3},
		{Condition: aof.Condition{Stream: "a", Next: 4}, Exists: true, Next: 3},
		{Condition: aof.Condition{Stream: "a", After: first}, Exists: true, Next: 3},
		{Condition: aof.Condition{Stream: "b", After: first}, Exists: true, Next: 2, Diverged: true},
		{Condition: aof.Condition{Stream: "empty", Absent: true}, Exists: true, Next: 1},
		{Condition: aof.Condition{Stream: "none", Next: 2}, Next: 1},
		{Condition: aof.Condition{Stream: "none", After: empty.Begin()}, Next: 1, Diverged: true},
	} {
		want.Index = 1
		also := aof.FailedCondition{Index: 3, Condition: aof.Condition{Stream: "too", Next: 9}, Next: 1}
		holds := aof.Condition{Stream: "unknown", Next: 1}
		got := under(t, s, holds, want.Condition, holds, also.Condition)
		if !slices.Equal(got, []aof.FailedCondition{want, also}) {
			t.Errorf("row %d: %#v", i, got)
		}
	}
	if names := kit.StreamNames(s); slices.Contains(names, "out") {
		t.Errorf("a refused commit has created its stream: %q", names)
	}
	if failed := under(t, s, holding...); failed != nil {
		t.Errorf("these do not hold: %v", failed)
	}
}

func TestACursorIsOfItsOwnStreamAndHistory(t *testing.T) {
	d := aoftest.NewDisk(t)
	s := d.Open(aoftest.Small())
	common := commit(t, s, part("a", "1")).Parts[0].Cursor
	older := d.Kill(1)
	later := commit(t, s, part("a", "2")).Parts[0].Cursor

	back := older.Open(aoftest.Small())
	if failed := under(t, back, aof.Condition{Stream: "a", After: common}); failed != nil {
		t.Errorf("in the next life: %v", failed)
	}
	commit(t, back, part("a", "another 2"))
	if failed := under(t, back, aof.Condition{Stream: "a", After: later}); len(failed) != 1 || !failed[0].Diverged {
		t.Errorf("in a store that went back, and has as many records again: %v", failed)
	}

	kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "a"), nil)
	commit(t, s, part("a", "new 1", "new 2"))
	if failed := under(t, s, aof.Condition{Stream: "a", After: later}); len(failed) != 1 || !failed[0].Diverged {
		t.Errorf("on another stream of the same name: %v", failed)
	}
}

func TestOneOfManyCommitsWins(t *testing.T) {
	s := aoftest.Memory(t, aoftest.Small())
	const places, students = 25, 64
	kit.InParallel(students, func(i int) {
		for next := aof.Seq(1); next <= places; {
			_, err := s.Commit(kit.Ctx, &aof.Commit{
				If:     []aof.Condition{{Stream: "course", Next: next}},
				Append: []aof.Part{part("course", "in"), part(fmt.Sprint("student-", i), "in")},
			})
			var refused *aof.ConditionError
			if !errors.As(err, &refused) {
				kit.Expect(t, "commit", err, nil)
				return
			}
			next = refused.Failed[0].Next
		}
	})
	if records, streams := len(texts(t, s)), len(kit.StreamNames(s)); records != 2*places || streams != 1+places {
		t.Errorf("%d records in %d streams", records, streams)
	}
}

func TestTheReceiptAndTheRecordsAgree(t *testing.T) {
	s := aoftest.Memory(t, aoftest.Small())
	commit(t, s, part("b", "alone"))
	made := part("a", "1", "2")
	made.Options, made.Records[1].Type = &aof.StreamOptions{Metadata: []byte("meta")}, "second"
	done := commit(t, s, made, part("b", "3"), part("a", "4"))
	for _, packed := range []bool{false, true} {
		if packed {
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		}
		if got, want := texts(t, s), []string{"b:alone", "a:1", "a:2", "b:3", "a:4"}; !slices.Equal(got, want) {
			t.Errorf("the store has %q", got)
		}
		var refs []aof.CommitRef
		for rec := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
			refs = append(refs, rec.Commit)
		}
		for i, ref := range refs {
			if want := (aof.CommitRef{Place: 2, Index: i - 1, Records: 4}); i > 0 && ref != want || i == 0 && ref.Records != 0 {
				t.Errorf("record %d is of %+v", i, ref)
			}
		}
	}
	for i, want := range []aof.PartReceipt{
		{Stream: "a", First: 1, Last: 2}, {Stream: "b", First: 2, Last: 2}, {Stream: "a", First: 3, Last: 3},
	} {
		var err error
		want.Cursor, err = kit.Stream(t, s, want.Stream).CursorAfter(kit.Ctx, want.Last)
		if err != nil || done.Parts[i] != want {
			t.Errorf("part %d is %+v, want %+v, %v", i, done.Parts[i], want, err)
		}
	}
	if got := kit.Stream(t, s, "a").Info().Metadata; string(got) != "meta" {
		t.Errorf("the new stream has the metadata %q", got)
	}
}

func TestBadCommitsAreRefusedWithTheirCause(t *testing.T) {
	s := aoftest.Memory(t, aoftest.Small())
	at := commit(t, s, part("a", "1")).Parts[0].Cursor
	other := at
	other.Stream++
	one := []aof.Part{part("new", "x")}
	half := strings.Repeat("x", int(s.Options().MaxBatch/2))
	both := func(all ...aof.Condition) *aof.Commit {
		for i := range all {
			all[i].Stream = "a"
		}
		return &aof.Commit{If: all, Append: one}
	}
	type on = aof.Condition
	for _, row := range []struct {
		c    *aof.Commit
		want error
		says string
	}{
		{nil, aof.ErrInvalid, "at least one part"},
		{&aof.Commit{If: []on{{Stream: "a", Next: 2}}}, aof.ErrInvalid, "at least one part"},
		{of(one[0], part("b")), aof.ErrInvalid, "at least one record (part 2"},
		{of(one[0], part("", "x")), aof.ErrInvalid, "stream name"},
		{of(part("new", half), part("b", half)), aof.ErrTooLarge, "MaxBatch"},
		{both(on{}), aof.ErrInvalid, "exactly one"},
		{both(on{Next: 2, After: at}), aof.ErrInvalid, "exactly one"},
		{both(on{Next: 2}, on{Next: 3}), aof.ErrInvalid, "cannot both hold"},
		{both(on{Next: 2}, on{Absent: true}), aof.ErrInvalid, "cannot both hold"},
		{both(on{After: at}, on{Next: 2}, on{After: other}), aof.ErrInvalid, "cannot both hold"},
		{both(on{Absent: true}, on{After: kit.Stream(t, s, "a").Begin()}), aof.ErrInvalid, "cannot both hold"},
		{&aof.Commit{Append: one, Ack: aof.AckBucket}, aof.ErrInvalid, "needs a bucket"},
		{&aof.Commit{Append: one, Groups: []int{1, 1}}, aof.ErrInvalid, "group 2"},
		{&aof.Commit{Append: one, Groups: []int{0}}, aof.ErrInvalid, "group 1"},
		{&aof.Commit{Append: one, Ack: 9}, aof.ErrInvalid, "level 9"},
	} {
		_, err := s.Commit(kit.Ctx, row.c)
		kit.ExpectSays(t, row.says, err, row.want, row.says)
	}
	if got := kit.StreamNames(s); len(got) != 1 || len(texts(t, s)) != 1 {
		t.Errorf("the store has the streams %q", got)
	}
}

func TestACommitOfAThousandPartsTakesOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := aoftest.NewDisk(t)
		s := d.Open(&aof.Options{HotFileSize: 4 << 20}) // no file ends, because its seal would take a sync too
		var parts []aof.Part
		for i := range 1000 {
			parts = append(parts, part(kit.StreamName(i), "x"))
		}
		commit(t, s, parts...)
		synctest.Wait()
		before := s.Stats().Syncs
		commit(t, s, parts...)
		synctest.Wait()
		if syncs := s.Stats().Syncs - before; syncs != 1 {
			t.Errorf("%d syncs", syncs)
		}
		if got := texts(t, d.Crash(1).Open(nil)); len(got) != 2000 {
			t.Errorf("%d records after a crash", len(got))
		}
	})
}

func TestAPartThatMustExistCreatesNoStream(t *testing.T) {
	s := aoftest.Memory(t, nil)
	old := part("old", "x")
	old.MustExist = true
	_, err := s.Commit(kit.Ctx, of(part("new", "x"), old))
	if kit.Expect(t, "without the stream", err, aof.ErrNotFound); len(s.StreamNames("")) > 0 {
		t.Errorf("a refused commit has made %q", s.StreamNames(""))
	}
	commit(t, s, part("old", "x"))
	commit(t, s, part("new", "x"), old)
}
