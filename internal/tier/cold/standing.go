package cold

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
)

// Standing is what the catalog knows when a life is about to take its bucket.
type Standing struct {
	Store    [16]byte
	Terms    []Term // the claims that the head may be under, the oldest first
	Uploaded int    // packs that are uploaded
	Evicted  int    // uploaded packs that have no local copy, except those found in a bucket that is adopted
	Anew     bool   // an empty bucket may replace the one they were uploaded to
	Parted   bool   // this is a backup that has had no bucket yet
	Adopts   bool   // the bucket is taken from its present owner, with Adopt
}

// Term is a claim that a life of this store decided, and how far that life came. The decisions from End on are those of
// later lives. If a head under this claim reaches End, it was written by another store with the same past.
type Term struct {
	Claim uint64
	End   uint64
}

// claim is the last claim that was decided, 0 for none.
func (s *Standing) claim() uint64 {
	if n := len(s.Terms); n > 0 {
		return s.Terms[n-1].Claim
	}
	return 0
}

// strange says why a head of this store does not fit the lives that this directory knows. It is empty if the head fits.
func (s *Standing) strange(h *Head) (why string) {
	at := slices.IndexFunc(s.Terms, func(t Term) bool { return t.Claim == h.Claim })
	switch {
	case s.Parted:
		return "this directory is a backup, and the bucket is the original's"
	case at >= 0 && h.LastSeq() < s.Terms[at].End:
		return ""
	case at >= 0:
		return fmt.Sprintf("it has metadata changes up to %d under fencing token %016x, and this directory only up to %d, "+
			"so the directory is an older copy",
			h.LastSeq(), h.Claim, s.Terms[at].End-1)
	case len(s.Terms) > 0 && turn(h.Claim) < turn(s.Terms[0].Claim):
		return fmt.Sprintf("its fencing token %016x predates those that this directory knows (from %016x on), "+
			"so the bucket is an older copy", h.Claim, s.Terms[0].Claim)
	}
	return fmt.Sprintf("it has fencing token %016x, which this directory does not know", h.Claim)
}

// Knows reports whether a life of this directory has decided a claim.
func (s *Standing) Knows(claim uint64) bool {
	return slices.ContainsFunc(s.Terms, func(t Term) bool { return t.Claim == claim })
}

// Follows reports whether the directory can go on from a head of its store. If it cannot and err is nil, the bucket has
// gone on without the directory. err is ErrFenced if the directory is a backup, or if the bucket is the older one.
func (s *Standing) Follows(h *Head) (ok bool, err error) {
	why := s.strange(h)
	if why != "" && (s.Parted || len(s.Terms) > 0 && turn(h.Claim) < turn(s.Terms[0].Claim)) {
		return false, fmt.Errorf("%w: %s; name an empty directory to follow, or open this one without a lease "+
			"and use `aof upload --adopt` or AdoptBucket", ErrFenced, why)
	}
	return why == "", nil
}

// mayBegin says why this life may not make the head, which is missing.
func (b *Bucket) mayBegin(missing error) error {
	switch {
	case b.known.Uploaded == 0, b.known.Anew && b.known.Evicted == 0:
		return nil
	case b.known.Anew:
		return fmt.Errorf("%w, and packs that are only in the previous one (%d) would be lost to this store: hydrate all streams from there first, or copy all objects", ErrNoHead, b.known.Evicted)
	case errors.Is(missing, fs.ErrNotExist): // it may come back while the store is open
		return fmt.Errorf("%w: %d packs of this store were uploaded, but the bucket is not there; check its name, and that it is mounted: %v",
			ErrUnavailable, b.known.Uploaded, missing) //nolint:errorlint // else it would be taken for a bucket without a head
	}
	return fmt.Errorf("%d packs of this store were uploaded, but %w. If that object alone was lost, "+
		"`aof upload --adopt` or AdoptBucket rewrites it", b.known.Uploaded, missing)
}

// mayFollow says why this life may not take over a head that another life wrote.
func (b *Bucket) mayFollow(h *Head) error {
	if !b.mayReplace(h) {
		return ErrAlive
	}
	if b.supplants(h) {
		return nil
	}
	if h.Store != b.store {
		return fmt.Errorf("%w: its owner is store %x, and this is store %x; give each store its own bucket or prefix",
			ErrOtherStore, h.Store, b.store)
	}
	if b.force || b.known.Adopts {
		return nil
	}
	if why := b.known.strange(h); why != "" {
		return b.fence(why)
	}
	return nil
}

// supplants reports whether h is to be replaced, and tells of no store yet: its owner died in its first Open.
func (b *Bucket) supplants(h *Head) bool { return b.tenancy.Replaces != nil && h.LastSeq() == 0 }

// mayReplace reports whether the tenancy allows to take the bucket by replacing h.
func (b *Bucket) mayReplace(h *Head) bool {
	return b.tenancy.Replaces == nil || h.Is(b.tenancy.Replaces)
}

// turn is the upper half of a claim, which counts claims.
func turn(claim uint64) uint64 { return claim >> 32 }

// next returns a claim higher than the given one.
func (b *Bucket) next(claim uint64) uint64 { return (turn(claim)+1)<<32 | b.random()&0x7fffffff | 1 }

// fence forbids this life any further change to the bucket.
func (b *Bucket) fence(why string) error {
	do := "to continue from what the bucket has, restore into a new directory; to take the bucket back for this one, use `aof upload --adopt`, or AdoptBucket"
	if b.known.Parted {
		do = "give this one its own bucket; if the original is gone, " +
			"`aof upload --adopt` or AdoptBucket makes this one its successor"
	}
	err := fmt.Errorf("%w: %s; local records stay readable, and nothing more is uploaded; %s, and then the bucket loses the records that this directory does not have", ErrFenced, why, do)
	if b.tenancy.Lease.Length > 0 {
		err = fmt.Errorf("%w: %s; close the store, and open it again to rejoin the pair", ErrFenced, why)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.state.Fenced = err
	return err
}

// fenced is why this life may not change the bucket any more, or nil.
func (b *Bucket) fenced() error { return b.State().Fenced }
