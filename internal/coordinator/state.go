package coordinator

import (
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/mover"
)

// state gathers the input for a worker's plan. seen is the journal's count of changes. For the keeper it also gathers
// the work of other workers, because the keeper has to know whether that work may free room.
func (c *Coordinator) state(does set, seen uint64) State {
	wants := c.cfg.Journal.Supply.Wants()
	s := State{WantsActivation: wants.Activate, WantsFile: wants.Prepare, Decides: wants.Decides, Rolling: wants.Rolling, Failed: c.failures(seen)}
	keeps := does.has(Recycle)
	if keeps {
		s.ToRemove = c.unread() // even if no more decisions are accepted
	}
	if wants.Tidying && !keeps || c.cfg.Journal.Err() != nil {
		return s // the keeper is still tidying, or no more decisions are accepted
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
	if f := c.cfg.Journal.Sealer.Rolled(); f != nil {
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
		// A running merge may want the next id.
		if s.ToRecut = c.toRecut(cat); s.ToRecut == 0 && !c.cfg.HotOnly && c.mergingID() == 0 {
			s.ToRecut = c.toRefill(cat)
		}
		if keeps {
			c.gatherCatalog(cat, &s, short)
		}
	})
	if keeps {
		c.gatherWorkers(&s, seen)
		c.skipUnconfirmed(&s)
	}
	if does.has(Merge) {
		c.addMerge(&s, seen)
	}
	return s
}

// gatherCatalog gathers the facts of the catalog that only the keeper needs. short means that a pack to be hydrated
// finds no room.
func (kp *keeper) gatherCatalog(cat *catalog.Catalog, s *State, short bool) {
	s.Behind, s.Streams, s.Folded, s.LastFile = cat.LastSeq(), cat.Len(), cat.Folded(), cat.LastFile()
	s.DeadPack, _ = cat.DeadPack()
	if f, _ := cat.File(s.Packed); cat.PackedCount() > keptBeside {
		s.Spare = kp.mover.Bucket == nil || cat.Location(f.Pack).Uploaded // until then the file is the second copy
	}
	s.EvictForCut, s.Moving = kp.mover.Outlook(cat)
	s.ToEvict = kp.mover.ToEvict(cat, short)
	s.Pressed = s.Pressed || kp.mover.FileOutstays(cat, s.Packed)
	if file := kp.unwantedFile(cat, s.Packed); file != 0 && !s.Pressed {
		s.Packed, s.Pressed = file, true
	}
	kp.clearFiles(cat)
}

// gatherWorkers gathers what the keeper needs to know about the journal, the snapshots, and the errors of other
// workers.
func (kp *keeper) gatherWorkers(s *State, seen uint64) {
	j := kp.cfg.Journal
	s.OpenYields, s.ToRelease = j.OpenYields(), kp.release.Load() && seen >= kp.reclaimAt.Load()
	s.Pressed = s.Packed != 0 && (s.Pressed || j.Room.Pressed(s.Spare))
	alone := kp.mover.Bucket != nil && !kp.cfg.HotOnly && kp.mover.Alone()
	kp.mu.Lock()
	defer kp.mu.Unlock()
	s.Full = kp.mu.errs[Prepare] != nil
	s.PacksFull = errors.Is(kp.mu.errs[Cut], fsys.ErrNoSpace)
	kp.awaitsMerger = !kp.cfg.HotOnly && kp.choices.At() < seen // its last result may be stale
	// If alone has just become true, the merger is about to notice and may find a merge that frees room.
	s.MergeFrees = kp.mu.merging.frees || kp.awaitsMerger || alone && !kp.mu.merging.alone
	kept := kp.snapshots.Kept()
	s.Folded -= kept.Folded
	s.StaleNames = kept.Since < kp.rewrites.Load() || kept.Damaged
	s.OlderFile = kept.File
	s.Behind -= min(s.Behind, kept.Last)
	// A file that is still being sealed does not count. A snapshot needs the file in which it begins, also if it has all
	// decisions.
	needsSealed := s.LastFile >= kept.Newest && (s.Behind > 0 || kept.Newest != 0)
	s.Unsaved = s.LastFile != 0 && s.LastFile != s.Rolled && (!kept.Any || needsSealed)
	s.SaveFrees = kept.Few && s.LastFile != 0 && errors.Is(kp.mu.errs[Prepare], fsys.ErrNoSpace)
	s.Rests = !kp.rested.IsZero() && !isPast(kp.rested)
}

const (
	keptCut    = 16 // the most hot files that stay after their cut, if there is no budget
	keptBeside = 1  // this many stay even if appends could reuse them: slightly lagging readers are in the newest
)

// files finds the sealed files to cut or recycle. Usually the catalog knows them, at a cost that does not depend on the
// number of files. All files are scanned if a file cannot be cut, if a pack cannot be read, or if the oldest cut file
// has to stay.
func (c *Coordinator) files(cat *catalog.Catalog, s *State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	oldest, _ := cat.OldestPacked() // if it is dead, it is recycled as State.Dead
	if len(c.mu.uncut) > 0 || cat.Lacking() || !c.cfg.Warm.Whole() || c.mover.Bucket != nil && !c.mover.Bucket.Packs.Whole() || !c.mover.GoesSoon(cat, oldest) {
		c.through(cat, s)
		return
	}
	s.Dead, _ = cat.DeadFile()
	s.Packed = oldest
	if !c.cfg.HotOnly {
		s.ToCut, _ = cat.NextToCut()
	}
	s.Pressed = cat.PackedCount() > keptCut && !c.cfg.Journal.Room.HasBudget()
}

// through is the slow way of files: it scans all sealed files. The caller holds c.mu.
func (c *Coordinator) through(cat *catalog.Catalog, s *State) {
	cut, later := 0, uint64(0)
	for f := range cat.Files() {
		switch {
		case f.LiveRuns == 0:
			if s.Dead == 0 {
				s.Dead = f.File
			}
		case f.Pack != 0:
			if !c.mayRecycle(cat, f.File, false) {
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
	s.Pressed = cut > keptCut && !c.cfg.Journal.Room.HasBudget()
}

// oldestUncut returns the oldest complete file that will be cut soon, or 0. Files that cannot be cut are skipped. If
// there is no room for a pack, it returns 0: room may come only after other packs have been shipped.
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
	if f := co.cfg.Journal.Sealer.Rolled(); f != nil && co.mu.errs[Seal] == nil {
		return f.ID
	}
	return 0
}

// mayRecycle reports whether a hot file that was cut may be recycled now or soon. mustGo means that the file holds dead
// records that have to leave the disk. If it is false, the caller holds the mutex of core.
//
// The call has an effect. A damaged file is usually kept for the records that its pack lacks. With mustGo, or once its
// dead records are old enough, that protection ends for the rest of this life, and recycle gives these records up.
// It lasts while the journal tail in the bucket may have them.
func (co *core) mayRecycle(cat *catalog.Catalog, file uint64, mustGo bool) bool {
	due := mustGo || cat.AnyDied() && co.isOld(cat, file) && co.mayHoldDead(cat, file)
	if due && !co.mover.MayRescue(cat, file) {
		co.mover.LetGo(cat, file)
	}
	return co.mover.GoesSoon(cat, file)
}

// Uncut reports whether sealed files up to upTo wait to be cut. It also returns the error of each file that was
// skipped.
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
				left = append(left, fmt.Errorf("compress journal file %d: %w", f.File, u.err))
			}
		}
	})
	return waiting, left
}

// RoomComes reports whether an action or a move that makes room for another pack is due and has not failed.
func (co *core) RoomComes() bool {
	var evict uint64
	var working bool
	co.cfg.Ledger.Read(func(cat *catalog.Catalog) { evict, working = co.mover.Outlook(cat) })
	co.mu.Lock()
	defer co.mu.Unlock()
	return working || evict != 0 && co.mu.errs[Evict] == nil || co.mu.merging.frees
}

// skipUnconfirmed clears from s the pack or hot file that would be removed to make room, if the bucket has not
// confirmed the pack. The mover then asks the bucket.
func (kp *keeper) skipUnconfirmed(s *State) {
	if s.cuts() && s.PacksFull && s.EvictForCut != 0 && kp.mover.MayRemove(kp.cfg.Ledger.Location(s.EvictForCut), s.EvictForCut) != mover.Spare {
		s.EvictForCut, s.Confirming = 0, true
	}
	if s.Packed == 0 || s.toRecycle() != s.Packed {
		return
	}
	kp.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		v, pack := kp.mover.JudgeFile(cat, s.Packed)
		if v != mover.Spare {
			kp.mover.MayRemove(cat.Location(pack), pack)
			s.Packed, s.Confirming = 0, kp.mover.Bucket != nil
		}
	})
}
