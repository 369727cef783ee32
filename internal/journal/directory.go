package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/aof2/aof/internal/read"
)

// Directory is the journal's directory: the file current, and the free files. A caller holds the token while it changes
// which files there are. Exported methods take the token themselves.
type Directory struct {
	*core

	unrepaired []read.Damage // see Unrepaired; never changes after Attach

	strays []string      // damaged files that are not part of the journal; never changes after Attach
	token  chan struct{} // guards the fields below

	current current
	free    []*File // recycled files, to be used again
	clean   bool    // current says that the last life ended cleanly
	tail    *File   // the file that held the end of the journal at open
	inTail  []*Lane // the lanes that had records in it
	goesOn  bool    // this life writes to tail
}

// keep keeps a file for reuse. If there are enough free files, it removes the smallest. After a failure the file
// stays in the free list, which is the only record of it, and the next attempt to prepare a file tries again. The
// caller holds the directory's token.
func (d *Directory) keep(f *File) error {
	err := f.Close() // for good: a query for the size of a run takes no lease, and would open the file again
	if err == nil {
		err = d.unname(f.ID)
	}
	gone := f.State() == read.StateMissing
	if !gone || err != nil {
		d.free = append(d.free, f)
	}
	switch {
	case err != nil:
	case gone:
		err = d.remove(f)
	case len(d.free) > keepFree || d.overBudget():
		at := d.smallestFree()
		if err = d.remove(d.free[at]); err == nil {
			d.free = slices.Delete(d.free, at, at+1)
		}
	}
	if err != nil {
		return fmt.Errorf("give up %s: %w", f.Name(), err)
	}
	return nil
}

// smallestFree is the index of the smallest free file, of several the newest.
func (d *Directory) smallestFree() int {
	at := len(d.free) - 1
	for i := at; i >= 0; i-- {
		if d.free[i].Size() < d.free[at].Size() {
			at = i
		}
	}
	return at
}

// Free is how many files are kept for the next slots.
func (d *Directory) Free() int {
	d.hold()
	defer d.release()
	return len(d.free)
}

// DropFree removes one of the files that are kept for the next slots, and reports whether there was one.
func (d *Directory) DropFree() (bool, error) {
	d.hold()
	defer d.release()
	if len(d.free) == 0 {
		return false, nil
	}
	err := d.dropNewest()
	return err == nil, err
}

// dropNewest removes the newest free file. One that cannot be removed stays free. The caller holds the directory's
// token.
func (d *Directory) dropNewest() error {
	n := len(d.free)
	if err := d.remove(d.free[n-1]); err != nil {
		return err
	}
	d.free = d.free[:n-1]
	return nil
}

// remove removes a file that has no readers. The caller holds the directory's token.
func (d *Directory) remove(f *File) error {
	if err := errors.Join(f.CloseHandle(), d.unname(f.ID)); err != nil {
		return err
	}
	if err := d.cfg.FS.Remove(f.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", f.Name(), err)
	}
	return nil
}

// removeSpoiled removes the files that were poisoned before any frame in them counted. If a removal fails, it is tried
// again later, after the next failure at the latest; other files are still prepared. The caller holds the directory's
// token.
func (d *Directory) removeSpoiled() {
	d.mu.Lock()
	spoiled := d.mu.spoiled
	d.mu.spoiled = nil
	d.mu.Unlock()
	left := slices.DeleteFunc(spoiled, func(f *File) bool { return d.remove(f) == nil })
	if len(left) > 0 {
		d.mu.Lock()
		d.mu.spoiled = append(d.mu.spoiled, left...)
		d.mu.Unlock()
	}
}

// boundFree removes the free files found at open that exceed keepFree. A failure does not stop appends: the file stays
// free and is reused later.
func (d *Directory) boundFree() {
	for len(d.free) > keepFree {
		if d.dropNewest() != nil {
			return
		}
	}
}

// hold takes the token for changing which files there are.
func (d *Directory) hold() { d.token <- struct{}{} }

func (d *Directory) release() { <-d.token }

// haveCurrent makes sure that current exists before any hot file does: a hot file without current is damage.
func (d *Directory) haveCurrent() error {
	c := &d.current
	if c.Generation > 0 && !c.broken {
		return nil
	}
	if err := d.cfg.FS.Mkdir(Dir); err != nil {
		return fmt.Errorf("make %s: %w", Dir, err)
	}
	if err := d.cfg.FS.SyncDir("."); err != nil {
		return err
	}
	return d.nameFiles(nil)
}

// nameFiles writes into current which files exist beyond doubt: the open one,
// the prepared ones, and added.
func (d *Directory) nameFiles(added *File) error {
	c := &d.current
	c.Epoch = d.epoch
	c.CleanFile, c.CleanEnd = 0, 0
	c.Files = d.inUse(added)
	return writeCurrent(d.cfg.FS, c)
}

// inUse lists the open file, the prepared ones, and added.
func (d *Directory) inUse(added *File) []named {
	var files []named
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.mu.files); n > 0 {
		files = append(files, named{d.mu.files[n-1].ID, d.mu.files[n-1].Nonce})
	}
	if f := d.mu.taken; f != nil {
		files = append(files, named{f.ID, f.Nonce})
	}
	for _, f := range d.mu.prepared {
		files = append(files, named{f.ID, f.Nonce})
	}
	if added != nil {
		files = append(files, named{added.ID, added.Nonce})
	}
	return files[max(0, len(files)-maxNamed):]
}

// unname makes sure that current no longer names a file that is about to be renamed or removed. A named file that is
// missing is damage.
func (d *Directory) unname(id uint64) error {
	if c := &d.current; !c.broken && !c.names(id) {
		return nil
	}
	return d.nameFiles(nil)
}

// overBudget reports whether the store takes more than it may.
func (d *Directory) overBudget() bool { return d.cfg.Budget != nil && d.cfg.Budget.Over() }

// Strays returns the hot files that are left alone, because damage hides what they are. They may hold any record that
// was ever appended.
func (d *Directory) Strays() (names []string) {
	for _, name := range d.strays {
		f, err := d.cfg.FS.Open(name)
		if err == nil {
			_ = f.Close() // it was not used
		}
		if !isNotExist(err) {
			names = append(names, name)
		}
	}
	return names
}
