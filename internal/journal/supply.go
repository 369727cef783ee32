package journal

import (
	"errors"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// Supply prepares the hot files that appends go on in, and takes back those that are no longer needed. The keeper
// calls it. The leader calls it only if failed files have used up the prepared ones.
type Supply struct {
	*core
	room *Room
	dir  *Directory
}

const (
	keepFree  = 4 // recycled files that are kept for the next slots
	keepReady = 2 // files that stand ready: the next one, and one in reserve for decisions
)

// Wants is what the coordinator has to do for appends to go on.
type Wants struct {
	Active   bool // appends are taken in this life
	Activate bool // the first append of this life waits
	Prepare  bool // too few files are prepared to follow the open one
	Decides  bool // a decision waits for a file, and there is hope for one
	Rolling  bool // the open file will be complete when the accepted frames are synced
	Tidying  bool // before the first append of this life is taken, room is given back
}

// Wants says what appends wait for, or will soon.
func (sp *Supply) Wants() Wants {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if sp.mu.fatal != nil || sp.mu.closing {
		return Wants{}
	}
	g := sp.gate
	if !sp.activeLocked() {
		return Wants{Activate: g.Asked()}
	}
	// While too many files wait for their seal, no file is prepared for appends: they wait with Rollover.
	sealsLag := sp.rolledLocked() >= maxRolled && !g.DecisionWaits() && !sp.mu.unsealable
	stuck := g.DecisionsStuck() && g.LacksRoom() // if room was not the problem, giving room back does not help
	return Wants{
		Active: true, Prepare: g.WantsFile(sp.missingLocked() > 0) && !sealsLag, Decides: g.DecisionWaits() && !stuck,
		Rolling: (sp.mu.unbound > 0 || sp.mu.taken != nil) && sp.mu.leading, Tidying: g.Phase() == admit.Tidying,
	}
}

// Activate makes the journal ready for the first append of this life. After a clean end, it withdraws that end durably
// before anything more is written, and the same file goes on. After any other end, nothing is appended to the old file.
// A new file is prepared in a new epoch, and its first frame will name where the old file's data ends. The new file may
// use the room that is kept for the first decision after a kill: without that room, no decision could give room back.
//
// A full store that is killed again and again would use up that room, one small file in each life. So if there is no
// room for a file of the wanted size, tidy runs before any other caller may make a decision.
func (sp *Supply) Activate(tidy func()) error {
	sp.beginAttempt()
	tight, err := sp.activate()
	if tight && tidy != nil {
		sp.mu.Lock()
		sp.gate.Tidy()
		sp.mu.Unlock()
		tidy()
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	sp.gate.Activated(outcomeOf(err, admit.ForDecisions))
	sp.lackLocked()
	return err
}

// beginAttempt notes that a file is about to be prepared, and returns the attempt's purpose.
func (sp *Supply) beginAttempt() admit.Plan {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.gate.Begin()
}

// activate does the I/O of Activate. tight reports that the new file is smaller than wanted.
func (sp *Supply) activate() (tight bool, err error) {
	sp.dir.hold()
	defer sp.dir.release()
	defer sp.dir.upgraded(sp.dir.current.Lacks != 0)
	if sp.dir.clean {
		c := sp.dir.current
		c.CleanFile, c.CleanEnd = 0, 0
		err = writeCurrent(sp.cfg.FS, &c)
		sp.dir.current = c
		if err == nil {
			err = sp.reopenTail()
		}
		sp.dir.clean = err != nil
	} else {
		sp.cutEnds()
		s := sp.room.sizes(floorDecision)
		if err = sp.makeFile(s, beyondBudget); err == nil {
			tight = sp.Files()[len(sp.Files())-1].Size() < s.wanted
		}
	}
	if err == nil {
		sp.dir.boundFree()
	}
	return tight, err
}

// reopenTail opens for writing the last life's final file and its prepared files. The final file may be larger than the
// files of this life. It then takes only as much as one of those can hold, because its frames move there if it fails.
func (sp *Supply) reopenTail() error {
	sp.mu.Lock()
	files := slices.Clone(sp.mu.prepared)
	sp.mu.Unlock()
	f := sp.dir.tail
	if f != nil {
		files = append(files, f)
	}
	for _, f := range files {
		if err := f.openWrite(); err != nil {
			return fmt.Errorf("open %s: %w", f.Name(), err)
		}
	}
	if f == nil {
		return nil
	}
	sp.dir.goesOn = true
	sp.mu.Lock()
	defer sp.mu.Unlock()
	capacity := min(f.Size(), f.End()-segment.HeaderBytes-rollBytes+sp.cfg.FileSize)
	sp.mu.slot = slot{no: sp.mu.slot.no + 1, capacity: capacity, used: f.End(), frames: f.frames, lanes: f.lanes}
	for _, l := range sp.dir.inTail { // or the number of lanes in the file's outline would grow with each Open
		l.slot = sp.mu.slot.no
	}
	return nil
}

// outcomeOf describes for the gate an attempt that ended with err.
func outcomeOf(err error, tried admit.Size) admit.Outcome {
	o := admit.Outcome{Err: prepareError(err), Tried: tried}
	var over *budget.Error
	switch {
	case errors.As(err, &over) && over.Limit > 0, errors.As(err, new(*HeldError)):
		o.Lack = admit.BudgetRoom
	case errors.Is(o.Err, ErrFull):
		o.Lack = admit.DiskRoom
	}
	return o
}

// prepareError is the error that an append gets when no file could be prepared. Only AdmitStream makes another ErrFull.
func prepareError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fsys.ErrNoSpace):
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}

// HeldError refuses appends another file although there may be room for one, because too much written data is waiting
// to be cut. Decisions still get a file, which is for decisions only.
type HeldError struct {
	Bytes int64 // how many bytes wait
	Err   error
}

func (e *HeldError) Error() string { return e.Err.Error() }

// Unwrap makes the error match fsys.ErrNoSpace too.
func (e *HeldError) Unwrap() []error { return []error{e.Err, fsys.ErrNoSpace} }

// Prepare makes one more hot file ready to be taken. before runs first: it sets room aside for snapshots, and may hold
// appends back with a *HeldError. If it fails, no file is made, unless it failed for lack of room and a decision waits.
// The gate decides whether appends wait or get the error. If a batch waits for a larger file than the prepared ones,
// these are freed for it. If there is no room for the large file, they are made again.
func (sp *Supply) Prepare(before func() error) error {
	p := sp.beginAttempt()
	tried := admit.Smallest
	var large error
	err := before()
	switch {
	case errors.Is(err, fsys.ErrNoSpace) && p.Decision:
		s := sp.room.sizes(floorDecision)
		err = sp.prepare(sizes{wanted: s.least, least: s.least, forDecisions: true}, beyondBudget)
	case err != nil && p.Large > 0:
		large = err
	case err == nil:
		if sp.room.sizes(floorOf(p)).least > sp.room.leastNext() {
			tried = admit.NotSmallest
		}
		large, err = sp.prepareFor(p)
	}
	if p.Decision {
		tried = admit.ForDecisions
	}
	sp.mu.Lock()
	sp.gate.Done(p, outcomeOf(err, tried), outcomeOf(large, tried))
	sp.mu.Unlock()
	if large == err { // both are nil, or both are the error of before
		return err
	}
	return errors.Join(err, large)
}

// prepareFor makes the file that p asks for. If a large one fails, it makes one of the usual size.
func (sp *Supply) prepareFor(p admit.Plan) (large, err error) {
	if p.Large > 0 {
		sp.passOver(p.Large)
		s := sp.room.sizes(floorForAppends(p))
		big := sizes{wanted: max(s.wanted, p.Large), least: max(s.least, p.Large)}
		if large = sp.prepare(big, withinBudget); large == nil {
			large = sp.room.checkKept(s) // if this fails, the file is for decisions only
		}
		if large == nil {
			return nil, nil
		}
	}
	allowed := withinBudget
	if p.Decision {
		allowed = beyondBudget
	}
	return large, sp.prepare(sp.room.sizes(floorOf(p)), allowed)
}

// passOver frees the prepared files if the next one is smaller than size, or is for decisions only. Files are taken in
// the order in which they were made, so a new file could not come before them.
func (sp *Supply) passOver(size int64) {
	sp.dir.hold()
	defer sp.dir.release()
	sp.mu.Lock()
	var small []*File
	if ready := sp.readyFilesLocked(); len(ready) > 0 && (ready[0].Size() < size || ready[0].forDecisions) {
		small = slices.Clone(ready)
		sp.mu.prepared = slices.Delete(sp.mu.prepared, sp.mu.unbound, len(sp.mu.prepared))
		sp.lackLocked()
	}
	sp.mu.Unlock()
	sp.dir.free = append(sp.dir.free, small...)
}

// allowance says whether the budget can refuse a file.
type allowance uint8

const (
	// withinBudget is for files that appends ask for. They leave the room that is kept for decisions.
	withinBudget allowance = iota
	// beyondBudget lets a file of the least size take that room, or exceed the budget. It is for files that the store
	// cannot do without: for a decision, as the first of a life, for accepted frames, or in place of a cleared file.
	beyondBudget
)

// prepare makes a file ready.
func (sp *Supply) prepare(s sizes, allowed allowance) error {
	sp.dir.hold()
	defer sp.dir.release()
	return sp.makeFile(s, allowed)
}

// makeFile prepares a file: written as .tmp with its header, synced, renamed, the directory synced, and named in
// current, synced. From then on its absence is damage. The caller holds the directory's token.
func (sp *Supply) makeFile(s sizes, allowed allowance) error {
	if err := sp.dir.haveCurrent(); err != nil {
		return err
	}
	sp.dir.removeSpoiled()
	id := sp.dir.current.NextID
	nonce := sp.nonce()
	sp.dir.current.NextID++
	f := newFile(sp.cfg.FS, id, nonce, read.StatePrepared)
	f.Pool, f.writable = sp.handles, true
	spare := len(sp.dir.free)
	b, err := sp.blank(f.Name()+".tmp", s, allowed)
	if err == nil {
		b.forDecisions = b.forDecisions || s.forDecisions
		err = sp.identify(b, f)
	}
	if err != nil {
		return fmt.Errorf("prepare a journal file: %w", err)
	}
	if err := f.SetHandle(b.h); err != nil {
		return err
	}
	if err := sp.dir.nameFiles(f); err != nil {
		sp.dir.free = append(sp.dir.free, f)
		return fmt.Errorf("prepare a journal file: %w", errors.Join(err, f.CloseHandle()))
	}
	sp.mu.Lock()
	sp.mu.prepared = append(sp.mu.prepared, f)
	sp.mu.stats.Prepared++
	sp.metrics.Prepare.Done(sp.mu.stats.Prepared)
	if len(sp.dir.free) < spare {
		sp.mu.stats.Reused++
	}
	sp.mu.Unlock()
	sp.event(Event{Kind: Prepared, File: id})
	return nil
}

// identify fills a file and gives it its header and its name.
func (sp *Supply) identify(b *blank, f *File) error {
	header := make([]byte, segment.HeaderBytes)
	segment.EncodeHeader(header, segment.Header{
		Store: sp.dir.current.Store, ID: f.ID, Nonce: f.Nonce, Epoch: sp.epoch, Capacity: b.size,
	})
	written, err := b.fill()
	if err == nil {
		_, err = b.h.WriteAt(header, 0)
	}
	if err == nil {
		err = b.h.Sync()
	}
	if err == nil {
		err = sp.cfg.FS.Rename(b.tmp, f.Name())
	}
	if err == nil {
		err = sp.cfg.FS.SyncDir(Dir)
	}
	if err != nil {
		_ = sp.cfg.FS.Remove(b.tmp) // if the file was renamed already, it is reused as a free file
		sp.dir.free = append(sp.dir.free, f)
		return errors.Join(err, b.h.Close())
	}
	f.written, f.forDecisions, f.stale = written, b.forDecisions, b.stale()
	f.SetSize(b.size)
	f.SetEnd(segment.HeaderBytes)
	return nil
}

// nonce is random and its low half is never zero: that is the sync word of every
// frame.
func (sp *Supply) nonce() uint64 {
	for {
		if n := sp.cfg.Random(); uint32(n) != 0 {
			return n
		}
	}
}

// prepareIfNone makes a file for so many bytes of accepted frames, unless one is prepared. The leader calls it, outside
// of any attempt. The caller holds the directory's token.
func (sp *Supply) prepareIfNone(bytes int64) error {
	sp.mu.Lock()
	ready := len(sp.mu.prepared) > 0
	sp.mu.Unlock()
	if ready {
		return nil
	}
	s := sp.room.sizes(floorDecision) // the accepted frames have to be written somewhere
	s.least = max(s.least, fileFor(bytes))
	s.wanted = max(s.wanted, s.least)
	return sp.makeFile(s, beyondBudget)
}
