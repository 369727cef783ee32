package ledger

import (
	"math"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/read"
)

// lifeLocked is the decision that this life begins to append.
func (l *Ledger) lifeLocked() catalog.Began {
	end, first := l.mu.journal.FirstPlaces()
	return catalog.Began{End: end, Place: first, Life: l.mu.journal.NewLife(func(number uint32) bool {
		_, taken := l.mu.catalog.LifeOf(number)
		return taken
	})}
}

// LifeAt returns the life that appended the record at a place, and the first place after that life's records.
func (l *Ledger) LifeAt(place uint64) (life catalog.Life, end uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lifeAtLocked(place)
}

// lifeAtLocked is LifeAt with the mutex held. Earlier lives end where this life opened the store, even if this life has
// not appended yet.
func (l *Ledger) lifeAtLocked(place uint64) (life catalog.Life, end uint64) {
	life, end = l.mu.catalog.LifeAt(place)
	if came, _ := l.mu.journal.FirstPlaces(); l.mu.appends {
		return life, end
	} else if came == math.MaxUint64 { // in the view of a bucket, another life may begin behind the newest record
		return life, min(end, max(place, l.mu.journal.Order.Placed())+1)
	} else if place >= came {
		return catalog.Life{First: came}, math.MaxUint64
	} else {
		return life, min(end, came)
	}
}

// Has reports whether this store has ever had a record, as far as it can know. number is the life that appended the
// record, and behind is how many records that life had appended before it. place is the record's place, or 0 to derive
// it from the life.
func (l *Ledger) Has(number uint32, behind, place uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	life, known := l.mu.catalog.LifeOf(number)
	if known && place == 0 {
		place = life.First + behind
	}
	at, _ := l.lifeAtLocked(place)
	if !known {
		return at.Number == 0 && l.mu.catalog.MayForget()
	}
	return at == life
}

// MayForget reports whether there may have been lives that are not known any more.
func (l *Ledger) MayForget() (may bool) {
	l.Read(func(c *catalog.Catalog) { may = c.MayForget() })
	return may
}

// Reach returns a place up to which all records are in uploaded packs or can no longer be read.
func (l *Ledger) Reach() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reachLocked()
}

func (l *Ledger) reachLocked() uint64 {
	j, c := l.mu.journal, l.mu.catalog
	first := min(j.Order.Placed()+1, c.FirstLacking()) // the first place that may not be uploaded
	files := j.DataFiles()
	for i, f := range files {
		known, sealed := c.File(f.ID)
		gone := sealed && (known.LiveRuns == 0 || known.Pack != 0) || !sealed && i == len(files)-1 && !j.OpenHolds()
		if recycled := !sealed && f.State() == read.StateSealed; !gone && !recycled {
			first = min(first, f.Place())
		}
	}
	return max(first, 1) - 1
}
