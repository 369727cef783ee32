package aof

import (
	"context"
	"errors"
	"fmt"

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
