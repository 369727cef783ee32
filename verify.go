package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
)

// Verify reads every byte of the journal and of the packs on the disk, and checks all checksums and digests: headers,
// frames, records, indexes and footers. The report lists the damage. An error means that the verification itself could
// not continue. Verify uses all processors, and yields to appends. Complete files are dropped from the page cache
// first, so that the disk is read.
func (s *Store) Verify(ctx context.Context, o VerifyOptions) (*Report, error) {
	return onInstance(ctx, s, func(in *instance) (*Report, error) { return in.verify(ctx, o) })
}

func (s *instance) verify(ctx context.Context, o VerifyOptions) (*Report, error) {
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	o.Cold = o.Cold || s.writer == nil
	began := s.events.harmed.began()
	found := s.report
	found.Damage = slices.DeleteFunc(slices.Clone(found.Damage), func(d Damage) bool {
		f := s.journal.Hot(idIn(d.File))
		return s.mended(d) || f != nil && f.Name() == d.File && f.Replaced()
	})
	rep, err := verify(ctx, s.fs, s.journal, s.ledger, s.locator, found, o)
	if err != nil {
		return nil, err
	}
	for _, d := range rep.Damage {
		if !s.renews(d.File) {
			s.events.damage(KnownDamage{Damage: d}, s.events.emit)
		}
	}
	if len(o.Streams) == 0 {
		s.events.harmed.read(began, o.Cold || rep.NotRead == 0)
	}
	s.damaged() // forgets damage that was mended during the verification
	if m := s.mover; m != nil && o.Cold && len(rep.Damage) > 0 {
		m.Retry() // a missing object is uploaded again
		s.journal.FilesMayBeFree()
	}
	s.view.reportTail(rep, o.Streams)
	if err := verifyTail(ctx, s.locator, s.uploads, o, rep); err != nil {
		return nil, cmp.Or(s.use(ctx), err)
	}
	return rep, nil
}

// MissingObjects lists the bucket, and returns the objects that the store needs but that are missing, or have another
// size. It needs one request per thousand objects and reads no pack; Verify with VerifyOptions.Cold reads them all.
// MissingObjects does read the bucket's manifest and snapshot, with which a restore begins. A missing snapshot, and
// missing objects whose packs are on the disk, are uploaded again; Upload waits for that. Packs replace a journal tail
// that has lost an object. For the manifest, see AdoptBucket.
func (s *Store) MissingObjects(ctx context.Context) ([]MissingObject, error) {
	return onInstance(ctx, s, func(in *instance) ([]MissingObject, error) { return in.missingObjects(ctx) })
}

func (s *instance) missingObjects(ctx context.Context) ([]MissingObject, error) {
	if err := s.use(ctx); err != nil {
		return nil, err
	}
	missing, objects, err := missingFrom(ctx, s.locator, s.uploads)
	if closed := s.use(ctx); err != nil && closed != nil {
		return nil, closed
	}
	if m := s.mover; m != nil && len(missing) > 0 {
		m.Restock(missing)
		s.journal.FilesMayBeFree()
	}
	for _, o := range objects {
		s.renews(o.Key)
	}
	return objects, translate(err)
}

// missingFrom returns the packs that the bucket lacks. Its second result lists their objects, plus the head or snapshot
// if that cannot be read, and the lost objects of the tail. u is nil for a view.
func missingFrom(ctx context.Context, loc *locator.Locator, u *uploads) ([]cold.Missing, []MissingObject, error) {
	missing, err := loc.Missing(ctx)
	if err != nil {
		return nil, nil, err
	}
	objects := missingObjects(missing)
	lost, err := lostInTail(ctx, loc, u, false)
	if objects = append(objects, lost...); err != nil {
		return missing, objects, err
	}
	broken, err := loc.Broken(ctx)
	if broken != nil {
		objects = append(objects, MissingObject(*broken))
	}
	return missing, objects, err
}

// renews reports whether file is the bucket's head, a snapshot, or in its tail. It has the last two
// replaced. The mover tracks when damage to these objects is over, so Damaged does not list them.
func (s *instance) renews(file string) bool {
	if m := s.mover; m != nil && cold.IsSnapshot(file) {
		m.Loses(file)
	}
	return cold.IsSnapshot(file) || cold.IsHead(file) || s.uploads.losesTail(file)
}

// beginning verifies the head of the bucket and its snapshot, with which a restore begins.
func (w *verifying) beginning(ctx context.Context) ([]Damage, error) {
	b, err := w.locator.Broken(ctx)
	if b == nil {
		return nil, w.settled(err)
	}
	problem := "the object does not verify"
	if b.Has < 0 {
		problem = "the object is missing"
	}
	return []Damage{{File: b.Key, Length: b.Want, Problem: "a restore begins here: " + problem}}, nil
}

// Files lists the journal files, oldest first.
func (s *Store) Files() []FileInfo { return s.instance().describeFiles() }

// Packs lists the packs, oldest first.
func (s *Store) Packs() []PackInfo { return describePacks(s.instance().ledger) }

// verify checks every file and every snapshot. It adds the damage that was found at open and that no file shows, such
// as missing files.
func verify(ctx context.Context, fsy fsys.FS, j *journal.Journal, ledger *ledger.Ledger, loc *locator.Locator, found Recovery, o VerifyOptions) (*Report, error) {
	only, err := ordinals(ledger, o.Streams)
	if err != nil {
		return nil, err
	}
	rep := &Report{}
	if only == nil {
		bad, err := snapshot.Verify(fsy)
		if err != nil {
			return nil, translate(err)
		}
		for _, b := range bad {
			rep.Damage = append(rep.Damage, Damage{File: b.Name, Length: b.Size, Problem: "the snapshot does not verify"})
		}
		for _, d := range j.Directory.Unrepaired() {
			rep.Damage = append(rep.Damage, publicDamage(d, ""))
		}
	}
	files := j.DataFiles()
	var total int64
	for _, f := range files {
		total += f.End()
	}
	v := j.Records.NewVerifier(only)
	if !repeats(fsy) {
		v.Give = givesWay(ctx, j)
	}
	w := verifying{fs: fsy, journal: j, ledger: ledger, locator: loc, v: v, total: total, remote: o.Cold, progress: o.Progress, verified: map[uint64]bool{}}
	if err := w.all(ctx, files); err != nil {
		return nil, err
	}
	if o.Cold && only == nil {
		broken, err := w.beginning(ctx)
		if err != nil {
			return nil, err
		}
		rep.Damage = append(rep.Damage, broken...)
	}
	rep.Files, rep.Packs, rep.NotRead = w.files, w.packsRead, w.notRead
	rep.Frames, rep.Records, rep.Bytes = v.Frames, v.Records, v.Bytes
	names := make(map[uint32]string)
	ledger.Read(func(c *catalog.Catalog) {
		for s := range c.Streams() {
			names[s.Ordinal] = s.Name
		}
	})
	for _, d := range v.Damage {
		isDeleted := d.Ordinal != 0 && names[d.Ordinal] == ""
		if d := publicDamage(d, names[d.Ordinal]); !isDeleted && !trimmed(j, ledger, d) {
			rep.Damage = append(rep.Damage, d)
		}
	}
	for _, d := range found.Damage {
		wanted := only == nil || slices.Contains(o.Streams, d.Stream)
		if wanted && !covers(rep.Damage, d) && !trimmed(j, ledger, d) {
			rep.Damage = append(rep.Damage, d)
		}
	}
	missing := missingIn(ledger)
	if only != nil {
		missing = slices.DeleteFunc(missing, func(m MissingRecords) bool { return !only[m.ID] })
	}
	rep.Damage = withMissing(rep.Damage, missing)
	return rep, nil
}

// verifying is a verification under way. Files and packs come in the order in which
// their records were written: each hot file with the pack that it was cut into.
type verifying struct {
	fs          fsys.FS
	scouts      *scouts
	journal     *journal.Journal
	ledger      *ledger.Ledger
	locator     *locator.Locator
	v           *read.Verifier
	packs       []PackInfo // the packs still to verify, in the order of their records
	listed      shape      // when the packs were listed
	verified    map[uint64]bool
	done, total int64
	remote      bool
	files       int // hot files that were still there to be verified
	packsRead   int
	notRead     int
	progress    func(done, total int64)
}

// all verifies the records that exist now, wherever they are when it reaches them: a hot file may be cut and recycled
// meanwhile.
func (w *verifying) all(ctx context.Context, files []*journal.File) error {
	w.list()
	hot := make(map[uint64]*journal.File, len(files))
	var ids []uint64
	for _, f := range files {
		hot[f.ID] = f
		ids = append(ids, f.ID)
	}
	for _, p := range w.packs {
		ids = append(ids, p.OldestFile)
		w.total += p.DataBytes
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	w.scouts = newScouts(ctx, w, w.fs, hot, w.units(ids, hot))
	defer w.scouts.end()
	for _, id := range ids {
		if err := w.cutFrom(ctx, id); err != nil {
			return err
		}
		f := hot[id]
		if f == nil {
			continue
		}
		there, err := true, error(nil)
		if whole := w.scouts.take(unit{file: id}).file; w.v.Take(whole) {
			w.show(f.End())
		} else {
			there, err = w.v.File(ctx, f.File, w.show)
		}
		if errors.Is(err, read.ErrStale) && w.spared(id) {
			err = nil
		}
		if err := w.settled(err); err != nil {
			return err
		}
		if there {
			w.files++
		}
		w.done += f.End()
		if err := w.cutFrom(ctx, id); err != nil { // the file may have been cut and recycled meanwhile
			return err
		}
	}
	return nil
}

// units returns the packs and hot files in the order in which they are verified.
func (w *verifying) units(ids []uint64, hot map[uint64]*journal.File) (units []unit) {
	packs := w.packs
	for _, id := range ids {
		for ; len(packs) > 0 && packs[0].OldestFile <= id; packs = packs[1:] {
			units = append(units, unit{pack: packs[0].ID})
		}
		if hot[id] != nil {
			units = append(units, unit{file: id})
		}
	}
	return units
}

// spared reports whether a hot file is no longer needed: each readable record of it is also in a pack.
func (w *verifying) spared(file uint64) (spared bool) {
	w.ledger.Read(func(c *catalog.Catalog) { spared = c.Packed(file) || c.Dead(file) })
	return spared
}

// shape changes when the packs do. The view of a bucket gets another catalog with each head.
type shape struct {
	of     *catalog.Catalog
	shaped uint64
}

// list lists the packs again if they have changed since the last call.
func (w *verifying) list() {
	var now shape
	w.ledger.Read(func(c *catalog.Catalog) { now = shape{c, c.Shaped()} })
	if now == w.listed {
		return
	}
	w.listed, w.packs = now, describePacks(w.ledger)
}

// cutFrom verifies, once each, the packs that a hot file was cut into. A merged pack is verified with the oldest of its
// hot files, so that none of its records seems to be missing when a later record is verified.
func (w *verifying) cutFrom(ctx context.Context, file uint64) error {
	for {
		w.list() // packs may be merged during the verification
		if len(w.packs) == 0 || w.packs[0].OldestFile > file {
			return nil
		}
		p := w.packs[0]
		if w.packs = w.packs[1:]; w.verified[p.ID] {
			continue
		}
		w.verified[p.ID] = true
		ahead := w.scouts.take(unit{pack: p.ID}).pack
		read, err := w.locator.Verify(ctx, w.v, w.journal, p.ID, ahead, w.remote, w.show)
		if err := w.settled(err); err != nil {
			return err
		}
		if read {
			w.packsRead++
		} else {
			w.notRead++
		}
		w.done += p.DataBytes
	}
}

// settled gives an error its public name. If the store is closed, it returns ErrClosed instead.
func (w *verifying) settled(err error) error {
	if w.journal.Closed() {
		return ErrClosed
	}
	return translate(err)
}

func (w *verifying) show(read int64) {
	if w.progress != nil {
		w.total = max(w.total, w.done+read) // a new pack may have added to the total
		w.progress(w.done+read, w.total)
	}
}

// covers reports whether d is in known already. It compares records if those of d are known, and otherwise byte ranges
// in the same file.
func covers(known []Damage, d Damage) bool {
	return slices.ContainsFunc(known, func(k Damage) bool {
		if d.First != 0 && d.Stream != "" {
			return k.Stream == d.Stream && k.First != 0 && k.First <= d.First && d.Last <= k.Last
		}
		return k.File == d.File && k.Offset < d.Offset+max(d.Length, 1) && d.Offset < k.Offset+max(k.Length, 1)
	})
}

// trimmed reports whether all the records that d concerns are trimmed, or their stream is deleted.
func trimmed(j *journal.Journal, ledger *ledger.Ledger, d Damage) bool {
	if d.First == 0 || d.Stream == "" {
		return false
	}
	var lane *journal.Lane
	ledger.Read(func(c *catalog.Catalog) {
		if s, ok := c.ByName(d.Stream); ok {
			lane = j.Lane(s.Ordinal)
		}
	})
	return lane == nil || lane.First() > uint64(d.Last)
}

// ordinals returns the ordinals of the named streams, or nil if there are no names.
func ordinals(ledger *ledger.Ledger, names []string) (only map[uint32]bool, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	only = make(map[uint32]bool)
	ledger.Read(func(c *catalog.Catalog) {
		for _, name := range names {
			s, ok := c.ByName(name)
			if !ok {
				err = fmt.Errorf("%w: stream %q", ErrNotFound, name)
				return
			}
			only[s.Ordinal] = true
		}
	})
	return only, err
}

// scouts verify files and packs ahead of the main loop, as many at a time as there are processors. They give way to
// appends.
type scouts struct {
	w     *verifying
	files map[uint64]*journal.File
	ctx   context.Context
	stop  context.CancelFunc
	all   sync.WaitGroup
	left  []unit // units that no scout has started, in the order of the main loop
	found map[unit]*found
	most  int // the most units that may be started and not yet taken
}

// unit is a hot file or a pack; the other field is 0.
type unit struct{ file, pack uint64 }

// found is a scout's result for one unit. It is valid once done is closed.
type found struct {
	done chan struct{}
	file *read.Checked
	pack *locator.Checked
}

// newScouts returns scouts for units that are taken in the given order. In a repeatable simulation no scout runs,
// because the order in which goroutines read would change the order of the simulated operations.
func newScouts(ctx context.Context, w *verifying, fsy fsys.FS, files map[uint64]*journal.File, units []unit) *scouts {
	s := &scouts{w: w, files: files, left: units, found: map[unit]*found{}, most: runtime.GOMAXPROCS(0)}
	if repeats(fsy) || s.most == 1 {
		s.left = nil
	}
	s.ctx, s.stop = context.WithCancel(ctx)
	return s
}

// take starts scouts on the next units, then waits for the result for u and returns it. If no scout has started on u,
// the result is empty.
func (s *scouts) take(u unit) (f found) {
	for len(s.left) > 0 && len(s.found) < s.most {
		next := s.left[0]
		s.left = s.left[1:]
		about := &found{done: make(chan struct{})}
		s.found[next] = about
		s.all.Go(func() { s.look(next, about) })
	}
	if about := s.found[u]; about != nil {
		<-about.done
		delete(s.found, u)
		return *about
	}
	return f
}

// look verifies a unit.
func (s *scouts) look(u unit, f *found) {
	defer close(f.done)
	give := givesWay(s.ctx, s.w.journal)
	if u.pack != 0 {
		f.pack = s.w.locator.Check(s.ctx, s.w.v, s.w.journal, u.pack, give)
	} else {
		f.file = s.w.v.Check(s.ctx, s.files[u.file].File, nil, 0, 0, give)
	}
}

// givesWay returns the function that one verifying goroutine calls to give way to appends.
func givesWay(ctx context.Context, j *journal.Journal) func() {
	var p pace.Pacer
	return func() { p.GiveWay(j, ctx.Done()) }
}

// end cancels the running scouts and waits for them.
func (s *scouts) end() {
	s.stop()
	s.all.Wait()
}
