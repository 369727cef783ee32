package aof

import (
	"math"
	"slices"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// ForgetPlan describes what Store.Forget would erase, and from where.
type ForgetPlan struct {
	Stream  string // the name of the stream, even if it was deleted
	ID      uint32 // its id; 0 if several deleted streams had this name
	Records uint64 // the number of readable records that would be erased
	// Files and Objects hold records to be erased, or may hold some that were deleted or trimmed earlier. Forget
	// removes them, or rewrites them without these records. Files are relative to the store's directory, and Objects
	// are keys in its bucket. A backup has no Objects, because they are the original's. A directory of rolled-back
	// records (see ListKept) stands for all its files.
	Files, Objects []string
	// Until is not zero if another copy of the store may need some of the objects: Forget cannot finish before then.
	// AdoptBucket ends this wait.
	Until  time.Time
	Others int64 // size of the other records in the same packs, before compression; they are rewritten
	// Needs is an upper bound on the disk space that Forget needs, because new packs are written before the files that
	// they replace are removed, and the journal continues in a new file. A WarmBudget must leave this much space too.
	// Free is the space available. Both are 0 if nothing is rewritten.
	Needs, Free int64
	// GivesUp lists missing records that are not to be erased, but whose damaged file is among Files. They are marked
	// as lost when that file is removed: see Store.GiveUp.
	GivesUp []MissingRecords
}

// PlanForget reports what [Store.Forget] would do. It finds the stream as Forget does, with the same errors. It changes
// nothing and makes no request to the bucket. Copies that Forget cannot reach are not in the plan either.
//
// It returns ErrNotFound if there is no such stream, and no sealed file or pack has records of a deleted one. The open
// journal file may still have some, which Forget erases too. With ForgetOptions.ID, the plan includes that file.
func (v *View) PlanForget(name string, o ForgetOptions) (ForgetPlan, error) {
	if err := v.needsDir("a plan to forget"); err != nil {
		return ForgetPlan{}, err
	}
	p := ForgetPlan{Stream: name, ID: o.ID}
	var live catalog.StreamState
	var deleted []uint32
	var err error
	before := map[uint32]uint64{}
	v.ledger.Read(func(c *catalog.Catalog) {
		if live, deleted, err = findStreams(c, name, o.ID); err != nil {
			return
		}
		for _, ordinal := range deleted {
			before[ordinal] = math.MaxUint64
			if s, known := c.ByOrdinal(ordinal); known {
				p.Stream = s.Name
			}
		}
		if len(deleted) == 1 {
			p.ID = deleted[0]
		}
		if live.Ordinal != 0 {
			p.Stream, p.ID, before[live.Ordinal] = live.Name, live.Ordinal, math.MaxUint64
		}
		if live.Ordinal != 0 && o.Before != 0 {
			before[live.Ordinal] = uint64(o.Before)
		}
		p.packs(c, before, notes.OpenHome(v.fs, claimElsewhere(c), v.opts.Now))
	})
	if err != nil {
		return ForgetPlan{}, err
	}
	if l := v.journal.Lane(live.Ordinal); live.Ordinal != 0 && l != nil {
		if first, durable := l.Bounds(); first <= durable {
			p.Records = min(max(before[live.Ordinal], first), durable+1) - first
		}
	}
	hot := v.hotFiles(before, deleted)
	if err := v.foresee(&p, before, hot); err != nil {
		return ForgetPlan{}, err
	}
	inKept, err := planKept(v.fs, keptByName(v.ledger, name, o))
	if err != nil {
		return ForgetPlan{}, err
	}
	p.Files = slices.Concat(hot, p.Files, inKept)
	v.ledger.Read(func(c *catalog.Catalog) { p.givesUp(c, before) })
	if len(p.Files)+len(p.Objects) == 0 && live.Ordinal == 0 && o.ID == 0 {
		return ForgetPlan{}, noneLeft(name)
	}
	return p, nil
}

// givesUp adds the missing records that belong in hot files of the plan and are not to be forgotten.
func (p *ForgetPlan) givesUp(c *catalog.Catalog, before map[uint32]uint64) {
	for f := range c.Files() {
		open, _ := c.MissingIn(f.Pack)
		for _, m := range missingAt(c, open, journal.FileName(f.File)) {
			if slices.Contains(p.Files, m.File) && uint64(m.Last) >= before[m.ID] {
				m.First = max(m.First, Seq(before[m.ID]))
				p.GivesUp = append(p.GivesUp, m)
			}
		}
	}
}

// foresee sets p.Needs and p.Free. It is called before hot files are added to the plan, so p.Files has only packs.
func (v *View) foresee(p *ForgetPlan, before map[uint32]uint64, hot []string) error {
	var others [][]int64
	next := int64(0)
	for _, f := range v.Files() {
		next = max(next, f.Bytes)
		if !slices.Contains(hot, f.Path) {
			continue
		}
		var stay []int64
		for _, r := range f.Runs {
			if uint64(r.Last) >= before[r.ID] {
				stay = append(stay, r.Bytes)
			}
		}
		others = append(others, stay)
	}
	needs := int64(0)
	v.ledger.Read(func(c *catalog.Catalog) {
		var again []uint64
		for pack := range c.Packs() {
			if slices.Contains(p.Files, warm.Name(pack.Pack)) {
				again = append(again, pack.Pack)
			}
		}
		needs = coordinator.ForgetNeeds(c, others, again)
	})
	if needs == 0 {
		return nil
	}
	disk, err := budget.New(v.fs, 0, budget.Everybody)
	if err != nil {
		return err
	}
	u, err := disk.Usage()
	p.Needs, p.Free = disk.Wants(needs, next), u.Free
	return err
}

// packs adds the packs that hold records below their stream's seq in before, and the objects of these packs. It also
// adds all objects that wait to be erased, because their contents are not known.
func (p *ForgetPlan) packs(c *catalog.Catalog, before map[uint32]uint64, home *notes.Home) {
	addObject := func(o catalog.Object) {
		p.Objects = append(p.Objects, cold.Key(o.Claim, o.Pack))
		if until := home.Until(o.Pack, o.Claim); until.After(p.Until) {
			p.Until = until
		}
	}
	for pack := range c.Packs() {
		holds, others := false, pack.LiveBytes
		for _, s := range pack.Segments {
			if s.First >= before[s.Ordinal] {
				continue
			}
			holds = true
			if st, known := c.ByOrdinal(s.Ordinal); known && !st.Deleted && s.Last >= st.First && s.Last < before[s.Ordinal] {
				others -= s.Len
			}
		}
		if !holds || pack.Evicted && c.Parted() {
			continue
		}
		p.Others += others
		if !pack.Evicted {
			p.Files = append(p.Files, warm.Name(pack.Pack))
		}
		if pack.Claim != 0 && !c.Parted() { // also if its upload has only begun
			addObject(catalog.Object{Pack: pack.Pack, Claim: pack.Claim})
		}
	}
	for _, o := range c.ObjectsToGo() {
		if !c.Parted() {
			addObject(o)
		}
	}
	slices.Sort(p.Objects)
	p.Objects = slices.Compact(p.Objects)
}

// hotFiles lists the hot files that hold records below their stream's seq in before.
func (v *View) hotFiles(before map[uint32]uint64, deleted []uint32) (names []string) {
	j := v.journal
	holds := func(ordinal uint32, first uint64) bool { return first < before[ordinal] }
	holding := j.Holding(holds, func(decision []byte) bool { return holds(catalog.Names(decision), math.MaxUint64-1) })
	for _, f := range j.DataFiles() {
		holds := slices.Contains(holding, f.ID) || f.State() != read.StateSealed && slices.ContainsFunc(deleted, f.MayHold)
		for ordinal, upTo := range before {
			if l := j.Lane(ordinal); l != nil && !holds {
				run, ok := l.RunIn(f.File)
				holds = ok && run.First < upTo
			}
		}
		if holds {
			names = append(names, journal.FileName(f.ID))
		}
	}
	return names
}
