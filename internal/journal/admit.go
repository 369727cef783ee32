package journal

import (
	"fmt"

	"github.com/aof2/aof/internal/admit"
)

// Whether a frame has room follows from the newest slot and the prepared files. If it has none, the gate chooses the
// caller's error. Decisions take the same path as appends: they are the lane with ordinal 0. docs/dev/admission.md has
// the whole walk, and the four reserves for decisions.

// admitsAtOnceLocked is the fast path of admitLocked. It reports whether no append waits, the newest slot has room for
// n bytes of the lane, and a file is ready for the next slot. If it is false, admitLocked has to decide.
func (j *Journal) admitsAtOnceLocked(l *Lane, n int64) bool {
	m := &j.mu
	return j.gate.Phase() == admit.Active && !m.closing && m.fatal == nil && m.line.head == nil && !l.gone &&
		!m.slot.forDecisions && m.unflushed+n <= j.cfg.MaxUnflushed && j.readyLocked() > 1 && m.slot.fits(n, true) &&
		!m.leaving
}

// admitLocked finds room for n bytes of the lane, or says why there is none. w is the caller's entry in the line, or
// nil.
func (j *Journal) admitLocked(l *Lane, n int64, w *Waiter) error {
	err := j.findRoomLocked(l, n, w)
	if b, ok := err.(*BlockError); ok && w != nil { //nolint:errorlint // it is made below, and not wrapped
		w.block = b.Block
	}
	return err
}

// findRoomLocked returns nil if the newest slot has room for n bytes of the lane. It opens the next slot if necessary.
// The cases are in order of precedence.
func (j *Journal) findRoomLocked(l *Lane, n int64, w *Waiter) error {
	switch {
	case j.mu.closing, j.mu.leaving && l.isStream():
		return ErrClosed
	case j.mu.fatal != nil:
		return j.mu.fatal
	case l.gone:
		return ErrGone
	case j.mu.line.head != w && j.mu.line.head != nil && l.isStream():
		return j.notHeadLocked()
	case !j.activeLocked():
		return j.gate.NoFile(caller(l, w))
	case j.gate.Phase() == admit.Tidying && l.isStream():
		return j.gate.NextAttempt(Rollover)
	case j.mu.unflushed > 0 && j.mu.unflushed+n > j.cfg.MaxUnflushed:
		return j.gate.WaitFor(Flush, &j.durable, j.durable.At()+1)
	case j.fitsSlotLocked(l, n):
		if l.isStream() {
			j.mu.refusedBytes = 0
		}
		return nil
	case n > BatchRoom(j.cfg.FileSize):
		return fmt.Errorf("%w: a frame of %d bytes, where files have space for %d", ErrTooLarge, n, BatchRoom(j.cfg.FileSize))
	case !j.fileReadyLocked(l):
		if l.isStream() {
			j.mu.refusedBytes = n
		}
		return j.gate.NoFile(caller(l, w))
	case n > BatchRoom(j.nextReadyLocked().Size()), l.isStream() && j.nextReadyLocked().forDecisions:
		return j.gate.NoLarge(caller(l, w), min(fileFor(n), j.cfg.FileSize))
	}
	j.openSlotLocked()
	return nil
}

// caller classifies a request for a frame of the lane. w is its entry in the line, or nil.
func caller(l *Lane, w *Waiter) admit.Caller {
	switch {
	case !l.isStream():
		return admit.Decision
	case w != nil:
		return admit.HeadOfLine
	}
	return admit.Append
}

// stuckLocked reports whether n bytes of the lane need a file that could not be prepared.
func (j *Journal) stuckLocked(l *Lane, n int64) bool {
	return j.activeLocked() && j.gate.State() != admit.HasRoom && !j.fileReadyLocked(l) && !j.fitsSlotLocked(l, n)
}

// fileReadyLocked reports whether a prepared file is ready for the lane. The last one is in reserve for decisions: on a
// full disk only decisions give room back.
func (j *Journal) fileReadyLocked(l *Lane) bool {
	ready := j.readyLocked()
	if l.isStream() {
		ready--
	}
	return ready > 0
}

// fitsSlotLocked reports whether the newest slot has room for n bytes of the lane. While no file is ready for appends,
// the slot's last bytes are for decisions only. So the store's own decisions leave the reserve file to those that make
// room. If there is no reserve file and no room for one, the whole slot is for decisions.
func (j *Journal) fitsSlotLocked(l *Lane, n int64) bool {
	if l.isStream() && j.mu.slot.forDecisions {
		return false
	}
	if l.isStream() && !j.fileReadyLocked(l) {
		if j.gate.LacksRoom() && j.readyLocked() <= 0 { // the reserve file is gone too
			return false
		}
		n += min(decisionRoom, j.mu.slot.capacity/8)
	}
	return j.mu.slot.fits(n, l.slot != j.mu.slot.no)
}

// FilesMayBeFree wakes the coordinator, because files may have become superfluous or failed work may succeed now. Until
// the keeper has looked, appends that find no room wait. It has no failed attempt to prepare a file repeated: a caller
// that has freed room for hot files calls Room.RetryWithMoreRoom.
func (j *Journal) FilesMayBeFree() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.gate.ExpectRelief()
}

// GetReady makes the journal ready for decisions without an append, as the first append of a life would.
func (j *Journal) GetReady() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.gate.AskFirst()
}
