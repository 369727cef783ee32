package coordinator

import (
	"context"
	"errors"
	"fmt"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/tier/warm"
)

// Deleting or trimming removes no bytes. The catalog counts the records as dead, and each copy then leaves in its own
// way. State.due puts the actions in order, and the catalog checks each decision once more.
//
//   - A hot file is recycled when it is dead, or when its live records are in a pack and it is State.Pressed.
//     Copies.JudgeFile has to agree. The bytes stay in the free file until they are overwritten: see clearing.
//   - A dead pack is dropped.
//   - A pack with live records too is merged: when half of it is dead, when it is ripe (chooseRipe), when a cut needs
//     the room (chooseForRoom), or for Forget (chooseForgotten). The replaced pack is not dropped, but removed.
//   - The object of a dropped or replaced pack is retired, and the mover erases it: see its toErase.

// recycle decides that a file is recycled, and recycles it once the decision is durable. The file's live runs, if any,
// are in a pack too. The decision carries the digest states of streams that continue in other files, because only this
// file's run index had them.
func (kp *keeper) recycle(file uint64) error {
	kp.sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Files.Edit(file).Uncut = sched.Uncut{} // an earlier failure to cut the file no longer matters
	})
	if err := kp.giveUpMissing(file); err != nil {
		return fmt.Errorf("record that the missing records of file %d are lost: %w", file, err)
	}
	var last []catalog.Run
	var streams []uint32
	var far uint64 // the file's pack, if its object is the only other copy
	var old bool   // see recycles
	kp.sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		last, old = cat.LastRuns(file), kp.isOld(cat, file)
		_, far = kp.mover.JudgeFile(cat, st, file)
		f, _ := cat.File(file)
		for _, r := range f.Runs {
			streams = append(streams, r.Ordinal)
		}
	})
	states := make(map[uint32]catalog.State, len(last))
	for _, r := range last {
		if state := kp.cfg.Journal.Sealer.StateAfter(file, r.Ordinal); len(state) > 0 {
			states[r.Ordinal] = catalog.State{Ordinal: r.Ordinal, Last: r.Last, State: state}
		}
	}
	err := kp.decide(byKeeper, kp.sched.Deciding(func(cat *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		if v, _ := kp.mover.JudgeFile(cat, st, file); v != mover.Spare {
			return nil, mover.ErrNeeded
		}
		d := catalog.Recycled{File: file}
		for _, r := range cat.LastRuns(file) {
			if s, ok := states[r.Ordinal]; ok && s.Last == r.Last {
				d.States = append(d.States, s)
			}
		}
		return d, nil
	}))
	if errors.Is(err, mover.ErrNeeded) {
		return nil
	}
	if far != 0 && err == nil {
		kp.mover.AskAhead(func(cat *catalog.Catalog, st *sched.State) uint64 {
			next, _ := cat.OldestPacked()
			_, pack := kp.mover.JudgeFile(cat, st, next)
			return pack
		})
	}
	if err != nil {
		return fmt.Errorf("record that file %d is recycled: %w", file, err)
	}
	kp.recycles(old)
	defer kp.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Files.Delete(file) })
	return kp.cfg.Journal.Supply.Recycle(file, streams)
}

// evict decides that an uploaded pack is evicted, and removes its file once the decision is durable. Readers of the
// pack continue in the object.
func (kp *keeper) evict(pack uint64) error {
	err := kp.decide(byKeeper, kp.sched.Deciding(func(cat *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		if kp.mover.Judge(st, cat.Location(pack), pack) != mover.Spare {
			return nil, mover.ErrNeeded
		}
		return catalog.Evicted{Pack: pack}, nil
	}))
	if errors.Is(err, mover.ErrNeeded) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("record that pack %d is evicted: %w", pack, err)
	}
	if err := kp.cfg.Warm.Drop(pack); err != nil && !errors.Is(err, warm.ErrUnknown) {
		return err
	}
	if kp.sched.Status().NoSpace(Cut) {
		kp.mover.AskAhead(func(cat *catalog.Catalog, st *sched.State) uint64 {
			next, _ := kp.mover.Outlook(cat, st)
			return next
		})
	}
	kp.event(Event{Action: Action{Kind: Evict, Pack: pack}, Detail: fmt.Sprintf("pack %d is in the bucket only", pack)})
	return nil
}

// drop decides that dead packs are dropped, and removes them once the decisions are durable. The catalog forgets the
// location of their records as soon as a drop is accepted. So the trims and deletions that killed the records must be
// durable first, or a reader would look for the records in vain. Many packs are dropped at once, with one sync of the
// journal and one of their directory. One by one, drops might not keep up with appends and trims. So drop finds the
// packs itself, and Action.Pack names only the first.
func (kp *keeper) drop() error {
	var last uint64
	var dead []uint64
	kp.cfg.Ledger.Read(func(cat *catalog.Catalog) { last, dead = cat.LastSeq(), cat.DeadPacks(mostDropped) })
	if err := kp.cfg.Journal.WaitDecided(context.Background(), last); err != nil {
		return err
	}
	dropped, err := kp.decideDropped(dead)
	if len(dropped) == 0 {
		return err
	}
	var here []uint64 // the dropped packs that have a file on this disk
	for _, pack := range dropped {
		ended, err := kp.cfg.Warm.Retire(pack)
		if errors.Is(err, warm.ErrUnknown) { // the pack may be in the bucket only
			continue
		}
		if err != nil {
			return err
		}
		<-ended
		here = append(here, pack)
	}
	if err := kp.cfg.Warm.Remove(here...); err != nil {
		return err
	}
	for _, pack := range dropped {
		kp.event(Event{Action: Action{Kind: Drop, Pack: pack}, Detail: fmt.Sprintf("pack %d held nothing that is needed", pack)})
	}
	return nil
}

// decideDropped decides that dead packs are dropped, and returns the packs whose decision is durable. A pack that was
// merged meanwhile is skipped, because the merge removes it. An error is returned only if no pack was dropped.
func (kp *keeper) decideDropped(dead []uint64) (dropped []uint64, err error) {
	var last, t journal.Ticket
	for _, pack := range dead {
		t, err = kp.accept(byKeeper, func(cat *catalog.Catalog) (catalog.Decision, error) {
			if _, there := cat.PackFile(pack); !there {
				return nil, errOvertaken
			}
			return catalog.Dropped{Pack: pack}, nil
		}, ledger.Hooks{Background: true})
		if errors.Is(err, errOvertaken) {
			err = nil
			continue
		}
		if err != nil {
			err = fmt.Errorf("record that pack %d is dropped: %w", pack, err)
			break
		}
		last, dropped = t, append(dropped, pack)
	}
	if len(dropped) == 0 {
		return nil, err
	}
	if err := kp.cfg.Journal.WaitDone(last); err != nil {
		return nil, fmt.Errorf("record that packs %v are dropped: %w", dropped, err)
	}
	return dropped, nil // the others are tried again
}

// giveUpMissing gives up the records that the pack of a hot file lacks, because the file is about to be removed.
func (kp *keeper) giveUpMissing(file uint64) error {
	var open []catalog.Range
	kp.cfg.Ledger.Read(func(cat *catalog.Catalog) {
		f, _ := cat.File(file)
		open, _ = cat.MissingIn(f.Pack)
	})
	if len(open) == 0 {
		return nil
	}
	err := kp.decide(byKeeper, func(cat *catalog.Catalog) (catalog.Decision, error) {
		f, _ := cat.File(file)
		if open, _ = cat.MissingIn(f.Pack); len(open) == 0 {
			return nil, errOvertaken
		}
		return catalog.GivenUp{Records: open}, nil
	})
	if errors.Is(err, errOvertaken) {
		return nil
	}
	if err == nil {
		kp.event(Event{Action: Action{Kind: Recycle, File: file}, GivenUp: open})
	}
	return err
}
