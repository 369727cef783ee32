package journal

import (
	"fmt"
	"io/fs"

	"github.com/aof2/aof/internal/fsys"
)

// Beginning is the initial state of a journal that was not made by appending: empty, or with copied hot files.
type Beginning struct {
	Store [16]byte
	Epoch uint64 // the next life has a later epoch, or this one if there is a Tail
	Next  uint64 // hot files get ids from here on
	Tail  uint64 // the hot file in which the journal ends, 0 if there is none
	End   int64  // the offset in Tail at which it ends

	Joined bool // the hot files may have joined frames
}

func (b *Beginning) current() *current {
	return &current{Store: b.Store, Epoch: b.Epoch, NextID: b.Next, CleanFile: b.Tail, CleanEnd: b.End, Joined: b.Joined}
}

// Begin makes a journal from b and the existing hot files. There must be no journal yet: see Begun. The journal appears
// atomically and durably. A failed attempt does not hinder the next.
func Begin(fsy fsys.FS, b Beginning) error {
	if there, err := Begun(fsy); err != nil || there {
		return fmt.Errorf("make %s: %w", currentName, orExists(err))
	}
	err := fsy.Mkdir(Dir)
	if err == nil {
		err = fsy.SyncDir(".")
	}
	if err != nil {
		return fmt.Errorf("make %s: %w", Dir, err)
	}
	return writeCurrent(fsy, b.current())
}

// CurrentFile returns the name and content of the file that Begin adds to the hot files, for a caller that writes it
// elsewhere. The file has to be written last.
func (b Beginning) CurrentFile() (name string, content []byte) {
	c := b.current()
	c.Generation = 1
	return currentName, c.file()
}

func orExists(err error) error {
	if err == nil {
		return fs.ErrExist
	}
	return err
}

// Begun reports whether there is a journal.
func Begun(fsy fsys.FS) (bool, error) {
	f, err := fsy.Open(currentName)
	if isNotExist(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, f.Close()
}
