package shipped

import (
	"context"
	"errors"

	"github.com/aof2/aof/internal/tail"
)

var (
	errInDoubt = errors.New("a failover is under way, and has not yet decided where the journal tail ends")
	errMoving  = errors.New("the journal tail changes faster than it is read")
)

// Incomplete says why the mirror may lack records that the bucket had when the last Refresh began, or returns nil.
func (m *Mirror) Incomplete() error {
	held := m.held.Load()
	if held.stuck != nil {
		return held.stuck
	}
	return held.lacks
}

// lacks is Incomplete for a mirror that is not stuck. read is the chain that was last read from the bucket, and settled
// says that the head after it named no other pieces.
func (m *Mirror) lacks(read chain, settled bool) error {
	switch {
	case !settled:
		return errMoving
	case m.chain.End == 0 && m.chain.next() < read.next():
		return errInDoubt
	case m.state.Hidden > 0 && len(m.chain.pieces) == 0:
		return errApart
	}
	return nil
}

// MayHaveGap reports whether the bucket may have a piece after the one that the mirror is waiting for. A Refresh that
// does not list takes a missing piece for the end of the tail. MayHaveGap takes one request at most.
func (m *Mirror) MayHaveGap(ctx context.Context) bool {
	c := m.held.Load()
	if c.Claim == 0 || c.End != 0 {
		return false
	}
	_, err := m.source.Tail().Get(ctx, c.Claim, c.next()+1)
	return !errors.As(err, new(*tail.AbsentError))
}
