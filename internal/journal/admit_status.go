package journal

import (
	"cmp"
	"math"
	"sort"

	"github.com/aof2/aof/internal/admit"
)

// These methods answer questions about room. They accept no frame, and no append depends on Refuses or Largest.

// usualFrame is the least frame size that Refuses and Largest assume for an append.
const usualFrame = 1 << 10

// Refuses returns why appends are refused: the journal is read-only, the lease does not hold, or there is no room and
// none is being made. It asks on behalf of a stream that has no frame in the slot yet. Store.Writable reports the
// answer.
func (j *Journal) Refuses() error {
	if err := j.leaseRefuses(); err != nil {
		return err
	}
	j.mu.Lock()
	fatal := j.mu.fatal
	takes := j.activeLocked() && j.fitsSlotLocked(newLane(math.MaxUint32, 1), max(j.mu.refusedBytes, usualFrame))
	j.mu.Unlock()
	if fatal != nil || takes {
		return fatal
	}
	presumed := j.fullAfterKill() // it ends when Room.Full knows, so it is asked first
	return cmp.Or(j.Room.Full(), presumed)
}

// fullAfterKill covers the time before Room.Full knows the answer. After a kill the first append needs a new file, so
// without room for one the journal is full already. Background work may yet free that room. So the attempt to make a
// file is started here, or a load balancer that believes the answer would never send the append that corrects it.
func (j *Journal) fullAfterKill() error {
	var full error
	if j.killed && j.cfg.Budget != nil && j.Room.Untried() {
		full = j.Room.WouldBeFull(j.cfg.Budget)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	state := j.gate.State()
	if j.mu.stats.Appends > 0 || j.readyLocked() > 1 || state == admit.Full || state == admit.Broken {
		j.mu.presumedFull = nil
	} else if full != nil {
		j.mu.presumedFull = full
		j.gate.AskFirst()
	}
	return j.mu.presumedFull
}

// Largest is the size of the largest append frame that still fits into the open file, 0 if that is below usualFrame.
func (j *Journal) Largest() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	lane := newLane(math.MaxUint32, 1)
	fits := sort.Search(int(min(j.cfg.FileSize, math.MaxInt32)), func(n int) bool { return !j.fitsSlotLocked(lane, int64(n)) }) - 1
	if fits < usualFrame {
		return 0
	}
	return int64(fits)
}

// OpenYields reports whether appends find no room and ending the open file would give some back. A next file must be
// ready, or there must be hope for one. The open file gives room back in two cases. It is at least half full and holds
// no readable record. Or it is from a life with much larger files, so that cutting off its unused end makes room for
// the next files.
func (j *Journal) OpenYields() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := &j.mu.slot
	if !j.gate.LacksRoom() || len(j.mu.files) == 0 || j.mu.unbound > 0 ||
		len(j.mu.prepared) == 0 && j.gate.DecisionsStuck() {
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
	for _, l := range j.mu.lanes { // records that are not durable yet may go into another file, or be lost
		if l.isStream() && (l.livesLocked(open, j.mu.slot.no) || l.next > l.Durable()+1) {
			return true
		}
	}
	return false
}
