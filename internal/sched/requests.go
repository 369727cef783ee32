package sched

import (
	"slices"
	"time"

	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/segment"
)

// Requests is the work that callers have asked for.
type Requests struct {
	Checkpoint Checkpoint // covers all requests for a checkpoint so far

	Renews  uint64 // snapshots in the bucket from before this decision are to be replaced
	First   uint64 // packs with records of journal files below this one are uploaded before the next checkpoint
	Adopt   bool   // the bucket is to be adopted
	Hurried int    // how many callers wait for retired objects to be empty or erased

	Wishes      []*Wish // the oldest first
	EndedWishes []*Wish // wishes whose result no caller has fetched, the oldest first
	NoHydrator  bool    // the hydrator has stopped, so a new wish ends at once

	Evictions []*Eviction
	Forgets   []*Forget
	Repair    Repair
}

// Checkpoint is a request for a checkpoint. It never refers to a decision that is still to be made.
type Checkpoint struct {
	Upto  uint64 // the checkpoint must include this decision
	Claim bool   // this instance must have written it, and so must have claimed the bucket
}

// With returns the request that covers both.
func (c Checkpoint) With(other Checkpoint) Checkpoint {
	return Checkpoint{max(c.Upto, other.Upto), c.Claim || other.Claim}
}

// Pending reports whether the bucket still lacks the checkpoint.
func (c Checkpoint) Pending(s *Status) bool { return c.Upto > s.Shipped || c.Claim && !s.Wrote }

// demand summarises the state from which the mover's workers derive their jobs. They are woken whenever it changes.
// Evictions, Forgets and Repair are for the coordinator, and First only orders jobs that are due anyway.
type demand struct {
	checkpoint                Checkpoint
	renews                    uint64
	erasing, confirms, wishes int
	adopt, visit, bucket      bool
	hurried                   time.Time
}

func (st *State) demand() demand {
	d := demand{
		checkpoint: st.Checkpoint, renews: st.Renews, erasing: st.Hurried, confirms: len(st.ToConfirm),
		adopt: st.Adopt, visit: st.Visits.Wanted, bucket: st.ToConfirmBucket, hurried: st.Visits.Hurried.Time,
	}
	for _, w := range st.Wishes {
		d.wishes += 1 + w.Holds
	}
	return d
}

// WishKey names the records that a caller wants hydrated, so that a repeated call gets the result of the first.
type WishKey struct {
	Ordinal  uint32
	From, To uint64
	Pack     uint64 // instead of the other fields: all records of this pack
}

// Wish is a request to have packs on the local disk.
type Wish struct {
	Key   WishKey
	All   map[uint64]bool
	Sizes map[uint64]int64 // never changes
	Left  []uint64         // the packs not hydrated yet, as far as is known; never changed in place
	Holds int              // calls that wait for it
	Keep  bool             // the wish goes on when no call waits
	Ended bool
	Err   error     // why it has ended, nil if all its packs were hydrated
	Done  mark.Mark // 1 once Ended and Err are set
}

// IsWished reports whether a wish includes the pack.
func (r *Requests) IsWished(pack uint64) bool {
	return slices.ContainsFunc(r.Wishes, func(w *Wish) bool { return w.All[pack] })
}

// Want is a pack that waits for space in order to be hydrated.
type Want struct {
	Pack  uint64
	Size  int64
	Asked bool // for a caller or for the repair of an object, and not just read often
}

// Eviction is a request to evict packs.
type Eviction struct {
	Left []uint64  // the packs not handled yet
	Done mark.Mark // 1 when the eviction has finished
}

// Forget is a request to remove every copy of some dead records.
type Forget struct {
	Before  map[uint32]uint64 // by ordinal: records before this seq are removed; math.MaxUint64 for a deleted stream
	Files   []uint64          // sealed journal files that hold such records
	Tries   map[uint64]int    // how often a pack was chosen to be rewritten; used by the merger only
	Why     map[uint64]error  // packs that cannot be rewritten, with the reason
	Settled bool              // no pack held such records when the merger last checked, between merges
	Told    mark.Mark         // advances when Why or Settled changes
	Objects map[uint64]bool   // objects still to be erased when no pack held such records; nil until then
	Unnamed uint64            // a decision by which the catalog had lost the deleted names; 0 until then
}

// Repair is a request to repair damage.
type Repair struct {
	Asked   bool   // a caller has asked for a repair since Open
	Objects bool   // damaged objects are repaired too, while that caller waits
	GivesUp bool   // the records of absent objects count as lost, while that caller waits
	Source  Source // nil for none
}

// Source has copies of records that cannot be read here. It calls add in order for its records from first to last.
type Source func(ordinal uint32, first, last uint64, add func(rec segment.Record, epoch uint64) error) error
