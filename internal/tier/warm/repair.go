package warm

import (
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// Repair puts a whole file in the place of a pack that lies here and is not Sound, from bytes that lie elsewhere, as Hydrate
// makes one. The old file stays until the new one is known to be on the disk, and after an error it is there as it was, or the
// new one is. Whoever reads in the pack goes on in the new file. It waits for reads that are at work in the old one, and for
// nothing else.
func (t *Tier) Repair(k packs.Known, sum [32]byte, pass Pass, fetch func(put func(b []byte) error) error) error {
	if err := t.repair(k, sum, pass, fetch); err != nil {
		return fmt.Errorf("repair %s: %w", packName(k.ID), err)
	}
	return nil
}

func (t *Tier) repair(k packs.Known, sum [32]byte, pass Pass, fetch func(put func(b []byte) error) error) (err error) {
	pw, err := t.beginRepair(k.ID, pass)
	if err != nil {
		return err
	}
	defer func() { t.end(k.ID, pw, err == nil) }()
	if err := t.bring(pw, k, sum, fetch); err != nil {
		return err
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		return fmt.Errorf("sync %s: %w", Dir, err) // which file a crash leaves is not known, and either may be there
	}
	t.mu.Lock()
	old := t.mu.packs[k.ID]
	if t.mu.closed {
		t.mu.Unlock()
		return ErrClosed
	}
	t.mu.packs[k.ID] = newPack(t, k)
	t.mu.Unlock()
	old.Retire()
	<-old.Ended()
	old.shut()
	old.copy.Forget()
	t.doubts.Set(k.ID, false) // reads in the old file may have set it until now
	return nil
}

// RepairTable is Repair for a pack of which only the seek table is damaged: that is made anew from its frames. It is packs.ErrDamaged or
// seekable.ErrDamaged if more is damaged.
func (t *Tier) RepairTable(k packs.Known, sum [32]byte, pass Pass) error {
	return t.Repair(k, sum, pass, func(put func(b []byte) error) error {
		p, err := t.Pack(k.ID) // it stays, because its id is claimed
		if err != nil {
			return err
		}
		return seekable.WithNewTable(p.Stored(), k.Size, put)
	})
}

// beginRepair claims the id of a pack that lies here and is not Sound. Nobody drops it meanwhile: who would is told that it is unknown.
func (t *Tier) beginRepair(id uint64, pass Pass) (*writer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.cfg.View:
		return nil, ErrView
	case t.mu.closed:
		return nil, ErrClosed
	case t.mu.packs[id] == nil || t.mu.busy[id]:
		return nil, ErrUnknown
	case t.mu.packs[id].problem == nil && !t.doubts.Has(id):
		return nil, fmt.Errorf("it is whole: %w", fs.ErrExist)
	}
	return t.writerLocked(id, pass)
}

// Encode is a fetch for Hydrate and Repair that makes the file as Write did, of the same units. That it becomes the same is not
// certain: another version of the codec may make other bytes, which is packs.ErrDamaged there. Packs of format 1 have no note of
// places: they are plain.
func (t *Tier) Encode(plain bool, build func(add func(unit []byte) error) error) (fetch func(put func(b []byte) error) error) {
	return func(put func(b []byte) error) error {
		t.mu.Lock()
		w, err := t.takeLocked()
		t.mu.Unlock()
		if err != nil {
			return err
		}
		if err := w.encode(build, plain, put); err != nil {
			return err
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.keepLocked(w)
		return nil
	}
}
