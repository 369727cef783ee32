package journal

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/admit"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/read"
)

// core is the state that the journal shares with all its parts.
type core struct {
	Records *read.Records // reads and verifies the records of all streams

	cfg     Config
	lease   Lease         // nil if there is none
	onDisk  atomic.Uint64 // counts the beginnings and ends of the leader's writes; see Journal.Disk
	epoch   uint64        // of every frame of this life
	killed  bool          // the last run did not end cleanly, so the first append needs a new file
	view    bool          // nothing is locked and nothing may be written: files can change underneath
	changed mark.Mark     // counts up whenever the coordinator may have something to do
	durable mark.Mark     // the newest round that is durable
	beat    mark.Mark     // counts up with every round that ends
	left    mark.Mark     // counts the appends that have left the head of the line
	failed  chan struct{} // closed when no more frames are taken for good
	closed  atomic.Bool   // a copy of mu.closing that readers check for each record
	kick    chan struct{} // wakes the writer goroutine; one waiting kick is enough
	handles *fsys.HandlePool

	gate *admit.Gate // guarded by mu

	finishing sync.Mutex // held while bytes of the round that is being written change; taken before mu

	mu struct {
		sync.Mutex
		lanes        map[uint32]*Lane
		gather       *round
		writing      *round  // the round that the leader has taken; nil between rounds
		leading      bool    // a goroutine leads, or has been asked to
		wantsFirst   bool    // records are refused with ErrFirst
		leaving      bool    // see RefuseCallers
		closing      bool    // no more frames are taken
		stopped      bool    // no more rounds are led
		fatal        error   // why no more frames are taken, for good
		prepared     []*File // in order; the first unbound of them belong to slots, and the rest stand ready
		taken        *File   // bound to a slot, and in neither prepared nor files until its first sync has returned
		spoiled      []*File // to be removed: poisoned before any frame in them counted, or too small
		unsealable   bool    // the last seal failed: appends do not wait for the next seal
		unbound      int     // slots that are opened and whose file the leader has not yet taken from prepared
		refusedBytes int64   // for Refuses: the last append that found no file; 0 once one fits, or a slot is opened
		presumedFull error   // for Refuses: see fullAfterKill
		brake        brake
		line         line
		slot         slot

		// how long the last complete file was written to; 0 for none, long if it was under half full
		lasted      time.Duration
		lanesAtMost int // the most lanes that any file has had, not counting the newest slot
		buffers     buffers
		unflushed   int64
		lastTime    int64
		back        int64   // ms that the clock went back at a decision, until TellClock reports it
		place       uint64  // of the record that is accepted next, among those of all streams
		files       []*File // every file that holds data, in order
		stats       Stats
	}
	metrics Metrics
	clock   clock
}

// Closed reports whether Close has begun.
func (c *core) Closed() bool { return c.closed.Load() }

// Err is why the journal is read-only, or nil.
func (c *core) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.fatal
}

// Lane returns the lane of a stream, or nil.
func (c *core) Lane(ordinal uint32) *Lane {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.lanes[ordinal]
}

// Files lists the hot files that hold data, oldest first, and the prepared ones.
func (c *core) Files() []*File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Concat(c.mu.files, c.mu.prepared)
}

// DataFiles lists the hot files that hold data, oldest first. No file between two of them is left out. That does not
// hold for the prepared files that Files adds.
func (c *core) DataFiles() []*File {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.mu.files)
}

// Hot returns the hot file of that id, nil when there is none with data.
func (c *core) Hot(id uint64) *File {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, f := range c.mu.files {
		if f.ID == id {
			return f
		}
	}
	return nil
}

// activeLocked reports whether this life has a file to write to.
func (c *core) activeLocked() bool { return c.gate.Phase() != admit.Idle }

func (c *core) rolledLocked() int {
	n := 0
	for _, f := range c.mu.files {
		if f.State() == read.StateRolled {
			n++
		}
	}
	return n
}

// readyLocked is how many prepared files belong to no slot. It is negative while slots lack their files.
func (c *core) readyLocked() int { return len(c.mu.prepared) - c.mu.unbound }

// readyFilesLocked returns the prepared files that belong to no slot. The slice is not a copy.
func (c *core) readyFilesLocked() []*File {
	return c.mu.prepared[min(c.mu.unbound, len(c.mu.prepared)):]
}

// nextReadyLocked returns the file for the next slot. At least one file has to be ready.
func (c *core) nextReadyLocked() *File { return c.mu.prepared[c.mu.unbound] }

// missingLocked is how many more files should be prepared to follow the open one.
func (c *core) missingLocked() int {
	if !c.activeLocked() {
		return 0
	}
	return max(0, keepReady-c.readyLocked())
}

// lackLocked notes since when files are missing.
func (c *core) lackLocked() {
	for i := range c.missingLocked() {
		c.metrics.Prepare.Due(c.mu.stats.Prepared + 1 + uint64(i))
	}
}

// allLanes returns the lanes of all streams.
func (c *core) allLanes() []*Lane {
	c.mu.Lock()
	defer c.mu.Unlock()
	lanes := make([]*Lane, 0, len(c.mu.lanes))
	for _, l := range c.mu.lanes {
		if l.isStream() {
			lanes = append(lanes, l)
		}
	}
	return lanes
}

// bumpLocked tells the coordinator that something has changed.
func (c *core) bumpLocked() { c.changed.Advance(c.changed.At() + 1) }

// event reports e. The caller holds no lock.
func (c *core) event(e Event) {
	if c.cfg.Event != nil {
		c.cfg.Event(e)
	}
}

// fail makes the journal read-only for good, and reports that as an event.
func (c *core) fail(err error) {
	if c.makeReadOnly(err) {
		c.event(Event{Kind: ReadOnly, Err: err})
	}
}

// makeReadOnly makes the journal read-only for good, and reports whether it was writable before.
func (c *core) makeReadOnly(err error) (first bool) {
	c.mu.Lock()
	first = c.mu.fatal == nil
	if first {
		c.mu.fatal = fmt.Errorf("%w: %w", ErrReadOnly, err)
		close(c.failed)
	}
	c.bumpLocked()
	early := c.aheadLocked()
	c.mu.Unlock()
	for _, a := range early {
		a.Accepted().End() // the accepted records may be lost: their readers have to report that
	}
	c.durable.End()
	c.gate.End()
	c.beat.End()
	c.left.End()
	return first
}
