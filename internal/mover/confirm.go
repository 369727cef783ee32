package mover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// confirmHolds is how long it counts that the bucket had the object of a pack. The catalog only knows of the upload,
// and a person or a rule of the bucket may have deleted the object since. So the last local copy is removed only if the
// object was seen within this time.
const confirmHolds = time.Hour

// skipHolds is how long a pack is skipped after the bucket did not answer for it.
const skipHolds = time.Minute

// archiveHolds is how long a pack is skipped whose object is in an archive: retrieving it takes hours.
const archiveHolds = time.Hour

// isSkipped reports whether the bucket was asked for a pack in vain a moment ago.
func isSkipped(st *sched.State, pack uint64) bool {
	return time.Now().Before(st.Packs.Of(pack).SkipUntil)
}

// noteConfirmed notes that the bucket has a pack, and forgets expired entries.
func (cs *Copies) noteConfirmed(st *sched.State, pack uint64) {
	maps.DeleteFunc(st.Confirmed, func(_ uint64, at sched.Moment) bool { return !cs.within(at, confirmHolds) })
	p := st.Packs.Edit(pack)
	p.Bound, p.Beyond = nil, false
	st.Confirmed[pack] = cs.now()
}

// toConfirm is the pack to ask the bucket about next, 0 for none. First come packs that are to be removed. Then come
// local packs whose objects were found damaged or missing, each once. After a failed request no removal is planned, so
// toConfirm picks any evictable pack: otherwise the store would never learn that the bucket is back.
func (cs *Copies) toConfirm(c *catalog.Catalog, st *sched.State) uint64 {
	if len(st.ToConfirm) > 0 {
		return st.ToConfirm[0]
	}
	if pack := cs.doubted(c, st); pack != 0 {
		return pack
	}
	if st.Moves[Confirm] == nil {
		return 0
	}
	first := uint64(0)
	for pack := range c.EvictablePacks() {
		if !isSkipped(st, pack) {
			return pack
		}
		first = cmp.Or(first, pack)
	}
	if first == 0 {
		st.Moves[Confirm] = nil // no pack is left to confirm
	}
	return first
}

// doubted is an uploaded pack that is whole on the disk and whose object the bucket may lack, 0 for none.
func (cs *Copies) doubted(c *catalog.Catalog, st *sched.State) uint64 {
	for _, pack := range cs.Bucket.Packs.Doubted() {
		if at := c.Location(pack); at.Uploaded && !at.Evicted && cs.Warm.Sound(pack) &&
			!st.Packs.Of(pack).Rechecked && !isSkipped(st, pack) && !uploadsAgain(st, pack) {
			return pack
		}
	}
	return 0
}

// restocks reports whether the object of a local pack is being checked or uploaded again, and nothing hinders that.
func (cs *Copies) restocks(c *catalog.Catalog, st *sched.State) bool {
	return !st.CutOff() && (cs.doubted(c, st) != 0 || toUploadAgain(c, st) != 0)
}

// asksAgainAt is the first time after since at which a skipped pack whose object is in doubt may be confirmed, zero for
// none.
func (cs *Copies) asksAgainAt(st *sched.State, since time.Time) (at time.Time) {
	for _, pack := range cs.Bucket.Packs.Doubted() {
		if until := st.Packs.Of(pack).SkipUntil; until.After(since) {
			at = pace.Earliest(at, until)
		}
	}
	return at
}

// lacksObjects reports whether the bucket lacks objects that have to be uploaded again before the next ship. If packs
// were merged, the pack that replaced them is uploaded instead.
func lacksObjects(c *catalog.Catalog, st *sched.State) bool {
	if toUploadAgain(c, st) != 0 {
		return true
	}
	for pack := range c.PacksToUpload() {
		if st.Packs.Of(pack).Lost == nil && c.Replaces(pack) {
			return true
		}
	}
	return false
}

// toUploadAgain is the oldest pack that is to be uploaded again, 0 for none.
func toUploadAgain(c *catalog.Catalog, st *sched.State) uint64 {
	var former map[uint64]bool
	st.DropLacking(func(pack uint64) bool {
		at := c.Location(pack)
		if !at.Uploaded && former == nil {
			former = formerPacks(c)
		}
		return at.Evicted || !at.Uploaded && !former[pack]
	})
	first := uint64(0)
	for pack := range st.Lacking {
		if uploadsAgain(st, pack) && !former[pack] && (first == 0 || pack < first) {
			first = pack
		}
	}
	return first
}

// formerPacks are the packs that were merged, and whose objects a restore needs until the merged pack is uploaded.
func formerPacks(c *catalog.Catalog) map[uint64]bool {
	all := map[uint64]bool{}
	for pack := range c.PacksToUpload() {
		for _, o := range c.Former(pack) {
			all[o.Pack] = true
		}
	}
	return all
}

// missing returns the packs that have to be uploaded again and could not be read, and those that were merged into an
// unreadable pack. The next life retries them.
func (cs *Copies) missing() []uint64 { return slices.Sorted(maps.Keys(cs.Sched.Status().Lacking)) }

// uploadsAgain reports whether a pack is to be uploaded again, and is readable as far as is known.
func uploadsAgain(st *sched.State, pack uint64) bool {
	return st.Lacking[pack] && st.Packs.Of(pack).Lost == nil
}

// Distrust has the bucket confirm objects again before any local copy is removed: a bucket that has lost one object may
// have lost others.
func (cs *Copies) Distrust() {
	cs.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { clear(st.Confirmed) })
}

// confirm asks the bucket whether it has a pack. If the object is missing or has changed, the local copy stays.
func (cs *Copies) confirm(pack uint64) (detail string, err error) {
	asks := cs.asks.At()
	state, _ := cs.packFile(pack)
	if state.Uploaded {
		err = cs.Bucket.Packs.Has(cs.ctx, locator.Object(pack, state))
	}
	cs.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		now, _ := c.PackFile(pack)
		state.Evicted = now.Evicted // the pack may have been cut again during the request
		detail, err = cs.answered(st, pack, state, asks, err)
	})
	return detail, err
}

// answered notes the result of a confirm. asks is the count of requests for a retry when the confirm began.
func (cs *Copies) answered(
	st *sched.State, pack uint64, state catalog.PackFile, asks uint64, err error,
) (detail string, _ error) {
	gone := errors.Is(err, cold.ErrMissing)
	st.ToConfirm = slices.DeleteFunc(st.ToConfirm, func(p uint64) bool { return p == pack })
	if errors.Is(err, object.ErrArchived) {
		return noteArchived(st, pack, err)
	}
	if err != nil && !gone && !errors.Is(err, cold.ErrForeign) {
		if cs.asks.At() != asks {
			return "", err // another attempt was asked for meanwhile
		}
		return "", cs.noteUnanswered(st, pack, err)
	}
	if st.Unanswered = 0; err != nil {
		err = fmt.Errorf("%w: %w", packs.ErrDamaged, err)
	}
	p := st.Packs.Edit(pack)
	p.Rechecked, p.Bound, p.Lost = p.Rechecked || !cs.Bucket.Packs.Sound(pack), nil, nil
	delete(st.Confirmed, pack)
	switch {
	case !state.Uploaded: // dropped since
		return "", nil
	case err == nil:
		cs.noteConfirmed(st, pack)
		return "", nil
	case !state.Needed: // about to be dropped
		return "", nil
	case state.Evicted:
		p.Lost = err
		detail = fmt.Sprintf("the journal file that was compressed into pack %d stays", pack)
	default:
		st.AddLacking(pack)
		detail = fmt.Sprintf("pack %d stays on the disk, and is uploaded again", pack)
	}
	return detail, &passedError{err}
}

// noteUnanswered notes that the bucket did not answer for a pack. The cause may be this object alone: access to it is
// denied, or the server cannot read it. That must not keep other packs on the disk, so the bucket is asked about
// another pack at once. If that request fails too, the bucket counts as failing.
func (cs *Copies) noteUnanswered(st *sched.State, pack uint64, err error) error {
	st.Packs.Edit(pack).SkipUntil = time.Now().Add(skipHolds)
	// if the pack is to be uploaded again, the upload will show the state
	if !cs.Bucket.Packs.Sound(pack) && !st.Lacking[pack] {
		st.Packs.Edit(pack).Lost = err
	}
	if st.Unanswered++; st.Unanswered > 1 {
		return err
	}
	return &passedError{err}
}

// noteArchived notes that the object of a pack exists but is archived. The pack stays, and other packs may be
// evicted.
func noteArchived(st *sched.State, pack uint64, err error) (detail string, _ error) {
	st.Unanswered = 0
	delete(st.Confirmed, pack)
	p := st.Packs.Edit(pack)
	p.SkipUntil, p.Bound = time.Now().Add(archiveHolds), err
	return fmt.Sprintf("pack %d stays on the disk", pack), &passedError{err}
}

// Bound says why a pack has to stay on the disk although its object is in the bucket. It is nil if no needed pack has
// to.
func (cs *Copies) Bound() (err error) {
	cs.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		first := uint64(math.MaxUint64)
		for pack, p := range st.Packs.All() {
			if p.Bound == nil || pack > first {
				continue
			}
			if f, _ := c.PackFile(pack); f.Needed {
				first, err = pack, fmt.Errorf("pack %d has to stay on the disk: %w", pack, p.Bound)
			}
		}
	})
	return err
}
