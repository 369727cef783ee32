package sched

// ActionKind is a kind of job on the local disk. The coordinator does these jobs.
type ActionKind uint8

// The kinds of action, each with the reason for it.
const (
	Sleep       ActionKind = iota // do nothing until something changes
	Activate                      // the first append of this life waits
	Prepare                       // appends will soon need another file
	Seal                          // a file is complete
	Retain                        // streams may hold more than their limits allow
	Recycle                       // a file has no live records, or they are in a pack too and room is short
	Drop                          // a pack holds nothing that is needed
	Remove                        // a merged pack has replaced a pack, which has no readers left
	Release                       // the files that are kept for appends are to be removed
	Evict                         // a pack is in the bucket too, and its room is needed for another
	Cut                           // a sealed file is in no pack yet, or its pack has no intact copy
	Roll                          // only ending the open file can free room
	Snapshot                      // many decisions follow the last snapshot, or a dead file waits for a new one
	Merge                         // packs have become many and small, or half of one is dead
	ActionKinds                   // the number of kinds
)

// MoveKind is a kind of job on the bucket. The mover does these jobs.
type MoveKind uint8

// The kinds of move, the most urgent first, each with the reason for it.
const (
	Rest          MoveKind = iota // nothing: until something changes
	Look                          // it is not known what the bucket has been told
	Confirm                       // the bucket is to confirm a pack
	Visit                         // a caller wants to know whether the bucket is there
	Probe                         // before the first change in this life: does the bucket do what the store relies on?
	Claim                         // the probe has passed: the bucket is to be taken
	Ship                          // decisions are waiting to be shipped
	ConfirmBucket                 // the bucket is to show that it is there and still this store's
	Upload                        // a pack has no object
	Erase                         // the object of a dropped pack is still there, or an old snapshot
	Hydrate                       // an evicted pack is wanted on the disk
	Arrive                        // the store has come from elsewhere: no move, but an event
	MoveKinds                     // the number of kinds
)
