package mover

import "github.com/aof2/aof/internal/sched"

// Move is something the mover can do next: work on the bucket.
type Move struct {
	Kind Kind
	Pack uint64 // the pack that the move is about, 0 for none
}

// Kind names a Move.
type Kind = sched.MoveKind

// The kinds of moves, most urgent first.
const (
	Rest          = sched.Rest
	Look          = sched.Look
	Confirm       = sched.Confirm
	Visit         = sched.Visit
	Probe         = sched.Probe
	Claim         = sched.Claim
	Ship          = sched.Ship
	ConfirmBucket = sched.ConfirmBucket
	Upload        = sched.Upload
	Erase         = sched.Erase
	Hydrate       = sched.Hydrate
	Arrive        = sched.Arrive
	moves         = sched.MoveKinds
)

// State is all that the next move depends on.
type State struct {
	Fenced          bool   // the bucket has another owner, or is the wrong bucket
	Known           bool   // the last shipped decision is known, or nothing is owed to the bucket
	Seen            bool   // the bucket was looked at in this life, and may be taken
	Probed          bool   // the bucket has passed the probe in this life
	Claimed         bool   // the bucket was taken in this life
	ToVisit         bool   // a caller wants to know whether the bucket is there
	ToConfirm       uint64 // a pack that the bucket is to confirm, 0 when none
	ToConfirmBucket bool   // a local removal waits for proof that the bucket is there
	Owes            bool   // an upload, a drop or another decision is due to be shipped
	Lacks           bool   // the bucket may lack objects that have to be uploaded before the next ship
	ToUpload        uint64 // the oldest pack that is needed and has no object, 0 when none
	ToErase         uint64 // a dropped pack of which there may be an object, 0 when none
	ToClear         bool   // a caller waits for old snapshots to be deleted
	Failed          [moves]bool

	ToHydrate uint64 // the pack to be hydrated, for which there is room, 0 when none
}

// moveSet is kinds of moves, a bit for each.
type moveSet uint16

func (s moveSet) has(k Kind) bool { return s&(1<<k) != 0 }

// everyMove is the moves of all kinds.
const everyMove = ^moveSet(0)

// Plan returns the next move of a goroutine that makes the kinds of moves in does. It is a pure function, like the
// coordinator's plan.
//
// Shipping an upload comes before the next upload, so that losing the disk between two uploads loses only one of them.
// No object is erased while the bucket's head says that it is needed. If there is nothing to do, not even the head is
// read: an idle store sends no request, unless an object is in doubt and the bucket has not answered for it.
//
// Confirm and Visit change nothing and need no claim. A caller or the keeper waits for them, so they come first.
//
// The bucket is probed before the first change of each life, because the server may have been replaced since the last.
// Nothing is put into a bucket before its head has been read: the bucket may be another store's.
//
// Hydrating needs no claim, and goes on after another store has taken the bucket.
func Plan(s State, does moveSet) Move {
	m := planChange(s, does)
	if m.Kind == Rest && s.ToHydrate != 0 && does.has(Hydrate) {
		return Move{Kind: Hydrate, Pack: s.ToHydrate}
	}
	return m
}

// planChange says what to do next with the bucket itself.
func planChange(s State, does moveSet) Move {
	var m Move
	switch {
	case s.Fenced:
		return Move{}
	case !s.Known:
		m = Move{Kind: Look}
	case s.ToVisit && does.has(Visit):
		m = Move{Kind: Visit}
	case s.ToConfirm != 0 && !s.Failed[Confirm] && does.has(Confirm):
		m = Move{Kind: Confirm, Pack: s.ToConfirm}
	case s.Owes && !s.Lacks && !s.Failed[Ship]:
		m = Move{Kind: Ship}
	case s.ToConfirmBucket && !s.Failed[ConfirmBucket] && does.has(ConfirmBucket):
		m = Move{Kind: ConfirmBucket}
	// the owner takes the bucket for the uploader
	case s.ToUpload != 0 && !s.Failed[Upload] && (does.has(Upload) || !s.Claimed):
		m = Move{Kind: Upload, Pack: s.ToUpload}
	case (s.ToErase != 0 || s.ToClear) && !s.Owes && !s.Failed[Erase]:
		m = Move{Kind: Erase, Pack: s.ToErase}
	}
	if m.Kind > Claim && !s.Claimed {
		m = Move{Kind: s.before()}
	}
	if s.Failed[m.Kind] || !does.has(m.Kind) {
		return Move{}
	}
	return m
}

// before is the next of the moves that precede the first change to the bucket.
func (s *State) before() Kind {
	switch {
	case !s.Seen:
		return Look
	case !s.Probed:
		return Probe
	default:
		return Claim
	}
}
