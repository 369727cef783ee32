package append_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// interleave appends n records to each of two streams, one by one and by turns, and seals what they lie in.
func interleave(t *testing.T, s *aof.Store, n int) (st, other *aof.Stream) {
	t.Helper()
	st, other = kit.Create(t, s, "s"), kit.Create(t, s, "other")
	for range n {
		kit.Fill(t, st, 1, 500)
		kit.Fill(t, other, 1, 500)
	}
	kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	return st, other
}

// The records of a stream that lie between those of others are fetched many at a time: a reader that does not wait has to
// come back seldom.
func TestRecordsBetweenThoseOfOtherStreamsAreFetchedTogether(t *testing.T) {
	s := aoftest.NewDisk(t).Open(nil)
	for _, st := range func() []*aof.Stream { a, b := interleave(t, s, 300); return []*aof.Stream{a, b} }() {
		r, err := st.Reader(aof.ReaderOptions{To: 300})
		if err != nil {
			t.Fatal(err)
		}
		waits := 0
		for want := aof.Seq(1); want <= 300; {
			rec, err := r.TryNext()
			var b *aof.WouldBlockError
			if errors.As(err, &b) && b.Kind == aof.BlockHydration {
				waits++
				<-b.Ready()
				continue
			}
			if err != nil || rec.Seq != want || string(rec.Data[:len(kit.Text(want))]) != kit.Text(want) {
				t.Fatalf("record %d is %d, %v", want, rec.Seq, err)
			}
			want++
		}
		if waits > 12 {
			t.Errorf("300 records took %d waits", waits)
		}
		kit.Expect(t, "close the reader", r.Close(), nil)
	}
	kit.Expect(t, "close", s.Close(), nil)
}

// What is trimmed while it lies in the window in pieces that were not looked at yet is not handed out any more.
func TestATrimReachesWhatWasFetchedTogether(t *testing.T) {
	s := aoftest.NewDisk(t).Open(&aof.Options{HotOnly: true}) // in a pack, the records of a stream are one piece
	st, _ := interleave(t, s, 300)
	r, err := st.Reader(aof.ReaderOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		if _, err := r.Next(kit.Ctx); err != nil {
			t.Fatal(err)
		}
	}
	kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 200), nil)
	var trimmed *aof.TrimmedError
	if rec, err := r.Next(kit.Ctx); !errors.As(err, &trimmed) || trimmed.First != 200 {
		t.Errorf("behind record 20, with all below 200 trimmed: record %d, %v", rec.Seq, err)
	}
	kit.Expect(t, "seek", r.Seek(200), nil)
	kit.ExpectSeqs(t, func() (seqs []aof.Seq) {
		for range 101 {
			rec, err := r.Next(kit.Ctx)
			if err != nil {
				t.Fatal(err)
			}
			seqs = append(seqs, rec.Seq)
		}
		return seqs
	}(), 200, 300)
	kit.Expect(t, "close the reader", r.Close(), nil)
	kit.Expect(t, "close", s.Close(), nil)
}

// One damaged record among those that are fetched together is told alone, and one read of theirs that fails is made again.
func TestDamageAndFailedReadsAmongWhatIsFetchedTogether(t *testing.T) {
	d := aoftest.NewDisk(t)
	s := d.Open(&aof.Options{HotOnly: true})
	interleave(t, s, 100)
	path := s.Files()[0].Path
	kit.Expect(t, "close", s.Close(), nil)
	d.ExpectDamage()
	d.FlipBit(path, int64(strings.Index(d.Contents()[path], kit.Text(50)))*8)
	s = d.Open(&aof.Options{HotOnly: true})
	for at := int64(1); at < 120; at += 7 {
		var reads atomic.Int64
		d.Fail(func(kind, _ string) bool { return kind == "read" && reads.Add(1) == at })
		r, err := kit.Stream(t, s, "s").Reader(aof.ReaderOptions{To: 100})
		if err != nil {
			t.Fatal(err)
		}
		for want := aof.Seq(1); want <= 100; want++ {
			rec, err := r.Next(kit.Ctx)
			var corrupt *aof.CorruptError
			switch {
			case want == 50 && errors.As(err, &corrupt) && corrupt.First == 50 && corrupt.Last == 50:
			case want != 50 && err == nil && rec.Seq == want && string(rec.Data[:len(kit.Text(want))]) == kit.Text(want):
			case err != nil && !errors.As(err, &corrupt):
				want-- // the read that failed was the one that mattered: again
			default:
				t.Fatalf("read %d fails: record %d is %d, %v", at, want, rec.Seq, err)
			}
		}
		d.Fail(nil)
		kit.Expect(t, "close the reader", r.Close(), nil)
	}
	kit.Expect(t, "close", s.Close(), nil)
}
