package read_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func appendEntries(t *testing.T, st *aof.Stream, ack aof.Ack, entries ...aof.Entry) {
	t.Helper()
	_, err := st.AppendBatch(kit.Ctx, &aof.Batch{Records: entries, Ack: ack})
	kit.Expect(t, "append", err, nil)
}

// manyHeaders returns n headers that have so many bytes in all.
func manyHeaders(n, size int) (headers []aof.Header) {
	for i := range n {
		headers = append(headers, aof.Header{Name: fmt.Sprintf("%04d", n-i)})
	}
	headers[0].Value = strings.Repeat("v", size-4*n)
	return headers
}

func labelled() []aof.Entry {
	return []aof.Entry{
		{Data: []byte("1"), Type: "paid", Headers: []aof.Header{{Name: "z", Value: "a\nb\x00"}, {Name: "Z"}}},
		{Data: []byte("2")},
		{Data: []byte("3"), Type: "Grüße", EventTime: time.Unix(1, 2)},
		{Data: []byte("4"), Headers: []aof.Header{{Name: strings.Repeat("n", aof.MaxHeaderName), Value: "v"}}},
		{Data: []byte("5"), Type: strings.Repeat("t", aof.MaxType), Headers: manyHeaders(aof.MaxHeaders, aof.MaxHeaderBytes)},
	}
}

// expectEntries keeps the types and the headers beyond the next call on the reader.
func expectEntries[R interface{ Entry() aof.Entry }](t *testing.T, what string, records iter.Seq2[R, error]) {
	t.Helper()
	var got []aof.Entry
	for rec, err := range records {
		kit.Expect(t, what, err, nil)
		e := rec.Entry()
		e.Data = bytes.Clone(e.Data)
		got = append(got, e)
	}
	if !reflect.DeepEqual(got, labelled()) {
		t.Errorf("%s: %.500v", what, fmt.Sprint(got))
	}
}

func TestEveryReaderGivesTheTypeAndTheHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.HotFileSize = 128 << 10
		d, s, st := kit.Active(t, o)
		hold := d.HoldSyncs()
		appendEntries(t, st, aof.AckAccepted, labelled()...)
		expectEntries(t, "undurable", kit.Reader(t, st, aof.ReaderOptions{Undurable: true, ToNewest: true}).All(kit.Ctx))
		hold.Release()
		kit.Expect(t, "wait", st.WaitDurable(kit.Ctx, 5), nil)
		everyReader := func(where string) {
			synctest.Wait()
			expectEntries(t, where+", a reader", kit.Reader(t, st, aof.ReaderOptions{ToNewest: true}).All(kit.Ctx))
			expectEntries(t, where+", all streams", s.Read(kit.Ctx, aof.StoreReaderOptions{ToNewest: true}))
			r, err := d.Inspect(o).Reader("s", aof.ReaderOptions{})
			kit.Expect(t, "view", err, nil)
			defer r.Close()
			expectEntries(t, where+", a view", r.All(kit.Ctx))
		}
		everyReader("in the journal")
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		kit.Evict(t, s)
		everyReader("in the bucket")
		kit.Expect(t, "close", s.Close(), nil)
		d, _ = kit.Restored(t, bucket)
		s, st = kit.Open(t, d, o)
		everyReader("restored")
	})
}

func TestAFileAloneGivesTheTypeAndTheHeaders(t *testing.T) {
	d := aoftest.NewDir(t)
	s := d.Open(&aof.Options{HotFileSize: 128 << 10})
	appendEntries(t, kit.Create(t, s, "s"), aof.AckDurable, labelled()...)
	v, err := aof.InspectFile(kit.Ctx, filepath.Join(d.Path(), s.Files()[0].Path))
	kit.Expect(t, "inspect", err, nil)
	defer v.Close()
	expectEntries(t, "a file", func(yield func(aof.Record, error) bool) {
		_, err = v.Walk(kit.Ctx, nil, func(_ uint32, r aof.Record) error { yield(r, nil); return nil })
	})
	kit.Expect(t, "walk", err, nil)
}

// The digest of a cursor covers all that is stored of a record. These are of the version before types and headers.
func TestRecordsWithoutTypeAndHeadersKeepTheirBytes(t *testing.T) {
	_, _, st := kit.Active(t, &aof.Options{Now: func() time.Time { return time.UnixMilli(1_800_000_000_000) }})
	appendEntries(t, st, aof.AckDurable, aof.Entry{Data: []byte("plain"), Headers: []aof.Header{}},
		aof.Entry{Data: []byte("timed"), EventTime: time.Unix(1, 2)}, labelled()[0])
	for i, want := range []uint64{0xb8698c4270d23bb2, 0xb7ea350b047afb4b} {
		if c, err := st.CursorAfter(kit.Ctx, aof.Seq(i+1)); err != nil || c.Digest != want {
			t.Errorf("record %d has the digest %#x, not %#x; %v", i+1, c.Digest, want, err)
		}
	}
}

func TestBadTypesAndHeadersAppendNothing(t *testing.T) {
	_, s, st := kit.Active(t, nil)
	one := func(name, value string) aof.Entry {
		return aof.Entry{Headers: []aof.Header{{Name: name, Value: value}}}
	}
	for _, row := range []struct {
		entry aof.Entry
		want  error
		says  string
	}{
		{aof.Entry{Type: "a\nb"}, aof.ErrInvalid, `control character: "a\nb"`},
		{aof.Entry{Type: "\xff"}, aof.ErrInvalid, "not UTF-8"},
		{aof.Entry{Type: strings.Repeat("t", 256)}, aof.ErrInvalid, "at most 255 bytes"},
		{one("", "v"), aof.ErrInvalid, "no name"},
		{one("a\r\n", "v"), aof.ErrInvalid, "control character"},
		{one("\xff", "v"), aof.ErrInvalid, "not UTF-8"},
		{one(strings.Repeat("n", 256), "v"), aof.ErrInvalid, "at most 255 bytes"},
		{one("n", "\xff"), aof.ErrInvalid, "base64"},
		{one("n", strings.Repeat("v", 64<<10)), aof.ErrTooLarge, "at most 32768 bytes"},
		{aof.Entry{Headers: manyHeaders(2, aof.MaxHeaderBytes+1)}, aof.ErrTooLarge, "at most 32768 bytes"},
		{aof.Entry{Headers: manyHeaders(1000, 4000)}, aof.ErrTooLarge, "at most 256 headers"},
		{aof.Entry{Headers: []aof.Header{{Name: "a"}, {Name: "b"}, {Name: "a"}}}, aof.ErrInvalid, `have the name "a"`},
	} {
		b := &aof.Batch{Records: []aof.Entry{{Data: []byte("good")}, row.entry}}
		_, waiting := st.AppendBatch(kit.Ctx, b)
		_, trying := st.TryAppendBatch(b)
		_, beginning := s.BeginStream(kit.Ctx, "new", nil, b)
		_, committing := s.Commit(kit.Ctx, &aof.Commit{Append: []aof.Part{{Stream: "s", Records: b.Records}}})
		for _, err := range []error{waiting, trying, beginning, committing} {
			kit.ExpectSays(t, "append", err, row.want, row.says)
		}
	}
	if names := kit.StreamNames(s); st.Bounds().Next != 1 || len(names) != 1 {
		t.Errorf("there are %v, and %+v", names, st.Bounds())
	}
}

// A record that MaxRecord lets in fits into a batch, whatever it is made of.
func TestTypeAndHeadersCountAgainstMaxRecord(t *testing.T) {
	_, s, st := kit.Active(t, &aof.Options{MaxBatch: 4 << 10})
	e := aof.Entry{Type: "paid", Headers: manyHeaders(20, 1000), EventTime: time.Unix(1, 2)}
	e.Data = make([]byte, int(s.Options().MaxRecord)-e.Size())
	appendEntries(t, st, aof.AckDurable, e)
	e.Type += "!"
	_, err := st.AppendBatch(kit.Ctx, &aof.Batch{Records: []aof.Entry{e}})
	kit.ExpectSays(t, "a byte more", err, aof.ErrTooLarge, "MaxRecord")
	e.Data = nil
	_, err = st.AppendBatch(kit.Ctx, &aof.Batch{Records: slices.Repeat([]aof.Entry{e}, 4)})
	kit.ExpectSays(t, "too many", err, aof.ErrTooLarge, "MaxBatch")
}

// appendTypes appends a record for each letter, which is its type. A dot has none.
func appendTypes(t *testing.T, st *aof.Stream, letters string) {
	t.Helper()
	var entries []aof.Entry
	for _, c := range letters {
		entries = append(entries, aof.Entry{Type: strings.Trim(string(c), ".")})
	}
	appendEntries(t, st, aof.AckDurable, entries...)
}

func TestAReaderOfSomeTypesPassesTheOthers(t *testing.T) {
	_, s, st := kit.Active(t, nil)
	appendTypes(t, st, "ab.Aab.c")
	for _, row := range []struct {
		o    aof.ReaderOptions
		want string
	}{
		{aof.ReaderOptions{Types: aof.Types("a")}, "[1 5]"},
		{aof.ReaderOptions{Types: aof.Types("b", "", "b")}, "[2 3 6 7]"},
		{aof.ReaderOptions{Types: aof.Types("x")}, "[]"},
		{aof.ReaderOptions{Types: aof.Types()}, "[1 2 3 4 5 6 7 8]"},
		{aof.ReaderOptions{Types: aof.Types("a"), Last: 4}, "[5]"},
	} {
		row.o.ToNewest = true
		r := kit.Reader(t, st, row.o)
		end, err := st.CursorAfter(kit.Ctx, 8)
		var seqs []aof.Seq
		for rec, err := range r.All(kit.Ctx) {
			kit.Expect(t, "read", err, nil)
			seqs = append(seqs, rec.Seq)
		}
		if got := fmt.Sprint(seqs); got != row.want || r.Cursor() != end || err != nil {
			t.Errorf("%q: %s up to %v, want %s up to %v", row.o.Types.List(), got, r.Cursor(), row.want, end)
		}
	}
	for _, bad := range []aof.TypeSet{aof.Types("a\n"), aof.Types(make([]string, aof.MaxTypes+1)...)} {
		_, err := st.Reader(aof.ReaderOptions{Types: bad})
		kit.Expect(t, "one stream", err, aof.ErrInvalid)
		_, err = s.Reader(kit.Ctx, aof.StoreReaderOptions{Types: bad})
		kit.Expect(t, "all streams", err, aof.ErrInvalid)
	}
}

func TestAReaderOfAllStreamsPassesOtherTypes(t *testing.T) {
	_, s, st := kit.Active(t, nil)
	other := kit.Create(t, s, "t")
	appendTypes(t, st, "ab")
	appendTypes(t, other, "ba")
	appendTypes(t, st, "ab")
	appendTypes(t, other, "b")
	read := func(o aof.StoreReaderOptions) (got string, at aof.Position) {
		o.ToNewest = true
		r, err := s.Reader(kit.Ctx, o)
		kit.Expect(t, "reader", err, nil)
		defer r.Close()
		for rec, err := range r.All(kit.Ctx) {
			kit.Expect(t, "read", err, nil)
			got += fmt.Sprint(rec.Stream, rec.Seq, " ")
		}
		return got, r.Position()
	}
	_, end := read(aof.StoreReaderOptions{})
	for last, want := range map[uint64]string{0: "s1 t2 s3 ", 4: "t2 s3 ", 3: "s3 ", 2: ""} {
		if got, at := read(aof.StoreReaderOptions{Types: aof.Types("a"), Last: last}); got != want || at != end {
			t.Errorf("among the last %d: %q up to %v, want %q up to %v", last, got, at, want, end)
		}
	}
}

// The records are so short that one window has more of them than a Try call may pass.
func TestATryCallPassesABoundedNumberOfRecords(t *testing.T) {
	const n = 12_000
	_, s, st := kit.Active(t, nil)
	appendTypes(t, st, strings.Repeat(".", n)+"a")
	one := kit.Reader(t, st, aof.ReaderOptions{Types: aof.Types("a")})
	all, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{Types: aof.Types("a")})
	kit.Expect(t, "reader", err, nil)
	defer all.Close()
	for name, try := range map[string]func() (aof.Seq, error){
		"one": func() (aof.Seq, error) { _, err := one.TryNext(); return one.Cursor().Seq, err },
		"all": func() (aof.Seq, error) { _, err := all.TryNext(); return all.Position().Record.Seq, err },
	} {
		for before := aof.Seq(0); before <= n; {
			at, err := try()
			if at > before+5000 {
				t.Errorf("%s: one call went from %d to %d", name, before, at)
			}
			if before = at; at <= n {
				<-kit.Blocked(t, err, aof.BlockHydration).Ready()
			} else {
				kit.Expect(t, name, err, nil)
			}
		}
	}
}

// endsSoon is a context that has ended once it was asked so many times.
type endsSoon struct {
	context.Context
	asks int
	end  context.CancelFunc
}

func (c *endsSoon) Err() error {
	if c.asks--; c.asks == 0 {
		c.end()
	}
	return c.Context.Err()
}

func TestAReaderThatPassesRecordsEndsWithItsContext(t *testing.T) {
	_, s, st := kit.Active(t, nil)
	appendTypes(t, st, strings.Repeat("b", 1000))
	soon := func() context.Context {
		ctx, end := context.WithCancel(t.Context())
		return &endsSoon{ctx, 10, end}
	}
	one := kit.Reader(t, st, aof.ReaderOptions{Types: aof.Types("a"), ToNewest: true})
	if _, err := one.Next(soon()); !errors.Is(err, context.Canceled) || one.Cursor().Seq == 0 || one.Buffered() {
		t.Errorf("one stream: %v at %v", err, one.Cursor())
	}
	all, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{Types: aof.Types("a"), ToNewest: true})
	kit.Expect(t, "reader", err, nil)
	defer all.Close()
	if _, err := all.Next(soon()); !errors.Is(err, context.Canceled) || all.Position().Place == 0 {
		t.Errorf("all streams: %v at %v", err, all.Position())
	}
}

func TestRecordsWithoutHeadersAndPassedOnesTakeNoAllocation(t *testing.T) {
	s, err := aof.Open(kit.Ctx, t.TempDir(), &aof.Options{HotFileSize: 1 << 20}) // the stores of aoftest copy each record
	kit.Expect(t, "open", err, nil)
	defer s.Close()
	for name, row := range map[string]struct {
		entry aof.Entry
		types aof.TypeSet
	}{"plain": {}, "typed": {entry: aof.Entry{Type: "paid"}}, "passed": {labelled()[0], aof.Types("sent")}} {
		st := kit.Create(t, s, name)
		appendEntries(t, st, aof.AckDurable, slices.Repeat([]aof.Entry{row.entry}, 2000)...)
		r := kit.Reader(t, st, aof.ReaderOptions{Types: row.types, ToNewest: true})
		allocations := testing.AllocsPerRun(3, func() {
			for err = r.Seek(1); err == nil; {
				_, err = r.Next(kit.Ctx)
			}
		})
		if !errors.Is(err, io.EOF) || allocations > 200 {
			t.Errorf("%s: %v allocations for 2000 records, %v", name, allocations, err)
		}
	}
}
