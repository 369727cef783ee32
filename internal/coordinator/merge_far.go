package coordinator

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/merge"
	"github.com/aof2/aof/internal/pace"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/read"
	"github.com/aof2/aof/internal/sched"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/internal/tier/warm"
)

// Packs that are only in the bucket are merged there. The new pack is made from their objects and uploaded while it is
// made, so it takes no room on the disk. An object store needs the size and the checksum before the upload. So the pack
// is made twice, and the first pass keeps only these. A separate goroutine does the work, and neither the sealer nor
// uploads wait for it.

// farMerger is the name of the goroutine that merges in the bucket.
const farMerger = "far merger"

// far is a merge in the bucket.
type far struct {
	g     group
	m     *merge.Joiner
	warm  *warm.Tier
	claim uint64

	done chan struct{} // closed when the fields below are set
	w    warm.Written
	merge.Contents
	err error
}

// has reports whether a pack is part of this merge.
func (f *far) has(pack uint64) bool { return f != nil && slices.Contains(f.g.packs, pack) }

// ended reports whether the merge has succeeded or failed.
func (f *far) ended() bool {
	if f == nil {
		return false
	}
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// mergeFar begins to merge packs in the bucket. It first decides that the new object may exist.
func (mg *merger) mergeFar(m *merge.Joiner, g group) error {
	f := &far{g: g, m: m, warm: mg.cfg.Warm, done: make(chan struct{})}
	err := mg.decide(byMerger, mg.sched.Deciding(func(cat *catalog.Catalog, st *sched.State) (catalog.Decision, error) {
		m.Pack, f.claim = cat.NextPack(), cat.Claim()
		st.Merges.InBucket = m.Pack
		return catalog.Merging{Pack: m.Pack}, nil
	}))
	if err != nil {
		if mg.endFar(); !isBlocked(err) {
			mg.merging.next = group{}
			mg.missRipe(g)
			mg.putOff()
		}
		return fmt.Errorf("record that packs %v are merged in the bucket: %w", g.packs, err)
	}
	mg.merging.far, mg.merging.next = f, group{}
	mg.workers.Go(func() {
		mg.yield(farMerger)
		f.w, f.err = f.make(mg.mover.Context(), mg.mover.Bucket.Packs)
		mg.yield(farMerger)
		mg.mover.DoubtBucket()
		close(f.done)
		mg.cfg.Journal.FilesMayBeFree()
	})
	return nil
}

// farEnds reports whether the merge in the bucket is to be decided or given up.
func (mg *merger) farEnds() bool {
	return mg.merging.far.ends(mg.mover.Fenced(), mg.bucketConfirmed)
}

// endFar notes that no merge runs in the bucket, so that the object of a failed one may be erased.
func (mg *merger) endFar() {
	mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) { st.Merges.InBucket = 0 })
}

// bucketConfirmed is Mover.BucketConfirmed for callers that do not hold the lock.
func (mg *merger) bucketConfirmed() (is bool) {
	mg.sched.Update(func(_ *catalog.Catalog, st *sched.State) { is = mg.mover.BucketConfirmed(st) })
	return is
}

// ends reports whether a merge is to be decided or given up. Another store that has claimed the bucket may erase the
// new object. So the bucket must have shown, after the merge and a moment ago, that it still belongs to this store. The
// mover asks the bucket, because only one goroutine may use the head.
func (f *far) ends(fenced error, confirmed func() bool) bool {
	return f.ended() && (f.err != nil || fenced != nil || confirmed())
}

// isOvertaken reports whether a pack of the group is gone. For a merge in the bucket, it also reports whether a pack is
// wanted on the local disk.
func isOvertaken(cat *catalog.Catalog, st *sched.State, g group) bool {
	return slices.ContainsFunc(g.packs, func(p uint64) bool {
		at := cat.Location(p)
		if !g.far {
			_, known := cat.PackFile(p)
			return !known || at.Evicted
		}
		return !at.Uploaded || !at.Evicted && !g.ripe && !g.tight || st.IsWished(p)
	})
}

// make makes the object.
func (f *far) make(ctx context.Context, tier *cold.Tier) (w warm.Written, err error) {
	m := f.m
	var pacer pace.Pacer
	m.Pass = func(payload int) error {
		if m.Passed += payload + segment.RecordHeaderBytes; m.Passed >= pace.AtOnce {
			m.Passed = 0
			pacer.GiveWay(m.Journal, ctx.Done())
		}
		return ctx.Err()
	}
	from := map[uint64]*merge.FarPack{}
	for _, id := range m.From {
		p, err := tier.Pack(id)
		if err != nil {
			return w, err
		}
		defer p.Quietly()() // reading for a merge is no reason to hydrate the pack
		from[id] = &merge.FarPack{Pack: p, Ctx: ctx}
	}
	m.File = func(ordinal uint32, r catalog.PackRun) *read.File {
		return m.Locator.In(ordinal, r, from[r.Pack].Name(), from[r.Pack])
	}
	m.Open = func(pack uint64) (merge.Leased, error) { return from[pack], nil }
	encode := f.warm.Encode(false, m.Write)
	sum := sha256.New()
	err = encode(func(b []byte) error {
		w.Size += int64(len(b))
		w.Checksum = segment.Checksum(w.Checksum, b)
		sum.Write(b) // a hash's Write returns no error
		return nil
	})
	if err != nil {
		return w, err
	}
	sum.Sum(w.Hash[:0])
	w.Raw, f.Contents = m.Holds(), m.Contents
	body := &merge.Remade{Encode: encode}
	defer body.End()
	known := packs.Known{ID: m.Pack, Size: w.Size, Raw: w.Raw, Checksum: w.Checksum}
	return w, tier.Upload(ctx, cold.Known{Known: known, Claim: f.claim}, body)
}
