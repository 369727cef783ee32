package segment

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// What is damage and where the data ends, from the places that do not verify and
// the offset up to which something says that data was synced.
func TestConclude(t *testing.T) {
	hole := func(off, end int64) Hole { return Hole{Off: off, End: end} }
	record := func(off, end int64) Hole {
		return Hole{Off: off, End: end, Records: &RecordsError{}, Frame: Frame{Offset: off, Length: end - off}}
	}
	rows := []struct {
		name    string
		end     int64 // of the last frame that was read
		holes   []Hole
		acked   int64
		wantEnd int64
		damage  [][2]int64
	}{
		{"nothing is wrong", 900, nil, 800, 900, nil},
		{"nothing is wrong, and more was synced than is there", 900, nil, 1000, 1000, nil},
		{"a hole behind everything that was synced", 800, []Hole{hole(800, 2000)}, 800, 800, nil},
		{"a hole behind, and a frame behind that", 900, []Hole{hole(800, 850)}, 800, 800, nil},
		{"a hole before", 900, []Hole{hole(500, 600)}, 800, 900, [][2]int64{{500, 600}}},
		{"a hole before and one behind", 950, []Hole{hole(500, 600), hole(900, 920)}, 800, 900, [][2]int64{{500, 600}}},
		{"a hole over the end of what was synced, and a frame behind it", 950, []Hole{hole(700, 900)}, 800, 800, [][2]int64{{700, 800}}},
		{"a hole over the end of what was synced, to the end", 700, []Hole{hole(700, 2000)}, 800, 800, [][2]int64{{700, 800}}},
		{"a bad record before", 900, []Hole{record(500, 600)}, 800, 900, [][2]int64{{500, 600}}},
		{"a bad record in the last frame that was synced", 800, []Hole{record(700, 800)}, 800, 800, [][2]int64{{700, 800}}},
		{"a bad record behind", 900, []Hole{record(800, 900)}, 800, 800, nil},
	}
	for _, row := range rows {
		v := Ending{End: row.end, Acknowledged: row.acked}
		var holes []breach
		for _, h := range row.holes {
			holes = append(holes, breach{h, h.Off})
		}
		v.conclude(holes)
		var damage [][2]int64
		for _, s := range v.Damage {
			damage = append(damage, [2]int64{s.Off, s.End})
		}
		if v.End != row.wantEnd || !slices.Equal(damage, row.damage) {
			t.Errorf("%s: ends at %d with %v damaged, want %d and %v", row.name, v.End, damage, row.wantEnd, row.damage)
		}
	}
}

// Bytes of a file: an old frame lies behind a torn write, and one batch was written without being acknowledged.
func TestFindEndTellsOfWhatCounts(t *testing.T) {
	f := newFile()
	put := func(first uint64, watermark int64) Frame {
		start := int64(len(f.b))
		f.b = AppendFrame(f.b, KindData, 7, first, testTime, [][]byte{[]byte("some record")})
		FinishFrame(f.b[start:], f.nonce, start, watermark, 9)
		return decodeFixed(f.b[start:], start)
	}
	one := put(1, HeaderBytes)
	two := put(2, one.End())
	three := put(3, two.End())
	four := put(4, two.End())
	size := int64(len(f.b))
	damage := func(at ...int64) []byte {
		b := slices.Clone(f.b)
		for _, off := range at {
			b[off] ^= 1
		}
		return b
	}
	for _, row := range []struct {
		name         string
		b            []byte
		acknowledged int64
		end, torn    int64
		damaged      []int64
		told         []uint64
		cut          bool
	}{
		{"whole", f.b, 0, size, 0, nil, []uint64{1, 2, 3, 4}, false},
		{"a header that a later watermark covers", damage(two.Offset + firstAt), 0, size, 0, []int64{two.Offset}, []uint64{1}, false},
		{"a header that none covers", damage(three.Offset + firstAt), 0, three.Offset, four.Length, nil, []uint64{1, 2}, false},
		{"the same, and the caller knows better", damage(three.Offset + firstAt), size, size, 0, []int64{three.Offset}, []uint64{1, 2, 4}, false},
		{"a record that none covers", damage(three.End() - FrameAlign), 0, three.Offset, three.Length + four.Length, nil, []uint64{1, 2}, true},
		{"a record that a later watermark covers", damage(one.End() - FrameAlign), 0, size, 0, []int64{one.Offset}, nil, false},
	} {
		var told []uint64
		e, err := FindEnd(bytes.NewReader(row.b), f.nonce, row.acknowledged, size, func(w *Walker) error {
			told = append(told, w.Frame().First)
			return nil
		})
		var damaged []int64
		for _, h := range e.Damage {
			damaged = append(damaged, h.Off)
		}
		if err != nil || e.End != row.end || e.Torn != row.torn || !slices.Equal(damaged, row.damaged) || !slices.Equal(told, row.told) || (e.Cut != nil) != row.cut {
			t.Errorf("%s: %+v, told of %d, %v", row.name, e, told, err)
		}
	}
}

// The frames of a stream around a hole say which of its records lay there. A hole of which no stream lacks anything stays unknown.
func TestGapsNameWhatIsMissing(t *testing.T) {
	frame := func(ordinal uint32, first, count uint64, off int64) *Frame {
		return &Frame{Offset: off, Length: 100, Ordinal: ordinal, First: first, Count: uint32(count)}
	}
	g := NewGaps()
	if gap, ok := g.Frame(frame(1, 5, 2, 4096)); ok {
		t.Errorf("before the first frame: %+v", gap)
	}
	g.Hole(Hole{Off: 4196, End: 4300, Reason: "one"})
	if gap, ok := g.Frame(frame(1, 9, 1, 4300)); !ok || gap != (Gap{First: 7, Last: 8, Off: 4196, Len: 104, Reason: "one"}) {
		t.Errorf("around a hole: %+v", gap)
	}
	if gap, ok := g.Frame(frame(1, 11, 1, 4400)); !ok || gap != (Gap{First: 10, Last: 10, Off: 4400}) {
		t.Errorf("without a hole: %+v", gap)
	}
	g.Hole(Hole{Off: 4500, End: 4600, Reason: "two"})
	g.Hole(Hole{Off: 4600, End: 4700, Reason: "three"})
	if gap, ok := g.Reach(1, 12, 4700); ok {
		t.Errorf("nothing is missing: %+v", gap)
	}
	var all []string
	g.Holes(func(h Hole, known bool) { all = append(all, fmt.Sprintf("%d %d %s %v", h.Off, h.End, h.Reason, known)) })
	if want := []string{"4196 4300 one true", "4500 4700 three false"}; !slices.Equal(all, want) {
		t.Errorf("holes %q, want %q", all, want)
	}
	g.Begin()
	g.Expect(1, 20)
	if gap, ok := g.Frame(frame(1, 21, 1, 4096)); !ok || gap.First != 20 {
		t.Errorf("in the next file: %+v", gap)
	}
}
