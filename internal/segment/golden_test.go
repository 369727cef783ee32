package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof/test/kit/golden"
)

// finishedAt is a finished frame for offset HeaderBytes.
func finishedAt(frame []byte) []byte {
	FinishFrame(frame, testNonce, HeaderBytes, HeaderBytes, 9)
	return frame
}

// walkOne is a Walker over one frame at offset HeaderBytes.
func walkOne(b []byte) *Walker {
	w := new(Walker)
	w.ResetBytes(b, HeaderBytes, testNonce)
	return w
}

func TestGoldenHeader(t *testing.T) {
	b := make([]byte, HeaderBytes)
	want := newFile().header()
	EncodeHeader(b, want)
	b = golden.Hex(t, "header", b)
	if h, err := DecodeHeader(b); err != nil || h != want {
		t.Errorf("golden header is %+v, %v", h, err)
	}
}

func TestGoldenHeaderOfANewerProgramIsNotDamage(t *testing.T) {
	for _, c := range []struct {
		name string
		at   int
		err  error
	}{
		{"header-required", requiredAt, ErrVersion},
		{"header-optional", optionalAt, nil},
		{"header-version", versionAt, ErrVersion},
		{"header-reserved", versionPadAt, ErrDamaged},
	} {
		b := make([]byte, HeaderBytes)
		EncodeHeader(b, newFile().header())
		b[c.at] |= 0x80
		binary.LittleEndian.PutUint32(b[headerSumAt:], crc32.Checksum(b[:headerSumAt], castagnoli))
		b = golden.Hex(t, c.name, b)
		if _, err := DecodeHeader(b); !errors.Is(err, c.err) {
			t.Errorf("%s: %v, want %v", c.name, err, c.err)
		}
	}
}

func TestGoldenFrames(t *testing.T) {
	recs := [][]byte{[]byte("one"), {}, []byte("three is longer")}
	later := AppendFrame(nil, KindData, 7, 100, testTime, recs)
	binary.LittleEndian.PutUint32(later[FrameHeaderBytes+RecordHeaderBytes+recDeltaAt:], 0xffffffff) // one millisecond earlier
	binary.LittleEndian.PutUint32(later[FrameHeaderBytes+2*RecordHeaderBytes+recDeltaAt:], 0xffffff06)
	for _, c := range []struct {
		name  string
		frame []byte
		want  Frame
		times []int64
	}{
		{
			"frame-data", later,
			Frame{Kind: KindData, Ordinal: 7, Count: 3, First: 100, TimeMs: testTime},
			[]int64{testTime, testTime - 1, testTime - 250},
		},
		{
			"frame-control", AppendFrame(nil, KindControl, 0, 1, testTime, recs),
			Frame{Kind: KindControl, Count: 3, First: 1, TimeMs: testTime},
			[]int64{testTime, testTime, testTime},
		},
		{"frame-mark", AppendMark(nil), Frame{Kind: KindMark}, nil},
		{"frame-roll", AppendRoll(nil, 41, 8192, testTime), Frame{Kind: KindRoll, Count: 1, TimeMs: testTime}, []int64{testTime}},
	} {
		c.want.Offset, c.want.Length = HeaderBytes, int64(len(c.frame))
		c.want.Epoch, c.want.Watermark = 9, HeaderBytes
		w := walkOne(golden.Hex(t, c.name, finishedAt(c.frame)))
		if !w.Next() || !reflect.DeepEqual(w.Frame(), c.want) {
			t.Errorf("%s is %+v, %v", c.name, w.Frame(), w.Err())
		}
		if err := w.Check(); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		var times []int64
		for w.NextRecord() {
			times = append(times, w.Record().TimeMs)
		}
		if !reflect.DeepEqual(times, c.times) {
			t.Errorf("%s has times %v, want %v", c.name, times, c.times)
		}
	}
}

// The second frame of records lies in a pack: places between its records went to other streams.
func TestGoldenPlacedFrames(t *testing.T) {
	recs := [][]byte{[]byte("one"), {}, []byte("three is longer"), []byte("four")}
	var p placer
	for _, place := range []uint64{1000, 1001, 1005, 1<<40 + 5} {
		p.add(place)
	}
	for _, c := range []struct {
		name   string
		frame  []byte
		place  uint64
		places []uint64
		next   uint64
	}{
		{"placed-data", AppendFrame(nil, KindData, 7, 100, testTime, recs), 1000, []uint64{1000, 1001, 1002, 1003}, 1004},
		{"placed-gaps", appendFrame(nil, KindData, 7, 100, testTime, p.ext, recs, nil), 1000, []uint64{1000, 1001, 1005, 1<<40 + 5}, 1<<40 + 6},
		{"placed-control", AppendFrame(nil, KindControl, 0, 1, testTime, recs[:1]), 1004, []uint64{1004}, 1004},
		{"placed-mark", AppendMark(nil), 0, nil, 0},
		{"placed-roll", AppendRoll(nil, 41, 8192, testTime), 1004, []uint64{1004}, 1004},
	} {
		SetPlace(c.frame, c.place)
		w := walkOne(golden.Hex(t, c.name, finishedAt(c.frame)))
		if !w.Next() || w.Check() != nil {
			t.Fatalf("%s: %v, %v", c.name, w.Err(), w.Check())
		}
		f := w.Frame()
		if !f.Placed() || f.Place != c.place || f.Epoch != 9 || f.Watermark != HeaderBytes || w.NextPlace() != c.next {
			t.Errorf("%s is %+v, and the next place %d", c.name, f, w.NextPlace())
		}
		var places []uint64
		for w.NextRecord() {
			places = append(places, w.Record().Place)
		}
		if !slices.Equal(places, c.places) {
			t.Errorf("%s has records at %v, want %v", c.name, places, c.places)
		}
	}
}

func TestGoldenFrameWithAnUnknownOptionalExtensionIsRead(t *testing.T) {
	ext := []byte{5, 0x80, 3, 0, 'a', 'b', 'c', 6, 0x80, 0, 0}
	plain := AppendFrame(nil, KindData, 7, 100, testTime, [][]byte{[]byte("record")})
	w := walkOne(golden.Hex(t, "frame-optional", finishedAt(extend(plain, ext))))
	if !w.Next() || !bytes.Equal(w.Frame().Ext, ext) {
		t.Fatalf("frame %+v, %v", w.Frame(), w.Err())
	}
	if err := w.Check(); err != nil {
		t.Error(err)
	}
	if !w.NextRecord() || string(w.Record().Payload) != "record" {
		t.Errorf("record %+v, %v", w.Record(), w.RecordErr())
	}
}

func TestGoldenFrameOfANewerProgramIsRefused(t *testing.T) {
	plain := func() []byte { return AppendFrame(nil, KindData, 7, 100, testTime, [][]byte{[]byte("record")}) }
	kind, flags, record := plain(), plain(), plain()
	kind[kindAt] = 5
	flags[flagsAt] = 2
	record[FrameHeaderBytes+recAttrsAt+2] = 1
	for name, frame := range map[string][]byte{
		"frame-required": extend(plain(), []byte{5, 0, 1, 0, 'a'}),
		"frame-kind":     kind,
		"frame-flags":    flags,
		"frame-record":   record,
	} {
		w := walkOne(golden.Hex(t, name, finishedAt(frame)))
		if w.Next() || !errors.Is(w.Err(), ErrVersion) {
			t.Errorf("%s: %+v, %v", name, w.Frame(), w.Err())
		}
		if w.Offset() != HeaderBytes || w.Frame().Length != 0 {
			t.Errorf("%s: the walk went on to %d", name, w.Offset())
		}
	}
}

// The second record has no time of its caller's; the third has an attribute of the future that may be ignored.
func TestGoldenFrameWithAttributes(t *testing.T) {
	given := time.Date(2026, 11, 23, 4, 5, 6, 789_012_345, time.UTC)
	attrs := [][]byte{AppendTime(nil, given), nil, append([]byte{0x85, 2, 'a', 'b'}, AppendTime(nil, time.Unix(-5, 1))...)}
	recs := [][]byte{[]byte("one"), []byte("two"), {}}
	frame := finishedAt(AppendFrameAttrs(nil, KindData, 7, 100, testTime, recs, attrs))
	for _, window := range []int{0, minWindow} {
		w := NewWalker(bytes.NewReader(append(make([]byte, HeaderBytes), golden.Hex(t, "frame-attributes", frame)...)), testNonce,
			HeaderBytes, HeaderBytes+int64(len(frame)), WalkerOptions{Window: window})
		if !w.Next() || w.Check() != nil {
			t.Fatalf("frame %+v, %v", w.Frame(), w.Err())
		}
		for i, want := range []time.Time{given, {}, time.Unix(-5, 1)} {
			if !w.NextRecord() || !bytes.Equal(w.Record().Payload, recs[i]) || !bytes.Equal(w.Record().Attrs, attrs[i]) {
				t.Fatalf("record %d: %+v, %v", i, w.Record(), w.RecordErr())
			}
			if got, err := decodeTime(w.Record().Attrs); err != nil || !got.Equal(want) {
				t.Errorf("record %d has the time %v, %v; want %v", i, got, err, want)
			}
		}
	}
}

func TestGoldenIndex(t *testing.T) {
	runs := manyRuns(3)
	runs[1].Restarted = true
	b := golden.Hex(t, "index", EncodeIndex(nil, runs))
	if got, err := DecodeIndex(b); err != nil || !equalRuns(got, runs) {
		t.Errorf("golden index is %+v, %v", got, err)
	}
}

func TestGoldenFooter(t *testing.T) {
	b := make([]byte, FooterBytes)
	want := testFooter()
	EncodeFooter(b, want)
	b = golden.Hex(t, "footer", b)
	if f, err := DecodeFooter(b, testNonce); err != nil || f != want {
		t.Errorf("golden footer is %+v, %v", f, err)
	}
}

// The states kept in files outlive the program that wrote them: if a Go release
// encodes them otherwise, this is where it shows.
func TestGoldenDigest(t *testing.T) {
	d, err := NewDigester(nil)
	if err != nil {
		t.Fatal(err)
	}
	d.Add(Record{TimeMs: testTime, Payload: []byte("one")})
	d.Add(Record{TimeMs: testTime + 1, Attrs: AppendTime(nil, time.Unix(1, 2)), Payload: fill(100, 1)})
	golden.Hex(t, "digest", d.State())
}
