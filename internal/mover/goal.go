package mover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/catalog"
)

// Goal is what a caller waits for that wants everything up to some moment in the bucket. Later records are left out,
// because they may never stop coming.
type Goal struct {
	File uint64 // the last hot file whose records are to be in the bucket
	told uint64 // the last decision to ship; 0 until those records are uploaded
}

// Left reports whether work is left before the goal is reached: packs to upload, decisions to ship, or objects in doubt
// to check. lost has the error of each pack that is skipped. Skipped packs that are no longer needed are forgotten.
// cutting says that files up to the goal are still being cut, so that more uploads will have to be shipped.
func (cs *Copies) Left(goal *Goal, cutting bool) (waiting bool, lost []error) {
	cs.Ledger.Read(func(c *catalog.Catalog) { waiting, lost = cs.left(c, goal, cutting) })
	return waiting, lost
}

func (cs *Copies) left(c *catalog.Catalog, goal *Goal, cutting bool) (waiting bool, lost []error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	waiting = cs.mu.recut != 0 || cs.toUploadAgainLocked(c) != 0 || cs.doubtedLocked(c) != 0
	for pack := range c.PacksToUpload() {
		if waiting {
			break
		}
		waiting = cs.mu.lost[pack] == nil && c.Weight(pack).Oldest <= goal.File
	}
	if !waiting && !cutting && goal.told == 0 {
		goal.told = cs.owesLocked(c)
	}
	goal.told = cs.reachableLocked(c, goal.told)
	maps.DeleteFunc(cs.mu.lost, func(pack uint64, _ error) bool {
		p, _ := c.PackFile(pack)
		return !p.Needed
	})
	for _, pack := range slices.Sorted(maps.Keys(cs.mu.lost)) {
		err := fmt.Errorf("upload pack %d: %w", pack, cs.mu.lost[pack])
		former := c.Former(pack)
		if len(former) > 0 && !slices.ContainsFunc(former, func(o catalog.Object) bool { return cs.mu.confirm.again[o.Pack] }) {
			err = fmt.Errorf("%w; its records are still in the bucket, in the packs that it replaced, "+
				"and a restore recovers them", err)
		}
		lost = append(lost, err)
	}
	// Until an adoption begins, shipped may be the result of a move from before the request for it.
	waiting = waiting || cs.mu.adopt || cs.outdatedLocked(c)
	return waiting || goal.told > cs.mu.shipped || cs.mu.looked && cs.Bucket.Head.State().Lost(), lost
}
