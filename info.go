package aof

import "time"

// FormatVersion is the version of the files this package writes. Open refuses a directory that needs a newer one. It is
// the only constant whose value can change in a later version, and it only grows.
const FormatVersion = 3

// Seq numbers the records of one stream: 1, 2, 3 and so on. 0 means none.
type Seq uint64

// Record is one record as a Reader returns it.
type Record struct {
	Seq  Seq
	Time time.Time // when the store accepted it, in milliseconds
	// Data is valid until the next call on the Reader, except Cursor; Clone makes a copy to keep. The Data of a record
	// from Stream.Read may be kept.
	Data []byte

	EventTime time.Time // the time the appender gave; the zero Time if none

	// Type and Headers are those of the Entry. They may be kept, whichever reader returned the record.
	Type    string
	Headers []Header

	Commit CommitRef // zero unless the record is of a Commit of several records

	after *place // nil if it is not from Read
}

// Bounds is a consistent snapshot of where a stream begins and ends. Records First..Next-1 have
// been accepted and not trimmed; records First..Durable can be read.
type Bounds struct {
	First   Seq // the oldest record, or Next if there is none
	Durable Seq // the newest record that has been synced, or First-1 if there is none
	Next    Seq // the seq that the next accepted record will get
}

// StreamInfo describes a stream.
type StreamInfo struct {
	Name string
	// ID differs from that of every earlier stream of the store, even one with the same name. But a store that was put
	// back to an older state, as from a backup, assigns the later ids again. Name and Created tell such streams apart.
	ID      uint32
	Created time.Time
	Bounds  Bounds
	// Bytes is the size of the stream's frames in hot files, with headers. Trimmed records count
	// until their file is removed.
	Bytes int64
	Runs  int // hot files that hold records of the stream

	// WarmBytes is the size of the stream's segments in packs, before compression. Records that are
	// in a hot file as well count in both.
	WarmBytes int64
	Segments  int   // the number of those segments
	ColdBytes int64 // the part of WarmBytes that is only in the bucket
	Size      int64 // Bytes and WarmBytes, with records that are in both counted once

	Newest time.Time // no durable record has a later time; the zero Time if none is known

	Metadata []byte

	Missing uint64 // durable records that no copy has: see Store.Missing
}

// Records is the number of durable records, without those that are missing.
func (i StreamInfo) Records() uint64 { return uint64(i.Bounds.Durable+1-i.Bounds.First) - i.Missing }

// FileState is a stage in the life of a hot file.
type FileState string

// The states of a hot file, in the order of its life.
const (
	FilePrepared FileState = "prepared" // empty and ready for use
	FileOpen     FileState = "open"     // being appended to
	FileRolled   FileState = "rolled"   // complete, but without its run index yet
	FileSealed   FileState = "sealed"   // immutable, with run index and footer
	FileMissing  FileState = "missing"  // absent, or not the file it should be
)

// FileInfo describes a hot file.
type FileInfo struct {
	ID        uint64
	Path      string // relative to the store's directory
	State     FileState
	Bytes     int64 // size of the file
	DataBytes int64 // bytes up to the end of the last frame
	Runs      []RunInfo
}

// PackInfo describes a pack: a compressed file of segments, one after the other.
type PackInfo struct {
	ID         uint64
	Path       string // relative to the store's directory
	File       uint64 // the hot file it was cut from; the newest one if packs were merged
	OldestFile uint64 // the oldest such file: File, unless packs were merged
	Bytes      int64  // size of the file
	DataBytes  int64  // size of the segments before compression
	LiveBytes  int64  // the part of DataBytes with records that can still be read
	Local      bool   // whether the pack is on the disk
	Key        string // of its object in the bucket; "" if there is none
	Runs       []RunInfo

	// DeadSince is when the first of the pack's dead records was deleted or trimmed; zero if it holds none. Once
	// DeletedAge has passed since then, the pack is rewritten without them.
	DeadSince time.Time
}

// RunInfo describes the records of one stream in one file.
type RunInfo struct {
	Stream      string // "" for a deleted stream
	ID          uint32
	First, Last Seq
	Bytes       int64
}

// Recovery says what Open or Inspect found, and what was done about it.
type Recovery struct {
	Clean    bool     // the previous life of the store ended with Close; false for a Fresh or restored store
	Fresh    bool     // there was no store in the directory
	Snapshot string   // the catalog snapshot that was used; "" if none
	Replayed int      // decisions read from the journal after that snapshot
	Scanned  int64    // bytes of unsealed files that were read
	TailFile string   // the file in which the journal ends
	TailEnd  int64    // the offset at which it ends
	Torn     int64    // bytes after that end which were written but never acknowledged
	Damage   []Damage // acknowledged bytes that were read and do not verify; Verify reads everything
	Notes    []string // anything else worth knowing, one sentence each
	Steps    []string // how Open arrived at this, one sentence each, for troubleshooting
	ReadOnly error    // why the store accepts no appends, or nil
	Backup   bool     // the store is a backup that has had no bucket of its own; it knows only the original's
}

// Damage is an exact range of bytes that does not verify.
type Damage struct {
	File    string // relative to the store's directory
	Offset  int64
	Length  int64
	Stream  string // "" if it is not known whose bytes these were
	First   Seq    // 0 if the records are not known
	Last    Seq
	Problem string
}

// VerifyOptions limit or extend a verification.
type VerifyOptions struct {
	Streams  []string                // only these streams; nil verifies everything, including the bytes between records
	Cold     bool                    // also read the packs that are in the bucket
	Progress func(done, total int64) // called now and then with byte counts; may be nil
}

// Report says what a verification read and what did not verify.
type Report struct {
	Files   int    // journal files
	Packs   int    // on the disk and, with VerifyOptions.Cold, in the bucket
	Frames  uint64 // in all files and packs; a record in both a file and a pack is in a frame of each
	Records uint64 // records read, each counted once
	Bytes   int64
	NotRead int // packs that are only in the bucket and were not read; VerifyOptions.Cold reads them
	Damage  []Damage
}

// EventKind names an [Event].
type EventKind string

// The events of a store.
const (
	EventRecovered EventKind = "recovered" // Open found an unclean end, or damage
	EventPrepared  EventKind = "prepared"  // a hot file is ready for appends
	EventRolled    EventKind = "rolled"    // a hot file is complete and the next one is open
	EventSealed    EventKind = "sealed"    // a hot file has its run index and is immutable
	EventRecycled  EventKind = "recycled"  // a hot file was taken out of use: it is not needed, or is cut into a pack
	EventCut       EventKind = "cut"       // the records of a sealed hot file are in a pack as well
	EventMerged    EventKind = "merged"    // packs were merged into one, or a pack was rewritten without its dead records
	EventDropped   EventKind = "dropped"   // a pack with nothing needed in it was removed
	EventProbed    EventKind = "probed"    // the bucket was tested, before this life's first change to it
	EventTaken     EventKind = "taken"     // the bucket was claimed, before this life's first change to it
	EventMoved     EventKind = "moved"     // the store was last used elsewhere; objects that another copy may need stay
	EventUploaded  EventKind = "uploaded"  // a pack is in the bucket as well
	EventEvicted   EventKind = "evicted"   // a pack was removed from the disk and is only in the bucket
	EventHydrated  EventKind = "hydrated"  // a pack was brought back to the disk
	EventErased    EventKind = "erased"    // the object of a dropped pack was deleted
	EventFenced    EventKind = "fenced"    // the bucket belongs to another store; this one no longer changes it
	EventWaiting   EventKind = "waiting"   // Open waits for this machine's turn; Detail says for which machine
	EventTookOver  EventKind = "took-over" // this machine has taken over from another
	EventLapsed    EventKind = "lapsed"    // the lease has run out, and appends wait for the bucket
	EventRenewed   EventKind = "renewed"   // the lease holds again
	EventKept      EventKind = "kept"      // a takeover took back records or decisions of this machine: see ListKept
	EventSnapshot  EventKind = "snapshot"  // a catalog snapshot was written
	EventPoisoned  EventKind = "poisoned"  // a write or sync failed; unacknowledged records move to a new file
	EventReadOnly  EventKind = "read-only" // the store accepts no more appends
	EventFailed    EventKind = "failed"    // background work failed and will be retried
	EventDamage    EventKind = "damage"    // data does not verify, or an object is not what was uploaded; reported once
	EventLifecycle EventKind = "lifecycle" // a rule of the bucket deletes or archives objects that the store needs
	EventUpgraded  EventKind = "upgraded"  // the store was changed in a newer format, which earlier versions refuse
	EventClock     EventKind = "clock"     // the wall clock went back by ten seconds or more
	EventExpired   EventKind = "expired"   // records beyond their streams' limits were trimmed
	EventHeld      EventKind = "held"      // too many records became due by age at once; they stay until confirmed
	EventCreated   EventKind = "created"   // a stream was created
	EventDeleted   EventKind = "deleted"   // a stream was deleted
)

// Event is something that the store did or came across.
type Event struct {
	Kind   EventKind
	Time   time.Time // when it happened; for EventCreated the StreamInfo.Created of the stream
	File   uint64    // the hot file it is about; 0 if none
	Pack   uint64    // the pack it is about; 0 if none
	Detail string
	Err    error

	Stream   string // the stream that was created or deleted; "" if it is about none
	StreamID uint32 // its StreamInfo.ID
}

// Stats are a store's counters since Open and its present sizes. HotBytes and WarmBytes are allocated bytes, as the
// file system counts them; each file counts with at least its size.
type Stats struct {
	Streams   int
	Files     int   // hot files, including prepared ones
	FileBytes int64 // their size
	HotBytes  int64 // taken in the directory by everything except packs; HotBudget limits it
	HotBudget int64 // the limit; 0 if there is only that of the disk
	// HotNeeded is the part of HotBytes in files with records that are in no pack. Most of the rest is freed when its
	// space is needed.
	HotNeeded int64
	// HotSpare is how much of HotBudget, or else of the disk, must be free for another hot file. With less, appends soon
	// fail.
	HotSpare   int64
	Packs      int    // on the disk or in the bucket
	ColdPacks  int    // those of Packs that are in the bucket
	ColdBytes  int64  // size of their objects
	WarmBytes  int64  // taken by packs on the disk; WarmBudget limits it
	WarmBudget int64  // the limit; 0 if there is only that of the disk
	WarmNeeded int64  // the part of WarmBytes in packs that the bucket lacks; the rest is freed when needed
	Appends    uint64 // batches accepted
	Records    uint64 // records accepted
	Bytes      uint64 // bytes of frames accepted
	Rounds     uint64 // groups of frames written together
	Syncs      uint64 // syncs of hot files for those groups
	Unflushed  int64  // bytes accepted and not yet durable
	Sealed     uint64
	Recycled   uint64
	Cut        uint64 // hot files whose records were cut into packs
	Merged     uint64 // packs written to replace others
	Dropped    uint64 // packs removed because nothing in them was needed
	Uploaded   uint64 // packs uploaded
	Bucket     bool   // whether packs are uploaded at all
	OnlyHere   OnlyHere
	// UploadErr says why packs are not being uploaded at present, or why uploaded ones cannot be
	// evicted; nil if nothing prevents it.
	UploadErr error
	// ReadErr and ListErr say why the last attempt to read or list the bucket failed; they are kept for an hour. EraseErr
	// says why objects that are no longer needed have not been erased. Each is nil once a request of its own kind has
	// succeeded.
	ReadErr, ListErr, EraseErr error
	// BucketSeen is when the bucket last proved to be reachable and to belong to this store; zero if it has not since
	// Open. While nothing is uploaded, only CheckBucket asks the bucket.
	BucketSeen time.Time
	Evicted    uint64 // packs removed from the disk that are in the bucket
	Erased     uint64 // objects of dropped packs deleted
	Hydrated   uint64 // packs brought back to the disk
	Snapshots  uint64
	Poisoned   uint64
	Damage     int                  // entries that Store.Damaged lists now, except for failed writes
	Events     map[EventKind]uint64 // how many there were of each kind

	Expired       uint64         // records trimmed because of their streams' limits
	ExpiredBytes  int64          // their size, as Retention.MaxBytes counts it
	RetentionHeld *RetentionHeld // records that are due but held back; nil if there are none
	// Backup is true if the store is a backup that has no bucket of its own and has had no confirmed run of retention.
	Backup bool

	Prepared   uint64 // hot files prepared
	Reused     uint64 // those made from recycled files, which sync faster
	WouldBlock map[BlockKind]uint64
	Waiting    int      // appends waiting for room now
	Pinned     []string // up to eight streams that keep room from being freed: see FullError

	Queues     Queues // pending background work
	Turns      uint64 // how often the coordinator looked for work; it does not while the store is idle
	MoverTurns uint64 // the same for the mover, which works on the bucket

	// Distributions since Open, times in nanoseconds.
	AppendTime  Histogram // durable appends and waits for durability, from call to return
	WriteTime   Histogram // writing a round
	SyncTime    Histogram // syncing it
	RoundBytes  Histogram // bytes written at once
	PrepareTime Histogram // preparing a hot file
	UploadTime  Histogram // uploading a pack, from the decision to begin to the one that records it
	HydrateTime Histogram // bringing a pack back, from the first request to the decision that records it
	CutTime     Histogram // cutting a hot file into a pack, including pauses for appends
	// MergeTime is for merging packs, including the preparation and failed attempts. Of a merge in the bucket, only its
	// start and end count.
	MergeTime    Histogram
	SealTime     Histogram // hashing and sealing a hot file, including pauses for appends
	SnapshotTime Histogram // writing a catalog snapshot
	RecycleTime  Histogram // taking a hot file without needed records out of use

	// How long appends waited for room, whether they were accepted in the end or not. Each append counts once, under the
	// last reason for which it waited. An append that is queued behind another has the other one's reason.
	AdmissionTime Histogram // room in the budget or on the disk
	RolloverTime  Histogram // the next hot file to be ready
	FlushTime     Histogram // accepted bytes to become durable

	// PauseTime is how long the store paused between rounds, to slow appends down to the speed of cutting
	// when room ran short. Each pause counts once, however many appends waited in it.
	PauseTime Histogram
}
