package cold

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"time"
)

// The head of a bucket is its one mutable object, under the key "owner". It says which store owns the bucket and what
// was shipped to it. All numbers are little-endian. No bytes may follow the end of the drawing.
//
//	 0 [8] magic       "AOF2OWN\x00"
//	 8 u16 version     1
//	10 u16 reserved    0
//	12 u32 required    features without which the bucket cannot be understood: 1, packs may have placed frames;
//	                   2, decisions and snapshots may be of version 2;
//	                   4, lives say where they begin, and the body has a reach;
//	                   8, the body has a lease; 16, the body has a chain
//	16 u32 optional    features that may be ignored: 1, records are uploaded within a second unless the owner is told
//	                   otherwise
//	20 u32 body offset 96
//	24 [16] store      the id of the store
//	40 [16] taker      the life that wrote this head
//	56 u64 claim       of that life
//	64 u64 serial      grows with every head that anybody tries to write; so no two heads are equal
//	72 u64 epoch       of that life; no record in the bucket is of a later one
//	80 u64 numbered    the last number that was given to a snapshot, or spoken for
//	88 u64 place       CRC64-NVME of the address at which the bucket was last seen to have what it should,
//	                   but for the missing packs below; 0 when that is not known
//	96 ... the body
//	   u32 CRC32C (Castagnoli) of everything before
//
// Magic, version, feature bits and the CRC at the very end keep their positions in every version, so that a newer head
// can be told from a damaged one.
//
//	body      snapshot | former snapshot | number of old keys u32 | old keys |
//	          number of missing packs u32 | their ids u64 | number of decisions u32 | decisions |
//	          reach u64 | lease | chain
//	snapshot  claim u64 | number u64 | size u64 | checksum (CRC64-NVME) u64 | last decision in it u64; all 0 for none
//	old key   claim u64 | number u64
//	decision  length u32 | encoded decision
//	lease     length in milliseconds u64 | given back u8, 0 or 1 | name | address
//	name      length u32 | text; the same for address
//	chain     claim u64 | first name u64 | end u64, 0 while the chain is open
//
// The decisions follow the snapshot without a gap. Without a snapshot, the first is the store's first. Old keys are
// those of snapshots that are no longer needed. They stay listed until they are known to be deleted, and neither of the
// two snapshots is among them. Missing packs are uploaded according to the decisions, but have no objects: they could
// not be read when they were to be put again. Their ids ascend. reach is a place among the records of all streams. If
// the local store is lost, no record up to reach is lost: the bucket has it, or the decisions say that it can no longer
// be read. Reach, lease and chain are there only with their features.
const (
	headMagic   = "AOF2OWN\x00"
	headVersion = 1
	headReaches = 4
	headLeased  = 8
	headChained = 16
	headNeeds   = 1 | 2 | headReaches // the required features of every head that is written
	headKnown   = headNeeds | headLeased | headChained
	headPrompt  = 1 // an optional feature

	headVersionAt  = 8
	headReservedAt = 10
	headRequiredAt = 12
	headOptionalAt = 16
	headOffsetAt   = 20
	headStoreAt    = 24
	headTakerAt    = 40
	headClaimAt    = 56
	headSerialAt   = 64
	headEpochAt    = 72
	headNumberedAt = 80
	headPlaceAt    = 88
	headBodyAt     = 96
	headCRCBytes   = 4

	snapshotRefBytes = 40
	oldKeyBytes      = 16
	idBytes          = 8
	countBytes       = 4
	reachBytes       = 8
	chainBytes       = 24
	maxLeaseBytes    = 8 + 1 + 2*(countBytes+MaxLeaseText)

	// MaxLeaseText is the most bytes of the name in a lease, and of the address.
	MaxLeaseText = 255
	// MaxLease is the longest lease.
	MaxLease = 24 * time.Hour

	// MaxInlineBytes is what the decisions in a head may take together.
	MaxInlineBytes = 64 << 10
	// maxOld is how many keys of old snapshots a head lists.
	maxOld = 256
	// maxMissing is how many missing packs a head lists: those with the lowest ids.
	maxMissing = 1024
	// maxHeadBytes bounds what is read as a head. Every decision takes a length and at least one byte.
	maxHeadBytes = headBodyAt + 2*snapshotRefBytes + 3*countBytes + reachBytes + maxOld*oldKeyBytes +
		maxMissing*idBytes + (1+countBytes)*MaxInlineBytes + maxLeaseBytes + chainBytes + headCRCBytes
)

var (
	// ErrMalformed says that the bytes are no head: they are damaged or foreign.
	ErrMalformed = errors.New("malformed")
	// ErrVersion says that a newer version wrote the contents of the bucket.
	ErrVersion = errors.New("written by a newer version")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Head is what the head of a bucket says.
type Head struct {
	Store    [16]byte
	Taker    [16]byte
	Claim    uint64
	Serial   uint64
	Epoch    uint64
	Numbered uint64
	Place    uint64

	Snapshot  SnapshotRef   // the newest; zero for none
	Former    SnapshotRef   // the previous one, in case the newest is damaged; zero for none
	Old       []SnapshotKey // to be deleted
	Missing   []uint64      // packs to be put again
	Decisions [][]byte      // encoded, the first is Snapshot.Seq + 1
	Reach     uint64        // see Bucket.Reaches

	Lease  Lease // zero for none
	Chain  Chain // zero if the bucket has never had a tail
	Prompt bool  // the bucket was begun by a version that uploads within a second by default
}

// Lease is the term for which the owner of a bucket takes appends after each put of the head.
type Lease struct {
	Length    time.Duration // whole milliseconds
	GivenBack bool          // the owner has closed its store, and another machine may take over at once
	Name      string        // of the owner's machine
	Address   string        // where clients reach the owner; may be empty
}

// Chain names the objects of the tail that a restore reads: those of one claim, from First on. Package tail has their
// format.
type Chain struct {
	Claim uint64
	First uint64 // at least 1
	End   uint64 // the first name that does not count; 0 while the life with Claim may add objects
}

// SnapshotKey names a snapshot in a bucket. No key is used twice.
type SnapshotKey struct {
	Claim  uint64
	Number uint64
}

// SnapshotRef is a snapshot in a bucket.
type SnapshotRef struct {
	SnapshotKey
	Size     int64
	Checksum uint64 // CRC64-NVME
	Seq      uint64 // the last decision in it
}

// String is the key of the object.
func (k SnapshotKey) String() string { return fmt.Sprintf("snapshots/%016x-%016x", k.Claim, k.Number) }

// Zero reports whether there is no such snapshot.
func (r SnapshotRef) Zero() bool { return r == SnapshotRef{} }

// LastSeq is the last decision that was shipped.
func (h *Head) LastSeq() uint64 { return h.Snapshot.Seq + uint64(len(h.Decisions)) }

// inlineBytes is the size of the decisions.
func (h *Head) inlineBytes() (n int) {
	for _, d := range h.Decisions {
		n += len(d)
	}
	return n
}

// clone returns a head that may be changed without h seeing it.
func (h *Head) clone() Head {
	c := *h
	c.Old, c.Missing, c.Decisions = slices.Clone(h.Old), slices.Clone(h.Missing), slices.Clone(h.Decisions)
	return c
}

// Encode appends the head as an object.
func (h *Head) Encode(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, headBodyAt)...)
	le := binary.LittleEndian
	b := dst[start:]
	copy(b, headMagic)
	le.PutUint16(b[headVersionAt:], headVersion)
	le.PutUint32(b[headRequiredAt:], h.required())
	if h.Prompt {
		le.PutUint32(b[headOptionalAt:], headPrompt)
	}
	le.PutUint32(b[headOffsetAt:], headBodyAt)
	copy(b[headStoreAt:], h.Store[:])
	copy(b[headTakerAt:], h.Taker[:])
	le.PutUint64(b[headClaimAt:], h.Claim)
	le.PutUint64(b[headSerialAt:], h.Serial)
	le.PutUint64(b[headEpochAt:], h.Epoch)
	le.PutUint64(b[headNumberedAt:], h.Numbered)
	le.PutUint64(b[headPlaceAt:], h.Place)
	for _, r := range []SnapshotRef{h.Snapshot, h.Former} {
		for _, v := range []uint64{r.Claim, r.Number, uint64(r.Size), r.Checksum, r.Seq} {
			dst = le.AppendUint64(dst, v)
		}
	}
	dst = le.AppendUint32(dst, uint32(len(h.Old)))
	for _, k := range h.Old {
		dst = le.AppendUint64(le.AppendUint64(dst, k.Claim), k.Number)
	}
	dst = le.AppendUint32(dst, uint32(len(h.Missing)))
	for _, pack := range h.Missing {
		dst = le.AppendUint64(dst, pack)
	}
	dst = le.AppendUint32(dst, uint32(len(h.Decisions)))
	for _, d := range h.Decisions {
		dst = append(le.AppendUint32(dst, uint32(len(d))), d...)
	}
	dst = h.Chain.encode(h.Lease.encode(le.AppendUint64(dst, h.Reach)))
	return le.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// required returns the features that a version has to know to understand the head.
func (h *Head) required() uint32 {
	bits := uint32(headNeeds)
	if h.Lease != (Lease{}) {
		bits |= headLeased
	}
	if h.Chain != (Chain{}) {
		bits |= headChained
	}
	return bits
}

func (l Lease) encode(dst []byte) []byte {
	if l == (Lease{}) {
		return dst
	}
	le := binary.LittleEndian
	dst = append(le.AppendUint64(dst, uint64(l.Length.Milliseconds())), 0)
	if l.GivenBack {
		dst[len(dst)-1] = 1
	}
	for _, text := range []string{l.Name, l.Address} {
		dst = append(le.AppendUint32(dst, uint32(len(text))), text...)
	}
	return dst
}

func (c Chain) encode(dst []byte) []byte {
	if c == (Chain{}) {
		return dst
	}
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(le.AppendUint64(dst, c.Claim), c.First), c.End)
}

// DecodeHead is the inverse of Encode. The head keeps nothing of b. The error is ErrMalformed or ErrVersion.
func DecodeHead(b []byte) (Head, error) {
	if err := checkHeadEnvelope(b); err != nil {
		return Head{}, fmt.Errorf("manifest: %w", err)
	}
	le := binary.LittleEndian
	h := Head{
		Claim: le.Uint64(b[headClaimAt:]), Serial: le.Uint64(b[headSerialAt:]),
		Epoch: le.Uint64(b[headEpochAt:]), Numbered: le.Uint64(b[headNumberedAt:]), Place: le.Uint64(b[headPlaceAt:]),
	}
	copy(h.Store[:], b[headStoreAt:])
	copy(h.Taker[:], b[headTakerAt:])
	r := headReader{rest: b[headBodyAt : len(b)-headCRCBytes]}
	h.Snapshot, h.Former = r.snapshot(), r.snapshot()
	for range r.count(oldKeyBytes) {
		h.Old = append(h.Old, SnapshotKey{Claim: r.fixed64(), Number: r.fixed64()})
	}
	for range r.count(idBytes) {
		h.Missing = append(h.Missing, r.fixed64())
	}
	for range r.count(countBytes + 1) {
		h.Decisions = append(h.Decisions, slices.Clone(r.take(r.count(1))))
	}
	required := le.Uint32(b[headRequiredAt:])
	if required&headReaches != 0 {
		h.Reach = r.fixed64()
	}
	if required&headLeased != 0 {
		h.Lease = r.lease()
	}
	if required&headChained != 0 {
		h.Chain = r.chain(h.Claim)
	}
	h.Prompt = le.Uint32(b[headOptionalAt:])&headPrompt != 0
	why := r.why
	if why == "" && len(r.rest) > 0 {
		why = "bytes behind the end"
	}
	if why == "" {
		why = h.malformed()
	}
	if why != "" {
		return Head{}, fmt.Errorf("manifest: %w: %s", ErrMalformed, why)
	}
	return h, nil
}

// checkHeadEnvelope checks the header and the CRC. The CRC comes before the version: a flipped bit must not pass for a
// newer version.
func checkHeadEnvelope(b []byte) error {
	if len(b) < headBodyAt+headCRCBytes || string(b[:len(headMagic)]) != headMagic {
		return fmt.Errorf("%w: not the manifest of a bucket", ErrMalformed)
	}
	le := binary.LittleEndian
	end := len(b) - headCRCBytes
	if crc32.Checksum(b[:end], castagnoli) != le.Uint32(b[end:]) {
		return fmt.Errorf("%w: wrong checksum", ErrMalformed)
	}
	if v := le.Uint16(b[headVersionAt:]); v != headVersion {
		return fmt.Errorf("version %d: %w", v, ErrVersion)
	}
	if bits := le.Uint32(b[headRequiredAt:]); bits&^headKnown != 0 {
		return fmt.Errorf("features %#x: %w", bits, ErrVersion)
	}
	if le.Uint16(b[headReservedAt:]) != 0 || le.Uint32(b[headOffsetAt:]) != headBodyAt {
		return fmt.Errorf("%w: wrong header", ErrMalformed)
	}
	return nil
}

// malformed says why there can be no such head.
func (h *Head) malformed() (why string) {
	switch s, f := h.Snapshot, h.Former; {
	case h.Store == [16]byte{} || h.Taker == [16]byte{} || h.Claim == 0 || h.Serial == 0 || h.Epoch == 0:
		return "a zero that is none"
	case !h.possible(s) || !h.possible(f) || s.Zero() && !f.Zero():
		return "an impossible snapshot"
	case !f.Zero() && (f.SnapshotKey == s.SnapshotKey || f.Seq > s.Seq):
		return "a former snapshot that is not former"
	case len(h.Old) > maxOld:
		return "too many old keys"
	case h.inlineBytes() > MaxInlineBytes:
		return "too many decisions"
	case h.Snapshot.Seq > math.MaxUint64-uint64(len(h.Decisions)):
		return "decisions behind the last of all seqs"
	}
	for i, k := range h.Old {
		if k == h.Snapshot.SnapshotKey || k == h.Former.SnapshotKey || slices.Contains(h.Old[:i], k) || !h.given(k) {
			return "an old key that is none"
		}
	}
	for i, pack := range h.Missing {
		if pack == 0 || i > 0 && pack <= h.Missing[i-1] || i >= maxMissing {
			return "missing packs that are none"
		}
	}
	for _, d := range h.Decisions {
		if len(d) == 0 {
			return "an empty decision"
		}
	}
	return ""
}

// possible reports whether r is a snapshot of this bucket, or none.
func (h *Head) possible(r SnapshotRef) bool {
	return r.Zero() || h.given(r.SnapshotKey) && r.Size > 0 && r.Seq > 0
}

// given reports whether a snapshot may have got this key.
func (h *Head) given(k SnapshotKey) bool {
	return k.Claim > 0 && k.Claim <= h.Claim && k.Number > 0 && k.Number <= h.Numbered
}

// headReader takes values from the front of rest. After the first missing value it returns zeros, and why stays set.
type headReader struct {
	rest []byte
	why  string
}

func (r *headReader) take(n int) []byte {
	if n > len(r.rest) {
		r.why, r.rest = "it ends too early", nil
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *headReader) fixed64() uint64 {
	b := r.take(8)
	if b == nil {
		return 0
	}
	return binary.LittleEndian.Uint64(b)
}

// count reads a number of elements. Each must take at least size bytes of the rest.
func (r *headReader) count(size int) int {
	b := r.take(countBytes)
	if b == nil {
		return 0
	}
	n := int64(binary.LittleEndian.Uint32(b))
	if n > int64(len(r.rest)/size) {
		r.why, r.rest = "it ends too early", nil
		return 0
	}
	return int(n)
}

func (r *headReader) snapshot() SnapshotRef {
	ref := SnapshotRef{SnapshotKey: SnapshotKey{Claim: r.fixed64(), Number: r.fixed64()}}
	size := r.fixed64()
	if size > math.MaxInt64 {
		r.why = "an impossible size"
	}
	ref.Size, ref.Checksum, ref.Seq = int64(size), r.fixed64(), r.fixed64()
	return ref
}

func (r *headReader) lease() Lease {
	ms, given := r.fixed64(), r.take(1)
	l := Lease{Length: time.Duration(ms) * time.Millisecond, GivenBack: string(given) == "\x01"}
	l.Name, l.Address = string(r.take(r.count(1))), string(r.take(r.count(1)))
	long := max(len(l.Name), len(l.Address)) > MaxLeaseText
	if r.why == "" && (ms == 0 || ms > uint64(MaxLease.Milliseconds()) || given[0] > 1 || long) {
		r.why = "an impossible lease"
	}
	return l
}

// chain reads the chain of a head under claim.
func (r *headReader) chain(claim uint64) Chain {
	c := Chain{Claim: r.fixed64(), First: r.fixed64(), End: r.fixed64()}
	if r.why == "" && (c.Claim == 0 || c.Claim > claim || c.First == 0 || c.End != 0 && c.End < c.First) {
		r.why = "an impossible chain"
	}
	return c
}
