package segment

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/aof2/aof/test/kit/golden"
)

// The bytes of features that are planned, as docs/adr/0039 has them. This version does with each what the plan relies on: it reads over
// what it may, and refuses the rest as something newer, never as damage.

// attribute is one as it is stored.
func attribute(typ byte, value []byte) []byte { return append([]byte{typ, byte(len(value))}, value...) }

func TestAKeyOfABatchIsReadOver(t *testing.T) {
	key := fill(64, 3)
	attrs := append(AppendTime(nil, time.Unix(1764000000, 5)), attribute(0x82, key)...)
	frame := AppendFrameAttrs(nil, KindData, 7, 100, testTime, [][]byte{[]byte("one"), []byte("two")}, [][]byte{attrs, nil})
	SetPlace(frame, 1000)
	readOver(t, "later-key", frame, attrs, "one")
}

// A header of a record is the length of its name, the name and the value. Where that takes more than an attribute holds, it goes on in
// the next one.
func TestHeadersOfARecordAreReadOver(t *testing.T) {
	long := append([]byte("\x05trace"), fill(300, 4)...)
	attrs := slices.Concat(
		attribute(0x83, []byte("\x0ccontent-typetext/plain")), attribute(0x83, long[:255]), attribute(0x83, long[255:]),
		attribute(0x83, append([]byte("\x01k"), fill(253, 5)...)), attribute(0x83, nil), // exactly full, so an empty one ends it
	)
	frame := AppendFrameAttrs(nil, KindData, 7, 100, testTime, [][]byte{[]byte("one"), []byte("two")}, [][]byte{attrs, nil})
	SetPlace(frame, 1000)
	readOver(t, "later-headers", frame, attrs, "one")
}

// readOver reads a frame whose first record has attributes that are not known, and cuts it into a segment, which keeps them.
func readOver(t *testing.T, name string, frame, attrs []byte, payload string) {
	t.Helper()
	w := walkOne(golden.Hex(t, name, finishedAt(frame)))
	if !w.Next() || w.Check() != nil || !w.NextRecord() {
		t.Fatalf("%s: %v, %v", name, w.Err(), w.Check())
	}
	r := w.Record()
	if _, err := decodeTime(r.Attrs); err != nil || string(r.Payload) != payload || !bytes.Equal(r.Attrs, attrs) {
		t.Errorf("%s: %q with %d bytes of attributes, %v", name, r.Payload, len(r.Attrs), err)
	}
	r.Attrs, r.Payload = bytes.Clone(r.Attrs), bytes.Clone(r.Payload)
	out := build(t, 42, Start{Ordinal: 7, First: 100}, []given{{r, 9}})
	if got, _ := read(t, out.all); !bytes.Equal(got[0].Attrs, attrs) {
		t.Errorf("%s: the segment has %d bytes of attributes, not %d", name, len(got[0].Attrs), len(attrs))
	}
}
