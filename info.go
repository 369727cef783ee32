package aof

import "time"

// FormatVersion is the version of the files this package writes. Open refuses a directory that needs a newer one. It is
// the only constant whose value can change in a later version, and it only grows.
const FormatVersion = 3

// Seq is the sequence number of a record in its stream: 1, 2, 3 and so on. 0 means none.
type Seq uint64

// Record is one record as a Reader returns it.
type Record struct {
	Seq  Seq
	Time time.Time // when the store accepted it, in milliseconds
	// Data is valid until the next call on the Reader, except Cursor; Clone makes a copy to keep. The Data of a record
	// from Stream.Read may be kept.
	Data []byte

	EventTime time.Time // the time that the writer supplied; the zero Time if none

	// These fields are those of the Entry. They may be kept, whichever reader returned the record.
	Type    string
	Headers []Header
	Key     []byte
	Null    bool

	Commit CommitRef // zero unless the record belongs to a Commit of several records

	after Cursor
}

// Bounds is a consistent snapshot of where a stream begins and ends. Records First..Next-1 have
// been accepted and not trimmed; records First..Durable can be read.
type Bounds struct {
	First   Seq // the oldest record, or Next if there is none
	Durable Seq // the newest record that has been fsynced, or First-1 if there is none
	Next    Seq // the seq that the next accepted record will get
}

// StreamInfo describes a stream.
type StreamInfo struct {
	Name string
	// ID differs from that of every earlier stream of the store, even one with the same name. However, a store that was
	// restored to an older state, as from a backup, assigns the later ids again. Name and Created distinguish such
	// streams.
	ID      uint32
	Created time.Time
	Bounds  Bounds
	// Bytes is the size of the stream's frames (stored batches) in journal files, with their headers. Trimmed records
	// count until their file is removed.
	Bytes int64
	Runs  int // journal files that hold records of the stream

	// WarmBytes is the size of the stream's segments in packs, before compression. Records that are in a journal file
	// as well count in both.
	WarmBytes int64
	Segments  int   // the number of those segments
	ColdBytes int64 // the part of WarmBytes that is only in the bucket
	Size      int64 // Bytes and WarmBytes, with records that are in both counted once

	Newest time.Time // no durable record has a later time; the zero Time if none is known

	Metadata []byte

	Missing uint64 // durable records of which no intact copy exists: see Store.Missing
}

// Records returns the number of durable records, excluding those that are missing.
func (i StreamInfo) Records() uint64 { return uint64(i.Bounds.Durable+1-i.Bounds.First) - i.Missing }

// FileState is the state of a journal file.
type FileState string

// The states of a journal file, in the order in which it passes through them.
const (
	FilePrepared FileState = "prepared" // empty and ready for use
	FileOpen     FileState = "open"     // being appended to
	FileRolled   FileState = "rolled"   // complete, but not indexed yet
	FileSealed   FileState = "sealed"   // immutable, with index and footer
	FileMissing  FileState = "missing"  // absent, or not the file it should be
)

// FileInfo describes a journal file.
type FileInfo struct {
	ID        uint64
	Path      string // relative to the store's directory
	State     FileState
	Bytes     int64 // size of the file
	DataBytes int64 // bytes up to the end of the last frame
	Runs      []RunInfo
}

// PackInfo describes a pack: a compressed file of segments, each of which holds consecutive records of one stream.
type PackInfo struct {
	ID         uint64
	Path       string // relative to the store's directory
	File       uint64 // the journal file it was compressed from; the newest one if packs were merged
	OldestFile uint64 // the oldest such file: File, unless packs were merged
	Bytes      int64  // size of the file
	DataBytes  int64  // size of the segments before compression
	LiveBytes  int64  // the part of DataBytes with records that can still be read
	Local      bool   // whether the pack is on the disk
	Key        string // of its object in the bucket; "" if there is none
	Runs       []RunInfo

	// DeadSince is when the first of the pack's unreadable records was deleted or trimmed; zero if it holds none. Once
	// DeletedAge has passed since then, the pack is rewritten without them.
	DeadSince time.Time
}

// RunInfo describes a run: the records of one stream in one file.
type RunInfo struct {
	Stream      string // "" for a deleted stream
	ID          uint32
	First, Last Seq
	Bytes       int64
}

// Recovery describes what Open or Inspect found, and what was done about it.
type Recovery struct {
	Clean    bool     // the store was last shut down with Close; false for a Fresh or restored store
	Fresh    bool     // there was no store in the directory
	Snapshot string   // the catalog snapshot that was used; "" if none
	Replayed int      // metadata changes read from the journal after that snapshot
	Scanned  int64    // bytes of unsealed files that were read
	TailFile string   // the file in which the journal ends
	TailEnd  int64    // the offset at which it ends
	Torn     int64    // bytes after that end which were written but never acknowledged
	Damage   []Damage // acknowledged bytes that were read and found damaged; Verify reads everything
	Notes    []string // other observations, one sentence each
	Steps    []string // how Open arrived at this, one sentence each, for troubleshooting
	ReadOnly error    // why the store accepts no appends, or nil
	Backup   bool     // the store is a backup that has never had its own bucket; it knows only the original's
}

// Damage is an exact range of bytes that fails verification.
type Damage struct {
	File    string // relative to the store's directory
	Offset  int64
	Length  int64
	Stream  string // "" if the stream of these bytes is not known
	First   Seq    // 0 if the records are not known
	Last    Seq
	Problem string
}

// VerifyOptions limit or extend a verification.
type VerifyOptions struct {
	Streams  []string                // only these streams; nil verifies everything, including the bytes between records
	Cold     bool                    // also read the packs that are in the bucket
	Progress func(done, total int64) // called periodically with byte counts; may be nil
}

// Report describes what a verification read, and the damage that it found.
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
	EventPrepared  EventKind = "prepared"  // a journal file is ready for appends
	EventRolled    EventKind = "rolled"    // a journal file is complete and the next one is open
	EventSealed    EventKind = "sealed"    // a journal file has been indexed and is immutable
	EventRecycled  EventKind = "recycled"  // a journal file was retired: it is not needed, or a pack has its records
	EventCut       EventKind = "cut"       // a sealed journal file was compressed into a pack
	EventMerged    EventKind = "merged"    // packs were merged, or a pack was rewritten without its deleted records
	EventDropped   EventKind = "dropped"   // a pack without any needed record was removed
	EventProbed    EventKind = "probed"    // the bucket was tested, before the first change to it since Open
	EventTaken     EventKind = "taken"     // the bucket was claimed, before the first change to it since Open
	EventMoved     EventKind = "moved"     // the store was last used elsewhere; objects that a copy may need stay
	EventUploaded  EventKind = "uploaded"  // a pack was uploaded to the bucket
	EventEvicted   EventKind = "evicted"   // a pack was removed from the disk and is only in the bucket
	EventHydrated  EventKind = "hydrated"  // a pack was downloaded to the disk
	EventErased    EventKind = "erased"    // the object of a dropped pack was deleted
	EventFenced    EventKind = "fenced"    // the bucket belongs to another store; this one no longer changes it
	EventWaiting   EventKind = "waiting"   // Open is waiting to become the leader; Detail names the current one
	EventTookOver  EventKind = "took-over" // this machine has become the leader in a failover or handover
	EventLapsed    EventKind = "lapsed"    // the lease has expired, and appends wait for the bucket
	EventRenewed   EventKind = "renewed"   // an expired lease has been renewed
	EventKept      EventKind = "kept"      // a failover rolled back records or metadata changes here: see ListKept
	EventSnapshot  EventKind = "snapshot"  // a catalog snapshot was written
	EventPoisoned  EventKind = "poisoned"  // a write or fsync failed; unacknowledged records move to a new file
	EventReadOnly  EventKind = "read-only" // the store accepts no more appends
	EventFailed    EventKind = "failed"    // background work failed and will be retried
	EventDamage    EventKind = "damage"    // data is damaged, or an object is not what was uploaded; reported once
	EventLifecycle EventKind = "lifecycle" // a bucket lifecycle rule deletes or archives objects that are needed
	EventUpgraded  EventKind = "upgraded"  // the store now uses a newer format, which earlier versions refuse
	EventClock     EventKind = "clock"     // the wall clock went back by ten seconds or more
	EventExpired   EventKind = "expired"   // records beyond their streams' limits were trimmed
	EventHeld      EventKind = "held"      // too many records expired by age at once; they stay until confirmed
	EventSkipped   EventKind = "skipped"   // a consumer will not receive some records: see ConsumerInfo.Gaps
	EventCreated   EventKind = "created"   // a stream was created
	EventDeleted   EventKind = "deleted"   // a stream was deleted
)

// Event describes something that the store did or detected.
type Event struct {
	Kind   EventKind
	Time   time.Time // when it happened; for EventCreated the StreamInfo.Created of the stream
	File   uint64    // the journal file concerned; 0 if none
	Pack   uint64    // the pack concerned; 0 if none
	Detail string
	Err    error

	Stream   string // the stream that was created or deleted; "" if none
	StreamID uint32 // its StreamInfo.ID
}

// Stats are a store's counters since Open and its current sizes. HotBytes and WarmBytes are allocated bytes, as the
// file system counts them; each file counts with at least its size.
type Stats struct {
	Streams   int
	Files     int   // journal files, including prepared ones
	FileBytes int64 // their size
	HotBytes  int64 // used in the directory by everything except packs; HotBudget limits it
	HotBudget int64 // 0 if only the disk is the limit
	// HotNeeded is the part of HotBytes in files with records that are not in a pack yet. Most of the rest is freed
	// when its space is needed.
	HotNeeded int64
	// HotSpare is how much of HotBudget, or else of the disk, must be free for another journal file. With less, appends
	// soon fail.
	HotSpare   int64
	Packs      int    // on the disk or in the bucket
	ColdPacks  int    // those of Packs that are in the bucket
	ColdBytes  int64  // size of their objects
	WarmBytes  int64  // used by packs on the disk; WarmBudget limits it
	WarmBudget int64  // 0 if only the disk is the limit
	WarmNeeded int64  // the part of WarmBytes that is not yet uploaded; the rest is freed when needed
	Appends    uint64 // batches accepted
	Records    uint64 // records accepted
	Bytes      uint64 // bytes of frames accepted
	Rounds     uint64 // group commits: groups of frames written together
	Syncs      uint64 // fsyncs of journal files for those groups
	Unflushed  int64  // bytes accepted and not yet durable
	Sealed     uint64
	Recycled   uint64
	Cut        uint64 // journal files compressed into packs
	Merged     uint64 // packs written to replace others
	Dropped    uint64 // packs removed because nothing in them was needed
	Uploaded   uint64 // packs uploaded
	Bucket     bool   // whether packs are uploaded at all
	OnlyHere   OnlyHere
	// UploadErr is the error that currently prevents packs from being uploaded or evicted, or nil.
	UploadErr error
	// ReadErr and ListErr are the errors of the last attempt to read or list the bucket, and are kept for an hour.
	// EraseErr is the error that prevents obsolete objects from being deleted. Each becomes nil once a request of the
	// same kind has succeeded.
	ReadErr, ListErr, EraseErr error
	// BucketSeen is when the bucket last proved to be reachable and to belong to this store; zero if it has not since
	// Open. While nothing is uploaded, only CheckBucket contacts the bucket.
	BucketSeen time.Time
	Evicted    uint64 // packs removed from the disk that are in the bucket
	Erased     uint64 // objects of dropped packs deleted
	Hydrated   uint64 // packs downloaded to the disk
	Snapshots  uint64
	Poisoned   uint64
	Damage     int                  // entries that Store.Damaged lists now, except for failed writes
	Events     map[EventKind]uint64 // the number of events of each kind

	Keys, MaxKeys int64 // idempotency keys in use, and their limit; Keys is 0 until the first change after Open

	Expired       uint64         // records trimmed because of their streams' limits
	ExpiredBytes  int64          // their size, as Retention.MaxBytes counts it
	RetentionHeld *RetentionHeld // records that are due but held back; nil if there are none
	// Backup reports that the store is a backup without its own bucket, and has had no confirmed retention run.
	Backup bool

	Prepared   uint64 // journal files prepared
	Reused     uint64 // those made from recycled files, which fsync faster
	WouldBlock map[BlockKind]uint64
	Waiting    int      // appends that are blocked by backpressure now
	Pinned     []string // up to eight streams that keep space from being freed: see FullError

	Queues     Queues // pending background work
	Turns      uint64 // iterations of the background workers; constant while the store is idle
	MoverTurns uint64 // the same for the workers that access the bucket

	// Distributions since Open, times in nanoseconds.
	AppendTime  Histogram // durable appends and waits for durability, from call to return
	WriteTime   Histogram // writing a group commit
	SyncTime    Histogram // its fsync
	RoundBytes  Histogram // bytes written at once
	PrepareTime Histogram // preparing a journal file
	UploadTime  Histogram // uploading a pack, from when its start is recorded until its completion is
	HydrateTime Histogram // downloading a pack, from the first request until its completion is recorded
	CutTime     Histogram // compressing a journal file into a pack, including pauses for appends
	// MergeTime covers merging packs, including preparation and failed attempts. For a merge in the bucket, only its
	// start and end are counted.
	MergeTime    Histogram
	SealTime     Histogram // hashing and sealing a journal file, including pauses for appends
	SnapshotTime Histogram // writing a catalog snapshot
	RecycleTime  Histogram // retiring a journal file that has no needed records

	// How long appends were blocked by backpressure, whether they were accepted in the end or not. Each append counts
	// once, under the last reason for which it waited. An append that is queued behind another has the other one's
	// reason.
	AdmissionTime Histogram // space in the budget or on the disk
	RolloverTime  Histogram // the next journal file to be ready
	FlushTime     Histogram // accepted bytes to become durable

	// PauseTime is how long the store paused between group commits, to slow appends to the speed of compression when
	// space ran short. Each pause counts once, however many appends it delayed.
	PauseTime Histogram
}
