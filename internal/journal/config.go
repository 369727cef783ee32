package journal

import (
	"errors"
	"time"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Dir is the directory of the hot files.
const Dir = "journal"

// Limits of the package's own queues.
const (
	maxPoisonRetries = 3         // files that may fail in a row before the journal gives up
	decisionRoom     = 8 << 10   // bytes kept for decisions at the end of the open file until the next is prepared
	backgroundRoom   = 2 << 10   // the part of decisionRoom for decisions that give files up: small trims must not use it
	maxRolled        = 16        // complete files that may wait for their seal
	easyRolled       = 12        // up to this many complete files, sealing gives way to appends
	leastBuffer      = 64 << 10  // size of a round's first buffer
	mostBuffer       = 1 << 20   // size of a large round's buffers; both sizes are smaller for small files
	keepBuffers      = 64 << 20  // bytes of buffers kept for later rounds; fewer if Go has a memory limit
	keepSpans        = 64 << 10  // the next round reuses a round's list of spans up to this capacity
	writeBytes       = 256 << 10 // bytes of a round that are completed and written at once
	leastWrites      = 16        // a file takes at least this many writes to fill: small files get smaller writes
	blockBytes       = 4 << 10   // the smallest block size of a file system
	leastAhead       = 16 << 10  // zeros written after a file's first small round; few, so a life's first append is quick
	aheadBytes       = 256 << 10 // the zeros written after later small rounds double each time, up to this
	beginBytes       = 2 << 20   // bytes written before each writeback request; a request costs as much as writing 128 KiB
	paceBytes        = 512 << 10 // bytes hashed at once while a file is sealed
)

// Config is what a journal needs from its store.
type Config struct {
	FS           fsys.FS
	Budget       *budget.Disk // FS as an account of space, also without a limit (see HasBudget); nil checks no room
	Lock         fsys.Held    // the store's lock; nil if it cannot be lost
	FileSize     int64        // of the largest hot file
	FirstSize    int64        // of the first files; 0 is what suits a new store
	UsualSize    int64        // of the largest file that is made unless a batch needs more; 0 means FileSize
	MaxUnflushed int64
	WaitWhenFull bool // appends to a full journal get a *BlockError with Admission instead of ErrFull
	Now          func() time.Time
	SharedNow    bool // appends in one millisecond may share a reading of Now
	Random       func() uint64
	Event        func(Event)
	Yield        func() // lets other goroutines run first; nil means runtime.Gosched
	Repeats      bool   // a simulation needs the same order of reads each time

	// DurableOnly leaves out data that no frame reports as synced. It is for a view of a journal that is being written to.
	DurableOnly bool
	// Told is how far a journal that is being written to is durable, beyond what its frames say. It is the last value that
	// the writing journal passed to Tell.
	Told Reach
	// Tell is called with how far the journal is durable when no frame can record that. It may be nil.
	Tell func(Reach)
	// DecidedToo treats every decision, and all data before it, as durable even if no frame says so. It is for a view that
	// misses a file: such a decision may have given the file up.
	DecidedToo bool
}

// Reach is a position in the journal. Everything before it is durable.
type Reach struct {
	File uint64
	End  int64 // offset in File
}

// Event is something the journal did or met.
type Event struct {
	Kind   EventKind
	File   uint64
	Detail string
	Err    error
	Damage *read.Damage // of Damaged and Sidestepped
}

// EventKind names an Event.
type EventKind uint8

// The events of a journal.
const (
	Prepared EventKind = iota + 1
	Rolled
	Sealed
	Recycled
	Poisoned
	ReadOnly
	ClockWentBack
	NoRoom      // the disk has no room for accepted frames: they are written once it has
	Sidestepped // a hot file is damaged, and its records are read from a pack; without Damage: it was repaired
	Damaged     // data that was not read at open does not verify
	Upgraded    // the store was first changed in a format that earlier versions refuse
)

// The answers of admission.
type (
	// Block is why an append has to wait.
	Block = admit.Block
	// BlockError refuses an append that had no effect, and says what to wait for.
	BlockError = admit.BlockError
	// StaleError refuses an append because the last attempt to prepare a file failed.
	StaleError = admit.StaleError
)

// The reasons to wait.
const (
	Rollover  = admit.Rollover
	Flush     = admit.Flush
	Admission = admit.Admission
	Lapsed    = admit.Lapsed
)

var (
	// ErrClosed says that the journal has been closed.
	ErrClosed = read.ErrClosed
	// ErrReadOnly says that the journal takes no more frames; it wraps why.
	ErrReadOnly = errors.New("journal: read-only")
	// ErrFull says that there is no room for another hot file, or that too much waits to be cut: see HeldError.
	ErrFull = errors.New("journal: no space for another journal file")
	// ErrGone says that the lane's stream has been deleted.
	ErrGone = read.ErrGone
	// ErrTooLarge says that a frame can never fit into a hot file.
	ErrTooLarge = errors.New("journal: batch too large for a journal file")
	// ErrVersion says that a newer version of this package wrote the files.
	ErrVersion = segment.ErrVersion
)

// rollBytes is the size of a roll frame.
var rollBytes = int64(len(segment.AppendRoll(nil, 0, 0, 0)))
