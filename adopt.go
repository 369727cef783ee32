package aof

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// mayAdopt refuses a bucket without a manifest while records on the disk are damaged. Such a bucket may be an empty
// mount point. Once it is adopted, the intact copies in the real bucket would count as lost.
func (u *uploads) mayAdopt(ctx context.Context) error {
	s, bucket := u.store, u.mover.Bucket
	used := false
	s.ledger.Read(func(c *catalog.Catalog) { used = c.Claim() != 0 })
	if !used || s.opts.NewBucket {
		return nil
	}
	err := bucket.Packs.Patiently(ctx, func() error { _, err := bucket.Head.Look(ctx); return err })
	if !errors.Is(err, cold.ErrNoHead) {
		return translate(err)
	}
	found, err := s.verify(ctx, VerifyOptions{})
	if err != nil {
		return err
	}
	for _, d := range found.Damage {
		isPack := path.Dir(d.File) == warm.Dir
		var pack catalog.PackFile
		s.ledger.Read(func(c *catalog.Catalog) { pack, _ = c.PackFile(idIn(d.File)) })
		switch {
		case !isPack && d.First == 0: // no records are affected
		case isPack && pack.Uploaded && bucket.Packs.Has(ctx, locator.Object(idIn(d.File), pack)) == nil:
		default:
			return fmt.Errorf("%w: it has no manifest, and records on this disk are damaged (%s), so the previous bucket may "+
				"hold their only copy. To continue without it, use `aof upload --new-bucket` or NewBucket",
				ErrFenced, d.File)
		}
	}
	return nil
}
