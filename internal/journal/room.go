package journal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/read"
)

// Room says how large the next hot file is, and whether the budget and the disk have room for it.
type Room struct {
	*core
	dir *Directory

	forPack atomic.Int64 // see LeaveForPacks
}

// Only decisions make room: a trim says which records are no longer needed, and further decisions give their files up.
// So decisions never wait for room in a budget. Nor do snapshots, without which no file is given up. Every other use of
// room is checked first:
//
//   - a hot file for appends, which leaves the room that is kept for decisions: see mustLeave;
//   - a recycled file that is made larger, and the files that are set aside for the next snapshots: see Fits;
//   - a new stream, for what snapshots take for it: see AdmitStream.
//
// A file for decisions is as small as they allow. It holds nothing else, so it can always be given up. So a store that
// was always held to its budget never exceeds it: decisions use the room that was left for them. If the budget was
// lowered, the small file for decisions and the following snapshots exceed it.

// HasBudget reports whether the hot files have a budget of their own.
func (rm *Room) HasBudget() bool { return rm.cfg.Budget != nil && rm.cfg.Budget.Limit() > 0 }

// keptForDecisions is the room that is kept for the first decision of the next life, which may find no prepared file.
// In a small budget it is a sixteenth of the budget.
func (rm *Room) keptForDecisions(room *budget.Disk) int64 {
	kept := min(leastFile, rm.cfg.FileSize)
	if limit := room.Limit(); limit > 0 {
		kept = min(kept, max(64<<10, limit/16))
	}
	return kept
}

// mustLeave is how much room must be left beside a new file of size bytes for appends. A killed process may leave no
// prepared file, and the next life needs one for the decisions that give room back. Without a budget, packs share the
// disk. There must then be room for the pack that the next file is cut into, or no file could be cut or given up.
func (rm *Room) mustLeave(size int64) int64 { return rm.mustLeaveIn(rm.cfg.Budget, size) }

func (rm *Room) mustLeaveIn(room *budget.Disk, size int64) int64 {
	if room.Limit() > 0 {
		return rm.keptForDecisions(room)
	}
	rm.mu.Lock()
	defer rm.mu.Unlock()
	for _, f := range rm.mu.files {
		if f.State() != read.StateMissing {
			size = max(size, f.Size())
		}
	}
	return rm.keptForDecisions(room) + size + rm.forPack.Load()
}

// LeaveForPacks says how much more room new files for appends leave to packs without a budget.
func (rm *Room) LeaveForPacks(bytes int64) { rm.forPack.Store(bytes) }

// checkKept returns an error if a budget no longer has the room that is kept for the first decision after a kill. Then
// even a recycled file is for decisions only.
func (rm *Room) checkKept(s sizes) error {
	if !rm.HasBudget() {
		return nil
	}
	return rm.cfg.Budget.Admit(0, rm.mustLeave(s.least))
}

// Fits returns an error unless the budget lets journal files and snapshots grow by so many bytes.
func (rm *Room) Fits(grow int64) error {
	if rm.cfg.Budget == nil {
		return nil
	}
	return rm.cfg.Budget.Fits(grow)
}

// mayGrow checks that a recycled file of from bytes may grow by more bytes. A small growth, like the end that sealing
// usually cuts off, only has to fit into the budget. A larger one has to leave as much room as a new file. Without a
// budget, so does one of the first files that more than doubles: a few of these would take a small disk's room for
// packs.
func (rm *Room) mayGrow(from, more int64) error {
	if rm.cfg.Budget == nil || more < leastFile && (rm.HasBudget() || more <= max(from, firstFile)) {
		return rm.Fits(more)
	}
	return rm.cfg.Budget.Admit(more, rm.mustLeave(more))
}

// AdmitStream refuses a new stream if it would take the room that is kept for decisions. more is how much the next
// snapshot needs beyond the room set aside for it. If room is being made, the error says when to ask again. Before the
// first decision of this life nothing is refused: files that Open has found may be removed first.
func (rm *Room) AdmitStream(more int64) error {
	if !rm.HasBudget() {
		return nil
	}
	err := rm.cfg.Budget.Fits(more + rm.mustLeave(0))
	rm.mu.Lock()
	defer rm.mu.Unlock()
	switch {
	case err == nil, rm.gate.Phase() != admit.Active, rm.mu.closing, rm.mu.fatal != nil: // TryDecide handles these
		return nil
	case more == 0 && rm.readyLocked() > 1: // no more room is needed, and appends have a prepared file
		return nil
	// the next attempt shows whether more room can be made
	case rm.gate.ReliefExpected(), rm.gate.State() == admit.HasRoom && rm.missingLocked() > 0:
		looked, next := rm.gate.NextLook()
		return rm.gate.WaitFor(Admission, looked, next)
	}
	return fmt.Errorf("%w, nor for the metadata of another stream: %w: trim or delete streams, or raise HotBudget",
		ErrFull, err)
}

// NextLook is for a caller that was refused room, for the journal or for packs. It returns nil if no running or pending
// work may give room back: the refusal is final. Otherwise the channel is closed when the coordinator has checked
// again.
func (rm *Room) NextLook() <-chan struct{} {
	rm.mu.Lock()
	defer rm.mu.Unlock()
	if !rm.gate.ReliefExpected() {
		return nil
	}
	looked, next := rm.gate.NextLook()
	return looked.Reached(next)
}

// leastNext is the size of the smallest further file that appends get.
func (rm *Room) leastNext() int64 { return rm.sizes(floorShrunk).least }

// LeastFree is how much of the budget or the disk has to be free for the smallest further file for appends.
func (rm *Room) LeastFree() int64 {
	if rm.cfg.Budget == nil {
		return 0
	}
	least := rm.leastNext()
	return rm.cfg.Budget.Wants(least, rm.mustLeave(least))
}

// WouldBeFull is Full for a journal that has made no attempt: a view, or a life before its first append. It computes
// whether a further file for appends exists or could be made. The caller supplies room because a view has no account of
// its own.
func (rm *Room) WouldBeFull(room *budget.Disk) error {
	rm.mu.Lock()
	prepared := len(rm.mu.prepared)
	rm.mu.Unlock()
	if prepared+rm.dir.Free() > 1 { // one is in reserve for decisions; after a kill, it is among the free files
		return nil
	}
	least := rm.leastNext()
	return prepareError(room.Admit(least, rm.mustLeaveIn(room, least)))
}

// Available is the hot budget, or what is free on the disk if that is less.
func (rm *Room) Available() int64 {
	room := int64(math.MaxInt64)
	if rm.cfg.Budget == nil {
		return room
	}
	if u, err := rm.cfg.Budget.Usage(); err == nil {
		room = u.Free
	}
	return min(room, cmp.Or(rm.cfg.Budget.Limit(), room))
}

// YieldToPacks removes a free file if that restores the room that new files leave to packs. Otherwise appends would
// take every file that a cut frees, while the packs grow, until there is no room for the next cut.
func (rm *Room) YieldToPacks() {
	if rm.cfg.Budget == nil || rm.HasBudget() {
		return
	}
	rm.dir.hold()
	defer rm.dir.release()
	var short *budget.Error
	if n := len(rm.dir.free); n > 0 && errors.As(rm.cfg.Budget.Look(0, rm.mustLeave(0)), &short) && short.Lacks() <= rm.dir.free[n-1].Size() {
		_ = rm.dir.dropNewest() // a file that cannot be removed is used again
	}
}

// AwaitsDisk reports whether appends wait for room on the disk. No signal announces room, so the keeper has to poll.
func (rm *Room) AwaitsDisk() bool {
	rm.mu.Lock()
	defer rm.mu.Unlock()
	return rm.gate.AwaitsDisk()
}

// LookAtDisk asks for another attempt to prepare a file if the disk has room for one.
func (rm *Room) LookAtDisk() {
	rm.mu.Lock()
	large := rm.gate.LacksLarge()
	rm.mu.Unlock()
	if least := cmp.Or(large, rm.leastNext()); rm.cfg.Budget != nil &&
		rm.cfg.Budget.Look(least, rm.mustLeave(least)) != nil {
		return
	}
	rm.mu.Lock()
	defer rm.mu.Unlock()
	rm.gate.Retry()
}

// Untried reports whether no file has been asked for in this life. Full then does not know whether there is room.
func (rm *Room) Untried() bool {
	rm.mu.Lock()
	defer rm.mu.Unlock()
	return rm.gate.Untried()
}

// Full returns why appends get no further file once the prepared ones are used up, nil if they may get one. It is for
// status reports: appends get their answer from the gate. Other programs free room on the disk without notice, so Full
// checks the disk.
func (rm *Room) Full() error {
	rm.mu.Lock()
	state, last := rm.gate.State(), rm.gate.Last()
	rm.mu.Unlock()
	if state != admit.Full && state != admit.TriesSmaller {
		return nil
	}
	if rm.cfg.Budget == nil || errors.As(last.Err, new(*HeldError)) {
		return last.Err
	}
	look := rm.cfg.Budget.Look
	if last.Lack == admit.BudgetRoom {
		look = rm.cfg.Budget.Admit
	}
	least := rm.leastNext()
	if err := look(least, rm.mustLeave(least)); err != nil {
		return prepareError(err)
	}
	// The smallest file seems to fit. The last failure still holds in two cases: the budget refused it, and the gate will
	// not try again by itself; or the disk has bytes, but no room for another file name.
	if u, err := rm.cfg.Budget.Usage(); last.Lack == admit.BudgetRoom && state == admit.Full || err == nil && u.NoNames {
		return last.Err
	}
	return nil
}

// SetRelief records which work may give room back, as the keeper found when the count of changes was seen.
func (rm *Room) SetRelief(r admit.Relief, seen uint64) {
	rm.mu.Lock()
	defer rm.mu.Unlock()
	rm.gate.SetRelief(r, seen)
}

// RetryWithMoreRoom notes that there may be room for appends again, and has a failed attempt repeated.
func (rm *Room) RetryWithMoreRoom() {
	rm.mu.Lock()
	defer rm.mu.Unlock()
	rm.gate.RetryWithMoreRoom()
}

// Pressed reports whether a hot file whose records are in a pack should be recycled for the next file: no file is free,
// and the budget or the disk has no room for a new one. With spare, it is enough that a new file would be too large to
// fill with zeros: a file that was written before syncs faster.
func (rm *Room) Pressed(spare bool) bool {
	rm.mu.Lock()
	short := rm.gate.LacksRoom() || rm.gate.LacksLarge() > 0
	rm.mu.Unlock()
	if short || rm.cfg.Budget == nil {
		return short
	}
	size := rm.sizes(floorWanted).wanted
	return rm.dir.Free() == 0 && (spare && size > fillBytes || rm.cfg.Budget.Admit(size, rm.mustLeave(size)) != nil)
}

// FurtherRoom is how many bytes of further files appends can get. It counts the free files, the copies (files whose
// records are in packs too), and the files that fit into the budget or onto the disk.
func (rm *Room) FurtherRoom(copies int) int64 {
	size := rm.sizes(floorWanted).wanted
	room := int64(rm.dir.Free()+copies) * size
	if r := rm.cfg.Budget; r != nil {
		room += r.Left(rm.mustLeave(size)) / size * size
	}
	return room
}
