package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/memory"
)

// Session identifies a process that runs a consumer. One session of a consumer is active, and only it can commit.
// Sessions exist only in memory. [Consume] manages them; use them directly only to handle records in batches.
type Session struct {
	Consumer string
	ID       string // chosen at random by the process; 1 to 64 bytes

	// The other fields are only for Fetch.

	// Timeout is how long the session stays active after each call, from 100 ms to an hour; 0 means
	// DefaultSessionTimeout.
	Timeout time.Duration
	// Wait limits how long Fetch waits to become active and for a new record; 0 means until the context ends.
	Wait time.Duration
	// Options is set by Consume, to a hash of its options. Unless it is 0, the active session gets ErrMismatch if the
	// consumer has others.
	Options uint64
}

// Fetched is the next records of a consumer.
type Fetched struct {
	Records  []StreamRecord // the caller may keep them
	From, To Position       // the stored position and the next; if they differ, commit To even without records
	Standby  bool           // another session is active, and the other fields are zero
	More     bool           // further records are waiting
	Gaps     uint64         // how often the consumer has missed records since its last commit
}

// Progress moves the position of a consumer as part of a Commit. The commit fails with ErrReplaced unless the session
// is active and the position is From, and with ErrInvalid if it appends to a stream that the consumer's filter selects.
// If the position is To already, the commit is a repeat: it appends nothing, and its receipt has no parts.
type Progress struct {
	Session  Session
	From, To Position // To is Fetched.To, or the Position of one of the fetched records
}

// The size of a batch, and how long records of other types are passed before the position moves over them.
const (
	fetchRecords = 1000
	fetchBytes   = 1 << 20
	passedWait   = 2 * time.Second
)

// session is the active session of a consumer. consumers.mu guards it.
type session struct {
	id       string
	timeout  time.Duration
	until    time.Time // when a standby may take over, unless a fetch is in progress
	fetching int
	left     atomic.Bool // Leave has ended it
	gaps     uint64      // that the last fetch has reported

	// A reader is kept between fetches, because opening one searches each stream.
	reader *StoreReader
	at     Position    // the reader continues if this is the consumer's position
	timer  *time.Timer // closes the reader when the session has expired
}

func checkTimeout(d time.Duration) error {
	if d != 0 && (d < 100*time.Millisecond || d > time.Hour) {
		return invalidf("the session timeout must be between 100 ms and an hour, not %v", d)
	}
	return nil
}

func (sn *Session) check() error {
	if n := len(sn.ID); n == 0 || n > 64 {
		return invalidf("the id of a session has 1 to 64 bytes, not %d", n)
	}
	return checkTimeout(sn.Timeout)
}

func (sn *Session) timeout() time.Duration { return cmp.Or(sn.Timeout, DefaultSessionTimeout) }

func (s *session) live() bool { return s != nil && (s.fetching > 0 || time.Now().Before(s.until)) }

func (s *session) keepAlive() { s.until = time.Now().Add(s.timeout) }

// renewed returns a session that continues s without its reader, or nil unless s is live.
func (s *session) renewed() *session {
	if !s.live() {
		return nil
	}
	return &session{id: s.id, timeout: s.timeout, until: time.Now().Add(s.timeout)}
}

// takeReader returns the session's reader, or nil, and leaves the session without one.
func (s *session) takeReader() (r *StoreReader) {
	if r, s.reader = s.reader, nil; r != nil {
		s.timer.Stop()
	}
	return r
}

func closeReader(r *StoreReader) {
	if r != nil {
		_ = r.Close() // which never fails, and does no I/O
	}
}

// replace makes next the active session, and wakes the fetches.
func (e *consumerEntry) replace(next *session) {
	if e.session != nil {
		closeReader(e.session.takeReader())
	}
	e.session = next
	e.changed.Advance(e.changed.At() + 1)
}

// close ends all sessions.
func (cs *consumers) close() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.closed = true
	for _, e := range cs.byName {
		e.replace(nil)
	}
}

// entryLocked returns the entry of a consumer.
func (cs *consumers) entryLocked(name string) (*consumerEntry, error) {
	e := cs.byName[name]
	if cs.closed {
		return nil, ErrClosed
	} else if e == nil || e.definition == nil {
		return nil, errNoConsumer(name)
	}
	return e, nil
}

// onSession calls do if a session is the active one of its consumer.
func (cs *consumers) onSession(sn Session, do func(*consumerEntry)) error {
	if err := sn.check(); err != nil {
		return err
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e, err := cs.entryLocked(sn.Consumer)
	if err != nil {
		return err
	} else if e.session == nil || e.session.id != sn.ID {
		return fmt.Errorf("%w: it is not the active one of consumer %q", ErrReplaced, sn.Consumer)
	}
	do(e)
	return nil
}

// loadedConsumers returns the leader's table of consumers.
func loadedConsumers(ctx context.Context, s *Store) (*consumers, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	return wr.consumers, wr.consumers.table.load(ctx)
}

// KeepAlive keeps a session active for another Timeout, while its process handles records. It returns ErrReplaced if
// the session is not active. It writes nothing.
func (s *Store) KeepAlive(ctx context.Context, sn Session) error {
	cs, err := loadedConsumers(ctx, s)
	if err != nil {
		return err
	}
	return cs.onSession(sn, func(e *consumerEntry) { e.session.keepAlive() })
}

// Leave ends a session, so that a standby takes over at once. It returns ErrReplaced if the session is not active.
func (s *Store) Leave(ctx context.Context, sn Session) error {
	cs, err := loadedConsumers(ctx, s)
	if err != nil {
		return err
	}
	return cs.onSession(sn, func(e *consumerEntry) { e.session.left.Store(true); e.replace(nil) })
}

// Fetch returns the records after a consumer's stored position: up to a thousand, or about 1 MiB. It waits while
// another session is active, and then until there is a record or Session.Wait has passed. Until a Commit with
// Progress has moved the position, each call returns the same records again.
//
// It returns ErrNotFound if there is no such consumer. After ErrTrimmed, ErrDiverged, or ErrCorrupt for records that
// cannot be repaired, the consumer has to be reset.
func (s *Store) Fetch(ctx context.Context, sn Session) (Fetched, error) {
	if err := sn.check(); err != nil {
		return Fetched{}, err
	}
	cs, err := loadedConsumers(ctx, s)
	if err != nil {
		return Fetched{}, err
	}
	idle := ctx
	if sn.Wait != 0 {
		var cancel context.CancelFunc
		idle, cancel = context.WithTimeout(ctx, sn.Wait)
		defer cancel()
	}
	return wait(ctx, func() (Fetched, error) {
		f, err := cs.activate(idle, sn)
		if errors.Is(err, errFetchAgain) && idle.Err() != nil && ctx.Err() == nil {
			return Fetched{Standby: true}, nil
		} else if err != nil {
			return Fetched{}, err
		}
		defer f.end()
		if sn.Options != 0 && cs.salted(sn.Options) != f.Digest {
			return Fetched{}, fmt.Errorf("%w: consumer %q has other options", ErrMismatch, f.name)
		}
		return f.fetch(ctx, idle)
	})
}

// fetching is a Fetch of the active session.
type fetching struct {
	consumer
	cs      *consumers
	entry   *consumerEntry
	session *session
	changed <-chan struct{}
	reader  *StoreReader
	got     Fetched
	passed  uint64 // up to this position, the reader has seen only records of other types
}

// errFetchAgain makes Fetch begin again at once.
var errFetchAgain = new(WouldBlockError)

// activate makes a session the active one. While another is live, it waits for a change and returns errFetchAgain.
func (cs *consumers) activate(ctx context.Context, sn Session) (*fetching, error) {
	cs.mu.Lock()
	e, err := cs.entryLocked(sn.Consumer)
	if err != nil {
		cs.mu.Unlock()
		return nil, err
	}
	if other := e.session; other.live() && other.id != sn.ID {
		changed, left := e.changed.Reached(e.changed.At()+1), max(time.Until(other.until), sn.timeout()/4)
		cs.mu.Unlock()
		select {
		case <-changed:
		case <-time.After(left):
		case <-ctx.Done():
		}
		return nil, errFetchAgain
	}
	defer cs.mu.Unlock()
	if e.session == nil || e.session.id != sn.ID {
		e.replace(&session{id: sn.ID})
	}
	s := e.session
	s.fetching, s.timeout = s.fetching+1, sn.timeout()
	f := &fetching{consumer: e.consumer, cs: cs, entry: e, session: s, reader: s.takeReader()}
	f.changed, f.got = e.changed.Reached(e.changed.At()+1), Fetched{From: e.Position, To: e.Position}
	if s.at != e.Position {
		closeReader(f.reader)
		f.reader = nil
	}
	return f, nil
}

// end gives the reader back to the session.
func (f *fetching) end() {
	cs, s := f.cs, f.session
	cs.mu.Lock()
	defer cs.mu.Unlock()
	s.fetching, s.gaps = s.fetching-1, f.got.Gaps
	if s.until = time.Now().Add(s.timeout); f.reader == nil || f.entry.session != s {
		closeReader(f.reader)
		return
	}
	closeReader(s.takeReader()) // that of a concurrent fetch
	s.reader, s.at = f.reader, f.got.To
	s.timer = time.AfterFunc(max(s.timeout, time.Minute), func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		closeReader(s.takeReader())
	})
}

// fetch reads the next batch, and waits for a new record until idle ends. An error discards the reader, unless the
// context has ended before any record was read.
func (f *fetching) fetch(ctx, idle context.Context) (_ Fetched, err error) {
	if f.reader == nil { // it outlives the request, and so must not count against the request's memory
		if f.reader, err = f.cs.store.reader(memory.WithAccount(ctx, nil), f.reading()); err != nil {
			f.reader = nil
			return Fetched{}, err
		}
	}
	if err = f.fill(ctx, idle); err == nil {
		err = f.checkTrims() // after the read, because a reader passes trimmed records without an error
	}
	if err != nil {
		if len(f.got.Records) > 0 || !ctxerr.Is(err) {
			closeReader(f.reader)
			f.reader = nil
		}
		return Fetched{}, err
	}
	f.got.To, f.got.Gaps = f.reader.Position(), f.cs.get(f.name).NewGaps
	times := make([]unhandled, len(f.got.Records))
	for i := range times {
		times[i] = unhandled{f.got.Records[i].Place, f.got.Records[i].Time}
	}
	f.cs.noteUnhandled(f.consumer, times)
	return f.got, nil
}

// fill reads until the batch is full or no further record is ready. It waits if it has found nothing.
func (f *fetching) fill(ctx, idle context.Context) error {
	r, bytes := f.reader, 0
	var passing <-chan time.Time // fires when the position is to move over records of other types
	for ctx.Err() == nil {
		var rec StreamRecord
		err := r.next((*Reader).nextHere, &rec)
		if passing == nil && err != nil && r.Position() != f.Position {
			passing = time.After(passedWait)
		}
		var blocked *WouldBlockError
		switch {
		case err == nil:
			rec.Record, rec.from = rec.keep(r.last.reader.Cursor()), nil
			e := rec.Entry()
			f.got.Records, bytes = append(f.got.Records, rec), bytes+e.Size()
			if f.got.More = len(f.got.Records) == fetchRecords || bytes >= fetchBytes; f.got.More {
				return nil
			}
		case errors.Is(err, ErrTrimmed): // checkTrims judges that
		case err == errPassed:
			select {
			case <-passing:
				f.got.More = true
				return nil
			default:
			}
		case errors.As(err, &blocked) && blocked.Kind != BlockTail:
			if _, err := f.await(ctx, blocked, nil); err != nil {
				return err
			}
		case blocked != nil && len(f.got.Records) > 0:
			return nil
		case blocked != nil:
			if ready, err := f.await(idle, blocked, passing); err != nil || !ready && ctx.Err() == nil {
				return err
			}
		case f.AcceptGaps && f.cs.givenUp(err):
			_, _ = f.cs.noteGap(f.name, false, err)
		default:
			return err
		}
	}
	return ctxerr.Error(ctx)
}

// await reports whether the reader can continue before ctx ends and before the timer fires.
func (f *fetching) await(ctx context.Context, b *WouldBlockError, timer <-chan time.Time) (ready bool, err error) {
	if err := f.checkTrims(); err != nil || ctx.Err() != nil {
		return false, err
	}
	select {
	case <-b.Ready():
		return true, nil
	case <-f.changed:
		if f.session.left.Load() { // a server may not have noticed yet that the process has cancelled this fetch
			return false, fmt.Errorf("%w: it has left consumer %q", ErrReplaced, f.name)
		}
		return false, errFetchAgain
	case <-ctx.Done():
	case <-timer:
	}
	return false, nil
}

// checkTrims returns ErrTrimmed if the consumer has lost records. With AcceptGaps, it counts the gap instead.
func (f *fetching) checkTrims() error {
	c := f.consumer
	c.Position.Place = max(c.Position.Place, f.passed)
	err := f.cs.trimmed(c)
	if err == nil && len(f.got.Records) == 0 {
		f.passed = f.reader.Position().Place
	}
	if err == nil || !f.AcceptGaps {
		return err
	}
	if _, err = f.cs.noteGap(f.name, true, errors.New("they were trimmed")); err == nil {
		f.Since = f.cs.get(f.name).Since
	}
	return err
}

func (cs *consumers) isActive(name string) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	e := cs.byName[name]
	return e != nil && e.session.live()
}

// noteUnhandled remembers the first records after the position of c, if that is still the consumer's.
func (cs *consumers) noteUnhandled(c consumer, first []unhandled) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.byName[c.name]; e != nil && e.Position == c.Position && e.definition == c.definition {
		e.unhandled = first
	}
}

// knownUnhandled returns the time of the first record after the position of c, if that record has been read before.
func (cs *consumers) knownUnhandled(c consumer) (_ time.Time, known bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if e := cs.byName[c.name]; e != nil {
		if i := slices.IndexFunc(e.unhandled, func(u unhandled) bool { return u.place > c.Position.Place }); i >= 0 {
			return e.unhandled[i].time, true
		}
	}
	return time.Time{}, false
}
