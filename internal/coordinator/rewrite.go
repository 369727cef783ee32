package coordinator

import (
	"math"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
)

// Trimmed records beside live ones free their room only when their pack is written again, and for a while both packs
// exist. So packs leave room for that. Otherwise a full store would stay full, however much is trimmed. A store with a
// bucket needs no spare room, because it can evict packs. While it cannot, it acts like a store without a bucket.

const (
	// largestJoined limits a pack joined from several to 1/largestJoined of the room for packs.
	largestJoined = 16
	// largestSpare limits the spare room to 1/largestSpare of the room for packs, unless the pack of one hot file takes
	// more. Packs joined before largestJoined applied may be larger. They can be written again when they are half dead.
	largestSpare = 8
)

// spareFor returns how much room packs leave free: enough to write the largest pack again. A single pack leaves nothing
// free, because the least budget has room for two.
func spareFor(whole, fileSize int64, count int, largest int64) int64 {
	if count < 2 {
		return 0
	}
	const anotherFile = 8 << 10 // package budget's reserve for one more file, and part of a block
	return min(withMore(largest)+anotherFile, max(whole/largestSpare, packs.Most(fileSize)))
}

// largest caches the size of the largest pack. It is guarded by the ledger's mutex.
type largest struct {
	shaped uint64 // Catalog.Shaped plus one when size was computed
	size   int64
}

func (l *largest) of(cat *catalog.Catalog) int64 {
	if at := cat.Shaped() + 1; l.shaped != at {
		l.shaped, l.size = at, 0
		for id := range cat.PackIDs() {
			l.size = max(l.size, cat.PackSize(id))
		}
	}
	return l.size
}

// spare returns how much room packs must leave free once a pack of this size is added.
func (co *core) spare(size int64) int64 {
	if co.cfg.WarmRoom == nil || !co.mover.Alone() {
		return 0
	}
	count := 0
	co.cfg.Ledger.Read(func(cat *catalog.Catalog) { count, size = cat.PackCount(), max(size, co.largest.of(cat)) })
	return spareFor(co.cfg.WarmRoom.Whole(), co.cfg.Journal.FileSize(), count, size)
}

// SpareOf returns how much room packs leave free in a store without a bucket, for callers that only inspect the store.
// whole is all the room for packs.
func SpareOf(cat *catalog.Catalog, whole, fileSize int64) int64 {
	return spareFor(whole, fileSize, cat.PackCount(), new(largest).of(cat))
}

// isTooLarge reports whether a group's new pack would be too large to be written again in the spare room.
func (co *core) isTooLarge(g group) bool {
	return len(g.packs) > 1 && co.cfg.WarmRoom != nil && co.mover.Alone() && g.bytes > co.cfg.WarmRoom.Whole()/largestJoined
}

// lookWhetherShort checks whether a cut finds no room and only merging can make some. Then packs are joined in the
// spare room, which no cut needs, because few packs take less room than many.
func (mg *merger) lookWhetherShort(st *sched.State) {
	m := &mg.merging
	was, alone := m.short, mg.mover.Bucket == nil || st.CutOff()
	st.Merges.Alone = alone
	if m.short = alone && st.NoSpace(Cut); m.short && !was {
		m.seen = 0
		mg.near.retry(false)
	}
	had := m.without
	if m.without = alone && mg.mover.Bucket != nil && (m.short || had); m.without && !had {
		m.seen, mg.near.on = 0, false // all packs are reconsidered
	}
}

// chooseForRoom chooses packs to write again when a cut finds no room. It picks those that free the most per byte
// written, however little of them is dead. If merges are put off because one found no room, a pack that needs less room
// is still tried: nothing else may ever make that room.
func (mg *merger) chooseForRoom() (best group) {
	m := &mg.merging
	if !m.short {
		return group{}
	}
	most := int64(math.MaxInt64)
	var leftovers []catalog.Weight
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		if m.fails > 0 && cat.Shaped()+1 < m.wait {
			if most = m.lacked; most == 0 {
				return
			}
		}
		for r, ok := cat.NextLeftovers(catalog.Leftovers{}); ok; r, ok = cat.NextLeftovers(r) {
			leftovers = append(leftovers, cat.Weight(r.Pack))
		}
	})
	least := 1.0
	for _, w := range leftovers {
		part := float64(foreseen(w)) / float64(w.Size)
		if part >= least || w.LiveSegments == 0 || !mg.mayMerge(w) {
			continue
		}
		g := group{frees: true}
		if g.add(w); g.bytes < most && mg.roomFor(g) {
			best, least = g, part
		}
	}
	if len(best.packs) == 0 || m.fails > 0 { // after a failure write little, which is less likely to fail
		return best
	}
	return mg.together(best, slices.DeleteFunc(leftovers, func(w catalog.Weight) bool { return foreseen(w) >= w.Size }))
}
