package coordinator

import (
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/sched"
)

// Queues is the state of the queues of background work.
type Queues struct {
	Prepare, Seal, Cut, Upload, Merge, Erase, Hydrate metric.Waits
}

// Queues returns the state of the queues. Its cost does not depend on their length or on the size of the catalog.
func (c *Coordinator) Queues() (q Queues) {
	q.Prepare, q.Seal = c.cfg.Journal.Queues()
	due := &c.dues
	var hydrating func() metric.Waits
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		b := BacklogOf(cat, c.cfg.HotOnly, c.mover.Bucket != nil)
		b.Erase -= c.mover.Awaits(cat)
		q.Cut, q.Upload, q.Erase = due.cut.Waits(b.Cut, b.NextCut), due.upload.Waits(b.Upload, b.NextUpload), due.erase.Waits(b.Erase, b.NextErase)
		q.Merge, hydrating = c.merging.due.Waits(st.Merges.Waiting, theGroup), c.mover.Hydrating(st)
	})
	if c.mover.Bucket != nil {
		q.Hydrate = hydrating()
	}
	return q
}

// theGroup is the key of the packs to be merged in their queue. There is never more than one such group.
const theGroup = 0

// Backlog is the pending work in a catalog: the length of each queue, and its next item, or 0.
type Backlog struct {
	Cut, Upload, Erase             int
	NextCut, NextUpload, NextErase uint64 // a file, a pack, and a dropped pack
}

// BacklogOf returns the pending work of a store. With hotOnly nothing is cut, and without a bucket nothing is uploaded.
func BacklogOf(c *catalog.Catalog, hotOnly, bucket bool) (b Backlog) {
	if !hotOnly {
		b.Cut = c.ToCutCount()
		b.NextCut, _ = c.NextToCut()
	}
	if bucket {
		b.Upload, b.Erase = c.ToUploadCount(), c.RetiredCount()
		b.NextUpload, _ = c.NextToUpload()
		o, _ := c.NextRetired(0)
		b.NextErase = o.Pack
	}
	return b
}

// dues records since when each item of pending work has waited, because the catalog has no clock.
type dues struct {
	bucket bool
	cut    metric.Queue // sealed files
	upload metric.Queue // packs
	erase  metric.Queue // retired objects, by their packs
}

// begin notes the work that is pending when a life begins.
func (q *dues) begin(c *catalog.Catalog, bucket bool) {
	for f := range c.Files() {
		if f.LiveRuns > 0 && f.Pack == 0 {
			q.cut.Due(f.File)
		}
	}
	if q.bucket = bucket; !bucket {
		return
	}
	for p := range c.PacksToUpload() {
		q.upload.Due(p)
	}
	for o := range c.Retired() {
		q.erase.Due(o.Pack)
	}
}

// follow updates the queues for a decision that c has not folded yet.
func (q *dues) follow(d catalog.Decision, c *catalog.Catalog) {
	switch d := d.(type) {
	case catalog.Sealed:
		q.cut.Due(d.File)
	case catalog.Packed:
		q.cut.Done(d.File)
		q.comes(d.Pack)
	case catalog.Recycled:
		q.cut.Leave(d.File)
	case catalog.Merging:
		q.erase.Due(d.Pack)
	case catalog.Merged:
		there := c.IsMerging(d.Pack)
		for _, pack := range d.From {
			q.upload.Leave(pack)
			if at := c.Location(pack); there || !at.Uploaded { // otherwise its object stays until the new pack has one
				q.retires(catalog.Object{Pack: pack, Claim: at.Claim})
			}
			if there {
				q.retires(c.Former(pack)...)
			}
		}
		if q.erase.Leave(d.Pack); !there {
			q.comes(d.Pack)
		}
	case catalog.Dropped:
		q.upload.Leave(d.Pack)
		q.retires(catalog.Object{Pack: d.Pack, Claim: c.Location(d.Pack).Claim})
		q.retires(c.Former(d.Pack)...)
	case catalog.Uploaded:
		q.upload.Done(d.Pack)
		q.retires(c.Former(d.Pack)...)
	case catalog.Erased:
		q.erase.Done(d.Pack)
	}
}

func (q *dues) comes(pack uint64) {
	if q.bucket {
		q.upload.Due(pack)
	}
}

// retires queues objects to be erased. An entry without a claim has no object.
func (q *dues) retires(objects ...catalog.Object) {
	for _, o := range objects {
		if q.bucket && o.Claim != 0 {
			q.erase.Due(o.Pack)
		}
	}
}
