package journal

import (
	"errors"

	"github.com/aof2/aof/internal/segment"
)

// ErrFirst refuses records without effect, because no decision says yet which life they belong to. TryBoth accepts them
// together with that decision.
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

// TryBegin is TryBoth for a new stream: the last decision creates the stream, and b has its first records.
func (j *Journal) TryBegin(payloads [][]byte, ordinal uint32, b Batch) (l *Lane, made, first Ticket, err error) {
	l = newLane(ordinal, 1)
	made, first, err = j.TryBoth(payloads, l, b, nil)
	return l, made, first, err
}

// TryBoth accepts decisions followed by records of one stream, all or nothing. It refuses them as TryAppend does: they
// may not use the reserve for decisions. decided is the ticket of the last decision, and appended that of the records.
// The caller calls TellClock when it holds no mutex.
func (j *Journal) TryBoth(payloads [][]byte, l *Lane, b Batch, w *Waiter) (decided, appended Ticket, err error) {
	if err := j.leaseRefuses(); err != nil {
		return Ticket{}, Ticket{}, err
	}
	size := b.Length()
	// admitLocked counts one frame of one stream
	room := size + segment.IndexBound(1+len(payloads), 2) - segment.IndexBound(1, 1)
	for _, p := range payloads {
		room += segment.FrameLength(1, int64(len(p)))
	}
	now := j.cfg.Now().UnixMilli()
	j.mu.Lock()
	defer j.mu.Unlock()
	if b.Expect != 0 && b.Expect != l.next && !l.gone {
		return Ticket{}, Ticket{}, &MismatchError{l.next}
	}
	if err := j.admitLocked(l, room, w); err != nil {
		return Ticket{}, Ticket{}, err
	}
	now, back := j.stampLocked(now)
	j.mu.back = max(j.mu.back, back)
	decided, kick := j.decidedLocked(payloads, now)
	j.mu.lanes[l.Ordinal] = l
	r := j.gatherLocked(size)
	r.buf = segment.AppendFrameAttrs(r.buf, segment.KindData, l.Ordinal, l.next, now, b.Records, b.Attrs)
	frame := r.buf[len(r.buf)-int(size):]
	j.placeLocked(frame, len(b.Records))
	early := l.ahead.Load()
	if early != nil {
		early.Keep(frame)
	}
	appended, _ = j.acceptedLocked(r, l, size, len(b.Records), false)
	if kick {
		j.kick <- struct{}{}
	}
	if early != nil {
		early.Accepted().Advance(l.next - 1)
	}
	return decided, appended, nil
}
