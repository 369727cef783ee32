package coordinator

import (
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
)

// gatherFiles gathers the files to seal, and for the workers that need them the files and packs to cut or recycle.
func (c *Coordinator) gatherFiles(cat *catalog.Catalog, st *sched.State, s *State, does set) {
	if f := c.cfg.Journal.Sealer.Rolled(); f != nil {
		s.Rolled = f.ID
	}
	if !does.has(Recycle) && !does.has(Cut) && !does.has(Merge) {
		return
	}
	c.files(cat, st, s)
	// A running merge may want the next id.
	if s.ToRecut = c.toRecut(cat, st); s.ToRecut == 0 && !c.cfg.HotOnly && st.Merges.ID == 0 {
		s.ToRecut = c.toRefill(cat, st)
	}
}

// gatherCatalog gathers the facts of the catalog that only the keeper needs. short means that a pack to be hydrated
// finds no room.
func (kp *keeper) gatherCatalog(cat *catalog.Catalog, st *sched.State, s *State, short bool) {
	s.Behind, s.Streams, s.Folded, s.LastFile = cat.LastSeq(), cat.Len(), cat.Folded(), cat.LastFile()
	s.DeadPack, _ = cat.DeadPack()
	if f, _ := cat.File(s.Packed); cat.PackedCount() > keptBeside {
		s.Spare = kp.mover.Bucket == nil || cat.Location(f.Pack).Uploaded // until then the file is the second copy
	}
	s.EvictForCut, s.Moving = kp.mover.Outlook(cat, st)
	s.ToEvict = kp.mover.ToEvict(cat, st, short)
	s.Pressed = s.Pressed || kp.mover.FileOutstays(cat, st, s.Packed)
	if file := kp.unwantedFile(cat, st, s.Packed); file != 0 && !s.Pressed {
		s.Packed, s.Pressed = file, true
	}
	kp.clearFiles(cat)
}

// gatherWorkers gathers what the keeper needs to know about the journal, the snapshots, and the errors of other
// workers.
func (kp *keeper) gatherWorkers(st *sched.State, s *State, seen uint64) {
	s.OpenYields, s.ToRelease = kp.cfg.Journal.OpenYields(), kp.release.Load() && seen >= kp.reclaimAt.Load()
	alone := kp.mover.Bucket != nil && !kp.cfg.HotOnly && st.CutOff()
	s.Full = st.Actions[Prepare].Err != nil
	s.PacksFull = st.NoSpace(Cut)
	kp.awaitsMerger = !kp.cfg.HotOnly && kp.choices.At() < seen // its last result may be stale
	// If alone has just become true, the merger is about to notice and may find a merge that frees room.
	s.MergeFrees = st.Merges.Frees || kp.awaitsMerger || alone && !st.Merges.Alone
	kept := kp.snapshots.Kept()
	s.Folded -= kept.Folded
	s.StaleNames = kept.Since < kp.rewrites.Load() || kept.Damaged
	s.OlderFile = kept.File
	s.Behind -= min(s.Behind, kept.Last)
	// A file that is still being sealed does not count. A snapshot needs the file in which it begins, also if it has all
	// decisions.
	needsSealed := s.LastFile >= kept.Newest && (s.Behind > 0 || kept.Newest != 0)
	s.Unsaved = s.LastFile != 0 && s.LastFile != s.Rolled && (!kept.Any || needsSealed)
	s.SaveFrees = kept.Few && s.LastFile != 0 && st.NoSpace(Prepare)
	s.Rests = !kp.rested.IsZero() && !isPast(kp.rested)
}

const (
	keptCut    = 16 // the most hot files that stay after their cut, if there is no budget
	keptBeside = 1  // this many stay even if appends could reuse them: slightly lagging readers are in the newest
)

// files finds the sealed files to cut or recycle. Usually the catalog knows them, at a cost that does not depend on the
// number of files. All files are scanned if a file cannot be cut, if a pack cannot be read, or if the oldest cut file
// has to stay.
func (c *Coordinator) files(cat *catalog.Catalog, st *sched.State, s *State) {
	oldest, _ := cat.OldestPacked() // if it is dead, it is recycled as State.Dead
	troubled := cat.Lacking() || !c.cfg.Warm.Whole() || c.mover.Bucket != nil && !c.mover.Bucket.Packs.Whole()
	for _, f := range st.Files.All() {
		troubled = troubled || f.Uncut.Err != nil
	}
	if troubled || !c.mover.GoesSoon(cat, st, oldest) {
		c.through(cat, st, s)
		return
	}
	s.Dead, _ = cat.DeadFile()
	s.Packed = oldest
	if !c.cfg.HotOnly {
		s.ToCut, _ = cat.NextToCut()
	}
	s.Pressed = cat.PackedCount() > keptCut && !c.cfg.Journal.Room.HasBudget()
}

// through is the slow way of files: it scans all sealed files.
func (c *Coordinator) through(cat *catalog.Catalog, st *sched.State, s *State) {
	cut, later := 0, uint64(0)
	for f := range cat.Files() {
		switch {
		case f.LiveRuns == 0:
			if s.Dead == 0 {
				s.Dead = f.File
			}
		case f.Pack != 0:
			if !c.mayRecycle(cat, st, f.File, false) {
				if s.ToCut == 0 && !c.cfg.HotOnly && c.looksAgain(cat, st, &f) {
					s.ToCut = f.File
				}
				continue // it may be the only copy that can be read
			}
			cut++
			if s.Packed == 0 {
				s.Packed = f.File
			}
		case c.cfg.HotOnly:
		case s.ToCut == 0 && st.Files.Of(f.File).Uncut.Err == nil:
			s.ToCut = f.File
		case later == 0 && st.Files.Of(f.File).Uncut.Err != nil && !st.Files.Of(f.File).Uncut.Final:
			later = f.File
		}
	}
	if s.ToCut == 0 {
		s.ToCut = later
	}
	s.Pressed = cut > keptCut && !c.cfg.Journal.Room.HasBudget()
}

// mayRecycle reports whether a hot file that was cut may be recycled now or soon. mustGo means that the file holds dead
// records that have to leave the disk.
//
// The call has an effect. A damaged file is usually kept for the records that its pack lacks. With mustGo, or once its
// dead records are old enough, that protection ends for the rest of this life, and recycle gives these records up.
// It lasts while the journal tail in the bucket may have them.
func (co *core) mayRecycle(cat *catalog.Catalog, st *sched.State, file uint64, mustGo bool) bool {
	due := mustGo || cat.AnyDied() && co.isOld(cat, file) && co.mayHoldDead(cat, st, file)
	if due && !co.mover.MayRescue(cat, st, file) {
		co.mover.LetGo(cat, st, file)
	}
	return co.mover.GoesSoon(cat, st, file)
}

// Uncut reports whether sealed files up to upTo wait to be cut. It also returns the error of each file that was
// skipped.
func (c *Coordinator) Uncut(upTo uint64) (waiting bool, left []error) {
	c.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		for f := range cat.Files() {
			switch u := st.Files.Of(f.File).Uncut; {
			case f.File > upTo || f.LiveRuns == 0 || f.Pack != 0:
			case u.Err == nil:
				waiting = true
			default:
				left = append(left, fmt.Errorf("compress journal file %d: %w", f.File, u.Err))
			}
		}
	})
	return waiting, left
}

// RoomComes reports whether an action or a move that makes room for another pack is due and has not failed.
func (co *core) RoomComes() (comes bool) {
	co.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		evict, working := co.mover.Outlook(cat, st)
		comes = working || evict != 0 && st.Actions[Evict].Err == nil || st.Merges.Frees
	})
	return comes
}

// skipUnconfirmed clears from s the pack or hot file that would be removed to make room, if the bucket has not
// confirmed the pack. The mover then asks the bucket.
func (kp *keeper) skipUnconfirmed(s *State) {
	evicts, recycles := s.cuts() && s.PacksFull && s.EvictForCut != 0, s.Packed != 0 && s.toRecycle() == s.Packed
	if !evicts && !recycles {
		return
	}
	kp.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if evicts && kp.mover.MayRemove(st, cat.Location(s.EvictForCut), s.EvictForCut) != mover.Spare {
			s.EvictForCut, s.Confirming = 0, true
		}
		if !recycles {
			return
		}
		if v, pack := kp.mover.JudgeFile(cat, st, s.Packed); v != mover.Spare {
			kp.mover.MayRemove(st, cat.Location(pack), pack)
			s.Packed, s.Confirming = 0, kp.mover.Bucket != nil
		}
	})
}
