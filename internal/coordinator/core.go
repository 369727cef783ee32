package coordinator

import (
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
)

// core is what the workers of a store have in common.
type core struct {
	cfg       Config
	sched     *sched.Scheduler
	stop      chan struct{}
	workers   sync.WaitGroup // all goroutines but those of the mover
	mover     *mover.Mover
	retention *retention.Retainer
	dates     *notes.Clock  // measures how long records have been dead, or on this disk
	choices   mark.Mark     // the count of changes up to which the merger has looked for packs to merge
	ids       chan struct{} // the token for giving packs their ids, see takeID
	release   atomic.Bool   // the files that are kept for appends are to be removed
	rewrites  atomic.Uint64 // snapshots on the disk from before this decision must be replaced
	// reclaimAt is the journal's count of changes at the last Reclaim. Plans made before it must not release files,
	// because more files may still become free.
	reclaimAt atomic.Uint64
	backlog   atomic.Int64 // bytes that wait to be cut, at the last count
	further   atomic.Int64 // bytes of files that appends can get before the next cut ends, at the last count
	speed     atomic.Int64 // bytes per second of the last timed cut
	timed     atomic.Int64 // bytes of that cut
	catchesUp atomic.Bool  // a wait for a burst to end has timed out, and the work is not done yet
	stalled   atomic.Bool  // a cut lacks room that only the bucket can give
	hurries   atomic.Int64 // callers that wait for cuts and merges
	largest   largest      // the size of the largest pack, cached
}

func newCore(cfg Config) *core {
	co := &core{
		cfg: cfg, sched: sched.New(cfg.Ledger), dates: notes.OpenClock(cfg.FS, cfg.Retain.Now),
		stop: make(chan struct{}), ids: make(chan struct{}, 1),
	}
	co.further.Store(MostUncut)
	return co
}

var errStopped = fmt.Errorf("coordinator: stopped: %w", journal.ErrClosed) // waiting callers see ErrClosed

func isBlocked(err error) bool {
	var b *journal.BlockError
	return errors.As(err, &b)
}

func (co *core) nowMs() int64 { return co.retention.NowMs() }

// LastError returns the error of the last action of a kind, or nil if the action succeeded.
func (co *core) LastError(k ActionKind) error { return co.sched.Status().Actions[k].Err }

func (co *core) stopped() bool {
	select {
	case <-co.stop:
		return true
	default:
		return false
	}
}

// yield lets other goroutines run before the named one.
func (co *core) yield(who string) {
	if co.cfg.Yield != nil {
		co.cfg.Yield(who)
	}
}

func (co *core) event(e Event) {
	if co.cfg.Event != nil {
		co.cfg.Event(e)
	}
}

// decide accepts a decision of the named goroutine, and waits until the decision is durable. If the journal needs
// another file first, decide waits for the file too, except in the keeper and the sealer: the keeper prepares the
// files, and may do the sealing itself.
func (co *core) decide(who string, build func(*catalog.Catalog) (catalog.Decision, error)) error {
	t, err := co.accept(who, build, ledger.Hooks{Background: true})
	if err != nil {
		return err
	}
	err = co.cfg.Journal.WaitDone(t)
	runtime.Gosched() // appends woken by the same sync run first: the work after a decision may hold a processor long
	return err
}

// accept accepts a decision, once the journal has room for it.
func (co *core) accept(who string, build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error) {
	for {
		t, err := co.cfg.Ledger.Decide(build, h)
		var b *journal.BlockError
		if errors.As(err, &b) && (b.Block == journal.Flush || b.Block == journal.Rollover && who != byKeeper && who != bySealer) {
			select {
			case <-b.Mark.Reached(b.Target):
				co.yield(who)
				continue
			case <-co.stop:
				return journal.Ticket{}, errStopped
			}
		}
		return t, err
	}
}

// roll ends the open file; it is sealed next.
func (co *core) roll() error {
	t, err := co.cfg.Journal.TryRoll(true)
	if err != nil {
		return fmt.Errorf("end the open file: %w", err)
	}
	if t == nil {
		return nil
	}
	return co.cfg.Journal.WaitDone(*t)
}
