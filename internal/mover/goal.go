package mover

import (
	"fmt"
	"maps"
	"slices"

	"github.com/aof2/aof/internal/catalog"
)

// Goal is what somebody waits for who wants everything in the bucket up to a moment. What comes behind that may never
// come to an end.
type Goal struct {
	File uint64 // the last hot file whose records are to be there
	told uint64 // and the last decision, which is known once they are; 0 before
}

// Left reports whether packs on the way to the goal wait to be uploaded, or the bucket to be told of them or asked for what it may
// lack, and with which error each that is passed over was met. Those that nobody needs any more are forgotten. While files up to the goal are
// cut, more packs come, of which the bucket is to be told.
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
	maps.DeleteFunc(cs.mu.lost, func(pack uint64, _ error) bool {
		p, _ := c.PackFile(pack)
		return !p.Needed
	})
	for _, pack := range slices.Sorted(maps.Keys(cs.mu.lost)) {
		err := fmt.Errorf("upload pack %d: %w", pack, cs.mu.lost[pack])
		former := c.Former(pack)
		if len(former) > 0 && !slices.ContainsFunc(former, func(o catalog.Object) bool { return cs.mu.vouch.again[o.Pack] }) {
			err = fmt.Errorf("%w; its records are still in the bucket, in the packs that it took the place of, and a restore brings them back", err)
		}
		lost = append(lost, err)
	}
	return waiting || goal.told > cs.mu.shipped || cs.mu.looked && cs.Bucket.Head.State().Lost(), lost
}
