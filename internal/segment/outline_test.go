package segment

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/aof2/aof/test/kit/golden"
)

func testOutline() Outline {
	runs := manyRuns(3)
	for i := range runs {
		runs[i].Before, runs[i].After = nil, nil
	}
	return Outline{ID: 42, Nonce: testNonce, DataEnd: 1 << 20, Decided: 77, Streams: 5, Runs: runs}
}

func TestGoldenOutline(t *testing.T) {
	want := testOutline()
	b := golden.Hex(t, "outline", EncodeOutline(want))
	got, err := ReadOutline(shifted{bytes.NewReader(b), want.DataEnd}, want.ID, want.Nonce, want.DataEnd, want.DataEnd+int64(len(b))+100, false)
	if err != nil || !equalRuns(got.Runs, want.Runs) {
		t.Errorf("golden outline is %+v, %v", got, err)
	}
	if got.Runs = want.Runs; !reflect.DeepEqual(got, want) {
		t.Errorf("golden outline is %+v, want %+v", got, want)
	}
}

// shifted reads bytes as if they lay at an offset.
type shifted struct {
	r  *bytes.Reader
	by int64
}

func (s shifted) ReadAt(p []byte, off int64) (int, error) { return s.r.ReadAt(p, off-s.by) }

// Whatever bit is wrong, and whatever file it is read for that is not its own: there is no outline.
func TestAnOutlineThatDoesNotVerifyIsNone(t *testing.T) {
	o := testOutline()
	b := EncodeOutline(o)
	read := func(b []byte, id, nonce uint64, end, size int64) error {
		_, err := ReadOutline(shifted{bytes.NewReader(b), o.DataEnd}, id, nonce, end, size, false)
		return err
	}
	size := o.DataEnd + int64(len(b))
	for bit := range 8 * len(b) {
		bad := bytes.Clone(b)
		bad[bit/8] ^= 1 << (bit % 8)
		if err := read(bad, o.ID, o.Nonce, o.DataEnd, size); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotSegment) {
			t.Errorf("bit %d: %v", bit, err)
		}
	}
	for what, err := range map[string]error{
		"another id":    read(b, o.ID+1, o.Nonce, o.DataEnd, size),
		"another nonce": read(b, o.ID, o.Nonce+1, o.DataEnd, size),
		"cut off":       read(b, o.ID, o.Nonce, o.DataEnd, size-1),
		"zeros":         read(make([]byte, len(b)), o.ID, o.Nonce, o.DataEnd, size),
		"no room":       read(b, o.ID, o.Nonce, o.DataEnd, o.DataEnd+8),
	} {
		if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotSegment) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// The outline of an open file has further fields, which are checked too. Neither kind is taken for the other.
func TestGoldenOutlineOfAnOpenFile(t *testing.T) {
	want := testOutline()
	want.Open, want.Place, want.Frames, want.Oldest = true, 1<<40, 9, []int64{1, -2, 3}
	read := func(b []byte, open bool) (Outline, error) {
		r := shifted{bytes.NewReader(b), want.DataEnd}
		return ReadOutline(r, want.ID, want.Nonce, want.DataEnd, want.DataEnd+int64(len(b)), open)
	}
	b := golden.Hex(t, "open_outline", EncodeOutline(want))
	got, err := read(b, true)
	if same := equalRuns(got.Runs, want.Runs); err != nil || !same {
		t.Errorf("the runs are %+v, %v", got.Runs, err)
	}
	if got.Runs = want.Runs; !reflect.DeepEqual(got, want) {
		t.Errorf("the outline is %+v, want %+v", got, want)
	}
	for at := range b {
		bad := bytes.Clone(b)
		bad[at] ^= 1
		for _, input := range [][]byte{bad, b[:at]} {
			if _, err := read(input, true); !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotSegment) {
				t.Errorf("byte %d: %v", at, err)
			}
		}
	}
	_, asComplete := read(b, false)
	_, asOpen := read(EncodeOutline(testOutline()), true)
	if !errors.Is(asComplete, ErrNotSegment) || !errors.Is(asOpen, ErrNotSegment) {
		t.Errorf("read as the other kind: %v, %v", asComplete, asOpen)
	}
}
