package journal

import (
	"errors"
	"sync"

	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
)

// leftovers are the files outside the chain that are not sealed.
func (r *Recovery) leftovers() (all []*candidate) {
	for _, c := range r.list.sorted() {
		if !r.known[c.file.ID] && c.file.ID >= r.start.File && c.footer == nil {
			all = append(all, c)
		}
	}
	return all
}

// search returns the result of acknowledged for a leftover. The first goroutine that calls it reads the file, once.
type search func() (off int64, err error)

// searchAhead searches the leftovers while the caller reads the chain. After a kill, the search takes as long as
// reading the chain. wait has to be called before any file is closed.
func (r *Recovery) searchAhead() (searches map[uint64]search, wait func()) {
	searches = map[uint64]search{}
	var ahead sync.WaitGroup
	for _, c := range r.leftovers() {
		s := sync.OnceValues(func() (int64, error) { return r.acknowledged(c.file) })
		if searches[c.file.ID] = s; !r.found.Clean && !r.j.cfg.Repeats && len(searches) <= mostAhead {
			ahead.Go(func() { _, _ = s() }) // leftover gets the result later
		}
	}
	return searches, ahead.Wait
}

// mostAhead is how many leftovers are searched at once. A kill leaves the files that stand ready, and those that are
// free.
const mostAhead = keepReady + keepFree

// leftover handles a file that was prepared and not taken, or given up before anything in it was acknowledged. If a
// frame in it says otherwise, the chain is broken, and the journal takes no appends.
func (r *Recovery) leftover(c *candidate, acknowledged search) error {
	f := c.file
	whole := c.header.Capacity <= r.j.cfg.FileSize && f.Size() == c.header.Capacity
	if r.found.Clean && !c.rolls && whole && r.j.Directory.current.names(f.ID) {
		r.j.mu.prepared = append(r.j.mu.prepared, f)
		r.step("%s was prepared by the previous run and is used as it is", f.Name())
		return nil
	}
	if f.Size() < c.header.Capacity {
		r.add(read.Damage{File: f.Name(), Offset: f.Size(), Length: c.header.Capacity - f.Size(), Problem: "the file is too short"})
		r.readOnly(f.Name() + " is shorter than it was when it was made")
		return f.CloseHandle()
	}
	off, err := acknowledged()
	if err = errors.Join(err, f.CloseHandle()); err != nil {
		return err
	}
	if off > 0 {
		r.add(read.Damage{File: f.Name(), Offset: off, Problem: "acknowledged frames in a file whose beginning does not verify"})
		r.readOnly(f.Name() + " holds acknowledged frames and its beginning does not verify")
		return nil
	}
	if r.j.view && r.j.Directory.current.names(f.ID) { // its loss would be damage, even if the next life frees it
		r.j.mu.prepared = append(r.j.mu.prepared, f)
		return nil
	}
	r.step("%s was prepared but never used, or was abandoned: it is free", f.Name())
	r.j.Directory.free = append(r.j.Directory.free, f)
	return nil
}

// acknowledged looks for a frame that says that frames before it in this file were
// acknowledged, and returns where it is, 0 when there is none.
func (r *Recovery) acknowledged(f *File) (off int64, err error) {
	to, err := r.writtenBefore(f, f.Size())
	if err != nil {
		return 0, err
	}
	w := segment.NewWalker(f, f.Nonce, segment.HeaderBytes, to, segment.WalkerOptions{Window: scanWindow})
	for w.Next() || w.Resync() {
		if fr := w.Frame(); fr.Watermark > segment.HeaderBytes {
			return fr.Offset, nil
		}
	}
	var invalid *segment.InvalidError
	if err := w.Err(); err != nil && !errors.As(err, &invalid) {
		return 0, err
	}
	return 0, nil
}
