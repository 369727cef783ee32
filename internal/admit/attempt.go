package admit

// What the keeper asks of the gate, and what it tells it.

// Plan is what an attempt is made for.
type Plan struct {
	Decision bool  // a decision waits for the file
	Shrinks  bool  // nothing gives room back, so a smaller file is better than none
	Large    int64 // the file must have that size at least; 0 if any will do
}

// Asked reports whether an attempt was asked for.
func (g *Gate) Asked() bool { return g.attempt&asked != 0 }

// WantsFile reports whether an attempt is due. missing says that fewer files stand ready than should. An attempt that has failed is repeated
// only if somebody asks.
func (g *Gate) WantsFile(missing bool) bool {
	return missing && (g.last.Err == nil || g.Asked()) || g.large.wanted > 0
}

// DecisionWaits reports whether a decision was refused for want of a file.
func (g *Gate) DecisionWaits() bool { return g.decision&wanted != 0 }

// Rouse asks for the first attempt of a life.
func (g *Gate) Rouse() {
	if g.phase == Idle {
		g.ask()
	}
}

// ask asks for an attempt that begins behind this call, and returns the count of attempts at which it has ended.
func (g *Gate) ask() uint64 {
	if !g.Asked() {
		g.attempt |= asked
		g.wakeKeeper()
	}
	return g.nextBegun()
}

// nextBegun is the count of attempts at which one has ended that has not begun yet.
func (g *Gate) nextBegun() uint64 {
	if g.attempt&running != 0 {
		return g.tries.At() + 2
	}
	return g.tries.At() + 1
}

// Begin notes that an attempt begins. Done or Activated must follow.
func (g *Gate) Begin() Plan {
	p := Plan{Decision: g.DecisionWaits(), Shrinks: g.relief == Nobody, Large: g.large.wanted}
	g.attempt, g.large.wanted = running, 0
	g.decision &^= wanted
	g.owed &^= anAttempt
	return p
}

// Done notes what became of an attempt, and tells the callers that wait for it. large is what became of the size that the plan names.
func (g *Gate) Done(p Plan, o, large Outcome) {
	if o.Err != nil && g.last.Err == nil || large.Err != nil && g.large.last.Err == nil {
		g.relief = max(g.relief, Keeper) // it has not looked yet for what may give room back
	}
	if p.Large > 0 {
		g.large.size, g.large.last = p.Large, large
	}
	gaveUp := o.Err != nil && o.Tried == ForDecisions && !g.Hopeless()
	ended := uint64(1)
	switch {
	case o.Err == nil:
		if g.Asked() { // no attempt may follow, and this file is what was asked for
			ended++
		}
		g.attempt, g.decision = 0, 0
	case gaveUp:
		g.decision |= hopeless
	}
	g.attempt &^= running
	g.last, g.unlined = o, 0
	if o.Err == nil || gaveUp { // any other failure is no change, or all that has failed would be tried again without end
		g.wakeKeeper()
	}
	g.tries.Advance(g.tries.At() + ended)
}

// Tidy begins the phase in which only the keeper decides. Activated ends it.
func (g *Gate) Tidy() { g.phase = Tidying }

// Activated is Done for the first attempt of a life, which tries a file for decisions whoever waits.
func (g *Gate) Activated(o Outcome) {
	o.Tried = ForDecisions
	g.Done(Plan{}, o, Outcome{})
	if o.Err == nil {
		g.phase, g.relief = Active, max(g.relief, Keeper)
		return
	}
	g.phase, g.relief = Idle, Nobody
	g.wakeKeeper()
}

// Replaced tells the callers that wait that a file stands ready again, which was made outside of an attempt.
func (g *Gate) Replaced() { g.tries.Advance(g.tries.At() + 1) }

// Hope notes that something has happened that may lead to more room. The keeper looks.
func (g *Gate) Hope() {
	g.relief = max(g.relief, Keeper)
	g.wakeKeeper()
}

// Roomier notes that there may be more room than the last attempt has found.
func (g *Gate) Roomier() {
	g.decision &^= hopeless
	if g.Short() {
		g.attempt |= asked
	}
	g.largeAgain()
	g.Hope()
}

// Recycled notes that a file has become free.
func (g *Gate) Recycled() {
	g.last.Err, g.last.Lack = nil, Nothing
	g.largeAgain()
	g.Hope()
}

// Retry asks for another attempt, also for a large file that has found no room.
func (g *Gate) Retry() {
	g.largeAgain()
	g.ask()
}

func (g *Gate) largeAgain() {
	if g.large.last.Err != nil {
		g.large.wanted, g.large.last = g.large.size, Outcome{}
	}
}

// Looked tells what the keeper has found when the count of changes was seen. Nobody counts only if nothing has changed since.
func (g *Gate) Looked(r Relief, seen uint64) {
	if r != Nobody || g.cfg.Changed.At() == seen {
		g.relief = r
	}
	if g.owed&aLook != 0 {
		g.owed &^= aLook
		g.looked.Advance(g.looked.At() + 1)
	}
	if g.owed&anAttempt != 0 && g.relief != Others {
		g.owed &^= anAttempt
		g.Retry()
		g.wakeKeeper() // the attempt may have been asked for before, and have failed since
	}
}

// AwaitsDisk reports whether appends wait for the disk to have room, so that the keeper has to look at it. If not, the keeper is woken when they do.
func (g *Gate) AwaitsDisk() bool {
	awaits := g.cfg.WaitWhenFull && (g.last.Lack == DiskRoom || g.large.last.Err != nil) && g.awaited()
	if g.owed &^= theDisk; awaits {
		g.owed |= theDisk
	}
	return awaits
}
