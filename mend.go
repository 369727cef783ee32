package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/coordinator"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/ledger"
	"github.com/aof2/aof/internal/locator"
	"github.com/aof2/aof/internal/mover"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/snapshot"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// MendReport is the result of a repair by [Store.Mend].
type MendReport struct {
	Mended  []string // files that were replaced, relative to the store's directory
	Damaged []string // files that still lack records and are not intact in the backup; objects still damaged
	Found   uint64   // missing records that were recovered
	// Uploaded lists the keys of damaged objects whose records have been uploaded again.
	Uploaded []string
	// UploadErr, if not nil, is why the bucket may lack the repairs until an upload succeeds.
	UploadErr error
}

// Mend repairs the store. It verifies the store, and replaces each damaged file with its copy in a backup that
// [Inspect] has opened. A complete file never changes, so every later backup has the same bytes; a copy that differs is
// not used. Records that are still missing, including those marked as lost, are then recovered from other files of the
// backup. Mend waits until these records are in packs and in the bucket, and until damaged objects have been uploaded
// again. Without a backup, it only determines which records are missing; [Store.Missing] then lists them.
//
// The options apply to the verification: with Cold, it finds damaged objects too. Mend returns ErrInvalid if the backup
// is of another store, and ErrReadOnly if the store still accepts no appends. A damaged snapshot is replaced.
//
// A single changed byte in a pack or its object is corrected. A pack with more damage counts as lost if it has no other
// copy. A missing object may only have been moved, so a backup replaces it only if the backup has all its records;
// otherwise MendReport.Damaged lists it. Without a backup it counts as lost, so if it was moved, or the bucket keeps
// versions, put it back first. An object that an incomplete restore did not find can be put back until its records are
// marked as lost or some are recovered from a backup.
//
// If the store refuses the bucket, no object counts as lost. Mend then replaces the files on the disk and returns the
// error of [Store.Upload]: ErrFenced, or a *MissingError for an incomplete copy of the bucket.
func (s *Store) Mend(ctx context.Context, backup *View, o VerifyOptions) (*MendReport, error) {
	wr, err := s.leader(ctx)
	if err != nil {
		return nil, err
	}
	if backup != nil && backup.End().Store != s.End().Store {
		return nil, invalidf("this is a backup of another store")
	}
	if wr.journal.OpenHolds() || wr.journal.Sealer.Rolled() != nil {
		if err := s.Seal(ctx); err != nil { // a damaged record in the open file is missing only behind that
			return nil, err
		}
	}
	found, err := s.Verify(ctx, o)
	if err != nil {
		return nil, err
	}
	report := &MendReport{}
	if err := wr.mendFiles(ctx, found.Damage, backup, report); err != nil {
		return report, err
	}
	if err := wr.tryObjects(found.Damage, report.Damaged); err != nil {
		return report, err
	}
	objects, err := wr.refill(ctx, backup, report)
	if m := wr.coordinator.Mover(); err == nil && m != nil && backup != nil && (len(found.Damage) > 0 || report.Found > 0 || !wr.cold.Whole()) {
		report.UploadErr = wr.uploadMended(ctx, objects)
	}
	known := s.Damaged()
	report.Damaged = slices.DeleteFunc(report.Damaged, func(file string) bool {
		left := slices.ContainsFunc(known, func(d KnownDamage) bool {
			return d.File == file && (!d.Spared || d.isInBucket())
		})
		if !left && backup != nil && report.UploadErr == nil && path.Dir(file) == "packs" {
			report.Uploaded = append(report.Uploaded, file)
		}
		return !left
	})
	wr.ledger.Read(func(c *catalog.Catalog) { // a verification of the disk alone does not name absent objects
		for _, pack := range wr.coordinator.OnlyDamaged(c) {
			f, _ := c.PackFile(pack)
			if key := cold.Key(f.Claim, pack); objects && !slices.Contains(report.Damaged, key) {
				report.Damaged = append(report.Damaged, key)
			}
		}
	})
	return report, cmp.Or(err, wr.refusal(wr.journal.Err()))
}

// mendFiles replaces the damaged files of which the backup has an intact copy.
func (s *writer) mendFiles(ctx context.Context, found []Damage, backup *View, report *MendReport) error {
	for _, m := range missingIn(s.ledger) {
		if m.GivenUp && m.File != "" && backup != nil {
			s.coordinator.Harmed(idIn(m.File)) // its damage would count again when the records are back
		}
	}
	looked := map[string]bool{}
	for _, d := range found {
		if looked[d.File] || idIn(d.File) == 0 {
			continue
		}
		looked[d.File] = true
		if path.Dir(d.File) == journal.Dir {
			s.coordinator.Harmed(idIn(d.File)) // it goes if others have all that it has
		}
		if path.Dir(d.File) == snapshot.Dir {
			s.coordinator.ReplaceSnapshot(d.File)
		}
		if backup == nil {
			report.Damaged = append(report.Damaged, d.File)
			continue
		}
		switch err := s.mend(ctx, d.File, backup); {
		case err == nil:
			report.Mended = append(report.Mended, d.File)
			if m := s.coordinator.Mover(); path.Dir(d.File) == journal.Dir {
				s.coordinator.Replaced(idIn(d.File))
			} else if m != nil {
				m.IsBack(idIn(d.File))
			}
			s.events.harmed.forget(func(k *harm) bool { return k.File == d.File })
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, journal.ErrOther), errors.Is(err, packs.ErrDamaged),
			errors.Is(err, warm.ErrUnknown), errors.Is(err, fs.ErrExist): // the store itself makes the file again
			report.Damaged = append(report.Damaged, d.File)
		default:
			return translate(err)
		}
	}
	return nil
}

// tryObjects reads the records that are damaged in packs on the disk. That shows whether the objects of these packs
// are damaged too.
func (s *writer) tryObjects(found []Damage, files []string) error {
	for _, d := range found {
		var st catalog.StreamState
		s.ledger.Read(func(c *catalog.Catalog) { st, _ = c.ByName(d.Stream) })
		l := s.journal.Lane(st.Ordinal)
		if s.cold == nil || l == nil || d.First == 0 || d.File != warm.Name(idIn(d.File)) || !slices.Contains(files, d.File) {
			continue
		}
		err := translate(eachRecord(s.journal, l, max(uint64(d.First), l.First()), uint64(d.Last), func(segment.Record, uint64) error { return nil }))
		if err != nil && !errors.Is(err, ErrUnavailable) {
			return err
		}
	}
	return nil
}

// refill has packs made again from the mended files and from the records of the backup. It reports whether the bucket
// is there.
func (s *writer) refill(ctx context.Context, backup *View, report *MendReport) (objects bool, err error) {
	defer s.coordinator.Looked()
	if err := s.cutMended(ctx, nil, false); err != nil {
		return false, err
	}
	if objects, err = s.lookIntoBucket(ctx); err != nil {
		return false, err
	}
	if objects && s.hasUnsaved() { // the journal tail may have their last copy
		_, _ = s.uploads.sealed(ctx) // whatever it does not recover is still missing
	}
	if objects && backup == nil {
		s.coordinator.GiveUpAbsent()
	}
	if before := s.lacks(objects); before > 0 {
		err = s.cutMended(ctx, s.copiesIn(backup), objects)
		report.Found = before - min(before, s.lacks(objects))
	}
	return objects, err
}

// uploadMended returns when the bucket has all packs and knows of them, or with what keeps it from that.
func (s *writer) uploadMended(ctx context.Context, there bool) error {
	if !there {
		return fmt.Errorf("%w: the bucket does not respond, or has no data of this store", ErrUnavailable)
	}
	if _, err := s.uploads.sealed(ctx); err != nil {
		return err
	}
	s.coordinator.Mover().Tell()
	passed, err := s.uploads.sealed(ctx)
	return errors.Join(append(passed, err)...)
}

// lookIntoBucket finds objects that are gone, repairs damaged ones if it can, and reports whether the bucket is there.
func (s *writer) lookIntoBucket(ctx context.Context) (there bool, err error) {
	m := s.coordinator.Mover()
	if m == nil {
		return false, nil
	}
	missing, err := locator.Absent(ctx, s.ledger, m.Bucket.Packs)
	if err = translate(err); err == nil {
		err = fetchDamaged(ctx, s, missing)
	}
	if errors.Is(err, ErrUnavailable) {
		return false, nil
	}
	nowhere := m.Restock(missing)
	if len(nowhere) > 0 {
		if err := m.Vouch(ctx); err != nil {
			return false, fmt.Errorf("no object counts as lost: %w", translate(err))
		}
	}
	for _, o := range nowhere {
		m.Bucket.Packs.Judge(o.ID, false)
	}
	return err == nil, err
}

// fetchDamaged tries to hydrate each pack whose only copy is a damaged object, except the missing objects. Hydrating
// undoes the change of a single byte. After an error no object may count as lost, because all its records may be saved.
func fetchDamaged(ctx context.Context, s *writer, missing []cold.Missing) error {
	sizes := map[uint64]int64{}
	s.ledger.Read(func(c *catalog.Catalog) {
		for _, pack := range s.coordinator.OnlyDamaged(c) {
			f, _ := c.PackFile(pack)
			sizes[pack] = f.Size
		}
	})
	for _, o := range missing {
		delete(sizes, o.ID)
	}
	for _, pack := range slices.Sorted(maps.Keys(sizes)) {
		w := s.coordinator.Mover().Wish(mover.WishKey{Pack: pack}, sizes, []uint64{pack}, true)
		if err := awaitWish(ctx, s, w, nil); err != nil && !errors.Is(err, ErrCorrupt) {
			return err
		}
	}
	return nil
}

// lacks counts the records that are missing. With objects it adds those of packs of which each copy is damaged.
func (s *writer) lacks(objects bool) (n uint64) {
	for _, m := range missingIn(s.ledger) {
		n += uint64(m.Last + 1 - m.First)
	}
	if !objects {
		return n
	}
	s.ledger.Read(func(c *catalog.Catalog) {
		for _, pack := range s.coordinator.OnlyDamaged(c) {
			for _, r := range c.Readable(pack) {
				n += r.Last + 1 - r.First
			}
		}
	})
	return n
}

// copiesIn returns a source that takes missing records from a backup, if they are the same records. They are the same
// if both stores know the numbered life that appended them. For records from before lives had numbers, the next
// record has to be the same in both stores. Two copies share all records before the place where they parted.
func (s *writer) copiesIn(backup *View) coordinator.Source {
	if backup == nil {
		return s.putBack()
	}
	return func(ordinal uint32, first, last uint64, add func(segment.Record, uint64) error) error {
		here, there := s.journal.Lane(ordinal), backup.journal.Lane(ordinal)
		if here == nil || there == nil {
			return nil
		}
		common, err := haveBoth(s.journal, here, backup.journal, there, last+1)
		if err != nil {
			return err
		}
		return eachRecord(backup.journal, there, first, min(last, there.Durable()), func(rec segment.Record, epoch uint64) error {
			if life := lifeAt(s.ledger, rec.Place); !common && (life == 0 || life != lifeAt(backup.ledger, rec.Place)) {
				return nil
			}
			return add(rec, epoch)
		})
	}
}

// putBack returns a source without records if a restore has missed an object, and else nil. Any source has the packs
// read again that lack records. That finds an object which was put back.
func (s *writer) putBack() (from coordinator.Source) {
	s.ledger.Read(func(c *catalog.Catalog) {
		if s.cold != nil && c.AnyGone() {
			from = func(uint32, uint64, uint64, func(segment.Record, uint64) error) error { return nil }
		}
	})
	return from
}

func lifeAt(l *ledger.Ledger, place uint64) (number uint32) {
	l.Read(func(c *catalog.Catalog) { life, _ := c.LifeAt(place); number = life.Number })
	return number
}

// haveBoth reports whether two copies of a stream have the same record of that seq.
func haveBoth(j *journal.Journal, l *journal.Lane, other *journal.Journal, there *journal.Lane, seq uint64) (bool, error) {
	if min(l.Durable(), there.Durable()) < seq {
		return false, nil
	}
	var found []uint64
	note := func(rec segment.Record, epoch uint64) error {
		found = append(found, rec.Fingerprint(), rec.Place, epoch)
		return nil
	}
	err := errors.Join(eachRecord(j, l, seq, seq, note), eachRecord(other, there, seq, seq, note))
	return len(found) == 6 && slices.Equal(found[:3], found[3:]), err
}

// eachRecord calls each for those of some records that can be read.
func eachRecord(j *journal.Journal, l *journal.Lane, first, last uint64, each func(segment.Record, uint64) error) error {
	c := j.Records.Cursor(&l.Stream, first)
	defer c.Release()
	c.Want(read.Wanted{End: last})
	var damage *read.DamageError
	for c.Seq() <= last {
		var rec *segment.Record
		err := error(nil)
		if !c.Holds() {
			err = c.Fill()
		}
		if err == nil {
			rec, err = c.Next()
		}
		switch {
		case errors.Is(err, read.ErrRefill), errors.As(err, &damage): // the cursor stands behind damage
		case err != nil:
			return err
		default:
			if err := each(*rec, c.Epoch()); err != nil {
				return err
			}
		}
	}
	return nil
}

// mend replaces one file. The error is fs.ErrNotExist if the backup has no such file, or if the file cannot be
// replaced.
func (s *writer) mend(ctx context.Context, name string, backup *View) error {
	id := idIn(name)
	var file catalog.FileState
	var pack catalog.PackFile
	s.ledger.Read(func(c *catalog.Catalog) {
		file, _ = c.File(id)
		pack, _ = c.PackFile(id)
	})
	f := s.journal.Hot(id)
	isHot := path.Dir(name) == journal.Dir && f != nil && file.File == id
	if !isHot && (name != warm.Name(id) || pack.Size == 0) {
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	from, err := backup.fs.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = from.Close() }() // it was only read from
	if isHot {
		return s.journal.Sealer.Replace(ctx, f, from, journal.Seal{DataEnd: file.DataEnd, Size: file.Size, Checksum: file.Checksum, IndexHash: file.IndexHash})
	}
	known := packs.Known{ID: id, Size: pack.Size, Raw: pack.Raw, Checksum: pack.Checksum}
	return s.tier.Repair(known, pack.Hash, func(int) error { return nil }, warm.FromFile(from, pack.Size))
}

// cutMended returns when packs have what was mended in hot files, and damaged files have gone that nobody needs.
func (s *writer) cutMended(ctx context.Context, from coordinator.Source, objects bool) error {
	defer s.coordinator.Hurry()()
	s.journal.GetReady()
	start := func() { s.coordinator.LookAgain(from, objects) }
	return awaitJobs(ctx, s, start, func(w *coordinator.Wait) (bool, error) {
		cutting, left := s.coordinator.Uncut(s.journal.OpenID() - 1)
		cutting = cutting && !s.opts.HotOnly
		if !cutting && !s.coordinator.Looks() && !s.coordinator.RecyclesHarmed() && !s.coordinator.ReplacesSnapshot() {
			return true, nil
		}
		if err := s.coordinator.LastError(coordinator.Cut); cutting && err != nil {
			return true, translate(errors.Join(append(left, err)...))
		}
		if err := w.Obstacle(coordinator.Cut); errors.Is(err, fsys.ErrNoSpace) { // the pack stays due until there is room
			return true, s.full(err)
		}
		return false, nil
	})
}
