package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// HydrateOptions select what to download to the local disk. The zero value is the whole stream.
type HydrateOptions struct {
	From Seq // the first record; 0 is the oldest
	To   Seq // the last record; 0 is the newest

	// Verify makes Hydrate read the packs that are already on the local disk, and download the damaged ones again.
	// Without Verify, a pack counts as damaged only if the damage was found since Open, or if its file is missing or
	// has the wrong length. A damaged pack that was never uploaded cannot be downloaded. Hydrate then downloads the
	// others and returns ErrCorrupt, naming that pack or the missing records.
	Verify bool

	// Progress is called by Hydrate, in the calling goroutine, whenever data has arrived. It may be
	// nil.
	Progress func(done, total int64)
}

// TryHydrate downloads the packs with records From..To of the stream that are only in the bucket, or damaged on the
// disk. It returns nil if there are none. Otherwise it returns a WouldBlockError with BlockHydration and downloads them
// in the background, while the store remains fully usable. Ready is closed when all have arrived or the download has
// failed; the next call with the same range returns the result.
//
// A downloaded pack is complete and verified before it is read from the disk or replaces a damaged one. Records of
// other streams in the same packs come with it.
//
// Packs stay within WarmBudget. To free space, packs that the bucket is known to have are evicted: first those hydrated
// earlier, then the oldest. A hydrated pack is also the first to be evicted when a new pack needs space, but not in its
// first five minutes.
//
// Besides ErrNotFound, ErrReadOnly and ErrClosed, the errors are:
//   - ErrFull if no pack may be evicted: use a smaller range, raise WarmBudget, or make sure that packs are uploaded.
//     Merged packs can be larger than a small WarmBudget, and can then be read only from the bucket.
//   - ErrUnavailable if the bucket does not respond. Packs that have arrived stay.
//   - ErrCorrupt if an object differs from what was uploaded in more than one byte.
//   - ErrInvalid if the store has no bucket, HotOnly is set, or the range ends before it begins.
func (st *Stream) TryHydrate(o HydrateOptions) error {
	st, err := st.tryLeader()
	if err != nil {
		return err
	}
	w, err := st.wish(o, false)
	if w == nil {
		return err
	}
	return &WouldBlockError{Kind: BlockHydration, mark: w.Done(), target: 1}
}

// Hydrate is like [Stream.TryHydrate] but waits until the packs have arrived. If ctx ends, the request is withdrawn,
// unless a TryHydrate or another Hydrate has requested the same range. Packs that have arrived stay.
func (st *Stream) Hydrate(ctx context.Context, o HydrateOptions) error {
	st, s, err := st.leader(ctx)
	if err != nil {
		return err
	}
	var harmed error
	if o.Verify {
		if harmed, err = st.verifyHere(ctx, o); err != nil {
			return err
		}
	}
	w, err := st.wish(o, true)
	if w != nil {
		err = awaitWish(ctx, s, w, o.Progress)
	}
	return cmp.Or(err, harmed)
}

// awaitWish waits until the packs of a held wish have arrived, and withdraws the wish. progress may be nil.
func awaitWish(ctx context.Context, s *writer, w *mover.Wish, progress func(done, total int64)) error {
	defer w.Withdraw()
	came := s.coordinator.Mover().Came()
	for {
		at := came.At()
		if progress != nil {
			progress(w.Progress())
		}
		select {
		case <-w.Done().Reached(1):
			if s.use(context.Background()) != nil && w.Done().At() == 0 {
				return ErrClosed
			}
			if err := w.Err(); err != nil {
				return s.notHydrated(err)
			}
			if progress != nil {
				progress(w.Progress())
			}
			return nil
		case <-came.Reached(at + 1):
		case <-ctx.Done():
			return ctxerr.Error(ctx)
		}
	}
}

// wish asks the mover for the packs that o selects. It returns a nil Wish if the result is already known.
func (st *Stream) wish(o HydrateOptions, hold bool) (*mover.Wish, error) {
	s := st.store.writer
	if err := s.use(context.Background()); err != nil {
		return nil, err
	}
	m := s.coordinator.Mover()
	if m == nil {
		return nil, invalidf("nothing can be hydrated: the store was opened without Options.Cold, or with HotOnly")
	}
	if o.To != 0 && o.From > o.To {
		return nil, invalidf("HydrateOptions ends with record %d, before it begins with %d", o.To, o.From)
	}
	if err := s.journal.Err(); err != nil {
		return nil, s.refusal(err)
	}
	key := mover.WishKey{Ordinal: st.lane.Ordinal, From: uint64(o.From), To: uint64(o.To)}
	if w := m.Ended(key); w != nil && !hold {
		return nil, s.notHydrated(w.Err())
	}
	missing, err := st.missing(o)
	if err != nil || len(missing.order) == 0 {
		return nil, err
	}
	s.journal.GetReady()
	return m.Wish(key, missing.sizes, missing.order, hold), nil
}

// missing lists the packs that have to be fetched, in the order of their records.
type missing struct {
	order []uint64
	sizes map[uint64]int64
}

// packBlock is the unit in which file systems allocate space. The budget adds one such block for each file.
const packBlock = 4 << 10

// verifyHere verifies the packs of a range that are on the disk. A damaged pack that the bucket has then counts as
// missing. A damaged pack whose hot file still exists is cut again. All other damaged packs are reported in harmed, and
// so are records that no copy has.
func (st *Stream) verifyHere(ctx context.Context, o HydrateOptions) (harmed, err error) {
	s := st.store.writer
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	var here []uint64
	s.ledger.Read(func(c *catalog.Catalog) {
		packs, _ := packsOf(c, st.lane.Ordinal, o.From, o.To)
		for _, p := range packs {
			if !c.Location(p).Evicted {
				here = append(here, p)
			}
		}
	})
	for _, p := range here {
		damage, err := s.tier.Verify(ctx, p, func() {})
		switch {
		case ctx.Err() != nil:
			return nil, ctxerr.Error(ctx)
		case errors.Is(err, warm.ErrClosed):
			return nil, ErrClosed
		case errors.Is(err, warm.ErrUnknown): // the pack was removed meanwhile
			continue
		case len(damage) > 0:
			err = damage[0]
		case errors.Is(err, fs.ErrNotExist):
			err = fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		if err != nil && isOnlyCopy(s, p) {
			harmed = errors.Join(harmed, fmt.Errorf("%w; the bucket does not have this pack yet", translate(err)))
		}
	}
	missing := slices.DeleteFunc(missingIn(s.ledger), func(m MissingRecords) bool {
		return m.ID != st.lane.Ordinal || m.Last < o.From || o.To != 0 && m.First > o.To
	})
	return errors.Join(harmed, missingError(missing)), nil
}

// isOnlyCopy reports whether a pack that is needed is neither in the bucket nor in the hot file that it was cut from.
func isOnlyCopy(s *writer, pack uint64) (only bool) {
	s.ledger.Read(func(c *catalog.Catalog) {
		f, _ := c.PackFile(pack)
		hot, _ := c.File(f.File)
		only = f.Needed && !f.Uploaded && hot.Pack != pack
	})
	return only
}

// missing finds the packs of a range that are only in the bucket, or damaged on the disk. It returns ErrFull if the
// packs of the range cannot all be on the disk at once.
func (st *Stream) missing(o HydrateOptions) (missing, error) {
	s := st.store.writer
	found := missing{sizes: map[uint64]int64{}}
	var gone bool
	var all int64
	away := false
	s.ledger.Read(func(c *catalog.Catalog) {
		packs, known := packsOf(c, st.lane.Ordinal, o.From, o.To)
		gone = !known
		for _, p := range packs {
			size := c.PackSize(p)
			all += (size+packBlock-1)/packBlock*packBlock + packBlock
			if at := c.Location(p); s.coordinator.Mover().Lacks(at, p) {
				found.order, found.sizes[p], away = append(found.order, p), size, away || at.Evicted
			}
		}
	})
	if gone {
		return found, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name)
	}
	limit := coordinator.HydrateLimit(s.opts.WarmBudget, s.opts.HotFileSize)
	if away && limit > 0 && all > limit {
		return found, &FullError{Used: s.warmRoom.Used(), Budget: s.warmRoom.Limit(), Err: fmt.Errorf(
			"the packs of the range take %d bytes, but new packs need space too, which leaves %d of the %d in WarmBudget; "+
				"use a smaller range, or raise WarmBudget",
			all, limit, s.warmRoom.Limit())}
	}
	return found, nil
}

// packsOf lists the packs with records from..to of a stream, in the order of the records. known is false if the stream
// no longer exists.
func packsOf(c *catalog.Catalog, ordinal uint32, from, to Seq) (packs []uint64, known bool) {
	state, ok := c.ByOrdinal(ordinal)
	if !ok || state.Deleted {
		return nil, false
	}
	for _, g := range state.Segments {
		if g.Last >= max(uint64(from), state.First) && (to == 0 || g.First <= uint64(to)) {
			packs = append(packs, g.Pack)
		}
	}
	return packs, true
}

// notHydrated converts the error of a hydration to a public one.
func (s *writer) notHydrated(err error) error {
	if act := s.coordinator.LastError(coordinator.Activate); act != nil && errors.Is(err, fsys.ErrNoSpace) {
		return s.full(act) // the hot files have no room for the first decision of this life
	}
	if errors.Is(err, mover.ErrNoRoom) || errors.Is(err, fsys.ErrNoSpace) {
		e := &FullError{Used: s.warmRoom.Used(), Err: err, UploadErr: s.uploadErr()}
		var over *budget.Error
		if errors.As(err, &over) {
			e.Budget = over.Limit
		}
		return e
	}
	return s.refusal(err)
}

// EvictOptions select what to remove from the local disk. The zero value is the whole stream.
type EvictOptions struct {
	From Seq // the first record; 0 is the oldest
	To   Seq // the last record; 0 is the newest
}

// EvictReport counts the packs that were removed from the local disk and are now only in the bucket, and lists the
// packs that stayed.
type EvictReport struct {
	Packs int
	Bytes int64
	Kept  []KeptPack // oldest first
}

// KeptPack names a pack that was not evicted, and the reason.
type KeptPack struct {
	ID    uint64
	Bytes int64
	Why   string
}

// Evict removes the packs with records From..To of the stream from the local disk if the bucket has them, and returns
// when the removal is complete and durable. For a pack that was uploaded more than an hour ago, it first checks that
// the bucket still has it. The other packs stay, and the report explains why.
//
// Records that are also in a journal file are read from there until it is removed. Records of other streams in the same
// packs are evicted too.
//
// Evict returns ErrFenced, and removes nothing, if the bucket belongs to another store. It returns ErrUnavailable if
// the bucket cannot be checked, and ErrInvalid if the store has no bucket, HotOnly is set, or the range ends before it
// begins.
func (st *Stream) Evict(ctx context.Context, o EvictOptions) (*EvictReport, error) {
	st, s, err := st.leader(ctx)
	if err != nil {
		return nil, err
	}
	if o.To != 0 && o.From > o.To {
		return nil, invalidf("EvictOptions ends with record %d, before it begins with %d", o.To, o.From)
	}
	return s.evict(ctx, func(c *catalog.Catalog) ([]uint64, error) {
		packs, known := packsOf(c, st.lane.Ordinal, o.From, o.To)
		if !known {
			return nil, fmt.Errorf("%w: stream %q has been deleted", ErrNotFound, st.name)
		}
		return packs, nil
	})
}

// Evict is like [Stream.Evict] for all packs.
func (s *Store) Evict(ctx context.Context) (*EvictReport, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	return wr.evict(ctx, func(c *catalog.Catalog) (packs []uint64, _ error) {
		for p := range c.Stored() {
			packs = append(packs, p.Pack)
		}
		return packs, nil
	})
}

// evict evicts the packs selected by the function which, if they are on the disk.
func (s *writer) evict(ctx context.Context, which func(*catalog.Catalog) ([]uint64, error)) (*EvictReport, error) {
	if s.coordinator.Mover() == nil {
		return nil, invalidf("nothing can be evicted: the store was opened without Options.Cold, or with HotOnly")
	}
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	var packs []uint64
	var err error
	sizes := map[uint64]int64{}
	s.ledger.Read(func(c *catalog.Catalog) {
		packs, err = which(c)
		packs = slices.DeleteFunc(packs, func(p uint64) bool { return c.Location(p).Evicted })
		for _, p := range packs {
			sizes[p] = c.PackSize(p)
		}
	})
	if err != nil {
		return nil, err
	}
	if len(packs) > 0 {
		err = s.evicted(ctx, packs)
	}
	rep, m := &EvictReport{}, s.coordinator.Mover()
	m.Sched.Update(func(c *catalog.Catalog, st *sched.State) {
		for _, p := range packs {
			switch at := c.Location(p); {
			case at.Evicted:
				rep.Packs, rep.Bytes = rep.Packs+1, rep.Bytes+sizes[p]
			case c.PackSize(p) == 0: // dropped
			default:
				rep.Kept = append(rep.Kept, KeptPack{p, sizes[p], m.Why(st, at, p)})
			}
		}
	})
	return rep, err
}

// evicted asks the mover to evict the packs, and waits until all that may be evicted have been removed.
func (s *writer) evicted(ctx context.Context, packs []uint64) error {
	defer s.coordinator.Hurry()()
	m := s.coordinator.Mover()
	var e *mover.Eviction
	start := func() {
		s.journal.GetReady()
		m.Retry()
		e = m.Evict(packs)
	}
	defer func() { e.Withdraw() }()
	return awaitJobs(ctx, s, start, func(w *coordinator.Wait) (bool, error) {
		w.Watch(e.Done())
		done := e.Done().At() > 0 // read first: the failure of the last eviction is recorded by then
		err := cmp.Or(m.Fenced(), w.Failure(coordinator.Activate, coordinator.Evict))
		if errors.Is(err, fsys.ErrNoSpace) {
			return true, s.full(err)
		}
		return done, translate(cmp.Or(err, m.LastError(mover.Look), m.LastError(mover.Confirm)))
	})
}
