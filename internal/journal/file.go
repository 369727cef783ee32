package journal

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/read"
)

// maxHandles bounds the hot files that are open because somebody read them once: a log
// may have more than a process may have descriptors. Those that are written to are
// not among them.
const maxHandles = 128

// File is a hot file: what readers see of it, and what the journal knows while it is not sealed.
type File struct {
	*read.File
	replaced atomic.Bool

	fs       fsys.FS
	frames   int    // frames of records and decisions
	lanes    int    // upper bound of the distinct streams in it
	written  int64  // up to here its blocks are known to have been written before; of the leader, once it is taken
	ahead    int64  // bytes that were written with zeros behind the last small round that needed it; of the leader
	former   former // of an unsealed file: what lies behind its data; guarded by the meta token
	spared   bool   // it was made in the room that is kept for decisions, and holds nothing else: so it can always be given up
	poisoned bool
	wholeAt  uint64    // once so many rounds have ended, all that lies in the complete file is in the lanes; 0 if an earlier life has written to it
	fullAt   time.Time // when it became complete; zero if that was in an earlier life
	outlined bool      // it has its outline, or cannot have one; of the one who seals
	unread   bool      // Open has taken it from its outline
	sealed   bool      // this process has written its footer; of the one who seals
	writable bool      // its handle can write; of the one who activates

	previous    uint64 // the file before it
	previousEnd int64  // and where that one's data ends
	place       uint64 // no record in this file has a lower one, and none in a file before it a higher one; 0 if that is not known
}

func newFile(fs fsys.FS, id, nonce uint64, state read.FileState) *File {
	return &File{File: read.NewFile(fs, fileName(id), id, nonce, state), fs: fs}
}

// FullAt is when a sealed file became complete, zero if that was in an earlier life.
func (f *File) FullAt() time.Time { return f.fullAt }

// Place is one that no record in the file is before, and none in an earlier file behind; 0 if that is not known.
func (f *File) Place() uint64 { return f.place }

// fileName is where a hot file lies below the store's directory.
func fileName(id uint64) string { return fmt.Sprintf("%s/%016x.aof", Dir, id) }

// openWrite replaces the handle of a file that was found at open by one that can
// write. A reader may be at work with the one before: that stays open as long.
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
