package sched

// ActionKind is a kind of job on the local disk. The coordinator does these jobs.
type ActionKind uint8

// The kinds of action whose results the mover reads, each with the reason for it. The coordinator defines the others.
const (
	Sleep    ActionKind = iota // do nothing until something changes
	Activate                   // the first append of this instance waits
	Prepare                    // appends will soon need another file
	Seal                       // a file is complete
	Cut                        // a sealed file is in no pack yet, or its pack has no intact copy
	Evict                      // a pack is in the bucket too, and its room is needed for another

	MostActionKinds ActionKind = 16 // for which Status has space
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
