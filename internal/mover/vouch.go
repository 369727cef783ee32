package mover

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// vouchHolds is for how long it counts that the bucket had the object of a pack. What the catalog says of it is as old as its
// upload: since then somebody may have deleted it, or a rule of the bucket. So the last copy here goes only when the bucket was
// seen to have the other one, and by that long ago.
const vouchHolds = time.Hour

// muteHolds is for how long a pack is passed over for which the bucket did not answer.
const muteHolds = time.Minute

// archiveHolds is for how long a pack is passed over whose object is in an archive: to bring it back takes hours.
const archiveHolds = time.Hour

// vouching is what the bucket was seen to have, and what it is to be asked for.
type vouching struct {
	seen      map[uint64]moment    // when it had the object of a pack: put or asked for in this life. That one was read says less: it may have been brought back from an archive for some days
	toAsk     []uint64             // packs that go as soon as it has them, the first to be asked for first
	rechecked map[uint64]bool      // packs whose objects are in doubt, and that it was asked for since
	again     map[uint64]bool      // packs that have no object any more: they are uploaded again, or what they were merged into is
	mute      map[uint64]time.Time // until when it is not asked for a pack, because it was in vain
	vain      int                  // how often that was so since it last answered
	proven    moment               // when the bucket has shown that it is there and this store's
	toProve   bool                 // the keeper waits for that
	bound     map[uint64]error     // packs that stay because their objects cannot be read, and why that is
}

func newVouching() vouching {
	return vouching{
		seen: map[uint64]moment{}, rechecked: map[uint64]bool{}, again: map[uint64]bool{}, mute: map[uint64]time.Time{}, bound: map[uint64]error{},
	}
}

// muteLocked reports whether the bucket was asked for a pack in vain a moment ago.
func (cs *Copies) muteLocked(pack uint64) bool { return time.Now().Before(cs.mu.vouch.mute[pack]) }

// muteFor is for how long it is not asked for that pack.
func (cs *Copies) muteFor(pack uint64) time.Duration {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return time.Until(cs.mu.vouch.mute[pack])
}

// hasLocked notes that the bucket has a pack, and forgets what is too long ago to count.
func (cs *Copies) hasLocked(pack uint64) {
	v := &cs.mu.vouch
	maps.DeleteFunc(v.seen, func(_ uint64, at moment) bool { return !cs.within(at, vouchHolds) })
	maps.DeleteFunc(v.mute, func(_ uint64, until time.Time) bool { return !time.Now().Before(until) })
	delete(v.bound, pack)
	v.seen[pack] = cs.now()
}

// toVouch is the pack that the bucket is to be asked for next, 0 for none: one that is to go, or one that lies here and whose
// object was seen to be damaged or missing, once. Where it did not answer, nothing is asked for that would have to go: so it is
// asked for any pack, or nobody would hear that it is back.
func (cs *Copies) toVouch(c *catalog.Catalog) uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	v := &cs.mu.vouch
	if len(v.toAsk) > 0 {
		return v.toAsk[0]
	}
	if pack := cs.doubtedLocked(c); pack != 0 {
		return pack
	}
	if cs.mu.errs[Vouch] == nil {
		return 0
	}
	first := uint64(0)
	for pack := range c.EvictablePacks() {
		if !cs.muteLocked(pack) {
			return pack
		}
		first = cmp.Or(first, pack)
	}
	if first == 0 {
		cs.mu.errs[Vouch] = nil // there is nothing that it would have to vouch for
	}
	return first
}

// doubtedLocked is a pack that is whole here, and whose object the bucket may lack, though it was uploaded, 0 for none.
func (cs *Copies) doubtedLocked(c *catalog.Catalog) uint64 {
	for _, pack := range cs.Bucket.Packs.Doubted() {
		if at := c.Place(pack); at.Uploaded && !at.Evicted && cs.Warm.Sound(pack) && !cs.mu.vouch.rechecked[pack] && !cs.muteLocked(pack) && !cs.againLocked(pack) {
			return pack
		}
	}
	return 0
}

// lacksLocked reports whether the bucket lacks what it was not told of, and has to get it again. For packs that were merged it gets the
// one that took their place.
func (cs *Copies) lacksLocked(c *catalog.Catalog) bool {
	if cs.toUploadAgainLocked(c) != 0 {
		return true
	}
	for pack := range c.PacksToUpload() {
		if cs.mu.lost[pack] == nil && c.Replaces(pack) {
			return true
		}
	}
	return false
}

// toUploadAgainLocked is the oldest pack that is to be put where its object was, 0 for none.
func (cs *Copies) toUploadAgainLocked(c *catalog.Catalog) uint64 {
	var former map[uint64]bool
	maps.DeleteFunc(cs.mu.vouch.again, func(pack uint64, _ bool) bool {
		at := c.Place(pack)
		if !at.Uploaded && former == nil {
			former = formerPacks(c)
		}
		return at.Evicted || !at.Uploaded && !former[pack]
	})
	first := uint64(0)
	for pack := range cs.mu.vouch.again {
		if cs.againLocked(pack) && !former[pack] && (first == 0 || pack < first) {
			first = pack
		}
	}
	return first
}

// formerPacks are those of which a restore needs the objects until the packs that took their place have some.
func formerPacks(c *catalog.Catalog) map[uint64]bool {
	all := map[uint64]bool{}
	for pack := range c.PacksToUpload() {
		for _, o := range c.Former(pack) {
			all[o.Pack] = true
		}
	}
	return all
}

// missing are the packs that were to be put where their objects were, and could not be read, and those that were merged into one that
// could not. The next life is to try it again.
func (cs *Copies) missing() []uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Sorted(maps.Keys(cs.mu.vouch.again))
}

// Lacking are the packs whose objects a bucket lacks that should have them: a new one that is being filled, or one that has lost them. A
// pack may have been merged since.
func (cs *Copies) Lacking() map[uint64]bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return maps.Clone(cs.mu.vouch.again)
}

// againLocked reports whether a pack is to be put where its object was, and can be read as far as is known.
func (cs *Copies) againLocked(pack uint64) bool {
	return cs.mu.vouch.again[pack] && cs.mu.lost[pack] == nil
}

// Distrust has the bucket asked again before any copy here is removed: one that has lost an object may have lost others.
func (cs *Copies) Distrust() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	clear(cs.mu.vouch.seen)
}

// vouch asks the bucket whether it has a pack. One that it has not, or not as it was, stays here.
func (cs *Copies) vouch(pack uint64) (detail string, err error) {
	asks := cs.asks.At()
	state, _ := cs.packFile(pack)
	if state.Uploaded {
		err = cs.Bucket.Packs.Has(cs.ctx, locator.Object(pack, state))
	}
	gone := errors.Is(err, cold.ErrMissing)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	v := &cs.mu.vouch
	v.toAsk = slices.DeleteFunc(v.toAsk, func(p uint64) bool { return p == pack })
	if errors.Is(err, object.ErrArchived) {
		return cs.archivedLocked(pack, err)
	}
	if err != nil && !gone && !errors.Is(err, cold.ErrForeign) {
		if cs.asks.At() != asks {
			return "", err // another attempt was asked for meanwhile
		}
		return "", cs.inVainLocked(pack, err)
	}
	if v.vain = 0; err != nil {
		err = fmt.Errorf("%w: %w", packs.ErrDamaged, err)
	}
	if !cs.Bucket.Packs.Sound(pack) {
		v.rechecked[pack] = true
	}
	delete(v.seen, pack)
	delete(v.bound, pack)
	delete(cs.mu.lost, pack)
	switch {
	case !state.Uploaded: // dropped since
		return "", nil
	case err == nil:
		cs.hasLocked(pack)
		return "", nil
	case !state.Needed: // about to be dropped
		return "", nil
	case state.Evicted:
		cs.mu.lost[pack] = err
		detail = fmt.Sprintf("the hot file that was cut into pack %d stays", pack)
	default:
		v.again[pack] = true
		detail = fmt.Sprintf("pack %d stays on the disk, and is uploaded again", pack)
	}
	return detail, &passedError{err}
}

// inVainLocked notes that the bucket did not answer for a pack. That may be about this object alone, which somebody may not read, or
// which the server cannot: it must keep no other pack here, so another one is asked for at once. When there is no answer for
// that either, it is the bucket.
func (cs *Copies) inVainLocked(pack uint64, err error) error {
	v := &cs.mu.vouch
	v.mute[pack] = time.Now().Add(muteHolds)
	if !cs.Bucket.Packs.Sound(pack) && !v.again[pack] { // one that is to be put again is put, and that will tell
		cs.mu.lost[pack] = err
	}
	if v.vain++; v.vain > 1 {
		return err
	}
	return &passedError{err}
}

// archivedLocked notes that the object of a pack is there and cannot be read. The pack stays, and others may go.
func (cs *Copies) archivedLocked(pack uint64, err error) (detail string, _ error) {
	v := &cs.mu.vouch
	v.vain = 0
	delete(v.seen, pack)
	v.mute[pack], v.bound[pack] = time.Now().Add(archiveHolds), err
	return fmt.Sprintf("pack %d stays on the disk", pack), &passedError{err}
}

// Bound is why a pack stays on the disk although its object is in the bucket, nil when none does that could go.
func (cs *Copies) Bound() (err error) {
	cs.Ledger.Read(func(c *catalog.Catalog) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		maps.DeleteFunc(cs.mu.vouch.bound, func(pack uint64, _ error) bool {
			f, known := c.PackFile(pack)
			return !known || !f.Needed
		})
		if packs := slices.Sorted(maps.Keys(cs.mu.vouch.bound)); len(packs) > 0 {
			err = fmt.Errorf("pack %d has to stay on the disk: %w", packs[0], cs.mu.vouch.bound[packs[0]])
		}
	})
	return err
}
