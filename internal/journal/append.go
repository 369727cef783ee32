package journal

import (
	"context"
	"fmt"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/segment"
)

// Ticket is an accepted batch: wait for its round to learn its fate.
type Ticket struct {
	First uint64
	round *round
	leads bool // the caller has been made the leader
}

// Done reports whether the fate of the batch is known. It is true for the zero Ticket.
func (t Ticket) Done() bool {
	if t.round == nil {
		return true
	}
	select {
	case <-t.round.done:
		return true
	default:
		return false
	}
}

// Batch is records of one stream that are appended together.
type Batch struct {
	Records [][]byte
	Attrs   [][]byte // nil, or the attributes of each record
	Expect  uint64   // if not 0, the seq that the stream's next record must have
}

// Length is the size of the batch in a hot file.
func (b *Batch) Length() int64 {
	var payload int64
	for _, r := range b.Records {
		payload += int64(len(r))
	}
	for _, a := range b.Attrs {
		payload += int64(len(a))
	}
	return segment.FrameLength(len(b.Records), payload)
}

// MismatchError refuses a batch that expected another next record.
type MismatchError struct{ Next uint64 }

func (e *MismatchError) Error() string { return fmt.Sprintf("journal: the next record is %d", e.Next) }

// TryAppend accepts a batch of records of one stream, or refuses it without effect. The error is a *BlockError if
// trying again later is worthwhile. Otherwise it is *MismatchError, ErrFirst, ErrClosed, ErrGone, ErrReadOnly, ErrFull
// or ErrTooLarge, or the reason why no file could be prepared; a *StaleError is worth one more try.
// The records are copied. If mayLead is set and no goroutine leads, the ticket obliges the caller to
// Wait with a context that cannot end. w is the caller's entry in the line, nil if it has none.
func (j *Journal) TryAppend(l *Lane, b Batch, mayLead bool, w *Waiter) (Ticket, error) {
	if j.lease != nil {
		if err := j.leaseRefuses(); err != nil {
			return Ticket{}, err
		}
	}
	n := b.Length()
	var now int64
	if !j.clock.shared {
		now = j.clock.read()
	}
	j.mu.Lock()
	if j.mu.wantsFirst {
		j.mu.Unlock()
		return Ticket{}, ErrFirst
	}
	if j.clock.shared {
		var cached bool
		if now, cached = j.clock.nowLocked(); cached {
			now = max(now, j.mu.lastTime) // a cached reading must not look like a clock that went back
		}
	}
	if b.Expect != 0 && b.Expect != l.next && !l.gone {
		err := &MismatchError{l.next}
		j.mu.Unlock()
		return Ticket{}, err
	}
	if !j.admitsAtOnceLocked(l, n) {
		if err := j.admitLocked(l, n, w); err != nil {
			j.mu.Unlock()
			return Ticket{}, err
		}
	}
	now, back := j.stampLocked(now)
	mayLead = mayLead && back == 0 // the listener of the clock event may panic, which would leave no leader
	r := j.gatherLocked(n)
	first := l.next
	r.buf = segment.AppendFrameAttrs(r.buf, segment.KindData, l.Ordinal, first, now, b.Records, b.Attrs)
	frame := r.buf[len(r.buf)-int(n):]
	j.placeLocked(frame, len(b.Records))
	early := l.ahead.Load()
	if early != nil {
		early.Keep(frame)
	}
	t, kick := j.acceptedLocked(r, l, n, len(b.Records), mayLead)
	j.mu.Unlock()

	if kick {
		j.kick <- struct{}{} // waking the writer is slow, so it happens outside the mutex
	}
	if early != nil {
		early.Accepted().Advance(first + uint64(len(b.Records)) - 1)
	}
	if back > 0 {
		j.clockEvent(back)
	}
	return t, nil
}

// TryDecide accepts decisions of the store, all or none, and returns the ticket of the last. accepted runs in the same
// step, under the journal's mutex. durable runs once they are durable, before any waiter is woken. background says that
// the store decides by itself, and no caller waits. If no file could be prepared for a decision, a background decision
// asks for no further attempt until there may be more room: its worker would ask for ever. The caller calls TellClock
// when it holds no mutex.
func (j *Journal) TryDecide(payloads [][]byte, background bool, accepted func(), durable func()) (t Ticket, err error) {
	if !background {
		if err := j.leaseRefuses(); err != nil {
			return Ticket{}, err
		}
	}
	n := int64(0)
	for _, p := range payloads {
		n += segment.FrameLength(1, int64(len(p)))
	}
	now := j.cfg.Now().UnixMilli()
	j.mu.Lock()
	defer j.mu.Unlock()
	l := j.mu.lanes[0]
	if !background && j.mu.leaving {
		return Ticket{}, ErrClosed
	}
	if !background && j.gate.Phase() == admit.Tidying && !j.mu.closing && j.mu.fatal == nil {
		return Ticket{}, j.gate.NextAttempt(Rollover)
	}
	if background && j.gate.DecisionsStuck() && j.stuckLocked(l, n) {
		return Ticket{}, j.gate.Last().Err
	}
	room := n // a caller's decision has to leave backgroundRoom to those of the coordinator
	if !background && !j.fileReadyLocked(l) {
		room += min(backgroundRoom, j.mu.slot.capacity/16)
	}
	if err := j.admitLocked(l, room, nil); err != nil {
		return Ticket{}, err
	}
	now, back := j.stampLocked(now)
	j.mu.back = max(j.mu.back, back)
	if accepted != nil {
		accepted()
	}
	t, kick := j.decidedLocked(payloads, now, false)
	if durable != nil {
		j.mu.gather.after = append(j.mu.gather.after, durable)
	}
	if j.gate.LacksRoom() && !background {
		j.gate.ExpectRelief() // the decision may be a trim, so appends wait again until the keeper has looked
	}
	if kick {
		j.kick <- struct{}{}
	}
	return t, nil
}

// decidedLocked copies decisions that are accepted, and returns the ticket of the last. With joined, they count only
// together with the frame that follows them.
func (j *Journal) decidedLocked(payloads [][]byte, now int64, joined bool) (t Ticket, kick bool) {
	l := j.mu.lanes[0]
	for _, p := range payloads { // the mutex is held, so all of them join the same round
		n := segment.FrameLength(1, int64(len(p)))
		r := j.gatherLocked(n)
		r.buf = segment.AppendFrame(r.buf, segment.KindControl, 0, l.next, now, [][]byte{p})
		frame := r.buf[len(r.buf)-int(n):]
		j.placeLocked(frame, 0)
		segment.SetJoined(frame, joined)
		var first bool
		t, first = j.acceptedLocked(r, l, n, 1, false)
		kick = kick || first
	}
	return t, kick
}

// TryRoll ends the open file: frames accepted from now on go into the next one. The ticket is nil if the open file
// holds nothing yet. background limits the attempts to prepare a file as in TryDecide.
func (j *Journal) TryRoll(background bool) (*Ticket, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	l := j.mu.lanes[0]
	// a roll needs another file
	if background && j.gate.DecisionsStuck() && !j.mu.slot.empty() && j.stuckLocked(l, j.mu.slot.capacity) {
		return nil, j.gate.Last().Err
	}
	if err := j.admitLocked(l, segment.MarkBytes, nil); err != nil {
		return nil, err
	}
	switch empty := j.mu.slot.empty(); {
	case empty && len(j.mu.files) == 0 && j.mu.gather.buf == nil:
		return nil, nil // nothing was ever appended
	case empty: // this slot's first frame ends the file before it
	case !j.fileReadyLocked(l):
		return nil, j.gate.NoFile(admit.Decision)
	default:
		j.openSlotLocked()
	}
	r := j.gatherLocked(segment.MarkBytes)
	r.buf = segment.AppendMark(r.buf)
	j.placeLocked(r.buf[len(r.buf)-int(segment.MarkBytes):], 0)
	t := j.kickedLocked(r, l, segment.MarkBytes, 0)
	return &t, nil
}

// placeLocked gives the records of a frame that is being accepted their places in the order of all streams.
func (j *Journal) placeLocked(frame []byte, records int) {
	segment.SetPlace(frame, j.mu.place)
	j.mu.place += uint64(records)
}

// kickedLocked is acceptedLocked for a caller that does not lead. It wakes the writer goroutine if needed.
func (j *Journal) kickedLocked(r *round, l *Lane, n int64, records int) Ticket {
	t, kick := j.acceptedLocked(r, l, n, records, false)
	if kick {
		j.kick <- struct{}{}
	}
	return t
}

// acceptedLocked does the accounts of a frame that has just been copied. When kick is
// set, the caller has to ask the writer goroutine to lead.
func (j *Journal) acceptedLocked(r *round, l *Lane, n int64, records int, mayLead bool) (t Ticket, kick bool) {
	first := l.next
	l.next += uint64(records)
	r.touch(l, l.next)
	s := &j.mu.slot
	s.used += n
	s.frames++
	if l.slot != s.no {
		l.slot = s.no
		s.lanes++
	}
	j.mu.unflushed += n
	if l.isStream() {
		j.mu.stats.Appends++
		j.mu.stats.Records += uint64(records)
	}
	j.mu.stats.Bytes += uint64(n)
	t = Ticket{First: first, round: r}
	if !j.mu.leading {
		j.mu.leading = true
		t.leads, kick = mayLead, !mayLead
	}
	return t, kick
}

// Wait returns when the batch is durable or known not to become so, or when ctx
// ends.
func (j *Journal) Wait(ctx context.Context, t Ticket) error {
	if t.round == nil {
		return nil
	}
	if t.leads {
		j.leader.lead(t.round)
		<-t.round.done // if Close has stopped the leading, Close ends the round
		return t.round.err
	}
	if ctx.Done() == nil {
		return j.WaitDone(t) // one channel is cheaper to wait for than two
	}
	if t.Done() {
		return t.round.err
	}
	select {
	case <-t.round.done:
		return t.round.err
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

// WaitDone is Wait without a context: it returns when the round or the journal ends.
func (j *Journal) WaitDone(t Ticket) error {
	<-t.round.done
	return t.round.err
}

// WaitDecided returns when decision seq is durable.
func (j *Journal) WaitDecided(ctx context.Context, seq uint64) error {
	return j.WaitDurable(ctx, j.Lane(0), seq)
}

// WaitDurable returns when the lane's record seq is durable.
func (j *Journal) WaitDurable(ctx context.Context, l *Lane, seq uint64) error {
	select {
	case <-l.Tail().Reached(seq):
	case <-j.failed:
	case <-ctx.Done():
		if l.Durable() < seq {
			return ctxerr.Error(ctx)
		}
	}
	if l.Durable() >= seq {
		return nil
	}
	if err := j.Err(); err != nil {
		return err
	}
	return ErrClosed
}
