package segment

import (
	"bytes"
	"slices"
	"testing"

	"github.com/aof2/aof/test/kit/golden"
)

func TestGoldenFramesOfACommit(t *testing.T) {
	first := AppendFrame(nil, KindData, 7, 100, testTime, [][]byte{[]byte("one"), []byte("two")})
	SetPlace(first, 1000)
	SetJoined(first, true)
	second := AppendFrame(nil, KindData, 8, 5, testTime, [][]byte{[]byte("three")})
	SetPlace(second, 1002)
	all := finishedAt(first)
	FinishFrame(second, testNonce, HeaderBytes+int64(len(first)), HeaderBytes, 9)
	w := walkOne(golden.Hex(t, "frames-commit", append(all, second...)))
	for _, joined := range []bool{true, false} {
		if !w.Next() || w.FrameRef().Joined() != joined {
			t.Errorf("the frame is %+v, %v", w.Frame(), w.Err())
		}
	}
}

func TestTheAttributeOfACommit(t *testing.T) {
	attrs := AppendCommit(nil, 2, 300)
	if want := []byte{0x84, 3, 2, 0xac, 2}; !bytes.Equal(attrs, want) {
		t.Errorf("it is % x, want % x", attrs, want)
	}
	if index, records := DecodeCommit(attrs); index != 2 || records != 300 {
		t.Errorf("it says %d of %d", index, records)
	}
	for _, bad := range [][]byte{nil, {0x84}, {0x84, 3, 2}, {0x84, 1, 2}, {0x84, 2, 2, 2}, {0x83, 2, 0, 2}} {
		if index, records := DecodeCommit(bad); index != 0 || records != 0 {
			t.Errorf("% x says %d of %d", bad, index, records)
		}
	}
}

// The file has a synced commit of two frames, and then a round with a batch and a commit of three frames.
func TestACommitCountsWholeOrNotAtAll(t *testing.T) {
	for _, size := range []int{10, endWindow / 2} { // the window holds the commit, or does not
		f := newFile()
		var frames []Frame
		for i, joined := range []bool{true, false, false, true, true, false} {
			start, watermark := int64(len(f.b)), int64(HeaderBytes)
			if i >= 2 {
				watermark = frames[1].End()
			}
			f.b = AppendFrame(f.b, KindData, 7, uint64(i+1), testTime, [][]byte{make([]byte, size)})
			SetPlace(f.b[start:], uint64(i+1))
			SetJoined(f.b[start:], joined)
			FinishFrame(f.b[start:], f.nonce, start, watermark, 9)
			frames = append(frames, decodeFixed(f.b[start:], start))
		}
		expect := func(what string, b []byte, end int64, damaged int, want ...uint64) {
			t.Helper()
			var told []uint64
			e, err := FindEnd(bytes.NewReader(b), f.nonce, 0, int64(len(b)), func(w *Walker) error {
				told = append(told, w.Frame().First)
				return nil
			})
			if err != nil || e.End != end || len(e.Damage) != damaged || !slices.Equal(told, want) || e.Told > e.End {
				t.Errorf("%s, records of %d bytes: %+v, told of %d, %v", what, size, e, told, err)
			}
		}
		flipped := func(at int64) []byte {
			b := slices.Clone(f.b)
			b[at] ^= 1
			return b
		}
		expect("whole", f.b, frames[5].End(), 0, 1, 2, 3, 4, 5, 6)
		expect("the synced commit is damaged", flipped(frames[1].Offset+firstAt), frames[5].End(), 1)
		for _, fr := range frames[3:] {
			expect("the file ends before a frame", f.b[:fr.Offset], frames[2].End(), 0, 1, 2, 3)
			expect("a header is torn", flipped(fr.Offset+firstAt), frames[2].End(), 0, 1, 2, 3)
			expect("a record is torn", flipped(fr.Offset+oneHeadBytes), frames[2].End(), 0, 1, 2, 3)
		}
	}
}
