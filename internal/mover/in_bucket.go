package mover

import (
	"cmp"
	"context"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/shipped"
)

// A record is in the bucket when every later restore brings it back. So the mover keeps the catalog that the head
// tells of, and asks it what a restore would do. The head is replaced only on condition, so a put of it that has
// succeeded came before every takeover. The tail has the newest records: see tail.Writer.Has.

// Look returns when the mover knows the catalog that the head tells of. Each ship leaves that catalog behind. Before
// the first ship of a life, Look reads it from the bucket.
func (m *Mover) Look(ctx context.Context) error {
	if m.told() != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	select {
	case m.folding <- struct{}{}:
		defer func() { <-m.folding }()
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	if !m.looked() {
		if err := m.Visit(ctx); err != nil {
			return err
		}
	}
	told := catalog.New()
	if head := m.Bucket.Head.State().Head; m.told() == nil && head.LastSeq() > 0 {
		known, err := shipped.NewSource(m.Bucket.Packs.Objects(), rand.Uint64).Fold(ctx, &head)
		if err != nil && m.told() == nil { // a ship may have replaced the snapshot meanwhile
			return err
		}
		if err == nil {
			told = known.Catalog
		}
	}
	m.Sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Told = cmp.Or(st.Told, told) })
	return nil
}

// told returns the catalog that the head tells of, nil if it is not known. The catalog never changes.
func (s *shared) told() *catalog.Catalog { return s.Sched.Status().Told }

// InBucket returns a record up to which all records of a stream from seq on are known to be in the bucket. It returns 0
// if record seq is not. An object that was found missing or damaged does not count.
func (m *Mover) InBucket(ordinal uint32, seq uint64) (last uint64) {
	if m.told() == nil || m.Bucket.Head.State().Gone {
		return 0
	}
	if first, last := m.Tail.Has(ordinal); first <= seq && seq <= last {
		return last
	}
	pack, last := m.told().Restores(ordinal, seq) // a piece leaves the tail only after the catalog has its pack
	if m.Sched.Status().Lacking[pack] || !m.Bucket.Packs.Sound(pack) {
		return 0
	}
	return last
}

// Pending returns the first record of a stream that no uploaded pack has and that a later upload may still bring, as
// far as the head knows of it. An upload skips a file that the disk fails to read, so later records may be in the
// bucket already. The result is math.MaxUint64 if there is no such record.
func (m *Mover) Pending(ordinal uint32) uint64 {
	if told := m.told(); told != nil {
		return told.FirstNotUploaded(ordinal)
	}
	return math.MaxUint64
}

// NewestInBucket returns the newest record of a stream that is known to be in the bucket, and that follows no record
// that is still to be uploaded. It returns 0 for none.
func (m *Mover) NewestInBucket(ordinal uint32) uint64 {
	if m.Bucket.Head.State().Gone {
		return 0
	}
	newest := m.newestUploaded(ordinal)
	for seq := m.Pending(ordinal); seq <= newest; {
		last := m.InBucket(ordinal, seq)
		if last == 0 {
			return seq - 1
		}
		seq = last + 1
	}
	return newest
}

func (m *Mover) newestUploaded(ordinal uint32) uint64 {
	_, last := m.Tail.Has(ordinal)
	if told := m.told(); told != nil {
		s, _ := told.ByOrdinal(ordinal)
		for _, g := range slices.Backward(s.Segments) {
			if m.InBucket(ordinal, g.Last) != 0 {
				return max(last, g.Last)
			}
		}
	}
	return last
}

// Lacking returns the packs whose objects the bucket should have and lacks, because it is new and being filled, or has
// lost them. A pack may have been merged since. The caller must not change the result.
func (m *Mover) Lacking() map[uint64]bool { return m.Sched.Status().Lacking }

// Unnamed returns the packs that have an object, and whose records the head does not reach yet. It leaves out those of
// Lacking. Before the first look of a life, it knows of none.
func (m *Mover) Unnamed(c *catalog.Catalog) []uint64 {
	status := m.Sched.Status()
	packs := slices.Collect(maps.Keys(status.Unshipped))
	if status.Behind { // an earlier life has not shipped its last uploads
		packs = nil
		for o := range c.Stored() {
			packs = append(packs, o.Pack)
		}
	}
	lacking, reach := status.Lacking, m.Bucket.Head.State().Head.Reach
	return slices.DeleteFunc(packs, func(pack uint64) bool {
		f, known := c.PackFile(pack)
		return !known || !f.Needed || !f.Uploaded || lacking[pack] || c.PlacesIn(pack).Last <= reach
	})
}

// Keeps reports whether no takeover can take back the records first to last of a stream. Each of them is in the bucket,
// or the bucket knows that it was trimmed or deleted.
func (m *Mover) Keeps(ordinal uint32, first, last uint64) bool {
	told := m.told()
	if told == nil {
		return false
	}
	for kept := max(first-1, told.Removed(ordinal)); kept < last; {
		if kept = m.InBucket(ordinal, kept+1); kept == 0 {
			return false
		}
	}
	return true
}
