package retention

import (
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ledger"
)

// storedWithin is how long the bucket has to take what is there at a time. Records beyond the limits of their streams wait for what
// takes their place in the bucket, and no longer than that.
const storedWithin = time.Hour

// Debt is what one life notes for the next of what the bucket is to have. So it makes no difference how long lives are.
type Debt struct {
	Pack  uint64 `json:"pack"`            // as debt.pack, 0 when nothing waits for these
	Since int64  `json:"since"`           // which was then by the store's clock, in milliseconds
	First uint64 `json:"first,omitempty"` // packs with records of hot files below this one are to be there before the bucket is told of trims, 0 for none
}

// waited is for how long the bucket has not taken what a life noted; 0 when it has. A clock that was put forward makes it longer. That costs
// nothing but room in the bucket, which is told of trims last.
func (d Debt) waited(cat *catalog.Catalog, nowMs int64) time.Duration {
	if next, waits := cat.NextToUpload(); !waits || next >= d.Pack {
		return 0
	}
	return time.Duration(min(max(0, nowMs-d.Since), storedWithin.Milliseconds())) * time.Millisecond
}

// CountsStored reports whether a life that begins now counts what is in its bucket, if it has one.
func (d Debt) CountsStored(cat *catalog.Catalog, nowMs int64) bool {
	return d.waited(cat, nowMs) < storedWithin
}

// debt is what the bucket is to have before records beyond limits go.
type debt struct {
	waits  bool      // the last look has left some of them
	noted  bool      // this life has noted since when
	shaped uint64    // Catalog.Shaped then
	pack   uint64    // those below this one were there at a time, and some of them are not in the bucket
	since  time.Time // which was then
}

// inherit goes on with what the life before has noted.
func (r *Retainer) inherit(owed Debt) {
	r.Ledger.Read(func(cat *catalog.Catalog) {
		if waited := owed.waited(cat, r.NowMs()); waited > 0 {
			r.known.debt.pack, r.known.debt.since = owed.Pack, time.Now().Add(-waited)
		}
	})
	if owed.First != 0 { // what came behind the last trim takes the place of the trimmed records too
		file, _ := r.Journal.OldestUnsealed()
		r.Bucket.UploadFirst(max(owed.First, file, r.Journal.OpenID()))
	}
}

// owes is what is to be noted for the next life. known is locked. That more is beyond limits is noted once in each life: what the bucket
// takes meanwhile the next one sees by itself.
func (r *Retainer) owes(plan *Plan, now moment) Debt {
	owed, d := r.known.earlier.Debt, &r.known.debt
	if len(plan.Expiries) > 0 && now.untold {
		owed.First = max(owed.First, now.open)
	}
	if r.Bucket == nil {
		return owed
	}
	if plan.Waits && !d.noted {
		d.noted = true
		if owed.Pack != d.pack {
			owed.Pack, owed.Since = d.pack, now.wall-now.at.Sub(d.since).Milliseconds()
		}
	}
	return owed
}

// within is how long may be slept if that was so long without the debt; 0 is for ever.
func (d *debt) within(sleep time.Duration) time.Duration {
	left := time.Until(d.since.Add(storedWithin))
	if !d.waits || left <= 0 || sleep > 0 && sleep < left {
		return sleep
	}
	return left
}

// countsStored reports whether limits in bytes and records count what is in the bucket, so that a restore brings back as much as they
// say. Otherwise they count what is here.
func (r *Retainer) countsStored(cat *catalog.Catalog) bool {
	if r.Bucket == nil || r.HotOnly || r.Bucket.Fenced() != nil {
		return false
	}
	d := &r.known.debt
	r.known.Lock()
	defer r.known.Unlock()
	if next, waits := cat.NextToUpload(); !waits || next >= d.pack {
		d.pack, d.since = cat.NextPack(), time.Now()
	}
	return !r.outweighs(d)
}

// outweighs reports whether room on the disk counts more than what a restore brings back: when the bucket is too slow or away for
// long, and at once when appends find no room and the bucket makes none.
func (r *Retainer) outweighs(d *debt) bool {
	m := r.Bucket
	return time.Since(d.since) >= storedWithin || m.Fenced() != nil || m.LastFailure() != nil && r.Full()
}

// isStored reports whether a restore finds the records of a pack in the bucket, in its object or in those of the packs that were merged
// into it.
func isStored(l *ledger.Ledger, pack uint64) (is bool) {
	l.Read(func(c *catalog.Catalog) { is = c.Location(pack).Uploaded || len(c.Former(pack)) > 0 })
	return is
}
