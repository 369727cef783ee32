// Package coordinator decides what happens to hot files and packs in the background, and does it. It prepares the next
// file, seals complete files, cuts sealed files into packs, merges and uploads packs, writes catalog snapshots, and
// removes copies that are not needed. It hides when these actions happen, and in which order their decisions and their
// effects must become durable.
//
// A worker's next action is a pure function of a small state (Plan). The code that does the action makes no choices.
// The ledger keeps the catalog and the journal in step for all workers.
//
// # Concurrency
//
// Each worker is one goroutine. It does one action at a time, and only actions of its own kinds: see workers. No worker
// calls another. Workers see each other's results in the catalog, the journal and sched.State, and plan again after a
// change. Start starts them. Stop ends each after its current action, and waits for them. A store with a bucket also
// runs the goroutines of the Mover.
package coordinator

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/merge"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// Config is what a coordinator works with.
type Config struct {
	FS       fsys.FS
	Journal  *journal.Journal
	Ledger   *ledger.Ledger
	Warm     *warm.Tier
	WarmRoom *budget.Disk     // the disk space of the packs; nil if it is not counted
	HotOnly  bool             // nothing is cut
	Retain   retention.Config // the limits of streams
	Merge    MergeOften       // when packs are merged
	// SliceHolds ends a slice of a merged pack before a reader of all streams would hold more than this of it. 0 is the
	// default.
	SliceHolds int64
	MostUncut  int64 // see MostUncut; 0 is the default
	// LocalAge is how long uploaded records stay on the local disk. With 0 they stay as long as there is room.
	LocalAge time.Duration
	// DeletedAge is how long deleted or trimmed records stay in a pack beside live ones. With 0 they stay until half of
	// the pack is dead.
	DeletedAge time.Duration
	Store      [16]byte
	Snapshots  []snapshot.File // the snapshots found at open, the newest last
	Event      func(Event)
	Yield      func(who string) // lets other goroutines run before the named one; may be nil

	Bucket    *mover.Bucket // where packs are uploaded to; nil if there is no bucket
	MoveEvent func(mover.Event)
}

// Event reports an action that was done, or an action that failed and waits for something to change.
type Event struct {
	Action  Action
	Mended  bool // the hot file was unreadable and can be read again
	Detail  string
	Err     error
	GivenUp []catalog.Range // missing records that are no longer searched for, because the hot file is removed
}

// Coordinator does the background work of one store. Each worker's actions are methods of its own type, which sees core
// but no other worker.
type Coordinator struct {
	*core
	*keeper
	*sealer
	*cutter
	*merger
	took      [kinds]metric.Histogram // durations of successful actions, in nanoseconds
	turns     atomic.Uint64           // of all workers: see Turns
	reclaimed mark.Mark               // see Reclaimed
	dues      dues                    // follows each decision, under the ledger's mutex
	overdue   bool                    // State.Due as the retainer last saw it
}

// New returns a coordinator that is not started.
func New(cfg Config) *Coordinator {
	if cfg.Merge == (MergeOften{}) {
		cfg.Merge = MergeOften{mergeFrom, mergeFan}
	}
	if cfg.SliceHolds == 0 {
		cfg.SliceHolds = merge.SliceHolds
	}
	co := newCore(cfg)
	c := &Coordinator{
		core: co, sealer: &sealer{core: co}, cutter: &cutter{core: co}, merger: newMerger(co),
		keeper: &keeper{
			core: co, clearing: clearing{recycleAt: retention.Never, releaseAt: retention.Never},
			snapshots: snapshot.NewSet(snapshot.Config{FS: cfg.FS, Journal: cfg.Journal, Ledger: cfg.Ledger, Store: cfg.Store}, cfg.Snapshots),
		},
	}
	co.mover = newMover(co, cfg.Bucket)
	c.quiet = co.mover.IsQuiet
	co.retention = retention.New(cfg.Retain, c.retains())
	cfg.Warm.OnDoubt(c.doubts)
	cfg.Ledger.Follow(c.dues.follow)
	cfg.Ledger.Follow(co.mover.Evictor.Follow)
	cfg.Ledger.Follow(c.near.follow)
	return c
}

// retains returns the parts of the store that the retainer uses.
func (c *Coordinator) retains() retention.Store {
	s := retention.Store{
		FS: c.cfg.FS, Ledger: c.cfg.Ledger, Journal: c.cfg.Journal, Warm: c.cfg.Warm, HotOnly: c.cfg.HotOnly,
		Full: func() bool { return c.sched.Status().NoSpace(Prepare) },
		Accept: func(build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error) {
			return c.accept(byRetainer, build, h)
		},
		Roll:  c.roll,
		Event: func(detail string, err error) { c.event(Event{Action: Action{Kind: Retain}, Detail: detail, Err: err}) },
		Stop:  c.stop,
	}
	if c.mover.Bucket != nil {
		s.Bucket = c.mover
	}
	return s
}

// Retention returns the retainer, which keeps streams to their limits.
func (c *Coordinator) Retention() *retention.Retainer { return c.retention }

// Mover returns the mover, or nil if there is no bucket.
func (c *Coordinator) Mover() *mover.Mover {
	if c.mover.Bucket == nil {
		return nil
	}
	return c.mover
}

// newMover returns the mover of a store. Without a bucket nothing moves.
func newMover(c *core, b *mover.Bucket) *mover.Mover {
	return mover.New(mover.Config{
		Bucket: b, Journal: c.cfg.Journal, Ledger: c.cfg.Ledger, Warm: c.cfg.Warm, WarmRoom: c.cfg.WarmRoom, Store: c.cfg.Store,
		LocalAge: c.cfg.LocalAge, Now: c.cfg.Retain.Now, Dates: c.dates, Event: c.cfg.MoveEvent, Yield: c.yield,
		Sched: c.sched, Decide: c.decide,
	})
}

// Start starts the workers.
func (c *Coordinator) Start() {
	c.retention.Begin()
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) { c.dues.begin(cat, c.mover.Bucket != nil); c.mover.Evictor.Begin(cat) })
	c.noteHarmed()
	c.cutting.looked, c.joining.looked = time.Now(), time.Now()
	for i := range workers {
		c.workers.Go(func() { c.work(&workers[i]) })
	}
	if c.mover.Bucket != nil {
		c.cfg.Ledger.Keep()
		c.mover.Start()
	}
}

// doubts wakes the workers and the mover after a pack was found damaged or missing.
func (c *Coordinator) doubts() {
	c.cfg.Journal.FilesMayBeFree()
	c.mover.Wake()
}

// Stop ends the workers after their current actions, and waits for them. A running request to the bucket is canceled.
// Work that has not begun is left for the next life.
func (c *Coordinator) Stop() {
	close(c.stop)
	if c.mover.Bucket != nil {
		c.mover.Stop()
	}
	c.workers.Wait()
	if c.mover.Bucket != nil {
		c.mover.NoteLanding()
	}
	c.retention.End()
	_ = c.dates.Save()
	c.sched.Acted.End()
	c.reclaimed.End()
}

// DatedBy returns the latest time at which an event with this date can have happened, both in milliseconds. The date
// may come from a clock that was ahead.
func (c *Coordinator) DatedBy(dateMs int64) int64 { return c.dates.By(dateMs) }

// Took returns the durations of the successful actions of a kind, in nanoseconds.
func (c *Coordinator) Took(k ActionKind) *metric.Histogram { return &c.took[k] }

// Turns is how often the workers have looked for work. A sleeping worker takes no turns.
func (c *Coordinator) Turns() uint64 { return c.turns.Load() }

// Snapshots is how many snapshots were written.
func (c *Coordinator) Snapshots() uint64 { return c.snapshots.Kept().Written }

// do does one action and records its result. seen is the journal's count of changes when the action was planned.
func (c *Coordinator) do(a Action, seen uint64) {
	begin := time.Now()
	forForget := false
	if a.Kind == Recycle {
		c.sched.Update(func(_ *catalog.Catalog, st *sched.State) { forForget = c.forgetNeedsRoom(st, a.File) })
	}
	err := c.act(a)
	for dropped := forForget && err == nil; dropped; { // before it is prepared for appends
		dropped, _ = c.cfg.Journal.Directory.DropFree()
	}
	if err == nil {
		c.took[a.Kind].Since(begin)
	}
	var count uint64
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		record(st, a.Kind, err, seen)
		if forForget && err == nil {
			st.ClearFailure(Cut)
		}
		count = st.ActionCount
	})
	c.sched.Acted.Advance(count)
	switch { // only now, so that a woken goroutine finds the room, or the file that may be removed
	case err == nil && (a.Kind == Cut || a.Kind == Release || a.Kind == Snapshot):
		c.cfg.Journal.Room.RetryWithMoreRoom()
	case err == nil && (forForget || 1<<a.Kind&(1<<Merge|1<<Evict|1<<Drop|1<<Remove) != 0):
		c.cfg.Journal.FilesMayBeFree()
	case a.Kind == Merge && c.Looks(): // the cutter has waited for the merge to end
		c.cfg.Journal.FilesMayBeFree()
	}
	if err != nil {
		c.tell(a, err)
	}
}

// record records the result of an action, and clears the failures whose cause the action has removed. seen is the
// journal's count of changes when the action was planned.
func record(st *sched.State, k ActionKind, err error, seen uint64) {
	full, overtaken := errors.Is(err, fsys.ErrNoSpace), errors.Is(err, errOvertaken)
	r := &st.Actions[k]
	first := r.Err == nil || st.NoSpace(k)
	st.ActionCount++
	*r = sched.Result{Err: err, Ended: st.ActionCount, Reported: r.Reported && full}
	if overtaken {
		r.Err = nil
	}
	switch {
	case k == Cut && (overtaken || err != nil && !full && first):
		// Appends may be waiting for the cut, so a single failure does not count: the cut is retried at once.
	case err != nil:
		r.FailedAt = seen + 1
	case k == Recycle: // there is room again; waiting appends get it before the next cut
		st.ClearFailure(Prepare)
	case k == Evict, k == Drop, k == Remove: // there is room for another pack
		st.ClearFailure(Cut)
	case k == Cut && errors.As(st.Actions[Prepare].Err, new(*journal.HeldError)):
		st.ClearFailure(Prepare)
	}
	if k == Merge && err != nil {
		st.Merges.Frees = false // callers must not wait for room from this merge
	}
}

// tell reports a failed action as an event. Expected failures are not reported: the action was stopped, overtaken or
// blocked, or room is about to be made for it. A lack of room is reported only once, because each refused append causes
// another attempt and gets the error itself.
func (c *Coordinator) tell(a Action, err error) {
	full, known := errors.Is(err, fsys.ErrNoSpace), false
	if errors.Is(err, errStopped) || errors.Is(err, errOvertaken) || isBlocked(err) || full && c.makesRoom(a) {
		return
	}
	c.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		known, st.Actions[a.Kind].Reported = full && st.Actions[a.Kind].Reported, full
	})
	if !known {
		c.event(Event{Action: a, Err: err})
	}
}

// failures reports which kinds of action have failed since the last change, and which of them were only blocked. seen
// is the journal's count of changes.
// Repeated failures cause no change, because actions that need a file do not ask for one: see journal.TryDecide.
func failures(st *sched.State, seen uint64) (failed, blocked [kinds]bool) {
	for k, r := range st.Actions[:kinds] {
		failed[k] = r.FailedAt == seen+1
		blocked[k] = failed[k] && isBlocked(r.Err)
	}
	return failed, blocked
}

// activate makes the store ready for the first append of this life. It also removes the files of dropped packs that
// could not be removed earlier or came back after a crash. If that removal fails, appends are still accepted.
func (c *Coordinator) activate() error {
	if err := c.takeID(byKeeper); err != nil { // a merge could get the id of a file that is being removed
		return err
	}
	defer c.giveID()
	err := c.cfg.Journal.Supply.Activate(c.tidy)
	if err == nil {
		if err := c.cfg.Warm.RemoveDropped(); err != nil {
			c.event(Event{Action: Action{Kind: Drop}, Err: err})
		}
	}
	return err
}

// tidy frees the room that the keeper can free without other workers. They begin after it has returned.
func (c *Coordinator) tidy() {
	const tidies = 1<<Seal | 1<<Recycle | 1<<Drop | 1<<Remove | 1<<Snapshot
	for !c.stopped() {
		seen := c.cfg.Journal.Changed().At()
		a := Plan(c.state(tidies, seen), tidies)
		if a.Kind == Sleep {
			return
		}
		c.do(a, seen)
	}
}
