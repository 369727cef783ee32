package aof

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/memory"
)

// The most goroutines that read the disk for TryNext at once, and the most that read from a bucket.
const (
	maxFetches       = 8
	maxRemoteFetches = 32
)

// Store is an open directory of streams. It is safe for concurrent use by multiple goroutines.
type Store struct {
	current atomic.Pointer[instance] // replaced only by the follower
	dir     string
	opts    Options
	site
	events   *eventFeed
	follower *follower // nil unless the store is from OpenOrFollow; it stays after a promotion

	activeGroups atomic.Pointer[func() []string] // set by a Kafka listener

	stop  func() error // ends the goroutines and closes the files, but keeps the lock
	close func() error // calls stop and releases the lock, once
}

// OpenStream returns the handle of a stream, and creates the stream first if it does not exist. The
// options apply only to a new stream; an existing one stays as it is.
func (s *Store) OpenStream(ctx context.Context, name string, o *StreamOptions) (*Stream, error) {
	if s.follower != nil {
		if st, err := s.follower.awaitStream(ctx, name, o); st != nil || err != nil {
			return st, err
		}
	}
	for {
		st, err := s.Stream(ctx, name)
		if !errors.Is(err, ErrNotFound) {
			return st, err
		}
		st, err = s.CreateStream(ctx, name, o)
		if !errors.Is(err, ErrExists) { // with ErrExists, another caller created it first
			return st, err
		}
	}
}

// Stream returns the handle of a stream, which is always the same one. It returns ErrNotFound if there is no stream of
// that name.
func (s *Store) Stream(ctx context.Context, name string) (*Stream, error) {
	return onInstance(ctx, s, func(in *instance) (*Stream, error) { return in.stream(ctx, name) })
}

func (s *instance) stream(ctx context.Context, name string) (*Stream, error) {
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	var state catalog.StreamState
	var ok bool
	s.ledger.Read(func(c *catalog.Catalog) { state, ok = c.Visible(name) })
	if !ok {
		return nil, fmt.Errorf("%w: stream %q", ErrNotFound, name)
	}
	st := s.handle(state)
	if st == nil {
		return nil, fmt.Errorf("%w: stream %q", ErrNotFound, name)
	}
	if err := s.settled(ctx, st.ticket); err != nil {
		return nil, err
	}
	if in := memory.AccountOf(ctx); in != nil {
		counted := *st
		counted.account = in
		return &counted, nil
	}
	return st, nil
}

// handle returns the handle of a stream, made on first use.
func (s *instance) handle(state catalog.StreamState) *Stream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st := s.mu.streams[state.Ordinal]; st != nil {
		return st
	}
	lane := s.journal.Lane(state.Ordinal)
	if lane == nil {
		return nil // deleted meanwhile
	}
	st := &Stream{store: s, lane: lane, name: state.Name, created: time.UnixMilli(state.CreatedMs), metadata: slices.Clone(state.Options)}
	s.mu.streams[state.Ordinal] = st
	return st
}

// handleOf returns the handle of a stream, or nil if it has been deleted.
func (s *instance) handleOf(ordinal uint32) *Stream {
	s.mu.Lock()
	st := s.mu.streams[ordinal]
	s.mu.Unlock()
	if st != nil {
		return st
	}
	var state catalog.StreamState
	var ok bool
	s.ledger.Read(func(c *catalog.Catalog) { state, ok = c.ByOrdinal(ordinal) })
	if !ok || state.Deleted {
		return nil
	}
	return s.handle(state)
}

// keep makes st the handle of its stream.
func (st *Stream) keep() {
	s := st.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.streams[st.lane.Ordinal] = st
}

// DeleteStream deletes a stream, frees its name, and returns when the deletion is durable. A stream created later under
// the same name is a different one. Disk space is freed when the journal files and packs with its records are removed
// or rewritten.
func (s *Store) DeleteStream(ctx context.Context, name string) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	return wr.delete(ctx, name, func(c *catalog.Catalog) (catalog.StreamState, bool) { return c.Visible(name) })
}

// deleteExactly deletes the stream with that ordinal, and no later one of its name.
func (s *writer) deleteExactly(ctx context.Context, ordinal uint32, name string) error {
	return s.delete(ctx, name, func(c *catalog.Catalog) (catalog.StreamState, bool) {
		state, ok := c.ByOrdinal(ordinal)
		return state, ok && !state.Deleted
	})
}

// delete deletes the stream that find finds.
func (s *writer) delete(ctx context.Context, name string, find func(*catalog.Catalog) (catalog.StreamState, bool)) error {
	if err := s.use(ctx); err != nil {
		return err
	}
	var lane *journal.Lane
	var doomed catalog.StreamState
	s.ledger.Read(func(c *catalog.Catalog) { doomed, _ = find(c) })
	report := s.consumers.losing(ctx, doomed.Ordinal, math.MaxUint64)
	t, err := s.decide(ctx, func(c *catalog.Catalog) (catalog.Decision, error) {
		state, ok := find(c)
		if !ok {
			return nil, fmt.Errorf("%w: stream %q", ErrNotFound, name)
		}
		if lane = s.journal.Lane(state.Ordinal); lane == nil {
			return nil, fmt.Errorf("%w: stream %q", ErrNotFound, name)
		}
		return catalog.Deleted{Ordinal: state.Ordinal, TimeMs: s.opts.Now().UnixMilli()}, nil
	}, ledger.Hooks{
		Locked: func() { s.journal.GoneLocked(lane) },
		Accepted: func(_ catalog.Decision, t journal.Ticket) {
			s.streamed.add(t, Event{Kind: EventDeleted, Stream: name, StreamID: lane.Ordinal})
		},
		Durable: func() {
			s.journal.DropLane(lane)
			s.mu.Lock()
			delete(s.mu.streams, lane.Ordinal)
			s.mu.Unlock()
			s.journal.FilesMayBeFree()
		},
	})
	if err != nil {
		return err
	}
	report()
	return s.settled(ctx, t)
}

// Seal closes the open journal file and returns when it and all earlier files are sealed: immutable, with an index and
// the digests of their streams.
func (s *Store) Seal(ctx context.Context) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	return wr.seal(ctx)
}

func (s *writer) seal(ctx context.Context) error {
	var rolled bool
	var next uint64 // files from this one on are for the next call
	var err error
	start := func() {
		rolled, err = rollOpenFile(ctx, s)
		next = s.journal.OpenID()
	}
	return awaitJobs(ctx, s, start, func(w *coordinator.Wait) (bool, error) {
		f := s.journal.Sealer.Rolled()
		if err != nil || f == nil || f.ID >= next {
			return true, err
		}
		if !rolled {
			w.CountEarlier()
		}
		if err := w.Failure(coordinator.Seal); err != nil && s.journal.Sealer.Rolled() == f {
			return true, fmt.Errorf("seal %s: %w", f.Name(), translate(err))
		}
		return false, nil
	})
}

// rollOpenFile durably closes the open journal file, and reports whether there was one to close.
func rollOpenFile(ctx context.Context, s *writer) (rolled bool, err error) {
	t, err := wait(ctx, func() (*journal.Ticket, error) {
		t, err := s.journal.TryRoll(false)
		return t, s.refusal(err)
	})
	if err != nil || t == nil {
		return false, err
	}
	if err = s.settled(ctx, *t); err != nil && ctx.Err() != nil {
		err = ctxerr.Error(ctx) // no records are in doubt, and the file is still sealed later
	}
	return true, err
}

// Options returns the options in effect, with defaults in place of zero limits. Another store can be opened with them.
func (s *Store) Options() Options {
	o := s.opts
	o.systemClock, o.fitted = false, false // the caller may set another clock in the copy
	return o
}

// OnEvent registers the function told, which is called for every [Event] until stop is called. It runs after
// [Options].OnEvent and under the same rules. The function stop waits until told is no longer running, so told must not
// call stop.
func (s *Store) OnEvent(told func(Event)) (stop func()) { return s.events.tell(told) }

// Writable returns nil if the store accepts appends. Otherwise it returns the reason: ErrClosed, ErrReadOnly, a
// *FullError if no background work can free space, and with a lease ErrFenced or a WouldBlockError with BlockLease. If
// only large appends are refused, FullError.Fits is the size that still fits. Writable is for health checks; an append
// needs no such check.
func (s *Store) Writable() error {
	wr, err := s.tryLeader()
	if err != nil {
		return err
	}
	return wr.writable()
}

func (s *writer) writable() error {
	if err := s.use(context.Background()); err != nil {
		return err
	}
	return s.fits(s.refusal(s.journal.Refuses()))
}

// Full returns a *FullError if there is no space for another journal file and no background work can free any. Appends
// then fail, at the latest once the prepared files are used up. See [Store.Writable].
func (s *Store) Full() error {
	in := s.instance()
	if err := in.use(context.Background()); err != nil || in.writer == nil {
		return err
	}
	err := in.journal.Room.Full()
	if err == nil && in.journal.Room.Untried() {
		err = in.journal.Room.WouldBeFull(in.writer.room)
	}
	return in.writer.fits(in.writer.refusal(err))
}

// fits sets Fits if err is a *FullError, and returns err.
func (s *writer) fits(err error) error {
	var full *FullError
	if errors.As(err, &full) {
		full.Fits = s.journal.Largest()
	}
	return err
}

// Recovery returns what Open found.
func (s *Store) Recovery() Recovery { return s.instance().report }

// use refuses calls on a closed store or with a context that has ended.
func (s *instance) use(ctx context.Context) error {
	s.mu.Lock()
	closed := s.mu.closed
	s.mu.Unlock()
	if closed {
		return ErrClosed
	}
	if ctx.Err() != nil {
		return ctxerr.Error(ctx)
	}
	return nil
}
