package aof

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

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
	var s *Store
	at := site{fs: o.FS}
	if err = at.hold(ctx, dir, &o); err == nil && o.Lease > 0 {
		s, err = newCandidate(dir, &o, at, newEventFeed(&o)).await(ctx)
	} else if err == nil {
		s = newStore(dir, &o, at)
		if err = s.open(ctx); err == nil {
			unmarkDirectory(s)
		}
	}
	if err != nil {
		return nil, errors.Join(openError(dir, err), at.giveUp())
	}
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

// newStore returns a store that has not read its directory yet.
func newStore(dir string, o *Options, at site) *Store {
	s := &Store{dir: dir, opts: *o, site: at}
	s.mu.streams = make(map[uint32]*Stream)
	s.events = newEventFeed(&s.opts)
	s.fetches = newFetchPool(maxFetches, maxRemoteFetches)
	return s
}

// open reads the directory, and starts the goroutines.
func (s *Store) open(ctx context.Context) (err error) {
	lock, note := s.lock, s.note
	guarded := fsys.Guard(s.fs, lock)
	if s.room, err = budget.New(guarded, s.opts.HotBudget, budget.WhoAsks, ".", journal.Dir, snapshot.Dir); err != nil {
		return err
	}
	if s.warmRoom, err = budget.New(guarded, s.opts.WarmBudget, budget.Everybody, warm.Dir); err != nil {
		return err
	}
	l, err := load(ctx, source{fs: s.room, packs: s.warmRoom, lock: lock, note: note}, &s.opts, loadToOpen, s.events)
	if err != nil {
		return err
	}
	s.journal, s.ledger, s.recovery, s.tier, s.cold, s.locator = l.journal, l.ledger, l.report, l.tier, l.cold, l.locator
	s.unread = unread(s.journal, s.recovery.Damage) // before any hot file is recycled
	s.ledger.Read(func(c *catalog.Catalog) { s.inherited = c.LastFile() })
	bucket := l.uploadBucket(s.room, &s.opts)
	s.leading.keep(bucket)
	s.coordinator = coordinator.New(coordinator.Config{
		FS: s.room, Journal: s.journal, Ledger: s.ledger, Warm: s.tier, WarmRoom: s.warmRoom, HotOnly: s.opts.HotOnly, Merge: mergeOf(s.opts.FS), SliceHolds: sliceHolds(s.opts.FS), MostUncut: uncutOf(s.opts.FS), LocalAge: s.opts.LocalAge, DeletedAge: s.opts.deletedAge(), Retain: s.opts.retain(), Store: l.store, Snapshots: l.snapshots, Event: s.acted, Yield: yieldsOf(s.fs),
		Bucket: bucket, MoveEvent: s.leading.listener(s.events.mover),
	})
	if !s.recovery.Clean && !keepsNames(s.fs) {
		s.recovery.Notes = append(s.recovery.Notes, noNames)
	}
	s.streamed = &streamFeed{journal: s.journal, tell: s.events.emitStream}
	s.events.aside = func(e Event) { s.streamed.add(journal.Ticket{}, e) }
	s.journal.WantsFirst(true)
	s.uploads = newUploads(s)
	s.journal.Start()
	s.coordinator.Start()
	s.uploads.start()
	s.leading.start()
	for _, d := range s.recovery.Damage {
		s.events.damage(KnownDamage{Damage: d}, s.events.emit)
	}
	if !s.recovery.Clean && !s.recovery.Fresh || len(s.recovery.Damage) > 0 {
		s.events.emit(Event{
			Kind: EventRecovered, Err: s.recovery.ReadOnly,
			Detail: fmt.Sprintf("end at %s:%d, %d torn bytes, %d damaged ranges", s.recovery.TailFile, s.recovery.TailEnd, s.recovery.Torn, len(s.recovery.Damage)),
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
func (s *Store) Close() error {
	s.closeOnce.Do(func() {
		if s.follower != nil {
			s.closeErr = s.follower.close()
			return
		}
		s.leading.drain()
		s.uploads.atClose()
		s.closeErr = errors.Join(s.close(), s.giveUp())
	})
	return s.closeErr
}

// close ends the goroutines and closes the files. It keeps the lock.
func (s *Store) close() error {
	s.leading.closing()
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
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
