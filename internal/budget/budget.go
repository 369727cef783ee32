// Package budget knows how many bytes a store takes on its disk, and is the one
// place that refuses more. It hides how that is counted: in bytes that the file
// system has set aside, for every file under the store's directory, whoever made
// it, also while a file that has lost its name is still open.
//
// A Disk is the file system as a store sees it. Room is on the account before the
// file system is asked for it, and off it only once the file system has given it back.
// So the account is never below what is taken.
//
// The limit of packs holds for everybody. That of all other files holds for who asks,
// because some of them must find room in a store that is full, or whose limit was
// lowered: those by which room is given back. Package journal says who asks.
//
// Some file systems count blocks late: a file takes nothing by their word when it has
// been reserved or written, and its true size seconds later. So a file of the store
// counts with its size at least, and only what others have put into its root by blocks.
//
// # Concurrency
//
// A Disk may be used by many goroutines. Its mutex is held for no operation of
// the file system.
package budget

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"

	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/human"
)

const (
	blockBytes = 4 << 10   // what file systems hand out at once, as a rule
	fewBlocks  = 4         // that much of marginLocked is left by small files, and by those that are there
	smallRoom  = 16 << 10  // what a larger file leaves to small ones: replacing one must be possible at the limit
	maxReserve = 256 << 20 // of a file system without a limit, at most
	reserveOf  = 50        // and at most one part in so many of it: 2 %
)

// Error refuses room. It wraps fsys.ErrNoSpace.
type Error struct {
	Need    int64 // bytes that were asked for
	Used    int64 // bytes that the store takes
	Limit   int64 // that it may take; 0 when it is the disk that is short of room
	Free    int64 // of the disk, when it is that
	Reserve int64 // of the disk, which is left alone
	Spare   int64 // of the limit, which is kept for what gives room back, for small files, and for what the file system adds
}

// Error implements error.
func (e *Error) Error() string {
	if e.Limit > 0 {
		return fmt.Sprintf("another %s would exceed the budget of %s, of which %s are used and %s are reserved",
			human.FineSize(e.Need), human.FineSize(e.Limit), human.FineSize(e.Used), human.FineSize(e.Spare))
	}
	if e.Need == 0 {
		return fmt.Sprintf("%s are free on the disk, and %s have to stay free",
			human.FineSize(e.Free), human.FineSize(e.Reserve))
	}
	return fmt.Sprintf("%s are free on the disk, and %s are needed: "+
		"%s for a new file, and %s that have to stay free beside it",
		human.FineSize(e.Free), human.FineSize(e.Need+e.Reserve), human.FineSize(e.Need), human.FineSize(e.Reserve))
}

// Lacks is how many bytes have to come free for the same to be granted.
func (e *Error) Lacks() int64 {
	if e.Limit > 0 {
		return e.Used + e.Need + e.Spare - e.Limit
	}
	return e.Need + e.Reserve - e.Free
}

// Unwrap makes errors.Is(err, fsys.ErrNoSpace) true.
func (e *Error) Unwrap() error { return fsys.ErrNoSpace }

// Refuses says who is refused room beyond the limit of a Disk.
type Refuses uint8

// Whom a Disk refuses.
const (
	Everybody Refuses = iota // who reserves or writes more gets an *Error, and nothing has changed
	WhoAsks                  // Admit and Fits say no; who does not ask gets what the file system has
)

// Disk is a file system that counts what its files take.
type Disk struct {
	fsys.FS
	limit   int64
	refuses Refuses
	whole   atomic.Int64 // what the file system has in all, 0 until somebody has asked
	reach   atomic.Int64 // what was taken and what was free, when Usage was last called

	mu struct {
		sync.Mutex
		used  int64
		files map[string]*node
	}
}

// node is a file, under whatever name.
type node struct {
	taken   int64 // on the account; guarded by Disk.mu
	cut     int64 // bytes that were cut off, and that the file system has still counted; guarded by Disk.mu
	handles int   // guarded by Disk.mu
	unnamed bool  // it goes with its last handle; guarded by Disk.mu

	// covered is up to where it was reserved or written: writes below take no room, and no
	// less than that is on the account. Changed under Disk.mu only.
	covered atomic.Int64
}

// New counts what lies in the named directories of fs; "." is its root. A limit of 0 is none.
func New(fsy fsys.FS, limit int64, refuses Refuses, dirs ...string) (*Disk, error) {
	d := &Disk{FS: fsy, limit: limit, refuses: refuses}
	d.mu.files = make(map[string]*node)
	for _, dir := range dirs {
		entries, err := fsy.List(dir)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", dir, err)
		}
		for _, e := range entries {
			if e.Dir || fsys.OfSending(e.Name) {
				continue
			}
			name := e.Name
			if dir != "." {
				name = dir + "/" + name
			}
			n := &node{}
			if dir != "." || e.Allocated >= e.Size {
				n.covered.Store(e.Size)
			}
			d.mu.files[name] = n
			d.countLocked(n, e.Allocated)
		}
	}
	return d, nil
}

// Used is how many bytes are taken.
func (d *Disk) Used() int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.used
}

// Limit is how many may be, 0 when as many as the disk has.
func (d *Disk) Limit() int64 { return d.limit }

// Whole is how many bytes there are in all: the limit, or what the disk has.
func (d *Disk) Whole() int64 {
	if d.limit > 0 {
		return d.limit
	}
	if d.whole.Load() == 0 {
		if u, err := d.Usage(); err == nil { // else it is asked again
			d.whole.Store(u.Total)
		}
	}
	return d.whole.Load()
}

// Usage implements fsys.FS.
func (d *Disk) Usage() (fsys.Usage, error) {
	u, err := d.FS.Usage()
	if err == nil {
		d.reach.Store(d.Used() + u.Free)
	}
	return u, err
}

// Reach is how many bytes the disk had for these files at the last look: what they took, and what was free.
// It is 0 if the disk does not say.
func (d *Disk) Reach() int64 {
	if d.reach.Load() == 0 {
		_, _ = d.Usage() // the next call asks again
	}
	return d.reach.Load()
}

// Over reports whether more is taken than may be: the limit was lowered.
func (d *Disk) Over() bool { return d.limit > 0 && d.Used() > d.limit }

// Admit says whether a new file of n bytes may be made, and leaves so much more as spare says. Without a limit,
// the disk is left a reserve beside that, for what gives room back, and for others.
func (d *Disk) Admit(n, spare int64) error {
	if d.limit == 0 {
		return d.Look(n, spare)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	spare += d.marginLocked(n)
	if d.refuses == Everybody { // the file is refused what it writes when it is one of them
		n, spare = blocks(n), spare+blockBytes
	}
	return d.fitsLocked(n, spare)
}

// marginLocked is what is left beside grow bytes more: the file system may add a
// block to each file for its own accounts.
func (d *Disk) marginLocked(grow int64) int64 {
	return int64(len(d.mu.files))*blockBytes + min(grow, smallRoom)
}

// Wants is how much has to be free for Admit to say yes: of the limit, or of the disk where there is none.
func (d *Disk) Wants(n, spare int64) int64 {
	if d.limit == 0 {
		return n + spare + Untouched(d.Whole())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return n + spare + d.marginLocked(n)
}

// Left is how many bytes of new files Admit would grant beside spare, and the disk has.
func (d *Disk) Left(spare int64) int64 {
	left := int64(math.MaxInt64 / 2)
	if u, err := d.Usage(); err == nil { // else the attempt to make a file says what is wrong
		left = u.Free
	}
	if d.limit == 0 {
		return max(0, left-d.Wants(0, spare))
	}
	return max(0, min(left, d.limit-d.Used()-d.Wants(0, spare)))
}

// Untouched is the free space that a store without a limit leaves on a file system of that size.
func Untouched(total int64) int64 { return min(maxReserve, total/reserveOf) }

// Look says whether the disk has room for n bytes more, and without a limit for the spare and the reserve too.
func (d *Disk) Look(n, spare int64) error {
	u, err := d.Usage()
	if err != nil {
		return err
	}
	reserve := spare + Untouched(u.Total)
	if d.limit > 0 {
		reserve = 0
	}
	if u.Free-n < reserve {
		return &Error{Need: n, Used: d.Used(), Free: u.Free, Reserve: reserve}
	}
	return nil
}

// Fits says whether there is room within the limit for grow bytes more in files that are there, or in a small one. That
// leaves less than Admit does.
func (d *Disk) Fits(grow int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fitsLocked(grow, fewBlocks*blockBytes+min(grow, smallRoom))
}

func (d *Disk) fitsLocked(grow, spare int64) error {
	if d.limit == 0 || d.mu.used+grow+spare <= d.limit {
		return nil
	}
	return &Error{Need: grow, Used: d.mu.used, Limit: d.limit, Spare: spare}
}

// take puts grow bytes on the account before they are asked for.
func (d *Disk) take(n *node, grow int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if grow > 0 && d.refuses == Everybody {
		if err := d.fitsLocked(grow, d.marginLocked(grow)); err != nil {
			return err
		}
	}
	d.mu.used += grow
	n.taken += grow
	return nil
}

// settle makes what a file takes by the file system's word the account, but no less
// than what was reserved or written: up to reached by now.
func (d *Disk) settle(n *node, h fsys.File, reached int64) {
	have, err := h.Allocated()
	d.mu.Lock()
	defer d.mu.Unlock()
	n.covered.Store(max(reached, n.covered.Load()))
	if err == nil { // else what was foreseen stays
		d.countLocked(n, have-n.cut)
	}
}

// settleCut does the same for a file that was cut to size bytes. A file system that counts
// late still tells of the rest, and nobody would take that off the account later.
func (d *Disk) settleCut(n *node, h fsys.File, size int64) {
	have, err := h.Allocated()
	d.mu.Lock()
	defer d.mu.Unlock()
	before := n.covered.Load()
	n.covered.Store(min(size, before))
	if err == nil {
		left := blocks(n.covered.Load()) + max(blockBytes, n.taken-blocks(before)) // with what the file system adds
		n.cut = max(0, have-left)
		d.countLocked(n, have-n.cut)
	}
}

// countLocked puts a file on the account with so many bytes, and at least with what is covered.
func (d *Disk) countLocked(n *node, bytes int64) {
	if covered := n.covered.Load(); bytes < covered {
		bytes = blocks(covered)
	}
	d.mu.used += bytes - n.taken
	n.taken = bytes
}

// unname takes the file of that name off, once nobody has it open.
func (d *Disk) unname(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unnameLocked(name)
}

func (d *Disk) unnameLocked(name string) {
	n := d.mu.files[name]
	if n == nil {
		return
	}
	delete(d.mu.files, name)
	n.unnamed = true
	d.releaseLocked(n)
}

func (d *Disk) releaseLocked(n *node) {
	if n.unnamed && n.handles == 0 {
		d.mu.used -= n.taken
		n.taken = 0
	}
}

// blocks rounds up to what takes room.
func blocks(size int64) int64 { return (size + blockBytes - 1) / blockBytes * blockBytes }
