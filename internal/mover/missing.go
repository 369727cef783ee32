package mover

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/tier/cold"
)

// Restock has objects that are missing from the bucket put there again, and returns those of packs that lie nowhere here, not in a
// hot file either.
func (cs *Copies) Restock(missing []cold.Missing) (nowhere []cold.Missing) {
	var here, hot []uint64
	cs.Ledger.Read(func(c *catalog.Catalog) {
		for _, o := range missing {
			f, known := c.PackFile(o.ID)
			if !known { // it was merged, and its records lie in the pack that took its place
				here = append(here, o.ID)
				continue
			}
			if f.Evicted && !cs.CanRecut(c, o.ID, f) {
				nowhere = append(nowhere, o)
				continue
			}
			cs.Bucket.Packs.Judge(o.ID, false) // so that it stays, or is cut again
			if f.Evicted {
				hot = append(hot, o.ID)
			} else {
				here = append(here, o.ID)
			}
		}
	})
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, pack := range here {
		cs.mu.vouch.again[pack] = true
	}
	for _, pack := range hot {
		cs.mu.lost[pack] = fmt.Errorf("%w: %w", packs.ErrDamaged, cold.ErrMissing) // until it is cut again
	}
	cs.Wake()
	return nowhere
}

// isOlder reports whether a bucket that does not know of the last upload is an older copy of the one that got it. Mostly a life has
// ended between the two: then it is there.
func (o *owner) isOlder() bool {
	var last uint64
	o.Ledger.Read(func(c *catalog.Catalog) { last = c.LastUploaded() })
	state, known := o.packFile(last)
	return known && o.Bucket.Packs.Has(o.ctx, locator.Object(last, state)) != nil
}

// headless lists the sizes of the objects in a bucket that is adopted and has no head, by their keys. It may have lost nothing else.
func (o *owner) headless() (map[string]int64, error) {
	if !o.adopts {
		return nil, nil
	}
	if _, err := o.Bucket.Head.Look(o.ctx); !errors.Is(err, cold.ErrNoHead) || errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the claim meets that too
	}
	return cold.Sizes(o.ctx, o.Bucket.Packs.Objects())
}

// Loses has another snapshot shipped, if the newest in the bucket is the one of that key.
func (m *Mover) Loses(key string) {
	m.Bucket.Head.Loses(key)
	m.Journal.Rouse() // the bucket is taken by a decision
	m.Wake()
}

// compare looks whether a bucket has what it should that is at another address than before, or was not told of all: it may be a copy
// that is not complete, or an older one. One that lacks what lies nowhere else is not changed, so that the rest can be copied; and that is looked for again.
func (o *owner) compare(state cold.State, behind bool, there map[string]int64) (err error) {
	var missing []cold.Missing
	switch {
	case state.Empty:
		for _, k := range locator.Stored(o.Ledger) {
			if there[cold.Key(k.Claim, k.ID)] != k.Size {
				missing = append(missing, cold.Missing{Known: k, Has: -1})
			}
		}
	case state.Moved, behind && o.isOlder():
		missing, err = locator.Absent(o.ctx, o.Ledger, o.Bucket.Packs)
	}
	if err != nil {
		return err
	}
	nowhere := o.Copies.Restock(missing)
	if len(nowhere) == 0 {
		return nil
	}
	lacks := &cold.MissingError{Objects: nowhere}
	if !o.Bucket.Anew {
		return lacks
	}
	o.Event(Event{Move{Kind: Look}, "the bucket is taken without them", lacks})
	return nil
}
