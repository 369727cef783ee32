package read_test

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// A cursor goes on where its reader stood, in the same life, in another one, from sealed files and the open one.
func TestACursorResumes(t *testing.T) {
	d, s, st := kit.Active(t, aoftest.Small())
	kit.FillRounds(t, s, st, 3)
	kit.Fill(t, st, 5, 10)
	last := st.Bounds().Durable
	at := map[aof.Seq]string{}
	for _, seq := range []aof.Seq{1, 2, last / 2, last - 1} {
		at[seq] = kit.Seen(t, st, seq)
	}
	for life, s := range []*aof.Store{s, d.Kill(1).Open(aoftest.Small()), d.Crash(2).Open(aoftest.Small())} {
		for seq, c := range at {
			for name, next := range kit.Nexts() {
				if got, err := kit.Resumed(t, kit.Stream(t, s, "s"), c, next); got != seq+1 || err != nil {
					t.Errorf("life %d, %s behind %d: record %d, %v", life, name, seq, got, err)
				}
			}
		}
	}
	before := kit.Seen(t, st, 0) // of a reader that has read nothing
	if got, err := kit.Resumed(t, st, before, kit.TryNext); got != 1 || err != nil {
		t.Errorf("before the first record: record %d, %v", got, err)
	}
}

// Records that were accepted and not durable go with a crash, and their numbers are given again: a cursor tells.
func TestACursorOfADeadLife(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 3, 0)
		hold := d.HoldSyncs()
		seq, err := st.TryAppend([]byte("lost"), []byte("lost too"))
		if seq != 4 || err != nil {
			t.Fatalf("seq %d, %v", seq, err)
		}
		lost, err := st.Cursor(4)
		if err != nil {
			t.Fatal(err)
		}
		kept := kit.Seen(t, st, 3)
		var after *aof.Store
		for seed := range uint64(100) { // power loss keeps what was written and not synced, or does not
			if after = d.Crash(seed).Open(aoftest.Small()); kit.Stream(t, after, "s").Bounds().Next == 4 {
				break
			}
		}
		hold.Release()
		kit.Expect(t, "close", s.Close(), nil)
		st = kit.Stream(t, after, "s")
		_, err = kit.Resumed(t, st, lost.String(), kit.TryNext)
		kit.Expect(t, "while there is no such record", err, aof.ErrDiverged)
		for st.Bounds().Next <= 6 {
			kit.Fill(t, st, 1, 0)
		}
		for name, next := range kit.Nexts() {
			_, err := kit.Resumed(t, st, lost.String(), next)
			var diverged *aof.DivergedError
			if !errors.As(err, &diverged) || diverged.Seq != 4 || diverged.Stream != "s" ||
				!strings.Contains(diverged.Why, "does not have the cursor's record") {
				t.Errorf("%s behind the lost record: %v", name, err)
			}
			if got, err := kit.Resumed(t, st, kept, next); got != 4 || err != nil {
				t.Errorf("%s behind the kept record: record %d, %v", name, got, err)
			}
		}
	})
}

// What Close gives up because the disk is too slow is lost as in a crash: its seqs are given again, and a cursor tells.
func TestACursorOfWhatCloseGaveUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.CloseTimeout = time.Second
		d, s, st := kit.Active(t, o)
		kit.Fill(t, st, 3, 0)
		hold := d.HoldSyncs()
		for seq := aof.Seq(4); seq <= 5; seq++ { // one is being written when the other comes
			if _, err := st.TryAppend([]byte(kit.Text(seq))); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		written, given := kit.CursorAt(t, st, 4), kit.CursorAt(t, st, 5)
		closed := make(chan error)
		go func() { closed <- s.Close() }()
		<-time.After(2 * o.CloseTimeout) // virtual
		hold.Release()
		kit.Expect(t, "close", <-closed, context.DeadlineExceeded)
		st = kit.Stream(t, d.Open(aoftest.Small()), "s")
		if b := st.Bounds(); b.Next != 5 {
			t.Fatalf("Close was to give up record 5, and there is %+v", b)
		}
		kit.Fill(t, st, 2, 0)
		for name, next := range kit.Nexts() {
			_, err := kit.Resumed(t, st, given, next)
			kit.Expect(t, name+" behind what was given up", err, aof.ErrDiverged)
			if got, err := kit.Resumed(t, st, written, next); got != 5 || err != nil {
				t.Errorf("%s behind what was written: record %d, %v", name, got, err)
			}
		}
	})
}

// A reader that has diverged says so again and again, and reads no record.
func TestADivergedReaderStaysDiverged(t *testing.T) {
	_, _, st := kit.Active(t, aoftest.Small())
	kit.Fill(t, st, 5, 0)
	c, err := st.Cursor(3)
	if err != nil {
		t.Fatal(err)
	}
	c.Epoch += 7
	r, err := st.Reader(aof.ReaderOptions{FromCursor: c})
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		_, err := r.Next(kit.Ctx)
		kit.Expect(t, "next", err, aof.ErrDiverged)
		_, err = kit.TryNext(r)
		kit.Expect(t, "try", err, aof.ErrDiverged)
	}
	kit.Expect(t, "seek", r.Seek(2), nil) // who has thought it over goes on
	if rec, err := r.Next(kit.Ctx); rec.Seq != 2 || err != nil {
		t.Errorf("record %d, %v", rec.Seq, err)
	}
	kit.Expect(t, "close", r.Close(), nil)
}

// Behind a trim a cursor resumes if nothing was missed; else it says what is left.
func TestACursorBehindATrim(t *testing.T) {
	_, _, st := kit.Active(t, aoftest.Small())
	kit.Fill(t, st, 10, 0)
	at4, at5, at7 := kit.Seen(t, st, 4), kit.Seen(t, st, 5), kit.Seen(t, st, 7)
	late, err := aof.ParseCursor(at5)
	if err != nil {
		t.Fatal(err)
	}
	during, err := st.Reader(aof.ReaderOptions{FromCursor: late})
	if err != nil {
		t.Fatal(err)
	}
	kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 6), nil)
	for name, next := range kit.Nexts() {
		_, err = kit.Resumed(t, st, at4, next)
		var trimmed *aof.TrimmedError
		if !errors.As(err, &trimmed) || trimmed.First != 6 {
			t.Errorf("%s: a record was missed: %v", name, err)
		}
		if got, err := kit.Resumed(t, st, at5, next); got != 6 || err != nil {
			t.Errorf("%s: record %d, %v", name, got, err)
		}
		if got, err := kit.Resumed(t, st, at7, next); got != 8 || err != nil {
			t.Errorf("%s: record %d, %v", name, got, err)
		}
	}
	if rec, err := during.Next(kit.Ctx); rec.Seq != 6 || err != nil {
		t.Errorf("trimmed before the first call: record %d, %v", rec.Seq, err)
	}
	kit.Expect(t, "close", during.Close(), nil)
}

// A cursor is of one stream of one store.
func TestACursorOfAnotherStream(t *testing.T) {
	_, s, st := kit.Active(t, aoftest.Small())
	kit.Fill(t, st, 3, 0)
	c := kit.Seen(t, st, 2)
	other := kit.Create(t, s, "other")
	kit.Fill(t, other, 3, 0)
	_, err := kit.Resumed(t, other, c, kit.TryNext)
	kit.Expect(t, "another stream", err, aof.ErrDiverged)
	kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "s"), nil)
	again := kit.Create(t, s, "s")
	kit.Fill(t, again, 3, 0)
	_, err = kit.Resumed(t, again, c, kit.TryNext)
	kit.Expect(t, "a new stream of the old name", err, aof.ErrDiverged)
	_, _, elsewhere := kit.Active(t, aoftest.Small())
	kit.Fill(t, elsewhere, 3, 0)
	_, err = kit.Resumed(t, elsewhere, c, kit.TryNext)
	kit.Expect(t, "the same stream of another store", err, aof.ErrDiverged)
}

// Text that is not a whole cursor is refused; what is one comes back, in JSON too.
func TestTheTextOfACursor(t *testing.T) {
	_, _, st := kit.Active(t, aoftest.Small())
	kit.Fill(t, st, 3, 0)
	c, err := st.Cursor(2)
	if err != nil {
		t.Fatal(err)
	}
	whole := c.String()
	for _, bad := range []string{
		"", "2", whole[1:], whole[:len(whole)-1], whole + "0", " " + whole, strings.ToUpper(whole) + "X",
		strings.Replace(whole, "-2-", "-3-", 1), fmt.Sprintf("%016x-%d-%d-%08x", c.Stream, c.Epoch, 9, 0),
	} {
		_, err := aof.ParseCursor(bad)
		kit.Expect(t, fmt.Sprintf("%q", bad), err, aof.ErrInvalid)
	}
	b, err := json.Marshal(map[string]aof.Cursor{"at": c})
	if err != nil {
		t.Fatal(err)
	}
	var back map[string]aof.Cursor
	if err := json.Unmarshal(b, &back); err != nil || back["at"] != c {
		t.Errorf("%s came back as %v, %v", b, back, err)
	}
	for _, seq := range []aof.Seq{0, 4, 1 << 60} {
		_, err := st.Cursor(seq)
		kit.Expect(t, fmt.Sprint("cursor of ", seq), err, aof.ErrInvalid)
	}
	_, err = st.Reader(aof.ReaderOptions{From: 1, FromCursor: c})
	kit.Expect(t, "two beginnings", err, aof.ErrInvalid)
}

// Where the record behind which a reader resumes lies in a file that is gone, that is damage, and every record behind it
// is read.
func TestACursorIntoAMissingFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := kit.HotOnly()
		d, s, st := kit.Active(t, o)
		kit.FillRounds(t, s, st, 4)
		synctest.Wait()
		c, err := aof.ParseCursor(kit.Seen(t, st, 2))
		kit.Expect(t, "parse", err, nil)
		last := st.Bounds().Durable
		after := d.Kill(1)
		after.ExpectDamage()
		after.Remove(s.Files()[0].Path)
		st = kit.Stream(t, after.Open(o), "s")
		for what, next := range kit.Nexts() {
			r, err := st.Reader(aof.ReaderOptions{FromCursor: c, To: last})
			if err != nil {
				t.Fatal(err)
			}
			_, err = next(r)
			var corrupt *aof.CorruptError
			if !errors.As(err, &corrupt) || corrupt.First != 2 || corrupt.Last <= 2 {
				t.Fatalf("%s: %v", what, err)
			}
			if r.Cursor().Seq != corrupt.Last {
				t.Errorf("%s: behind damage up to %d the cursor is %v", what, corrupt.Last, r.Cursor())
			}
			if rec, err := next(r); rec.Seq != corrupt.Last+1 || err != nil {
				t.Errorf("%s: behind damage up to %d came record %d, %v", what, corrupt.Last, rec.Seq, err)
			}
			kit.ExpectSeqs(t, kit.Drain(t, r), corrupt.Last+2, last)
			kit.Expect(t, "close", r.Close(), nil)
		}
	})
}

// In a database a cursor is the text that it has everywhere.
func TestACursorIsSavedInADatabase(t *testing.T) {
	_, _, st := kit.Active(t, nil)
	kit.Fill(t, st, 3, 0)
	want, err := st.CursorAfter(kit.Ctx, 2)
	kit.Expect(t, "cursor", err, nil)
	var saved driver.Valuer = want
	v, err := saved.Value()
	kit.Expect(t, "save", err, nil)
	for _, column := range []any{v, []byte(v.(string))} {
		var got aof.Cursor
		var load sql.Scanner = &got
		kit.Expect(t, "load", load.Scan(column), nil)
		if got != want {
			t.Errorf("%v was saved, and %v loaded", want, got)
		}
	}
	for _, other := range []any{nil, int64(7), "", "7", []byte("no cursor")} {
		kit.Expect(t, fmt.Sprintf("load %v", other), new(aof.Cursor).Scan(other), aof.ErrInvalid)
	}
}

// Who continues at the beginning misses no record, or is told.
func TestTheBeginningIsAPlace(t *testing.T) {
	_, s, st := kit.Active(t, nil)
	begin := st.Begin()
	kit.Fill(t, st, 5, 0)
	kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{FromCursor: begin}), 1, 5)
	if st.Begin() != begin {
		t.Errorf("the stream began at %v, and now at %v", begin, st.Begin())
	}
	kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 2), nil)
	_, err := st.Reader(aof.ReaderOptions{FromCursor: begin})
	kit.Expect(t, "behind a trim", err, aof.ErrTrimmed)
	kit.Expect(t, "delete", st.Delete(kit.Ctx), nil)
	again := kit.Create(t, s, st.Name())
	kit.Fill(t, again, 5, 0)
	_, err = again.Reader(aof.ReaderOptions{FromCursor: begin})
	kit.Expect(t, "in another stream of the name", err, aof.ErrDiverged)
}
