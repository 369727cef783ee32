package admit

import "github.com/aof2/aof/internal/mark"

// Block is why a caller has to wait.
type Block uint8

// The reasons.
const (
	Rollover  Block = iota + 1 // no prepared file
	Flush                      // as much as allowed is accepted and not durable
	Admission                  // budget or disk have no room for another file
	Lapsed                     // the lease has run out
)

// BlockError refuses a call that had no effect. Trying again is worthwhile once Mark has reached Target.
type BlockError struct {
	Block  Block
	Mark   *mark.Mark
	Target uint64
}

func (e *BlockError) Error() string { return "journal: " + blocks[e.Block] }

// blocks are the texts of the reasons. They may stand in a log, as the reason why nothing is uploaded for now.
var blocks = [...]string{
	0:         "nothing is waited for",
	Rollover:  "the next journal file is not ready yet",
	Flush:     "waiting for accepted records to reach the disk",
	Admission: "waiting for space for another journal file",
	Lapsed:    "the lease has expired",
}

// StaleError refuses a call because the last attempt to prepare a file failed. That failure may be out of date, so
// another attempt was asked for. It has ended once Mark has reached Target. A caller that can wait tries once more
// then, and takes a second StaleError as final.
type StaleError struct {
	Err    error
	Mark   *mark.Mark
	Target uint64
}

func (e *StaleError) Error() string { return e.Err.Error() }

// Unwrap is why the attempt failed.
func (e *StaleError) Unwrap() error { return e.Err }

// Caller is the kind of call that needs a file.
type Caller uint8

// The callers.
const (
	Append     Caller = iota // an append that has not joined the line
	HeadOfLine               // the append at the head of the line
	Decision                 // it may give room back; in Full it waits for one attempt at the room for decisions
)

// NoFile answers a caller that needs a file while none stands ready. The answer is a *BlockError, a *StaleError, or the
// error of the last attempt. docs/dev/admission.md has the cases as a table.
func (g *Gate) NoFile(c Caller) error {
	if c == Decision && g.decision&wanted == 0 {
		g.decision |= wanted
		g.wakeKeeper()
	}
	// The room that is kept for decisions is still to try, or room may have come back since it was tried.
	keptUntried := c == Decision && (g.last.Tried != ForDecisions || !g.DecisionsStuck())
	switch s := g.State(); {
	case s == HasRoom:
		g.AskFirst()
		return g.NextAttempt(Rollover)
	case s == WaitsForOthers && !keptUntried:
		g.owed |= anAttempt
		return g.NextAttempt(Admission)
	case s == WaitsForOthers, s == WaitsForKeeper, s == TriesSmaller && c != Decision:
		return g.WaitFor(Admission, &g.tries, g.ask())
	case s == Broken: // gets the StaleError below
	// From here on the state is Full, or TriesSmaller for a decision.
	case c != Decision && g.cfg.WaitWhenFull:
		return g.waitInFull(c)
	case keptUntried:
		return g.WaitFor(Rollover, &g.tries, g.ask())
	case g.last.Lack == BudgetRoom && g.phase != Idle:
		// Only the store frees this room, and then it asks for an attempt. Without one, the failure is not out of date.
		if g.attempt == 0 {
			return g.last.Err
		}
		return g.NextAttempt(Admission)
	}
	return &StaleError{Err: g.last.Err, Mark: &g.tries, Target: g.ask()}
}

// waitInFull has an append wait until a trim, a deletion or another program makes room. It asks for no attempt.
func (g *Gate) waitInFull(c Caller) error {
	if c == Append {
		g.outsideLine++
	}
	// The keeper may be asleep without a timer. The first append that waits wakes it, so that it calls AwaitsDisk. So
	// does any append that finds the disk full and not polled.
	if c == Append && g.outsideLine == 1 || g.last.Lack == DiskRoom && g.owed&diskPolls == 0 {
		g.owed |= diskPolls
		g.wakeKeeper()
	}
	return g.NextAttempt(Admission)
}

// NoLarge answers a caller that needs a file of that size, while the next prepared file is smaller or is for decisions
// only. The first switch decides whether to ask for a file, and the second one chooses the answer.
func (g *Gate) NoLarge(c Caller, size int64) error {
	failed := g.large.last.Err != nil && size >= g.large.size                  // this size, or a smaller one, has failed
	final := failed && g.relief == Nobody && g.large.last.Tried != NotSmallest // like Full or Broken
	waits := final && c != Decision && g.cfg.WaitWhenFull
	switch {
	case failed && g.relief == Others:
		g.owed |= anAttempt
	case !waits && size > g.large.wanted:
		g.large.wanted = size
		g.wakeKeeper()
	}
	switch {
	case !failed:
		return g.WaitFor(Rollover, &g.tries, g.nextBegun())
	case final && !waits:
		return &StaleError{Err: g.large.last.Err, Mark: &g.tries, Target: g.nextBegun()}
	case c != HeadOfLine:
		g.outsideLine++
	}
	return g.WaitFor(Admission, &g.tries, g.nextBegun())
}

// WaitFor returns the answer that tells a caller to wait for a mark, and counts it. It does not wait.
func (g *Gate) WaitFor(b Block, m *mark.Mark, target uint64) error {
	g.blocked[b]++
	return &BlockError{Block: b, Mark: m, Target: target}
}

// NextAttempt returns the answer that tells a caller to wait until one more attempt has ended. It asks for none.
func (g *Gate) NextAttempt(b Block) error { return g.WaitFor(b, &g.tries, g.tries.At()+1) }

// NextLook returns a mark and its target, which is reached when the keeper has looked for relief again.
func (g *Gate) NextLook() (*mark.Mark, uint64) {
	g.owed |= aLook
	return &g.looked, g.looked.At() + 1
}

// Joined notes that an append has joined the line. It was refused before, and may have been counted in outsideLine.
func (g *Gate) Joined() { g.outsideLine, g.inLine = max(0, g.outsideLine-1), g.inLine+1 }

// Left notes that an append has left the line.
func (g *Gate) Left() { g.inLine-- }

// Recheck has the appends that wait for room ask again, because their stream may have been deleted.
func (g *Gate) Recheck() {
	if g.LacksRoom() && g.awaited() {
		g.ask()
	}
}

// awaited reports whether any append waits.
func (g *Gate) awaited() bool { return g.outsideLine > 0 || g.inLine > 0 }
