package journal

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
)

// maxHandles bounds the hot files that stay open after a read: a log may have more files than a process may have
// descriptors. Files that are written to do not count.
const maxHandles = 128

// File is a hot file: the readers' view of it, and the journal's state for it until it is sealed.
type File struct {
	*read.File
	replaced atomic.Bool

	fs           fsys.FS
	frames       int   // frames of records and decisions
	lanes        int   // upper bound of the distinct streams in it
	written      int64 // blocks up to this offset are known to have been written; the leader's once the file is taken
	ahead        int64 // the size of the last step of fillAhead; the leader's
	stale        stale // the content after the data of an unsealed file; guarded by the directory's token
	forDecisions bool  // made in the room kept for decisions; it holds only those, so it can always be given up
	poisoned     bool
	// once this many rounds have ended, the lanes know all of the complete file; 0 if an earlier life wrote to it
	wholeAt  uint64
	fullAt   time.Time // when it became complete; zero if that was in an earlier life
	outlined bool      // it has its outline, or cannot have one; the sealer's
	unread   bool      // Open read its outline instead of its data
	sealed   bool      // this process has written its footer; the sealer's
	writable bool      // its handle can write; owned by the caller of Activate

	previous    uint64 // the file before it
	previousEnd int64  // where the data of the previous file ends
	place       uint64 // see Place
}

func newFile(fs fsys.FS, id, nonce uint64, state read.FileState) *File {
	return &File{File: read.NewFile(fs, fileName(id), id, nonce, state), fs: fs}
}

// FullAt is when a sealed file became complete, zero if that was in an earlier life.
func (f *File) FullAt() time.Time { return f.fullAt }

// Place is a lower bound of the places in this file and an upper bound of those in earlier files; 0 if unknown.
func (f *File) Place() uint64 { return f.place }

// Follows is where the data of the file before this one ends. It is zero for the first file.
func (f *File) Follows() Reach { return Reach{f.previous, f.previousEnd} }

// FileName is where a hot file lies below the store's directory.
func FileName(id uint64) string { return fileName(id) }

// fileName is where a hot file lies below the store's directory.
func fileName(id uint64) string { return fmt.Sprintf("%s/%016x.aof", Dir, id) }

// openWrite replaces the handle of a file that was found at open with one that can write. If a reader is using the old
// handle, it stays open until the reader is done.
func (f *File) openWrite() error {
	if f.writable {
		return nil
	}
	h, err := f.fs.OpenWrite(f.Name())
	if err != nil {
		return err
	}
	f.writable = true
	return f.SetHandle(h)
}
