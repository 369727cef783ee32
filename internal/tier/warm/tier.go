// Package warm hides the second tier: packs of segments, compressed, on the local disk. Callers see pack ids and
// offsets in a pack's contents. They do not see how packs are compressed, cached and kept open.
//
// A pack is the file warm/<id>.pack.zst, with the id as 16 hexadecimal digits. It holds the segments end to end, in the
// standard seekable format of zstd, in frames of about 128 KiB that decode independently. An added unit never spans two
// frames. A pack is written as .tmp, read back, and renamed when all of it is known to be on the disk. From then on it
// never changes. Other packages decide which packs should exist. Except for an unfinished .tmp, no file is removed here
// just because no decision about it was found.
//
// Concurrency: Write starts goroutines for its frames, and waits for them; so does Close for Expect. No lock is held
// while the disk or the codec is at work. All methods may be called at the same time. Readers wait for a frame that is
// being decoded. Drop and Repair wait for the leases of their pack. Writers of the first packs wait for the directory
// to be made. Nothing else waits.
package warm

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
)

// Dir is the directory of the packs below the store's.
const Dir = "warm"

const (
	packSuffix = ".pack.zst"
	tmpSuffix  = packSuffix + ".tmp"

	// DefaultCacheBytes is how many decoded bytes of packs are cached.
	DefaultCacheBytes = 16 << 20
	// DefaultTableBytes is how much memory the seek tables may take.
	DefaultTableBytes = 4 << 20
	// DefaultFrameBytes is about how much goes into a frame.
	DefaultFrameBytes = 128 << 10
)

var (
	// ErrClosed says that the tier has been closed.
	ErrClosed = errors.New("warm: closed")
	// ErrUnknown says that there is no such pack, or none any more.
	ErrUnknown = errors.New("warm: no such pack")
	// ErrView means that the tier was opened as a view, which changes nothing.
	ErrView = errors.New("warm: opened as a view")
)

// Config is what a tier is opened with.
type Config struct {
	FS         fsys.FS
	Packs      []packs.Known
	Next       uint64         // the id of the next pack: no pack with it or a higher one has been decided
	View       bool           // nothing is changed
	Cache      *packs.Cache   // when nil, one of CacheBytes and TableBytes
	CacheBytes int64          // DefaultCacheBytes when 0
	TableBytes int64          // DefaultTableBytes when 0
	FrameBytes int            // DefaultFrameBytes when 0
	Level      seekable.Level // Fastest when 0
}

// Problem is a pack that cannot be read, or a .tmp that cannot be removed.
type Problem struct {
	ID   uint64
	Name string
	Err  error // is fs.ErrNotExist when the pack is missing, packs.ErrDamaged when it has another length
}

// Stray is a file that is named like a pack but belongs to none.
type Stray struct {
	ID   uint64
	Size int64
}

// Found lists what Open found besides good packs.
type Found struct {
	Problems  []Problem
	Undecided []Stray // from a cut that was not decided; writing a pack with its id replaces it
	Dropped   []Stray // decided to be dropped; RemoveDropped removes them
}

// Tier is the packs of a store.
type Tier struct {
	cfg     Config
	fs      fsys.FS
	cache   *packs.Cache
	whole   bool // Open found no problem; never changes
	doubts  packs.Doubts
	onDoubt func() // see OnDoubt
	handles *fsys.HandlePool

	making chan struct{} // the token that guards made, and the making of the directory
	made   bool          // the directory exists durably

	mu struct {
		sync.Mutex
		closed  bool
		packs   map[uint64]*Pack
		retired map[uint64]*Pack // to be removed when no lease is left
		busy    map[uint64]bool  // being written or dropped
		strays  map[uint64]bool  // undecided files
		dropped map[uint64]bool  // files to be removed
		writers []*writer        // idle, with their memory

		hydrated map[uint64]bool // packs whose file is complete and waits for Adopt or Discard
	}
}

// Name returns the path of a pack below the store's directory.
func Name(id uint64) string { return packName(id) }

func packName(id uint64) string { return fmt.Sprintf("%s/%016x%s", Dir, id, packSuffix) }
func tmpName(id uint64) string  { return fmt.Sprintf("%s/%016x%s", Dir, id, tmpSuffix) }

// packID reads the id out of a name with this suffix.
func packID(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(name, suffix)
	if !ok || len(digits) != 16 || strings.ToLower(digits) != digits {
		return 0, false
	}
	id, err := strconv.ParseUint(digits, 16, 64)
	return id, err == nil && id != 0
}

// Open lists the directory and compares each pack with what was decided. A pack with a problem is reported, and the
// others are served.
func Open(cfg Config) (*Tier, Found, error) {
	if cfg.CacheBytes == 0 {
		cfg.CacheBytes = DefaultCacheBytes
	}
	if cfg.TableBytes == 0 {
		cfg.TableBytes = DefaultTableBytes
	}
	if cfg.FrameBytes == 0 {
		cfg.FrameBytes = DefaultFrameBytes
	}
	if cfg.Cache == nil {
		var err error
		if cfg.Cache, err = packs.NewCache(cfg.CacheBytes, cfg.TableBytes); err != nil {
			return nil, Found{}, err
		}
	}
	t := &Tier{cfg: cfg, fs: cfg.FS, cache: cfg.Cache, handles: fsys.NewHandlePool(maxHandles), making: make(chan struct{}, 1)}
	t.mu.packs, t.mu.busy, t.mu.retired = map[uint64]*Pack{}, map[uint64]bool{}, map[uint64]*Pack{}
	t.mu.strays, t.mu.dropped, t.mu.hydrated = map[uint64]bool{}, map[uint64]bool{}, map[uint64]bool{}
	entries, err := t.fs.List(Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, Found{}, fmt.Errorf("open the warm tier: %w", err)
	}
	t.made = err == nil && len(entries) > 0 // an empty directory may not be durable yet
	found := t.sort(entries)
	t.whole = len(found.Problems) == 0
	return t, found, nil
}

// sort assigns the files to the packs.
func (t *Tier) sort(entries []fsys.Entry) (found Found) {
	sizes := map[uint64]int64{}
	for _, e := range entries {
		if e.Dir {
			continue
		}
		if id, ok := packID(e.Name, tmpSuffix); ok && !t.cfg.View {
			if err := t.fs.Remove(tmpName(id)); err != nil {
				found.Problems = append(found.Problems, Problem{id, tmpName(id), err})
			}
		} else if id, ok := packID(e.Name, packSuffix); ok {
			sizes[id] = e.Size
		}
	}
	for _, k := range t.cfg.Packs {
		p := newPack(t, k)
		size, ok := sizes[k.ID]
		delete(sizes, k.ID)
		switch {
		case !ok:
			p.problem = fmt.Errorf("%s: %w", p.name, fs.ErrNotExist)
		case size != k.Size:
			p.problem = p.copy.WrongSize(size)
		}
		if p.problem != nil {
			found.Problems = append(found.Problems, Problem{k.ID, p.name, p.problem})
			t.doubts.Set(k.ID, true)
		}
		t.mu.packs[k.ID] = p
	}
	for id, size := range sizes {
		if id >= t.cfg.Next {
			t.mu.strays[id] = true
			found.Undecided = append(found.Undecided, Stray{id, size})
		} else {
			t.mu.dropped[id] = true
			found.Dropped = append(found.Dropped, Stray{id, size})
		}
	}
	byID := func(a, b Stray) int { return strings.Compare(packName(a.ID), packName(b.ID)) }
	slices.SortFunc(found.Undecided, byID)
	slices.SortFunc(found.Dropped, byID)
	return found
}

// Whole reports whether Open found no problem and no pack is in doubt.
func (t *Tier) Whole() bool { return t.whole && !t.doubts.Any() }

// Sound reports whether a pack is on the disk and is not known to be damaged.
func (t *Tier) Sound(id uint64) bool {
	_, err := t.Pack(id)
	return err == nil && !t.doubts.Has(id)
}

// Settled reports whether a pack was not Sound, and is not in doubt any more.
func (t *Tier) Settled(id uint64) bool { return t.doubts.Settled(id) }

// Doubt notes that a pack was seen to differ from what was written. Verify may clear the doubt.
func (t *Tier) Doubt(id uint64) { t.setDoubt(id, true) }

// Doubted lists the packs that are not Sound and should be, in the order of their ids.
func (t *Tier) Doubted() []uint64 { return t.doubts.All() }

// OnDoubt sets f to be called when another pack becomes Doubted. f must return soon, and must be set before the first
// read.
func (t *Tier) OnDoubt(f func()) { t.onDoubt = f }

func (t *Tier) setDoubt(id uint64, doubt bool) {
	known := t.doubts.Has(id)
	t.doubts.Set(id, doubt)
	if doubt && !known && t.onDoubt != nil {
		t.onDoubt()
	}
}

// Pack is the pack with this id. The error is ErrUnknown, ErrClosed, or the problem Open found with it.
func (t *Tier) Pack(id uint64) (*Pack, error) {
	p, err := t.pack(id)
	if err == nil && p.problem != nil {
		return nil, p.problem
	}
	return p, err
}

// pack returns the pack with this id, even if Open found a problem with it.
func (t *Tier) pack(id uint64) (*Pack, error) {
	t.mu.Lock()
	p, closed := t.mu.packs[id], t.mu.closed
	t.mu.Unlock()
	switch {
	case closed:
		return nil, ErrClosed
	case p == nil:
		return nil, fmt.Errorf("%s: %w", packName(id), ErrUnknown)
	}
	return p, nil
}

// SetAside renames the file of an undecided pack so that nothing replaces or removes it, and returns the new name. A
// view changes nothing.
func (t *Tier) SetAside(id uint64) (name string, err error) {
	name = fmt.Sprintf("%s/%016x.kept%s", Dir, id, packSuffix)
	if t.cfg.View {
		return name, nil
	}
	if err := t.fs.Rename(packName(id), name); err != nil {
		return "", fmt.Errorf("set %s aside: %w", packName(id), err)
	}
	t.mu.Lock()
	delete(t.mu.strays, id)
	t.mu.Unlock()
	if err := t.fs.SyncDir(Dir); err != nil {
		return "", fmt.Errorf("sync %s: %w", Dir, err)
	}
	return name, nil
}

// RemoveDropped removes the files of packs that were decided to be dropped: those that Open found, and those that a
// Drop could not remove.
func (t *Tier) RemoveDropped() error {
	if t.cfg.View {
		return ErrView
	}
	t.mu.Lock()
	closed := t.mu.closed
	ids := make([]uint64, 0, len(t.mu.dropped))
	for id := range t.mu.dropped {
		if !closed && !t.mu.busy[id] {
			ids = append(ids, id)
			t.mu.busy[id] = true // no pack is written under a name that is about to be removed
		}
	}
	t.mu.Unlock()
	if closed {
		return ErrClosed
	}
	if len(ids) == 0 {
		return nil
	}
	slices.Sort(ids)
	all := slices.Clone(ids)
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, id := range all {
			delete(t.mu.busy, id)
		}
	}()
	var failed error
	gone := ids[:0]
	for _, id := range ids {
		if err := t.fs.Remove(packName(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, fmt.Errorf("remove %s: %w", packName(id), err))
			continue
		}
		gone = append(gone, id)
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		return errors.Join(failed, fmt.Errorf("sync %s: %w", Dir, err))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range gone {
		delete(t.mu.dropped, id)
	}
	return failed
}

// Close ends the tier, and waits only for frames that are being decoded ahead. A running read ends with ErrClosed, even
// if it has read its bytes. A pack that is being written is not finished.
func (t *Tier) Close() error {
	t.mu.Lock()
	t.mu.closed = true
	all := slices.AppendSeq(slices.Collect(maps.Values(t.mu.packs)), maps.Values(t.mu.retired))
	t.mu.writers = nil
	t.mu.Unlock()
	for _, p := range all {
		p.shut()
	}
	t.cache.Clear()
	return nil
}

func (t *Tier) isClosed() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.closed
}
