package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/object"
)

// wait is the waiting form of a Try call. If try would block, wait waits until another try is worthwhile or ctx ends.
//
// If no hot file could be prepared, wait waits once for another attempt: the reported failure may be older than this
// call, and the disk may have room again.
//
// Once ctx has ended, wait does not try again, although that might succeed: the caller would learn only that ctx has
// ended, although its request was accepted.
func wait[T any](ctx context.Context, try func() (T, error)) (v T, err error) {
	for waited := false; ; {
		if ctx.Err() != nil {
			return v, ctxerr.Error(ctx)
		}
		v, err = try()
		var b *WouldBlockError
		var stale *journal.StaleError
		var ready <-chan struct{}
		switch {
		case err == nil:
			return v, nil
		case errors.As(err, &b):
			ready = b.Ready()
		case errors.As(err, &stale) && !waited:
			waited, ready = true, stale.Mark.Reached(stale.Target)
		default:
			return v, err
		}
		select {
		case <-ready:
		case <-ctx.Done():
			return v, ctxerr.Error(ctx)
		}
	}
}

// inLine queues an append after the appends that are already waiting, and tries until the records are accepted. If
// waiting cannot help, it returns refused.
func inLine(
	ctx context.Context, j *journal.Journal, l *journal.Lane, refused error,
	try func(*journal.Waiter) (journal.Ticket, error),
) (journal.Ticket, error) {
	block, waits := waitsFor(refused)
	if !waits {
		return journal.Ticket{}, refused
	}
	w := j.Join(l, block)
	defer w.Leave()
	first := true
	select {
	case <-w.Turn():
	default:
		first = false
		select {
		case <-w.Turn():
		case <-ctx.Done():
			return journal.Ticket{}, ctxerr.Error(ctx)
		}
	}
	return wait(ctx, func() (journal.Ticket, error) {
		if first {
			first = false
			return journal.Ticket{}, refused
		}
		return try(w)
	})
}

// refusal converts a refusal by the journal to a public error.
func (s *writer) refusal(err error) error {
	if err == nil {
		return nil
	}
	var b *journal.BlockError
	if errors.As(err, &b) {
		return &WouldBlockError{Kind: blockKinds[b.Block], mark: b.Mark, target: b.Target}
	}
	if errors.Is(err, journal.ErrFull) && !errors.Is(err, journal.ErrReadOnly) {
		return s.full(err)
	}
	return translate(err)
}

var blockKinds = map[journal.Block]BlockKind{
	journal.Admission: BlockAdmission, journal.Rollover: BlockRollover, journal.Flush: BlockFlush,
	journal.Lapsed: BlockLease,
}

// waitsFor returns the kind of block that a refused append has to wait for, and whether waiting can help.
func waitsFor(refused error) (journal.Block, bool) {
	var b *WouldBlockError
	if errors.As(refused, &b) {
		for block, kind := range blockKinds {
			if kind == b.Kind {
				return block, true
			}
		}
	}
	var stale *journal.StaleError
	return journal.Rollover, errors.As(refused, &stale)
}

// full returns a *FullError that says which limit was reached, and which streams pin the oldest file.
func (s *writer) full(err error) error {
	e := &FullError{Used: s.room.Used(), Pinned: s.pinned(), Err: err, UploadErr: cmp.Or(s.uploadErr(), s.leftOut())}
	var over *budget.Error
	var held *journal.HeldError
	switch {
	case errors.As(err, &held):
		e.Backlog = held.Bytes
	case errors.As(err, &over):
		e.Budget = over.Limit
	}
	s.ledger.Read(func(c *catalog.Catalog) {
		if kept := snapshot.Room(c); e.Budget > 0 && kept > e.Budget/3 {
			e.Err = fmt.Errorf("%w; up to %d KiB of that are for the entries of %d packs and %d streams: raise HotBudget, "+
				"or have fewer packs with a larger HotFileSize or WarmBudget",
				err, kept>>10, c.PackCount(), c.Len())
		}
	})
	e.Err = keptFor(e.Err, s.coordinator.Retention().WaitsFor())
	return e
}

// leftOut returns an error if the store has uploaded packs but was opened without its bucket.
func (s *writer) leftOut() error {
	uploaded := 0
	s.ledger.Read(func(c *catalog.Catalog) { uploaded, _ = c.Uploaded() })
	if uploaded == 0 || s.opts.Cold != nil || s.opts.HotOnly {
		return nil
	}
	return fmt.Errorf("%w: the store was opened without it, and some packs are stored there", ErrUnavailable)
}

// mostPinned is the most streams that are named as pinning a file.
const mostPinned = 8

// pinned names streams that pin the oldest hot file. If that file cannot be cut for lack of room, it prefers the
// streams that pin the oldest pack.
func (s *writer) pinned() (names []string) {
	cut := s.coordinator.LastError(coordinator.Cut)
	s.ledger.Read(func(c *catalog.Catalog) {
		if errors.Is(cut, fsys.ErrNoSpace) {
			names = c.PinnedPack(mostPinned)
		}
		if len(names) == 0 {
			names = c.Pinned(mostPinned)
		}
	})
	return names
}

// translate gives errors of inner packages their public names.
func translate(err error) error {
	if err == journal.ErrClosed {
		return ErrClosed // the inner error adds nothing
	}
	if ctxerr.Is(err) {
		return err // the context's cause is the caller's error, not one of the store
	}
	if lacks := (*cold.MissingError)(nil); errors.As(err, &lacks) {
		return &MissingError{Objects: missingObjects(lacks.Objects)}
	}
	// With object.ErrUnavailable, the lost directory is that of a bucket, not of the store.
	if lost := (*fsys.LostError)(nil); errors.As(err, &lost) && !errors.Is(err, object.ErrUnavailable) {
		return &DisplacedError{Name: lost.Name, What: lost.What}
	}
	for _, pair := range []struct{ inner, public error }{
		{lease.ErrLost, ErrFenced},
		{lease.ErrRunOut, ErrClosed},
		{journal.ErrClosed, ErrClosed},
		{warm.ErrClosed, ErrClosed},
		{cold.ErrClosed, ErrClosed},
		{journal.ErrReadOnly, ErrReadOnly},
		{journal.ErrFull, ErrFull},
		{journal.ErrGone, ErrNotFound},
		{read.ErrStale, ErrStale},
		{journal.ErrTooLarge, ErrTooLarge},
		{segment.ErrVersion, ErrVersion},
		{catalog.ErrVersion, ErrVersion},
		{catalog.ErrUnknownKind, ErrVersion},
		{segment.ErrDamaged, ErrCorrupt},
		{catalog.ErrMalformed, ErrCorrupt},
		{packs.ErrDamaged, ErrCorrupt},
		{fsys.ErrForeign, ErrInvalid},
		{coordinator.ErrHotOnly, ErrInvalid},
		{coordinator.ErrOriginals, ErrUnavailable},
		{cold.ErrFenced, ErrFenced},
		{cold.ErrOtherStore, ErrFenced},
		{cold.ErrNoHead, ErrFenced},
		{cold.ErrVersion, ErrVersion},
		{cold.ErrDamaged, ErrCorrupt},
		{cold.ErrUnavailable, ErrUnavailable},
		{object.ErrUnavailable, ErrUnavailable},
		{object.ErrDenied, ErrUnavailable},
		{object.ErrChecksum, ErrUnavailable}, // damaged in transit; damage at rest is ErrDamaged
	} {
		if errors.Is(err, pair.inner) {
			return fmt.Errorf("%w: %w", pair.public, notEOF(err))
		}
	}
	return err
}

// notEOF keeps only the text of an error that matches io.EOF, so that it cannot pass for the end of the records. A
// caller's object.Store may report a closed connection that way.
func notEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return errors.New(err.Error())
	}
	return err
}

// openDir opens the directory of a store. It refuses an empty name, which usually comes from an unset variable.
func openDir(dir string, create bool) (fsys.FS, error) {
	if dir == "" {
		return nil, invalidf("the name of the directory is empty")
	}
	if create {
		return fsys.DirInPlace(dir, nil)
	}
	return fsys.Dir(dir, false)
}

// openError converts the error of opening a directory to a public one.
func openError(dir string, err error) error {
	var locked *fsys.LockedError
	if errors.As(err, &locked) {
		holder, _ := readNote(locked.Note)
		return &LockedError{Dir: dir, Holder: holder}
	}
	var illegal *catalog.IllegalError
	if errors.As(err, &illegal) {
		return fmt.Errorf("%w: open %s: %w", ErrCorrupt, dir, err)
	}
	return fmt.Errorf("open %s: %w", dir, translate(err))
}

// decide makes a decision of the store, waiting until the journal has room.
func (s *writer) decide(ctx context.Context, build func(*catalog.Catalog) (catalog.Decision, error), h ledger.Hooks) (journal.Ticket, error) {
	return wait(ctx, func() (journal.Ticket, error) {
		t, err := s.ledger.Decide(build, h)
		return t, s.refusal(err)
	})
}

// settled waits until an accepted decision is durable.
func (s *instance) settled(ctx context.Context, t journal.Ticket) error {
	err := s.journal.Wait(ctx, t)
	if err == nil {
		return nil
	}
	return &UnsettledError{Err: translate(err)}
}

// fetchPool runs reads in goroutines, with one bound for reads of the local disk and another for reads of the bucket.
// Each Reader has at most one read outstanding, so the number of readers bounds the queue.
type fetchPool struct {
	local   chan struct{}
	remote  chan struct{}
	ended   chan struct{}
	workers sync.WaitGroup
	started atomic.Uint64
	tails   atomic.Uint64

	mu struct {
		sync.Mutex
		stopped bool
	}
}

func newFetchPool() *fetchPool {
	local, remote := make(chan struct{}, maxFetches), make(chan struct{}, maxRemoteFetches)
	return &fetchPool{local: local, remote: remote, ended: make(chan struct{})}
}

// run calls read in a new goroutine, once the channel slots has room or the pool stops. It returns false if the pool
// has been stopped already.
func (p *fetchPool) run(slots chan struct{}, read func()) bool {
	p.mu.Lock()
	if p.mu.stopped {
		p.mu.Unlock()
		return false
	}
	p.workers.Add(1)
	p.mu.Unlock()
	go func() {
		defer p.workers.Done()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-p.ended:
		}
		read()
	}()
	return true
}

// stop refuses new reads, and waits for those that were accepted.
func (p *fetchPool) stop() {
	p.mu.Lock()
	p.mu.stopped = true
	p.mu.Unlock()
	close(p.ended)
	p.workers.Wait()
}

// fetch is a read that runs outside the caller's goroutine.
type fetch struct {
	done  mark.Mark
	err   error // valid once done has reached 1
	state atomic.Uint32
}

// The states of a fetch.
const (
	fetchLocal   = iota // the fetch reads the local disk, or is about to
	fetchAwaited        // as fetchLocal, but the reader waits for the cursor: the bucket is not asked
	fetchRemote         // the fetch waits for the bucket
	fetchLeft           // as fetchRemote, but the reader has left: the fetch releases the cursor
	fetchDone
)

// finish reports the result of the read to the reader.
func (f *fetch) finish(c *read.Cursor, err error) {
	f.err = err
	if f.state.Swap(fetchDone) == fetchLeft {
		c.Release()
		c.Detach()
	}
	f.done.Advance(1)
}

// fill loads the cursor's next record: from the local disk or else, unless localOnly, from the bucket.
func (p *fetchPool) fill(f *fetch, c *read.Cursor, localOnly bool) {
	err := c.FillLocal()
	if !localOnly && isRemote(err) && f.state.CompareAndSwap(fetchLocal, fetchRemote) {
		if p.run(p.remote, func() { f.finish(c, c.Fill()) }) {
			return
		}
		err = ErrClosed
	}
	f.finish(c, err)
}
