package warm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// Pack is one pack. It is read under a lease.
type Pack struct {
	// ID is the number of the pack, from which its names are made.
	ID uint64

	*packs.Leases // the file stays until all leases are given back
	tier          *Tier
	name          string
	known         packs.Known
	copy          *packs.Copy
	problem       error       // why it cannot be read at all; set by Open only
	back          time.Time   // when it was hydrated, zero if not in this life; under the tier's mutex
	unread        atomic.Bool // see HasBadSector

	mu struct {
		sync.Mutex
		handle *fsys.Handle // nil when closed; opened when it is needed
		shut   bool         // nothing is opened any more
	}
}

func newPack(t *Tier, k packs.Known) *Pack {
	p := &Pack{ID: k.ID, tier: t, name: packName(k.ID), known: k, Leases: packs.NewLeases()}
	p.copy = t.cache.Copy(p.name, k, stored{p}, seekable.TailBytes)
	return p
}

// Name returns the path of the pack below the store's directory.
func (p *Pack) Name() string { return p.name }

// Size is the length of what the pack holds, which is what ReadAt reads.
func (p *Pack) Size() int64 { return p.known.Raw }

// ReadAt reads the pack's contents, as if they were a file of Size bytes. The caller holds a lease. Frames that b
// covers completely are decoded into b. Other frames are decoded once and cached. If a frame is damaged, the error is a
// *packs.DamageError, and the n bytes before the frame are right.
func (p *Pack) ReadAt(b []byte, off int64) (n int, err error) {
	if p.problem != nil && off >= 0 {
		return 0, p.problem
	}
	n, err = p.copy.ReadAt(context.Background(), b, off)
	if p.isShut() {
		return 0, p.gone()
	}
	return n, err
}

// Expect has the next part of a scan decoded on other processors. The caller holds a lease.
func (p *Pack) Expect(off, length int64) { p.copy.Expect(off, length) }

// HasBadSector reports whether the disk has failed to read a sector of the file in this life. A later read may succeed.
func (p *Pack) HasBadSector() bool { return p.unread.Load() }

// Stored reads the file of the pack as it is. The caller has a lease.
func (p *Pack) Stored() io.ReaderAt { return file{p} }

type file struct{ *Pack }

func (f file) ReadAt(b []byte, off int64) (int, error) {
	h, err := f.use()
	if err != nil {
		return 0, err
	}
	defer func() { _ = h.Done() }() // it is only read from
	return h.ReadAt(b, off)
}

// stored supplies the bytes of a pack's file.
type stored struct{ *Pack }

func (s stored) Size(context.Context) (int64, error) {
	h, err := s.use()
	if err != nil {
		return 0, err
	}
	defer func() { _ = h.Done() }() // it is only read from
	size, err := h.Size()
	if err != nil {
		return 0, fmt.Errorf("%s: %w", s.name, err)
	}
	return size, nil
}

func (s stored) ReadStored(ctx context.Context, b []byte, off int64) error {
	if ctx.Err() != nil {
		return ctxerr.Error(ctx)
	}
	h, err := s.use()
	if err != nil {
		return err
	}
	defer func() { _ = h.Done() }() // it is only read from
	n, lost, err := fsys.Salvage(h.File, b, off)
	if lost {
		s.unread.Store(true)
		s.tier.Doubt(s.ID)
	}
	if n == len(b) {
		return nil
	}
	s.tier.Doubt(s.ID)
	if err == nil || errors.Is(err, io.EOF) {
		return fmt.Errorf("the file ends at %d: %w", off+int64(n), packs.ErrDamaged)
	}
	return fmt.Errorf("%s: read at %d: %w", s.name, off, err)
}

func (s stored) ReadFrame(ctx context.Context, b []byte, _ *seekable.Table, f seekable.Frame, _ int) error {
	return s.ReadStored(ctx, b, f.StoredOff)
}

// Suspect marks the pack as doubted. It returns false, because reading the disk again would give the same wrong bytes.
func (s stored) Suspect(int64, int64) bool {
	s.tier.Doubt(s.ID)
	return false
}

func (p *Pack) isShut() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.shut
}

// Drop removes a pack whose removal was decided, or the file of an undecided pack. It refuses new leases and waits for
// the existing ones. Then it removes the file and syncs the directory. After an error the pack is gone all the same,
// and RemoveDropped tries again to remove the file.
func (t *Tier) Drop(id uint64) error {
	ended, err := t.Retire(id)
	if err != nil {
		return err
	}
	<-ended
	return t.Remove(id)
}

// Retire is the first half of Drop: it refuses new leases. ended is closed when all existing leases are given back.
// Remove is the second half.
func (t *Tier) Retire(id uint64) (ended <-chan struct{}, err error) {
	if t.cfg.View {
		return nil, ErrView
	}
	t.mu.Lock()
	p := t.mu.packs[id]
	unknown := p == nil && !t.mu.strays[id] || t.mu.busy[id]
	closed := t.mu.closed
	if !closed && !unknown {
		delete(t.mu.packs, id)
		delete(t.mu.strays, id)
		t.mu.busy[id] = true
		if p != nil {
			t.mu.retired[id] = p
		}
	}
	t.mu.Unlock()
	switch {
	case closed:
		return nil, ErrClosed
	case unknown:
		return nil, fmt.Errorf("drop %s: %w", packName(id), ErrUnknown)
	case p == nil:
		none := make(chan struct{})
		close(none)
		return none, nil
	}
	p.Retire()
	return p.Ended(), nil
}

// Remove removes the files of retired packs that have no leases left, and syncs the directory. After an error
// RemoveDropped tries again.
func (t *Tier) Remove(ids ...uint64) error {
	if len(ids) == 0 {
		return nil // a store that was restored may have no directory yet
	}
	t.mu.Lock()
	var all []*Pack
	for _, id := range ids {
		if p := t.mu.retired[id]; p != nil {
			all = append(all, p)
			delete(t.mu.retired, id)
		}
	}
	t.mu.Unlock()
	for _, p := range all {
		p.shut()
		p.copy.ForgetPack()
	}
	err := t.remove(ids...)
	for _, id := range ids {
		t.doubts.Set(id, false) // a later hydration makes a new file
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		delete(t.mu.busy, id)
		if err != nil {
			t.mu.dropped[id] = true
		}
	}
	return err
}

// remove removes the files of packs. A missing file is no error.
func (t *Tier) remove(ids ...uint64) (failed error) {
	for _, id := range ids {
		if err := t.fs.Remove(packName(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, fmt.Errorf("remove %s: %w", packName(id), err))
		}
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		return errors.Join(failed, fmt.Errorf("sync %s: %w", Dir, err))
	}
	return failed
}

// Left returns the ids of the files that belong to no pack, in order.
func (t *Tier) Left() []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	ids := slices.AppendSeq(slices.Collect(maps.Keys(t.mu.strays)), maps.Keys(t.mu.dropped))
	slices.Sort(ids)
	return ids
}

// RemoveLeft removes all files that belong to no pack: undecided packs of earlier lives, and files whose removal
// failed.
func (t *Tier) RemoveLeft() error {
	t.mu.Lock()
	strays := slices.Sorted(maps.Keys(t.mu.strays))
	t.mu.Unlock()
	for _, id := range strays {
		if err := t.Drop(id); err != nil && !errors.Is(err, ErrUnknown) { // ErrUnknown: the file is being replaced
			return err
		}
	}
	return t.RemoveDropped()
}
