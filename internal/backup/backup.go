// Package backup copies a store that may be in use. It hides that files go while they are copied: nothing is held back for a copy,
// which would keep a full store from going on.
//
// Sealed hot files and packs never change, and no other file ever gets the name of one. So what has been copied stays right, and
// when a file has gone that was still to be copied, the copy goes on with the state that the store has by then, in which something
// else has its records: most of that is there already. A state is the catalog up to some decision, the files that it names, and of
// the hot files that are not sealed what lies before the next decision.
package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
	"github.com/aof2/aof/internal/unsent"
)

// Source is a store as it is read: an open one, or a view.
type Source struct {
	Journal *journal.Journal
	Ledger  *ledger.Ledger
	Locator *locator.Locator
	Beside  bool   // it is a view: a file may become another one while it is read
	GiveWay func() // returns when a little more may be read; nil is always

	FS     fsys.FS  // its directory
	Unread []string // hot files in it of which the store knows nothing, because their beginning is damaged
	Final  bool     // damage has made it read-only: a decision that the catalog lacks is a lost one, and no later one
}

// Target takes the files of a copy.
type Target interface {
	// Room says why there is no room for so many bytes more, as far as that is known.
	Room(bytes int64) error
	// Put makes a file of size bytes, in place of one that may have that name. Behind what write has written there are zeros. The
	// error is that of write, or says why the target takes nothing more.
	Put(name string, size int64, write func(io.Writer) error) error
	// Remove takes back a file that was put, or was not put to its end.
	Remove(name string) error
	// Finish makes a store of the files.
	Finish(b Beginning) error
}

// Copy is a copy that is being made. Its methods are for one goroutine.
type Copy struct {
	Target   Target
	All      bool                    // packs that are only in the bucket are fetched
	Progress func(done, total int64) // nil tells nobody

	have map[string]part // what the target has
	bad  map[uint64]bool // packs that are not what was written

	doubted map[uint64]bool // hot files that did not verify while another process wrote to them
	done    int64
}

// part is a file, or as much of it as there was.
type part struct {
	size   int64
	sealed bool
	damage []read.Damage
}

// Report is what is in a copy.
type Report struct {
	Catalog     *catalog.Catalog
	Files       int // hot files
	Packs       int
	Bytes       int64 // of both
	RemotePacks int   // whose records are only in the bucket, and so not in the copy
	RemoteBytes int64
	Damage      []read.Damage // what was copied as it is and does not verify
}

// errGone says that a file has gone that was to be copied.
var errGone = errors.New("backup: a file was removed while it was copied")

// Take copies the store as it is now. Where files go meanwhile, report is nil and there is no error: then it is called again, with
// another view if the source is one.
func (c *Copy) Take(ctx context.Context, s Source) (report *Report, err error) {
	if c.have == nil {
		c.have, c.bad, c.doubted = map[string]part{}, map[uint64]bool{}, map[uint64]bool{}
	}
	r := &round{Copy: c, ctx: ctx, Source: s, keep: map[string]bool{}}
	err = r.run()
	if errors.Is(err, errGone) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &r.report, nil
}

// round copies one state.
type round struct {
	*Copy
	Source
	ctx     context.Context  // of one Take
	catalog *catalog.Catalog // what becomes that of the copy
	seq     uint64           // the last decision of the original in it
	open    []*journal.File  // hot files that are not sealed, by the catalog
	stands  map[uint64]bool  // packs that are copied instead of the hot file that was cut into them
	begin   Beginning
	keep    map[string]bool
	total   int64
	gone    error // a file of this state has
	report  Report
}

func (r *round) run() error {
	if err := r.freeze(); err != nil {
		return err
	}
	local, remote, err := r.packs()
	if err == nil {
		err = r.leaveOut(local)
	}
	if err == nil {
		err = r.Target.Room(r.total - r.held())
	}
	if err == nil {
		err = r.hot()
	}
	for _, name := range r.Unread {
		if err == nil {
			err = r.aside(name, "its beginning is damaged")
		}
	}
	if err == nil && r.Final {
		err = r.unknownPacks()
	}
	for _, p := range local {
		if err == nil {
			err = r.unlessGone(r.pack(p))
		}
	}
	for _, p := range remote {
		if err == nil {
			err = r.unlessGone(r.fetch(p))
		}
	}
	if err == nil {
		err = r.gone
	}
	if err == nil {
		err = r.orders()
	}
	if err != nil {
		return err
	}
	return r.finish()
}

// orders copies the files that say where the store sends to. So a backup that takes the store's place keeps the records
// that have not been sent.
func (r *round) orders() error {
	files, err := unsent.Orders(r.FS)
	for _, f := range files {
		if err == nil {
			err = r.whole(f.Name, f.Name, "")
		}
	}
	return err
}

// unlessGone lets the copy of a state go on when a file of it has gone: what else there is counts in the next one.
func (r *round) unlessGone(err error) error {
	if errors.Is(err, errGone) {
		r.gone = err
		return nil
	}
	return err
}

// held is how much the target has from former states.
func (r *round) held() (bytes int64) {
	for _, p := range r.have {
		bytes += p.size
	}
	return bytes
}

// freeze takes the catalog, and the list of hot files that it knows nothing of. All that was acknowledged before is in either of them.
func (r *round) freeze() error {
	cat, at := r.Ledger.Freeze()
	if err := r.Journal.WaitDecided(r.ctx, at.Seq); err != nil {
		return err
	}
	if r.catalog, r.seq = cat, at.Seq; r.Final {
		r.seq = math.MaxUint64
	}
	sealed := map[uint64]bool{}
	for f := range cat.Files() {
		sealed[f.File] = true
	}
	for _, f := range r.Journal.DataFiles() { // also one that is sealed since
		if at.File != 0 && f.ID >= at.File && !sealed[f.ID] {
			r.open = append(r.open, f)
		}
	}
	switch {
	case len(r.open) > 0 && (r.open[0].ID == at.File || sealed[at.File]):
		r.begin.First = r.open[0].ID
	case at.File != 0:
		return errGone // it is sealed and was given up since
	}
	r.begin.Journal = journal.Beginning{
		Store: r.Locator.Store, Epoch: r.Journal.Epoch() + cold.EpochStep,
		Next: r.Journal.Directory.NextFile() + cold.EpochStep, Joined: r.Journal.Directory.Joined(),
	}
	cat.Part()
	return nil
}

// decide makes a decision for the copy alone.
func (r *round) decide(d catalog.Decision) error {
	return r.catalog.Apply(r.catalog.LastSeq()+1, d)
}

// pack is what is known of a pack that is to be copied.
type pack struct {
	id uint64
	catalog.PackFile
}

// packs lists those that are here, and those that are to be fetched. Those that nobody needs are not in the copy.
func (r *round) packs() (local, remote []pack, err error) {
	for _, id := range slices.Collect(r.catalog.PackIDs()) {
		f, _ := r.catalog.PackFile(id)
		switch {
		case !f.Needed:
			if err := r.decide(catalog.Dropped{Pack: id}); err != nil {
				return nil, nil, err
			}
		case !f.Evicted:
			local = append(local, pack{id, f})
			r.total += f.Size
		case r.All:
			remote = append(remote, pack{id, f})
			r.total += f.Size
		case !r.isHot(id, f.File):
			r.report.RemotePacks++
			r.report.RemoteBytes += f.Size
		}
	}
	return local, remote, nil
}

// isHot reports whether the hot file that was cut into a pack is still there. Then it is copied, unless the pack is.
func (r *round) isHot(pack, file uint64) bool {
	f, _ := r.catalog.File(file)
	return f.Pack == pack
}

// leaveOut leaves the hot files out of the copy that nobody needs, or whose records are in a pack that is copied.
func (r *round) leaveOut(local []pack) error {
	here := map[uint64]bool{}
	for _, p := range local {
		_, err := r.Locator.Warm.Pack(p.id)
		here[p.id] = err == nil && !r.bad[p.id]
	}
	r.stands = map[uint64]bool{}
	for _, f := range slices.Collect(r.catalog.Files()) {
		if f.LiveRuns > 0 && !here[f.Pack] {
			r.total += f.Size
			continue
		}
		if f.LiveRuns > 0 {
			r.stands[f.Pack] = true
		}
		d := catalog.Recycled{File: f.File}
		for _, run := range r.catalog.LastRuns(f.File) {
			if state := r.Journal.Sealer.StateAfter(f.File, run.Ordinal); len(state) > 0 {
				d.States = append(d.States, catalog.State{Ordinal: run.Ordinal, Last: run.Last, State: state})
			}
		}
		if err := r.decide(d); err != nil {
			return err
		}
	}
	return nil
}

// put copies a file, unless the target has it.
func (r *round) put(name string, p part, write func(io.Writer) ([]read.Damage, error)) error {
	r.keep[name] = true
	if had, ok := r.have[name]; ok && had.size == p.size && had.sealed == p.sealed {
		r.total -= p.size
		return nil
	}
	r.have[name] = part{} // until all of it is there
	err := r.Target.Put(name, p.size, func(w io.Writer) (err error) {
		p.damage, err = write(w)
		return err
	})
	if err == nil {
		r.have[name] = p
	}
	return err
}

// finish removes what belongs to former states only, and makes a store of the rest.
func (r *round) finish() error {
	for _, name := range slices.Sorted(maps.Keys(r.have)) {
		p := r.have[name]
		if !r.keep[name] {
			if err := r.Target.Remove(name); err != nil {
				return err
			}
			delete(r.have, name)
			continue
		}
		r.report.Bytes += p.size
		r.report.Damage = append(r.report.Damage, p.damage...)
	}
	r.report.Catalog, r.begin.Catalog = r.catalog, r.catalog
	return r.Target.Finish(r.begin)
}

// gone makes errGone of an error that says that a file is not there any more.
func gone(err error) error {
	for _, e := range []error{read.ErrStale, warm.ErrUnknown, cold.ErrUnknown, fs.ErrNotExist} {
		if errors.Is(err, e) {
			return fmt.Errorf("%w: %w", errGone, err)
		}
	}
	return err
}
