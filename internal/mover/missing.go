package mover

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
)

// Restock has missing objects uploaded again. It returns those whose records are nowhere on the disk, neither in a pack
// nor in a hot file.
func (cs *Copies) Restock(missing []cold.Missing) (nowhere []cold.Missing) {
	cs.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		var here []uint64
		for _, o := range missing {
			f, known := c.PackFile(o.ID)
			if !known { // the pack was merged: its records are in the pack that replaced it
				here = append(here, o.ID)
				continue
			}
			st.Packs.Edit(o.ID).Beyond = true
			if f.Evicted && !st.CanRecut(c, o.ID, f) {
				nowhere = append(nowhere, o)
				continue
			}
			cs.Bucket.Packs.Judge(o.ID, false) // so that the pack stays, or is cut again
			if f.Evicted {
				st.Packs.Edit(o.ID).Lost = fmt.Errorf("%w: %w", packs.ErrDamaged, cold.ErrMissing)
			} else {
				here = append(here, o.ID)
			}
		}
		st.AddLacking(here...)
	})
	cs.Wake()
	return nowhere
}

// isOlder reports whether a bucket whose head lacks the last upload is an older copy of the bucket that got the upload.
// Usually a life has just ended between upload and ship, and the object is there.
func (o *owner) isOlder() bool {
	var last uint64
	o.Ledger.Read(func(c *catalog.Catalog) { last = c.LastUploaded() })
	state, known := o.packFile(last)
	return known && o.Bucket.Packs.Has(o.ctx, locator.Object(last, state)) != nil
}

// headless lists the sizes of the objects, by key, if the bucket is being adopted and has no head. The head may be all
// that the bucket has lost.
func (o *owner) headless() (map[string]int64, error) {
	if !o.adopts {
		return nil, nil
	}
	if _, err := o.Bucket.Head.Look(o.ctx); !errors.Is(err, cold.ErrNoHead) || errors.Is(err, fs.ErrNotExist) {
		return nil, nil // Claim gets the same error
	}
	return cold.Sizes(o.ctx, o.Bucket.Packs.Objects())
}

// Loses has another snapshot shipped if key names the newest snapshot in the bucket.
func (m *Mover) Loses(key string) {
	m.Bucket.Head.Loses(key)
	m.Journal.GetReady() // the bucket is taken by a decision
	m.Wake()
}

// compare checks that the bucket has all its objects if it has no head, has a new address, or was not told of every
// upload. It may be an incomplete copy, or an older one. If it lacks objects that have no other copy, it is not changed
// unless Anew is set. So the rest can still be copied, and the check is repeated.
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
	o.Event(Event{Move{Kind: Look}, "the bucket is claimed without them", lacks})
	return nil
}
