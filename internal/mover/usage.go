package mover

import (
	"slices"
	"sync"
)

// Usage counts the bytes that readers fetch of cold packs, and says which packs are read so often that hydrating them
// pays. A pack is much read once twice its size has been fetched.
//
// Old fetches are forgotten: every count is halved whenever the bytes fetched in all exceed the disk's budget for
// packs. So a scan that reads more than fits on the disk hydrates nothing, however often it is repeated.
type Usage struct {
	window int64
	wake   func()
	mu     struct {
		sync.Mutex
		fetched  map[uint64]int64 // bytes, of packs that are not much read
		total    int64            // since the counts were halved
		muchRead []uint64         // in the order in which they became much read
	}
}

const (
	muchReadAt  = 2       // times a pack's size: two scans make a pack much read
	leastUsage  = 4 << 10 // a count that is halved to less than this is forgotten
	mostCounted = 4096    // packs that are counted at a time
	noBudget    = 1 << 30 // the window of a store that has no budget for packs
)

// NewUsage returns a Usage for a store whose packs may take budget bytes. 0 means the whole disk.
func NewUsage(budget int64) *Usage {
	u := &Usage{window: budget}
	if budget == 0 {
		u.window = noBudget
	}
	u.mu.fetched = map[uint64]int64{}
	return u
}

// Fetched notes that bytes were fetched of a pack of the given size.
func (u *Usage) Fetched(pack uint64, size, bytes int64) {
	u.mu.Lock()
	if u.mu.total += bytes; u.mu.total > u.window || len(u.mu.fetched) >= mostCounted {
		u.halveLocked()
	}
	u.mu.fetched[pack] += bytes
	became := u.mu.fetched[pack] >= muchReadAt*size && !slices.Contains(u.mu.muchRead, pack)
	if became {
		u.mu.muchRead = append(u.mu.muchRead, pack)
	}
	u.mu.Unlock()
	if became {
		u.Wake()
	}
}

// Wake has the mover look for packs to hydrate or repair.
func (u *Usage) Wake() {
	if u.wake != nil {
		u.wake()
	}
}

// halveLocked halves all counts.
func (u *Usage) halveLocked() {
	u.mu.total = 0
	for pack, n := range u.mu.fetched {
		if n /= 2; n < leastUsage {
			delete(u.mu.fetched, pack)
		} else {
			u.mu.fetched[pack] = n
		}
	}
}

// MuchRead is the pack that became much read first and was not forgotten, 0 when there is none.
func (u *Usage) MuchRead() uint64 {
	if u == nil {
		return 0
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.mu.muchRead) == 0 {
		return 0
	}
	return u.mu.muchRead[0]
}

// Forget resets the count of a pack that is on the disk, or could not be hydrated.
func (u *Usage) Forget(pack uint64) {
	if u == nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.mu.fetched, pack)
	if i := slices.Index(u.mu.muchRead, pack); i >= 0 {
		u.mu.muchRead = slices.Delete(u.mu.muchRead, i, i+1)
	}
}
