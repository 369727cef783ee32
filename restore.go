package aof

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/aof2/aof/internal/backup"
	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/shipped"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// RestoreOptions configure a restore. The zero value suits most cases.
type RestoreOptions struct {
	// DryRun only reports what a restore would recover. The bucket keeps its owner, and the directory is not accessed.
	DryRun bool
	// Incomplete restores the store even if objects are missing from the bucket. Store.Missing lists their records, and
	// reading them returns ErrCorrupt. If such an object is put back, Store.Mend removes its records from that list. If
	// the newest catalog snapshot is missing or damaged, the previous one is used: see Restored.Lost. The journal tail
	// ends before its first missing or damaged object, and its later objects are abandoned.
	Incomplete bool
	// RespectLease protects the leader of a pair, which a restore otherwise fences. If the bucket has a lease, Restore
	// waits until it has expired, and fails with ErrFenced if it is renewed meanwhile. A dry run watches the lease for
	// up to ten seconds, and reports it in Restored.
	RespectLease bool
	// FS is like Options.FS.
	FS fsys.FS
}

// Restored describes the result of a restore.
type Restored struct {
	Store        string // the id of the store, in hexadecimal digits
	Decisions    uint64 // the last metadata change that the bucket had
	Lost         uint64 // how many of the last changes are lost; packs uploaded since are not restored
	Epoch        uint64 // the restored store begins in a later epoch
	Streams      []RestoredStream
	Packs        int    // packs in the bucket that the store needs
	Bytes        int64  // their size there
	FromTail     uint64 // records that are in no uploaded pack, and were copied from the journal tail
	Missing      []MissingObject
	Lacks        []MissingRecords // records that the bucket should have but lacks; File is a Missing object's key
	Unknown      int              // objects among the packs that the store does not know; they are left alone
	UnknownBytes int64

	// Set by a dry run with RespectLease, if the bucket has a lease that was not released.
	Leader       string        // the machine that holds the lease
	Lease        time.Duration // its length
	LeaseRenewed bool          // the leader was seen to renew it, so a restore would be refused
}

// RestoredStream reports how far a stream was restored. Records after Last had not been uploaded when the store was
// lost; their seqs are assigned again, in a later epoch.
type RestoredStream struct {
	Name    string
	ID      uint32
	First   Seq       // the oldest record that can exist
	Last    Seq       // the newest record restored; below First if there is none
	Records uint64    // from First to Last, without those that are missing
	Bytes   int64     // size of their segments before compression
	Newest  time.Time // no restored record has a later time; zero if there is none
}

// MissingObject is an object that the store needs but the bucket lacks, or has with another size.
type MissingObject struct {
	Key  string
	Want int64 // size in bytes; 0 for an object of the journal tail, whose size is not known
	Has  int64 // -1 if there is no such object; equal to Want if it was read and is damaged
}

// missingObjects describes what a bucket lacks.
func missingObjects(missing []cold.Missing) (objects []MissingObject) {
	for _, o := range missing {
		objects = append(objects, MissingObject{Key: cold.Key(o.Claim, o.ID), Want: o.Size, Has: o.Has})
	}
	return objects
}

// Restore creates a store in dir from the bucket alone, with every stream up to its last uploaded record. Packs stay in
// the bucket and are read from there; the journal tail is copied to the disk. The directory must be empty or not exist.
// If a restore was interrupted, run it again into the same directory; it starts over.
//
// From then on the bucket belongs to the restored store. If the previous owner is still running, it is fenced: it stops
// uploading and keeps the data on its disk. A Cursor from that store which points beyond the restored records gives
// ErrDiverged. To test a restore without disturbing the owner, use DryRun, or restore from a copy of the bucket.
//
// The errors to handle are ErrNotFound (nothing was ever uploaded there), ErrInvalid (the directory is not empty),
// ErrUnavailable (the bucket does not respond, or refuses requests), ErrFenced (another restore is running, or see
// RespectLease), ErrVersion, ErrCorrupt (including *MissingError) and *LockedError.
func Restore(ctx context.Context, dir string, bucket object.Store, opts *RestoreOptions) (*Restored, error) {
	var o RestoreOptions
	if opts != nil {
		o = *opts
	}
	if bucket == nil {
		return nil, invalidf("there is no bucket to restore from")
	}
	r := &restore{newDir: newDir{fs: o.FS}, opts: o, objects: bucket, random: randomOf(o.FS)}
	r.source = shipped.NewSource(bucket, r.random)
	r.source.Incomplete = o.Incomplete
	if o.DryRun {
		err := r.foresee(ctx, maxLooks)
		if err == nil {
			err = r.foreseeLease(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("restore, as a dry run: %w", restoreError(dir, err))
		}
		return &r.result, nil
	}
	err := r.run(ctx, dir)
	if err = errors.Join(err, r.leave()); err != nil {
		return nil, fmt.Errorf("restore into %s: %w", dir, restoreError(dir, err))
	}
	return &r.result, nil
}

// restore is one at work.
type restore struct {
	newDir
	opts    RestoreOptions
	objects object.Store
	random  func() uint64
	source  *shipped.Source
	bucket  *cold.Bucket // once it is taken over
	watch   leaseWatch
	result  Restored

	// For the takeover of a machine with a lease; otherwise nil.
	leased   *cold.Bucket                             // takes the bucket
	vacate   func(*cold.Head, *catalog.Catalog) error // is called before the directory is changed
	fits     func(all, largest int64) error           // says why the machine has no room for the tail
	fileSize int64                                    // of the machine's hot files; 0 keeps the files of the former owner
}

// foresee reports what run would do if it began now.
func (r *restore) foresee(ctx context.Context, looks int) error {
	head, k, err := r.find(ctx)
	if err != nil {
		return err
	}
	cat, err := r.restored(&head, k)
	if err != nil {
		return err
	}
	b := backup.Beginning{Catalog: cat}
	b.Journal.Store, b.Journal.Epoch = head.Store, max(head.Epoch+cold.EpochStep, k.Epoch)
	sequel := &tail.Sequel{Catalog: cat, Lenient: k.Lost > 0, Gaps: tail.NewGaps(cat)}
	_, err = r.readTail(ctx, head.Chain, sequel, func(uint64, *segment.Frame, []byte) error { return nil })
	if (err != nil || len(r.result.Missing) > 0) && looks > 1 { // the owner deletes pieces after a later head
		if now, failed := r.source.Look(ctx); failed == nil && !tellsTheSame(&now, &head) {
			return r.foresee(ctx, looks-1)
		}
	}
	if err == nil {
		r.result.FromTail, err = sequel.Gaps.Fill(cat, head.Store, nil)
	}
	r.report(&b, sequel)
	return err
}

func (r *restore) run(ctx context.Context, dir string) error {
	if err := r.check(dir); err != nil {
		return err
	}
	if err := r.awaitLease(ctx); err != nil {
		return err
	}
	// A bucket that cannot be restored from stays with its owner, and no directory is made for it.
	head, k, err := r.find(ctx)
	if err != nil {
		return err
	}
	if err := r.take(dir); err != nil {
		return err
	}
	return r.fill(ctx, head, k)
}

// fill takes the bucket, and makes the store in the directory. k is what head tells of.
func (r *restore) fill(ctx context.Context, head cold.Head, k *shipped.Known) error {
	taken, err := r.claim(ctx)
	if err != nil {
		return err
	}
	if err = r.rebuild(ctx, head, taken, k); errors.Is(err, ErrCorrupt) || errors.Is(err, cold.ErrDamaged) {
		// A later owner deletes what it does not need, so an object is missing only while the bucket is still ours.
		return cmp.Or(r.source.Patiently(ctx, func() error { return r.bucket.Holds(ctx) }), err)
	}
	return err
}

// rebuild makes the store in the directory. taken is the manifest that took the bucket.
func (r *restore) rebuild(ctx context.Context, head, taken cold.Head, k *shipped.Known) (err error) {
	// The former owner may have shipped until the takeover. If it has not, the catalog needs the same objects as
	// before: an object is given up only after a decision about it was shipped.
	if !tellsTheSame(&taken, &head) {
		if k, err = r.judge(ctx, &taken); err != nil {
			return err
		}
	}
	cat, err := catalog.Restored(k.Catalog, taken.Claim)
	if err == nil && r.vacate != nil {
		err = r.vacate(&taken, cat.Clone())
	}
	if err != nil {
		return err
	}
	// The decisions that were shipped lead to another catalog than the one the restored store goes on from.
	b := backup.Beginning{
		Catalog: cat, Journal: journal.Beginning{Store: taken.Store, Epoch: max(taken.Epoch, k.Epoch), Next: k.Newest + cold.EpochStep},
	}
	gone := slices.Clone(r.result.Missing)
	sequel := &tail.Sequel{Catalog: cat, Lenient: k.Lost > 0, Gaps: tail.NewGaps(cat)}
	if err := r.refill(ctx, taken.Chain, sequel, &b); err != nil {
		return err
	}
	r.report(&b, sequel)
	for _, o := range gone {
		cat.NoteGone(idIn(o.Key))
	}
	reach := taken.Reach
	if k.Lost > 0 {
		reach = 0 // the packs say up to where
	}
	cat.EndAt(max(reach, sequel.Place))
	if b.First == 0 && r.result.FromTail == 0 {
		reach = cat.LastPlace()
	}
	r.bucket.Reaches(reach)
	snapshot := b.Snapshots()[0].Content
	ship := func() error { return r.bucket.ShipSnapshot(ctx, cat.LastSeq(), snapshot) }
	if err := r.source.Patiently(ctx, ship); err != nil {
		return err
	}
	return backup.Finish(r.fs, b)
}

// refill makes hot files of the tail, and ends its chain: objects that the former owner puts later do not count.
func (r *restore) refill(ctx context.Context, chain cold.Chain, sequel *tail.Sequel, b *backup.Beginning) error {
	if err := backup.Clear(r.fs); err != nil || chain.Claim == 0 {
		return err
	}
	files := journal.Refill{FS: r.fs, Beginning: &b.Journal, Random: r.random}
	end, err := r.readTail(ctx, chain, sequel, files.Add)
	if err = errors.Join(err, files.Close()); err != nil {
		return err
	}
	if r.result.FromTail, err = sequel.Gaps.Fill(b.Catalog, b.Journal.Store, r.fs); err != nil {
		return err
	}
	if chain.End == 0 {
		r.source.Tail().Close(ctx, chain.Claim, end)
	}
	b.First, chain.End = files.First, end
	r.bucket.Chains(chain)
	return nil
}

// readTail adds the pieces of a chain to sequel, and their frames to add, with a number for the hot file that is to
// hold them. It returns the end of the chain.
func (r *restore) readTail(
	ctx context.Context, chain cold.Chain, sequel *tail.Sequel, add func(uint64, *segment.Frame, []byte) error,
) (end uint64, err error) {
	bucket := r.source.Tail()
	listing, err := bucket.List(ctx, chain)
	if err != nil {
		return 0, err
	}
	var unfit error
	var from, file uint64
	var size int64
	end, err = bucket.Read(ctx, listing, func(p *tail.Piece) error {
		// A file may end after any piece, because pieces hold whole rounds.
		if size += int64(len(p.Frames)); p.File != from || r.fileSize > 0 && size > r.fileSize {
			from, file, size = p.File, file+1, int64(len(p.Frames))
		}
		unfit = sequel.Add(p, func(fr *segment.Frame, frame []byte) error { return add(file, fr, frame) })
		return unfit
	})
	if unfit == nil && (errors.Is(err, cold.ErrDamaged) || errors.As(err, new(*tail.AbsentError))) {
		return end, r.lacksTail(listing, end)
	}
	return end, err
}

// judgeTail looks whether a chain has all its objects.
func (r *restore) judgeTail(ctx context.Context, chain cold.Chain) error {
	if r.opts.Incomplete {
		return nil
	}
	listing, err := r.source.Tail().List(ctx, chain)
	if hole := listing.Hole(); err == nil && hole != 0 {
		return r.lacksTail(listing, hole)
	}
	if err == nil && r.fits != nil {
		err = r.fits(listing.Bytes())
	}
	return err
}

// lacksTail reports an object of the tail that is missing or damaged.
func (r *restore) lacksTail(l *tail.Listing, name uint64) error {
	o := MissingObject{Key: cold.TailObject(l.Claim, name).Key(), Has: l.Size(name)}
	if r.result.Missing = append(r.result.Missing, o); r.opts.Incomplete {
		return nil
	}
	return &MissingError{Objects: r.result.Missing}
}

// takeOver takes the bucket. Each attempt uses a new cold.Bucket, because a failed attempt may have owned the bucket
// and lost it to another store.
func (r *restore) takeOver(ctx context.Context) (taken cold.Head, err error) {
	err = r.source.Patiently(ctx, func() (err error) {
		if r.bucket = r.leased; r.bucket == nil {
			r.bucket = cold.NewBucket(r.objects, r.random)
		}
		taken, err = r.bucket.TakeOver(ctx)
		return err
	})
	return taken, err
}

// maxLooks is how often the head is judged if the owner of the bucket keeps replacing it.
const maxLooks = 5

// find judges the current head. A running store may erase the objects of a head as soon as it has put the next head.
// So an object counts as missing only if the head has stayed the same.
func (r *restore) find(ctx context.Context) (head cold.Head, k *shipped.Known, err error) {
	if head, err = r.source.Look(ctx); err != nil {
		return head, nil, err
	}
	for range maxLooks {
		if k, err = r.judge(ctx, &head); err == nil || errors.Is(err, object.ErrUnavailable) {
			break
		}
		now, failed := r.source.Look(ctx)
		if failed != nil || tellsTheSame(&now, &head) {
			break
		}
		head = now
	}
	return head, k, err
}

// tellsTheSame reports whether a restore from either head is the same.
func tellsTheSame(a, b *cold.Head) bool {
	return a.Snapshot == b.Snapshot && a.LastSeq() == b.LastSeq() && a.Chain == b.Chain
}

// judge makes the catalog that a head tells of, and looks whether the bucket has what that needs.
func (r *restore) judge(ctx context.Context, h *cold.Head) (*shipped.Known, error) {
	k, err := r.source.Fold(ctx, h)
	if err != nil {
		return nil, err
	}
	needed, err := r.restored(h, k)
	if err != nil {
		return nil, err
	}
	err = r.compare(ctx, needed)
	r.result.Lost = k.Lost
	if err == nil {
		err = r.judgeTail(ctx, h.Chain)
	}
	return k, err
}

// restored is the catalog that a restored store will have, but for the claim: whichever that will be.
func (r *restore) restored(h *cold.Head, k *shipped.Known) (*catalog.Catalog, error) {
	return catalog.Restored(k.Catalog, max(h.Claim, k.Catalog.Claim())+1)
}

// compare holds what is in the bucket against what the catalog needs.
func (r *restore) compare(ctx context.Context, c *catalog.Catalog) error {
	r.result = Restored{}
	var needed []cold.Known
	var others []string // packs that are about to be dropped, or whose upload was not finished
	for p := range c.Packs() {
		if p.LiveSegments == 0 || !p.Uploaded {
			others = append(others, cold.Key(p.Claim, p.Pack))
		} else {
			needed = append(needed, cold.Known{Known: packs.Known{ID: p.Pack, Size: p.Size}, Claim: p.Claim})
		}
	}
	var sizes map[string]int64
	err := r.source.Patiently(ctx, func() (err error) { sizes, err = cold.Sizes(ctx, r.objects, needed...); return err })
	if err != nil {
		return err
	}
	for _, p := range needed {
		key := cold.Key(p.Claim, p.ID)
		switch has, there := sizes[key]; {
		case !there:
			r.result.Missing = append(r.result.Missing, MissingObject{Key: key, Want: p.Size, Has: -1})
		case has != p.Size:
			r.result.Missing = append(r.result.Missing, MissingObject{Key: key, Want: p.Size, Has: has})
		default:
			r.result.Packs++
			r.result.Bytes += has
		}
		delete(sizes, key)
	}
	for _, key := range others {
		delete(sizes, key)
	}
	for o := range c.Retired() {
		delete(sizes, cold.Key(o.Claim, o.Pack))
	}
	for _, size := range sizes {
		r.result.Unknown++
		r.result.UnknownBytes += size
	}
	// A failover goes on without missing packs: their records are listed as missing, and nothing is given up.
	if len(r.result.Missing) > 0 && !r.opts.Incomplete && r.fits == nil {
		return &MissingError{Objects: r.result.Missing}
	}
	return nil
}

// report fills in what was restored.
func (r *restore) report(b *backup.Beginning, sequel *tail.Sequel) {
	r.result.Store = fmt.Sprintf("%x", b.Journal.Store)
	r.result.Decisions, r.result.Epoch = b.Catalog.LastSeq(), b.Journal.Epoch
	r.result.Lacks = missingOf(b.Catalog)
	for _, o := range r.result.Missing {
		if o.Want > 0 { // it is not known which records an object of the tail had
			r.result.Lacks = append(r.result.Lacks, missingAt(b.Catalog, b.Catalog.Readable(idIn(o.Key)), o.Key)...)
		}
	}
	for s := range b.Catalog.Streams() {
		if catalog.IsState(s.Name) {
			continue
		}
		st, next := RestoredStream{Name: s.Name, ID: s.Ordinal, First: Seq(s.First)}, s.SealedNext
		if run := sequel.Streams[s.Ordinal]; run != nil {
			next, st.Bytes, st.Newest = run.Last+1, run.Bytes, time.UnixMilli(run.Newest)
			r.result.FromTail += next - min(next, max(run.First, s.First))
		}
		next = max(next, s.First)
		st.Last, st.Records = Seq(next-1), next-s.First
		for _, g := range s.Segments {
			if g.Last < s.First {
				continue
			}
			st.Bytes += g.Len
			if t := time.UnixMilli(g.Newest); t.After(st.Newest) {
				st.Newest = t
			}
		}
		for _, m := range r.result.Lacks {
			if m.ID == s.Ordinal {
				st.Records -= uint64(m.Last + 1 - m.First)
			}
		}
		r.result.Streams = append(r.result.Streams, st)
	}
}

// restoreError says in public words why a restore has failed.
func restoreError(dir string, err error) error {
	var locked *fsys.LockedError
	switch {
	case ctxerr.Is(err):
		return err
	case errors.As(err, &locked):
		holder, _ := readNote(locked.Note)
		return &LockedError{Dir: dir, Holder: holder}
	case errors.Is(err, cold.ErrNoHead):
		return fmt.Errorf("%w: %w", ErrNotFound, err)
	case errors.Is(err, backup.ErrNotEmpty), errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%w: %w; name another directory", ErrInvalid, err)
	case errors.Is(err, cold.ErrVersion), errors.Is(err, catalog.ErrVersion):
		return fmt.Errorf("%w: %w", ErrVersion, err)
	case errors.Is(err, cold.ErrDamaged), errors.Is(err, catalog.ErrMalformed):
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	var illegal *catalog.IllegalError
	if errors.As(err, &illegal) {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return translate(err)
}
