package coordinator

import (
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mover"
)

// state gathers what the plan of a worker depends on. seen is how many changes of the journal the worker knows of. For the keeper it also
// gathers what other workers do, because the keeper has to know whether that may give room back.
func (c *Coordinator) state(does set, seen uint64) State {
	wants := c.cfg.Journal.Wants()
	s := State{WantsActivation: wants.Activate, WantsFile: wants.Prepare, Decides: wants.Decides, Rolling: wants.Rolling, Failed: c.failures(seen)}
	keeps := does.has(Recycle)
	if keeps {
		s.ToRemove = c.unread() // also where nothing is decided any more
	}
	if wants.Tidying && !keeps || c.cfg.Journal.Err() != nil {
		return s // the keeper is not done with what comes first, or nothing is decided any more
	}
	if keeps || does.has(Retain) {
		c.cfg.Ledger.Read(func(cat *catalog.Catalog) { s.Due = c.retention.Due(cat, wants.Active) })
	}
	if does.has(Retain) {
		c.overdue = s.Due
	}
	if !wants.Active {
		if does.has(Merge) {
			c.rouseForRipe()
		}
		return s // nothing is decided yet
	}
	if f := c.cfg.Journal.Rolled(); f != nil {
		s.Rolled = f.ID
	}
	if does&^(1<<Seal|1<<Retain) == 0 {
		return s
	}
	wanted := int64(0)
	if keeps {
		wanted = c.mover.WantsRoom()
	}
	short := wanted > 0 && c.mover.Fits(wanted) != nil
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		c.files(cat, &s)
		if s.ToRecut = c.toRecut(cat); s.ToRecut == 0 && !c.cfg.HotOnly && c.mergingID() == 0 { // a merge may want the next id
			s.ToRecut = c.toRefill(cat)
		}
		if keeps {
			c.keeps(cat, &s, short)
		}
	})
	if keeps {
		c.weighs(&s, seen)
		c.confirmed(&s)
	}
	if does.has(Merge) {
		c.addMerge(&s, seen)
	}
	return s
}

// keeps gathers what the keeper alone has to know of the catalog. short says that a pack that is to be hydrated finds no room.
func (kp *keeper) keeps(cat *catalog.Catalog, s *State, short bool) {
	s.Behind, s.Streams, s.Folded, s.LastFile = cat.LastSeq(), cat.Len(), cat.Folded(), cat.LastFile()
	s.DeadPack, _ = cat.DeadPack()
	if f, _ := cat.File(s.Packed); cat.PackedCount() > keptBeside {
		s.Spare = kp.mover.Bucket == nil || cat.Place(f.Pack).Uploaded // until then the file is the second copy
	}
	s.EvictForCut, s.Moving = kp.mover.Outlook(cat)
	s.ToEvict = kp.mover.ToEvict(cat, short)
	s.Pressed = s.Pressed || kp.mover.FileOutstays(cat, s.Packed)
	if file := kp.unwantedFile(cat, s.Packed); file != 0 && !s.Pressed {
		s.Packed, s.Pressed = file, true
	}
	kp.clearFiles(cat)
}

// weighs gathers what the keeper has to know of the journal, of the snapshots, and of what other workers have met.
func (kp *keeper) weighs(s *State, seen uint64) {
	j := kp.cfg.Journal
	s.OpenYields, s.ToRelease = j.OpenYields(), kp.release.Load() && seen >= kp.asked.Load()
	s.Pressed = s.Packed != 0 && (s.Pressed || j.Pressed(s.Spare))
	alone := kp.mover.Bucket != nil && !kp.cfg.HotOnly && kp.mover.Alone()
	kp.mu.Lock()
	defer kp.mu.Unlock()
	s.Full = kp.mu.errs[Prepare] != nil
	s.PacksFull = errors.Is(kp.mu.errs[Cut], fsys.ErrNoSpace)
	kp.awaitsMerger = !kp.cfg.HotOnly && kp.choices.At() < seen                            // what it has found before may have changed
	s.MergeFrees = kp.mu.merging.frees || kp.awaitsMerger || alone && !kp.mu.merging.alone // of that the merger is about to hear
	kept := kp.snapshots.Kept()
	s.Folded -= kept.Folded
	s.Former = kept.Since < kp.rewrites.Load()
	s.OlderFile = kept.File
	s.Behind -= min(s.Behind, kept.Last)
	s.Unsaved = s.LastFile != 0 && s.LastFile != s.Rolled && (!kept.Any || s.Behind > 0 && s.LastFile >= kept.Newest) // not if it is only just being sealed
	s.Rests = !kp.rested.IsZero() && !isPast(kp.rested)
}

const (
	keptCut    = 16 // hot files that have been cut stay at most, where there is no budget
	keptBeside = 1  // of them stays although appends could use it again: readers that lag a little are in the newest
)

// files looks for the sealed files that something can be done with. Mostly the catalog knows them, at a cost that does not depend on how
// many there are. All files are looked through if one of them cannot be cut, if a pack cannot be read, or if the oldest file that was cut
// has to stay.
func (c *Coordinator) files(cat *catalog.Catalog, s *State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest, _ := cat.OldestPacked() // it may be dead: then it goes as State.Dead
	if len(c.mu.uncut) > 0 || cat.Lacking() || !c.cfg.Warm.Whole() || c.mover.Bucket != nil && !c.mover.Bucket.Packs.Whole() || !c.mover.GoesSoon(cat, oldest) {
		c.through(cat, s)
		return
	}
	s.Dead, _ = cat.DeadFile()
	s.Packed = oldest
	if !c.cfg.HotOnly {
		s.ToCut, _ = cat.NextToCut()
	}
	s.Pressed = cat.PackedCount() > keptCut && !c.cfg.Journal.HasBudget()
}

// through looks through all sealed files; c.mu is held.
func (c *Coordinator) through(cat *catalog.Catalog, s *State) {
	cut, later := 0, uint64(0)
	for f := range cat.Files() {
		switch {
		case f.LiveRuns == 0:
			if s.Dead == 0 {
				s.Dead = f.File
			}
		case f.Pack != 0:
			if !c.goes(cat, f.File, false) {
				if s.ToCut == 0 && !c.cfg.HotOnly && c.looksAgain(cat, &f) {
					s.ToCut = f.File
				}
				continue // it may be the only copy that can be read
			}
			cut++
			if s.Packed == 0 {
				s.Packed = f.File
			}
		case c.cfg.HotOnly:
		case s.ToCut == 0 && c.mu.uncut[f.File].why == 0:
			s.ToCut = f.File
		case later == 0 && c.mu.uncut[f.File].why == uncutLater:
			later = f.File
		}
	}
	if s.ToCut == 0 {
		s.ToCut = later
	}
	s.Pressed = cut > keptCut && !c.cfg.Journal.HasBudget()
}

// oldestUncut is the oldest complete file that is cut soon, 0 for none. Files that cannot be are passed over, and all of them if there is no room for
// a pack: that may come only once the bucket has been told of others.
func (co *core) oldestUncut(cat *catalog.Catalog) uint64 {
	co.mu.Lock()
	defer co.mu.Unlock()
	if errors.Is(co.mu.errs[Cut], fsys.ErrNoSpace) {
		return 0
	}
	for f := range cat.Files() {
		if f.LiveRuns > 0 && f.Pack == 0 && co.mu.uncut[f.File].why == 0 {
			return f.File
		}
	}
	if f := co.cfg.Journal.Rolled(); f != nil {
		return f.ID
	}
	return 0
}

// goes reports whether a hot file that was cut may be removed now or soon. wanted says that it is to go because of what was deleted in it, as it
// is once that has been for long enough: then it does not stay for records that its pack lacks. Without wanted, the mutex of core is held.
func (co *core) goes(cat *catalog.Catalog, file uint64, wanted bool) bool {
	if wanted || cat.AnyDied() && co.isOld(cat, file) && co.holdsDead(cat, file) {
		co.mover.LetGo(cat, file)
	}
	return co.mover.GoesSoon(cat, file)
}

// Uncut reports whether sealed files up to that one wait to be cut, and with which error
// each that is passed over was met.
func (c *Coordinator) Uncut(upTo uint64) (waiting bool, left []error) {
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		c.mu.Lock()
		defer c.mu.Unlock()
		for f := range cat.Files() {
			switch u := c.mu.uncut[f.File]; {
			case f.File > upTo || f.LiveRuns == 0 || f.Pack != 0:
			case u.why == 0:
				waiting = true
			default:
				left = append(left, fmt.Errorf("cut hot file %d: %w", f.File, u.err))
			}
		}
	})
	return waiting, left
}

// RoomComes reports whether an action or a move is due that makes room for another pack, and has not failed. Whoever waits for that room
// hears of its end from Acted or Moved.
func (co *core) RoomComes() bool {
	var evict uint64
	var working bool
	co.cfg.Ledger.Read(func(cat *catalog.Catalog) { evict, working = co.mover.Outlook(cat) })
	co.mu.Lock()
	defer co.mu.Unlock()
	return working || evict != 0 && co.mu.errs[Evict] == nil || co.mu.merging.frees
}

// confirmed takes out of a state what would go from the disk to make room, and of which the bucket has not said that it still has it. Then
// the bucket is asked.
func (kp *keeper) confirmed(s *State) {
	if s.cuts() && s.PacksFull && s.EvictForCut != 0 && kp.mover.MayRemove(kp.cfg.Ledger.Place(s.EvictForCut), s.EvictForCut) != mover.Spare {
		s.EvictForCut, s.Vouching = 0, true
	}
	if s.Packed == 0 || s.toRecycle() != s.Packed {
		return
	}
	kp.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		v, pack := kp.mover.JudgeFile(cat, s.Packed)
		if v != mover.Spare {
			kp.mover.MayRemove(cat.Place(pack), pack)
			s.Packed, s.Vouching = 0, kp.mover.Bucket != nil
		}
	})
}
