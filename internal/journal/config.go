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
	decisionRoom     = 8 << 10   // kept for decisions at the end of the open file until the next one is prepared
	backgroundRoom   = 2 << 10   // of that, for those that say what is given up: trims that free little must not keep it from being said
	maxRolled        = 16        // complete files that may wait for their seal
	easyRolled       = 12        // as long as there are no more of them, sealing gives way to appends
	leastBuffer      = 64 << 10  // what a round gathers in at first
	mostBuffer       = 1 << 20   // and what it gathers in when it is large; both are smaller where files are
	keepBuffers      = 64 << 20  // of what rounds have gathered in is kept for later ones, or less where Go has a limit of memory
	keepStretches    = 64 << 10  // a round's stretches are taken over by the next one up to so many
	writeBytes       = 256 << 10 // of a round are completed and written at once
	leastPieces      = 16        // that fill a file: in small ones they are smaller
	blockBytes       = 4 << 10   // of a file system, at least
	leastAhead       = 16 << 10  // are written with zeros behind the first small round in a file, so that the first append of a life is quick
	aheadBytes       = 256 << 10 // and behind later ones: twice as much each time up to this
	beginBytes       = 2 << 20   // are written before the disk is asked to begin with them: each request costs as much as it takes to write 128 KiB
	paceBytes        = 512 << 10 // what is hashed at once while a file is sealed
)

// Config is what a journal needs from its store.
type Config struct {
	FS           fsys.FS
	Room         *budget.Disk // that FS is, when there is a budget to be kept; else nil
	Lock         fsys.Held    // of the store; nil where nobody can take it away
	FileSize     int64        // of the largest hot file
	FirstSize    int64        // of the first files; 0 is what suits a new store
	UsualSize    int64        // of the largest that is made unless a batch needs a larger one; 0 is FileSize
	MaxUnflushed int64
	WaitWhenFull bool // records that find no room are refused with Admission, also when nothing makes any
	Now          func() time.Time
	SharedNow    bool // appends in one millisecond may share a reading of it
	Random       func() uint64
	Event        func(Event)
	Yield        func() // lets others run first; nil is runtime.Gosched
	Repeats      bool   // a simulation needs the same order of reads each time

	// DurableOnly leaves out what no frame says was synced: for a view of a
	// journal that somebody is writing to.
	DurableOnly bool
	// Told is how far a journal is durable that somebody is writing to, beyond what
	// its frames say. It is the last that Tell was given.
	Told Reach
	// Tell is told how far the journal is durable where no frame can say so. It may
	// be nil.
	Tell func(Reach)
	// DecidedToo takes what was decided for durable, and what lies before that,
	// also where no frame says so: what it gave up was found to be missing.
	DecidedToo bool
}

// Reach is a place in the journal. Everything before it is durable.
type Reach struct {
	File uint64
	End  int64 // in it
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
	NoRoom      // the disk has no room for what has been accepted: it is written once there is some
	Sidestepped // a hot file is damaged, and the records are read from below
	Damaged     // something does not verify that was not read at open
	Upgraded    // the store was changed in a format that earlier versions refuse, for the first time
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
)

var (
	// ErrClosed says that the journal has been closed.
	ErrClosed = read.ErrClosed
	// ErrReadOnly says that the journal takes no more frames; it wraps why.
	ErrReadOnly = errors.New("journal: read-only")
	// ErrFull says that there is no room for another hot file.
	ErrFull = errors.New("journal: no room for another hot file")
	// ErrGone says that the lane's stream has been deleted.
	ErrGone = read.ErrGone
	// ErrTooLarge says that a frame can never fit into a hot file.
	ErrTooLarge = errors.New("journal: batch too large for a hot file")
	// ErrVersion says that a newer version of this package wrote the files.
	ErrVersion = segment.ErrVersion
)

// What a roll frame and a mark frame take.
var (
	rollBytes = int64(len(segment.AppendRoll(nil, 0, 0, 0)))
)
