package aof

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/object"
)

// BackupOptions configure a backup. The zero value suits most cases.
type BackupOptions struct {
	// All also fetches the packs that are only in the bucket. Without All, BackupReport only counts them, and the
	// backup stays complete only while the original's bucket keeps their objects, which the next merge, trim or
	// deletion can erase. A backup that is meant to undo a mistake needs All.
	All bool
	// Progress is called periodically with the number of bytes copied so far and the total.
	Progress func(done, total int64)

	fs fsys.FS // holds the directory of the backup in tests; test/kit sets it
}

// BackupReport describes a backup. A backup with RemotePacks reads their records from the original's bucket, and loses
// them when the original erases the objects: see BackupOptions.All.
type BackupReport struct {
	Streams     int
	Files       int   // journal files
	Packs       int   // pack files
	Bytes       int64 // total size of both
	RemotePacks int   // packs whose records are only in the bucket, and so not in the backup
	RemoteBytes int64
	Damage      []Damage // bytes that failed verification and were copied unchanged
}

// Backup copies the store into dir while the store is in use. The directory must be empty or not exist, and holds an
// independent store afterwards. The backup contains everything that was acknowledged before the call, and no stream has
// a gap. It is a snapshot of one moment during the call: later appends, trims and deletions are not in it.
//
// The copied data is verified. Damage is listed in the report and does not stop the copy. If Backup fails or is
// interrupted, the directory holds no store, and the next Backup into it starts over. If the process runs as root, the
// files and directories that it creates belong to the owner of the store.
//
// Backup returns ErrInvalid if the directory is not empty or is inside the store's, a *LockedError if another backup is
// being made there, ErrUnavailable if All is set and the bucket does not respond, and ErrStale if the store removed
// files faster than they were copied.
func (s *Store) Backup(ctx context.Context, dir string, o *BackupOptions) (*BackupReport, error) {
	b, err := s.instance().role.newBackup(ctx)
	if err != nil {
		return nil, err
	}
	return b.into(ctx, dir, o)
}

// BackupArchive is like [Store.Backup] but writes a tar archive to w. Extracting the archive into an empty directory
// yields the store. An incomplete archive yields no store. The tar headers name the owner of the store.
func (s *Store) BackupArchive(ctx context.Context, w io.Writer, o *BackupOptions) (*BackupReport, error) {
	b, err := s.instance().role.newBackup(ctx)
	if err != nil {
		return nil, err
	}
	return b.archive(ctx, w, o)
}

// Backup is like [Store.Backup] for the view's directory, whether or not a program has the store open. It copies what
// the directory holds now, not what it held when the view was made.
func (v *View) Backup(ctx context.Context, dir string, o *BackupOptions) (*BackupReport, error) {
	if err := v.needsDir("a backup"); err != nil {
		return nil, err
	}
	b := &copying{from: v.fs, cold: v.opts.Cold, once: (&besideCopy{view: v}).once, events: v.events}
	return b.into(ctx, dir, o)
}

// BackupArchive is like [Store.BackupArchive] for the view's directory. See [View.Backup].
func (v *View) BackupArchive(ctx context.Context, w io.Writer, o *BackupOptions) (*BackupReport, error) {
	if err := v.needsDir("a backup"); err != nil {
		return nil, err
	}
	b := &copying{from: v.fs, cold: v.opts.Cold, once: (&besideCopy{view: v}).once, events: v.events}
	return b.archive(ctx, w, o)
}

func (s *writer) newBackup(ctx context.Context) (*copying, error) {
	return &copying{from: s.fs, cold: s.opts.Cold, once: s.copyOnce, events: s.events}, s.use(ctx)
}

func (f *follower) newBackup(context.Context) (*copying, error) {
	return nil, invalidf("a follower has no records on its disk: make the backup on the leader")
}

// copyOnce copies the store as it is now. The report is nil if files were removed during the copy.
func (s *writer) copyOnce(ctx context.Context, c *backup.Copy) (*backup.Report, error) {
	var p pace.Pacer
	return c.Take(ctx, backup.Source{
		Journal: s.journal, Ledger: s.ledger, Locator: s.locator, GiveWay: func() { p.GiveWay(s.journal, ctx.Done()) },
		FS: s.fs, Unread: s.unread, Final: s.report.ReadOnly != nil,
	})
}

// unread lists the hot files in which Open found damage and that the journal does not know.
func unread(j *journal.Journal, found []Damage) (names []string) {
	for _, d := range found {
		if id := idIn(d.File); id != 0 && path.Dir(d.File) == journal.Dir && j.Hot(id) == nil && !slices.Contains(names, d.File) {
			names = append(names, d.File)
		}
	}
	return names
}

// mostCopies limits the attempts to copy a state of the store. Each attempt reuses the files of the previous one, so
// few are usually needed.
const mostCopies = 20

// copying is a backup that is being made.
type copying struct {
	from fsys.FS
	cold object.Store // nil without a bucket
	once func(context.Context, *backup.Copy) (*backup.Report, error)

	events *eventFeed // receives the damage that the copy finds
}

// all repeats the copy until it has one complete state of the store.
func (b *copying) all(ctx context.Context, to backup.Target, o *BackupOptions) (*BackupReport, error) {
	c := &backup.Copy{Target: to}
	if o != nil {
		c.All, c.Progress = o.All, o.Progress
	}
	if c.All && b.cold == nil {
		return nil, invalidf("All fetches from a bucket, but there is none; set Options.Cold")
	}
	for range mostCopies {
		r, err := b.once(ctx, c)
		if err != nil {
			return nil, err
		}
		if r != nil {
			report := reportBackup(r)
			for _, d := range report.Damage {
				b.events.damage(KnownDamage{Damage: d}, b.events.emit)
			}
			return report, nil
		}
	}
	return nil, fmt.Errorf("%w: the store removed files faster than they were copied", ErrStale)
}

// reportBackup converts the internal report to the public one.
func reportBackup(r *backup.Report) *BackupReport {
	report := &BackupReport{
		Streams: r.Catalog.Len(), Files: r.Files, Packs: r.Packs, Bytes: r.Bytes, RemotePacks: r.RemotePacks, RemoteBytes: r.RemoteBytes,
	}
	for _, d := range r.Damage {
		s, _ := r.Catalog.ByOrdinal(d.Ordinal)
		report.Damage = append(report.Damage, publicDamage(d, s.Name))
	}
	report.Damage = withMissing(report.Damage, missingOf(r.Catalog))
	return report
}

func (b *copying) into(ctx context.Context, dir string, o *BackupOptions) (*BackupReport, error) {
	r, err := b.intoDir(ctx, dir, o)
	if err != nil {
		return nil, fmt.Errorf("back up into %s: %w", dir, restoreError(dir, err))
	}
	return r, nil
}

func (b *copying) intoDir(ctx context.Context, dir string, o *BackupOptions) (r *BackupReport, err error) {
	to := newDir{of: b.from}
	if o != nil {
		to.fs = o.fs
	}
	if to.fs == nil {
		inside, err := fsys.Holds(b.from, dir)
		if err != nil {
			return nil, err
		}
		if inside {
			return nil, invalidf("that is inside the store's directory; choose another one, preferably on another disk")
		}
	}
	if err := to.check(dir); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, to.leave()) }()
	if err := to.take(dir); err != nil {
		return nil, err
	}
	target, err := backup.NewDir(to.fs)
	if err != nil {
		return nil, err
	}
	if r, err = b.all(ctx, target, o); err != nil {
		return nil, errors.Join(err, target.Abort()) // the store may need the room that the partial copy takes
	}
	return r, nil
}

func (b *copying) archive(ctx context.Context, w io.Writer, o *BackupOptions) (*BackupReport, error) {
	target, err := backup.NewArchive(w, fsys.OwnerOf(b.from))
	if err != nil {
		return nil, fmt.Errorf("back up into an archive: %w", err)
	}
	r, err := b.all(ctx, target, o)
	if err != nil {
		return nil, fmt.Errorf("back up into an archive: %w", translate(err))
	}
	return r, nil
}

// besideCopy copies a directory that another process may be using.
type besideCopy struct {
	view *View
	seen string // the problems found by the previous read of the directory
}

// settles is the pause before the next attempt, if another program changed the directory while it was read.
const settles = 10 * time.Millisecond

// once loads the directory again and copies it. An older view would lack the files that replaced removed ones. The
// report is nil if the directory changed too much meanwhile.
func (b *besideCopy) once(ctx context.Context, c *backup.Copy) (r *backup.Report, err error) {
	now := &View{fs: b.view.fs, copies: true}
	if err := now.load(ctx, &b.view.opts); err != nil {
		return nil, err
	}
	l := now.readState
	defer func() { err = errors.Join(err, l.journal.CloseView(), l.closeTiers()) }()
	if now.running {
		if whole, err := b.isState(l); err != nil || !whole {
			select {
			case <-time.After(settles):
			case <-ctx.Done(): // the next attempt reports it
			}
			return nil, err
		}
	}
	return c.Take(ctx, backup.Source{
		Journal: l.journal, Ledger: l.ledger, Locator: l.locator, Beside: true,
		FS: b.view.fs, Unread: unread(l.journal, l.report.Damage), Final: l.report.ReadOnly != nil,
	})
}

// isState reports whether l is one consistent state of the store. Hot files are recycled only when the two newest
// snapshots no longer need them. So while the view's snapshot exists, all hot files after it exist too. Bytes that do
// not verify may have changed while they were read. They count as damage if the next read finds the same problems.
func (b *besideCopy) isState(l *readState) (bool, error) {
	if name := l.report.Snapshot; name != "" {
		f, err := b.view.fs.Open(name)
		if errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err == nil {
			err = f.Close()
		}
		if err != nil {
			return false, err
		}
	}
	found := ""
	if l.report.Snapshot == "" { // there was none, or none that verifies
		snapshots, err := b.view.fs.List(snapshot.Dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
		for _, s := range snapshots {
			if !strings.HasPrefix(s.Name, "spare") {
				found += s.Name + " "
			}
		}
	}
	if len(l.report.Damage) > 0 || l.report.ReadOnly != nil {
		found += fmt.Sprint(l.report.Damage, l.report.ReadOnly)
	}
	same := found == "" || found == b.seen
	b.seen = found
	return same, nil
}
