package aof

import (
	"context"
	"errors"
	"slices"

	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
)

// lostInTail returns the objects of the tail that a restore needs and cannot read. u is nil for a view. Without reads,
// it only lists them.
func lostInTail(ctx context.Context, loc *locator.Locator, u *uploads, reads bool) (all []MissingObject, err error) {
	if loc.Cold == nil {
		return nil, nil
	}
	var w *tail.Writer
	if u != nil {
		w = u.mover.Tail
	}
	b := tail.Bucket{Objects: loc.Cold.Objects(), Patiently: loc.Cold.Patiently}
	looker := cold.NewBucket(b.Objects, randomOf(nil))
	lost, err := b.Check(ctx, w, reads, func() (cold.Chain, error) {
		var h cold.Head
		err := b.Patiently(ctx, func() (err error) { h, err = looker.Look(ctx); return err })
		if errors.Is(err, cold.ErrNoHead) || errors.Is(err, cold.ErrDamaged) || h.Store != loc.Store && err == nil {
			return cold.Chain{}, nil // other checks report that
		}
		return h.Chain, err
	})
	for _, o := range lost {
		all = append(all, MissingObject{Key: o.Key(), Want: o.Want, Has: o.Has})
	}
	return all, err
}

// verifyTail adds the objects of the tail that cannot be read to a report, if o asks for the whole bucket.
func verifyTail(ctx context.Context, loc *locator.Locator, u *uploads, o VerifyOptions, rep *Report) error {
	if !o.Cold || len(o.Streams) > 0 {
		return nil
	}
	lost, err := lostInTail(ctx, loc, u, true)
	for _, m := range lost {
		u.losesTail(m.Key)
		if !slices.ContainsFunc(rep.Damage, func(d Damage) bool { return d.File == m.Key }) {
			rep.Damage = append(rep.Damage, Damage{
				File: m.Key, Length: m.Want, Problem: "a restore ends here: the object is missing, damaged or archived",
			})
		}
	}
	return translate(err)
}

// losesTail reports whether a key is that of an object of the tail. If it is, packs take the place of the tail.
func (u *uploads) losesTail(key string) bool {
	o, is := cold.ParseTail(key)
	if is && u != nil {
		u.mover.Tail.Loses(o)
		u.mendTail()
	}
	return is
}

// mendTail asks for an upload if the tail has lost an object.
func (u *uploads) mendTail() {
	if u.mover.Tail.Broken() {
		u.ask()
	}
}
