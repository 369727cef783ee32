package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/shipped"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// InspectBucket returns a view of the records that a store has uploaded to a bucket. It works on any machine while that
// store is running: it needs no disk, and writes and deletes nothing. It makes up to four requests, whatever the number
// of streams, and one for each object of the journal tail, which it holds in memory.
//
// Cursors and positions are interchangeable between the view and the store. One that is ahead of the bucket gives
// ErrStale until the records up to it are uploaded.
//
// The view advances to a later state of the bucket with [View.Refresh], and automatically when it finds that the store
// has removed an object. A reader then continues after its last record. It returns ErrTrimmed or ErrNotFound if its
// next record was removed, and ErrDiverged if another copy of the store, with different records, has claimed the
// bucket. An object that should be in the bucket but is missing gives ErrCorrupt.
//
// The view contains only those parts of journal files that are in the journal tail. It has no running program, and
// Verify always reads the objects. Backup, BackupArchive, CheckJournal and PlanForget need a directory, and return
// ErrInvalid. The options FS and Cold are not used. The caller closes the bucket after the view.
//
// The errors to handle are ErrNotFound (nothing was ever uploaded there), ErrUnavailable, ErrVersion and ErrCorrupt.
func InspectBucket(ctx context.Context, bucket object.Store, opts *Options) (*View, error) {
	if bucket == nil {
		return nil, invalidf("there is no bucket to read")
	}
	var o Options
	if opts != nil {
		o = *opts
	}
	o.FS, o.Cold = fsys.None{}, bucket
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	v, err := viewBucket(ctx, shipped.NewSource(bucket, randomOf(nil)), o, nil)
	if err != nil {
		return nil, fmt.Errorf("read the bucket: %w", err)
	}
	return v, nil
}

// viewBucket makes the view of a bucket, with its tail. told gets the events of the view; it may be nil.
func viewBucket(ctx context.Context, source *shipped.Source, o Options, told func(Event)) (*View, error) {
	var first shipped.State
	head, err := source.Look(ctx)
	if err == nil {
		first, err = source.State(ctx, head)
	}
	if err != nil {
		return nil, restoreError("", err)
	}
	v, err := mirror(source, first, o, told)
	if err != nil {
		return nil, err
	}
	if c := first.Head.Chain; c.First != c.End {
		if _, err := v.refresh(ctx, true); err != nil {
			return nil, errors.Join(err, v.Close())
		}
	}
	if stuck := v.bucket.Stuck(); stuck != nil {
		v.report.Notes = append(v.report.Notes, stuck.Error())
	}
	return v, nil
}

// viewedBucket is the bucket of a view that has no directory.
type viewedBucket struct {
	*shipped.Mirror
	ctx context.Context // ends when the view is closed
	end context.CancelFunc
}

// mirror is load for a bucket. The view has no tail yet.
func mirror(source *shipped.Source, first shipped.State, o Options, told func(Event)) (*View, error) {
	o.FS = fsys.None{}
	v := &View{fs: o.FS, opts: o}
	// The tiers get no store id. So a bucket that another store has taken is ErrDiverged, and not ErrUnavailable.
	l := &readState{ledger: ledger.New(catalog.New()), fetches: newFetchPool()}
	v.readState, l.events = l, newEventFeed(&Options{Now: v.opts.Now, OnEvent: told})
	v.events.ledger = l.ledger
	if _, err := l.openTiers(v.fs, catalog.New(), &v.opts, loadToView, v.events); err != nil {
		return nil, err
	}
	l.store = first.Head.Store
	l.journal = journal.WithoutFiles(journal.Config{FS: v.fs, Now: v.opts.Now, Event: passOn(v.events)}, l.store)
	l.ledger.Bind(l.journal)
	l.locator = locator.New(locator.Config{
		Ledger: l.ledger, Warm: l.tier, Cold: l.cold, Store: l.store,
		LookAgain: func() error { _, err := v.Refresh(context.Background()); return err },
	})
	l.journal.Records.SetPacked(l.locator)
	v.bucket = &viewedBucket{Mirror: shipped.NewMirror(source, first, l.ledger, l.journal, l.cold)}
	v.bucket.ctx, v.bucket.end = context.WithCancel(context.Background())
	l.report.Replayed = len(first.Head.Decisions)
	if !first.Head.Snapshot.Zero() {
		l.report.Snapshot = first.Head.Snapshot.String()
	}
	if first.Hidden > 0 {
		l.report.Notes = append(l.report.Notes, fmt.Sprintf(
			"older records are not uploaded yet, so the newest packs in the bucket (%d) are left out; a restore has them",
			first.Hidden))
	}
	return v, nil
}

// Refresh advances a view of a bucket to the bucket's current state, and reports whether that has changed. If it has
// not, Refresh makes one or two requests. To read new records as they are uploaded, call Refresh periodically, and
// resume from the last cursor or position.
//
// The errors to handle are ErrDiverged, ErrVersion and ErrUnavailable, which includes a manifest that has become
// unreadable. After an error the view can still be read. For a view of a directory, Refresh returns ErrInvalid; call
// Inspect again instead.
func (v *View) Refresh(ctx context.Context) (changed bool, err error) {
	if v.bucket == nil {
		return false, invalidf("only the view of a bucket can be refreshed; call Inspect again")
	}
	return v.refresh(ctx, false)
}

// refresh is Refresh. list says that many objects of the tail may be new, or that one may be missing.
func (v *View) refresh(ctx context.Context, list bool) (changed bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(v.bucket.ctx, cancel)()
	changed, err = v.bucket.Refresh(ctx, list)
	switch public := restoreError("", err); {
	case v.bucket.ctx.Err() != nil:
		return false, ErrClosed
	case err == nil, ctxerr.Is(err):
		return changed, err
	case errors.Is(err, shipped.ErrDiverged):
		return false, fmt.Errorf("%w: %w", ErrDiverged, err)
	// Readers get these errors too. From them, ErrNotFound and ErrCorrupt would say that their records are gone.
	case errors.Is(err, cold.ErrNoHead):
		return false, fmt.Errorf("%w: %s", errEmptied, err.Error())
	case errors.Is(public, ErrCorrupt):
		return false, fmt.Errorf("%w: %v", ErrUnavailable, err) //nolint:errorlint // see above
	default:
		return false, public
	}
}

// notYet replaces the error for a cursor that lies after the records of the view. The owner of a bucket may have yet to
// upload the cursor's record, unless the bucket knows that the record's life ended before it.
func (v *View) notYet(c Cursor, err error) error {
	if v.bucket == nil || !errors.Is(err, ErrDiverged) {
		return err
	}
	lost := false
	v.ledger.Read(func(cat *catalog.Catalog) {
		life, known := cat.LifeOf(lifeOf(c.Epoch))
		at, _ := cat.LifeAt(life.First + c.Epoch&math.MaxUint32)
		lost = known && life.Number != 0 && at != life
	})
	if lost {
		return err
	}
	return fmt.Errorf("%w: the bucket does not have the records up to the cursor yet", ErrStale)
}

// closeBucket is Close for the view of a bucket. The journal is closed first: so the readers of a follower can tell
// that an error comes from the end of their life.
func (v *View) closeBucket() error {
	err := v.journal.CloseView()
	v.bucket.end()
	err = errors.Join(err, v.closeTiers())
	v.fetches.stop()
	v.bucket.Close()
	return err
}

// tailFiles describes the parts of hot files that the view of a bucket holds in memory, oldest first.
func (v *View) tailFiles() (files []FileInfo) {
	var names []catalog.Named
	v.ledger.Read(func(c *catalog.Catalog) { names = c.Names() })
	for _, n := range names {
		l := v.journal.Lane(n.Ordinal)
		if l == nil {
			continue
		}
		for _, r := range l.Runs() {
			i, known := slices.BinarySearchFunc(files, r.File.ID, func(f FileInfo, id uint64) int {
				return cmp.Compare(f.ID, id)
			})
			if f := r.File; !known {
				info := FileInfo{ID: f.ID, Path: f.Name(), State: FileOpen, Bytes: f.End(), DataBytes: f.End()}
				files = slices.Insert(files, i, info)
			}
			run := RunInfo{Stream: n.Name, ID: n.Ordinal, First: Seq(r.First), Last: Seq(r.Last), Bytes: r.Bytes}
			files[i].Runs = append(files[i].Runs, run)
		}
	}
	return files
}

// reportTail adds the tail to a report about the streams, or about all if none are named. The tail was verified when
// it was read. v may be nil, or the view of a directory.
func (v *View) reportTail(rep *Report, streams []string) {
	if v == nil || v.bucket == nil {
		return
	}
	for _, f := range v.tailFiles() {
		rep.Files++
		for _, r := range f.Runs {
			if len(streams) == 0 || slices.Contains(streams, r.Stream) {
				rep.Records, rep.Bytes = rep.Records+uint64(r.Last+1-r.First), rep.Bytes+r.Bytes
			}
		}
	}
	if stuck := v.bucket.Stuck(); stuck != nil && errors.Is(stuck, cold.ErrDamaged) {
		rep.Damage = append(rep.Damage, Damage{File: stuck.Key, Problem: stuck.Err.Error()})
	}
}

// needsDir refuses something that cannot be made from a bucket.
func (v *View) needsDir(what string) error {
	if v.bucket != nil {
		return invalidf("%s needs the directory of the store, and this is a view of its bucket", what)
	}
	return nil
}
