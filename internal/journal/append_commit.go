package journal

import (
	"errors"
	"slices"

	"github.com/aof2/aof/internal/segment"
)

// ErrFirst refuses records without effect, because no decision says yet which life they belong to. TryCommit accepts
// them together with that decision.
var ErrFirst = errors.New("journal: these are the first records of this life")

// WantsFirst sets whether the next records have to come with decisions.
func (j *Journal) WantsFirst(wants bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.wantsFirst = wants
}

// NewLife returns a number for this life, which is not 0 and not taken.
func (j *Journal) NewLife(taken func(number uint32) bool) (number uint32) {
	for number == 0 || taken(number) {
		number = uint32(j.cfg.Random())
	}
	return number
}

// FirstPlaces returns the first place that no record of an earlier life has, and the place of this life's first record.
// In a copy of a store, first is higher than end.
func (j *Journal) FirstPlaces() (end, first uint64) { return j.unusedPlace, j.Order.began + 1 }

// NewLane returns the lane of a stream that a Commit creates. The journal knows the lane once the Commit is accepted.
func NewLane(ordinal uint32) *Lane { return newLane(ordinal, 1) }

// Commit is decisions followed by batches. They are accepted in one step, and their frames follow each other in one
// round and one file. No other frame is moved past them.
type Commit struct {
	Decisions [][]byte
	Parts     []Part // at least one
	Joined    bool   // a crash keeps all of the frames or none

	// Check runs under the journal's mutex, before anything is accepted. Its error refuses the commit. next returns the
	// seq that the lane's next record gets. Check may be nil.
	Check func(next func(*Lane) uint64) error

	// Stamped runs under the journal's mutex once the commit is certain to be accepted, and TimeMs, Place and the First
	// of each part are set. It may change the bytes of records, but not their lengths. It may be nil.
	Stamped func()

	TimeMs int64  // TryCommit sets the time of the records
	Place  uint64 // and the place of the first
}

// Part is a batch of a Commit.
type Part struct {
	Lane *Lane
	Batch
	First uint64 // TryCommit sets the seq of the first record
	State bool   // the records are the store's own, and do not count in Stats
}

// CommitOf returns a commit of a copy of the batch. A commit lives on the heap. Without the copy, the compiler would
// move the records of every append there.
func CommitOf(l *Lane, b Batch) *Commit {
	own := Batch{Expect: b.Expect}
	for _, r := range b.Records {
		own.Records = append(own.Records, append([]byte(nil), r...))
	}
	for _, a := range b.Attrs {
		own.Attrs = append(own.Attrs, append([]byte(nil), a...))
	}
	return &Commit{Parts: []Part{{Lane: l, Batch: own}}}
}

// room is how much admitLocked has to find for the commit. admitLocked itself counts one frame in the run index.
func (c *Commit) room() int64 {
	lanes := len(c.Parts) + min(1, len(c.Decisions))
	n := segment.IndexBound(len(c.Parts)+len(c.Decisions), lanes) - segment.IndexBound(1, 1)
	for _, d := range c.Decisions {
		n += segment.FrameLength(1, int64(len(d)))
	}
	for i := range c.Parts {
		n += c.Parts[i].Length()
	}
	return n
}

// TryCommit accepts a commit, or refuses it without effect as TryAppend does: its decisions may not use their reserve.
// decided is the ticket of the last decision, and appended that of the last batch. The caller calls TellClock when it
// holds no mutex.
func (j *Journal) TryCommit(c *Commit, w *Waiter) (decided, appended Ticket, err error) {
	if err := j.leaseRefuses(); err != nil {
		return Ticket{}, Ticket{}, err
	}
	room, now := c.room(), j.cfg.Now().UnixMilli()
	j.mu.Lock()
	defer j.mu.Unlock()
	if err := c.checkLocked(); err != nil {
		return Ticket{}, Ticket{}, err
	}
	if err := j.admitLocked(c.Parts[0].Lane, room, w); err != nil {
		return Ticket{}, Ticket{}, err
	}
	now, back := j.stampLocked(now)
	j.mu.back = max(j.mu.back, back)
	c.TimeMs, c.Place = now, j.mu.place
	c.stampLocked()
	decided, kick := j.decidedLocked(c.Decisions, now, c.Joined)
	for i := range c.Parts {
		p := &c.Parts[i]
		l, size := p.Lane, p.Length()
		if l.next == 1 {
			j.mu.lanes[l.Ordinal] = l
		}
		r := j.gatherLocked(size)
		r.buf = segment.AppendFrameAttrs(r.buf, segment.KindData, l.Ordinal, l.next, now, p.Records, p.Attrs)
		frame := r.buf[len(r.buf)-int(size):]
		j.placeLocked(frame, len(p.Records))
		segment.SetJoined(frame, c.Joined && i < len(c.Parts)-1)
		early := l.ahead.Load()
		if early != nil {
			early.Keep(frame)
		}
		var first bool
		appended, first = j.acceptedLocked(r, l, size, len(p.Records), false)
		if p.First, kick = appended.First, kick || first; p.State {
			j.mu.stats.Appends, j.mu.stats.Records = j.mu.stats.Appends-1, j.mu.stats.Records-uint64(len(p.Records))
		}
		r.spans[len(r.spans)-1].fixed, r.joined = true, r.joined || c.Joined
		if early != nil {
			early.Accepted().Advance(l.next - 1)
		}
	}
	if kick {
		j.kick <- struct{}{}
	}
	return decided, appended, nil
}

// stampLocked calls Stamped. A lane may have several parts, so its next seq is advanced and then put back.
func (c *Commit) stampLocked() {
	if c.Stamped == nil {
		return
	}
	for i := range c.Parts {
		p := &c.Parts[i]
		p.First, p.Lane.next = p.Lane.next, p.Lane.next+uint64(len(p.Records))
	}
	for i := range slices.Backward(c.Parts) {
		c.Parts[i].Lane.next = c.Parts[i].First
	}
	c.Stamped()
}

// checkLocked returns why the streams of the commit do not stand as it needs them to, or nil.
func (c *Commit) checkLocked() error {
	for i := range c.Parts {
		if p := &c.Parts[i]; p.Lane.gone {
			return ErrGone
		} else if p.Expect != 0 && p.Expect != p.Lane.next {
			return &MismatchError{p.Lane.next}
		}
	}
	if c.Check == nil {
		return nil
	}
	return c.Check(func(l *Lane) uint64 { return l.next })
}
