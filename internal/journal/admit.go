package journal

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/aof2/aof/internal/admit"
)

// Whether a frame has room follows from the newest slot and the files that stand ready. Where it has none, the gate says what the caller hears.

// GoneLocked marks a lane as deleted: no frame of it follows. It is for the accepted
// function of the decision that deletes the stream. Who waits for room may wait for
// that lane, and would for ever where nothing gives any back: those in the line are let
// go, and for its head, and who waits without a place in it, another attempt to prepare
// a file is made.
func (j *Journal) GoneLocked(l *Lane) {
	l.gone = true
	j.dismissLocked(l)
	j.gate.Recheck()
}

// roomyLocked reports whether admitLocked would find room for n bytes of the lane as most
// appends do: nobody waits, the newest slot has room for them, and behind it a file stands
// ready. It is false where a closer look is needed.
func (j *Journal) roomyLocked(l *Lane, n int64) bool {
	m := &j.mu
	return j.gate.Phase() == admit.Active && !m.closing && m.fatal == nil && m.line.head == nil && !l.gone &&
		!m.slot.spared && m.unflushed+n <= j.cfg.MaxUnflushed && len(m.prepared)-m.unbound > 1 && m.slot.fits(n, true)
}

// admitLocked finds room for n bytes of the lane, or says why there is none. w is
// the place in the line of who asks.
func (j *Journal) admitLocked(l *Lane, n int64, w *Waiter) error {
	err := j.roomLocked(l, n, w)
	if b, ok := err.(*BlockError); ok && w != nil { //nolint:errorlint // it is made below, and not wrapped
		w.block = b.Block
	}
	return err
}

func (j *Journal) roomLocked(l *Lane, n int64, w *Waiter) error {
	switch {
	case j.mu.closing:
		return ErrClosed
	case j.mu.fatal != nil:
		return j.mu.fatal
	case l.gone:
		return ErrGone
	case j.mu.line.head != w && j.mu.line.head != nil && l.Ordinal != 0:
		return j.behindLocked()
	case !j.activeLocked():
		return j.gate.NoFile(caller(l, w))
	case j.gate.Phase() == admit.Tidying && l.Ordinal != 0:
		return j.gate.NextAttempt(Rollover)
	case j.mu.unflushed > 0 && j.mu.unflushed+n > j.cfg.MaxUnflushed:
		return j.gate.Wait(Flush, &j.durable, j.durable.At()+1)
	case j.hasRoomLocked(l, n):
		if l.Ordinal != 0 {
			j.mu.refused = 0
		}
		return nil
	case n > BatchRoom(j.cfg.FileSize):
		return fmt.Errorf("%w: a frame of %d bytes, where files have room for %d", ErrTooLarge, n, BatchRoom(j.cfg.FileSize))
	case !j.readyLocked(l):
		if l.Ordinal != 0 {
			j.mu.refused = n
		}
		return j.gate.NoFile(caller(l, w))
	case n > BatchRoom(j.mu.prepared[j.mu.unbound].Size()), l.Ordinal != 0 && j.mu.prepared[j.mu.unbound].spared:
		return j.gate.NoLarge(caller(l, w), min(fileFor(n), j.cfg.FileSize))
	}
	j.openSlotLocked()
	return nil
}

// caller is who asks for a frame of the lane, from the place w in the line.
func caller(l *Lane, w *Waiter) admit.Caller {
	switch {
	case l.Ordinal == 0:
		return admit.Decision
	case w != nil:
		return admit.Lined
	}
	return admit.Append
}

// activeLocked reports whether this life has a file to write to.
func (j *Journal) activeLocked() bool { return j.gate.Phase() != admit.Idle }

// AwaitsDisk reports whether appends wait for the disk to have room. Nothing tells when it has, so the keeper has to look.
func (j *Journal) AwaitsDisk() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.gate.AwaitsDisk()
}

// LookAtDisk asks for another attempt to prepare a file if the disk has room for one.
func (j *Journal) LookAtDisk() {
	j.mu.Lock()
	large := j.gate.LacksLarge()
	j.mu.Unlock()
	if least := cmp.Or(large, j.leastNext()); j.cfg.Room != nil && j.cfg.Room.Look(least, j.leaves(least)) != nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.gate.Retry()
}

// usualFrame is the size of a frame that appends are taken to have at least by who asks whether they are refused.
const usualFrame = 1 << 10

// Refuses returns why appends are refused: the journal is read-only, or there is no room for them and nothing is at work that may make some.
func (j *Journal) Refuses() error {
	j.mu.Lock()
	fatal := j.mu.fatal
	takes := j.activeLocked() && j.hasRoomLocked(newLane(math.MaxUint32, 1), max(j.mu.refused, usualFrame))
	j.mu.Unlock()
	if fatal != nil || takes {
		return fatal
	}
	return j.Short()
}

// Largest is the size of the largest frame that appends still find room for in the open file, 0 if that is smaller than usual.
func (j *Journal) Largest() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	lane := newLane(math.MaxUint32, 1)
	fits := sort.Search(int(min(j.cfg.FileSize, math.MaxInt32)), func(n int) bool { return !j.hasRoomLocked(lane, int64(n)) }) - 1
	if fits < usualFrame {
		return 0
	}
	return int64(fits)
}

// Untried reports whether nobody has asked for a file in this life: Short does not know yet whether there is room for one.
func (j *Journal) Untried() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.gate.Untried()
}

// Short returns why there is no further file for appends when those that stand ready are used up, nil if there may be one. Nobody tells when
// others free room on a disk, so that is looked at.
func (j *Journal) Short() error {
	j.mu.Lock()
	state, last := j.gate.State(), j.gate.Last()
	j.mu.Unlock()
	if state != admit.Full && state != admit.TriesSmaller {
		return nil
	}
	if j.cfg.Room == nil || errors.As(last.Err, new(*HeldError)) {
		return last.Err
	}
	look := j.cfg.Room.Look
	if last.Lack == admit.BudgetRoom {
		look = j.cfg.Room.Admit
	}
	least := j.leastNext()
	if err := look(least, j.leaves(least)); err != nil {
		return prepareError(err)
	}
	if u, err := j.cfg.Room.Usage(); last.Lack == admit.BudgetRoom && state == admit.Full || err == nil && u.NoNames {
		return last.Err
	}
	return nil
}

// OpenYields reports whether appends find no room, and ending the open file gives some
// back, with a file ready to go on in, or hope for one: it is at least half full and holds no record that
// anybody can still read, or it is of a life with so much larger files that what is cut
// off makes room for the next ones.
func (j *Journal) OpenYields() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := &j.mu.slot
	if !j.gate.Short() || len(j.mu.files) == 0 || j.mu.unbound > 0 || len(j.mu.prepared) == 0 && j.gate.Hopeless() {
		return false
	}
	open := j.mu.files[len(j.mu.files)-1]
	if open.Size()-s.used > keepReady*j.cfg.FileSize {
		return true
	}
	return s.used >= s.capacity/2 && !j.openHoldsLocked(open)
}

// OpenHolds reports whether records were accepted that are in no complete file and can still be read.
func (j *Journal) OpenHolds() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n := len(j.mu.files); n > 0 {
		return j.mu.unbound > 0 || j.openHoldsLocked(j.mu.files[n-1])
	}
	return j.openHoldsLocked(nil) // the first file may not be there yet
}

func (j *Journal) openHoldsLocked(open *File) bool {
	for _, l := range j.mu.lanes { // what is not durable yet may be on its way into another file, or lost
		if l.Ordinal != 0 && (l.livesLocked(open, j.mu.slot.no) || l.next > l.Durable()+1) {
			return true
		}
	}
	return false
}

// SetRelief tells who may give room back, as the keeper has found when the count of changes was seen.
func (j *Journal) SetRelief(r admit.Relief, seen uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.gate.Looked(r, seen)
}

// stuckLocked reports whether n bytes of the lane need a file that could not be
// prepared.
func (j *Journal) stuckLocked(l *Lane, n int64) bool {
	return j.activeLocked() && j.gate.State() != admit.HasRoom && !j.readyLocked(l) && !j.hasRoomLocked(l, n)
}

// readyLocked reports whether a prepared file stands ready for the lane. The last
// one is in reserve for decisions: on a full disk they are what gives room back.
func (j *Journal) readyLocked(l *Lane) bool {
	ready := len(j.mu.prepared) - j.mu.unbound
	if l.Ordinal != 0 {
		ready--
	}
	return ready > 0
}

// hasRoomLocked reports whether the newest slot has room for n bytes of the lane.
// While no file stands ready for appends, its last bytes are for decisions alone, so
// that those of the store itself leave the reserve to those that make room. When
// there is no reserve and no room for one, all of it is.
func (j *Journal) hasRoomLocked(l *Lane, n int64) bool {
	if l.Ordinal != 0 && j.mu.slot.spared {
		return false
	}
	if l.Ordinal != 0 && !j.readyLocked(l) {
		if j.gate.Short() && j.mu.unbound >= len(j.mu.prepared) {
			return false
		}
		n += min(decisionRoom, j.mu.slot.capacity/8)
	}
	return j.mu.slot.fits(n, l.slot != j.mu.slot.no)
}
