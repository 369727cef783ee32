package coordinator

import (
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/internal/sched"
)

// Reclaims reports whether work is pending that frees the room of dead records: sealing complete files, recycling dead
// files, dropping dead packs. A failed action does not count until something changes.
func Reclaims(s State) bool {
	return s.rolls() || Plan(State{
		WantsActivation: s.WantsActivation, Rolled: s.Rolled, Dead: s.Dead, DeadPack: s.DeadPack, ToRemove: s.ToRemove,
		ToRelease: s.ToRelease, OlderFile: s.OlderFile, Failed: s.Failed,
	}, everything).Kind != Sleep
}

// Reclaim asks to free all room that is not needed, including the files that are kept for appends. The work is done, or
// has failed, when the mark Reclaimed reaches next. If next is 0, there is nothing to wait for.
func (c *Coordinator) Reclaim() (next uint64) {
	j := c.cfg.Journal
	if !j.Supply.Wants().Active && !c.hasAnyToReclaim() {
		return 0 // a store that was only read stays unchanged
	}
	j.GetReady()
	next = j.Changed().At() + 1
	c.reclaimAt.Store(next)
	c.release.Store(true)
	j.FilesMayBeFree()
	return next
}

// Reclaimed counts the journal's changes up to which the room of all dead records was freed, or freeing it failed.
func (c *Coordinator) Reclaimed() *mark.Mark { return &c.reclaimed }

// holdsRoom reports whether another worker's running action holds room until it ends. The sealer holds its file open.
// The cutter or the merger may be reading a file or packs that are no longer needed.
func holdsRoom(cat *catalog.Catalog, st *sched.State) bool {
	if f, _ := cat.File(st.Cutting); st.Sealing || st.Cutting != 0 && f.LiveRuns == 0 {
		return true
	}
	return slices.ContainsFunc(st.Merges.From, func(id uint64) bool {
		_, there := cat.PackFile(id)
		return !there || cat.Weight(id).LiveSegments == 0
	})
}

// noteReclaimed advances Reclaimed to seen if s shows nothing dead left to remove. An action that waits for a file to
// be prepared does not count as failed.
func (c *Coordinator) noteReclaimed(s State, seen uint64) {
	for k, blocked := range s.Blocked {
		s.Failed[k] = s.Failed[k] && !blocked
	}
	if !Reclaims(s) && !s.Held {
		c.reclaimed.Advance(seen)
	}
}

// ReclaimFailure returns the failure that has kept room from being freed, or nil.
func (w *Wait) ReclaimFailure() error { return w.Failure(reclaiming...) }

// reclaiming lists the kinds of action that free the room of dead records.
var reclaiming = []ActionKind{Activate, Seal, Snapshot, Recycle, Drop, Remove, Release}

// releaseFree removes the files that are kept for appends, and the old contents of reused files. If the open file may
// have such contents, it is ended, once. The release is then repeated, or that file would itself be kept for appends.
func (kp *keeper) releaseFree() error {
	kp.release.Store(false)
	open, more, err := kp.cfg.Journal.Supply.Clear()
	if more {
		kp.release.Store(true)
		return nil
	}
	if err != nil || !open || kp.clearing.rolled {
		kp.clearing.rolled = false
		return err
	}
	if err := kp.roll(); err != nil {
		return err
	}
	kp.clearing.rolled = true
	kp.release.Store(true)
	return nil
}

// hasAnyToReclaim reports whether a store in which nothing was decided yet in this life has something to reclaim.
func (c *Coordinator) hasAnyToReclaim() (holds bool) {
	died := false
	c.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		_, file := cat.DeadFile()
		_, pack := cat.DeadPack()
		holds, died = file || pack, cat.AnyDied()
	})
	j := c.cfg.Journal
	return holds || j.Sealer.Rolled() != nil || j.Directory.Free() > 0 || died && j.Supply.HoldsStale()
}
