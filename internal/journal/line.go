package journal

import (
	"container/list"
	"time"

	"github.com/aof2/aof/internal/metric"
)

// Waiter is the place of an append in the line of those that wait for room. The
// line is one for all streams, and served in order: while somebody stands in it,
// no other append of records is accepted, or one that needs much would be
// overtaken for ever by those that need little. Decisions do not stand in it.
type Waiter struct {
	j     *Journal
	lane  *Lane
	turn  chan struct{} // closed when it is at the head, or has nothing to wait for
	told  bool          // turn is closed; guarded by Journal.mu
	place *list.Element // guarded by Journal.mu
	block Block         // what it waits for; guarded by Journal.mu
	since time.Time
}

// line is who waits. head is who is served, nil when nobody waits.
type line struct {
	head    *Waiter
	waiters list.List
}

// Join puts an append to a lane that was refused for block at the end of the line.
// Leave must follow.
func (j *Journal) Join(l *Lane, block Block) *Waiter {
	w := &Waiter{j: j, lane: l, turn: make(chan struct{}), block: block, since: time.Now()}
	j.mu.Lock()
	defer j.mu.Unlock()
	w.place = j.mu.line.waiters.PushBack(w)
	j.gate.Joined()
	if l.gone { // since it was refused
		w.callLocked()
	}
	j.serveLocked()
	return w
}

// Turn is closed when the append is at the head: it is the only one then that
// TryAppend accepts. It is closed too when the lane is gone, which TryAppend says.
func (w *Waiter) Turn() <-chan struct{} { return w.turn }

// Leave gives up the place, accepted or not. Who stands behind the head goes on
// at once. How long it was held is counted for what it was held for last.
func (w *Waiter) Leave() {
	j := w.j
	j.mu.Lock()
	defer j.mu.Unlock()
	j.metrics.waited(w.block).Since(w.since)
	j.mu.line.waiters.Remove(w.place)
	j.gate.Left()
	if j.mu.line.head == w {
		j.mu.line.head = nil
		j.serveLocked()
		j.left.Advance(j.left.At() + 1)
	}
}

// waited is how long appends waited for room, by what they lacked.
func (m *Metrics) waited(block Block) *metric.Histogram {
	switch block {
	case Flush:
		return &m.Flush
	case Admission:
		return &m.Admission
	}
	return &m.Rollover
}

// serveLocked lets the first in the line have its turn.
func (j *Journal) serveLocked() {
	first := j.mu.line.waiters.Front()
	if j.mu.line.head != nil || first == nil {
		return
	}
	j.mu.line.head = first.Value.(*Waiter)
	j.mu.line.head.callLocked()
}

func (w *Waiter) callLocked() {
	if !w.told {
		w.told = true
		close(w.turn)
	}
}

// dismissLocked lets those go who wait for a lane that is gone, wherever they stand.
func (j *Journal) dismissLocked(l *Lane) {
	for e := j.mu.line.waiters.Front(); e != nil; e = e.Next() {
		if w := e.Value.(*Waiter); w.lane == l {
			w.callLocked()
		}
	}
}

// behindLocked refuses because somebody was first: for what they wait for, until
// the line has moved on.
func (j *Journal) behindLocked() error {
	return j.gate.Wait(j.mu.line.head.block, &j.left, j.left.At()+1)
}
