package journal

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// leader writes rounds. One goroutine at a time leads: an append, or the writer goroutine. The fields after the first
// two groups belong to that goroutine, and need no mutex.
type leader struct {
	*core
	supply *Supply
	dir    *Directory
	order  *Order

	syncs  atomic.Uint64 // counts the syncs of rounds
	rested chan struct{} // closed when the last leader has stepped down for good
	ended  chan struct{} // closed to end the writer goroutine
	woken  func()        // called after a kick; in a simulation the waker runs first, so that rounds repeat exactly
	writer sync.WaitGroup

	file     *File     // the file of the newest slot that has been written to
	end      int64     // where the next frame goes; file.End() is where synced data ends
	begun    time.Time // when file was begun
	resumes  time.Time // the next round does not begin before this; see Brake
	unmarked bool      // a sync has ended and no frame says so yet
	joins    bool      // a round of this life has had joined frames
	spare    memory    // of the last round
	next     *round    // the round that gathers after the next one is taken
	arranger arranger
	finisher segment.Finisher
	landed   []laneExtent // where the frames of the round lie
	chunk    int          // so many bytes of a round are completed and written at once
	moved    []byte       // buffer for frames that are copied before they are written
	mark     []byte
}

// yieldEvery is the number of rounds after which a lone appender yields. No other goroutine has to run first, and
// yielding wakes an idle processor, which takes longer than writing a small record. But if a goroutine has not yielded
// for 10 ms, Go's scheduler takes its processor away in each system call.
const yieldEvery = 32

// lead writes rounds until nothing has gathered. An appender that leads writes only its own round, which is the
// first. It leaves later rounds to the writer goroutine: otherwise a steady flow of appends would keep it for ever.
func (ld *leader) lead(own *round) {
	var r *round
	led := false
	defer func() {
		if !led {
			ld.breakOff(r, own == nil)
		}
	}()
	for again := false; ; again = own != nil {
		if r = ld.takeRound(again); r == nil {
			led = true
			return
		}
		err := ld.commitLeased(r)
		ld.settle(r, err)
		if r == own && ld.handOver() {
			led = true
			return
		}
		// The appenders that were just woken run first. Their next appends then join the round that is about to be written,
		// instead of waiting for it to end.
		if r != own || r.frames > 1 || r.no%yieldEvery == 0 {
			ld.cfg.Yield()
		}
	}
}

var errBrokenOff = errors.New("a callback, such as OnEvent, panicked while records were being written")

// breakOff runs when a function of the program has panicked in the leader, or ended its goroutine. The program may
// recover, so no call may wait for ever: the journal becomes read-only, and the writer goroutine wakes all waiters. If
// the writer goroutine itself is ending, as with t.Fatal in a listener, a new one is started.
func (ld *leader) breakOff(r *round, writer bool) {
	first := ld.makeReadOnly(errBrokenOff)
	if r != nil && !(Ticket{round: r}).Done() {
		ld.settle(r, errBrokenOff)
	}
	ld.kick <- struct{}{}
	if writer {
		ld.writer.Add(1)
		go ld.write()
	}
	if first {
		ld.event(Event{Kind: ReadOnly, Err: errBrokenOff}) // comes last, as it may panic too
	}
}

// takeRound takes the gathered round. If the caller has led its own round, it wakes the writer goroutine instead. If
// nothing has gathered, it reports the last sync with a mark frame or Tell, checks again, and steps down.
func (ld *leader) takeRound(led bool) *round {
	for {
		if ld.next == nil {
			ld.next = newRound(0, memory{}) // made before the mutex that appends take
		}
		ld.mu.Lock()
		r := ld.mu.gather
		switch gathered := r.buf != nil && !ld.mu.stopped; {
		case gathered && led:
			ld.mu.Unlock()
			ld.kick <- struct{}{}
			return nil
		case gathered && ld.pauseDue() > 0:
			ld.mu.Unlock()
			begun := time.Now()
			<-time.After(ld.pauseDue())
			ld.metrics.Pause.Since(begun)
			continue
		case gathered:
			ld.chargeLocked(r.bytes())
			ld.mu.gather, ld.mu.writing = ld.next, r
			ld.mu.gather.no, ld.mu.gather.memory = r.no+1, ld.spare
			r.placed = ld.mu.place - 1
			ld.next, ld.spare = nil, memory{}
			ld.mu.Unlock()
			return r
		}
		marks := ld.markDueLocked()
		if !marks && (!ld.unmarked || ld.mu.stopped) {
			ld.stepDownLocked()
			ld.mu.Unlock()
			return nil
		}
		ld.mu.Unlock()
		if marks {
			ld.writeMark()
		} else {
			ld.tellReach()
		}
	}
}

// stepDownLocked ends the leadership.
func (ld *leader) stepDownLocked() {
	ld.mu.leading = false
	ld.clock.restLocked()
	if ld.mu.stopped {
		close(ld.rested)
	}
}

// handOver asks the writer goroutine to lead if something has gathered.
func (ld *leader) handOver() bool {
	ld.mu.Lock()
	defer ld.mu.Unlock()
	if ld.mu.gather.buf == nil || ld.mu.stopped {
		return false
	}
	ld.kick <- struct{}{}
	return true
}

// commit makes the frames of a round durable, slot by slot.
func (ld *leader) commit(r *round) error {
	if err := ld.Err(); err != nil {
		return err
	}
	if r.joined && !ld.joins {
		ld.joins = true
		ld.dir.needCommits()
	}
	ld.landed = ld.landed[:0]
	var err error
	r.parts(func(part []span, begins bool) bool {
		err = ld.commitPart(r, part, begins)
		return err == nil
	})
	return err
}

// commitPart writes and syncs the frames of one slot. A file that fails is
// poisoned: nothing is ever written to it again, and the frames, all of them
// unacknowledged and in memory, go to the next prepared file.
func (ld *leader) commitPart(r *round, part []span, begins bool) error {
	if r.mixed {
		part = ld.arranger.arrange(part, r.ends)
	}
	before := len(ld.landed)
	bytes := lengthOf(part)
	var errs []error
	for try := range maxPoisonRetries {
		f, err := ld.fileFor(begins, try == 0, bytes)
		if err != nil {
			return errors.Join(append(errs, err)...)
		}
		err = ld.writeWhenRoom(r, f, part)
		if err == nil {
			return nil
		}
		if full := (*noRoomError)(nil); errors.As(err, &full) {
			return fmt.Errorf("%s: %w", f.Name(), err) // the journal is being closed, and another file would not help
		}
		errs = append(errs, fmt.Errorf("%s: %w", f.Name(), err))
		ld.poison(f, err)
		ld.landed = ld.landed[:before]
		begins = true
	}
	return errors.Join(errs...)
}

// fileFor returns the file for the next frames: the open file, or a prepared one if they begin a file. first says that
// their slot is being bound for the first time. A file that replaced a poisoned one may be smaller. Frames that were
// accepted before that was known, and do not fit, begin another file.
func (ld *leader) fileFor(begins, first bool, bytes int64) (*File, error) {
	if !begins && ld.end+bytes <= ld.file.Size() {
		return ld.file, nil
	}
	f, err := ld.takePrepared(begins && first, bytes)
	if err != nil {
		return nil, fmt.Errorf("no journal file to continue in: %w", err)
	}
	return f, nil
}

// written notes that f is durable up to end.
func (ld *leader) written(f *File, end int64) {
	f.SetEnd(end)
	ld.unmarked = true
	rolled := f != ld.file
	before := ld.file
	ld.file, ld.end = f, end
	ld.syncs.Add(1)
	if !rolled {
		return
	}
	lasted := time.Since(ld.begun)
	ld.begun = time.Now()
	ld.mu.Lock()
	ld.mu.taken = nil
	f.SetState(read.StateOpen)
	ld.mu.files = append(ld.mu.files, f)
	if before != nil {
		ld.mu.lasted = max(lasted, 1)
		if before.End() < before.Size()/2 {
			ld.mu.lasted = max(lasted, 2*lastsMost)
		}
		before.fullAt = ld.begun
		before.SetState(read.StateRolled)
		if before != ld.dir.tail {
			before.wholeAt = ld.beat.At() + 1
		}
		ld.metrics.Seal.Due(before.ID)
	}
	ld.gate.ExpectRelief()
	ld.mu.Unlock()
	if before != nil {
		ld.event(Event{Kind: Rolled, File: before.ID, Detail: fmt.Sprintf("%d bytes of data, next is file %d", before.End(), f.ID)})
	}
}

// poison ends the use of a file after a failed write or sync. The data up to its end stays. Nothing after that end
// counts, and the next file says so. If the file was just begun, none of it counts and it has no reader. The next
// attempt to prepare a file removes it: otherwise each failure would take up a file's room for the rest of this life.
func (ld *leader) poison(f *File, err error) {
	f.poisoned = true
	begun := f != ld.file
	if begun {
		_ = f.CloseHandle()
	}
	ld.mu.Lock()
	ld.mu.stats.Poisoned++
	if begun {
		ld.mu.taken, ld.mu.spoiled = nil, append(ld.mu.spoiled, f)
	}
	ld.mu.Unlock()
	ld.event(Event{Kind: Poisoned, File: f.ID, Err: err})
}

// settle publishes a round: first the records for readers, then the durable mark, then the result for the round's
// waiters. A failed round makes the journal read-only.
func (ld *leader) settle(r *round, err error) {
	if err != nil {
		ld.fail(err)
		err = ld.Err()
	} else {
		ld.order.publish(r, ld.landed)
		for _, after := range r.after {
			after()
		}
	}
	r.err = err
	ld.mu.Lock()
	ld.mu.unflushed -= r.bytes()
	ld.giveBackLocked(r)
	ld.mu.stats.Rounds++
	ld.mu.writing = nil
	ld.clock.restLocked() // the sync may have taken long
	ld.mu.Unlock()
	ld.beat.Advance(ld.beat.At() + 1) // waking waiters is slow, so it happens outside the mutex
	if err == nil {
		ld.durable.Advance(r.no)
		ld.order.tail.Advance(r.placed)
		for _, e := range r.ends {
			e.lane.Tail().Advance(e.next - 1)
		}
	}
	ld.spare = r.keep()
	r.memory, r.after, r.cuts, r.last = memory{}, nil, nil, nil
	close(r.done)
}

// markDueLocked reserves room for a mark frame if the last sync has not been reported yet and the newest slot is the
// file that is written to.
func (ld *leader) markDueLocked() bool {
	if !ld.unmarked || ld.mu.unbound > 0 || ld.mu.stopped || ld.mu.fatal != nil {
		return false
	}
	if !ld.mu.slot.fits(segment.MarkBytes, false) || ld.gate.Last().Err != nil {
		return false
	}
	ld.mu.slot.used += segment.MarkBytes
	return true
}

// tellReach passes the durable end of the journal to Config.Tell, for when no frame records it.
func (ld *leader) tellReach() {
	ld.unmarked = false
	if f := ld.file; f != nil && ld.cfg.Tell != nil {
		ld.cfg.Tell(Reach{f.ID, f.End()})
	}
}

// writeMark writes a frame that holds only the watermark. It shortens the time in which damage to the last acknowledged
// batch could be taken for a torn write. It is not synced: losing it loses no data. A failure is left to the next
// round, which writes to the same file.
func (ld *leader) writeMark() {
	ld.onDisk.Add(1)
	defer ld.onDisk.Add(1)
	f := ld.file
	ld.unmarked = false
	ld.mark = segment.AppendMark(ld.mark[:0])
	segment.SetPlace(ld.mark, 0) // no place: appends have gone on meanwhile
	ld.finisher.Reset(f.Nonce, ld.epoch)
	ld.finisher.Finish(ld.mark, ld.end, f.End())
	h, err := f.Open()
	if err != nil {
		return
	}
	if _, err := h.WriteAt(ld.mark, ld.end); err == nil {
		ld.end += segment.MarkBytes
	}
}

// write is the writer goroutine. It leads whenever no appender does.
func (ld *leader) write() {
	defer ld.writer.Done()
	for {
		select {
		case <-ld.kick:
			ld.woken()
			ld.lead(nil)
		case <-ld.ended:
			return
		}
	}
}

// takePrepared binds a slot to the next prepared file that has room for so many bytes of frames. It makes a file if
// there is none, because poisoning has used up the prepared files or the rest are too small. Only the leader calls it.
func (ld *leader) takePrepared(newSlot bool, bytes int64) (*File, error) {
	for {
		ld.mu.Lock()
		if len(ld.mu.prepared) > 0 {
			f := ld.mu.prepared[0]
			ld.mu.prepared = ld.mu.prepared[1:]
			if f.Size() < segment.HeaderBytes+rollBytes+bytes {
				ld.mu.spoiled = append(ld.mu.spoiled, f)
				ld.mu.Unlock()
				continue
			}
			ld.mu.taken = f
			if newSlot {
				ld.mu.unbound--
			} else if ld.mu.unbound == 0 {
				ld.mu.slot.capacity = min(ld.mu.slot.capacity, f.Size())
			}
			ld.lackLocked()
			ld.bumpLocked()
			ld.mu.Unlock()
			if last := ld.file; last != nil {
				f.previous, f.previousEnd = last.ID, last.End()
			}
			return f, nil
		}
		ld.mu.Unlock()
		ld.dir.hold()
		err := ld.supply.prepareIfNone(bytes)
		ld.dir.release()
		if err != nil {
			return nil, err
		}
	}
}

// rest lets the leader finish its round and returns when no goroutine leads. If frames have gathered since, they are
// abandoned, their waiters get ErrClosed, and rest returns false. The end is then not clean: the next life gives the
// same seqs again, and only its epoch distinguishes them from those accepted here.
func (ld *leader) rest() (settled bool) {
	ld.mu.Lock()
	ld.mu.stopped = true
	if !ld.mu.leading {
		close(ld.rested)
	}
	ld.mu.Unlock()
	<-ld.rested
	ld.mu.Lock()
	r := ld.mu.gather
	ld.mu.gather = newRound(r.no+1, memory{})
	ld.mu.Unlock()
	if r.buf == nil {
		return true
	}
	r.err = ErrClosed
	close(r.done)
	return false
}
