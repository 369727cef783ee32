package mover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// leastResidency is how long a hydrated pack is the last to be evicted instead of the first.
const leastResidency = 5 * time.Minute

// mostEnded is how many ended wishes are kept until a caller asks for their outcome.
const mostEnded = 64

// ErrNoRoom says that a pack is not hydrated because no pack may be evicted to make room.
var ErrNoRoom = errors.New("no space to hydrate")

// WishKey names the records that a caller wants hydrated, so that a repeated call gets the outcome of the first.
type WishKey = sched.WishKey

// Wish is a caller's handle of a request to have packs on the local disk.
type Wish struct {
	hy  *Hydrator
	req *sched.Wish
}

// Hydrator brings packs to the disk that are only in the bucket, or whose local file is damaged or missing.
type Hydrator struct {
	*shared
	Copies  *Copies
	Evictor *Evictor

	due      metric.Queue // packs that are to be hydrated
	came     mark.Mark    // counts bytes that were hydrated
	received atomic.Int64 // bytes of the pack that is being hydrated
	pacer    pace.Pacer
	passed   int // bytes received since the hydrator last gave way to appends
}

// Done is the mark that reaches 1 when the wish has ended.
func (w *Wish) Done() *mark.Mark { return &w.req.Done }

// Err is why the wish has ended, nil if all its packs were hydrated. Call it only after Done has reached 1.
func (w *Wish) Err() error { return w.req.Err }

// Progress is how many bytes have come, of how many. Once the wish has ended, only whole packs count.
func (w *Wish) Progress() (done, total int64) {
	var left []uint64
	var pack uint64
	var received int64
	w.hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if left = w.req.Left; !w.req.Ended {
			pack, received = st.Hydrating, w.hy.received.Load()
		}
	})
	for _, size := range w.req.Sizes {
		total += size
	}
	done = total
	for _, p := range left {
		if done -= w.req.Sizes[p]; p == pack {
			done += min(received, w.req.Sizes[p])
		}
	}
	return done, total
}

// Came counts the bytes that were hydrated.
func (hy *Hydrator) Came() *mark.Mark { return &hy.came }

// Ended returns the ended wish with that key and forgets it. It returns nil if there is none.
func (hy *Hydrator) Ended(k WishKey) (w *Wish) {
	hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if i := slices.IndexFunc(st.EndedWishes, func(w *sched.Wish) bool { return w.Key == k }); i >= 0 {
			w = &Wish{hy, st.EndedWishes[i]}
			st.EndedWishes = slices.Delete(st.EndedWishes, i, i+1)
		}
	})
	return w
}

// Wish asks for packs of the catalog, given with their sizes, or joins the wish with the same key. If hold is set, the
// caller has to call Withdraw.
func (hy *Hydrator) Wish(k WishKey, sizes map[uint64]int64, order []uint64, hold bool) *Wish {
	var w *sched.Wish
	hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		i := slices.IndexFunc(st.Wishes, func(w *sched.Wish) bool { return w.Key == k })
		if i < 0 {
			w = &sched.Wish{Key: k, All: map[uint64]bool{}, Left: order, Sizes: sizes}
			for _, p := range order {
				w.All[p] = true
				hy.due.Due(p)
			}
			i, st.Wishes = len(st.Wishes), append(st.Wishes, w)
		}
		if w = st.Wishes[i]; hold {
			w.Holds++
		} else {
			w.Keep = true
		}
		if st.NoHydrator {
			w.Done.End()
		}
	})
	return &Wish{hy, w}
}

// Withdraw ends a caller's hold on a wish. The wish itself ends if no caller wants it any more.
func (w *Wish) Withdraw() {
	w.hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		if w.req.Holds--; w.req.Holds <= 0 && !w.req.Keep && !w.req.Ended {
			w.hy.endWish(st, w.req, nil)
		}
	})
}

// endWish ends a wish. If a caller asked without waiting, the outcome is kept for it.
func (hy *Hydrator) endWish(st *sched.State, w *sched.Wish, err error) {
	w.Ended, w.Err = true, err
	st.Wishes = slices.DeleteFunc(st.Wishes, func(o *sched.Wish) bool { return o == w })
	for _, p := range w.Left {
		if !st.IsWished(p) {
			hy.due.Leave(p)
		}
	}
	if w.Keep {
		if st.EndedWishes = append(st.EndedWishes, w); len(st.EndedWishes) > mostEnded {
			st.EndedWishes = slices.Delete(st.EndedWishes, 0, 1)
		}
	}
	w.Done.Advance(1)
}

// endWishes ends all waits for wishes.
func (hy *Hydrator) endWishes() {
	hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.NoHydrator = true
		for _, w := range st.Wishes {
			w.Done.End()
		}
	})
	hy.came.End()
}

// toHydrate is the pack to hydrate next: one of the oldest wish, else one that is read often, else one that needs
// repair. It ends wishes that have no packs left.
func (hy *Hydrator) toHydrate(c *catalog.Catalog, st *sched.State) (w sched.Want) {
	for _, wish := range slices.Clone(st.Wishes) {
		for len(wish.Left) > 0 && !hy.Lacks(c.Location(wish.Left[0]), wish.Left[0]) {
			wish.Left = wish.Left[1:]
		}
		switch {
		case len(wish.Left) == 0:
			hy.endWish(st, wish, nil)
		// otherwise the pack is still being evicted
		case w.Pack == 0 && (!c.Location(wish.Left[0]).Evicted || hy.Warm.Away(wish.Left[0])):
			w = sched.Want{Pack: wish.Left[0], Size: wish.Sizes[wish.Left[0]], Asked: true}
		}
	}
	for w.Pack == 0 {
		p := hy.Bucket.Usage.MuchRead()
		state, _ := c.PackFile(p)
		switch _, back := c.Hydrated(); {
		case p == 0:
			return hy.toRepair(c, st)
		case state.Evicted && state.Needed && hy.roomToRead(back+state.Size):
			if !hy.Warm.Away(p) {
				return w
			}
			w = sched.Want{Pack: p, Size: state.Size}
		default:
			hy.Bucket.Usage.Forget(p)
		}
	}
	return w
}

// admit returns the pack of w if there is room for it, and else 0. It may call the disk, so it follows the plan's
// critical section.
func (hy *Hydrator) admit(w sched.Want) uint64 {
	var full error
	if w.Pack != 0 {
		full = hy.Fits(w.Size)
	}
	if full != nil {
		nudge := false
		hy.Sched.Update(func(c *catalog.Catalog, st *sched.State) { nudge = hy.makeRoom(c, st, w, full) })
		if nudge { // only now, because the keeper reads Wants from the published status
			hy.Journal.FilesMayBeFree()
		}
		return 0
	}
	if hy.Sched.Status().Wants.Pack != 0 { // only the hydrator changes it
		hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Wants = sched.Want{} })
	}
	return w.Pack
}

// makeRoom asks the keeper to evict another pack for w, which does not fit because of full. If none may be evicted, the
// wishes for the pack end with an error. nudge means that the keeper is to be woken.
func (hy *Hydrator) makeRoom(c *catalog.Catalog, st *sched.State, w sched.Want, full error) (nudge bool) {
	first := st.Wants != w
	st.Wants = w
	goes, err := hy.Evictor.makesWay(c, st, w), st.Actions[sched.Evict].Err
	switch unanswered := cmp.Or(st.Moves[Look], st.Moves[Confirm]); {
	case goes != 0 && (first || err == nil):
		// Each nudge retries a cut that found no room, and the end of that cut wakes the hydrator. To avoid a loop, there is
		// only one nudge for each pack.
		nudge = first || goes != st.Displaces
		st.Displaces = goes
		return nudge
	case goes != 0:
		full = fmt.Errorf("%w: %w", ErrNoRoom, err)
	case hy.Copies.restocks(c, st): // that pack may be evicted afterwards, and each move wakes the hydrator
		return false
	case unanswered != nil: // a pack might be evictable if the bucket answered
		full = unanswered
	default:
		full = fmt.Errorf("%w: %w", ErrNoRoom, full)
	}
	st.Wants = sched.Want{}
	hy.refuse(st, w.Pack, full)
	hy.Wake() // another pack may fit
	return false
}

// refuseAll ends all wishes with err.
func (hy *Hydrator) refuseAll(st *sched.State, err error) {
	for _, w := range slices.Clone(st.Wishes) {
		hy.endWish(st, w, err)
	}
}

// refuse ends with err all wishes that wait for a pack.
func (hy *Hydrator) refuse(st *sched.State, pack uint64, err error) {
	hy.Bucket.Usage.Forget(pack)
	hy.due.Leave(pack)
	noteNotFetched(st, pack, err)
	for _, w := range slices.Clone(st.Wishes) {
		if slices.Contains(w.Left, pack) {
			hy.endWish(st, w, err)
		}
	}
}

// hydrate brings an evicted pack back to the disk. The file is whole and durable under its name before the hydration is
// decided. The decision is durable before any reader uses the file. A pack that is not evicted but is not whole on the
// disk is repaired.
func (hy *Hydrator) hydrate(pack uint64) (string, error) {
	var state catalog.PackFile
	hy.Ledger.Read(func(c *catalog.Catalog) { state, _ = c.PackFile(pack) })
	if !hy.Lacks(state.Location, pack) {
		return "", nil // dropped since
	}
	bring, there := bringer(hy.Warm.Hydrate), ""
	settle := func(k packs.Known) error { return hy.Settle(ByMover, k) }
	if !state.Evicted {
		bring, settle, there = hy.Warm.Repair, hy.repaired, "whole "
	}
	k := packs.Known{ID: pack, Size: state.Size, Raw: state.Raw, Checksum: state.Checksum}
	defer hy.begins(0)
	corrected, err := hy.receive(bring, k, state.Hash)
	if errors.Is(err, cold.ErrMissing) {
		err = fmt.Errorf("%w: %w", packs.ErrDamaged, err)
	}
	// a damaged object must not become the last copy, whatever the bucket says of it
	if err == nil || errors.Is(err, packs.ErrDamaged) {
		hy.Bucket.Packs.Judge(pack, err == nil && !corrected)
	}
	if err == nil {
		err = settle(k)
	}
	if err != nil && hy.ctx.Err() == nil { // if the mover stops, endWishes ends all waits
		hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { hy.refuse(st, pack, err) })
	}
	if err != nil {
		return "", err
	}
	if corrected {
		return fmt.Sprintf("pack %d is on the disk again: one changed byte of its object was corrected", pack), nil
	}
	return fmt.Sprintf("pack %d is %son the disk again, %d bytes", pack, there, state.Size), nil
}

// begins notes which pack is hydrated from now on, 0 for none.
func (hy *Hydrator) begins(pack uint64) {
	hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Hydrating, st.Wants = pack, sched.Want{}
		hy.received.Store(0)
	})
	if pack != 0 {
		hy.due.Due(pack) // it may be wanted only because it is read often
	}
}

// receive fetches the object of a pack, and has bring make the pack's file from it. corrected reports that the object
// has one changed byte, which the file has not.
func (hy *Hydrator) receive(bring bringer, k packs.Known, sum [32]byte) (corrected bool, err error) {
	fetch := hy.fetch(k.ID)
	attempt := func() error {
		hy.begins(k.ID)
		return bring(k, sum, hy.pass, fetch)
	}
	if err = attempt(); errors.Is(err, packs.ErrDamaged) {
		err = attempt() // the bytes may have been damaged in transit
	}
	if fetch = fetch.Corrected(err); fetch == nil {
		return false, err
	}
	return true, attempt()
}

// fetch gets the object of a pack, and counts the bytes that came.
func (hy *Hydrator) fetch(pack uint64) warm.Fetch {
	return func(put func(b []byte) error) error {
		return hy.Bucket.Packs.Fetch(hy.ctx, pack, func(b []byte) error {
			if err := put(b); err != nil {
				return err
			}
			hy.received.Add(int64(len(b)))
			hy.came.Advance(hy.came.At() + uint64(len(b)))
			return nil
		})
	}
}

// pass counts received bytes, and gives way to appends after every pace.AtOnce of them.
func (hy *Hydrator) pass(bytes int) error {
	if hy.passed += bytes; hy.passed >= pace.AtOnce {
		hy.passed = 0
		hy.pacer.GiveWay(hy.Journal, hy.ctx.Done())
	}
	return hy.ctx.Err()
}

// Settle decides that a pack is hydrated, and then makes it readable. The first argument names the calling goroutine.
func (hy *Hydrator) Settle(who string, k packs.Known) error {
	tier := hy.Warm
	err := hy.Decide(who, func(*catalog.Catalog) (catalog.Decision, error) { return catalog.Hydrated{Pack: k.ID}, nil })
	var state catalog.PackFile
	var known bool
	hy.Ledger.Read(func(c *catalog.Catalog) { state, known = c.PackFile(k.ID) })
	var illegal *catalog.IllegalError
	switch {
	case err != nil && known && state.Hydrated: // accepted: the next life finds out whether the decision is durable
		return fmt.Errorf("record that pack %d is hydrated: %w", k.ID, err)
	case errors.As(err, &illegal): // dropped since
		return tier.Discard(k.ID)
	case err != nil:
		return fmt.Errorf("record that pack %d is hydrated: %w", k.ID, errors.Join(err, tier.Discard(k.ID)))
	}
	if err := tier.Adopt(k); err != nil {
		return err
	}
	hy.hasCome(k.ID)
	return hy.RemoveIfGivenUp(k.ID)
}

// hasCome removes a pack from the pending hydrations, even if it is evicted again at once.
func (hy *Hydrator) hasCome(pack uint64) {
	hy.Bucket.Usage.Forget(pack)
	hy.due.Done(pack)
	hy.Warm.CameBack(pack)
	hy.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.PackReplaced(pack)
		for _, w := range st.Wishes {
			w.Left = slices.DeleteFunc(slices.Clone(w.Left), func(p uint64) bool { return p == pack })
		}
	})
}

// Hydrating returns a function that reports how many packs are being hydrated or wait for it. That function has to sort
// them, so call it after releasing the lock.
func (hy *Hydrator) Hydrating(st *sched.State) func() metric.Waits {
	var lists [][]uint64
	if st.Hydrating != 0 {
		lists = append(lists, []uint64{st.Hydrating})
	}
	for _, w := range st.Wishes {
		lists = append(lists, w.Left)
	}
	return func() metric.Waits {
		packs := slices.Concat(lists...)
		if len(packs) == 0 {
			return hy.due.Waits(0, 0)
		}
		next := packs[0]
		slices.Sort(packs)
		return hy.due.Waits(len(slices.Compact(packs)), next)
	}
}
