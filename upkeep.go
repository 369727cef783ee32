package aof

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
)

// Reclaim removes all data that can no longer be read from the disk, and returns when that is done: journal files and
// packs that hold only trimmed or deleted records. It also removes the recycled files that are kept for later appends,
// which then need new files, and the stale bytes that a reused file holds after the end of its new data.
//
// An open store removes unreadable journal files and packs automatically; only Reclaim does the rest. It is for
// programs that trim and then close the store, or that need the space at once. It does not touch files and packs with a
// readable record, or objects in the bucket. It closes the open journal file only if that is a reused file. If
// something could not be removed, the error explains why.
func (s *Store) Reclaim(ctx context.Context) error {
	if err := inTurn(ctx, &s); err != nil {
		return err
	}
	if err := s.journal.Err(); err != nil {
		return s.refusal(err)
	}
	defer s.coordinator.Hurry()()
	acted, reclaimed := s.coordinator.Acted().At(), s.coordinator.Reclaimed()
	next := s.coordinator.Reclaim()
	select {
	case <-reclaimed.Reached(next):
	case <-s.journal.Failed():
		return s.refusal(s.journal.Err())
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	if reclaimed.Ended() {
		return ErrClosed
	}
	if err := s.journal.Err(); err != nil {
		return s.refusal(err)
	}
	err := s.coordinator.ReclaimError(acted)
	if errors.Is(err, fsys.ErrNoSpace) {
		return s.full(err)
	}
	if err != nil {
		return fmt.Errorf("reclaim: %w", translate(err))
	}
	return nil
}

// CatchUp waits until the journal files that were awaiting compression at Open have been compressed into packs, or
// returns the error that prevents it. It does not wait for files that were sealed since, for unreadable files, or for
// the bucket. With HotOnly it does nothing.
//
// An open store compresses files automatically, but Close abandons the one in progress. A program that opens the store
// only briefly should therefore call CatchUp before Close.
func (s *Store) CatchUp(ctx context.Context) error {
	s = present(s)
	if err := s.use(ctx); err != nil || s.opts.HotOnly || s.follower != nil {
		return err
	}
	defer s.coordinator.Hurry()()
	for acted := s.coordinator.Acted(); !acted.Ended(); {
		at := acted.At()
		if waiting, _ := s.coordinator.Uncut(s.inherited); !waiting {
			return nil
		}
		s.journal.GetReady()
		again, err := s.coordinator.Hinders(0, coordinator.Activate, coordinator.Cut)
		if err == nil && again != nil {
			err = s.coordinator.Stalled()
		}
		if err != nil {
			return translate(err)
		}
		select {
		case <-acted.Reached(at + 1):
		case <-again:
		case <-s.journal.Failed():
			return s.refusal(s.journal.Err())
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
	}
	return ErrClosed
}
