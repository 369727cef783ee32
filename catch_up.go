package aof

import (
	"context"

	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
)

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
