package sched

import "time"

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

	Packs     Table[PackStatus]
	Files     Table[FileStatus]
	RetryLost time.Time // when lost packs that may be intact are retried, zero if there are none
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
