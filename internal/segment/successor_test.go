package segment

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"reflect"
	"testing"
)

const successorNonce = 0x1234567890abcdef

// twoSingles returns two frames of one record each that lie behind a file's header, and where the second begins.
func twoSingles(seq, place uint64) (b []byte, second int) {
	for i := range uint64(2) {
		second = len(b)
		b = AppendFrame(b, KindData, 7, seq+i, 1000+int64(i), [][]byte{fill(21, int(i))})
		SetPlace(b[second:], place+i)
		FinishFrame(b[second:], successorNonce, HeaderBytes+int64(second), HeaderBytes, 3+i)
	}
	return b, second
}

// takesSuccessor reports whether NextSuccessor goes to the second frame. The walker then has to be as after Next and
// NextRecord, and otherwise unchanged.
func takesSuccessor(t *testing.T, b []byte) bool {
	t.Helper()
	var short, long Walker
	for _, w := range []*Walker{&short, &long} {
		if w.ResetBytes(b, HeaderBytes, successorNonce); !w.Next() || !w.NextRecord() {
			t.Fatal(w.Err(), w.RecordErr())
		}
	}
	took := short.NextSuccessor()
	if f := long.Frame(); took && (!long.Next() || !long.NextRecord() ||
		long.frame.Ordinal != f.Ordinal || long.frame.First != f.First+1) {
		t.Fatalf("%x is no successor: %v, %v", b, long.Err(), long.RecordErr())
	}
	if !took { // these two are only memory for checksums
		short.scratch, short.seeds = long.scratch, long.seeds
	}
	if !reflect.DeepEqual(short, long) { //nolint:govet // the errors in both are nil
		t.Fatalf("the shortcut leaves\n%+v\nin place of\n%+v", short, long)
	}
	return took
}

func TestTheShortcutTakesOnlyWhatTheWalkerWould(t *testing.T) {
	b, second := twoSingles(255, 1)
	if !takesSuccessor(t, b) {
		t.Error("an intact successor is not taken")
	}
	for end := second; end < len(b); end++ {
		if takesSuccessor(t, b[:end]) {
			t.Errorf("a frame is taken that ends after %d bytes", end-second)
		}
	}
	for bit := range 8 * (oneHeadBytes + 21) {
		c := bytes.Clone(b)
		frame, le := c[second:], binary.LittleEndian
		if frame[bit/8] ^= 1 << (bit % 8); takesSuccessor(t, c) {
			t.Errorf("a frame is taken in which bit %d has flipped", bit)
		}
		// A matching checksum leaves the field to be judged.
		seed := le.AppendUint64(nil, successorNonce)
		seed = append(seed, make([]byte, frameSeedBytes)...)
		putFrameSeed(seed[8:], HeaderBytes+int64(second), le.Uint32(frame[lengthAt:]), le.Uint32(frame[syncAt:]))
		le.PutUint32(frame[frameSumAt:], crc32.Checksum(append(seed, frame[kindAt:oneHeadBytes]...), castagnoli))
		takesSuccessor(t, c)
	}
	for _, last := range [][2]uint64{{math.MaxUint64, 1}, {1, math.MaxUint64 - 1}} {
		if b, _ := twoSingles(last[0], last[1]); takesSuccessor(t, b) {
			t.Errorf("a frame is taken behind seq %d and place %d", last[0], last[1])
		}
	}
}
