package read_test

import (
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

// A loop over records can save its place behind each of them, and so can a user of Reader.Next.
func TestARecordKnowsThePlaceBehindIt(t *testing.T) {
	s := aoftest.Memory(t, nil)
	st := kit.Create(t, s, "x")
	kit.Fill(t, st, 3, 0)
	if _, err := st.AppendBatch(kit.Ctx, &aof.Batch{Records: []aof.Entry{{EventTime: time.Unix(1, 2)}, {Data: []byte("last")}}}); err != nil {
		t.Fatal(err)
	}
	seen := 0
	for rec, err := range st.Read(kit.Ctx, aof.ReaderOptions{ToNewest: true}) {
		kit.Expect(t, "read", err, nil)
		want, err := st.CursorAfter(kit.Ctx, rec.Seq)
		kit.Expect(t, "cursor", err, nil)
		copy(rec.Data, "overwritten") // the place is that of the record as it was read
		if rec.Cursor() != want {
			t.Errorf("behind record %d: %v, not %v", rec.Seq, rec.Cursor(), want)
		}
		seen++
	}
	if seen != 5 {
		t.Errorf("%d records", seen)
	}
	r, err := st.Reader(aof.ReaderOptions{})
	kit.Expect(t, "reader", err, nil)
	defer r.Close()
	rec, err := r.Next(kit.Ctx)
	kit.Expect(t, "next", err, nil)
	want := r.Cursor()
	if want.Digest = 0; rec.Cursor() != want {
		t.Errorf("the record's cursor is %v, want %v", rec.Cursor(), want)
	}
}
