package read

import (
	"fmt"

	"github.com/aof2/aof/internal/fsys"
)

// Use returns the handle and counts the caller as a user; the caller calls Done. If two readers open the file at once,
// only one handle is kept.
func (f *File) Use() (*fsys.Handle, error) {
	for {
		if f.shut.Load() {
			return nil, f.whyShut()
		}
		if h := f.handle.Load(); h != nil && h.Take() {
			return h, nil
		}
		if err := f.openRead(); err != nil {
			if f.shut.Load() {
				return nil, f.whyShut() // the file system may be closed too
			}
			return nil, err
		}
	}
}

// whyShut returns the error for a use of the file after Close. A recycled file is closed while the journal stays open.
func (f *File) whyShut() error {
	if f.leases.Load() == 0 {
		return fmt.Errorf("%s: %w", f.name, ErrStale)
	}
	return ErrClosed
}

// openRead opens the file for reading. If another reader has opened it meanwhile, that handle is kept.
func (f *File) openRead() error {
	raw, err := f.fs.Open(f.name)
	if err != nil {
		return fmt.Errorf("open %s: %w", f.name, err)
	}
	h := fsys.NewHandle(raw)
	f.mu.Lock()
	keep := !f.shut.Load() && f.handle.CompareAndSwap(nil, h)
	f.mu.Unlock()
	if !keep {
		return h.Done()
	}
	if f.Pool != nil {
		f.Pool.Opened(h, f.dropHandle)
	}
	return nil
}

// Open returns the handle without counting the caller as a user. It is for the leader that writes to the file, because
// the leader decides when the handle is closed.
func (f *File) Open() (fsys.File, error) {
	h, err := f.Use()
	if err != nil {
		return nil, err
	}
	return h.File, h.Done()
}

// SetHandle gives the file an open handle, which replaces any earlier one.
func (f *File) SetHandle(raw fsys.File) error {
	var h *fsys.Handle
	if raw != nil {
		h = fsys.NewHandle(raw)
	}
	if old := f.handle.Swap(h); old != nil {
		return old.Done()
	}
	return nil
}

// dropHandle closes the handle if it is still the file's.
func (f *File) dropHandle(h *fsys.Handle) {
	if f.handle.CompareAndSwap(h, nil) {
		_ = h.Done() // it was only read from
	}
}

// Close closes the handle for good, and does not wait for readers at work. Their handle stays open until the last of
// them is done, so that none reads from a descriptor that was reused for another file. They must not use the bytes that
// they read: see ReadAt.
func (f *File) Close() error {
	f.mu.Lock() // so that openRead cannot keep a handle after shut is set
	f.shut.Store(true)
	f.mu.Unlock()
	return f.CloseHandle()
}

// CloseHandle closes the handle once its last user is done.
func (f *File) CloseHandle() error { return f.SetHandle(nil) }
