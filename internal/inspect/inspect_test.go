package inspect

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"go.uber.org/goleak"

	"github.com/aof2/aof/internal/seekable"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/test/kit/testsize"
)

func TestMain(m *testing.M) {
	testsize.RelaxGC()
	goleak.VerifyTestMain(m)
}

func TestEveryRecordOfEveryKindOfFileIsRead(t *testing.T) {
	for _, s := range all(t) {
		t.Run(s.name, func(t *testing.T) {
			f := open(t, s.bytes)
			got := walkAll(t, f, nil)
			if f.Kind() != s.kind || f.Sealed() != (s.name != "open hot file") || len(got.damage) != 0 || len(got.records) != len(s.records) {
				t.Fatalf("kind %d, sealed %t, %d streams, damage %+v", f.Kind(), f.Sealed(), len(got.records), got.damage)
			}
			for i, r := range f.Runs() {
				want := s.records[r.Ordinal]
				if r.First != 1 || r.Last != uint64(len(want)) || r.Bytes == 0 || i > 0 && r.Ordinal <= f.Runs()[i-1].Ordinal {
					t.Errorf("%+v, and there are %d records", r, len(want))
				}
				for n, w := range want {
					if got.records[r.Ordinal][uint64(n+1)] != w {
						t.Fatalf("record %d of stream %d is %q", n+1, r.Ordinal, got.records[r.Ordinal][uint64(n+1)])
					}
				}
			}
			one := walkAll(t, f, map[uint32]bool{5: true})
			if len(one.records) != 1 || len(one.records[5]) != len(s.records[5]) {
				t.Errorf("of stream 5 alone: %d streams", len(one.records))
			}
		})
	}
}

// A record of a damaged file is either read as it was or lies in a range that is reported: never another, never silence.
func (s stored) holds(t *testing.T, f *File, size int) {
	t.Helper()
	got := walkAll(t, f, nil)
	unknown := false
	for _, d := range got.damage {
		unknown = unknown || d.Ordinal == 0
		if d.Off < 0 || d.Len < 0 || d.Off+d.Len > int64(size) || d.Problem == "" || (d.Ordinal == 0) != (d.First == 0) || d.First > d.Last {
			t.Errorf("damage %+v in a file of %d bytes", d, size)
		}
	}
	for ordinal, recs := range got.records {
		for seq, r := range recs {
			if seq > uint64(len(s.records[ordinal])) || s.records[ordinal][seq-1] != r {
				t.Fatalf("record %d of stream %d is %q", seq, ordinal, r)
			}
		}
	}
	for ordinal, recs := range s.records {
		for i := range recs {
			seq := uint64(i + 1)
			_, read := got.records[ordinal][seq]
			reported := false
			for _, d := range got.damage {
				reported = reported || d.Ordinal == ordinal && d.First <= seq && seq <= d.Last
			}
			switch {
			case read && reported:
				t.Fatalf("record %d of stream %d is read, and reported: %+v", seq, ordinal, got.damage)
			case !read && !reported && !unknown:
				t.Fatalf("record %d of stream %d is missing without a word: %+v", seq, ordinal, got.damage)
			}
		}
	}
}

func TestWhatIsDamagedIsReportedAndAllElseIsRead(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	tries := testsize.Pick(t, 100, 2000)
	for _, s := range all(t) {
		t.Run(s.name, func(t *testing.T) {
			refused := 0
			for try := range tries {
				b := bytes.Clone(s.bytes)
				at, length := rng.IntN(len(b)), 1
				if try%3 == 0 {
					length = 1 + rng.IntN(min(len(b)-at, 9000))
				}
				for i := at; i < at+length; i++ {
					b[i] ^= byte(1 + rng.IntN(255))
				}
				f, err := Open(t.Context(), bytes.NewReader(b), int64(len(b)))
				switch {
				case errors.Is(err, segment.ErrDamaged), errors.Is(err, ErrForeign):
					refused++
					continue
				case err != nil:
					t.Fatal(err)
				case !f.Sealed(): // the last bytes of a sealed file may say no more that it was
					s.openHolds(t, f, len(b))
				default:
					s.holds(t, f, len(b))
				}
			}
			if refused > tries/4 {
				t.Errorf("%d of %d were refused as a whole", refused, tries)
			}
		})
	}
}

// What is not known to have been acknowledged may be cut at the first place that does not verify, as recovery cuts it.
func (s stored) openHolds(t *testing.T, f *File, size int) {
	t.Helper()
	cut := stored{records: map[uint32][]string{}}
	for ordinal, recs := range s.records {
		n := 0
		for _, r := range f.Runs() {
			if r.Ordinal == ordinal {
				n = int(r.Last)
			}
		}
		cut.records[ordinal] = recs[:n]
	}
	cut.holds(t, f, size)
}

func TestDamageIsAsSmallAsItCanBe(t *testing.T) {
	s, _ := segments(t, 5, 100, 100)
	first := int(bytes.Index(s.bytes, []byte(text(5, 42))))
	b := bytes.Clone(s.bytes)
	b[first] ^= 1
	got := walkAll(t, open(t, b), nil)
	want := Damage{Off: int64(first), Len: int64(len(text(5, 42))), Ordinal: 5, First: 42, Last: 42, Problem: badRecord}
	if len(got.damage) != 1 || got.damage[0] != want || len(got.records[5]) != 99 || len(got.records[2]) != 100 {
		t.Errorf("one record: %+v, want %+v", got.damage, want)
	}

	// In a pack it is the frame of zstd in which the record lies.
	p := pack(t, 1, 100, 2000)
	table, err := seekable.ReadTable(bytes.NewReader(p.bytes), int64(len(p.bytes)), seekable.TailBytes)
	if err != nil {
		t.Fatal(err)
	}
	fr := table.Frame(table.Len() - 2) // before index and footer of the last segment
	b = bytes.Clone(p.bytes)
	b[fr.StoredOff+fr.StoredLen/2] ^= 1
	got = walkAll(t, open(t, b), nil)
	if len(got.damage) != 1 || got.damage[0].Off != fr.StoredOff || got.damage[0].Len != fr.StoredLen || got.damage[0].Ordinal != 5 || got.damage[0].Last != 2000 {
		t.Errorf("%+v, want %d bytes at %d", got.damage, fr.StoredLen, fr.StoredOff)
	}
	if n := len(got.records[5]); n != int(got.damage[0].First)-1 || n == 0 || len(got.records[2]) != 100 {
		t.Errorf("%d records are read, %+v", n, got.damage)
	}
}

// Damaged bytes that only hold a file together cost no record.
func TestHeadersIndexesAndFootersAreNotNeeded(t *testing.T) {
	s, _ := segments(t, 5, 50, 60, 70)
	var starts, ends []int64
	for end := int64(len(s.bytes)); end > 0; {
		start, _, _, err := segment.LastSegment(bytes.NewReader(s.bytes), end)
		if err != nil {
			t.Fatal(err)
		}
		starts, ends = append(starts, start), append(ends, end)
		end = start
	}
	for name, at := range map[string]int64{
		"the first header": 100, "a header": starts[1] + 100, "a footer": ends[1] - 100, "the last footer": ends[0] - 100,
		"the run index": ends[1] - segment.FooterBytes - 10,
	} {
		b := bytes.Clone(s.bytes)
		b[at] ^= 1
		got := walkAll(t, open(t, b), nil)
		if len(got.damage) != 1 || got.damage[0].Ordinal != 0 || got.damage[0].Off > at || got.damage[0].Off+got.damage[0].Len <= at {
			t.Errorf("%s: %+v", name, got.damage)
		}
		for ordinal, recs := range s.records {
			if len(got.records[ordinal]) != len(recs) {
				t.Errorf("%s: %d records of stream %d, not %d", name, len(got.records[ordinal]), ordinal, len(recs))
			}
		}
	}
}

// A record may hold segments of the same store: bytes in a payload are never taken for the file's own.
func TestSegmentsInARecordStayPayload(t *testing.T) {
	inner, _ := segments(t, 4, 10, 10)
	var whole []byte
	h := segment.Header{Store: storeID, ID: 1<<63 | 5<<packShift, Nonce: segment.SegmentNonce(storeID, 5, 2)}
	b, err := segment.NewBuilder(h, segment.Start{Ordinal: 2, First: 1}, func(unit []byte) error {
		whole = append(whole, unit...)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for n := range 3 {
		pad := make([]byte, 8-n) // one of them lies at a multiple of 8
		if err := b.Add(segment.Record{Seq: uint64(n + 1), Payload: append(pad, inner.bytes...)}, 1); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.Finish(nil); err != nil {
		t.Fatal(err)
	}
	for name, at := range map[string]int{"nothing": 0, "the footer": len(whole) - 100} {
		c := bytes.Clone(whole)
		if at > 0 {
			c[at] ^= 1
		}
		got := walkAll(t, open(t, c), nil)
		if len(got.records) != 1 || len(got.records[2]) != 3 || len(got.damage) != min(at, 1) {
			t.Errorf("%s damaged: %d streams, %+v", name, len(got.records), got.damage)
		}
	}
}

func TestWhatIsNoneOfTheseIsRefused(t *testing.T) {
	s := pack(t, 4, 50)
	foreign, err := seekable.NewEncoder(seekable.Fastest)
	if err != nil {
		t.Fatal(err)
	}
	frame, err := foreign.Frame([]byte("somebody else's words"))
	if err != nil {
		t.Fatal(err)
	}
	other := bytes.Clone(frame)
	end, err := foreign.End()
	if err != nil {
		t.Fatal(err)
	}
	other = append(other, end...)
	newer := bytes.Clone(hot(t, 5, true).bytes)
	for _, c := range []struct {
		name string
		b    []byte
		err  error
	}{
		{"nothing", nil, ErrForeign},
		{"text", []byte("a page of text that is no file of a store\n"), ErrForeign},
		{"zeros", make([]byte, 100_000), ErrForeign},
		{"another seekable file", other, ErrForeign},
		{"a pack without its end", s.bytes[:len(s.bytes)-20], segment.ErrDamaged},
		{"a header alone that is damaged", append([]byte("AOF2HOT\x00"), make([]byte, 5000)...), segment.ErrDamaged},
		{"a header that is cut", newer[:100], ErrForeign},
	} {
		if _, err := Open(t.Context(), bytes.NewReader(c.b), int64(len(c.b))); !errors.Is(err, c.err) {
			t.Errorf("%s: %v, want %v", c.name, err, c.err)
		}
	}
}

// failing is a disk that fails behind a place.
type failing struct {
	r    io.ReaderAt
	from int64
}

var errDisk = errors.New("the disk failed")

func (d failing) ReadAt(b []byte, off int64) (int, error) {
	if off+int64(len(b)) > d.from {
		return 0, errDisk
	}
	return d.r.ReadAt(b, off)
}

// A disk that fails is no damage, and a context that ends is the end.
func TestErrorsOfReadsAreNoDamage(t *testing.T) {
	for _, s := range all(t) {
		for from := int64(0); from < int64(len(s.bytes)); from += int64(len(s.bytes)) / 50 {
			f, err := Open(t.Context(), failing{bytes.NewReader(s.bytes), from}, int64(len(s.bytes)))
			if err == nil {
				_, err = f.Walk(t.Context(), nil, func(uint32, segment.Record) error { return nil })
			}
			if !errors.Is(err, errDisk) {
				t.Errorf("%s that cannot be read from %d on: %v", s.name, from, err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		f := open(t, s.bytes)
		cancel()
		if _, err := f.Walk(ctx, nil, func(uint32, segment.Record) error { return nil }); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", s.name, err)
		}
	}
}

// Whatever the bytes are, opening and walking them ends, and what is said of them lies in them.
func FuzzOpen(f *testing.F) {
	small, _ := segments(f, 5, 3, 2)
	for _, s := range []stored{small, pack(f, 2, 3, 2), hot(f, 4, true), hot(f, 4, false)} {
		f.Add(s.bytes)
	}
	f.Add([]byte{})
	f.Add([]byte("text"))
	f.Fuzz(func(t *testing.T, b []byte) {
		file, err := Open(t.Context(), bytes.NewReader(b), int64(len(b)))
		if err != nil {
			return
		}
		for _, d := range walkAll(t, file, nil).damage {
			if d.Off < 0 || d.Len < 0 || d.Off+d.Len > int64(len(b)) {
				t.Errorf("%+v in %d bytes", d, len(b))
			}
		}
	})
}
