package catalog

import "encoding/binary"

// Two things are written: a decision, which is one record of the journal, and a snapshot, which is a
// file. All fixed numbers are little-endian. A "uvarint" is an unsigned LEB128 number of at most ten
// bytes in its shortest form, "bytes" is a uvarint n and n bytes. For each value there is exactly one
// encoding. Nothing may follow where the drawing ends.
//
// # Decision
//
// The journal's frame has checksums of its own, so a decision carries none.
//
//	 0 u8  kind
//	 1 u8  version     2 of packed and merged, else 1
//	 2 ... the body, by kind
//
//	created   ordinal uvarint | time ms i64 | name bytes | options bytes
//	deleted   ordinal uvarint | time ms i64
//	trimmed   ordinal uvarint | time ms i64 | first uvarint
//	sealed    file uvarint | data end uvarint | size uvarint | checksum u64 | index hash [32]
//	          | number of runs uvarint | runs
//	          run: step<<1 + gap uvarint | first uvarint | last - first uvarint
//	               | newest time ms - that of the run before, zigzag uvarint; less 0, in the first run
//	recycled  file uvarint | number of states uvarint | states
//	          state: step uvarint | last uvarint | state bytes
//	packed    pack uvarint | file uvarint | size uvarint | checksum u64 | hash [32] | contents
//	          contents: first place uvarint | last place - first uvarint; 0 and 0 when it has no placed record
//	                    | sliced uvarint: 0, or the length of what it holds when that is more than one slice
//	                    | number of segments uvarint | segments | extras
//	          segment: step uvarint | first uvarint | last - first uvarint
//	                   | offset - end of the one before uvarint; less 0, in the first segment
//	                   | length uvarint
//	                   | newest time ms - that of the segment before, zigzag uvarint; less 0, in the first segment
//	          extras: number uvarint, and for each: type - that of the one before uvarint, never 0 | bytes
//	dropped   pack uvarint
//	claimed   claim uvarint | after uvarint
//	lapsed    nothing
//	uploading pack uvarint
//	uploaded  pack uvarint
//	evicted   pack uvarint
//	erased    pack uvarint
//	hydrated  pack uvarint
//	merging   pack uvarint
//	began     life u32, never 0 | end uvarint, never 0 | place - end uvarint
//	merged    pack uvarint | number of packs uvarint | packs | size uvarint | checksum u64 | hash [32]
//	          | contents, as of a packed decision
//	          pack: its id less that of the one before uvarint; less 0, of the first one
//	limited   ordinal uvarint | own u8 | limits, less with own 0
//	given up  ranges, as the records that a pack lacks
//	created state
//	          the body of created, with the name of a state stream (reserved.go)
//	trimmed at
//	          the body of trimmed | place uvarint, never 0
//	created with limits
//	          the body of created | limits
//	          limits: max age ms uvarint | max bytes uvarint | max records uvarint
//
// Own is 0 or 1. A limit of 0 is none.
//
// Runs, states and segments are sorted by ordinal. A step is the ordinal less the one before (0 before
// the first), never 0; gap is 1 when records between this run and the last one were lost to damage.
// Segments lie in the pack in this order and do not overlap. In a pack of several slices they lie in stretches. There,
// the offset is that of the segment's list of stretches, less the offset of the list before. Package packs has that
// format.
//
// An extra of an unknown odd type makes the reader refuse the decision or snapshot. One of an unknown even type is kept
// in a pack, and skipped at the end of a snapshot. The known types are: 3 of packed and merged, the records that the
// pack lacks (log_missing.go); 256 of a pack in a snapshot, a restore did not find its object (log_gone.go); 3 of a
// snapshot, the records that were given up, encoded like those that a pack lacks; and 5 of a snapshot:
//
//	the lives that have appended records, the oldest first. Each is: life u32 | place - that of the one before uvarint.
//	Life 0 says that the records of the life before end there, and that there are none up to the next life.
//	The list has 1 to 10,000 entries.
//
// # Snapshot
//
//	 0 [8] magic       "AOF2CAT\x00"
//	 8 u16 version     2
//	10 u16 reserved    0
//	12 u32 required    features without which the file cannot be understood: 1, state streams and flag 8
//	16 u32 optional    features that may be ignored; none yet
//	20 u32 body offset 72
//	24 [16] store      the id of the store
//	40 u64 seq         the last decision in it
//	48 u64 file        the hot file that holds what follows
//	56 u64 epoch
//	64 u64 body length
//	72 ... the body
//	   u32 CRC32C (Castagnoli) of everything before
//
// Magic, version, feature bits and the CRC at the very end keep their positions in every version, so that a newer file
// can be told from a damaged one.
//
//	body      next ordinal uvarint | number of streams uvarint | streams
//	          | number of files uvarint | files
//	          | next pack uvarint | skipped uvarint | number of terms uvarint | terms | owed uvarint
//	          | changed uvarint | died ms uvarint
//	          | number of packs uvarint | packs
//	          | number of retired objects uvarint | retired objects
//	          | extras, as of a packed decision; those of an even type that is not known are not kept
//	stream    step uvarint | flags u8 | created ms i64 | name bytes | options bytes
//	          | first uvarint | sealed next uvarint | state bytes, with flag 2 only | limits, with flag 4 only
//	          | place uvarint and decision uvarint, with flag 8 only
//	file      the body of a sealed decision | the pack it was cut into uvarint, 0 for none
//	pack      the body of a packed decision | stage u8 | claim uvarint, less in stage 0
//	          | since ms uvarint, with bit 0x40 of the stage only
//	          | with bit 0x80 of the stage only: newest file - oldest uvarint
//	          | number of former packs uvarint | former packs
//	          former: the body of a packed decision | claim uvarint
//	retired   step uvarint | claim uvarint
//	term      claim - that of the one before uvarint; less 0, in the first term | end uvarint, 0 while it holds
//
// Streams are sorted by ordinal, files by the order in which they were sealed, packs and retired objects by pack id.
// Flag 1 marks a deleted stream. Flag 2 marks a carried digest state, which is the state at sealed next - 1. Flag 4
// marks a stream with its own limits, and flag 8 one that has had a "trimmed at" decision, the last of which follows.
// A stream's runs and segments, and which are live, follow from the files and packs. Each file names the pack that it
// was cut into, because a pack outlives its file.
//
// A pack of stage 0 has no object. In stage 1 it is being uploaded, in stage 2 uploaded, in stage 3 evicted, in stage 4
// hydrated. The claim is that of its object, and is never above that of the last term. Terms are sorted by claim, and
// only the last may hold. Skipped is the id that a cut kept for a merge, 0 for none. Owed is the last decision that
// must be shipped. Changed is the last decision that created, deleted, trimmed or limited a stream, or gave up records.
// The step of a retired object is its pack's id less that of the one before (0 before the first), never 0.
//
// Died is the time of the last delete or trim, 0 if there was none. Since is when the first record in a pack was
// deleted or trimmed, never 0. A pack has bit 0x40 in its stage as long as it holds such records.
//
// The file of a merged pack is the newest hot file that went into it. Bit 0x80 of its stage is set if it has an older
// file too, or former packs. These are the replaced packs that were uploaded, sorted by id. They are listed until the
// merged pack is uploaded.
//
// # Version 1
//
// Format 1 has only decisions and snapshots of version 1. There, contents are only the segments, and a snapshot ends
// with its retired objects. Version 1 is converted when it is read, and never written.
var (
	packExtras     = []uint64{extraMissing}             // the odd types of extras that this version knows in packs
	snapshotExtras = []uint64{extraMissing, extraLives} // and in snapshots
)

const (
	kindCreated   = 1
	kindDeleted   = 2
	kindTrimmed   = 3
	kindSealed    = 4
	kindRecycled  = 5
	kindPacked    = 6
	kindDropped   = 7
	kindClaimed   = 8
	kindUploading = 9
	kindUploaded  = 10
	kindEvicted   = 11
	kindErased    = 12
	kindHydrated  = 13
	kindMerged    = 14

	kindLimited        = 15
	kindCreatedLimited = 16
	kindLapsed         = 17
	kindMerging        = 18
	kindBegan          = 19
	kindGivenUp        = 20
	kindCreatedState   = 21
	kindTrimmedAt      = 22
	lastKind           = kindTrimmedAt

	decisionVersion = 1
	extraLives      = 5

	packedVersion  = 2 // of decisions that say what a pack holds
	decisionHeader = 2

	snapshotMagic   = "AOF2CAT\x00"
	snapshotVersion = 2

	versionAt  = 8
	reservedAt = 10
	requiredAt = 12
	optionalAt = 16
	offsetAt   = 20
	storeAt    = 24
	seqAt      = 40
	fileAt     = 48
	epochAt    = 56
	lengthAt   = 64
	bodyAt     = 72
	crcBytes   = 4

	flagDeleted = 1
	flagCarried = 2
	flagLimited = 4
	flagMarked  = 8

	featureState = 1

	stageEvicted   = 3
	stageHydrated  = 4
	stageMerged    = 0x80
	stageLeftovers = 0x40

	// The least bytes that one element takes. A count from the disk is checked against the remaining input with these.
	minRun     = 4
	minState   = 4
	minSegment = 6
	minStream  = 15
	minFile    = 45
	minPack    = 45 // in version 1
	minRetired = 2
	minFormer  = 44 // in version 1
	minFrom    = 1
	minTerm    = 2
	minExtra   = 2
	minRange   = 3

	// The most bytes that one element takes, for SnapshotBound: a stream without name, options and limits, a file without
	// its runs, a pack without its decision.
	maxStream  = 41 + 1 + MaxState
	maxFile    = 40 + 8 + 32 + binary.MaxVarintLen64
	maxRun     = 4 * binary.MaxVarintLen64
	maxStage   = 1 + binary.MaxVarintLen64
	maxMerged  = 2 * binary.MaxVarintLen64
	maxRetired = 2 * binary.MaxVarintLen64
	maxLimits  = 3 * binary.MaxVarintLen64
	maxFormer  = binary.MaxVarintLen64
	maxTerm    = 2 * binary.MaxVarintLen64
	maxLife    = 4 + binary.MaxVarintLen64

	maxSegment = 6 * binary.MaxVarintLen64 // in a decision
	maxRange   = 3 * binary.MaxVarintLen64 // likewise
)
