// Package locator finds the records of streams that do not lie in hot files: in packs, on the local disk or in the
// bucket. It hides where a pack is, and that a damaged copy is passed by.
package locator

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sort"
	"sync"
	"syscall"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Config is what lies under the hot files of a store.
type Config struct {
	Ledger *ledger.Ledger
	Warm   *warm.Tier
	Cold   *cold.Tier // nil without a bucket
	Store  [16]byte
	Beside bool // of a view: a program has the store and may drop and erase packs meanwhile

	// Bypassed is called once for a local pack that err makes unreadable, and that is read from the bucket instead.
	// It may be nil.
	Bypassed func(pack uint64, err error)

	// LookAgain moves Ledger and Cold on to the newest head of the bucket. It is set only in the view of a bucket.
	LookAgain func() error
}

// Locator finds the records of streams under the hot files: the catalog says in which
// pack they lie and whether that is in the bucket, and the nearest tier has it. Where
// the local copy of a pack is damaged and there is another, that is read from then on.
type Locator struct {
	Config

	mu struct {
		sync.Mutex
		bypassed map[uint64]*warm.Pack // local copies that are not read any more; nil if the copy cannot be opened
	}
}

// New returns what lies under the hot files of a store.
func New(cfg Config) *Locator {
	l := &Locator{Config: cfg}
	l.mu.bypassed = map[uint64]*warm.Pack{}
	return l
}

// Find implements read.Packed.
func (l *Locator) Find(ordinal uint32, seq uint64, w read.Wanted) (read.Segment, bool) {
	return l.find(ordinal, seq, w, func(catalog.PackRun) bool { return true })
}

// FindNewest implements read.Packed.
func (l *Locator) FindNewest(ordinal uint32, seq uint64, timeMs int64) (read.Segment, bool) {
	return l.find(ordinal, seq, read.Wanted{End: math.MaxUint64}, func(r catalog.PackRun) bool { return r.Newest >= timeMs })
}

// Lacks implements read.Packed.
func (l *Locator) Lacks(ordinal uint32, first, last uint64) (lacks bool) {
	l.Ledger.Read(func(c *catalog.Catalog) {
		open, givenUp := c.MissingOf(ordinal)
		lacks = catalog.Within(catalog.Joined(append(open, givenUp...)), catalog.Range{Ordinal: ordinal, First: first, Last: last})
	})
	return lacks
}

func (l *Locator) find(ordinal uint32, seq uint64, w read.Wanted, wanted func(catalog.PackRun) bool) (s read.Segment, ok bool) {
	found, ok := l.run(ordinal, seq, wanted)
	if !ok {
		return s, false
	}
	return read.Segment{File: l.File(ordinal, found.PackRun, found.at, w), First: found.First, Last: found.Last, Lacks: found.lacks}, true
}

// located is a run, and where its pack lies.
type located struct {
	catalog.PackRun
	at    catalog.Location
	lacks bool // the record that was looked for is missing in it
}

// run is the first run that reaches seq and is wanted.
func (l *Locator) run(ordinal uint32, seq uint64, wanted func(catalog.PackRun) bool) (found located, ok bool) {
	l.Ledger.Read(func(c *catalog.Catalog) {
		state, _ := c.ByOrdinal(ordinal)
		runs := state.Segments
		i := sort.Search(len(runs), func(i int) bool { return runs[i].Last >= seq })
		for i < len(runs) && !wanted(runs[i]) {
			i++
		}
		if ok = i < len(runs); ok {
			found = located{runs[i], c.Location(runs[i].Pack), c.Lacks(runs[i].Pack, ordinal, seq)}
		}
	})
	return found, ok
}

// File is the segment as a sealed file, read from the nearest copy of its pack.
func (l *Locator) File(ordinal uint32, r catalog.PackRun, at catalog.Location, w read.Wanted) *read.File {
	local, err := l.Warm.Pack(r.Pack)
	switch far := at.Uploaded && l.Cold != nil; {
	case far && err != nil:
		if !errors.Is(err, warm.ErrUnknown) && !closed(err) {
			l.bypass(r.Pack, nil, err)
		}
		return l.inBucket(ordinal, r, at, w)
	case far && l.isBypassed(local):
		return l.inBucket(ordinal, r, at, w)
	case at.Evicted && err != nil:
		return l.file(ordinal, r, cold.Key(at.Claim, r.Pack), &part{err: errNoBucket}, true)
	default:
		p := &part{pack: local, local: local, err: l.unknownAsDamage(r.Pack, at, err), other: far}
		return l.file(ordinal, r, warm.Name(r.Pack), p, false)
	}
}

// Copy is one of the copies of a pack.
type Copy uint8

// The copies of a pack, of which there may be none.
const (
	Nowhere Copy = iota
	Here         // on the local disk
	InBucket
)

// Nearest says from which copy of a pack File reads.
func (l *Locator) Nearest(pack uint64, at catalog.Location) Copy {
	local, err := l.Warm.Pack(pack)
	switch {
	case err == nil && !(at.Uploaded && l.Cold != nil && l.isBypassed(local)):
		return Here
	case closed(err) && !at.Evicted: // nothing is read any more, and it lies where it did
		return Here
	case at.Uploaded && l.Cold != nil, at.Evicted:
		return InBucket
	}
	return Nowhere
}

// OnDisk is the segment in the local copy of its pack, and in no other.
func (l *Locator) OnDisk(ordinal uint32, r catalog.PackRun) *read.File {
	p, err := l.Warm.Pack(r.Pack)
	return l.file(ordinal, r, warm.Name(r.Pack), &part{pack: p, err: err}, false)
}

// inBucket is the segment in the object of its pack.
func (l *Locator) inBucket(ordinal uint32, r catalog.PackRun, at catalog.Location, w read.Wanted) *read.File {
	p, err := l.Cold.Pack(r.Pack)
	if err != nil {
		return l.file(ordinal, r, cold.Key(at.Claim, r.Pack), &part{err: l.unknownAsDamage(r.Pack, at, err)}, true)
	}
	return l.file(ordinal, r, p.Name(), &part{pack: l.objectPart(p, ordinal, r, w), all: w.All}, true)
}

// unknownAsDamage makes damage of a pack that a tier does not know although the catalog still says that it is there. A
// tier knows a pack before the catalog says so, and until it has forgotten it: so nothing is under way, and to look
// again would never end. Where the catalog says something else by now, that is looked up.
func (l *Locator) unknownAsDamage(pack uint64, at catalog.Location, err error) error {
	if !errors.Is(err, warm.ErrUnknown) && !errors.Is(err, cold.ErrUnknown) {
		return err
	}
	l.Ledger.Read(func(c *catalog.Catalog) {
		if _, known := c.PackFile(pack); known && c.Location(pack) == at {
			err = fmt.Errorf("pack %d should be there: %v", pack, err) //nolint:errorlint // or it would be looked for again
		}
	})
	return err
}

// objectPart is a segment in an object, behind which a reader of the stream goes on to the next one, where that lies in
// an object too, unless they end before that. Where in the segment they do is not known before its index is.
func (l *Locator) objectPart(p *cold.Pack, ordinal uint32, r catalog.PackRun, w read.Wanted) *cold.Part {
	if _, sliced := r.List(); sliced { // where the segment lies is not known before it is read
		return p.Part(0, p.Size(), false, nil)
	}
	if w.End < r.Last {
		part := p.Part(r.Off, r.Len, w.All, nil)
		part.Until(r.Off + int64(float64(r.Len)*float64(max(w.End, r.First)+1-r.First)/float64(r.Last+1-r.First)))
		return part
	}
	return p.Part(r.Off, r.Len, w.All, func() *cold.Part {
		next, ok := l.run(ordinal, r.Last+1, func(catalog.PackRun) bool { return true })
		if !ok || !next.at.Uploaded || next.First > w.End {
			return nil
		}
		if local, err := l.Warm.Pack(next.Pack); err == nil && !l.isBypassed(local) {
			return nil
		}
		p, err := l.Cold.Pack(next.Pack)
		if err != nil {
			return nil
		}
		return l.objectPart(p, ordinal, next.PackRun, w)
	})
}

func (l *Locator) file(ordinal uint32, r catalog.PackRun, name string, p *part, remote bool) *read.File {
	p.locator, p.id, p.off, p.len = l, r.Pack, r.Off, r.Len
	id := packs.SegmentID(r.Pack, r.Off)
	if list, ok := r.List(); ok {
		id, p.off, p.sliced = packs.SlicedID(r.Pack, ordinal), list, &slicedSegment{ordinal: ordinal}
	}
	return read.NewSegmentFile(id, segment.SegmentNonce(l.Store, r.Pack, ordinal), name, r.Len, p, remote)
}

// In is the segment as a sealed file in other bytes of its pack.
func (l *Locator) In(ordinal uint32, r catalog.PackRun, name string, pack Leased) *read.File {
	return l.file(ordinal, r, name, &part{pack: pack}, true)
}

// Leased is bytes that are there between Acquire and Release.
type Leased interface {
	io.ReaderAt
	Size() int64
	Acquire() bool
	Release()
}

var errNoBucket = fmt.Errorf("%w: the records are in a bucket, and the store was opened without one", cold.ErrUnavailable)

// isBypassed reports whether this copy of a pack is passed by. One that was hydrated since is another one.
func (l *Locator) isBypassed(local *warm.Pack) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.bypassed[local.ID] == local
}

// bypass makes the bucket's copy of a pack the one that is read, and says so once.
func (l *Locator) bypass(pack uint64, local *warm.Pack, err error) {
	l.mu.Lock()
	passed, told := l.mu.bypassed[pack]
	told = told && passed == local
	l.mu.bypassed[pack] = local
	l.mu.Unlock()
	if !told && l.Bypassed != nil {
		l.Bypassed(pack, err)
	}
}

// part is the bytes of one segment in a pack.
type part struct {
	locator  *Locator
	id       uint64
	pack     Leased
	err      error          // why there is no pack
	sliced   *slicedSegment // where it lies in a pack of several slices; off is that of its list then
	all      bool           // what is read of it is read to the end
	local    *warm.Pack     // that it is, where it lies here
	other    bool           // there is another copy
	off, len int64
}

// ReadAt implements read.Body. Nothing of the segments around it is seen.
func (p *part) ReadAt(b []byte, off int64) (int, error) {
	if p.err != nil {
		return 0, openError(p.err)
	}
	rest := p.len - off
	if off < 0 || rest <= 0 {
		return 0, io.EOF
	}
	n, err := p.read(b[:min(int64(len(b)), rest)], off)
	if err == nil && int64(len(b)) > rest {
		err = io.EOF
	}
	if far, ok := p.pack.(*cold.Part); ok && (errors.Is(err, cold.ErrMissing) || errors.Is(err, packs.ErrDamaged)) {
		if instead := p.locator.givenUp(far.Pack); instead != nil {
			return 0, instead
		}
	}
	if err = p.readError(err); p.other && unreadable(err) {
		p.locator.bypass(p.id, p.local, err)
		return 0, read.ErrElsewhere
	}
	if p.local == nil && errors.Is(err, cold.ErrUnavailable) && p.locator.isNearer(p.id) {
		return 0, read.ErrElsewhere
	}
	return n, err
}

// givenUp is called after an object was found missing or damaged. It returns read.ErrElsewhere if the owner of the
// bucket has given the object up, and nil if the object is lost. An owner ships that decision before it deletes or
// empties an object, so a head that is read after the failure tells.
func (l *Locator) givenUp(p *cold.Pack) error {
	if l.LookAgain == nil {
		return nil
	}
	needed := func() bool { now, _ := l.Cold.Pack(p.ID); return now == p }
	if needed() {
		if err := l.LookAgain(); err != nil || needed() {
			return err
		}
	}
	return read.ErrElsewhere
}

// isNearer reports whether a pack that was looked for in the bucket lies here by now, or has become a part of another
// one, which may.
func (l *Locator) isNearer(pack uint64) (is bool) {
	l.Ledger.Read(func(c *catalog.Catalog) {
		if _, known := c.PackFile(pack); !known {
			is = true
		} else if local, err := l.Warm.Pack(pack); err == nil {
			is = !l.isBypassed(local)
		}
	})
	return is
}

// openError makes of a pack that was not whole when it was looked for what is damaged
// for the journal.
func openError(err error) error {
	switch {
	case closed(err):
		return journal.ErrClosed
	case errors.Is(err, cold.ErrUnavailable):
		return err
	}
	return fmt.Errorf("%w: %v", segment.ErrDamaged, err) //nolint:errorlint // that it does not exist is said here and no reason to look again
}

func closed(err error) bool { return errors.Is(err, warm.ErrClosed) || errors.Is(err, cold.ErrClosed) }

// readError makes of bytes that are damaged or gone what is damaged for the journal: only
// the records in them are lost. An object is gone for no other reason where no program
// can have erased it.
func (p *part) readError(err error) error {
	switch {
	case err == nil:
		return nil
	case closed(err):
		return journal.ErrClosed
	case errors.Is(err, cold.ErrMissing) && !p.locator.Beside:
		return fmt.Errorf("%w: %v", segment.ErrDamaged, err) //nolint:errorlint // that it does not exist is no reason to look again
	case errors.Is(err, packs.ErrDamaged), errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %w", segment.ErrDamaged, err)
	}
	return err
}

// unreadable tells whether another copy is to be read because of this: what is damaged, and what the disk does not
// give. Where the process may open no more files the bucket cannot be asked either, and the next read may go well.
func unreadable(err error) bool {
	return err != nil && err != io.EOF && !errors.Is(err, journal.ErrClosed) && !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE)
}

// Acquire implements read.Body. A pack that is not known any more has been dropped
// or evicted since its location was looked up; one that is not whole is had as it is.
func (p *part) Acquire() bool {
	if p.err != nil {
		return !errors.Is(p.err, warm.ErrUnknown) && !errors.Is(p.err, cold.ErrUnknown)
	}
	return p.pack.Acquire()
}

// Until implements read.Body. Where reading costs a request, nothing behind is fetched ahead.
func (p *part) Until(off int64) {
	if far, ok := p.pack.(*cold.Part); ok && p.sliced == nil {
		far.Until(p.off + off)
	}
}

// Expect implements read.Body. An object is fetched and decoded ahead by the cold tier itself. A sliced segment lies in
// many short stretches, between those of other streams.
func (p *part) Expect(off, length int64) {
	if local, ok := p.pack.(*warm.Pack); ok && p.err == nil && p.sliced == nil {
		local.Expect(p.off+off, length)
	}
}

// Release implements read.Body.
func (p *part) Release() {
	if p.err == nil {
		p.pack.Release()
	}
}
