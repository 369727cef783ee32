package aof

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
)

// Reclaim returns when all data that can no longer be read is off the disk: hot files and packs that hold only trimmed
// records and records of deleted streams. It also removes the free files that are kept for later appends, which then
// need new files. And it removes the old bytes that a reused file still holds after the end of its new data.
//
// While it is open, the store removes unreadable hot files and packs by itself; only Reclaim does the other two things.
// Reclaim is for programs that trim and then close the store, or that need the space at once. It does not touch files
// and packs with a record that can still be read, or objects in the bucket. It rolls the open hot file only if that is
// a reused file. If something could not be removed, the error says why.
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

// CatchUp returns when the hot files that waited to be cut at Open lie in packs. It does not wait for
// files that were sealed since, for files that cannot be read, or for the bucket. If a cut fails, the
// error says why. With HotOnly it does nothing.
//
// Cuts happen by themselves while the store is open, but Close abandons the one in progress. So a
// program that has the store open only for a moment at a time calls CatchUp before Close.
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
