package shipped

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"

	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

const (
	// mostHeld is the most bytes of the tail that a mirror holds, apart from the last piece.
	mostHeld = 512 << 20
	// mostGuessed is how many pieces are asked for one after the other. For more, a listing and parallel requests are
	// faster.
	mostGuessed = 8
)

// ErrTailTooLong says that the tail does not fit into the memory of a mirror.
var ErrTailTooLong = errors.New("the journal tail in the bucket does not fit into memory")

var (
	errOverlaps = fmt.Errorf("%w: it does not follow the piece before it", cold.ErrDamaged)
	errApart    = errors.New("older records are not uploaded yet")
)

// PieceError says why a piece of the tail cannot be shown.
type PieceError struct {
	Key string
	Err error
}

func (e *PieceError) Error() string {
	return fmt.Sprintf("the records from %s on are left out until packs have them: %v", e.Key, e.Err)
}

// Unwrap returns Err.
func (e *PieceError) Unwrap() error { return e.Err }

// chain is the pieces of one chain that a mirror holds: those from First on, without a gap.
type chain struct {
	cold.Chain
	pieces []*tail.Piece
	stuck  *PieceError // why the next piece is not asked for again
}

// next is the name of the first piece that is not held.
func (c *chain) next() uint64 { return c.First + uint64(len(c.pieces)) }

// stop keeps the first n pieces, and notes why the next one cannot be shown.
func (c *chain) stop(n int, why error) {
	c.pieces = slices.Clip(c.pieces[:n])
	c.stuck = &PieceError{cold.TailObject(c.Claim, c.next()).Key(), why}
}

// readChain returns c with the further pieces that the bucket has. They count only once a later head confirms them.
// Unless list is set, a chain that has few new pieces costs one request for each, and one more, and a chain that is
// stuck is not tried again.
func (s *Source) readChain(ctx context.Context, c chain, list bool) (chain, error) {
	if c.Claim == 0 || c.stuck != nil && !list || c.End != 0 && c.next() >= c.End {
		return c, nil
	}
	c.stuck = nil
	room := min(mostHeld, debug.SetMemoryLimit(-1)/4)
	for _, p := range c.pieces {
		room -= int64(len(p.Frames))
	}
	keep := func(p *tail.Piece) error {
		if room <= 0 {
			return ErrTailTooLong
		}
		c.pieces, room = append(c.pieces, p), room-int64(len(p.Frames))
		return nil
	}
	b := s.Tail()
	var err error
	var absent *tail.AbsentError
	for i := 0; i < mostGuessed && !list && c.End == 0 && err == nil; i++ {
		var p *tail.Piece
		if p, err = b.Get(ctx, c.Claim, c.next()); errors.As(err, &absent) {
			return c, nil
		} else if err == nil {
			err = keep(p)
		}
	}
	if err == nil {
		var l *tail.Listing
		if l, err = b.List(ctx, cold.Chain{Claim: c.Claim, First: c.next(), End: c.End}); err == nil {
			_, err = b.Read(ctx, l, keep)
		}
	}
	switch {
	case errors.As(err, &absent):
		c.stop(len(c.pieces), fmt.Errorf("%w: %w", cold.ErrDamaged, err))
	case errors.Is(err, cold.ErrDamaged), errors.Is(err, ErrTailTooLong):
		c.stop(len(c.pieces), err)
	case errors.Is(err, object.ErrDenied):
		return c, fmt.Errorf("%w; reading the newest records needs permission to list the bucket: without it, "+
			"S3 refuses the request for an object that is not there yet", err)
	default:
		return c, err
	}
	return c, nil
}

// under returns the part of c that counts under h, a head that was read after the pieces. An earlier head has confirmed
// the pieces before the name confirmed.
//
// A life that has lost the bucket may still put pieces, and no restore reads those. So a piece counts only if its life
// still had the bucket afterwards, or if the next life has said that the chain ends behind it. A life puts a piece only
// after it has confirmed the one before, so only the last piece can be in doubt.
func (c chain) under(h *cold.Head, confirmed uint64) chain {
	if h.Chain.Claim != c.Claim || h.Chain.First < c.First || h.Chain.First > c.next() {
		return chain{Chain: h.Chain}
	}
	end := c.next()
	switch {
	case h.Chain.End != 0:
		end = min(end, h.Chain.End)
	case h.Claim != c.Claim && end > confirmed:
		end--
	}
	kept := chain{Chain: h.Chain}
	if first := h.Chain.First; first < end {
		// A copy, so that the pieces that were left out are freed.
		kept.pieces = slices.Clone(c.pieces[first-c.First : end-c.First])
	}
	if h.Chain.First == c.First && end == c.next() && end != h.Chain.End {
		kept.stuck = c.stuck
	}
	return kept
}
