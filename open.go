package aof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/warm"
)

// Open opens the store in dir, creating the directory and the store if they do not exist, unless Options.MustExist is
// set. It holds the directory's lock until the store is closed.
//
// Open reads only the end of the journal, and writes to a journal file only to repair one changed byte at its start.
// Damaged records do not prevent it from succeeding: see [Recovery].
//
// With a Lease, Open waits until this machine is the leader, and holds the lock meanwhile: see [Turn] and
// [OpenOrFollow].
//
// The errors to handle are *LockedError, ErrCorrupt (the store's files are so damaged that the end of the journal
// cannot be found), ErrVersion and ErrInvalid. If ctx ends, Open stops after the file that it is reading.
func Open(ctx context.Context, dir string, opts *Options) (*Store, error) {
	if err := ctx.Err(); err != nil {
		return nil, ctxerr.Error(ctx)
	}
	o, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	s := newStore(dir, o)
	var wr *writer
	if err = s.hold(ctx, dir, &o); err == nil && o.Lease > 0 {
		wr, err = newCandidate(s).await(ctx)
	} else if err == nil {
		wr = newWriter(s)
		if err = wr.open(ctx); err == nil {
			unmarkDirectory(wr)
		}
	}
	if err != nil {
		return nil, errors.Join(openError(dir, err), s.giveUp())
	}
	s.stop = wr.shutDown
	s.current.Store(wr.instance)
	s.opts.warnOfUnits()
	return s, nil
}

// site is the directory of a store, with its lock.
type site struct {
	fs    fsys.FS
	ownFS bool
	lock  fsys.Held
	note  []byte // in the lock, about its holder
}

// hold opens the directory and takes its lock. After an error too, the caller calls giveUp.
func (at *site) hold(ctx context.Context, dir string, o *Options) error {
	if at.fs == nil {
		fsy, err := openDir(dir, !o.MustExist)
		if o.MustExist && errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: there is no such directory, and the store has to exist", ErrNotFound)
		}
		if err != nil {
			return err
		}
		at.fs, at.ownFS = fsy, true
	}
	there, err := lookForStore(at.fs)
	if err != nil {
		return err
	}
	if o.MustExist && !there {
		return fmt.Errorf("%w: the directory holds no store, and the store has to exist", ErrNotFound)
	}
	at.note = lockNote(o.Now())
	lock, err := awaitLock(ctx, at.fs, at.note, o.LockWait)
	if err == nil {
		at.lock = lock
	}
	return err
}

// giveUp releases the lock and the store's own file system, after a failed open or at Close.
func (at *site) giveUp() error {
	var errs []error
	if at.lock != nil {
		errs = append(errs, at.lock.Close())
	}
	if at.ownFS {
		errs = append(errs, at.fs.Close())
	}
	return errors.Join(errs...)
}

// newStore returns a store that has no instance yet.
func newStore(dir string, o Options) *Store {
	s := &Store{dir: dir, opts: o, site: site{fs: o.FS}}
	s.events = newEventFeed(&s.opts)
	s.close = sync.OnceValue(func() error { return errors.Join(s.stop(), s.giveUp()) })
	return s
}

// open reads the directory, and starts the goroutines.
func (s *writer) open(ctx context.Context) (err error) {
	lock, note := s.front.lock, s.front.note
	guarded := fsys.Guard(s.fs, lock)
	if s.room, err = budget.New(guarded, s.opts.HotBudget, budget.WhoAsks, ".", journal.Dir, snapshot.Dir); err != nil {
		return err
	}
	if s.warmRoom, err = budget.New(guarded, s.opts.WarmBudget, budget.Everybody, warm.Dir); err != nil {
		return err
	}
	from := source{fs: s.room, packs: s.warmRoom, lock: lock, note: note}
	if s.readState, err = load(ctx, from, s.opts, loadToOpen, s.front.events); err != nil {
		return err
	}
	s.unread = unread(s.journal, s.report.Damage) // before any hot file is recycled
	s.ledger.Read(func(c *catalog.Catalog) { s.inherited = c.LastFile() })
	bucket := s.uploadBucket(s.room, s.opts)
	s.leading.keep(bucket)
	s.dedup, s.consumers, s.keeper = newDedup(s), newConsumers(s.readState, s.opts, s), newStateKeeper(s)
	retain := s.opts.retain()
	retain.Consumers = s.consumers
	s.coordinator = coordinator.New(coordinator.Config{
		FS: s.room, Journal: s.journal, Ledger: s.ledger, Warm: s.tier, WarmRoom: s.warmRoom, HotOnly: s.opts.HotOnly, Merge: mergeOf(s.opts.FS), SliceHolds: sliceHolds(s.opts.FS), MostUncut: uncutOf(s.opts.FS), LocalAge: s.opts.LocalAge, DeletedAge: s.opts.deletedAge(), Retain: retain, Store: s.store, Snapshots: s.snapshots, Event: s.acted, Yield: yieldsOf(s.fs),
		Bucket: bucket, MoveEvent: s.leading.listener(s.events.mover),
	})
	s.snapshots = nil // their catalogs may be large
	if !s.report.Clean && !keepsNames(s.fs) {
		s.report.Notes = append(s.report.Notes, noNames)
	}
	s.streamed = &streamFeed{journal: s.journal, tell: s.events.emitStream}
	s.events.aside = func(e Event) { s.streamed.add(journal.Ticket{}, e) }
	s.journal.WantsFirst(true)
	s.uploads, s.mover = newUploads(s), s.coordinator.Mover()
	s.journal.Start()
	s.coordinator.Start()
	s.uploads.start()
	s.leading.start()
	s.keeper.start()
	for _, d := range s.report.Damage {
		s.events.damage(KnownDamage{Damage: d}, s.events.emit)
	}
	if !s.report.Clean && !s.report.Fresh || len(s.report.Damage) > 0 {
		s.events.emit(Event{
			Kind: EventRecovered, Err: s.report.ReadOnly,
			Detail: fmt.Sprintf("end at %s:%d, %d torn bytes, %d damaged ranges", s.report.TailFile, s.report.TailEnd, s.report.Torn, len(s.report.Damage)),
		})
	}
	return nil
}

// Close refuses new calls, waits up to CloseTimeout for accepted records to become durable, ends every wait and every
// goroutine, and releases the directory. If it returns nil, everything accepted is durable. It cannot interrupt a
// system call in progress, and waits for it. A second Close returns the same result.
//
// With a Lease, Close first uploads the backlog, for up to another CloseTimeout. If the bucket then has everything,
// Close releases the lease, and a follower takes over at once (a handover). Otherwise an [EventFailed] reports the
// reason. Without a Lease, Close uploads only with Options.UploadOnClose.
func (s *Store) Close() error { return s.close() }

// shutDown uploads the backlog if the options ask for that, and closes the writer.
func (s *writer) shutDown() error {
	s.leading.drain()
	s.uploads.atClose()
	return s.close()
}

// close ends the goroutines and closes the files. It keeps the lock.
func (s *writer) close() error {
	s.leading.closing()
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.keeper.stop()
	s.consumers.close()
	s.uploads.stop()
	s.coordinator.Stop()
	if s.cold != nil {
		_ = s.cold.Close() // ends the reads that wait for the bucket; Close never fails
	}
	s.fetches.stop()
	// Appends continue until the journal closes. So the journal gets a CloseTimeout of its own, however long the steps
	// before it have taken.
	leaving, cancel := context.WithTimeout(context.Background(), s.opts.CloseTimeout)
	s.coordinator.LastSnapshot(leaving)
	cancel()
	ctx, cancel := context.WithTimeout(context.Background(), s.opts.CloseTimeout)
	defer cancel()
	err := s.journal.Close(ctx)
	s.streamed.end()
	s.leading.stop(err == nil)
	return errors.Join(translate(err), s.tier.Close())
}
