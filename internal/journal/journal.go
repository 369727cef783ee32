package journal

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/read"
)

// Journal is an open journal. It accepts frames, and knows the lanes. Its parts do everything else: see the package
// comment.
type Journal struct {
	*core

	Order     *Order
	Room      *Room
	Supply    *Supply
	Sealer    *Sealer
	Directory *Directory
	leader    *leader

	store       [16]byte // the store's id
	unusedPlace uint64   // the first place that no record of an earlier life has
}

func newJournal(cfg Config, view bool) *Journal {
	woken := cfg.Yield
	if cfg.Yield == nil {
		cfg.Yield, woken = runtime.Gosched, func() {}
	}
	c := &core{
		handles: fsys.NewHandlePool(maxHandles),
		cfg:     cfg,
		view:    view,
		failed:  make(chan struct{}),
		kick:    make(chan struct{}, 1),
	}
	j := &Journal{core: c, Order: &Order{core: c}, Directory: &Directory{core: c, token: make(chan struct{}, 1)}}
	j.Room = &Room{core: c, dir: j.Directory}
	j.Supply = &Supply{core: c, room: j.Room, dir: j.Directory}
	j.Sealer = &Sealer{core: c, dir: j.Directory}
	j.leader = &leader{
		core: c, supply: j.Supply, dir: j.Directory, order: j.Order,
		rested: make(chan struct{}), ended: make(chan struct{}), woken: woken,
	}
	j.gate = admit.New(admit.Config{Changed: &j.changed, WaitWhenFull: cfg.WaitWhenFull})
	j.Records = j.newRecords()
	j.clock.shared = cfg.SharedNow
	j.clock.read = func() int64 { return j.cfg.Now().UnixMilli() }
	j.mu.lanes = make(map[uint32]*Lane)
	j.Sealer.states = make(map[uint32]digestState)
	j.mu.gather = newRound(1, memory{})
	j.leader.chunk = int(min(writeBytes, cfg.FileSize/leastWrites))
	j.mu.buffers.least, j.mu.buffers.most = int(min(leastBuffer, cfg.FileSize/16)), int(min(mostBuffer, cfg.FileSize/4))
	j.mu.buffers.keep = int(min(keepBuffers, debug.SetMemoryLimit(-1)/16))
	return j
}

// Start starts the writer goroutine. Close ends it.
func (j *Journal) Start() {
	for _, f := range j.DataFiles() {
		if f.State() == read.StateRolled {
			j.metrics.Seal.Due(f.ID)
		}
	}
	j.leader.tellReach() // needed until the first frame, before which the clean end in current is withdrawn
	j.leader.writer.Add(1)
	go j.leader.write()
}

// CloseView closes the files of a journal that was not started.
func (j *Journal) CloseView() error {
	j.mu.Lock()
	j.mu.closing = true
	j.closed.Store(true)
	j.mu.Unlock()
	j.endWaits()
	return j.closeFiles()
}

// Changed counts up whenever there may be something to prepare, seal or recycle.
func (j *Journal) Changed() *mark.Mark { return &j.changed }

// Failed is closed when the journal has become read-only.
func (j *Journal) Failed() <-chan struct{} { return j.failed }

// AddLane makes a lane for a new stream.
func (j *Journal) AddLane(ordinal uint32) *Lane {
	l := newLane(ordinal, 1)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.lanes[ordinal] = l
	return l
}

// DropLane forgets the lane of a deleted stream and wakes the readers that wait at its tail.
func (j *Journal) DropLane(l *Lane) {
	j.mu.Lock()
	delete(j.mu.lanes, l.Ordinal)
	j.mu.Unlock()
	l.end() // before Clear: a reader that finds no run checks whether the lane has ended
	l.Clear()
}

// Bounds is one consistent reading of a lane.
func (j *Journal) Bounds(l *Lane) (first, durable, next uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	first, durable = l.Stream.Bounds()
	return first, durable, l.next
}

// Epoch is the epoch of this life's frames.
func (j *Journal) Epoch() uint64 { return j.epoch }

// Store is the id of the store.
func (j *Journal) Store() [16]byte { return j.store }

// Identity distinguishes the lane's stream, made at createdMs under name, from every other stream of any store. The
// ordinal alone does not: a restored store gives out again the ordinals that its bucket did not know.
func (j *Journal) Identity(l *Lane, name string, createdMs int64) uint64 {
	b := binary.LittleEndian.AppendUint32(append(make([]byte, 0, 128), j.store[:]...), l.Ordinal) // on the stack
	b = binary.LittleEndian.AppendUint64(b, uint64(createdMs))
	sum := sha256.Sum256(append(b, name...))
	return binary.LittleEndian.Uint64(sum[:])
}

// OldestUnsealed returns the file from which the journal has to be read if all decisions so far are known, and the
// epoch. It is the oldest file that is not sealed, 0 if there is none. No later file would do: until a file's seal is
// decided, only the file itself says what it holds.
func (j *Journal) OldestUnsealed() (file, epoch uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, f := range j.mu.files {
		if s := f.State(); s == read.StateOpen || s == read.StateRolled {
			return f.ID, j.epoch
		}
	}
	return 0, j.epoch
}

// OpenID is the file that frames are written to, 0 before the first one.
func (j *Journal) OpenID() (id uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, f := range j.mu.files {
		if f.State() == read.StateOpen {
			id = f.ID
		}
	}
	return id
}

// Close stops taking frames and waits for the accepted ones until ctx ends. Then it joins the writer, records a clean
// end, and closes every file. It is called once, after the coordinator has ended. A system call in progress cannot be
// ended: Close waits for it.
func (j *Journal) Close(ctx context.Context) error {
	j.mu.Lock()
	j.mu.closing = true
	j.closed.Store(true)
	last := j.mu.gather.no
	if j.mu.gather.buf == nil {
		last--
	}
	j.mu.Unlock()
	select {
	case <-j.durable.Reached(last):
	case <-j.failed:
	case <-ctx.Done():
	}
	settled := j.leader.rest()
	var err error
	if j.durable.At() < last {
		if err = j.Err(); err == nil {
			err = fmt.Errorf("accepted records were not made durable in time: %w", ctxerr.Error(ctx))
		}
	}
	close(j.leader.ended)
	j.leader.writer.Wait()
	if err == nil {
		err = j.displaced()
	}
	if settled {
		err = errors.Join(err, j.recordEnd())
	}
	j.endWaits()
	return errors.Join(err, j.closeFiles())
}

// endWaits ends every wait there is; new ones end at once.
func (j *Journal) endWaits() {
	j.durable.End()
	j.gate.End()
	j.beat.End()
	j.left.End()
	j.changed.End()
	j.Order.tail.End()
	j.mu.Lock()
	lanes := slices.Collect(maps.Values(j.mu.lanes))
	j.mu.Unlock()
	for _, l := range lanes {
		l.end()
	}
}

// closeFiles closes every handle. A handle that a reader is using is closed when the reader is done.
func (j *Journal) closeFiles() error {
	j.mu.Lock()
	files := append(append([]*File(nil), j.mu.files...), j.mu.prepared...)
	j.mu.Unlock()
	var errs []error
	for _, f := range files {
		errs = append(errs, f.Close())
	}
	return errors.Join(errs...)
}

// FileSize is what one hot file takes on the disk at most.
func (j *Journal) FileSize() int64 { return j.cfg.FileSize }

// recordEnd writes the exact end of the journal into current, so that the next
// life goes on in the same file. Without it the end counts as unclean.
func (j *Journal) recordEnd() error {
	f := j.leader.file
	j.mu.Lock()
	skip := !j.activeLocked() || j.mu.fatal != nil || f == nil || f.poisoned
	j.mu.Unlock()
	if skip || f == j.Directory.tail && !j.Directory.goesOn {
		return nil // the tail was not reopened: anything may follow its end
	}
	h, err := f.Open()
	if err != nil {
		return err
	}
	if f.End() < j.leader.end {
		if err := h.Sync(); err != nil {
			return fmt.Errorf("sync %s: %w", f.Name(), err)
		}
		f.SetEnd(j.leader.end)
	}
	j.Sealer.outline()
	j.Sealer.outlineOpen(f)
	j.Directory.hold()
	defer j.Directory.release()
	c := &j.Directory.current
	c.Files = j.Directory.inUse(nil) // the next life takes the named, unused files as they are
	c.CleanFile, c.CleanEnd = f.ID, f.End()
	return writeCurrent(j.cfg.FS, c)
}
