package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/shipped"
)

// The times of a follower.
const (
	followEvery  = 500 * time.Millisecond // from one look at the bucket to the next
	followWithin = 2 * time.Second        // the longest that OpenOrFollow waits for the bucket
	followAgain  = 10 * time.Second       // the pause after an error with which Open would have ended
)

// OpenOrFollow is like [Open] for a store with a Lease, but does not wait for this machine to become the leader. If
// another machine is the leader, the store is a follower: it reads the bucket twice a second, and serves the records
// there through the same calls and cursors. It becomes the leader when Open would have returned. Its streams and
// readers then continue without a gap or a repeated record. [Store.Turn] reports the current role.
//
// While the store is a follower:
//   - Calls that would change it wait until it is the leader, and their Try forms return a WouldBlockError with
//     BlockLease. OpenStream returns as soon as the stream exists. Backups fail with ErrInvalid.
//   - A cursor or position that is ahead of the bucket gives ErrStale. Try again a moment later.
//   - While the bucket is unreachable, the store serves the last state that it read. If it has read none, Stream and
//     Reader return ErrUnavailable, and listings are empty.
//   - If the bucket's history is replaced, readers that are past the point of divergence return ErrDiverged, and the
//     store follows the new history.
//
// OpenOrFollow waits at most two seconds for the bucket and for the store to open. Errors in that time are those of
// Open. Later ones appear in Turn.Problem, and the store retries. The context applies only to this call.
func OpenOrFollow(ctx context.Context, dir string, opts *Options) (*Store, error) {
	if ctx.Err() != nil {
		return nil, ctxerr.Error(ctx)
	}
	o, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	if o.Lease == 0 {
		return nil, invalidf("OpenOrFollow needs Options.Lease; without a lease, use Open or InspectBucket")
	}
	s := newStore(dir, o)
	if err = s.hold(ctx, dir, &o); err == nil {
		err = s.follow()
	}
	if err != nil {
		return nil, errors.Join(openError(dir, err), s.giveUp())
	}
	if err := s.follower.start(ctx); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	o.warnOfUnits()
	return s, nil
}

// Take promotes a follower to leader without waiting for the lease to expire, even if the bucket's owner has no lease.
// Use it when the owner is known to be down: records that it has not uploaded stay on its disk. Take first watches the
// bucket for activity, and returns when this store is the leader, at once if it already is.
//
// It returns ErrFenced if the owner is still running, another machine was promoted first, or this store has lost its
// leadership. After any other error the store remains a follower.
func (s *Store) Take(ctx context.Context) error {
	if err := s.instance().role.take(ctx); err != nil {
		return openError(s.dir, err)
	}
	if _, err := s.leader(ctx); err != nil {
		return err
	}
	return s.Turn().Lost
}

func (f *follower) take(ctx context.Context) error { return f.candidate.take(ctx, f.ended) }

// follower supplies the instances of a store from OpenOrFollow. An instance that follows is made of the view of a
// bucket. It is replaced if the bucket's history is, and at last by an instance with a writer.
type follower struct {
	front     *Store
	candidate *candidate
	feed      *streamFeed // delivers the events of the lives that follow

	looks  mark.Mark     // counts the looks at the bucket; ends with ended
	asked  chan struct{} // holds a token while a caller of confirm waits for the next look to begin
	ended  chan struct{} // closed when the store leads, or is closed
	cancel context.CancelFunc
	work   sync.WaitGroup
	public atomic.Bool // OpenOrFollow has returned, so a caller may have listed the streams

	mu struct {
		sync.Mutex
		begun   uint64    // counts the looks that have begun
		seen    time.Time // when the last look began that showed everything; zero for none
		trouble error     // why the last look did not
		knows   bool      // the life is that of a head, or the bucket was seen to be empty
	}
}

// follow gives the store its follower, and an instance without streams.
func (s *Store) follow() error {
	f := &follower{front: s, ended: make(chan struct{}), feed: &streamFeed{tell: s.events.emitStream}}
	s.follower, s.stop, f.asked = f, f.close, make(chan struct{}, 1)
	f.candidate = newCandidate(s)
	f.candidate.mu.problem = errUnchecked
	blank, err := mirror(nil, shipped.State{Catalog: catalog.New()}, s.opts, nil)
	if err == nil {
		s.current.Store(f.instanceOf(blank))
	}
	return err
}

// instanceOf makes an instance that follows.
func (f *follower) instanceOf(v *View) *instance {
	s := newInstance(f.front, v.fs)
	s.readState, s.view, s.role = v.readState, v, f
	v.bucket.Changed = func(was, now *catalog.Catalog, ordinals []uint32) { f.tellStreams(s, was, now, ordinals) }
	return s
}

// start starts the goroutines. It returns when the store leads, or follows and has looked at the bucket, or after
// followWithin.
func (f *follower) start(ctx context.Context) error {
	waits := make(chan struct{})
	var failed atomic.Pointer[error]
	signal := sync.OnceFunc(func() { close(waits) })
	f.front.events.tell(func(e Event) {
		if e.Kind == EventWaiting {
			signal()
		}
	})
	var living context.Context
	living, f.cancel = context.WithCancel(context.Background())
	f.work.Go(func() { f.run(living, func(err error) { failed.CompareAndSwap(nil, &err); signal() }) })
	defer f.public.Store(true)
	late, cancel := context.WithTimeout(ctx, followWithin)
	defer cancel()
	for _, next := range []<-chan struct{}{waits, f.looks.Reached(1)} {
		select {
		case <-next:
		case <-f.ended:
		case <-late.Done():
		}
	}
	if err := failed.Load(); err != nil {
		return *err
	}
	if ctx.Err() != nil {
		return ctxerr.Error(ctx)
	}
	return nil
}

// run follows the bucket until the store leads or ctx ends. It calls failed with each error of the candidate.
func (f *follower) run(ctx context.Context, failed func(error)) {
	watching, stop := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { f.watch(watching) })
	s, err := f.candidate.await(ctx)
	for ; err != nil && ctx.Err() == nil; s, err = f.candidate.await(ctx) {
		err = openError(f.front.dir, err)
		failed(err)
		f.candidate.say(f.candidate.leader(), err)
		select {
		case <-time.After(followAgain):
		case <-ctx.Done():
		}
	}
	stop()
	watcher.Wait()
	if s != nil {
		f.replace(s.instance)
		f.end()
	}
}

// end wakes the calls that wait for the turn.
func (f *follower) end() {
	close(f.ended)
	f.looks.End()
	f.candidate.changed.End()
}

// watch looks at the bucket until ctx ends.
//
// Only a listing tells a missing object from the end of the tail, and it costs far more than a get. So a look lists for
// a caller of confirm, before it ends a failure, and once a lease if there is a reason to suspect a gap.
func (f *follower) watch(ctx context.Context) {
	for checked, asked := time.Now(), false; ctx.Err() == nil; {
		began, next := time.Now(), time.After(followEvery)
		f.mu.Lock()
		f.mu.begun++
		list, failed := asked || len(f.asked) > 0, f.mu.trouble != nil
		if len(f.asked) > 0 {
			<-f.asked
		}
		f.mu.Unlock()
		if began.Sub(checked) >= f.lease() {
			checked, list = began, list || failed || f.front.instance().view.bucket.MayHaveGap(ctx)
		}
		err := f.look(ctx, list)
		if err == nil && failed && !list {
			err = f.look(ctx, true)
		}
		if ctx.Err() != nil {
			return
		}
		f.mu.Lock()
		f.mu.knows = f.mu.knows || err == nil || !isBlank(f.front.instance())
		if f.mu.trouble = err; err == nil {
			f.mu.seen = began
		}
		f.mu.Unlock()
		f.looks.Advance(f.looks.At() + 1)
		select {
		case <-next:
			asked = false
		case _, asked = <-f.asked:
		case <-ctx.Done():
		}
	}
}

// lease is the length of the leader's lease, or of this machine's if no leader with a lease is known.
func (f *follower) lease() time.Duration {
	return cmp.Or(f.candidate.leader().Length, f.front.opts.Lease)
}

// isBlank reports whether a life is that of no bucket.
func isBlank(life *instance) bool { return life.journal.Store() == [16]byte{} }

// look moves the life on to the bucket's present state, or replaces it. It returns nil if the life has all records of
// the bucket. list is as in View.refresh.
func (f *follower) look(ctx context.Context, list bool) error {
	life := f.front.instance()
	v, err := life.view, error(nil)
	if !isBlank(life) {
		_, err = v.refresh(ctx, list)
	}
	if isBlank(life) || errors.Is(err, ErrDiverged) {
		source := shipped.NewSource(life.opts.Cold, randomOf(life.opts.FS))
		source.Hasty = true
		diverged := err
		if v, err = viewBucket(ctx, source, *life.opts, f.tell); err == nil {
			if diverged != nil {
				f.tell(Event{Kind: EventWaiting, Detail: "this machine follows the new history", Err: diverged})
			}
			f.replace(f.instanceOf(v))
		} else if errors.Is(err, ErrNotFound) && diverged == nil {
			return nil // nothing was uploaded yet
		}
	}
	if err != nil {
		return err
	}
	if why := v.bucket.Incomplete(); why != nil {
		return fmt.Errorf("%w: %s", ErrUnavailable, why.Error()) // no record is known to be lost
	}
	return nil
}

// replace makes next the life, and ends the one that followed. Its readers then move on to next.
func (f *follower) replace(next *instance) {
	life := f.front.instance()
	was, _ := life.ledger.Freeze()
	now, _ := next.ledger.Freeze()
	var ordinals []uint32
	for _, n := range append(was.Names(), now.Names()...) {
		ordinals = append(ordinals, n.Ordinal)
	}
	slices.Sort(ordinals)
	f.front.current.Store(next)
	f.tellStreams(life, was, now, slices.Compact(ordinals))
	_ = life.view.Close() // it has no files
}

// tell delivers an event of a life that follows. It does not wait for the listeners.
func (f *follower) tell(e Event) { f.feed.add(journal.Ticket{}, e) }

// tellStreams reports those of the streams that were deleted or created between two catalogs. It makes the life forget
// the handles of the deleted ones.
func (f *follower) tellStreams(life *instance, was, now *catalog.Catalog, ordinals []uint32) {
	var deleted, created []Event
	for _, ordinal := range ordinals {
		before, lived := was.ByOrdinal(ordinal)
		after, lives := now.ByOrdinal(ordinal)
		lived = lived && !before.Deleted && !catalog.IsState(before.Name)
		lives = lives && !after.Deleted && !catalog.IsState(after.Name)
		if lived && lives && before.Name == after.Name && before.CreatedMs == after.CreatedMs {
			continue
		}
		if lived {
			deleted = append(deleted, Event{Kind: EventDeleted, Stream: before.Name, StreamID: ordinal})
			life.mu.Lock()
			delete(life.mu.streams, ordinal)
			life.mu.Unlock()
		}
		if at := time.UnixMilli(after.CreatedMs); lives {
			created = append(created, Event{Kind: EventCreated, Time: at, Stream: after.Name, StreamID: ordinal})
		}
	}
	if f.public.Load() {
		for _, e := range append(deleted, created...) { // a name may have been given again
			f.tell(e)
		}
	}
}

// sight returns when the last look began that showed everything, and why later ones did not.
func (f *follower) sight() (seen time.Time, trouble error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.seen, f.mu.trouble
}

// sees returns nil if the life knows which streams there are. It waits for the first look.
func (f *follower) sees(ctx context.Context) error {
	select {
	case <-f.looks.Reached(1):
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.knows || f.looks.Ended() {
		return nil
	}
	return fmt.Errorf("%w: this machine has not read the bucket yet: %s", ErrUnavailable, f.mu.trouble.Error())
}

// visitBucket is Store.CheckBucket. The last look answers for it.
func (f *follower) visitBucket(ctx context.Context) error {
	err := f.sees(ctx)
	_, trouble := f.sight()
	return cmp.Or(f.front.instance().use(context.Background()), err, trouble)
}

// behind is since when the life may lack records that the bucket has.
func (f *follower) behind() time.Duration {
	seen, _ := f.sight()
	return time.Since(cmp.Or(seen, f.candidate.zero))
}

func (f *follower) turn() Turn {
	t := f.candidate.turn()
	_, trouble := f.sight()
	t.Behind = f.behind()
	t.Stale = staleness(t.Behind, f.lease(), trouble)
	return t
}

// close is Store.stop.
func (f *follower) close() error {
	f.cancel()
	f.work.Wait()
	defer f.feed.end()
	in := f.front.instance()
	if in.writer != nil {
		return in.writer.shutDown()
	}
	in.mu.Lock()
	in.mu.closed = true
	in.mu.Unlock()
	f.end()
	return in.view.Close()
}

// awaitStream returns a stream as soon as the leader has created it, or nil as soon as this store can.
func (f *follower) awaitStream(ctx context.Context, name string, o *StreamOptions) (*Stream, error) {
	if err := checkStream(name, o); err != nil {
		return nil, err
	}
	return wait(ctx, func() (*Stream, error) {
		looks := f.looks.At()
		if f.front.instance().writer != nil {
			return nil, nil
		}
		st, err := f.front.Stream(ctx, name)
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnavailable) {
			err = &WouldBlockError{Kind: BlockLease, mark: &f.looks, target: looks + 1}
		}
		return st, err
	})
}

func (f *follower) stats() Stats {
	life := f.front.instance()
	seen, problem := f.sight()
	st := Stats{
		Bucket: true, BucketSeen: seen, ReadErr: problem, Events: f.front.events.all(), Damage: len(life.damaged()),
		HotBudget: life.opts.HotBudget, WarmBudget: life.opts.WarmBudget,
		WouldBlock: map[BlockKind]uint64{
			BlockHydration: life.fetches.started.Load(), BlockTail: life.fetches.tails.Load(),
		},
	}
	life.ledger.Read(func(c *catalog.Catalog) {
		st.Streams, st.Packs = c.Len()-c.StateStreams(), c.PackCount()
		st.ColdPacks, st.ColdBytes = c.Uploaded()
	})
	return st
}
