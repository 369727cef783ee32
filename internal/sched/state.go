package sched

import (
	"time"

	"github.com/aof2/aof/internal/catalog"
)

// State is the state that the workers share with each other and with callers. An id of 0 means none.
type State struct {
	Status
	Requests
	ActionCount, MoveCount uint64 // the jobs that have ended, including failures

	// The running jobs:
	Sealing   bool   // a file is being sealed; it holds its space until the sealer closes it
	Cutting   uint64 // the file that is being compressed
	Recutting uint64 // the pack that is being rebuilt from its file
	Mending   bool   // a file or a pack is being examined for a repair
	Sending   uint64 // the pack that is being uploaded
	Repaired  bool   // that pack has got a new file since its upload began
	Hydrating uint64 // the pack that is being hydrated, until its file can be read
	Merges    Merges

	Displaces uint64 // the pack to evict for Status.Wants, as of the last time that the keeper was woken for it

	// The bucket:
	Unmounted       bool            // Fenced only says that no manifest was found yet: a disk may be mounted later
	BucketSeen      Moment          // when the bucket has last proved to be reachable and this store's
	ToConfirmBucket bool            // a worker waits for that proof
	ToConfirm       []uint64        // packs to remove once the bucket confirms their objects, in the order of asking
	Unanswered      int             // failed confirmations since the bucket last responded
	Emptied         map[uint64]bool // dropped packs whose objects were to be emptied, and whether they were
	// Confirmed is when this instance last uploaded or confirmed each pack's object. A read does not count: the object
	// may have been retrieved from an archive for a few days only.
	Confirmed map[uint64]Moment

	// The health of packs:
	RetryLost  time.Time            // when lost packs that may be intact are retried, zero if there are none
	Lost       map[uint64]error     // packs that cannot be read for their upload, and why
	Rechecked  map[uint64]bool      // packs whose objects were checked since they became suspect
	SkipUntil  map[uint64]time.Time // until when the bucket is not asked about a pack, after a failed request
	Bound      map[uint64]error     // packs that stay because their objects cannot be read, and why that is
	FetchAfter map[uint64]time.Time // until when packs that could not be fetched are not repaired
	Beyond     map[uint64]bool      // packs whose objects are missing or beyond repair: only a wish fetches them
	Recut      map[uint64]bool      // packs that this instance has rebuilt from their files, or failed to
	Refilled   map[uint64]bool      // packs without a journal file for which the source was asked
	Rescued    map[uint64]bool      // packs that were rebuilt with records from the journal tail

	// The health of journal files:
	Uncut    map[uint64]Uncut // sealed files that could not be compressed
	Searched map[uint64]bool  // files that this instance has searched for records that their packs lack
	Harmed   map[uint64]bool  // damaged files; each is removed once its pack has all records that are sought
	Unlisted map[uint64]bool  // damaged files that may hold streams deleted before the file was sealed
	Yields   map[uint64]bool  // files that may be removed although their packs lack records
}

func newState() State {
	return State{
		Emptied: map[uint64]bool{}, Confirmed: map[uint64]Moment{},
		Lost: map[uint64]error{}, Rechecked: map[uint64]bool{}, SkipUntil: map[uint64]time.Time{},
		Bound: map[uint64]error{}, FetchAfter: map[uint64]time.Time{}, Beyond: map[uint64]bool{},
		Recut: map[uint64]bool{}, Refilled: map[uint64]bool{}, Rescued: map[uint64]bool{},
		Uncut: map[uint64]Uncut{}, Searched: map[uint64]bool{}, Harmed: map[uint64]bool{},
		Unlisted: map[uint64]bool{}, Yields: map[uint64]bool{},
	}
}

// Merges is the merger's state that other goroutines read.
type Merges struct {
	ID       uint64     // the pack that is being merged on the local disk
	From     []uint64   // the packs that it is made of
	InBucket uint64     // the pack that is being merged in the bucket; its object is not erased meanwhile
	Frees    bool       // packs are to be merged, which frees space
	Alone    bool       // when the merger last checked, packs could only be kept on the local disk
	Waiting  int        // packs that are to become one
	Replaced []Replaced // packs that were merged and are to be removed
	Unwanted uint64     // the journal file that keeps a pack from being rewritten
}

// Replaced is a pack that a merged pack has replaced.
type Replaced struct {
	Pack  uint64
	Ended <-chan struct{} // closed when the pack has no readers left
}

// Uncut is why a sealed file could not be compressed. Other files come first.
type Uncut struct {
	Err   error
	Final bool // the file does not verify: only a repair or the next instance tries it again
}

// CanRecut reports whether a pack is still needed, its journal file exists, and this instance has not rebuilt it yet.
func (st *State) CanRecut(cat *catalog.Catalog, pack uint64, f catalog.PackFile) bool {
	hot, there := cat.File(f.File)
	return f.Needed && there && hot.Pack == pack && !st.Recut[pack]
}
