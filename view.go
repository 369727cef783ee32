package aof

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"slices"
	"time"

	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/snapshot"
)

// viewTries bounds how often a view is read again because the program that runs
// on the directory changed it meanwhile.
const viewTries = 5

// View is a read-only snapshot of a store's directory at one moment. It is read without the lock, so it works while a
// program has the store open, and on a read-only disk. It writes nothing, except through [View.Sending]. While a
// program is running, the View shows the records that are durable according to the files, which can be slightly fewer
// than the program has acknowledged.
//
// A View can also show a bucket without its directory: see [InspectBucket].
type View struct {
	*readState
	fs      fsys.FS
	ownFS   bool
	copies  bool          // the view is loaded for a backup
	bucket  *viewedBucket // nil in the view of a directory
	holder  string
	running bool
	closed  bool

	opts Options // with defaults
}

// Inspect reads the directory as Open would, but writes nothing. It returns ErrNotFound if there is no store.
func Inspect(ctx context.Context, dir string, opts *Options) (*View, error) {
	if ctx.Err() != nil {
		return nil, ctxerr.Error(ctx)
	}
	o, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	v := &View{fs: o.FS, opts: o}
	if v.fs == nil {
		if v.fs, err = openDir(dir, false); err != nil {
			if errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("%w: there is no directory %s", ErrNotFound, dir)
			}
			return nil, openError(dir, err)
		}
		v.ownFS = true
	}
	if err := v.load(ctx, &o); err != nil {
		return nil, errors.Join(openError(dir, err), v.closeFS())
	}
	if v.report.Fresh && !v.running {
		return nil, errors.Join(fmt.Errorf("%w: %s holds no store", ErrNotFound, dir), v.Close())
	}
	return v, nil
}

// load reads the directory until it holds still, at most viewTries times. A running program can remove files while they
// are read, which looks like damage; load then reads the directory again.
func (v *View) load(ctx context.Context, o *Options) error {
	for try := 1; ; try++ {
		if ctx.Err() != nil {
			return ctxerr.Error(ctx)
		}
		held, note, err := v.fs.Locked(lockName)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		v.running = held
		v.holder, _ = readNote(note)
		mode := loadToView
		if held {
			mode = loadBesideOpen
		}
		if held && try > viewTries/2 { // a later frame that confirms the last decisions may never come
			mode = loadBesideDone
		}
		if held && v.copies {
			mode = loadToCopy
		}
		events := newEventFeed(&Options{Now: o.Now}) // without listeners
		v.readState, err = load(ctx, source{fs: v.fs, packs: v.fs, note: note}, o, mode, events)
		after, newer, _ := v.fs.Locked(lockName) // a failure here is met again in the next call
		moved := after && (!held || !bytes.Equal(note, newer) || err != nil || len(v.report.Damage) > 0 || v.report.ReadOnly != nil || !v.tier.Whole())
		if err == nil && (!moved || try == viewTries) {
			return nil
		}
		if !moved || try == viewTries {
			return err
		}
		if err == nil {
			if err := errors.Join(v.journal.CloseView(), v.closeTiers()); err != nil {
				return err
			}
		}
		select {
		// A decision counts in a view only once the next round or mark frame confirms it, but the program may carry it out
		// before that. So wait a little.
		case <-time.After(time.Millisecond << try):
		case <-ctx.Done():
		}
	}
}

// Running reports whether a program has the store open, and how that program describes itself.
func (v *View) Running() (holder string, running bool) { return v.holder, v.running }

// Recovery returns what Inspect found.
func (v *View) Recovery() Recovery { return v.report }

// Streams lists the streams, sorted by name.
func (v *View) Streams() iter.Seq2[string, StreamInfo] {
	return func(yield func(string, StreamInfo) bool) {
		var names []catalog.Named
		v.ledger.Read(func(c *catalog.Catalog) { names = c.Names() })
		for _, n := range names {
			var s catalog.StreamState
			v.ledger.Read(func(c *catalog.Catalog) { s, _ = c.ByOrdinal(n.Ordinal) })
			l := v.journal.Lane(n.Ordinal)
			if l == nil || catalog.IsState(n.Name) {
				continue
			}
			if !yield(s.Name, describe(v.journal, l, s, v.ledger)) {
				return
			}
		}
	}
}

// Stream describes one stream. It returns ErrNotFound if there is no stream of that name.
func (v *View) Stream(name string) (StreamInfo, error) {
	s, l, err := v.state(name)
	if err != nil {
		return StreamInfo{}, err
	}
	return describe(v.journal, l, s, v.ledger), nil
}

func (v *View) state(name string) (s catalog.StreamState, l *journal.Lane, err error) {
	ok := false
	v.ledger.Read(func(c *catalog.Catalog) { s, ok = c.Visible(name) })
	if l = v.journal.Lane(s.Ordinal); !ok || l == nil {
		return s, nil, fmt.Errorf("%w: stream %q", ErrNotFound, name)
	}
	return s, l, nil
}

// Pinned names up to eight streams with records in the oldest sealed journal file that is needed and not in a pack yet.
// Trimming all of these streams frees that file.
func (v *View) Pinned() (names []string) {
	v.ledger.Read(func(c *catalog.Catalog) { names = c.Pinned(mostPinned) })
	return names
}

// Full returns a *FullError if there is no space for another journal file, so that appends fail as soon as the open one
// is used up. The budget is the one passed to Inspect; a running program may have another.
func (v *View) Full() error {
	if v.bucket != nil {
		return nil
	}
	room, err := budget.New(v.fs, v.opts.HotBudget, budget.WhoAsks, ".", journal.Dir, snapshot.Dir)
	if err != nil {
		return fmt.Errorf("check the space of the store: %w", err)
	}
	if v.opts.Cold == nil && !v.opts.HotOnly {
		packs, err := budget.New(v.fs, v.opts.WarmBudget, budget.Everybody)
		if err != nil {
			return fmt.Errorf("check the space of the packs: %w", err)
		}
		v.ledger.Read(func(c *catalog.Catalog) {
			v.journal.Room.LeaveForPacks(coordinator.SpareOf(c, packs.Whole(), v.opts.HotFileSize))
		})
	}
	if err = v.journal.Room.WouldBeFull(room); !errors.Is(err, journal.ErrFull) {
		return translate(err)
	}
	err = keptFor(err, v.retentionDue(v.ledger, 0).Servers)
	return &FullError{Used: room.Used(), Budget: room.Limit(), Pinned: v.Pinned(), Err: err}
}

// Reader returns a reader of the stream's records as of the view; after the last one it returns
// io.EOF. Reading records that the running program has trimmed meanwhile may fail; call Inspect
// again then.
func (v *View) Reader(name string, o ReaderOptions) (*Reader, error) {
	s, l, err := v.state(name)
	if err != nil {
		return nil, err
	}
	if o.InBucket && v.bucket == nil {
		return nil, errViewInBucket
	}
	if o.Undurable {
		return nil, invalidf("a view cannot be Undurable: it reads only what is on the disk")
	}
	r, err := newReader(context.Background(), v.journal, v.ledger, l, name, s.CreatedMs, o, v.fetches, nil)
	if err != nil {
		if c := o.FromCursor; c.Stream == v.journal.Identity(l, name, s.CreatedMs) && uint64(c.Seq) > l.Durable() {
			err = v.notYet(c, err)
		}
		return nil, err
	}
	r.end, r.lends = true, lendsOf(v.fs)
	if o.FromCursor == (Cursor{}) {
		r.anchor()
	}
	return r, nil
}

// Files lists the journal files, oldest first.
func (v *View) Files() []FileInfo {
	if v.bucket != nil {
		return v.tailFiles()
	}
	return v.describeFiles()
}

// Packs lists the packs, oldest first.
func (v *View) Packs() []PackInfo { return describePacks(v.ledger) }

// Damaged lists the damage that readers, Verify or a backup have found in this view. A program that has the store open
// does not know of this damage: see Store.NoteDamage.
func (v *View) Damaged() (all []KnownDamage) {
	for _, k := range v.events.harmed.all() {
		all = append(all, k.KnownDamage)
	}
	return all
}

// Verify is like [Store.Verify] for the view. It returns ErrStale if the program that has the store open has removed
// files or objects that were to be verified.
func (v *View) Verify(ctx context.Context, o VerifyOptions) (*Report, error) {
	o.Cold = o.Cold || v.bucket != nil
	rep, err := verify(ctx, v.fs, v.journal, v.ledger, v.locator, v.report, o)
	if err == nil && len(rep.Damage) > 0 && v.bucket == nil && (v.running || v.journal.Directory.MovedOn()) {
		rep, err = v.confirm(ctx, rep)
	}
	if err != nil {
		return rep, err
	}
	v.reportTail(rep, o.Streams)
	err = verifyTail(ctx, v.locator, nil, o, rep)
	for _, d := range rep.Damage {
		v.events.damage(KnownDamage{Damage: d}, v.events.emit)
	}
	return rep, err
}

// confirm drops the damage in files and objects that are no longer part of the store: a running program may remove
// those while they are read. If no damage is left, it returns ErrStale.
func (v *View) confirm(ctx context.Context, rep *Report) (*Report, error) {
	now := &View{fs: v.fs, opts: v.opts}
	if err := now.load(ctx, &now.opts); err != nil {
		return nil, err
	}
	then, used := v.parts(), now.parts()
	rep.Damage = slices.DeleteFunc(rep.Damage, func(d Damage) bool { return then[d.File] && !used[d.File] })
	err := now.Close()
	if err == nil && len(rep.Damage) == 0 {
		err = ErrStale
	}
	return rep, err
}

// parts returns the files and objects that hold the store's records, by the names under which damage is reported.
func (v *View) parts() map[string]bool {
	names := map[string]bool{}
	for _, f := range v.Files() {
		names[f.Path] = true
	}
	for _, p := range v.Packs() {
		names[p.Path], names[p.Key] = p.Local, true
	}
	return names
}

// MissingObjects is like [Store.MissingObjects] for the view, but uploads nothing. Objects that the running program has
// just deleted can be among them; call Inspect again then.
func (v *View) MissingObjects(ctx context.Context) ([]MissingObject, error) {
	_, objects, err := missingFrom(ctx, v.locator, nil)
	return objects, translate(err)
}

// Close closes the files.
func (v *View) Close() error {
	if v.closed {
		return nil
	}
	v.closed = true
	if v.bucket != nil {
		return v.closeBucket()
	}
	v.fetches.stop()
	return errors.Join(v.journal.CloseView(), v.closeTiers(), v.closeFS())
}

func (v *View) closeFS() error {
	if !v.ownFS {
		return nil
	}
	return v.fs.Close()
}
