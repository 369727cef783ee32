package mover

import (
	"errors"
	"slices"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/sched"
)

// The records of a sealed hot file have up to three copies: the file, the pack it was cut into, and the object of that
// pack. While the records can be read, a hot file is recycled or a pack evicted only if another copy is known to exist.
// Only JudgeFile and Judge say whether one does. They are asked when a removal is planned, and again in the step
// that decides it. A merge drops packs without asking them, because the merged pack has the records.

// Copies knows the copies of packs, on the disk and in the bucket, and says which local copies may be removed. The
// Evictor chooses among those, and says when.
type Copies struct{ *shared }

// Verdict says whether a copy on the local disk may be removed, and why not.
type Verdict uint8

// The verdicts, in the order in which they are checked. The last two are nearest to a removal: one request to the
// bucket is left, or none. A new reason to keep a pack in every case needs a verdict here, a row in verdicts, and a
// case in Judge. A reason to evict other packs first is a case in Evictor.rank.
const (
	onlyHere         Verdict = iota // there is no other copy: the records are in no pack, or the pack has no object
	taken                           // another store has taken the bucket, and may erase the object
	unlooked                        // this life has not looked at the bucket yet
	doubted                         // the object was found missing or damaged, and is being checked or uploaded again
	damaged                         // the object was found missing or damaged, and is not being checked for now
	untold                          // the upload is not shipped yet: a restore would not use the object
	coming                          // the pack is being hydrated
	objectUnanswered                // the request for this object failed, or it is archived: it is skipped for now
	bucketUnanswered                // the bucket does not answer for any object
	unconfirmed                     // the bucket has not confirmed the object within an hour, and is being asked
	Spare                           // another copy exists, or none is needed
)

// verdicts says what follows from each verdict.
var verdicts = [...]struct {
	open bool   // the copy may still turn out to be removable: the mover wakes the keeper then
	soon bool   // the copy may be removed once the mover has made progress
	why  string // why the copy stays, for people
}{
	onlyHere:         {why: "it is not uploaded yet"},
	taken:            {open: true, why: "another store has claimed the bucket"},
	unlooked:         {open: true, soon: true, why: "the bucket has not been checked yet"},
	doubted:          {open: true, why: "its object is damaged or missing"},
	damaged:          {why: "its object is damaged or missing"},
	untold:           {soon: true, why: "it is not in the bucket's manifest yet"},
	coming:           {soon: true, why: "it is being downloaded"},
	objectUnanswered: {why: "the bucket did not confirm that it has the pack"},
	bucketUnanswered: {open: true, why: "the bucket did not confirm that it has the pack"},
	unconfirmed:      {open: true, soon: true, why: "its object is being checked"},
	Spare:            {soon: true, why: "it may go"},
}

// isNear reports whether a copy may be removed, at the latest once the bucket has confirmed it.
func (v Verdict) isNear() bool { return v >= unconfirmed }

// ErrNeeded cancels a planned removal because the other copy has since been found missing, damaged or out of reach. It
// is no failure: the next plan takes it into account.
var ErrNeeded = errors.New("mover: another copy is not there any more")

// JudgeFile judges a sealed hot file. If an object is the only other copy, pack is its pack. If there is no other copy,
// or a local one, pack is 0.
func (cs *Copies) JudgeFile(cat *catalog.Catalog, st *sched.State, file uint64) (v Verdict, pack uint64) {
	f, _ := cat.File(file)
	switch {
	case f.LiveRuns == 0:
		return Spare, 0 // none of its records can be read
	case f.Pack == 0, cs.lacks(cat, f.Pack) && !st.Files.Of(file).Yields:
		return onlyHere, 0
	case cs.Warm.Sound(f.Pack):
		return Spare, 0 // the pack is on the disk
	}
	return cs.Judge(st, cat.Location(f.Pack), f.Pack), f.Pack
}

// lacks reports whether a pack lacks records that may still be found in its hot file.
func (cs *Copies) lacks(cat *catalog.Catalog, pack uint64) bool {
	open, _ := cat.MissingIn(pack)
	return len(open) > 0
}

// LetGo allows a hot file to be removed although its pack lacks records that may still be found in the file. That holds
// for the rest of this life.
func (cs *Copies) LetGo(cat *catalog.Catalog, st *sched.State, file uint64) {
	if f, _ := cat.File(file); cs.lacks(cat, f.Pack) {
		st.Files.Edit(file).Yields = true
	}
}

// MayRescue reports whether the journal tail in the bucket may have records that the pack of a hot file lacks. The tail
// is searched for them before the bucket is told of the pack.
func (cs *Copies) MayRescue(cat *catalog.Catalog, st *sched.State, file uint64) bool {
	f, _ := cat.File(file)
	open, _ := cat.MissingIn(f.Pack)
	switch {
	case len(open) == 0 || cat.Claim() == 0:
		return false
	case cs.Bucket == nil || cs.Tail.Rescued(open):
		return true
	}
	chained := cs.Bucket.Head.State().Chain.Claim != 0
	if !st.Looked || st.ToldOpen == 0 {
		return chained || !st.Looked
	}
	_, told := st.Told.PackFile(f.Pack)
	return chained && !told
}

// judgeBucket is the verdict that keeps all packs because of the state of the bucket: taken, unlooked or untold. If
// there is none, it is Spare.
func judgeBucket(st *sched.State) Verdict {
	switch {
	case st.Fenced != nil:
		return taken
	case !st.Looked:
		return unlooked
	case st.Behind:
		return untold
	}
	return Spare
}

// Judge says whether the object of a pack may become the only copy. It ignores other copies on the local disk.
func (cs *Copies) Judge(st *sched.State, at catalog.Location, pack uint64) Verdict {
	if cs.Bucket == nil {
		return onlyHere
	}
	bucket := judgeBucket(st)
	seen, ok := st.Confirmed[pack]
	confirmed := ok && cs.within(seen, confirmHolds)
	unheard := !confirmed && (st.Moves[Confirm] != nil || isSkipped(st, pack))
	switch {
	case !at.Uploaded:
		return onlyHere
	case bucket == taken, bucket == unlooked:
		return bucket
	case uploadsAgain(st, pack) && st.Moves.Failure() == nil,
		!cs.Bucket.Packs.Sound(pack) && !st.Packs.Of(pack).Rechecked && !unheard:
		return doubted
	case !cs.Bucket.Packs.Sound(pack):
		return damaged
	case bucket == untold, st.Unshipped[pack] != 0:
		return untold
	case st.Hydrating == pack:
		return coming
	case isSkipped(st, pack):
		return objectUnanswered
	case unheard:
		return bucketUnanswered
	case !confirmed:
		return unconfirmed
	}
	return Spare
}

// MayRemove is Judge. If only the bucket's confirmation is missing, it also has the bucket asked. The answer wakes the
// keeper.
func (cs *Copies) MayRemove(st *sched.State, at catalog.Location, pack uint64) Verdict {
	v := cs.Judge(st, at, pack)
	if (v == unconfirmed || v == bucketUnanswered) && !slices.Contains(st.ToConfirm, pack) {
		st.ToConfirm = append(st.ToConfirm, pack)
	}
	return v
}

// GoesSoon reports whether a hot file that was cut may be removed now, or as soon as the mover has made progress. If
// not, the file may be the only readable copy.
func (cs *Copies) GoesSoon(cat *catalog.Catalog, st *sched.State, file uint64) bool {
	v, _ := cs.JudgeFile(cat, st, file)
	return v.isNear() || verdicts[v].soon && st.Moves.Failure() == nil
}

// AskAhead has the bucket confirm the next pack in advance, so that the next removal need not wait. It is called
// after a removal for lack of room, so a store that removes nothing sends no request.
func (cs *Copies) AskAhead(next func(*catalog.Catalog, *sched.State) uint64) {
	cs.Sched.Update(func(cat *catalog.Catalog, st *sched.State) {
		if pack := next(cat, st); pack != 0 {
			cs.MayRemove(st, cat.Location(pack), pack)
		}
	})
}

// Why says why a pack stays on the local disk, for people.
func (cs *Copies) Why(st *sched.State, at catalog.Location, pack uint64) string {
	return verdicts[cs.Judge(st, at, pack)].why
}

// bucketConfirmHolds is how long a proof is valid that the bucket is reachable and this store's. A removal that is not
// needed for room requires a valid proof. Otherwise the records could not be read while the bucket is away, and would
// be lost if another store has taken the bucket and erases the object.
const bucketConfirmHolds = time.Minute

// BucketConfirmed reports whether the bucket was reachable and this store's within bucketConfirmHolds. If not, it has
// the bucket checked, and the answer wakes the keeper.
func (cs *Copies) BucketConfirmed(st *sched.State) bool {
	if cs.within(st.BucketSeen, bucketConfirmHolds) {
		return true
	}
	st.ToConfirmBucket = true
	return false
}

// noteBucketConfirmed notes that the bucket is there and this store's.
func (cs *Copies) noteBucketConfirmed(st *sched.State) {
	st.BucketSeen, st.ToConfirmBucket = cs.now(), false
	st.Visits.Ended(cs.now(), nil)
}

// DoubtBucket discards the proof that the bucket is reachable and this store's, so that it is checked again before use.
func (cs *Copies) DoubtBucket() {
	cs.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.BucketSeen = sched.Moment{} })
}

// IsQuiet reports whether packs may be merged in the bucket: this life has taken the bucket, all packs are uploaded,
// all uploads are shipped, and nothing has failed. So a store sends no request for a merge if it has had nothing to
// upload, or if its bucket is away or another store's.
func (cs *Copies) IsQuiet(c *catalog.Catalog, st *sched.State) bool {
	if cs.Bucket == nil || toUpload(c, st) != 0 {
		return false
	}
	return st.Claimed && judgeBucket(st) == Spare && len(st.Unshipped) == 0 && st.Sending == 0 &&
		st.Moves.Failure() == nil
}

// MayFetch reports whether the bucket has a pack, as far as is known.
func (cs *Copies) MayFetch(st *sched.State, pack uint64, f catalog.PackFile) bool {
	if cs.Bucket == nil || !f.Uploaded || !cs.Bucket.Packs.Sound(pack) {
		return false
	}
	return !time.Now().Before(st.Packs.Of(pack).FetchAfter)
}

// IsBack notes that a pack is whole on the disk again. The bucket may lack it, so its object is checked, and uploaded
// if necessary.
func (cs *Copies) IsBack(pack uint64) {
	if cs.Bucket == nil {
		return
	}
	cs.Sched.Update(func(_ *catalog.Catalog, st *sched.State) {
		st.Recutting = 0
		st.PackReplaced(pack)
		delete(st.Confirmed, pack)
	})
	cs.Wake()
}

// MergesFrom says from when on a pack whose object has this claim may be rewritten. The zero time means at once.
func (cs *Copies) MergesFrom(claim uint64) time.Time {
	if cs.Bucket == nil {
		return time.Time{}
	}
	return cs.Bucket.Home.MergesFrom(claim)
}
