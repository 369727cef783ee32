package cold

import (
	"bytes"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aof2/aof/test/kit/golden"
)

// sampleHead has something in every field.
func sampleHead() Head {
	h := Head{Claim: 0x0000000300000009, Serial: 17, Epoch: 5, Numbered: 9, Place: 0x0807060504030201}
	copy(h.Store[:], "store-0123456789")
	copy(h.Taker[:], "taker-0123456789")
	h.Snapshot = SnapshotRef{SnapshotKey: SnapshotKey{Claim: h.Claim, Number: 9}, Size: 1234, Checksum: 0x1122334455667788, Seq: 40}
	h.Former = SnapshotRef{SnapshotKey: SnapshotKey{Claim: 0x0000000200000001, Number: 7}, Size: 1000, Checksum: 1, Seq: 30}
	h.Old = []SnapshotKey{{Claim: 0x0000000200000001, Number: 6}, {Claim: 0x0000000200000001, Number: 8}}
	h.Missing = []uint64{3, 0x0102030405060708}
	h.Decisions = [][]byte{[]byte("forty-one"), []byte("42")}
	h.Reach = 0x1817161514131211
	return h
}

func TestTheHeadIsWrittenAsItWasAgreed(t *testing.T) {
	h := sampleHead()
	for name, needs := range map[string]byte{"head": 0, "head-placed": 1, "head-2": 3, "head-3": headNeeds} { // in format 1 nothing is required
		h, b := h, h.Encode(nil)
		if b[headRequiredAt] = needs; needs&headReaches == 0 {
			b, h.Reach = slices.Delete(b, len(b)-headCRCBytes-reachBytes, len(b)-headCRCBytes), 0
		}
		b = sealed(b)
		if back, err := DecodeHead(golden.Hex(t, name, b)); err != nil || !reflect.DeepEqual(back, h) {
			t.Errorf("%s is read as %+v, %v", name, back, err)
		}
	}
	if h.LastSeq() != 42 {
		t.Errorf("its last decision is %d", h.LastSeq())
	}
}

// pairedHead has a lease and a chain.
func pairedHead() Head {
	h := sampleHead()
	h.Lease = Lease{Length: 15 * time.Second, GivenBack: true, Name: "logs-1", Address: "https://logs-1:7070"}
	h.Chain, h.Prompt = Chain{Claim: 0x0000000200000001, First: 4, End: 7}, true
	return h
}

func TestLeaseAndChainAreRequiredOnlyOnceUsed(t *testing.T) {
	plain, h := sampleHead(), pairedHead()
	if got := plain.Encode(nil)[headRequiredAt]; got != headNeeds {
		t.Errorf("a head without them requires %#x", got)
	}
	b := golden.Hex(t, "head-paired", h.Encode(nil))
	if back, err := DecodeHead(b); err != nil || !reflect.DeepEqual(back, h) || b[headRequiredAt] != headKnown {
		t.Errorf("it is read as %+v, %v, and requires %#x", back, err, b[headRequiredAt])
	}
	for name, spoil := range map[string]func(*Head){
		"a lease without a length": func(h *Head) { h.Lease.Length = 0 },
		"a lease of a year":        func(h *Head) { h.Lease.Length = 365 * MaxLease },
		"a long name":              func(h *Head) { h.Lease.Name = strings.Repeat("n", MaxLeaseText+1) },
		"a chain of a later claim": func(h *Head) { h.Chain.Claim = h.Claim + 1 },
		"a chain without a first":  func(h *Head) { h.Chain.First = 0 },
		"an end before the first":  func(h *Head) { h.Chain.End = 3 },
	} {
		h := pairedHead()
		spoil(&h)
		if _, err := DecodeHead(h.Encode(nil)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestADamagedHeadIsToldFromANewerOne(t *testing.T) {
	h := sampleHead()
	good := h.Encode(nil)
	for i := range good {
		for bit := range 8 {
			b := bytes.Clone(good)
			b[i] ^= 1 << bit
			if _, err := DecodeHead(b); !errors.Is(err, ErrMalformed) {
				t.Fatalf("bit %d of byte %d: %v", bit, i, err)
			}
		}
		if _, err := DecodeHead(good[:i]); !errors.Is(err, ErrMalformed) {
			t.Fatalf("cut at %d: %v", i, err)
		}
	}
	for name, at := range map[string]int{"version": headVersionAt, "required": headRequiredAt} {
		b := bytes.Clone(good)
		b[at] = 32
		if _, err := DecodeHead(sealed(b)); !errors.Is(err, ErrVersion) {
			t.Errorf("another %s: %v", name, err)
		}
	}
	b := bytes.Clone(good)
	b[headOptionalAt] = 2
	if back, err := DecodeHead(sealed(b)); err != nil || !reflect.DeepEqual(back, h) {
		t.Errorf("an optional feature: %v", err)
	}
}

// sealed gives a changed head the checksum it should have.
func sealed(b []byte) []byte {
	end := len(b) - headCRCBytes
	sum := crc32.Checksum(b[:end], castagnoli)
	return append(b[:end:end], byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24))
}

func TestAHeadThatCannotBeIsMalformed(t *testing.T) {
	for name, spoil := range map[string]func(*Head){
		"no store":                        func(h *Head) { h.Store = [16]byte{} },
		"no taker":                        func(h *Head) { h.Taker = [16]byte{} },
		"no claim":                        func(h *Head) { h.Claim = 0 },
		"no serial":                       func(h *Head) { h.Serial = 0 },
		"no epoch":                        func(h *Head) { h.Epoch = 0 },
		"a snapshot of a later claim":     func(h *Head) { h.Snapshot.Claim = h.Claim + 1 },
		"a snapshot of a later number":    func(h *Head) { h.Snapshot.Number = h.Numbered + 1 },
		"an empty snapshot":               func(h *Head) { h.Snapshot.Size = 0 },
		"a former snapshot only":          func(h *Head) { h.Snapshot = SnapshotRef{} },
		"a former snapshot that is newer": func(h *Head) { h.Former.Seq = h.Snapshot.Seq + 1 },
		"one snapshot twice":              func(h *Head) { h.Former = h.Snapshot },
		"a snapshot to be deleted":        func(h *Head) { h.Old[0] = h.Snapshot.SnapshotKey },
		"a former one to be deleted":      func(h *Head) { h.Old[0] = h.Former.SnapshotKey },
		"a key to be deleted twice":       func(h *Head) { h.Old[0] = h.Old[1] },
		"too much to be deleted": func(h *Head) {
			for n := range uint64(maxOld) {
				h.Old = append(h.Old, SnapshotKey{1, n + 1})
			}
			h.Numbered = 1000
		},
		"a missing pack twice": func(h *Head) { h.Missing[0] = h.Missing[1] },
		"no missing pack":      func(h *Head) { h.Missing[0] = 0 },
		"an empty decision":    func(h *Head) { h.Decisions[1] = nil },
		"too many decisions":   func(h *Head) { h.Decisions[1] = make([]byte, MaxInlineBytes) },
		"too high seqs":        func(h *Head) { h.Snapshot.Seq = 1<<64 - 2 },
	} {
		h := sampleHead()
		spoil(&h)
		if _, err := DecodeHead(h.Encode(nil)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheLargestHeadIsRead(t *testing.T) {
	h := pairedHead()
	h.Lease.Name, h.Lease.Address = strings.Repeat("n", MaxLeaseText), strings.Repeat("a", MaxLeaseText)
	h.Numbered, h.Old, h.Missing, h.Decisions = 1000, nil, nil, nil
	for n := range uint64(maxMissing) {
		h.Missing = append(h.Missing, n+1)
	}
	for n := range uint64(maxOld) {
		h.Old = append(h.Old, SnapshotKey{1, n + 1})
	}
	for range MaxInlineBytes {
		h.Decisions = append(h.Decisions, []byte{1})
	}
	b := h.Encode(nil)
	if len(b) != maxHeadBytes {
		t.Errorf("it has %d bytes, %d are the bound", len(b), maxHeadBytes)
	}
	if back, err := DecodeHead(b); err != nil || !reflect.DeepEqual(back, h) {
		t.Error(err)
	}
}

// What decodes encodes to the same bytes, up to the features that are ignored.
func FuzzDecodeHead(f *testing.F) {
	h := sampleHead()
	f.Add(h.Encode(nil))
	h.Snapshot, h.Former, h.Old, h.Missing, h.Decisions = SnapshotRef{}, SnapshotRef{}, nil, nil, nil
	f.Add(h.Encode(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) < headBodyAt+headCRCBytes {
			return
		}
		b = sealed(b)
		h, err := DecodeHead(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrVersion) {
				t.Error(err)
			}
			return
		}
		again := h.Encode(nil)
		if b[headRequiredAt]&headNeeds != headNeeds { // of an earlier format
			return
		}
		copy(again[headRequiredAt+4:], b[headRequiredAt+4:headOffsetAt])
		if !bytes.Equal(sealed(again), b) {
			t.Errorf("%x\nencodes to\n%x", b, again)
		}
	})
}
