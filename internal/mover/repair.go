package mover

import (
	"errors"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// If the local file of a pack is damaged or missing, the pack is fetched from the bucket as if it were evicted. The new
// file replaces the old one once it is whole and durable. The catalog says all the time that the pack is on the disk,
// so no decision is needed.
//
// A damaged object that is the only copy is fetched too, because hydrating undoes the change of a single byte. The
// object stays in doubt for this life, so the pack is uploaded again before it is evicted.

// repairAgain is how long a pack that could not be fetched is left alone, unless a caller asks for it.
const repairAgain = time.Hour

// Lacks reports whether a pack has to be fetched to be on the disk: it is evicted, or uploaded and not whole locally.
func (hy *Hydrator) Lacks(at catalog.Location, pack uint64) bool {
	return at.Evicted || at.Uploaded && !hy.Warm.Sound(pack)
}

// bringer makes the file of a pack from the bytes that fetch puts: warm.Tier.Hydrate, or Repair.
type bringer func(k packs.Known, sum [32]byte, pass warm.Pass, fetch warm.Fetch) error

// toRepair is a pack that is not whole on the disk, and may become whole from its object. If packs are hydrated
// only on request, there is none.
func (hy *Hydrator) toRepair(c *catalog.Catalog, st *sched.State) sched.Want {
	if hy.Bucket.Usage == nil {
		return sched.Want{}
	}
	for _, pack := range hy.Warm.Doubted() {
		f, _ := c.PackFile(pack)
		if f.Needed && !f.Evicted && hy.Copies.MayFetch(st, pack, f) {
			return sched.Want{Pack: pack, Size: f.Size}
		}
	}
	for _, pack := range hy.Bucket.Packs.Doubted() {
		if p := st.Packs.Of(pack); p.Beyond || time.Now().Before(p.FetchAfter) {
			continue
		}
		f, _ := c.PackFile(pack)
		evicting := f.Evicted && !hy.Warm.Away(pack)
		if f.Needed && hy.Lacks(f.Location, pack) && !evicting && !c.Weight(pack).Hot { // a hot file is cut again
			return sched.Want{Pack: pack, Size: f.Size, Asked: true}
		}
	}
	return sched.Want{}
}

// noteNotFetched notes that a pack could not be fetched, so that repairs leave it alone for repairAgain. If its object
// is damaged, they leave it alone for a year, which means until a caller asks for it.
func noteNotFetched(st *sched.State, pack uint64, err error) {
	p := st.Packs.Edit(pack)
	if p.FetchAfter = time.Now().Add(repairAgain); errors.Is(err, packs.ErrDamaged) {
		p.FetchAfter, p.Beyond = p.FetchAfter.AddDate(1, 0, 0), true
	}
}

// repaired settles a pack that came from the bucket and is whole on the disk again.
func (hy *Hydrator) repaired(k packs.Known) error {
	hy.hasCome(k.ID)
	return hy.RemoveIfGivenUp(k.ID)
}
