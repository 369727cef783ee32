package warm

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// CameBack notes that a local pack has just been hydrated.
func (t *Tier) CameBack(id uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.mu.packs[id]; p != nil {
		p.back = time.Now()
	}
}

// BackSince returns when a local pack was hydrated, or the zero time if that was not in this life.
func (t *Tier) BackSince(id uint64) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.mu.packs[id]; p != nil {
		return p.back
	}
	return time.Time{}
}

// Hydrate makes the file of a decided pack that is not on the disk. fetch puts its bytes in order. Size, checksum and
// hash must be those that were decided, and the file is read back and compared after its sync. On a mismatch the error
// is packs.ErrDamaged. Afterwards the file is durable under its name, but cannot be read yet. Once the hydration is
// decided, Adopt makes the pack readable. Otherwise Discard removes the file. pass is called between the parts of the
// file.
//
// After an error there is no such file and no .tmp, unless the disk refuses the removal.
func (t *Tier) Hydrate(k packs.Known, sum [32]byte, pass Pass, fetch Fetch) error {
	if err := t.hydrate(k, sum, pass, fetch); err != nil {
		return fmt.Errorf("hydrate %s: %w", packName(k.ID), err)
	}
	return nil
}

func (t *Tier) hydrate(k packs.Known, sum [32]byte, pass Pass, fetch Fetch) (err error) {
	pw, err := t.begin(k.ID, pass)
	if err != nil {
		return err
	}
	defer func() { t.endHydrate(k.ID, pw, err == nil) }()
	if err := t.bring(pw, k, sum, fetch); err != nil {
		return err
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		_ = t.fs.Remove(packName(k.ID)) // if this fails, the file counts as dropped at the next Open
		return fmt.Errorf("sync %s: %w", Dir, err)
	}
	return nil
}

// bring writes the file of a pack as .tmp, and renames it when all of it is known to be on the disk. Until then, an
// existing file with the pack's name stays.
func (t *Tier) bring(pw *writer, k packs.Known, sum [32]byte, fetch Fetch) error {
	if err := t.makeDir(); err != nil {
		return err
	}
	err := t.fs.Remove(tmpName(k.ID))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err = pw.receive(t.fs, tmpName(k.ID), k, sum, fetch); err == nil && t.isClosed() {
		err = ErrClosed
	}
	if err == nil {
		err = t.fs.Rename(tmpName(k.ID), packName(k.ID))
	}
	if err != nil {
		_ = t.fs.Remove(tmpName(k.ID)) // if this fails, the next Open removes it
	}
	return err
}

// Away reports whether a pack that was decided neither lies here nor is being written or dropped.
func (t *Tier) Away(id uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.packs[id] == nil && !t.mu.busy[id] && !t.mu.hydrated[id]
}

// Adopt makes a hydrated pack readable.
func (t *Tier) Adopt(k packs.Known) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.mu.closed:
		return fmt.Errorf("adopt %s: %w", packName(k.ID), ErrClosed)
	case !t.mu.hydrated[k.ID]:
		return fmt.Errorf("adopt %s: %w", packName(k.ID), ErrUnknown)
	}
	delete(t.mu.hydrated, k.ID)
	t.mu.packs[k.ID] = newPack(t, k)
	return nil
}

// Discard removes the file of a pack whose hydration was not decided. After an error RemoveDropped tries again.
func (t *Tier) Discard(id uint64) error {
	t.mu.Lock()
	known := t.mu.hydrated[id] && !t.mu.closed
	if known {
		delete(t.mu.hydrated, id)
		t.mu.busy[id] = true
	}
	t.mu.Unlock()
	if !known {
		return fmt.Errorf("discard %s: %w", packName(id), ErrUnknown)
	}
	err := t.remove(id)
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.busy, id)
	if err != nil {
		t.mu.dropped[id] = true
	}
	return err
}

// endHydrate releases the id, or keeps it for Adopt or Discard. A hydrated pack never seems Away in between.
func (t *Tier) endHydrate(id uint64, w *writer, good bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(id, w, good)
	if good {
		t.mu.hydrated[id] = true
	} else {
		t.mu.dropped[id] = true // a file may be left if its removal failed
	}
}

// receive makes the whole file, durable and compared with what was decided.
func (w *writer) receive(fsy fsys.FS, name string, k packs.Known, sum [32]byte, fetch Fetch) (err error) {
	w.w, w.sent, w.err, w.gather = Written{}, 0, nil, w.gather[:0]
	w.sum.Reset()
	if w.file, err = fsy.Create(name); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, w.file.Close())
		w.file = nil
	}()
	err = fetch(func(b []byte) error {
		if w.w.Size+int64(len(b)) > k.Size {
			return fmt.Errorf("more than its %d bytes came: %w", k.Size, packs.ErrDamaged)
		}
		for piece := range slices.Chunk(b, pieceBytes) {
			if err := errors.Join(w.put(piece), w.pass.next(len(piece))); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	w.sum.Sum(w.w.Hash[:0])
	if w.w.Size != k.Size || w.w.Checksum != k.Checksum || w.w.Hash != sum {
		return &mismatchError{w.w.Size, w.w.Checksum, k}
	}
	if err := w.file.Sync(); err != nil {
		return err
	}
	table, err := seekable.ReadTable(w.file, w.w.Size, seekable.TailBytes)
	if err != nil {
		return err
	}
	w.w.Raw, w.w.Frames = k.Raw, table.Len()
	return w.readBack()
}
