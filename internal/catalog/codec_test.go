package catalog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the golden bytes anew")

// golden is one decision of each kind, with values at the ends of their ranges.
var golden = []struct {
	name string
	d    Decision
}{
	{"created", Created{Ordinal: 1, Name: "orders/é", TimeMs: 1764000000000, Options: []byte{0, 1, 2}}},
	{"created bare", Created{Ordinal: math.MaxUint32, Name: "x", TimeMs: -1}},
	{"deleted", Deleted{Ordinal: 300, TimeMs: 1764000000001}},
	{"trimmed", Trimmed{Ordinal: 2, TimeMs: 1764000000002, First: math.MaxUint64}},
	{"sealed", Sealed{
		File: 7, DataEnd: 67108000, Size: 67108864, Checksum: 0x1122334455667788,
		IndexHash: [32]byte{0: 0xaa, 31: 0xbb},
		Runs: []Run{
			{1, false, 1, 1, 1764000000003},
			{2, true, 1000, 1999, 1764000000001},
			{math.MaxUint32, false, 1, math.MaxUint64, math.MinInt64},
		},
	}},
	{"sealed bare", Sealed{File: math.MaxUint64, DataEnd: math.MaxInt64, Size: math.MaxInt64}},
	{"recycled", Recycled{File: 7, States: []State{{1, 1, []byte("state one")}, {9, 1999, []byte("two")}}}},
	{"recycled bare", Recycled{File: 8}},
	{"packed", Packed{
		Pack: 300, File: 7, Size: 12345678, Checksum: 0x1122334455667788, Hash: [32]byte{0: 0xcc, 31: 0xdd},
		Segments: []Segment{
			{1, 1, 1, 0, 5000, 1764000000003},
			{2, 1000, 1999, 5000, 1 << 20, 1764000000001},
			{math.MaxUint32, 1, math.MaxUint64, 5000 + 1<<20 + 7, math.MaxInt64 - (5000 + 1<<20 + 7), math.MinInt64},
		},
	}},
	{"packed with places", Packed{
		Pack: 300, File: 7, Size: 12345678, Segments: []Segment{{1, 1, 1, 0, 5000, 1764000000003}},
		Places: Places{1 << 44, 1<<44 + 812_003}, Extras: []Extra{{2, nil}, {300, []byte{1, 2, 3}}},
	}},
	{"packed in slices", Packed{
		Pack: 300, File: 7, Size: 12345678, Places: Places{math.MaxUint64, math.MaxUint64}, Sliced: 1 << 30,
		Segments: []Segment{{1, 1, 9, 1 << 29, 1 << 28, 1764000000003}, {3, 1, 2, 1<<29 + 20, 1 << 28, 1764000000003}},
	}},
	{"packed with missing records", Packed{
		Pack: 300, File: 7, Size: 12345678, Segments: []Segment{{1, 1, 90, 0, 5000, 1764000000003}, {3, 1, 2, 5000, 700, 1764000000003}},
		Extras: []Extra{{2, nil}, {4, []byte{1}}}, Missing: []Range{{1, 7, 7}, {1, 9, 12}, {3, 1, 2}},
	}},
	{"packed bare", Packed{Pack: math.MaxUint64, File: math.MaxUint64, Size: math.MaxInt64}},
	{"dropped", Dropped{Pack: 300}},
	{"claimed", Claimed{Claim: 300}},
	{"claimed after another", Claimed{Claim: 300, After: 299}},
	{"claimed last", Claimed{Claim: math.MaxUint64 - 1}},
	{"lapsed", Lapsed{}},
	{"uploading", Uploading{Pack: 300}},
	{"uploaded", Uploaded{Pack: 300}},
	{"evicted", Evicted{Pack: 300}},
	{"erased", Erased{Pack: 300}},
	{"hydrated", Hydrated{Pack: 300}},
	{"limited", Limited{Ordinal: 300, Own: true, Limits: Limits{MaxAgeMs: math.MaxInt64, MaxBytes: 1 << 40, MaxRecords: 1}}},
	{"limited by nothing", Limited{Ordinal: 300, Own: true}},
	{"limited as the store", Limited{Ordinal: math.MaxUint32}},
	{"created with limits", Created{Ordinal: 1, Name: "x", TimeMs: 1, Options: []byte{7}, Own: true, Limits: Limits{MaxAgeMs: 1}}},
	{"merging", Merging{Pack: 300}},
	{"merged", Merged{
		Pack: 301, From: []uint64{1, 7, 300}, Size: 12345678, Checksum: 0x1122334455667788, Hash: [32]byte{0: 0xee, 31: 0xff},
		Segments: []Segment{{1, 1, 1, 0, 5000, 1764000000003}, {300, 1000, 1999, 6000, 1 << 20, 1764000000001}},
	}},
	{"merged in slices", Merged{
		Pack: 301, From: []uint64{7}, Size: 12345678, Segments: []Segment{{1, 1, 9, 5000, 6000, 1764000000003}},
		Places: Places{1, math.MaxUint64}, Sliced: math.MaxInt64, Extras: []Extra{{math.MaxUint64 - 1, []byte{7}}},
	}},
	{"merged with missing records", Merged{
		Pack: 301, From: []uint64{7}, Size: 12345678, Segments: []Segment{{1, 1, 9, 5000, 6000, 1764000000003}}, Missing: []Range{{1, 1, 8}},
	}},
	{"given up", GivenUp{Records: []Range{{1, 7, 7}, {1, 9, 12}, {math.MaxUint32, 1, math.MaxUint64}}}},
	{"began", Began{Life: 0x11223344, End: 300, Place: 1 << 44}},
	{"merged bare", Merged{Pack: math.MaxUint64, From: []uint64{math.MaxUint64}, Size: math.MaxInt64}},
	{"created state", Created{Ordinal: 7, Name: KeysStream, TimeMs: 1764000000000}},
	{"trimmed at", Trimmed{Ordinal: 2, TimeMs: 1764000000002, First: 9, Place: 1 << 44}},
}

func goldenSnapshot(t *testing.T) []byte {
	c := twoStreams(t)
	for _, d := range []Decision{
		Trimmed{Ordinal: 1, First: 10},
		Deleted{Ordinal: 2},
		sealed(3, Run{Ordinal: 1, Gap: true, First: 11, Last: 12}),
		Recycled{File: 2},
		Trimmed{Ordinal: 1, First: 13},
		Recycled{File: 3, States: []State{{1, 12, []byte("carried")}}},
		Created{Ordinal: 5, Name: "e", Options: []byte("options")},
		sealed(4, run(1, 13, 14), run(5, 1, 9)),
		packed(1, 4, segment(1, 13, 14, 0, 20), segment(5, 1, 9, 20, 300)),
		Recycled{File: 4, States: []State{{1, 14, []byte("beside a segment")}}},
		sealed(5, run(5, 10, 11)),
		packed(2, 5, segment(5, 10, 11, 0, 40)),
		Trimmed{Ordinal: 1, First: 15},
		sealed(6),
		packed(3, 6),
		Dropped{Pack: 3},
		Claimed{Claim: 5},
		sealed(7, run(5, 12, 12)), packed(4, 7, segment(5, 12, 12, 0, 40)),
		Uploading{Pack: 4},
		Uploaded{Pack: 4},
		Evicted{Pack: 4},
		sealed(8, run(5, 13, 13)), packed(5, 8, segment(5, 13, 13, 0, 40)),
		Uploading{Pack: 5},
		Uploaded{Pack: 5},
		Created{Ordinal: 6, Name: "short"},
		sealed(9, run(6, 1, 1)), packed(6, 9, segment(6, 1, 1, 0, 40)),
		Uploading{Pack: 6},
		Trimmed{Ordinal: 6, First: 2},
		Dropped{Pack: 6},
		sealed(10, run(6, 2, 2)), packed(7, 10, segment(6, 2, 2, 0, 40)),
		Uploading{Pack: 7},
		Uploaded{Pack: 7},
		Trimmed{Ordinal: 6, First: 3},
		Dropped{Pack: 7},
		Lapsed{},
		Claimed{Claim: 290, After: 5},
		Lapsed{},
		Claimed{Claim: 300, After: 5},
		sealed(11, run(6, 3, 3)), packed(8, 11, segment(6, 3, 3, 0, 40)),
		Uploading{Pack: 8},
		Evicted{Pack: 5},
		Hydrated{Pack: 5},
		Limited{Ordinal: 1, Own: true, Limits: Limits{MaxAgeMs: 86400000, MaxRecords: 5}},
		Limited{Ordinal: 5, Own: true},
		Limited{Ordinal: 6, Own: true, Limits: Limits{MaxBytes: 300}},
		Limited{Ordinal: 6},
		Recycled{File: 7},
		Recycled{File: 8},
		Merged{Pack: 9, From: []uint64{4, 5}, Size: 100, Checksum: 45, Segments: []Segment{segment(5, 12, 13, 0, 80)}},
		sealed(12, run(6, 4, 4)), packed(11, 12, segment(6, 4, 4, 0, 40)),
		Trimmed{Ordinal: 5, First: 13, TimeMs: 1764000000004},
	} {
		if err := c.Apply(c.LastSeq()+1, d); err != nil {
			t.Fatal(err)
		}
	}
	return EncodeSnapshot(nil, c, Position{File: 13, Epoch: 2}, [16]byte([]byte("the store's id..")))
}

// livesSnapshot is that of a store that was restored once, and has appended records before and since.
func livesSnapshot(t *testing.T) []byte {
	c := fold(t, Began{Life: 0x11223344, End: 1, Place: 1}, Began{Life: 0x55667788, End: 300, Place: 300})
	c.EndAt(811)
	apply(t, c, Began{Life: 0x99aabbcc, End: 812, Place: 1 << 44})
	return EncodeSnapshot(nil, c, Position{File: 13, Epoch: 2}, [16]byte([]byte("the store's id..")))
}

func TestGoldenBytes(t *testing.T) {
	var b strings.Builder
	for _, g := range golden {
		fmt.Fprintf(&b, "%s\n%s\n", g.name, hex.Dump(Encode(nil, g.d)))
	}
	fmt.Fprintf(&b, "snapshot\n%s\nsnapshot with lives\n%s", hex.Dump(goldenSnapshot(t)), hex.Dump(livesSnapshot(t)))
	fmt.Fprintf(&b, "\nsnapshot with packs that are gone\n%s", hex.Dump(goneSnapshot(t)))
	const path = "testdata/golden.txt"
	if *update {
		if err := os.WriteFile(path, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != string(want) {
		t.Errorf("the layout has changed:\n%s", b.String())
	}
	for _, g := range golden {
		got, err := Decode(Encode(nil, g.d))
		if err != nil || !reflect.DeepEqual(got, g.d) {
			t.Errorf("%s: came back as %+v, %v", g.name, got, err)
		}
	}
}

// packedBytes is a packed decision whose number of segments, and they themselves, are given.
func packedBytes(segments ...byte) []byte {
	b := Encode(nil, Packed{Pack: 1, File: 1, Size: 1})
	return append(append(b[:len(b)-2], segments...), 0)
}

// most is the largest length there is, and one more.
var most = binary.AppendUvarint(nil, math.MaxInt64+1)

func TestDecodeTellsNewerFromDamaged(t *testing.T) {
	good := Encode(nil, golden[0].d)
	with := func(at int, v byte) []byte {
		b := bytes.Clone(good)
		b[at] = v
		return b
	}
	tests := []struct {
		name string
		b    []byte
		want error
	}{
		{"nothing", nil, ErrMalformed},
		{"a kind alone", []byte{1}, ErrMalformed},
		{"zeros", make([]byte, 64), ErrMalformed},
		{"version 0", with(1, 0), ErrMalformed},
		{"a later version", with(1, 2), ErrVersion},
		{"a kind of a later version", with(0, lastKind+1), ErrUnknownKind},
		{"limits of nobody", []byte{kindLimited, 1, 1, 2}, ErrMalformed},
		{"a limit beyond the largest", append([]byte{kindLimited, 1, 1, 1}, append(most, 0, 0)...), ErrMalformed},
		{"a byte behind the end", append(bytes.Clone(good), 0), ErrMalformed},
		{"a number longer than it need be", append([]byte{2, 1, 0x85, 0}, make([]byte, 8)...), ErrMalformed},
		{"an ordinal beyond 32 bits", append([]byte{2, 1, 0x80, 0x80, 0x80, 0x80, 0x10}, make([]byte, 8)...), ErrMalformed},
		{"a name longer than allowed", append([]byte{1, 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0x80, 2}, make([]byte, 300)...), ErrMalformed},
		{"a count beyond the input", []byte{5, 1, 7, 0xff, 0xff, 0xff, 0xff, 0xf}, ErrMalformed},
		{"two states of one stream", []byte{5, 1, 7, 2, 1, 1, 1, 9, 0, 1, 1, 9}, ErrMalformed},
		{"two segments of one stream", packedBytes(2, 1, 1, 0, 0, 1, 0, 0, 1, 0, 0, 1, 0), ErrMalformed},
		{"a segment beyond the last of all bytes", packedBytes(append([]byte{1, 1, 1, 0, 1}, append(most, 0)...)...), ErrMalformed},
		{"a merge of one pack twice", append([]byte{14, 1, 3, 2, 1, 0, 9}, make([]byte, 41)...), ErrMalformed},
		{"a pack of a later version", append([]byte{6, 3}, packedBytes(0)[2:]...), ErrVersion},
		{"an extra that must be known", append(packedBytes(0)[:len(packedBytes(0))-1], 1, 1, 0), ErrVersion},
		{"an extra that must be known behind one that need not", append(packedBytes(0)[:len(packedBytes(0))-1], 2, 2, 0, 5, 0), ErrVersion},
		{"an extra of no type", append(packedBytes(0)[:len(packedBytes(0))-1], 1, 0, 0), ErrMalformed},
		{"an extra that ends too late", append(packedBytes(0)[:len(packedBytes(0))-1], 1, 2, 1), ErrMalformed},
		{"an offset beyond the last of all bytes", packedBytes(append([]byte{1, 1, 1, 0}, append(most, 1, 1)...)...), ErrMalformed},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := Decode(tt.b); !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
	if !errors.Is(ErrUnknownKind, ErrVersion) {
		t.Error("an unknown kind should be an ErrVersion")
	}
	for _, g := range golden {
		b := Encode(nil, g.d)
		for cut := range b {
			if _, err := Decode(b[:cut]); !errors.Is(err, ErrMalformed) {
				t.Errorf("%s cut at %d: got %v", g.name, cut, err)
			}
		}
	}
}

// reseal puts a right CRC at the end of a snapshot that a test has changed.
func reseal(b []byte) []byte {
	if len(b) >= crcBytes {
		end := len(b) - crcBytes
		binary.LittleEndian.PutUint32(b[end:], crc32.Checksum(b[:end], castagnoli))
	}
	return b
}

func TestDecodeSnapshotTellsNewerFromDamaged(t *testing.T) {
	good := goldenSnapshot(t)
	for bit := range len(good) * 8 {
		b := bytes.Clone(good)
		b[bit/8] ^= 1 << (bit % 8)
		if _, _, _, err := DecodeSnapshot(b); !errors.Is(err, ErrMalformed) {
			t.Fatalf("bit %d flipped: got %v", bit, err)
		}
	}
	for cut := range good {
		if _, _, _, err := DecodeSnapshot(good[:cut]); !errors.Is(err, ErrMalformed) {
			t.Fatalf("cut at %d: got %v", cut, err)
		}
	}
	tests := []struct {
		name string
		at   int
		want error
	}{
		{"a later version", versionAt, ErrVersion},
		{"an unknown required feature", requiredAt + 3, ErrVersion},
		{"an unknown optional feature", optionalAt + 3, nil},
		{"a reserved field in use", reservedAt, ErrMalformed},
		{"another body offset", offsetAt, ErrMalformed},
		{"another body length", lengthAt, ErrMalformed},
		{"another next ordinal", bodyAt, ErrMalformed}, // 7 becomes 5: stream 5 was never created
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			b := bytes.Clone(good)
			b[tt.at] ^= 2
			if _, _, _, err := DecodeSnapshot(reseal(b)); !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
}

// TestDecodeSnapshotRefusesWhatCannotBeOneCatalog takes the catalog of twoPacks, with file 3 recycled, and spoils it
// before it is written.
func TestDecodeSnapshotRefusesWhatCannotBeOneCatalog(t *testing.T) {
	cut := func(c *Catalog, pack uint64, change func(d *Packed)) {
		p := c.Log.packs.edit(pack)
		d := p.decision()
		change(&d)
		p.body = appendPacked(nil, d)
	}
	tests := []struct {
		name  string
		spoil func(c *Catalog)
		why   string // empty: it can
	}{
		{"as it was", func(*Catalog) {}, ""},
		{"a stage there is not", func(c *Catalog) { c.Log.packs.edit(1).stage = stageHydrated + 1 }, "impossible object"},
		{"an object of claim 0", func(c *Catalog) { c.Log.packs.edit(1).claim = 0 }, "impossible object"},
		{"an object of a claim that was never taken", func(c *Catalog) { c.Log.packs.edit(1).claim = 6 }, "impossible object"},
		{"a retired object of claim 0", func(c *Catalog) { c.retired[0].Claim = 0 }, "impossible retired"},
		{"a retired object of a claim that was never taken", func(c *Catalog) { c.retired[0].Claim = 6 }, "impossible retired"},
		{"a retired object of no pack", func(c *Catalog) { c.retired[0].Pack = 0 }, "impossible retired"},
		{"a retired object of a pack that is there", func(c *Catalog) { c.retired[0].Pack = 1 }, "impossible retired"},
		{"a retired object of a pack that was never given", func(c *Catalog) { c.retired[0].Pack = 4 }, "impossible retired"},
		{"a retired object twice", func(c *Catalog) { c.retired = append(c.retired, c.retired[0]) }, "impossible retired"},
		{"retired objects beyond the last id", func(c *Catalog) { c.retired = append(c.retired, Object{Pack: 2, Claim: 5}) }, "impossible retired"},
		{"no next pack", func(c *Catalog) { c.nextPack = 0 }, "next pack"},
		{"a pack that was never given", func(c *Catalog) { c.nextPack = 2 }, "impossible pack"},
		{"packs out of order", func(c *Catalog) { slices.Reverse(c.packOrder) }, "impossible pack"},
		{"a pack twice", func(c *Catalog) { c.packOrder[1] = 1 }, "impossible pack"},
		{"a pack of no file", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.File = 0 }) }, "impossible pack"},
		{"a pack without bytes", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.Size = 0 }) }, "impossible pack"},
		{"a segment without bytes", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.Segments[1].Len = 0 }) }, "impossible pack"},
		{"a segment of a stream that never was", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.Segments[1].Ordinal = 5 }) }, "impossible segment"},
		{"a segment of what was not sealed", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.Segments[0].Last = 14 }) }, "impossible segment"},
		{"two segments of one record", func(c *Catalog) { cut(c, 2, func(d *Packed) { d.Segments[0].First = 9 }) }, "two segments"},
		{"a file in a pack that is not there", func(c *Catalog) { c.editFile(4).Pack = 7 }, "not there"},
		{"a file in another's pack", func(c *Catalog) { c.editFile(4).Pack = 1 }, "does not hold"},
		{"a file in the pack of a recycled one", func(c *Catalog) { c.editFile(4).Pack = 2 }, "does not hold"},
		{"a file of which the pack lacks a run", func(c *Catalog) { cut(c, 1, func(d *Packed) { d.Segments = d.Segments[1:] }) }, "does not hold"},
		{"a file of which the pack has another run", func(c *Catalog) { cut(c, 1, func(d *Packed) { d.Segments[0].First++ }) }, "does not hold"},
		{"a pack of a file that was not cut", func(c *Catalog) { c.editFile(2).Pack = 0 }, ""},
		{"a deleted stream that only a pack holds", func(c *Catalog) {
			delete(c.files, 2)
			c.order = []uint64{1, 4}
		}, ""},
		{"a deleted stream that nothing holds", func(c *Catalog) {
			delete(c.files, 2)
			c.order = []uint64{1, 4}
			cut(c, 1, func(d *Packed) { d.Segments = d.Segments[:2] })
		}, "neither file nor pack"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			c := twoPacks(t)
			apply(t, c, Recycled{File: 3},
				Claimed{Claim: 5}, Uploading{Pack: 1},
				sealed(5), packed(3, 5), Recycled{File: 5}, Dropped{Pack: 3},
			)
			c.retire(Object{Pack: 3, Claim: 4})
			tt.spoil(c)
			_, _, _, err := DecodeSnapshot(EncodeSnapshot(nil, c, Position{}, [16]byte{}))
			switch {
			case tt.why == "" && err != nil:
				t.Errorf("refused: %v", err)
			case tt.why != "" && (!errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), tt.why)):
				t.Errorf("got %v, want a reason with %q", err, tt.why)
			}
		})
	}
}

// TestACountFromDiskTakesNoMemory gives each list a count that the input cannot hold.
func TestACountFromDiskTakesNoMemory(t *testing.T) {
	huge := []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f}
	empty := EncodeSnapshot(nil, New(), Position{}, [16]byte{})
	snapshots := [][]byte{}
	for count := 1; count <= 10; count++ { // next ordinal, streams, files, next pack, left, terms, owed, changed, died, packs, retired
		if count == 3 || count == 4 || count >= 6 && count <= 8 {
			continue
		}
		b := append(bytes.Clone(empty[:bodyAt+count]), huge...)
		binary.LittleEndian.PutUint64(b[lengthAt:], uint64(len(b)-bodyAt))
		snapshots = append(snapshots, reseal(append(b, 0, 0, 0, 0)))
	}
	decisions := [][]byte{append([]byte{5, 1, 7}, huge...), append([]byte{14, 1, 7}, huge...), packedBytes(huge...)}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, b := range snapshots {
		if _, _, _, err := DecodeSnapshot(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("got %v", err)
		}
	}
	for _, b := range decisions {
		if _, err := Decode(b); !errors.Is(err, ErrMalformed) {
			t.Errorf("got %v", err)
		}
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > 256<<10 { // some 90 KiB are five empty catalogs and what the runtime does beside; a count that is believed takes far more
		t.Errorf("%d bytes allocated", got)
	}
}

func FuzzDecode(f *testing.F) {
	for _, g := range golden {
		f.Add(Encode(nil, g.d))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := Decode(b)
		if err != nil {
			if !errors.Is(err, ErrMalformed) && !errors.Is(err, ErrVersion) {
				t.Fatalf("neither damaged nor newer: %v", err)
			}
			return
		}
		if b[1] < versionOf(b[0]) {
			if same, err := Decode(Encode(nil, d)); err != nil || !reflect.DeepEqual(same, d) {
				t.Fatalf("%x decodes to %+v, which comes back as %+v, %v", b, d, same, err)
			}
		} else if again := Encode(nil, d); !bytes.Equal(again, b) {
			t.Fatalf("%x decodes to %+v, which encodes to %x", b, d, again)
		}
		c := New()
		_ = c.Apply(1, d) // whatever decodes may be judged
	})
}

// giveUpAll ends every stream, file and pack: accounts that do not add up show here.
func giveUpAll(t *testing.T, c *Catalog) {
	for s := range c.Streams() {
		if err := c.Apply(c.LastSeq()+1, Deleted{Ordinal: s.Ordinal}); err != nil {
			t.Fatal(err)
		}
	}
	for f := range c.Files() {
		if err := c.Apply(c.LastSeq()+1, Recycled{File: f.File}); err != nil {
			t.Fatal(err)
		}
	}
	before := uint64(0)
	for id, ok := c.DeadPack(); ok; id, ok = c.DeadPack() {
		if err := c.Apply(c.LastSeq()+1, Dropped{Pack: id}); err != nil || id <= before {
			t.Fatalf("pack %d behind %d: %v", id, before, err)
		}
		before = id
	}
	for o := range c.Retired() {
		if err := c.Apply(c.LastSeq()+1, Erased{Pack: o.Pack}); err != nil {
			t.Fatal(err)
		}
	}
	if c.byOrdinal.size != 0 || c.names.size != 0 || c.Log.words != 0 || c.limits.size != 0 || c.byID.size != 0 || len(c.packOrder) != 0 ||
		c.packBytes != 0 || c.mergedBytes != 0 || len(c.retired) != 0 || len(c.leftovers.list) != 0 || c.upload != 0 {
		t.Fatalf("left over in the log: %s", dump(c))
	}
	if c.held.size != 0 || c.forgotten.size != 0 || c.Disk.words != 0 || len(c.files) != 0 || len(c.order) != 0 || c.runs != 0 ||
		len(c.stayed) != 0 || len(c.hydrated) != 0 || c.hydratedBytes != 0 {
		t.Fatalf("left over: %s", dump(c))
	}
}
