package mover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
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
type WishKey struct {
	Ordinal  uint32
	From, To uint64
	Pack     uint64 // instead of the other fields: all records of this pack
}

// Wish is a request to have packs on the local disk.
type Wish struct {
	hy   *Hydrator
	key  WishKey
	done mark.Mark // 1 when it has ended

	// Under the mutex of the mover:
	all   map[uint64]bool
	left  []uint64 // the packs not hydrated yet, as far as is known
	sizes map[uint64]int64
	holds int  // calls that wait for it
	keep  bool // the wish goes on when no call waits
	err   error
	ended bool
}

// hydrations is the hydrator's pending and current work.
type hydrations struct {
	wishes []*Wish              // in the order in which they came
	ended  []*Wish              // wishes whose outcome no caller has fetched, the oldest first
	pack   uint64               // being hydrated, until its file can be read; 0 for none
	came   int64                // bytes of that pack received so far
	over   bool                 // nothing is hydrated any more
	wants  want                 // the pack that cannot be hydrated before another is evicted
	goes   uint64               // the pack to evict for it, as of the last nudge to the keeper
	vain   map[uint64]time.Time // until when packs that could not be fetched are not repaired
	beyond map[uint64]bool      // packs whose objects are missing or beyond repair: only a wish fetches them
}

// Hydrator brings packs to the disk that are only in the bucket, or whose local file is damaged or missing.
type Hydrator struct {
	*shared
	Copies  *Copies
	Evictor *Evictor

	due    metric.Queue // packs that are to be hydrated
	came   mark.Mark    // counts bytes that were hydrated
	pacer  pace.Pacer
	passed int // bytes received since the hydrator last gave way to appends
}

// want is a pack that waits for room.
type want struct {
	pack  uint64
	size  int64
	asked bool // for a caller or for the repair of an object, and not just read often
}

// Done is the mark that reaches 1 when the wish has ended.
func (w *Wish) Done() *mark.Mark { return &w.done }

// Err is why the wish has ended, nil if all its packs were hydrated.
func (w *Wish) Err() error {
	w.hy.mu.Lock()
	defer w.hy.mu.Unlock()
	return w.err
}

// Progress is how many bytes have come, of how many. Once the wish has ended, only whole packs count.
func (w *Wish) Progress() (done, total int64) {
	w.hy.mu.Lock()
	defer w.hy.mu.Unlock()
	for _, size := range w.sizes {
		total += size
	}
	done = total
	for _, pack := range w.left {
		done -= w.sizes[pack]
		if h := &w.hy.mu.hydrate; h.pack == pack && !w.ended {
			done += min(h.came, w.sizes[pack])
		}
	}
	return done, total
}

// Came counts the bytes that were hydrated.
func (hy *Hydrator) Came() *mark.Mark { return &hy.came }

// Ended returns the ended wish with that key and forgets it. It returns nil if there is none.
func (hy *Hydrator) Ended(k WishKey) *Wish {
	hy.mu.Lock()
	defer hy.mu.Unlock()
	h := &hy.mu.hydrate
	i := slices.IndexFunc(h.ended, func(w *Wish) bool { return w.key == k })
	if i < 0 {
		return nil
	}
	w := h.ended[i]
	h.ended = slices.Delete(h.ended, i, i+1)
	return w
}

// Wish asks for packs of the catalog, given with their sizes, or joins the wish with the same key. If hold is set, the
// caller has to call Withdraw.
func (hy *Hydrator) Wish(k WishKey, sizes map[uint64]int64, order []uint64, hold bool) *Wish {
	hy.mu.Lock()
	h := &hy.mu.hydrate
	i := slices.IndexFunc(h.wishes, func(w *Wish) bool { return w.key == k })
	if i < 0 {
		w := &Wish{hy: hy, key: k, all: map[uint64]bool{}, left: order, sizes: sizes}
		for _, p := range order {
			w.all[p] = true
			hy.due.Due(p)
		}
		i, h.wishes = len(h.wishes), append(h.wishes, w)
	}
	w := h.wishes[i]
	if hold {
		w.holds++
	} else {
		w.keep = true
	}
	if h.over {
		w.done.End()
	}
	hy.mu.Unlock()
	hy.Wake()
	return w
}

// Withdraw ends a caller's hold on a wish. The wish itself ends if no caller wants it any more.
func (w *Wish) Withdraw() {
	w.hy.mu.Lock()
	defer w.hy.mu.Unlock()
	if w.holds--; w.holds > 0 || w.keep || w.ended {
		return
	}
	w.hy.endWishLocked(w, nil)
}

// endWishLocked ends a wish. If a caller asked without waiting, the outcome is kept for it.
func (hy *Hydrator) endWishLocked(w *Wish, err error) {
	h := &hy.mu.hydrate
	w.ended, w.err = true, err
	h.wishes = slices.DeleteFunc(h.wishes, func(o *Wish) bool { return o == w })
	for _, p := range w.left {
		if !slices.ContainsFunc(h.wishes, func(o *Wish) bool { return o.all[p] }) {
			hy.due.Leave(p)
		}
	}
	if w.keep {
		if h.ended = append(h.ended, w); len(h.ended) > mostEnded {
			h.ended = slices.Delete(h.ended, 0, 1)
		}
	}
	w.done.Advance(1)
}

// endWishes ends all waits for wishes.
func (hy *Hydrator) endWishes() {
	hy.mu.Lock()
	defer hy.mu.Unlock()
	hy.mu.hydrate.over = true
	for _, w := range hy.mu.hydrate.wishes {
		w.done.End()
	}
	hy.came.End()
}

// asks reports whether a wish includes the pack.
func (h *hydrations) asks(pack uint64) bool {
	return slices.ContainsFunc(h.wishes, func(w *Wish) bool { return w.all[pack] })
}

// toHydrate is the pack to hydrate next: one of the oldest wish, else one that is read often, else one that needs
// repair. It ends wishes that have no packs left.
func (hy *Hydrator) toHydrate(c *catalog.Catalog) (w want) {
	hy.mu.Lock()
	defer hy.mu.Unlock()
	h := &hy.mu.hydrate
	for _, wish := range slices.Clone(h.wishes) {
		for len(wish.left) > 0 && !hy.Lacks(c.Location(wish.left[0]), wish.left[0]) {
			wish.left = wish.left[1:]
		}
		switch {
		case len(wish.left) == 0:
			hy.endWishLocked(wish, nil)
		// otherwise the pack is still being evicted
		case w.pack == 0 && (!c.Location(wish.left[0]).Evicted || hy.Warm.Away(wish.left[0])):
			w = want{wish.left[0], wish.sizes[wish.left[0]], true}
		}
	}
	for w.pack == 0 {
		p := hy.Bucket.Usage.MuchRead()
		state, _ := c.PackFile(p)
		switch _, back := c.Hydrated(); {
		case p == 0:
			return hy.toRepairLocked(c)
		case state.Evicted && state.Needed && hy.roomToRead(back+state.Size):
			if !hy.Warm.Away(p) {
				return w
			}
			w = want{p, state.Size, false}
		default:
			hy.Bucket.Usage.Forget(p)
		}
	}
	return w
}

// planHydrate returns the pack to hydrate next, if there is room for it. If there is no room, the keeper is asked to
// evict another pack. If none may be evicted, the wishes for the pack end with an error.
func (hy *Hydrator) planHydrate() uint64 {
	var w want
	hy.Ledger.Read(func(c *catalog.Catalog) { w = hy.toHydrate(c) })
	full := error(nil)
	if w.pack != 0 {
		full = hy.Fits(w.size)
	}
	if full == nil {
		note(&hy.mu, &hy.mu.hydrate.wants, want{})
		return w.pack
	}
	first := note(&hy.mu, &hy.mu.hydrate.wants, w)
	goes, restocks := uint64(0), false
	hy.Ledger.Read(func(c *catalog.Catalog) { restocks, goes = hy.Copies.restocks(c), hy.Evictor.makesWay(c, w) })
	err, unanswered := hy.Stuck(), cmp.Or(hy.LastError(Look), hy.LastError(Confirm))
	switch {
	case goes != 0 && (first || err == nil):
		// Each nudge retries a cut that found no room, and the end of that cut wakes the hydrator. To avoid a loop, there is
		// only one nudge for each pack.
		if other := note(&hy.mu, &hy.mu.hydrate.goes, goes); other || first {
			hy.Journal.FilesMayBeFree()
		}
		return 0
	case goes != 0:
		full = fmt.Errorf("%w: %w", ErrNoRoom, err)
	case restocks: // that pack may be evicted afterwards, and each move wakes the hydrator
		return 0
	case unanswered != nil: // a pack might be evictable if the bucket answered
		full = unanswered
	default:
		full = fmt.Errorf("%w: %w", ErrNoRoom, full)
	}
	note(&hy.mu, &hy.mu.hydrate.wants, want{})
	hy.refuse(w.pack, full)
	hy.Wake() // another pack may fit
	return 0
}

// refuseAll ends all wishes with err.
func (hy *Hydrator) refuseAll(err error) {
	hy.mu.Lock()
	defer hy.mu.Unlock()
	for _, w := range slices.Clone(hy.mu.hydrate.wishes) {
		hy.endWishLocked(w, err)
	}
}

// refuse ends with err all wishes that wait for a pack.
func (hy *Hydrator) refuse(pack uint64, err error) {
	hy.Bucket.Usage.Forget(pack)
	hy.due.Leave(pack)
	hy.mu.Lock()
	defer hy.mu.Unlock()
	hy.notComeLocked(pack, err)
	for _, w := range slices.Clone(hy.mu.hydrate.wishes) {
		if slices.Contains(w.left, pack) {
			hy.endWishLocked(w, err)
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
		hy.refuse(pack, err)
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
	hy.mu.Lock()
	defer hy.mu.Unlock()
	h := &hy.mu.hydrate
	h.pack, h.came, h.wants = pack, 0, want{}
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
			hy.mu.Lock()
			hy.mu.hydrate.came += int64(len(b))
			hy.mu.Unlock()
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
	hy.mu.Lock()
	defer hy.mu.Unlock()
	hy.mu.isWholeLocked(pack)
	h := &hy.mu.hydrate
	delete(h.vain, pack)
	delete(h.beyond, pack)
	delete(hy.mu.confirm.rechecked, pack) // a damaged object can be uploaded again from this file
	for _, w := range h.wishes {
		w.left = slices.DeleteFunc(w.left, func(p uint64) bool { return p == pack })
	}
}

// Hydrating reports how many packs are being hydrated or wait for it.
func (hy *Hydrator) Hydrating() (w metric.Waits) {
	if hy.Bucket == nil {
		return w
	}
	hy.mu.Lock()
	defer hy.mu.Unlock()
	h := &hy.mu.hydrate
	var packs []uint64
	if h.pack != 0 {
		packs = append(packs, h.pack)
	}
	for _, w := range h.wishes {
		packs = append(packs, w.left...)
	}
	if len(packs) == 0 {
		return hy.due.Waits(0, 0)
	}
	next := packs[0]
	slices.Sort(packs)
	return hy.due.Waits(len(slices.Compact(packs)), next)
}

// IsWanted reports whether a wish includes the pack.
func (hy *Hydrator) IsWanted(pack uint64) bool {
	hy.mu.Lock()
	defer hy.mu.Unlock()
	return hy.mu.hydrate.asks(pack)
}
