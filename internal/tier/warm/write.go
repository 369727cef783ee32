package warm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io/fs"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/seekable"
	"github.com/aof2/aof/internal/segment"
)

// pieceBytes is how many bytes of a file are sent to the disk, or read back, at a time.
const pieceBytes = 256 << 10

// Written is a pack that is complete on the disk.
type Written struct {
	Size     int64    // of the file
	Raw      int64    // of the uncompressed contents
	Checksum uint64   // CRC64-NVME of the file
	Hash     [32]byte // SHA-256 of the file
	Frames   int
}

// writer makes one pack after another with the same memory.
type writer struct {
	level   seekable.Level
	encoder *seekable.Encoder
	checker *seekable.Checker
	target  int
	out     func(b []byte) error // takes the next bytes of the file
	gather  []byte               // units that share the next frame
	within  packs.Places         // of the records in gather
	frames  []packs.Places       // of the records in each earlier frame, in order
	back    []byte

	calm  func() bool // reports whether the other processors are idle; nil means never
	ahead []*frame    // frames in progress, in order; until they end, only they use encoder and out
	spare []*frame    // idle frames, kept for their memory

	file fsys.File
	sum  hash.Hash
	pass Pass
	w    Written
	sent int64 // bytes that are on their way to the disk
	err  error
}

// Pass lets other goroutines have their turn. It is called between two steps that keep a disk or a processor busy,
// usually for less than a millisecond each, with the size of the next step. An error from it ends the work. A nil Pass
// never waits.
type Pass func(bytes int) error

func (p Pass) next(bytes int) error {
	if p == nil {
		return nil
	}
	return p(bytes)
}

// Write makes a pack. build adds the units in order. A unit must stay valid until add returns, and lies in one frame.
// An empty unit ends the current frame. Every frame is decoded again and compared, and the file is read back and
// compared after its sync. Afterwards the pack can be read. If its decision is refused, Drop removes it. While build
// runs, it must give way to other goroutines itself; after that, pass does. While calm returns true, frames are
// compressed on all processors. If calm is nil, they never are.
//
// After an error there is no such pack and no .tmp, unless the disk refuses the removal. No write is retried: the next
// Write begins a new file. A pack that exists is not written again.
func (t *Tier) Write(id uint64, pass Pass, calm func() bool, build func(add func(unit []byte) error) error) (w Written, err error) {
	pw, err := t.begin(id, pass)
	if err != nil {
		return Written{}, fmt.Errorf("write %s: %w", packName(id), err)
	}
	pw.calm = calm
	defer func() { t.end(id, pw, err == nil) }()
	if err := t.makeDir(); err != nil {
		return Written{}, fmt.Errorf("write %s: %w", packName(id), err)
	}
	if err := t.fs.Remove(tmpName(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Written{}, fmt.Errorf("write %s: %w", packName(id), err)
	}
	if w, err = pw.write(t.fs, tmpName(id), build); err == nil && t.isClosed() {
		err = ErrClosed
	}
	if err == nil {
		err = t.fs.Rename(tmpName(id), packName(id))
	}
	if err != nil {
		_ = t.fs.Remove(tmpName(id)) // if this fails, the next Open removes it
		return Written{}, fmt.Errorf("write %s: %w", packName(id), err)
	}
	if err := t.fs.SyncDir(Dir); err != nil {
		_ = t.fs.Remove(packName(id)) // if this fails, the file is undecided, and the next Write replaces it
		return Written{}, fmt.Errorf("write %s: sync %s: %w", packName(id), Dir, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return Written{}, fmt.Errorf("write %s: %w", packName(id), ErrClosed)
	}
	t.mu.packs[id] = newPack(t, packs.Known{ID: id, Size: w.Size, Raw: w.Raw, Checksum: w.Checksum})
	delete(t.mu.strays, id)
	return w, nil
}

// begin reserves the id of a pack that is not on the disk, and returns a writer. If the file of a removed pack with
// this id is left over, it will be replaced.
func (t *Tier) begin(id uint64, pass Pass) (*writer, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.cfg.View:
		return nil, ErrView
	case t.mu.closed:
		return nil, ErrClosed
	case id == 0 || t.mu.packs[id] != nil || t.mu.busy[id]:
		return nil, fmt.Errorf("the id is taken: %w", fs.ErrExist)
	case t.mu.hydrated[id]:
		return nil, fmt.Errorf("it waits to be adopted: %w", fs.ErrExist)
	}
	return t.writerLocked(id, pass)
}

// writerLocked returns a writer, and reserves the id until end is called.
func (t *Tier) writerLocked(id uint64, pass Pass) (*writer, error) {
	w, err := t.takeLocked()
	if err != nil {
		return nil, err
	}
	w.pass = pass
	t.mu.busy[id] = true
	return w, nil
}

// takeLocked returns the kept writer, or a new one. A writer's memory costs more than writing most packs.
func (t *Tier) takeLocked() (*writer, error) {
	if n := len(t.mu.writers); n > 0 {
		w := t.mu.writers[n-1]
		t.mu.writers = t.mu.writers[:n-1]
		return w, nil
	}
	return newWriter(t.cfg.Level, t.cfg.FrameBytes)
}

// keepLocked keeps one writer for the next pack. It clears the last user's callbacks, which belong to one goroutine.
func (t *Tier) keepLocked(w *writer) {
	w.pass, w.calm = nil, nil
	if len(t.mu.writers) == 0 && !t.mu.closed {
		t.mu.writers = append(t.mu.writers, w)
	}
}

// end releases the id. If good, the writer is kept for the next pack, and the new file has replaced any leftover file
// that could not be removed.
func (t *Tier) end(id uint64, w *writer, good bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.endLocked(id, w, good)
}

func (t *Tier) endLocked(id uint64, w *writer, good bool) {
	delete(t.mu.busy, id)
	if good {
		delete(t.mu.dropped, id)
		t.keepLocked(w)
	}
}

// makeDir makes the directory durable before the first file is in it. If that fails, the directory is removed, so that
// the next attempt makes it anew and does not trust this one. The token keeps other writers from trusting it meanwhile.
func (t *Tier) makeDir() error {
	t.making <- struct{}{}
	defer func() { <-t.making }()
	if t.made {
		return nil
	}
	if err := t.fs.Mkdir(Dir); err != nil {
		return err
	}
	if err := t.fs.SyncDir("."); err != nil {
		_ = t.fs.Remove(Dir)
		return fmt.Errorf("sync the store's directory: %w", err)
	}
	t.made = true
	return nil
}

func newWriter(level seekable.Level, target int) (*writer, error) {
	e, err := seekable.NewEncoder(level)
	if err != nil {
		return nil, err
	}
	c, err := seekable.NewChecker()
	if err != nil {
		return nil, err
	}
	return &writer{level: level, encoder: e, checker: c, target: target, sum: sha256.New()}, nil
}

// write makes the whole file, durable and compared.
func (w *writer) write(fs fsys.FS, name string, build func(add func(unit []byte) error) error) (_ Written, err error) {
	w.w, w.sent = Written{}, 0
	w.sum.Reset()
	if w.file, err = fs.Create(name); err != nil {
		return Written{}, err
	}
	defer func() {
		err = errors.Join(err, w.file.Close())
		w.file = nil
	}()
	err = w.encode(build, false, w.put)
	if err == nil {
		err = w.file.Sync()
	}
	if err == nil {
		err = w.readBack()
	}
	w.sum.Sum(w.w.Hash[:0])
	return w.w, err
}

// encode makes the bytes of a file. A plain one has no note of places.
func (w *writer) encode(build func(add func(unit []byte) error) error, plain bool, out func(b []byte) error) error {
	w.out, w.err, w.gather = out, nil, w.gather[:0]
	w.within, w.frames = packs.Places{}, w.frames[:0]
	if err := w.encoder.Reset(); err != nil {
		return err
	}
	defer func() { _ = w.catchUp(0) }() // frames remain only after an earlier error
	if err := build(w.add); err != nil {
		return err
	}
	if err := errors.Join(w.flush(), w.catchUp(0)); err != nil {
		return err
	}
	var note []byte
	if !plain {
		note = packs.AppendPlaces(nil, w.frames)
	}
	end, err := w.encoder.EndWith(note)
	if err != nil {
		return err
	}
	return out(end)
}

// add takes the next unit. Units share a frame until it has about the target size. A longer unit gets its own frame.
func (w *writer) add(unit []byte) error {
	if w.err == nil && len(w.gather) > 0 && (len(w.gather)+len(unit) > w.target || len(unit) == 0) {
		w.err = w.flush()
	}
	if w.err != nil || len(unit) == 0 {
		return w.err
	}
	first, last := segment.PlacesIn(unit)
	w.within = w.within.With(packs.Places{First: first, Last: last})
	if len(unit) >= w.target {
		w.err = w.frame(unit)
		return w.err
	}
	w.gather = append(w.gather, unit...)
	return nil
}

// flush makes a frame of the units that were gathered.
func (w *writer) flush() error {
	if w.err == nil && len(w.gather) > 0 {
		w.err = w.frame(w.gather)
		w.gather = w.gather[:0]
	}
	return w.err
}

// largestAhead is the largest frame that is compressed in parallel. Each such frame takes memory for a copy, and three
// times as much again.
const largestAhead = 1 << 20

// frame compresses, compares and writes a frame, or hands it to a goroutine while the next frames are made.
func (w *writer) frame(src []byte) error {
	w.frames, w.within = append(w.frames, w.within), packs.Places{}
	if w.calm != nil && mostAhead() > 1 && len(src) <= largestAhead && w.calm() {
		return w.begin(src)
	}
	err := w.catchUp(0)
	if err != nil {
		return err
	}
	stored, err := w.encoder.Frame(src)
	if err == nil {
		err = w.checker.Check(stored, src)
	}
	if err == nil {
		err = w.emit(src, stored)
	}
	return err
}

// put writes the next bytes of the file, and sends them to the disk in small parts. One sync of the whole file would
// hold up the journal's syncs for as long as it takes.
func (w *writer) put(b []byte) error {
	if _, err := w.file.WriteAt(b, w.w.Size); err != nil {
		return err
	}
	if n := w.w.Size + int64(len(b)) - w.sent; n >= pieceBytes {
		if err := w.file.WriteBack(w.sent, n); err != nil {
			return err
		}
		w.sent += n
	}
	w.w.Size += int64(len(b))
	w.w.Checksum = segment.Checksum(w.w.Checksum, b)
	w.sum.Write(b) // a hash's Write returns no error
	return nil
}

// readBack reads the synced file from the disk and compares it with what was written.
func (w *writer) readBack() error {
	if err := w.file.DropCache(); err != nil {
		return err
	}
	if size, err := w.file.Size(); err != nil || size != w.w.Size {
		return errors.Join(err, fmt.Errorf("%d bytes on the disk where %d were written: %w", size, w.w.Size, packs.ErrDamaged))
	}
	if w.back == nil {
		w.back = make([]byte, pieceBytes)
	}
	sum := uint64(0)
	for off := int64(0); off < w.w.Size; {
		b := w.back[:min(int64(len(w.back)), w.w.Size-off)]
		if err := w.pass.next(len(b)); err != nil {
			return err
		}
		if _, err := w.file.ReadAt(b, off); err != nil {
			return fmt.Errorf("read back at %d: %w", off, err)
		}
		sum = segment.Checksum(sum, b)
		off += int64(len(b))
	}
	if sum != w.w.Checksum {
		return fmt.Errorf("what was read back is not what was written: %w", packs.ErrDamaged)
	}
	table, err := seekable.ReadTable(w.file, w.w.Size, seekable.TailBytes)
	if err != nil {
		return err
	}
	if table.Size() != w.w.Raw || table.Len() != w.w.Frames {
		return fmt.Errorf("the table speaks of %d frames, %d bytes; %d and %d were written: %w",
			table.Len(), table.Size(), w.w.Frames, w.w.Raw, packs.ErrDamaged)
	}
	_, err = packs.ReadPlaces(w.file, table)
	return err
}
