package warm

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
)

// Verify reads a whole pack, decodes every frame, and compares the file with the decided checksum. It returns all
// damage found. err means that the pack could not be read to its end. It is ErrUnknown if no read failed and the pack
// was dropped or replaced meanwhile, which waits for one frame at most; damage is then what was found before. pace is
// called after each frame, and may wait. The result determines whether the pack is Sound from then on.
func (t *Tier) Verify(ctx context.Context, id uint64, pace func()) (damage []*packs.DamageError, err error) {
	p, err := t.pack(id)
	if err != nil {
		return nil, err
	}
	var bad *packs.DamageError
	if errors.As(p.problem, &bad) { // nothing of the pack can be read
		return []*packs.DamageError{bad}, nil
	}
	if p.problem != nil {
		return nil, p.problem
	}
	if !p.Acquire() {
		return nil, fmt.Errorf("%s: %w", p.name, ErrUnknown)
	}
	defer p.Release()
	if h, err := p.use(); err == nil { // otherwise the read below reports the error
		_ = errors.Join(h.DropCache(), h.Done()) // the disk is to be verified, and not memory
	}
	within, quit := context.WithCancelCause(ctx)
	defer quit(nil)
	damage, err = p.copy.Verify(within, func() {
		if pace(); p.Retired() {
			quit(p.gone())
		}
	})
	for _, d := range damage {
		if p.HasBadSector() {
			d.Err = fmt.Errorf("%w%s", d.Err, fsys.BadSector)
		}
	}
	switch {
	case p.isShut(), p.Retired() && (err == nil || within.Err() != nil):
		return damage, p.gone()
	case p.Retired(): // the lease has kept the file, so the error is the file's own
		return damage, err
	case ctx.Err() != nil:
		return nil, ctxerr.Error(ctx)
	}
	t.setDoubt(id, len(damage) > 0 || err != nil)
	return damage, err
}
