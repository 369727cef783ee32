package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/budget"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/notes"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// readState is the part of a store that reads need. A View has one, and so does each instance of a Store.
type readState struct {
	journal   *journal.Journal // not started
	ledger    *ledger.Ledger
	tier      *warm.Tier
	cold      *cold.Tier // nil without a bucket
	locator   *locator.Locator
	clean     bool         // the previous life ended with Close
	usage     *mover.Usage // nil if packs are not hydrated for being read often
	snapshots []snapshot.File
	store     [16]byte
	report    Recovery
	events    *eventFeed
	fetches   *fetchPool
	kafkaOnce sync.Once
	kafka     *kafkaTable // see the method kafkaTable
}

// loadMode is the purpose for which a directory is read.
type loadMode uint8

const (
	loadToOpen     loadMode = iota // to continue writing: the recovered state is made durable
	loadToView                     // to view: nothing is written
	loadBesideOpen                 // to view while a program writes: only frames that are marked as durable
	loadBesideDone                 // the same, plus all decisions: they may explain why a file is missing
	// to copy while a program writes: all frames, because the last acknowledged ones may not be marked as durable yet
	loadToCopy
)

// source is what a store is read from.
type source struct {
	fs, packs fsys.FS   // the directory, as the journal and as the packs see it
	lock      fsys.Held // nil if another program may hold it
	note      []byte    // the lock's note about its holder
}

// config returns the configuration of the journal.
func (from *source) config(opts *Options, mode loadMode, event func(journal.Event)) journal.Config {
	room, _ := from.fs.(*budget.Disk) // a view has none
	cfg := journal.Config{
		FS: from.fs, Budget: room, Lock: from.lock, FileSize: opts.HotFileSize, FirstSize: firstOf(opts.FS), UsualSize: opts.usualFile(), MaxUnflushed: opts.MaxUnflushed,
		WaitWhenFull: opts.WhenFull == WaitWhenFull, Now: opts.Now, SharedNow: opts.systemClock, Random: randomOf(opts.FS), Yield: yieldOf(opts.FS, "leader"), Repeats: repeats(opts.FS), Event: event,
		DurableOnly: mode == loadBesideOpen || mode == loadBesideDone, DecidedToo: mode == loadBesideDone,
	}
	if from.lock != nil {
		cfg.Tell = tellReach(from.lock, from.note)
	} else {
		_, cfg.Told = readNote(from.note)
	}
	return cfg
}

// load reads the newest snapshot that verifies and the journal after it.
func load(ctx context.Context, from source, opts *Options, mode loadMode, events *eventFeed) (*readState, error) {
	fsy := from.fs
	if err := backup.Unfinished(fsy); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if mode == loadToOpen {
		if err := settleSnapshots(fsy); err != nil {
			return nil, err
		}
	}
	snapshots, problems, err := snapshot.Load(fsy)
	if err != nil {
		return nil, err
	}
	cat, start, used := catalog.New(), journal.Start{}, ""
	if n := len(snapshots); n > 0 {
		s := snapshots[n-1]
		cat, used = s.Catalog, s.Name
		start = journal.Start{Seq: s.Position.Seq, File: s.Position.File, Epoch: s.Position.Epoch, Store: s.Store, Place: cat.LastPlace()}
		// Unless an earlier snapshot exists, this may be the first one of a restored store, which has no journal.
		start.There = n > 1 && snapshots[n-2].Position.Seq < s.Position.Seq
		snapshots[n-1].Catalog = nil // the catalog changes from here on
	}
	ledger := ledger.New(cat)
	events.ledger = ledger
	rec, err := journal.Recover(ctx, from.config(opts, mode, passOn(events)), start, mode != loadToOpen, ledger)
	if errors.Is(err, segment.ErrDamaged) {
		return nil, backup.CutShort(fsy, err)
	}
	if err != nil {
		return nil, err
	}
	found := rec.Found()
	if used != "" && found.Store != start.Store {
		return nil, errors.Join(fmt.Errorf("%w: %s belongs to another store than the journal: put the files of one store together again", ErrCorrupt, used), rec.Close())
	}
	if mode == loadToOpen {
		if err := errors.Join(rec.RemoveLeftovers(), backup.Unmark(fsy)); err != nil {
			return nil, errors.Join(err, rec.Close())
		}
	}
	l := &readState{ledger: ledger, snapshots: snapshots, store: found.Store, clean: found.Clean}
	l.events, l.fetches = events, newFetchPool()
	strays, err := l.openTiers(from.packs, cat, opts, mode, events)
	if err != nil {
		return nil, errors.Join(err, rec.Close())
	}
	// In the other modes a running program may be writing a pack, with records that it has not yet marked as durable.
	if mode == loadToOpen || mode == loadToView {
		if why, err := l.laterPack(ctx, from.packs, cat, rec, strays); err != nil {
			return nil, errors.Join(err, l.closeTiers(), rec.Close())
		} else if why != "" {
			rec.Refuse(why)
		}
	}
	l.journal = rec.Attach(attachments(cat, l.tier))
	ledger.Bind(l.journal)
	l.locator = locator.New(locator.Config{
		Ledger: ledger, Warm: l.tier, Cold: l.cold, Store: found.Store, Beside: mode >= loadBesideOpen,
		Bypassed: events.passed,
	})
	l.journal.Records.SetPacked(l.locator)
	l.report = report(found, cat, used, problems)
	l.report.Backup = cat.Parted()
	l.reportPacks(cat, strays.Problems)
	return l, nil
}

// passOn returns the listener for the journal's events. It adds the name of the stream to damage.
func passOn(events *eventFeed) func(journal.Event) {
	return func(e journal.Event) {
		if e.Damage == nil {
			events.journal(e)
			return
		}
		var s catalog.StreamState
		events.ledger.Read(func(c *catalog.Catalog) { s, _ = c.ByOrdinal(e.Damage.Ordinal) })
		d := KnownDamage{Damage: publicDamage(*e.Damage, s.Name)}
		if e.Kind == journal.Sidestepped { // the journal reports this once for each file
			events.damage(d, func(Event) {})
			events.aside(Event{Kind: EventDamage, Time: events.opts.Now(), File: e.File, Detail: e.Detail})
			return
		}
		events.damage(d, events.aside)
	}
}

// The sizes of the caches for packs. Packs on the disk and in the bucket share them.
const (
	frameCache = warm.DefaultCacheBytes
	tableCache = warm.DefaultTableBytes
)

// openTiers opens the packs that the catalog names, on the disk and in the bucket.
func (l *readState) openTiers(fsy fsys.FS, cat *catalog.Catalog, opts *Options, mode loadMode, events *eventFeed) (warm.Found, error) {
	cache, err := packs.NewCache(frameCache, tableCache)
	if err != nil {
		return warm.Found{}, err
	}
	var here []packs.Known
	var there []cold.Known
	for p, raw := range cat.Stored() {
		k := packs.Known{ID: p.Pack, Size: p.Size, Checksum: p.Checksum, Raw: raw}
		at := cat.Location(p.Pack)
		if !at.Evicted {
			here = append(here, k)
		}
		if at.Claim != 0 {
			there = append(there, cold.Known{Known: k, Claim: at.Claim})
		}
	}
	tier, found, err := warm.Open(warm.Config{FS: fsy, Cache: cache, Packs: here, Next: cat.NextPack(), View: mode != loadToOpen})
	if err != nil {
		return found, err
	}
	l.tier = tier
	if opts.Cold != nil {
		cfg := cold.Config{Store: opts.Cold, Owner: l.store, Cache: cache, Packs: there, Random: randomOf(opts.FS), GiveWay: l.giveWay(opts.FS), Yield: yieldsOf(opts.FS), Expires: events.expires}
		if mode == loadToOpen && !opts.HotOnly && !opts.HydrateAskedOnly {
			l.usage = mover.NewUsage(opts.WarmBudget)
			cfg.Fetched, cfg.Damaged = l.usage.Fetched, l.usage.Wake
		}
		l.cold = cold.Open(cfg)
	}
	return found, nil
}

// repeats reports whether fsy belongs to a repeatable simulation. In one, the order in which goroutines run must have
// no visible effect.
func repeats(fsy fsys.FS) bool {
	_, is := fsy.(interface{ ScansAtOnce() })
	return is
}

// giveWay returns the function by which a scan of the bucket takes turns with appends. In a repeatable simulation it
// returns nil, because the waiting times would depend on which goroutine decodes a frame.
func (l *readState) giveWay(fsy fsys.FS) func(stop <-chan struct{}) {
	if repeats(fsy) {
		return nil
	}
	var p pace.Pacer
	return func(stop <-chan struct{}) { p.GiveWay(l.journal, stop) } // nothing is read before there is a journal
}

// claimElsewhere returns the last claim under which another copy of the store may have objects that it needs. It is 0
// if the store has had no bucket of its own yet.
func claimElsewhere(c *catalog.Catalog) uint64 {
	if c.Parted() {
		return 0
	}
	return c.Claim()
}

// uploadBucket returns the bucket that packs are uploaded to, or nil if they are not uploaded.
func (l *readState) uploadBucket(fsy fsys.FS, opts *Options) *mover.Bucket {
	if l.cold == nil || opts.HotOnly {
		return nil
	}
	var last, claim uint64
	l.ledger.Read(func(c *catalog.Catalog) { last, claim = c.Claim(), claimElsewhere(c) })
	place := notes.OpenHome(fsy, claim, opts.Now)
	if l.clean {
		l.cold.Await(cold.Landing(place.Landing()))
	} else {
		// Even a pack that is known to be uploaded may have been put twice.
		l.cold.Await(cold.Landing{For: cold.LandsWithin, Claim: last})
	}
	return &mover.Bucket{
		Packs: l.cold, Head: cold.NewBucket(l.cold.Objects(), randomOf(opts.FS)), Usage: l.usage, Anew: opts.NewBucket, Home: place,
	}
}

// closeTiers closes the tiers that openTiers opened.
func (l *readState) closeTiers() error {
	if l.cold == nil {
		return l.tier.Close()
	}
	return errors.Join(l.cold.Close(), l.tier.Close())
}

// reportPacks adds the problems with packs to the report. Records that are also in a hot file or in the bucket are not
// lost with their pack.
func (l *readState) reportPacks(cat *catalog.Catalog, problems []warm.Problem) {
	for _, p := range problems {
		state, ok := cat.Pack(p.ID)
		if !ok || p.Name != warm.Name(p.ID) { // an unfinished file is not a copy of a pack
			l.report.Notes = append(l.report.Notes, fmt.Sprintf("%s: %v", p.Name, p.Err))
			continue
		}
		if state.LiveSegments == 0 {
			continue // the pack was about to be dropped
		}
		if state.Uploaded && l.cold != nil {
			l.report.Notes = append(l.report.Notes, fmt.Sprintf("%s cannot be read (%v); it is read from the bucket", p.Name, p.Err))
			continue
		}
		if f, hot := cat.File(state.File); hot && f.Pack == p.ID {
			l.report.Notes = append(l.report.Notes, fmt.Sprintf("%s cannot be read (%v); its records are in journal file %d too",
				p.Name, p.Err, state.File))
			continue
		}
		for _, s := range state.Segments {
			if st, ok := cat.ByOrdinal(s.Ordinal); ok && !st.Deleted && s.Last >= st.First {
				l.report.Damage = append(l.report.Damage, Damage{
					File: p.Name, Length: state.Size, Stream: st.Name, First: Seq(max(s.First, st.First)), Last: Seq(s.Last), Problem: packProblem(p.Err),
				})
			}
		}
	}
}

// packProblem says in a few words why a pack cannot be read.
func packProblem(err error) string {
	if errors.Is(err, fs.ErrNotExist) {
		return "the pack is missing"
	}
	return err.Error()
}

// settleSnapshots makes the names of the snapshots durable before anything relies on them: a process that died may not
// have synced their directory.
func settleSnapshots(fsy fsys.FS) error {
	entries, err := fsy.List(".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name == snapshot.Dir && e.Dir {
			return fsy.SyncDir(snapshot.Dir)
		}
	}
	return nil
}

// attachments lists the catalog's sealed files and streams, for the journal.
func attachments(cat *catalog.Catalog, tier *warm.Tier) ([]journal.SealedFile, []journal.StreamState) {
	var files []journal.SealedFile
	for f := range cat.Files() {
		_, err := tier.Pack(f.Pack)
		files = append(files, journal.SealedFile{
			ID: f.File, DataEnd: f.DataEnd, Size: f.Size, IndexHash: f.IndexHash, Streams: len(f.Runs), Packed: f.Pack != 0 && err == nil,
		})
	}
	streams := make([]journal.StreamState, 0, cat.Len())
	for s := range cat.Unsorted() {
		state := journal.StreamState{Ordinal: s.Ordinal, First: s.First, Next: s.SealedNext}
		for _, r := range s.Runs {
			state.Runs = append(state.Runs, journal.StreamRun{File: r.File, First: r.First, Last: r.Last, Newest: r.Newest})
		}
		streams = append(streams, state)
	}
	return files, streams
}

// report converts the findings of recovery to the public type.
func report(f *journal.Found, cat *catalog.Catalog, snapshot string, problems []string) Recovery {
	r := Recovery{
		Clean: f.Clean, Fresh: f.Fresh, Snapshot: snapshot, Replayed: f.Replayed, Scanned: f.Scanned,
		TailFile: f.TailFile, TailEnd: f.TailEnd, Torn: f.Torn, Notes: slices.Concat(problems, f.Notes), Steps: f.Steps,
	}
	if f.ReadOnly != nil {
		r.ReadOnly = translate(f.ReadOnly)
	}
	for _, d := range f.Damage {
		s, _ := cat.ByOrdinal(d.Ordinal)
		r.Damage = append(r.Damage, publicDamage(d, s.Name))
	}
	return r
}

// publicDamage converts damage to the public type. The damage is to records of the named stream, or to one of the
// store's own decisions.
func publicDamage(d read.Damage, stream string) Damage {
	p := Damage{File: d.File, Offset: d.Offset, Length: d.Length, Stream: stream, First: Seq(d.First), Last: Seq(d.Last), Problem: d.Problem}
	if d.Ordinal == 0 && d.First != 0 {
		p.First, p.Last = 0, 0
		p.Problem = fmt.Sprintf("metadata change %d of the store: %s", d.First, d.Problem)
	}
	return p
}

// lookForStore reports whether a directory holds a store. It refuses a directory with other files and no store, so that
// a typing mistake does not turn a home directory into a store.
func lookForStore(fsy fsys.FS) (there bool, err error) {
	entries, err := fsy.List(".")
	if err != nil {
		return false, err
	}
	other := ""
	for _, e := range entries {
		switch e.Name {
		case lockName, journal.Dir, snapshot.Dir, backup.UnfinishedMark, warm.Dir:
			return true, nil
		}
		if !slices.Contains(foreign, e.Name) && (e.Name != backup.KeptDir || !e.Dir) {
			other = e.Name
		}
	}
	if other != "" {
		return false, invalidf("the directory holds other files (%q) and no store; name an empty one", other)
	}
	return false, nil
}

var fileStates = map[read.FileState]FileState{
	read.StatePrepared: FilePrepared, read.StateOpen: FileOpen, read.StateRolled: FileRolled,
	read.StateSealed: FileSealed, read.StateMissing: FileMissing,
}

// describeFiles lists the hot files and their runs.
func (l *readState) describeFiles() []FileInfo {
	var states []catalog.StreamState
	l.ledger.Read(func(c *catalog.Catalog) { states = slices.Collect(c.Streams()) })
	j, files := l.journal, l.journal.Files()
	infos := make([]FileInfo, len(files))
	at := make(map[*read.File]int, len(files))
	for i, f := range files {
		at[f.File] = i
		infos[i] = FileInfo{ID: f.ID, Path: f.Name(), State: fileStates[f.State()], Bytes: f.Size(), DataBytes: f.End()}
		if f.State() == read.StatePrepared {
			infos[i].DataBytes = 0
		}
	}
	for _, s := range states {
		l := j.Lane(s.Ordinal)
		if l == nil {
			continue
		}
		for _, r := range l.Runs() {
			if i, ok := at[r.File]; ok {
				infos[i].Runs = append(infos[i].Runs, RunInfo{Stream: s.Name, ID: s.Ordinal, First: Seq(r.First), Last: Seq(r.Last), Bytes: j.Records.RunBytes(&l.Stream, r)})
			}
		}
	}
	return infos
}

// describePacks lists the packs and their runs, in the order in which their records were written.
func describePacks(ledger *ledger.Ledger) (infos []PackInfo) {
	ledger.Read(func(c *catalog.Catalog) {
		for p := range c.Packs() {
			info := PackInfo{ID: p.Pack, Path: warm.Name(p.Pack), File: p.File, OldestFile: p.Oldest, Bytes: p.Size, LiveBytes: p.LiveBytes, Local: !p.Evicted}
			if p.Uploaded {
				info.Key = cold.Key(p.Claim, p.Pack)
			}
			if since := c.LeftoversSince(p.Pack); since != 0 {
				info.DeadSince = time.UnixMilli(since)
			}
			for _, s := range p.Segments {
				run := RunInfo{ID: s.Ordinal, First: Seq(s.First), Last: Seq(s.Last), Bytes: s.Len}
				if st, ok := c.ByOrdinal(s.Ordinal); ok && !st.Deleted {
					run.Stream = st.Name
				}
				info.DataBytes += s.Len
				info.Runs = append(info.Runs, run)
			}
			infos = append(infos, info)
		}
	})
	slices.SortStableFunc(infos, func(a, b PackInfo) int { return cmp.Compare(a.File, b.File) })
	return infos
}

// noNames is the warning for a store on a file system that cannot sync directories.
const noNames = "this file system cannot sync a directory, so a file that was made or renamed just before a crash may be missing after it"

func keepsNames(fsy fsys.FS) bool {
	d, ok := fsy.(interface{ KeepsNames() bool })
	return !ok || d.KeepsNames()
}
