package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/merge"
	"github.com/aof2/aof/internal/metric"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/retention"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// merger merges packs, on the local disk and in the bucket.
type merger struct {
	*core
	quiet     func(*catalog.Catalog, *sched.State) bool // packs may be merged in the bucket
	merging   merging
	leftovers leftovers
	near      neighbours // follows each decision, under the ledger's mutex
	joining   turns
}

func newMerger(co *core) *merger {
	mg := &merger{core: co, leftovers: leftovers{next: retention.Never}}
	mg.merging.excluded = map[uint64]error{}
	mg.merging.parted, mg.merging.again = map[uint64]bool{}, map[uint64]bool{}
	return mg
}

// merging is what the merger knows of packs that could be merged.
type merging struct {
	seen     uint64           // catalog.Shaped plus one at the last choice, 0 to choose anew
	went     uint64           // neighbours.went at the last choice
	defers   bool             // other workers come first; the merger plans again after their next action
	quiet    bool             // at the last choice, packs could be merged in the bucket
	single   bool             // at the last choice, there were too few packs to join any
	many     bool             // at the last choice, there were enough packs to join them at any size
	short    bool             // a cut finds no room, and only merging can make some: see lookWhetherShort
	without  bool             // short was set since the last upload; until the next, merge as without a bucket
	wait     uint64           // no merge is retried until catalog.Shaped plus one reaches this
	until    time.Time        // or until this time, if nothing changes; zero if no retry is pending
	fails    int              // attempts that have failed since the last success
	next     group            // the packs chosen for the next merge
	far      *far             // the merge that runs in the bucket, nil for none
	lacked   int64            // the smallest size that found no room in recent attempts; 0 after another error
	failed   uint64           // the pack that could not be read when a merge failed last, 0 for none
	excluded map[uint64]error // packs that do not verify; not merged in this life unless they are repaired
	again    map[uint64]bool  // packs of excluded that were repaired and tried once more
	parted   map[uint64]bool  // packs that cannot be joined with those before them
	due      metric.Queue     // since when next has waited
}

// whyLeftOut returns the error for which a pack is not merged, or nil. A pack that was repaired since gets one more
// try.
func (mg *merger) whyLeftOut(pack uint64) error {
	m := &mg.merging
	if m.excluded[pack] != nil && !m.again[pack] && mg.cfg.Warm.Sound(pack) {
		m.again[pack] = true
		delete(m.excluded, pack)
	}
	return m.excluded[pack]
}

// unread returns a replaced pack that has no readers left and so can be removed, or 0. next is closed when the oldest
// replaced pack can be removed. It is nil if there is no such pack, or if the last removal failed.
func unread(st *sched.State) (pack uint64, next <-chan struct{}) {
	replaced := st.Merges.Replaced
	if len(replaced) > 0 && st.Actions[Remove].Err == nil {
		next = replaced[0].Ended
	}
	if i := slices.IndexFunc(replaced, isUnread); i >= 0 {
		pack = replaced[i].Pack
	}
	return pack, next
}

func isUnread(r sched.Replaced) bool {
	select {
	case <-r.Ended:
		return true
	default:
		return false
	}
}

// remove removes the replaced packs that have no readers left, with one sync of their directory.
func (kp *keeper) remove() error {
	var packs []uint64
	kp.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Merges.Replaced = slices.DeleteFunc(st.Merges.Replaced, func(r sched.Replaced) bool {
			goes := isUnread(r)
			if goes {
				packs = append(packs, r.Pack)
			}
			return goes
		})
	})
	return kp.cfg.Warm.Remove(packs...)
}

// errOvertaken ends an action, such as a merge, because its packs or its room are wanted for something more urgent.
var errOvertaken = errors.New("something more urgent came up")

// merge writes a pack that replaces others, and decides the replacement. As in a cut, the pack is written, read back,
// compared, named, and then decided. A merge in the bucket is only begun here; a later call decides it when it has
// ended.
func (mg *merger) merge() error {
	k := &mg.merging
	if f := k.far; mg.farEnds() {
		k.far = nil
		defer mg.endFar()
		if f.err == nil {
			f.err = mg.mover.Fenced()
		}
		f.m.Contents = f.Contents // from the first pass: the second may have stopped early
		return mg.become(f.m, f.g, f.w, f.err)
	}
	g := k.next
	m := newJoiner(mg, g)
	if m == nil || len(m.Joins) == 0 {
		mg.missRipe(g)
		k.next = group{}
		return nil
	}
	if err := mg.takeID(byMerger); err != nil {
		return err
	}
	if g.far {
		defer mg.giveID()
		return mg.mergeFar(m, g)
	}
	mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if m.Pack = cat.SkippedPack(); m.Pack == 0 {
			m.Pack = cat.NextPack()
		}
		st.Merges.ID, st.Merges.From = m.Pack, slices.Clone(g.packs) // become sorts them
	})
	defer mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Merges.ID, st.Merges.From = 0, nil })
	mg.giveID() // cuts may run during the merge
	k.next = group{}
	if m.Pack > packs.MaxID {
		return nil
	}
	w, err := mg.cfg.Warm.Write(m.Pack, m.Pass, nil, m.Write)
	return mg.become(m, g, w, err)
}

// become decides that a pack replaces others. The old packs are retired only when the decision is durable. They are
// removed when they have no readers left, but become does not wait for that.
func (mg *merger) become(m *merge.Joiner, g group, w warm.Written, err error) error {
	mg.merging.seen = 0
	if err != nil {
		return mg.unmerged(m, g, err)
	}
	// The trims and deletions of the omitted records must be durable before their last copy is removed.
	if err := mg.cfg.Journal.WaitDecided(context.Background(), m.At); err != nil {
		return errors.Join(err, mg.unmake(m, g))
	}
	slices.Sort(g.packs)
	err = mg.decide(byMerger, mg.sched.Deciding(func(cat *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		if isOvertaken(cat, st, g) {
			return nil, errOvertaken
		}
		return catalog.Merged{Pack: m.Pack, From: g.packs, Size: w.Size, Checksum: w.Checksum, Hash: w.Hash, Segments: m.Segments, Places: m.Places, Sliced: m.Sliced, Missing: m.Missing}, nil
	}))
	if err != nil {
		mg.missRipe(g)
		// A stop or a block is no fault of these packs, so the next attempt is not put off.
		if !errors.Is(err, errStopped) && !isBlocked(err) {
			mg.putOff()
		}
		return fmt.Errorf("record that pack %d replaces packs %v: %w", m.Pack, g.packs, errors.Join(err, mg.unmake(m, g)))
	}
	// Packs are no longer in the order of their records, and a restore must have no gaps.
	if mg.merging.without {
		file, _ := mg.cfg.Journal.OldestUnsealed()
		mg.mover.UploadFirst(file)
	}
	mg.merging.fails, mg.merging.lacked, mg.merging.until, mg.merging.failed = 0, 0, time.Time{}, 0
	mg.leftovers.done = mg.leftovers.done || g.ripe
	mg.merging.due.Done(theGroup)
	where := ""
	if g.far {
		where = ", in the bucket"
	}
	mg.event(Event{Action: Action{Kind: Merge, Pack: m.Pack}, Detail: fmt.Sprintf(
		"%d segments of packs %v, %d bytes, became %d of %d bytes in pack %d%s", m.Joined, g.packs, m.Stored, len(m.Segments), w.Size, m.Pack, where)})
	return mg.replaced(g.packs)
}

// unmake removes a pack that was not decided. An object in the bucket has been queued for erasing since its merge
// began.
func (mg *merger) unmake(m *merge.Joiner, g group) error {
	if g.far {
		return nil
	}
	return mg.unwrite(m.Pack)
}

// unmerged records why a merge failed, so that it is not retried endlessly. A pack that does not verify is left out of
// later merges. So is a pack that could not be fetched from the bucket twice in a row: it must not keep other packs
// from being merged.
func (mg *merger) unmerged(m *merge.Joiner, g group, err error) error {
	var damage *read.DamageError
	k := &mg.merging
	mg.missRipe(g)
	mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if errors.Is(err, merge.ErrGone) || isOvertaken(cat, st, g) {
			err = errOvertaken
		}
	})
	again := g.far && m.Unread != 0 && m.Unread == k.failed && !g.ripe // a ripe pack is retried later
	k.failed = m.Unread
	switch {
	case errors.Is(err, errStopped):
		return err
	case errors.Is(err, errOvertaken):
		mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
			st.ClearFailure(Cut) // there is room again
			k.wait = cat.Shaped() + 2
		})
		mg.cfg.Journal.FilesMayBeFree()
		k.until = time.Now().Add(time.Minute)
		return err
	case m.Parted != 0:
		k.parted[m.Parted] = true
		return nil // nothing is wrong with any of them
	case m.Unread != 0 && (again || errors.As(err, &damage) || g.far && errors.Is(err, segment.ErrDamaged)):
		if k.excluded[m.Unread] = err; g.far && k.until.IsZero() {
			k.until = time.Now().Add(missedAgain)
		}
	default:
		if !errors.Is(err, fsys.ErrNoSpace) || g.far {
			k.lacked = 0
		} else {
			k.lacked = least(k.lacked, g.bytes)
		}
		mg.putOff()
	}
	return fmt.Errorf("merge packs %v: %w", m.From, err)
}

// putOff makes the next attempt wait for twice as many changes of packs as the last one did. If nothing changes, it
// waits twice as long.
func (mg *merger) putOff() {
	k := &mg.merging
	k.fails++
	mg.cfg.Ledger.Read(func(cat *catalog.Catalog) { k.wait = cat.Shaped() + 1 + 1<<min(k.fails, mostWaits) })
	k.until = time.Now().Add(time.Minute << min(k.fails-1, mostPauses))
}

// retryMerges makes the merger reconsider packs that were put off, and packs for which the bucket did not answer.
func (mg *merger) retryMerges() {
	k := &mg.merging
	k.wait, k.lacked, k.seen, k.until = 0, 0, 0, time.Time{}
	before := len(k.excluded)
	maps.DeleteFunc(k.excluded, func(_ uint64, err error) bool { return errors.Is(err, cold.ErrUnavailable) })
	if len(k.excluded) < before {
		mg.cfg.Ledger.Read(func(*catalog.Catalog) { mg.near.on = false }) // all packs are reconsidered
	}
}

// mostWaits bounds how often the number of pack changes to wait for after a failed merge is doubled.
const mostWaits = 10

// mostPauses bounds how often the pause after a failed merge is doubled. The longest pause is 64 minutes.
const mostPauses = 6

// newJoiner collects the live segments of a group's packs. It returns nil if the packs can no longer be merged.
func newJoiner(c *merger, g group) *merge.Joiner {
	cat, frozen := c.cfg.Ledger.Freeze()
	local := locator.New(locator.Config{Ledger: c.cfg.Ledger, Warm: c.cfg.Warm, Store: c.cfg.Store})
	m := &merge.Joiner{
		Journal: c.cfg.Journal, Store: c.cfg.Store, SliceHolds: c.cfg.SliceHolds, Locator: local,
		At: frozen.Seq, From: g.packs,
	}
	c.joining.since = time.Now()
	m.Open = func(pack uint64) (merge.Leased, error) { return c.cfg.Warm.Pack(pack) }
	m.File, m.Pass = m.Locator.OnDisk, func(payload int) error {
		if err := c.pass(&m.Passed, payload, &c.joining, byMerger); err != nil || m.Passed > 0 {
			return err
		}
		return c.overtakes(g)
	}
	at := map[uint32]int{}
	for _, id := range g.packs {
		p, ok := cat.Pack(id)
		if !ok || p.Evicted && !g.far {
			return nil
		}
		m.Stored += p.Size
		m.Lacks = append(m.Lacks, p.Missing...)
		m.Packs = append(m.Packs, merge.Source{Pack: id, Sliced: p.Sliced != 0, Placed: p.Places != catalog.Places{}})
		for _, s := range p.Segments {
			st, ok := cat.ByOrdinal(s.Ordinal)
			if !ok || st.Deleted || s.Last < st.First {
				continue
			}
			i, ok := at[s.Ordinal]
			if !ok {
				i = len(m.Joins)
				at[s.Ordinal] = i
				m.Joins = append(m.Joins, merge.Stream{Ordinal: s.Ordinal, First: st.First})
			}
			m.Joined++
			m.Joins[i].Parts = append(m.Joins[i].Parts, p.Run(s))
		}
	}
	m.Lacks = catalog.Joined(m.Lacks)
	slices.SortFunc(m.Joins, func(a, b merge.Stream) int { return cmp.Compare(a.Ordinal, b.Ordinal) })
	for _, j := range m.Joins {
		slices.SortFunc(j.Parts, func(a, b catalog.PackRun) int { return cmp.Compare(a.First, b.First) })
		var all tie // the stream may have other limits since the packs were chosen
		for i := range j.Parts {
			all = all.behind(tieOf(retention.LimitsOf(cat, j.Ordinal, c.retention.Limits), &j.Parts[i]))
		}
		if len(j.Parts) > 1 && !all.joins() {
			return nil
		}
	}
	return m
}

// overtakes returns an error that ends a merge if one of its packs is gone, or if a cut finds no room and no pack can
// be evicted for it. The merger then chooses again.
func (mg *merger) overtakes(g group) (err error) {
	mg.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		starved := !g.frees && st.NoSpace(Cut)
		if starved {
			evict, _ := mg.mover.Outlook(cat, st)
			starved = evict == 0 || st.Actions[Evict].Err != nil
		}
		switch {
		case isOvertaken(cat, st, g):
			err = fmt.Errorf("%w: a pack has gone, or is needed on the disk", errOvertaken)
		case starved:
			err = fmt.Errorf("%w: a journal file must be compressed first: %w", errOvertaken, st.Actions[Cut].Err)
		}
	})
	return err
}
