package warm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// Repair replaces the file of a local pack that is not Sound. It makes the new file from fetched bytes, as Hydrate
// does. The old file stays until the new one is known to be on the disk. After an error, either the unchanged old file
// or the new one is there. Readers of the pack continue in the new file. Repair waits only for running reads of the old
// file.
func (t *Tier) Repair(k packs.Known, sum [32]byte, pass Pass, fetch Fetch) error {
	if err := t.repair(k, sum, pass, fetch); err != nil {
		return fmt.Errorf("repair %s: %w", packName(k.ID), err)
	}
	return nil
}

func (t *Tier) repair(k packs.Known, sum [32]byte, pass Pass, fetch Fetch) (err error) {
	pw, err := t.beginRepair(k.ID, pass)
	if err != nil {
		return err
	}
	defer func() { t.end(k.ID, pw, err == nil) }()
	if err := t.bring(pw, k, sum, fetch); err != nil {
		return err
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		return fmt.Errorf("sync %s: %w", Dir, err) // a crash may leave either file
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

// RepairAlone is Repair without another copy. It undoes the change of a single byte, which the pack's checksum locates,
// or else rebuilds the seek table from the frames. If more is damaged, or the file is gone or busy, it
// returns false. After an error, another attempt may succeed.
func (t *Tier) RepairAlone(k packs.Known, sum [32]byte, pass Pass) (repaired bool, err error) {
	p, err := t.Pack(k.ID)
	if err == nil { // each Repair fails if the pack was dropped or replaced since
		own := FromFile(salvaged{p}, k.Size)
		err = t.Repair(k, sum, pass, own)
		if corrected := own.Corrected(err); corrected != nil {
			err = t.Repair(k, sum, pass, corrected)
		} else if errors.Is(err, packs.ErrDamaged) {
			err = t.Repair(k, sum, pass, func(put func(b []byte) error) error {
				return seekable.WithNewTable(salvaged{p}, k.Size, put)
			})
		}
	}
	for _, refusal := range []error{packs.ErrDamaged, seekable.ErrDamaged, fs.ErrNotExist, errWhole, ErrUnknown} {
		if errors.Is(err, refusal) {
			return false, nil
		}
	}
	return err == nil, err
}

// salvaged reads the file of a pack, with zeros in place of bad sectors.
type salvaged struct{ *Pack }

func (s salvaged) ReadAt(b []byte, off int64) (int, error) {
	if err := stored(s).ReadStored(context.Background(), b, off); err != nil {
		return 0, err
	}
	return len(b), nil
}

var errWhole = fmt.Errorf("it is whole: %w", fs.ErrExist)

// beginRepair reserves the id of a local pack that is not Sound. Until the repair ends, Drop returns ErrUnknown for it.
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
		return nil, errWhole
	}
	return t.writerLocked(id, pass)
}

// Encode returns a fetch for Hydrate and Repair that makes the file from the same units as Write did. Another version
// of the codec may produce other bytes, which Hydrate and Repair report as packs.ErrDamaged. plain is for packs of
// format 1, which have no note of places.
func (t *Tier) Encode(plain bool, build func(add func(unit []byte) error) error) Fetch {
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
