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
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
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

// confirmations is what the bucket was seen to have, and what it is to be asked for.
type confirmations struct {
	// when each pack's object was last put or confirmed in this life. A read does not count: the object may have been
	// retrieved from an archive for a few days only.
	seen      map[uint64]moment
	toAsk     []uint64        // packs to remove once the bucket confirms them, in the order of asking
	rechecked map[uint64]bool // packs whose objects were checked since they came into doubt
	// packs that lost their objects: they, or the packs they were merged into, are uploaded again
	again           map[uint64]bool
	skipUntil       map[uint64]time.Time // until when the bucket is not asked about a pack, after a failed request
	vain            int                  // failed requests since the bucket last answered
	bucketSeen      moment               // when the bucket has shown that it is there and this store's
	toConfirmBucket bool                 // the keeper waits for that proof
	bound           map[uint64]error     // packs that stay because their objects cannot be read, and why that is
}

func newConfirmations() confirmations {
	return confirmations{
		seen: map[uint64]moment{}, rechecked: map[uint64]bool{}, again: map[uint64]bool{},
		skipUntil: map[uint64]time.Time{}, bound: map[uint64]error{},
	}
}

// skippedLocked reports whether the bucket was asked for a pack in vain a moment ago.
func (cs *Copies) skippedLocked(pack uint64) bool {
	return time.Now().Before(cs.mu.confirm.skipUntil[pack])
}

// skippedFor is how long the bucket is still not asked about a pack.
func (cs *Copies) skippedFor(pack uint64) time.Duration {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return time.Until(cs.mu.confirm.skipUntil[pack])
}

// hasLocked notes that the bucket has a pack, and forgets expired entries.
func (cs *Copies) hasLocked(pack uint64) {
	v := &cs.mu.confirm
	maps.DeleteFunc(v.seen, func(_ uint64, at moment) bool { return !cs.within(at, confirmHolds) })
	maps.DeleteFunc(v.skipUntil, func(_ uint64, until time.Time) bool { return !time.Now().Before(until) })
	delete(v.bound, pack)
	delete(cs.mu.hydrate.beyond, pack)
	v.seen[pack] = cs.now()
}

// toConfirm is the pack to ask the bucket about next, 0 for none. First come packs that are to be removed. Then come
// local packs whose objects were found damaged or missing, each once. After a failed request no removal is planned, so
// toConfirm picks any evictable pack: otherwise the store would never learn that the bucket is back.
func (cs *Copies) toConfirm(c *catalog.Catalog) uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	v := &cs.mu.confirm
	if len(v.toAsk) > 0 {
		return v.toAsk[0]
	}
	if pack := cs.doubtedLocked(c); pack != 0 {
		return pack
	}
	if cs.mu.errs[Confirm] == nil {
		return 0
	}
	first := uint64(0)
	for pack := range c.EvictablePacks() {
		if !cs.skippedLocked(pack) {
			return pack
		}
		first = cmp.Or(first, pack)
	}
	if first == 0 {
		cs.mu.errs[Confirm] = nil // no pack is left to confirm
	}
	return first
}

// doubtedLocked is an uploaded pack that is whole on the disk and whose object the bucket may lack, 0 for none.
func (cs *Copies) doubtedLocked(c *catalog.Catalog) uint64 {
	for _, pack := range cs.Bucket.Packs.Doubted() {
		if at := c.Location(pack); at.Uploaded && !at.Evicted && cs.Warm.Sound(pack) &&
			!cs.mu.confirm.rechecked[pack] && !cs.skippedLocked(pack) && !cs.againLocked(pack) {
			return pack
		}
	}
	return 0
}

// restocks reports whether the object of a local pack is being checked or uploaded again, and nothing hinders that.
func (cs *Copies) restocks(c *catalog.Catalog) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.mu.fenced == nil && cs.failureLocked() == nil && (cs.doubtedLocked(c) != 0 || cs.toUploadAgainLocked(c) != 0)
}

// asksAgainAt is the first time after since at which a skipped pack whose object is in doubt may be confirmed, zero for
// none.
func (cs *Copies) asksAgainAt(since time.Time) (at time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, pack := range cs.Bucket.Packs.Doubted() {
		if until := cs.mu.confirm.skipUntil[pack]; until.After(since) {
			at = pace.Earliest(at, until)
		}
	}
	return at
}

// lacksLocked reports whether the bucket lacks objects that have to be uploaded again before the next ship. If packs
// were merged, the pack that replaced them is uploaded instead.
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

// toUploadAgainLocked is the oldest pack that is to be uploaded again, 0 for none.
func (cs *Copies) toUploadAgainLocked(c *catalog.Catalog) uint64 {
	var former map[uint64]bool
	maps.DeleteFunc(cs.mu.confirm.again, func(pack uint64, _ bool) bool {
		at := c.Location(pack)
		if !at.Uploaded && former == nil {
			former = formerPacks(c)
		}
		return at.Evicted || !at.Uploaded && !former[pack]
	})
	first := uint64(0)
	for pack := range cs.mu.confirm.again {
		if cs.againLocked(pack) && !former[pack] && (first == 0 || pack < first) {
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
func (cs *Copies) missing() []uint64 {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return slices.Sorted(maps.Keys(cs.mu.confirm.again))
}

// Lacking returns the packs whose objects the bucket should have and lacks, because it is new and being filled, or has
// lost them. A pack may have been merged since.
func (cs *Copies) Lacking() map[uint64]bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return maps.Clone(cs.mu.confirm.again)
}

// againLocked reports whether a pack is to be uploaded again, and is readable as far as is known.
func (cs *Copies) againLocked(pack uint64) bool {
	return cs.mu.confirm.again[pack] && cs.mu.lost[pack] == nil
}

// Distrust has the bucket confirm objects again before any local copy is removed: a bucket that has lost one object may
// have lost others.
func (cs *Copies) Distrust() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	clear(cs.mu.confirm.seen)
}

// confirm asks the bucket whether it has a pack. If the object is missing or has changed, the local copy stays.
func (cs *Copies) confirm(pack uint64) (detail string, err error) {
	asks := cs.asks.At()
	state, _ := cs.packFile(pack)
	if state.Uploaded {
		err = cs.Bucket.Packs.Has(cs.ctx, locator.Object(pack, state))
	}
	cs.Ledger.Read(func(c *catalog.Catalog) {
		now, _ := c.PackFile(pack)
		state.Evicted = now.Evicted // the pack may have been cut again during the request
		detail, err = cs.answered(pack, state, asks, err)
	})
	return detail, err
}

// answered notes the result of a confirm. asks is the count of requests for a retry when the confirm began.
func (cs *Copies) answered(pack uint64, state catalog.PackFile, asks uint64, err error) (detail string, _ error) {
	gone := errors.Is(err, cold.ErrMissing)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	v := &cs.mu.confirm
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
		detail = fmt.Sprintf("the journal file that was compressed into pack %d stays", pack)
	default:
		v.again[pack] = true
		detail = fmt.Sprintf("pack %d stays on the disk, and is uploaded again", pack)
	}
	return detail, &passedError{err}
}

// inVainLocked notes that the bucket did not answer for a pack. The cause may be this object alone: access to it is
// denied, or the server cannot read it. That must not keep other packs on the disk, so the bucket is asked about
// another pack at once. If that request fails too, the bucket counts as failing.
func (cs *Copies) inVainLocked(pack uint64, err error) error {
	v := &cs.mu.confirm
	v.skipUntil[pack] = time.Now().Add(skipHolds)
	// if the pack is to be uploaded again, the upload will show the state
	if !cs.Bucket.Packs.Sound(pack) && !v.again[pack] {
		cs.mu.lost[pack] = err
	}
	if v.vain++; v.vain > 1 {
		return err
	}
	return &passedError{err}
}

// archivedLocked notes that the object of a pack exists but is archived. The pack stays, and other packs may be
// evicted.
func (cs *Copies) archivedLocked(pack uint64, err error) (detail string, _ error) {
	v := &cs.mu.confirm
	v.vain = 0
	delete(v.seen, pack)
	v.skipUntil[pack], v.bound[pack] = time.Now().Add(archiveHolds), err
	return fmt.Sprintf("pack %d stays on the disk", pack), &passedError{err}
}

// Bound says why a pack has to stay on the disk although its object is in the bucket. It is nil if no needed pack has
// to.
func (cs *Copies) Bound() (err error) {
	cs.Ledger.Read(func(c *catalog.Catalog) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		maps.DeleteFunc(cs.mu.confirm.bound, func(pack uint64, _ error) bool {
			f, known := c.PackFile(pack)
			return !known || !f.Needed
		})
		if packs := slices.Sorted(maps.Keys(cs.mu.confirm.bound)); len(packs) > 0 {
			err = fmt.Errorf("pack %d has to stay on the disk: %w", packs[0], cs.mu.confirm.bound[packs[0]])
		}
	})
	return err
}
