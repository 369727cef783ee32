package read_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// inOrder names the records that the options select, up to the present end, as "a1 b1 a2".
func inOrder(t testing.TB, s *aof.Store, o aof.StoreReaderOptions) string {
	t.Helper()
	o.ToNewest = true
	var names []string
	for rec, err := range s.Read(kit.Ctx, o) {
		if err != nil {
			t.Fatalf("%+v: after %v: %v", o, names, err)
		}
		names = append(names, fmt.Sprintf("%s%d", rec.Stream, rec.Seq))
	}
	return strings.Join(names, " ")
}

func expectOrder(t testing.TB, s *aof.Store, o aof.StoreReaderOptions, want string) {
	t.Helper()
	if got := inOrder(t, s, o); got != want {
		t.Errorf("%+v: got %q, want %q", o, got, want)
	}
}

// interleaved makes a store with a1 b1 a2 c1 b2 a3, one second apart.
func interleaved(t *testing.T) (*aoftest.Disk, *aof.Store) {
	t.Helper()
	d := aoftest.NewDisk(t)
	s := d.Open(aoftest.Small())
	for _, name := range []string{"a", "b", "c"} {
		kit.Create(t, s, name)
	}
	for _, name := range strings.Fields("a b a c b a") {
		kit.Fill(t, kit.Stream(t, s, name), 1, 0)
		<-time.After(time.Second)
	}
	return d, s
}

func TestAStoreReaderSelects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		_, s := interleaved(t)
		expectOrder(t, s, aof.StoreReaderOptions{}, "a1 b1 a2 c1 b2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{Prefix: "b"}, "b1 b2")
		expectOrder(t, s, aof.StoreReaderOptions{Names: []string{"b*", "x"}}, "b1 b2")
		expectOrder(t, s, aof.StoreReaderOptions{Names: []string{"b*", "a"}, Prefix: "a"}, "a1 a2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{Only: func(name string) bool { return name != "a" }}, "b1 c1 b2")
		expectOrder(t, s, aof.StoreReaderOptions{Last: 4}, "a2 c1 b2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{Last: 9}, "a1 b1 a2 c1 b2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{FromTime: begin.Add(2 * time.Second)}, "a2 c1 b2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{FromTime: begin.Add(time.Hour)}, "")
		_, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{Last: 1, FromTime: begin})
		kit.Expect(t, "two beginnings", err, aof.ErrInvalid)
		kit.Expect(t, "close", s.Close(), nil)
		_, err = s.Reader(kit.Ctx, aof.StoreReaderOptions{})
		kit.Expect(t, "reader of a closed store", err, aof.ErrClosed)
	})
}

// Who goes on behind a position gets each record once, also if other streams were selected before, and if the last record and its stream have
// gone since.
func TestAStoreReaderGoesOnBehindAPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s := interleaved(t)
		var at []aof.Position
		for rec, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
			if err != nil {
				t.Fatal(err)
			}
			at = append(at, rec.Position())
		}
		expectOrder(t, s, aof.StoreReaderOptions{After: at[1]}, "a2 c1 b2 a3")
		expectOrder(t, s, aof.StoreReaderOptions{After: at[1], Prefix: "b"}, "b2")
		expectOrder(t, s, aof.StoreReaderOptions{After: at[5]}, "")
		kit.Expect(t, "trim", kit.Stream(t, s, "a").TrimBefore(kit.Ctx, 3), nil)
		expectOrder(t, s, aof.StoreReaderOptions{After: at[0]}, "b1 c1 b2 a3")
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "b"), nil)
		expectOrder(t, s, aof.StoreReaderOptions{After: at[1]}, "c1 a3")
		kit.Expect(t, "close", s.Close(), nil)

		s = d.Open(aoftest.Small())
		kit.Fill(t, kit.Stream(t, s, "c"), 1, 0)
		expectOrder(t, s, aof.StoreReaderOptions{After: at[5]}, "c2")
		expectOrder(t, s, aof.StoreReaderOptions{After: at[0]}, "c1 a3 c2")

		r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{Prefix: "none of that name", ToNewest: true})
		if err == nil {
			_, err = r.Next(kit.Ctx)
		}
		kit.Expect(t, "a reader of no stream", err, io.EOF)
		expectOrder(t, s, aof.StoreReaderOptions{After: r.Position()}, "")
		kit.Expect(t, "close", r.Close(), nil)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// A record of a StoreReader keeps its position when the reader moves on, also to the end.
func TestARecordOfAStoreReaderHasItsPosition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := interleaved(t)
		r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{ToNewest: true})
		kit.Expect(t, "reader", err, nil)
		var last aof.StreamRecord
		var before aof.Position
		for want, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
			kit.Expect(t, "read", err, nil)
			rec, err := r.Next(kit.Ctx)
			kit.Expect(t, "next", err, nil)
			if rec.Position() != want.Position() || last.Position() != before {
				t.Errorf("%s %d is at %v, not %v, and the one before at %v", rec.Stream, rec.Seq, rec.Position(), want.Position(), last.Position())
			}
			last, before = rec, want.Position()
			before.Record.Digest = 0 // the reader no longer has the record's data
		}
		_, err = r.Next(kit.Ctx)
		kit.Expect(t, "the end", err, io.EOF)
		kit.Expect(t, "close", r.Close(), nil)
		expectOrder(t, s, aof.StoreReaderOptions{After: last.Position()}, "")
		if last.Position() == (aof.Position{}) {
			t.Error("the last record has no position")
		}
	})
}

func TestAPositionOfAnotherHistoryIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s := interleaved(t)
		older := d.Copy()
		kit.Fill(t, kit.Stream(t, s, "a"), 3, 0)
		newest := func(s *aof.Store) (at aof.Position) {
			for rec, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{Last: 1, ToNewest: true}) {
				if err != nil {
					t.Fatal(err)
				}
				at = rec.Position()
			}
			return at
		}
		at := newest(s)
		kit.Expect(t, "close", s.Close(), nil)

		s = older.Open(aoftest.Small())
		_, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{After: at})
		kit.Expect(t, "behind the end of an older copy", err, aof.ErrDiverged)
		<-time.After(time.Second)
		kit.Fill(t, kit.Stream(t, s, "a"), 5, 0)
		r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{After: at})
		if err == nil {
			_, err = r.Next(kit.Ctx)
		}
		kit.Expect(t, "behind a record that an older copy has given again", err, aof.ErrDiverged)
		kit.Expect(t, "close", s.Close(), nil)

		_, s = interleaved(t)
		_, err = s.Reader(kit.Ctx, aof.StoreReaderOptions{After: at})
		kit.Expect(t, "in another store", err, aof.ErrDiverged)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// Whoever follows a store gets each record once and in order, whoever appends at the same time, with the streams that begin meanwhile.
func TestAStoreReaderFollows(t *testing.T) {
	const writers, streams, records = 4, 5, 60
	s := aoftest.NewDisk(t).Open(aoftest.Small())
	r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.TryNext()
	kit.Expect(t, "the end", err, aof.ErrWouldBlock)
	var wait sync.WaitGroup
	for w := range writers {
		wait.Go(func() {
			for i := range streams * records {
				st, err := s.OpenStream(kit.Ctx, fmt.Sprintf("%d/%d", w, i%streams), nil)
				if err == nil {
					_, err = st.Append(kit.Ctx, kit.Padded(st.Bounds().Next, 300))
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	var last uint64
	next := map[string]aof.Seq{}
	for range writers * streams * records {
		rec, err := r.Next(kit.Ctx)
		if err != nil {
			t.Fatal(err)
		}
		if next[rec.Stream]++; rec.Seq != next[rec.Stream] || rec.Place != last+1 || !kit.IsWhole(rec.Record) {
			t.Fatalf("behind place %d comes %d, record %d of %s", last, rec.Place, rec.Seq, rec.Stream)
		}
		last = rec.Place
	}
	wait.Wait()
	_, err = r.TryNext()
	b := kit.Blocked(t, err, aof.BlockTail)
	kit.Fill(t, kit.Create(t, s, "late"), 1, 0)
	<-b.Ready()
	if rec, err := r.Next(kit.Ctx); err != nil || rec.Stream != "late" {
		t.Errorf("got %+v, %v", rec, err)
	}
	_, err = r.TryNext()
	b = kit.Blocked(t, err, aof.BlockTail)
	kit.Expect(t, "close", s.Close(), nil)
	<-b.Ready()
	_, err = r.Next(kit.Ctx)
	kit.Expect(t, "next in a closed store", err, aof.ErrClosed)
}

// Records that go while they are waited for are told of, and then those behind them follow.
func TestAStoreReaderSaysWhatItMisses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := interleaved(t)
		r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{})
		if err != nil {
			t.Fatal(err)
		}
		kit.Expect(t, "trim", kit.Stream(t, s, "c").TrimBefore(kit.Ctx, 2), nil)
		kit.Fill(t, kit.Stream(t, s, "c"), 1, 0)
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "b"), nil)
		var got []string
		for {
			rec, err := r.Next(kit.Ctx)
			var trimmed *aof.TrimmedError
			if errors.As(err, &trimmed) {
				got = append(got, fmt.Sprintf("%s from %d", trimmed.Stream, trimmed.First))
				continue
			}
			if err != nil {
				t.Fatal(err)
			}
			if got = append(got, fmt.Sprintf("%s%d", rec.Stream, rec.Seq)); rec.Stream == "c" {
				break
			}
		}
		if want := []string{"c from 2", "a1", "a2", "a3", "c2"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		kit.Expect(t, "close", r.Close(), nil)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// What is in the bucket of many streams is fetched at the same time.
func TestAStoreReaderFetchesForManyStreamsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		s := aoftest.NewDisk(t).Open(&aof.Options{HotFileSize: 1 << 20, HotBudget: 15 << 20, Cold: bucket})
		const streams = 8
		for i := range streams * 80 {
			st, err := s.OpenStream(kit.Ctx, fmt.Sprint(i%streams), nil)
			if err == nil {
				_, err = st.Append(kit.Ctx, kit.Noise(uint64(i), 32<<10))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		_, err := s.Evict(kit.Ctx)
		kit.Expect(t, "evict", err, nil)
		bucket.SetScript(func(objecttest.Request) objecttest.Fault { return objecttest.Fault{Delay: time.Second} })
		first := func(o aof.StoreReaderOptions, streams int) time.Duration {
			begin := time.Now()
			r, err := s.Reader(kit.Ctx, o)
			for i := range streams {
				rec, nextErr := r.Next(kit.Ctx)
				if err = errors.Join(err, nextErr); err != nil || rec.Stream != fmt.Sprint(i) {
					t.Fatal(rec.Stream, err)
				}
			}
			kit.Expect(t, "close", r.Close(), nil)
			return time.Since(begin)
		}
		if one, all := first(aof.StoreReaderOptions{Prefix: "0"}, 1), first(aof.StoreReaderOptions{}, streams); one == 0 || all > 2*one {
			t.Errorf("the first record of each stream takes %v, and that of one %v", all, one)
		}
		bucket.SetScript(nil)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

func TestAViewIsReadInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s := interleaved(t)
		for _, closed := range []bool{false, true} {
			if closed {
				kit.Expect(t, "close", s.Close(), nil)
			}
			v := d.Inspect(aoftest.Small())
			r, err := v.StoreReader(kit.Ctx, aof.StoreReaderOptions{})
			if err != nil {
				t.Fatal(err)
			}
			var names []string
			for err == nil {
				var rec aof.StreamRecord
				if rec, err = r.Next(kit.Ctx); err == nil {
					names = append(names, fmt.Sprintf("%s%d", rec.Stream, rec.Seq))
				}
			}
			kit.Expect(t, "the end", err, io.EOF)
			if got, want := strings.Join(names, " "), "a1 b1 a2 c1 b2 a3"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			kit.Expect(t, "close", errors.Join(r.Close(), v.Close()), nil)
		}
	})
}

func TestPositionsAsText(t *testing.T) {
	at := aof.Position{Store: 1, Place: 1 << 44, ID: 7, Record: aof.Cursor{Stream: 2, Epoch: 3, Seq: 4, Digest: 5}}
	for _, want := range []aof.Position{{}, at} {
		var got, scanned aof.Position
		v, err := want.Value()
		kit.Expect(t, "value", err, nil)
		kit.Expect(t, "scan", scanned.Scan(v), nil)
		if err := got.UnmarshalText([]byte(want.String())); err != nil || got != want || scanned != want {
			t.Errorf("%v: got %v, %v", want, got, err)
		}
	}
	for _, s := range []string{"", "x", at.String()[1:], at.String() + "0", strings.Replace(at.String(), "-3-", "-4-", 1), at.Record.String()} {
		if _, err := aof.ParsePosition(s); !errors.Is(err, aof.ErrInvalid) {
			t.Errorf("%q: %v", s, err)
		}
	}
	kit.Expect(t, "scan NULL", new(aof.Position).Scan(nil), aof.ErrInvalid)
}

// A stream that is deleted and made again at once is read as another one: no record comes twice, and those of the last one come.
func TestAStoreReaderFollowsStreamsThatAreMadeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := aoftest.Memory(t, nil)
		ctx, leave := context.WithCancel(t.Context())
		came, ended := map[string]int{}, make(chan error, 1)
		go func() {
			for rec, err := range s.Read(ctx, aof.StoreReaderOptions{}) {
				if err != nil {
					ended <- err
					return
				}
				came[string(rec.Data)]++
			}
		}()
		const times = 50
		for i := range times {
			st := kit.Create(t, s, "orders")
			if _, err := st.Append(ctx, fmt.Append(nil, i)); err != nil {
				t.Fatal(err)
			}
			if i%10 == 0 {
				synctest.Wait()
			}
			if i < times-1 {
				kit.Expect(t, "delete", st.Delete(ctx), nil)
			}
		}
		synctest.Wait()
		leave()
		kit.Expect(t, "read", <-ended, context.Canceled)
		for text, n := range came {
			if n != 1 {
				t.Errorf("record %s came %d times", text, n)
			}
		}
		if last := fmt.Sprint(times - 1); came[last] == 0 || came["0"] == 0 {
			t.Errorf("record %s of the last stream did not come, or that of the first: %v", last, came)
		}
	})
}

// Whoever goes on behind damage gets what is there, and nothing twice.
func TestAStoreReaderGoesOnBehindDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, a := kit.Active(t, kit.HotOnly())
		b := kit.Create(t, s, "b")
		for range 200 {
			kit.Fill(t, a, 1, 300)
			kit.Fill(t, b, 1, 300)
		}
		var at []aof.Position
		for rec, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}) {
			if err != nil {
				t.Fatal(err)
			}
			at = append(at, rec.Position())
		}
		d.ExpectDamage()
		harmed := s.Files()[1]
		kit.Scribble(d, harmed)
		whole := make([]bool, len(at)+1) // by their places
		for i, after := range append([]aof.Position{{}}, at...) {
			if i%7 != 0 { // some are enough
				continue
			}
			r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{After: after, ToNewest: true})
			if err != nil {
				t.Fatal(err)
			}
			missing := 0
			for next := i + 1; ; {
				rec, err := r.Next(kit.Ctx)
				var damage *aof.CorruptError
				if errors.As(err, &damage) {
					missing += int(damage.Last + 1 - damage.First)
					continue
				}
				if err != nil && !errors.Is(err, io.EOF) {
					t.Fatal(err)
				}
				to := len(at) + 1
				if err == nil {
					to = int(rec.Place)
					whole[to] = whole[to] || i == 0
				}
				if to < next || slices.Contains(whole[next:to], true) {
					t.Fatalf("behind record %d, %d comes when %d should", i, to, next)
				}
				missing -= to - next
				if next = to + 1; err != nil {
					break
				}
			}
			if missing < 0 {
				t.Errorf("behind record %d, %d records are missing without a word", i, -missing)
			}
			readable := 0
			for _, err := range s.Read(kit.Ctx, aof.StoreReaderOptions{After: after, ToNewest: true, KeepGoing: true}) {
				kit.Expect(t, "read what can be read", err, nil)
				readable++
			}
			for _, is := range whole[i+1:] {
				if is {
					readable--
				}
			}
			if readable != 0 {
				t.Errorf("behind record %d, %d records too many can be read", i, readable)
			}
			kit.Expect(t, "close", r.Close(), nil)
		}
		kit.Expect(t, "close", s.Close(), nil)
	})
}

// Whoever begins at the end gets what comes, of streams that are there and of new ones.
func TestAStoreReaderBeginsAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, s := interleaved(t)
		r, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{After: s.End()})
		if err != nil {
			t.Fatal(err)
		}
		kit.Fill(t, kit.Stream(t, s, "b"), 1, 0)
		kit.Fill(t, kit.Create(t, s, "new"), 1, 0)
		kit.Fill(t, kit.Stream(t, s, "b"), 1, 0)
		for _, want := range []string{"b3", "new1", "b4"} {
			rec, err := r.Next(kit.Ctx)
			if got := fmt.Sprintf("%s%d", rec.Stream, rec.Seq); err != nil || got != want {
				t.Errorf("got %s, %v, want %s", got, err, want)
			}
		}
		kit.Expect(t, "close", r.Close(), nil)
		kit.Expect(t, "close", s.Close(), nil)
	})
}
