package aof

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/journal"
)

// This file passes calls on a store from OpenOrFollow, and on its streams, to the follower's present life. Each
// exported method of Store and Stream calls one of these functions first. An ordinary store pays a comparison with nil.

// present returns the life that answers for s now.
func present(s *Store) *Store {
	if s.follower == nil {
		return s
	}
	return s.follower.life.Load()
}

// inTurn is Store.use for a call that changes the store. On a follower it waits for the turn, and replaces *s with the
// life that leads.
func inTurn(ctx context.Context, s **Store) error {
	if f := (*s).follower; f != nil {
		select {
		case <-f.ended:
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
		*s = f.life.Load()
	}
	return (*s).use(ctx)
}

// notInTurn returns WouldBlock(BlockLease) while s follows, and ErrClosed if it was closed as a follower.
func notInTurn(s *Store) error {
	if s = present(s); s.follower == nil {
		return nil
	}
	if err := s.use(context.Background()); err != nil {
		return err
	}
	return &WouldBlockError{Kind: BlockLease, ready: s.follower.ended}
}

// onLife makes a call that reads on the present life of a follower. It repeats a call that has failed because its life
// has ended.
func onLife[T any](ctx context.Context, f *follower, call func(*Store) (T, error)) (v T, err error) {
	for {
		if err := f.sees(ctx); err != nil {
			return v, err
		}
		life := f.life.Load()
		if v, err = call(life); err == nil || f.life.Load() == life {
			return v, err
		}
	}
}

// handleIn returns the handle that the stream of st has in a life. The error is ErrNotFound or ErrDiverged.
func handleIn(life *Store, st *Stream) (*Stream, error) {
	if st.store == life {
		return st, nil
	}
	same := life.journal.Store() == st.store.journal.Store()
	now := life.handleOf(st.lane.Ordinal)
	if same && now != nil && now.name == st.name && now.created.Equal(st.created) {
		if st.account != nil {
			counted := *now
			counted.account, now = st.account, &counted
		}
		return now, nil
	}
	deleted := false
	life.ledger.Read(func(c *catalog.Catalog) { deleted = c.Gone(st.lane.Ordinal) })
	if same && deleted {
		return nil, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name)
	}
	return nil, fmt.Errorf("%w: the bucket's history has been replaced, without this stream %q", ErrDiverged, st.name)
}

// present returns the handle that answers for st now. That is st itself if the present life lacks the stream.
func (st *Stream) present() *Stream {
	if st.store.follower == nil {
		return st
	}
	if now, err := handleIn(present(st.store), st); err == nil {
		return now
	}
	return st
}

// streamInTurn is inTurn for a stream.
func streamInTurn(ctx context.Context, st **Stream) error {
	life := (*st).store
	if err := inTurn(ctx, &life); err != nil {
		return err
	}
	now, err := handleIn(life, *st)
	if err == nil {
		*st = now
	}
	return err
}

// appendInTurn is streamInTurn for an append. It does not wait for a batch that every life refuses.
func appendInTurn(ctx context.Context, st **Stream, b journal.Batch, ack Ack) error {
	if ack > AckBucket {
		return (*st).store.uploads.checkAck(ack)
	}
	if err := (*st).store.opts.checkBatch(&b); err != nil {
		return err
	}
	return streamInTurn(ctx, st)
}

// leading returns the handle of st in the life that leads, for a Try call.
func (st *Stream) leading() (*Stream, error) {
	if err := notInTurn(st.store); err != nil {
		return nil, err
	}
	return handleIn(present(st.store), st)
}

// onStream is onLife for a call on a stream.
func onStream[T any](ctx context.Context, st *Stream, call func(*Stream) (T, error)) (T, error) {
	if st.store.follower == nil {
		return call(st)
	}
	return onLife(ctx, st.store.follower, func(life *Store) (v T, err error) {
		now, err := handleIn(life, st)
		if err != nil {
			return v, err
		}
		return call(now)
	})
}

// openStream is Store.OpenStream. It returns as soon as the leader has created the stream, or this store can.
func (f *follower) openStream(ctx context.Context, name string, o *StreamOptions) (*Stream, error) {
	if err := checkStream(name, o); err != nil {
		return nil, err
	}
	return wait(ctx, func() (*Stream, error) {
		looks := f.looks.At()
		if life := f.life.Load(); life.follower == nil {
			return life.OpenStream(ctx, name, o)
		}
		st, err := f.front.Stream(ctx, name)
		if errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnavailable) {
			err = &WouldBlockError{Kind: BlockLease, mark: &f.looks, target: looks + 1}
		}
		return st, err
	})
}

// stats is Store.Stats for a life that follows.
func (f *follower) stats(life *Store) Stats {
	seen, problem := f.sight()
	st := Stats{
		Bucket: true, BucketSeen: seen, ReadErr: problem, Events: f.front.events.all(), Damage: len(life.damaged()),
		HotBudget: life.opts.HotBudget, WarmBudget: life.opts.WarmBudget,
		WouldBlock: map[BlockKind]uint64{
			BlockHydration: life.fetches.started.Load(), BlockTail: life.fetches.tails.Load(),
		},
	}
	life.ledger.Read(func(c *catalog.Catalog) {
		st.Streams, st.Packs = c.Len(), c.PackCount()
		st.ColdPacks, st.ColdBytes = c.Uploaded()
	})
	return st
}

// errFollowerBackup refuses a backup of a follower.
var errFollowerBackup = invalidf("a follower has no records on its disk: make the backup on the leader")
