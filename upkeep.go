package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
)

// Reclaim removes all data that can no longer be read from the disk, and returns when that is done: journal files and
// packs that hold only trimmed or deleted records. It also removes the recycled files that are kept for later appends,
// which then need new files, and the stale bytes that a reused file holds after the end of its new data.
//
// An open store removes unreadable journal files and packs automatically; only Reclaim does the rest. It is for
// programs that trim and then close the store, or that need the space at once. It does not touch files and packs with a
// readable record, or objects in the bucket. It closes the open journal file only if bytes follow its data: in a reused
// file, or after a clean shutdown that left an index there. If something could not be removed, the error explains why.
func (s *Store) Reclaim(ctx context.Context) error {
	wr, err := s.leader(ctx)
	if err != nil {
		return err
	}
	return wr.reclaim(ctx)
}

func (s *writer) reclaim(ctx context.Context) error {
	if err := s.journal.Err(); err != nil {
		return s.refusal(err)
	}
	defer s.coordinator.Hurry()()
	var next uint64
	start := func() { next = s.coordinator.Reclaim() }
	return awaitJobs(ctx, s, start, func(w *coordinator.Wait) (bool, error) {
		reclaimed := s.coordinator.Reclaimed()
		if w.Watch(reclaimed); reclaimed.At() < next {
			return false, nil
		}
		if err := s.journal.Err(); err != nil {
			return true, s.refusal(err)
		}
		err := w.ReclaimFailure()
		if errors.Is(err, fsys.ErrNoSpace) {
			return true, s.full(err)
		}
		if err != nil {
			return true, fmt.Errorf("reclaim: %w", translate(err))
		}
		return true, nil
	})
}

// CatchUp waits until the journal files that were awaiting compression at Open have been compressed into packs, or
// returns the error that prevents it. It does not wait for files that were sealed since, for unreadable files, or for
// the bucket. With HotOnly it does nothing.
//
// An open store compresses files automatically, but Close abandons the one in progress. A program that opens the store
// only briefly should therefore call CatchUp before Close.
func (s *Store) CatchUp(ctx context.Context) error {
	in := s.instance()
	if err := in.use(ctx); err != nil || s.opts.HotOnly || in.writer == nil {
		return err
	}
	defer in.writer.coordinator.Hurry()()
	return awaitJobs(ctx, in.writer, func() {}, func(w *coordinator.Wait) (bool, error) {
		if waiting, _ := in.writer.coordinator.Uncut(in.writer.inherited); !waiting {
			return true, nil
		}
		in.journal.GetReady()
		w.CountEarlier()
		return false, translate(w.LocalObstacle(coordinator.Activate, coordinator.Cut))
	})
}

// awaitJobs is Coordinator.Await with public errors. The wait ends when check reports that the work is done, or returns
// an error. Closing the store makes jobs fail, so ErrClosed takes the place of any other error.
func awaitJobs(ctx context.Context, s *writer, start func(), check func(*coordinator.Wait) (bool, error)) error {
	var failure error
	ended := s.coordinator.Await(ctx, start, func(w *coordinator.Wait) (done bool) {
		done, failure = check(w)
		return done || failure != nil
	})
	if err := cmp.Or(failure, s.refusal(ended)); err != nil {
		return cmp.Or(s.use(context.Background()), err)
	}
	return nil
}
