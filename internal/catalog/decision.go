package catalog

import (
	"fmt"
	"strconv"
)

// Limits of what a decision may hold.
const (
	MaxName    = 255  // bytes of a stream's name
	MaxOptions = 4096 // bytes of a stream's options
	MaxState   = 16   // bytes of a digest
)

// Decision is one of Created, Deleted, Trimmed, Sealed, Recycled, Packed, Dropped, Claimed, Uploading, Uploaded,
// Evicted, Erased, Hydrated, Merging, Merged, Limited, Lapsed, GivenUp and Began, as values; there are no others.
type Decision interface {
	kind() byte
	// This method names the decision in an error.
	what() string
}

// Created gives a new stream its ordinal.
type Created struct {
	Ordinal uint32 // the catalog's NextOrdinal
	Name    string
	TimeMs  int64
	Options []byte
	Own     bool // the stream has its own limits, in Limits
	Limits  Limits
}

// Deleted ends a stream and sets its name free.
type Deleted struct {
	Ordinal uint32
	TimeMs  int64
}

// Trimmed moves the beginning of a stream: the records below First are gone. First may be the seq that
// the next record will get; then the stream is empty.
type Trimmed struct {
	Ordinal uint32
	First   uint64
	TimeMs  int64
	Place   uint64 // no trimmed record has a later place; 0 if consumers need not notice the trim
}

// Sealed says that a hot file is complete and immutable, and which records it holds.
type Sealed struct {
	File      uint64
	DataEnd   int64 // where the frames end
	Size      int64 // bytes of the whole file
	Checksum  uint64
	IndexHash [32]byte
	Runs      []Run // sorted by ordinal; ordinal 0, the decisions themselves, is not among them
}

// Run says that a file holds the records First to Last of a stream.
type Run struct {
	Ordinal     uint32
	Gap         bool // records before First were lost to damage; without it First follows the last run
	First, Last uint64
	Newest      int64 // no record has a later time, in milliseconds
}

// Recycled says that a hot file is given up, and that its space is reused under another id.
type Recycled struct {
	File   uint64
	States []State // sorted by ordinal; see Catalog.LastRuns
}

// State is the digest state of a stream at its last sealed record. A stream without one begins a new
// digest chain with its next run.
type State struct {
	Ordinal uint32
	Last    uint64
	State   []byte
}

// Packed says that a sealed hot file was cut. Its readable records are now in a pack as well, one segment for each run.
type Packed struct {
	Pack     uint64 // the catalog's NextPack; or NextPack+1 if SkippedPack is 0, which skips NextPack for a Merged
	File     uint64
	Size     int64    // bytes of the pack as it is stored, compressed
	Checksum uint64   // CRC64-NVME of these bytes
	Hash     [32]byte // SHA-256 of these bytes
	Segments []Segment
	Places   Places  // of the pack's records; none in packs of format 1
	Sliced   int64   // the uncompressed length if there are several slices; else 0, and the segments lie end to end
	Extras   []Extra // sorted by their types
	Missing  []Range // records that the segments lack, because they were unreadable when the pack was made; sorted
}

// Places is an interval of places in the one order of all streams. The zero value is none.
type Places struct{ First, Last uint64 }

// Extra is a field that was added to the format later. This version keeps those that it does not know.
type Extra struct {
	Type  uint64 // an even one, never 0
	Value []byte
}

// Segment says where a run is in a pack. The segments of a pack are sorted by ordinal. In a pack of one slice they lie
// in this order, each at Off. In a pack of several slices each segment lies in stretches, and Off is the offset of
// their list. The lists lie in this order too.
type Segment struct {
	Ordinal     uint32
	First, Last uint64
	Off, Len    int64 // in the uncompressed pack
	Newest      int64 // no record has a later time, in milliseconds
}

// Dropped says that a pack is given up. If the pack has an object, or may have one, the object is retired.
type Dropped struct {
	Pack uint64
}

// Claimed says under which claim this store changes its bucket from now on. Each life takes a claim higher than all
// earlier ones. The bucket determines which claim holds.
type Claimed struct {
	Claim uint64
	After uint64 // the claim that the bucket was under then; 0 if the bucket was unclaimed
}

// Lapsed says that the life that took the last claim has ended: no later decision was shipped under that claim. It is
// the first decision of the next life, whether or not that life uses the bucket. If that life begins with a Claimed
// instead, the Claimed implies the lapse.
type Lapsed struct{}

// Began says that a life begins to append records. It comes before the first of them.
type Began struct {
	Life  uint32 // chosen at random by the life, never 0
	End   uint64 // the first place that no record of an earlier life has
	Place uint64 // of the life's first record; higher than End in a copy of a store
}

// Uploading says that a pack gets an object in the bucket, under the claim that holds now. From then on there may be
// such an object.
type Uploading struct {
	Pack uint64
}

// Uploaded says that a pack's object was written, checked and found whole.
type Uploaded struct {
	Pack uint64
}

// Evicted says that a pack does not lie on the local disk any more, only in its object.
type Evicted struct {
	Pack uint64
}

// Limited says how much a stream keeps from now on.
type Limited struct {
	Ordinal uint32
	Own     bool // the stream has its own limits, in Limits; otherwise it has the store's
	Limits  Limits
}

// Merging says that a merged pack is being made in the bucket, under the claim that holds now. From then on its object
// may exist. The object is not needed until the pack is Merged.
type Merging struct {
	Pack uint64 // the catalog's NextPack
}

// Merged says that a pack replaces others, which are given up. It has all their readable records. Their hot files are
// gone, with one exception: see Disk.checkMerged. The pack has one segment for each stream, which joins the stream's
// consecutive segments. Dead segments, and the trimmed records of the first segment, may be left out.
type Merged struct {
	Pack     uint64   // NextPack or SkippedPack; or the id of a Merging, and then the pack is only in the bucket
	From     []uint64 // the replaced packs, sorted by id
	Size     int64    // bytes of the pack as it is stored, compressed
	Checksum uint64   // CRC64-NVME of these bytes
	Hash     [32]byte // SHA-256 of these bytes
	Segments []Segment
	Places   Places // this field and the following are as in Packed
	Sliced   int64
	Extras   []Extra
	Missing  []Range
}

// packed describes the merged pack as a Packed whose newest hot file is file.
func (d *Merged) packed(file uint64) Packed {
	return Packed{d.Pack, file, d.Size, d.Checksum, d.Hash, d.Segments, d.Places, d.Sliced, d.Extras, d.Missing}
}

// Erased says that a retired object is gone from the bucket.
type Erased struct {
	Pack uint64 // the pack that the object held
}

// Hydrated says that an evicted pack lies on the local disk again, byte for byte what it was.
type Hydrated struct {
	Pack uint64
}

// GivenUp says that the store no longer looks for these records, which no copy has.
type GivenUp struct {
	Records []Range // sorted; none touches another
}

// kind differs for a stream with its own limits and for a state stream, so that older versions cannot overlook them.
func (d Created) kind() byte {
	switch {
	case IsState(d.Name):
		return kindCreatedState
	case d.Own:
		return kindCreatedLimited
	}
	return kindCreated
}

func (d Trimmed) kind() byte {
	if d.Place != 0 {
		return kindTrimmedAt
	}
	return kindTrimmed
}

func (Deleted) kind() byte  { return kindDeleted }
func (Sealed) kind() byte   { return kindSealed }
func (Recycled) kind() byte { return kindRecycled }
func (Packed) kind() byte   { return kindPacked }
func (Dropped) kind() byte  { return kindDropped }

func (Claimed) kind() byte   { return kindClaimed }
func (Lapsed) kind() byte    { return kindLapsed }
func (Began) kind() byte     { return kindBegan }
func (Uploading) kind() byte { return kindUploading }
func (Uploaded) kind() byte  { return kindUploaded }
func (Evicted) kind() byte   { return kindEvicted }
func (Erased) kind() byte    { return kindErased }
func (Hydrated) kind() byte  { return kindHydrated }
func (Merging) kind() byte   { return kindMerging }
func (Merged) kind() byte    { return kindMerged }
func (GivenUp) kind() byte   { return kindGivenUp }

func (d Limited) what() string { return fmt.Sprintf("set the limits of stream %d", d.Ordinal) }
func (Limited) kind() byte     { return kindLimited }

func (d Created) what() string { return fmt.Sprintf("create stream %d %s", d.Ordinal, quote(d.Name)) }
func (d Deleted) what() string { return fmt.Sprintf("delete stream %d", d.Ordinal) }
func (d Trimmed) what() string { return fmt.Sprintf("trim stream %d before %d", d.Ordinal, d.First) }
func (d Sealed) what() string  { return fmt.Sprintf("seal file %d", d.File) }
func (d Recycled) what() string {
	return fmt.Sprintf("recycle file %d", d.File)
}
func (d Packed) what() string  { return fmt.Sprintf("cut file %d into pack %d", d.File, d.Pack) }
func (d Dropped) what() string { return fmt.Sprintf("drop pack %d", d.Pack) }

func (d Claimed) what() string   { return fmt.Sprintf("take claim %d", d.Claim) }
func (d Lapsed) what() string    { return "let the last claim lapse" }
func (d Began) what() string     { return fmt.Sprintf("begin life %08x at place %d", d.Life, d.Place) }
func (d Uploading) what() string { return fmt.Sprintf("begin to upload pack %d", d.Pack) }
func (d Uploaded) what() string  { return fmt.Sprintf("end the upload of pack %d", d.Pack) }
func (d Evicted) what() string   { return fmt.Sprintf("evict pack %d", d.Pack) }
func (d Erased) what() string    { return fmt.Sprintf("erase the object of pack %d", d.Pack) }
func (d Hydrated) what() string  { return fmt.Sprintf("hydrate pack %d", d.Pack) }
func (d Merging) what() string   { return fmt.Sprintf("begin to merge packs into pack %d", d.Pack) }
func (d Merged) what() string    { return fmt.Sprintf("merge packs %v into pack %d", d.From, d.Pack) }

func (d GivenUp) what() string { return fmt.Sprintf("give up %d ranges of records", len(d.Records)) }

// quote makes any name fit for an error, also one that is far too long.
func quote(name string) string {
	if len(name) > MaxName {
		return strconv.Quote(name[:32]) + "..."
	}
	return strconv.Quote(name)
}

// IllegalError says which decision the catalog refuses and why. The catalog has not changed.
type IllegalError struct {
	What string // the decision: `create stream 3 "orders"`
	Why  string // the reason for the refusal: `stream 2 has this name`
}

// Error names the decision and the reason.
func (e *IllegalError) Error() string { return "illegal decision: " + e.What + ": " + e.Why }
