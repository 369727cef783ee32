package read

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/segment"
)

// FileState is where a hot file is in its life.
type FileState uint8

// The states, in the order of a file's life.
const (
	StatePrepared FileState = iota + 1 // header written, no frame yet
	StateOpen                          // the journal writes to it
	StateRolled                        // complete: a successor names its end
	StateSealed                        // immutable, with run index and footer
	StateMissing                       // it should be there and is not
)

// File is a hot file, or a segment in a pack, which readers treat as a sealed file. Its identity never changes, and its
// state only advances.
type File struct {
	ID      uint64
	Nonce   uint64           // of its frames. It is set before the first of them is read
	Pool    *fsys.HandlePool // may close the file between two reads; nil keeps it open. Set before the first read
	InPacks bool             // the file is missing, and packs have all of its needed records; never changes

	// Salvages says that a bad sector reads as zeros in every state of the file. It is set before the first read.
	Salvages bool

	// Correction is applied to every read. It is nil for an intact file, and is set before the file has readers.
	Correction *segment.Correction

	fs     fsys.FS
	name   string
	body   Body // the bytes of a segment, which has no file of its own; nil for a hot file
	remote bool // the segment is on another machine
	state  atomic.Uint32
	end    atomic.Int64 // where its data ends, as far as it is durable
	size   atomic.Int64
	live   live

	told    atomic.Bool   // it was reported that the file is damaged and its pack is read instead
	unread  atomic.Bool   // the file has a bad sector
	leases  atomic.Int64  // readers at work, plus one until retired
	retired chan struct{} // closed when the last lease of a retired file is back

	handle atomic.Pointer[fsys.Handle] // nil when closed; reopened when needed
	shut   atomic.Bool                 // nothing is opened any more; written under mu

	mu struct {
		sync.Mutex
		footer *segment.Footer
	}
}

// NewFile makes a hot file, which is opened when it is first used.
func NewFile(fs fsys.FS, name string, id, nonce uint64, state FileState) *File {
	f := &File{ID: id, Nonce: nonce, fs: fs, name: name, retired: make(chan struct{})}
	f.SetState(state)
	f.leases.Store(1)
	return f
}

// Name is where the file is below the store's directory.
func (f *File) Name() string { return f.name }

// State is where the file is in its life.
func (f *File) State() FileState { return FileState(f.state.Load()) }

// SetState advances the file's state.
func (f *File) SetState(s FileState) { f.state.Store(uint32(s)) }

// End is where the durable data of the file ends.
func (f *File) End() int64 { return f.end.Load() }

// SetEnd says up to where the data of the file is durable.
func (f *File) SetEnd(end int64) { f.end.Store(end) }

// Size is the length of the file.
func (f *File) Size() int64 { return f.size.Load() }

// SetSize says how long the file is now.
func (f *File) SetSize(size int64) { f.size.Store(size) }

// Acquire takes a lease: until Release, the file is neither renamed nor changed. It returns false if the file has been
// given up.
func (f *File) Acquire() bool {
	if f.body != nil {
		return f.body.Acquire()
	}
	for {
		n := f.leases.Load()
		if n == 0 {
			return false
		}
		if f.leases.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release gives a lease back.
func (f *File) Release() {
	if f.body != nil {
		f.body.Release()
		return
	}
	if f.leases.Add(-1) == 0 {
		close(f.retired)
	}
}

// Retire gives back the file's own lease and waits for those of readers. No new
// ones are given afterwards.
func (f *File) Retire() {
	f.Release()
	<-f.retired
}

// ReadAt reads from the file. Sealed files are opened when first read. If Close is called during a read, the read
// returns ErrClosed, even if it succeeded. The store's lock may be free by then, and another process may have recycled
// the file and written to it.
func (f *File) ReadAt(p []byte, off int64) (int, error) { return f.readAt(p, off, f.Salvages) }

func (f *File) readAt(p []byte, off int64, salvage bool) (int, error) {
	if f.body != nil {
		return f.body.ReadAt(p, off)
	}
	h, err := f.Use()
	if err != nil {
		return 0, err
	}
	n, err := f.read(h.File, p, off, salvage)
	_ = h.Done() // an error in closing does not affect the bytes read
	f.Correction.Apply(p[:n], off)
	if f.shut.Load() {
		return 0, f.whyShut()
	}
	if errors.Is(err, io.EOF) && f.State() == StateSealed {
		if end := int(min(int64(len(p)), f.Size()-off)); end > n { // truncated: the lost bytes are damage
			clear(p[n:end])
			n = end
		}
		if n == len(p) {
			err = nil
		}
	}
	return n, err
}

// read returns zeros for a bad sector if the file is sealed or salvage is set. They then count as damage.
func (f *File) read(h fsys.File, p []byte, off int64, salvage bool) (int, error) {
	if !salvage && f.State() != StateSealed {
		return h.ReadAt(p, off)
	}
	n, lost, err := fsys.Salvage(h, p, off)
	if lost {
		f.unread.Store(true)
	}
	return n, err
}

// HasBadSector reports whether a read has returned zeros instead of a sector.
func (f *File) HasBadSector() bool { return f.unread.Load() }

// explain adds a note to problem if the file has a bad sector.
func (f *File) explain(problem string) string {
	if f.unread.Load() {
		return problem + fsys.BadSector
	}
	return problem
}

// dropCache lets the next read come from the disk.
func (f *File) dropCache() error {
	if f.body != nil {
		return nil
	}
	h, err := f.Use()
	if err != nil {
		return err
	}
	return errors.Join(h.DropCache(), h.Done())
}

// where converts an offset in f to an offset in the file or object that f's name refers to.
func (f *File) where(off int64) int64 {
	if f.body != nil {
		return f.body.Where(off)
	}
	return off
}

// Within converts a range of the file or object that holds a segment to the segment's bytes in that range. to is 0 if
// there are none.
func (f *File) Within(off, length int64) (from, to int64) { return f.body.Within(off, length) }

// Stored returns a reader of the file's bytes that takes a lease for each read. It is for callers that read much of a
// file. If the file is given up between two reads, later reads return ErrStale. Holding one lease during other work or
// waits would block giving up the file, and with it all of the coordinator's work.
//
// A bad sector reads as zeros, also in a file that is not sealed. So the caller has to know where the data ends.
func (f *File) Stored() io.ReaderAt { return leased{f} }

// leased is a File that takes a lease for each read.
type leased struct{ *File }

// ReadAt implements io.ReaderAt.
func (l leased) ReadAt(p []byte, off int64) (int, error) {
	if !l.Acquire() {
		return 0, fmt.Errorf("%s: %w", l.name, ErrStale)
	}
	defer l.Release()
	return l.readAt(p, off, true)
}
