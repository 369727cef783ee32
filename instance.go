package aof

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/mover"
)

// instance is the state to which a Store passes its calls. A store from Open has one. A store from OpenOrFollow has a
// series of them, of which only the last can have a writer. Streams and readers belong to one instance.
type instance struct {
	*readState
	front      *Store
	opts       *Options
	fs         fsys.FS
	role       role
	writer     *writer      // nil on a follower
	view       *View        // nil with a writer
	uploads    *uploads     // nil if nothing is uploaded, as on a follower
	mover      *mover.Mover // likewise
	appendTime metric.Histogram

	mu struct {
		sync.Mutex
		streams map[uint32]*Stream // handles that were given out, by ordinal
		closed  bool
	}
}

// writer changes the directory and the bucket. It starts before its instance becomes the current one, so it must not
// call methods of its Store.
type writer struct {
	*instance
	room        *budget.Disk // fs, counting the space of all files but packs
	warmRoom    *budget.Disk // fs, counting the space of packs
	coordinator *coordinator.Coordinator
	leading     *leading // nil without a lease
	streamed    *streamFeed
	dedup       *dedup
	consumers   *consumers
	keeper      *stateKeeper
	unread      []string // hot files in which Open met damage and that the journal does not know
	inherited   uint64   // the newest hot file that was sealed before Open
}

// role has the calls that a writer and a follower answer differently.
type role interface {
	turn() Turn
	stats() Stats
	take(context.Context) error
	confirm(context.Context) error
	visitBucket(context.Context) error
	sees(context.Context) error        // returns nil once the streams are known
	learnBucket(context.Context) error // returns nil once the records in the bucket are known
	newestInBucket(*journal.Lane) Seq
	waitInBucket(context.Context, *Stream, Seq) error
	newBackup(context.Context) (*copying, error)
}

// A writer leads already and knows its streams, and all records of a follower are from the bucket.
func (*writer) take(context.Context) error          { return nil }
func (*writer) sees(context.Context) error          { return nil }
func (*follower) learnBucket(context.Context) error { return nil }

func newInstance(s *Store, fsy fsys.FS) *instance {
	in := &instance{front: s, opts: &s.opts, fs: fsy}
	in.mu.streams = make(map[uint32]*Stream)
	return in
}

// newWriter returns a writer that has not read its directory yet.
func newWriter(s *Store) *writer {
	wr := &writer{instance: newInstance(s, s.fs)}
	wr.writer, wr.role = wr, wr
	return wr
}

// instance returns the current instance.
func (s *Store) instance() *instance { return s.current.Load() }

// leader returns the writer for a call that changes the store. On a follower it waits for the promotion.
func (s *Store) leader(ctx context.Context) (*writer, error) {
	if s.follower != nil {
		select {
		case <-s.follower.ended: // the current instance has a writer, or is closed
		case <-ctx.Done(): // use reports that, unless the store is closed
		}
	}
	in := s.instance()
	return in.writer, in.use(ctx)
}

// tryLeader returns the writer, which may be closed. On a follower it returns WouldBlock(BlockLease) or ErrClosed.
func (s *Store) tryLeader() (*writer, error) {
	in := s.instance()
	if in.writer != nil {
		return in.writer, nil
	}
	return nil, cmp.Or[error](in.use(context.Background()), &WouldBlockError{Kind: BlockLease, ready: s.follower.ended})
}

// onInstance makes a call that reads. If the call fails and its instance has been replaced, it is repeated.
func onInstance[T any](ctx context.Context, s *Store, call func(*instance) (T, error)) (v T, err error) {
	for {
		if err := s.instance().role.sees(ctx); err != nil {
			return v, err
		}
		in := s.instance()
		if v, err = call(in); err == nil || s.instance() == in {
			return v, err
		}
	}
}

// handleIn returns the handle that the stream of st has in an instance. The error is ErrNotFound or ErrDiverged.
func handleIn(in *instance, st *Stream) (*Stream, error) {
	if st.store == in {
		return st, nil
	}
	same := in.journal.Store() == st.store.journal.Store()
	now := in.handleOf(st.lane.Ordinal)
	if same && now != nil && now.name == st.name && now.created.Equal(st.created) {
		if st.account != nil {
			counted := *now
			counted.account, now = st.account, &counted
		}
		return now, nil
	}
	deleted := false
	in.ledger.Read(func(c *catalog.Catalog) { deleted = c.Gone(st.lane.Ordinal) })
	if same && deleted {
		return nil, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name)
	}
	return nil, fmt.Errorf("%w: the bucket's history has been replaced, without this stream %q", ErrDiverged, st.name)
}

// current returns the stream's handle in the current instance, or st itself if that instance lacks the stream.
func (st *Stream) current() *Stream {
	now, _ := handleIn(st.store.front.instance(), st)
	return cmp.Or(now, st)
}

// leader is Store.leader for a stream. It also returns the stream's handle in the writer's instance.
func (st *Stream) leader(ctx context.Context) (now *Stream, wr *writer, err error) {
	if wr, err = st.store.front.leader(ctx); err == nil {
		now, err = handleIn(wr.instance, st)
	}
	return now, wr, err
}

// tryLeader is Store.tryLeader for a stream.
func (st *Stream) tryLeader() (*Stream, error) {
	wr, err := st.store.front.tryLeader()
	if err != nil {
		return nil, err
	}
	return handleIn(wr.instance, st)
}

// onStream is onInstance for a call on a stream.
func onStream[T any](ctx context.Context, st *Stream, call func(*Stream) (T, error)) (T, error) {
	return onInstance(ctx, st.store.front, func(in *instance) (v T, err error) {
		now, err := handleIn(in, st)
		if err != nil {
			return v, err
		}
		return call(now)
	})
}
