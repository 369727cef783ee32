// Package admit answers an append or a decision that needs another hot file: with the reason why there is none, or with
// a mark to wait for. It hides the facts about room, which attempts are asked for, and when the keeper is woken.
// docs/dev/admission.md draws its states.
//
// # Words
//
// An attempt is one try of the coordinator's keeper to prepare a hot file. Relief is running or pending work that may
// give room back. A look is one time that the keeper finds out whether there is relief. A large file is one for a batch
// that does not fit into the files that stand ready.
//
// # Concurrency
//
// A Gate has no lock, does no I/O and reads no clock. The journal calls it with its own mutex held. The marks in
// answers are for any goroutine.
package admit

import "github.com/aof2/aof/internal/mark"

// State says whether there is room for another hot file, and if not, whether there may be some later.
type State uint8

// The states of a Gate.
const (
	HasRoom        State = iota // the last attempt made a file, or a file was recycled since
	WaitsForKeeper              // the last attempt found no room, and the keeper is about to give some back
	WaitsForOthers              // the last attempt found no room, and a seal, a cut, a merge or the mover has to end first
	TriesSmaller                // nothing gives room back, and a smaller file has not been tried
	Full                        // nothing gives room back, and the smallest file has found none
	Broken                      // the last attempt failed for another reason than room
)

var stateNames = [...]string{"HasRoom", "WaitsForKeeper", "WaitsForOthers", "TriesSmaller", "Full", "Broken"}

func (s State) String() string { return stateNames[s] }

// Phase is how far a life has got.
type Phase uint8

// The phases, in their order.
const (
	Idle    Phase = iota // no attempt of this life has succeeded
	Tidying              // only the decisions of the keeper are accepted, which give room back
	Active               // appends are accepted
)

// Lack is the kind of room that a failed attempt did not find.
type Lack uint8

// The kinds of room.
const (
	Nothing    Lack = iota // the attempt succeeded, or failed for another reason
	DiskRoom               // other programs may free some without notice, so another attempt is worthwhile
	BudgetRoom             // the budget is used up, or too much waits to be cut; only the store can change either
)

// Relief is the worker whose running or pending work may give room back. The order matters: see ExpectRelief.
type Relief uint8

// The sources of relief.
const (
	Nobody Relief = iota
	Keeper        // or the keeper has not looked yet; it makes an attempt that is asked for after that work
	Others        // the sealer, cutter, merger or mover; an attempt is of no use until their work has ended
)

// Size is the kind of file that an attempt has tried.
type Size uint8

// The kinds of file.
const (
	Smallest     Size = iota // the smallest file that appends get
	NotSmallest              // a file of the wanted size: while there is relief, no smaller one is made
	ForDecisions             // a file that may take the room that is kept for decisions
)

// Outcome is the result of an attempt. The zero Outcome is a success.
type Outcome struct {
	Err   error
	Lack  Lack
	Tried Size
}

// Config is what a Gate works with.
type Config struct {
	Changed      *mark.Mark // the gate counts it up to wake the keeper
	WaitWhenFull bool       // appends wait in the state Full, and are not refused
}

// Gate is the admission of one journal. It must not be copied.
type Gate struct {
	cfg    Config
	tries  mark.Mark // counts the attempts that have ended; Done and Replaced also advance it to end waits
	looked mark.Mark // counts the keeper's looks that a caller has waited for: see NextLook

	facts
	blocked [Lapsed + 1]uint64 // counts the answers that told to wait, by Block
}

// facts are all that answers depend on, beside the counts of the marks.
type facts struct {
	phase       Phase
	last        Outcome
	relief      Relief
	attempt     attempt
	decision    decision
	owed        owed
	large       large
	outsideLine int // callers outside the line that waitInFull or NoLarge has told to wait since the last attempt
	inLine      int // appends in the line
}

// attempt is where the attempts to prepare a file stand.
type attempt uint8

const (
	running attempt = 1 << iota // an attempt is being made
	asked                       // a further attempt has to begin; the running one does not count
)

// decision has the facts about a file for decisions.
type decision uint8

const (
	wanted decision = 1 << iota // a decision was refused for want of a file
	stuck                       // an attempt for one has failed, and nothing has given room back since
)

// owed is the keeper's duties to callers that wait.
type owed uint8

const (
	anAttempt owed = 1 << iota // make an attempt as soon as the relief is no longer Others
	aLook                      // advance the mark looked at the next look
	diskPolls                  // poll the disk; the keeper does so already, or has been woken to begin
)

// large has the facts about a large file. An attempt for one has an outcome of its own, beside facts.last.
type large struct {
	wanted int64 // the size that is asked for, 0 for none
	size   int64 // the size that the last attempt for a large file has tried
	last   Outcome
}

// New returns the gate of a life that has not asked for a file yet.
func New(cfg Config) *Gate { return &Gate{cfg: cfg} }

// State is the state that the facts add up to.
func (g *Gate) State() State {
	switch {
	case g.last.Err == nil:
		return HasRoom
	case g.last.Lack == Nothing:
		return Broken
	case g.relief == Keeper:
		return WaitsForKeeper
	case g.relief == Others:
		return WaitsForOthers
	case g.last.Tried == NotSmallest:
		return TriesSmaller
	}
	return Full
}

// Phase is how far the life has got.
func (g *Gate) Phase() Phase { return g.phase }

// Last is the outcome of the last attempt. It is a success if a file was recycled since.
func (g *Gate) Last() Outcome { return g.last }

// LacksRoom reports whether the last attempt found no room.
func (g *Gate) LacksRoom() bool { return g.last.Lack != Nothing }

// LacksLarge is the size of a large file that could not be prepared, 0 for none.
func (g *Gate) LacksLarge() int64 {
	if g.large.last.Err == nil {
		return 0
	}
	return g.large.size
}

// ReliefExpected reports whether running or pending work may give room back.
func (g *Gate) ReliefExpected() bool { return g.relief != Nobody }

// LookAwaited reports whether a caller that was refused room waits for the keeper to look for relief.
func (g *Gate) LookAwaited() bool { return g.owed&aLook != 0 }

// DecisionsStuck reports whether an attempt for a decision has failed, and nothing has given room back since.
func (g *Gate) DecisionsStuck() bool { return g.decision&stuck != 0 }

// Untried reports whether this life has begun no attempt.
func (g *Gate) Untried() bool { return g.phase == Idle && g.attempt&running == 0 && g.last.Err == nil }

// Blocked counts the answers that told to wait for reason b.
func (g *Gate) Blocked(b Block) uint64 { return g.blocked[b] }

// End ends all waits, present and future. Any goroutine may call it.
func (g *Gate) End() {
	g.tries.End()
	g.looked.End()
}

func (g *Gate) wakeKeeper() { g.cfg.Changed.Advance(g.cfg.Changed.At() + 1) }
