package mover

import (
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
)

// Goal is what a caller waits for that wants everything up to some moment in the bucket. Later records are left out,
// because they may never stop coming.
type Goal struct {
	File uint64           // the last hot file whose records are to be in the bucket
	told sched.Checkpoint // zero until those records are uploaded
}

// Left reports whether work is left before the goal is reached: packs to upload, decisions to ship, or objects in doubt
// to check. lost has the error of each pack that is skipped. Skipped packs that are no longer needed are forgotten.
// cutting says that files up to the goal are still being cut, so that more uploads will have to be shipped.
func (cs *Copies) Left(goal *Goal, cutting bool) (waiting bool, lost []error) {
	cs.Sched.Update(func(c *catalog.Catalog, st *sched.State) { waiting, lost = cs.left(c, st, goal, cutting) })
	return waiting, lost
}

func (cs *Copies) left(c *catalog.Catalog, st *sched.State, goal *Goal, cutting bool) (waiting bool, lost []error) {
	waiting = st.Recutting != 0 || toUploadAgain(c, st) != 0 || cs.doubted(c, st) != 0
	for pack := range c.PacksToUpload() {
		if waiting {
			break
		}
		waiting = st.Packs.Of(pack).Lost == nil && c.Weight(pack).Oldest <= goal.File
	}
	if !waiting && !cutting && goal.told == (sched.Checkpoint{}) {
		goal.told = owes(c, st)
	}
	var skipped []uint64
	for pack, p := range st.Packs.All() {
		if f, _ := c.PackFile(pack); !f.Needed {
			p.Lost = nil
		} else if p.Lost != nil {
			skipped = append(skipped, pack)
		}
	}
	slices.Sort(skipped)
	for _, pack := range skipped {
		err := fmt.Errorf("upload pack %d: %w", pack, st.Packs.Of(pack).Lost)
		former := c.Former(pack)
		if len(former) > 0 && !slices.ContainsFunc(former, func(o catalog.Object) bool { return st.Lacking[o.Pack] }) {
			err = fmt.Errorf("%w; its records are still in the bucket, in the packs that it replaced, "+
				"and a restore recovers them", err)
		}
		lost = append(lost, err)
	}
	// Until an adoption begins, shipped may be the result of a move from before the request for it.
	waiting = waiting || st.Adopt || cs.isOutdated(c, st)
	return waiting || goal.told.Pending(&st.Status) || st.Looked && cs.Bucket.Head.State().Lost(), lost
}
