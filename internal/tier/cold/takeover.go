package cold

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aof2/aof/object"
)

// Take takes the bucket with the number that Claim returned. Until it has succeeded it may be called again.
func (b *Bucket) Take(ctx context.Context, claim, epoch uint64) error {
	for range maxTries {
		if err := b.fenced(); err != nil || b.taken {
			return err
		}
		next := b.successor()
		next.Store, next.Taker, next.Claim, next.Epoch = b.store, b.taker, claim, max(epoch, next.Epoch)
		if err := b.land(ctx, next); !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("claim the bucket: %w", errMoved)
}

// TakeOver takes the bucket for a store that is to be restored from it. The life that had the bucket is fenced from
// then on. TakeOver returns the new head. The errors to tell apart are ErrAlive and those of Look. After any error, a
// retry needs a new Bucket, because this one may have had the bucket for a moment and lost it. With Tenancy.Replaces it
// does not: then the bucket is taken once at most.
func (b *Bucket) TakeOver(ctx context.Context) (Head, error) {
	b.force = true
	for range maxTries {
		h, version, err := b.look(ctx)
		if err != nil {
			return Head{}, err
		}
		if h.Taker == b.taker && b.tenancy.Replaces != nil { // the put of an earlier call has arrived
			if err := b.wire.acquire(ctx); err != nil {
				return Head{}, err
			}
			b.adopt(h, version)
			b.wire.release()
			return h.clone(), nil
		}
		if !b.mayReplace(&h) {
			return Head{}, ErrAlive
		}
		b.head, b.version, b.store = h, version, h.Store
		next := b.successor()
		next.Taker, next.Claim, next.Epoch = b.taker, b.next(h.Claim), h.Epoch+EpochStep
		if err := b.land(ctx, next); err == nil {
			return b.head.clone(), nil
		} else if !errors.Is(err, errMoved) {
			return Head{}, err
		}
	}
	return Head{}, fmt.Errorf("claim the bucket: %w, and keeps writing to it", ErrFenced)
}

// Release forgets what this life knows of the bucket, even that another life has taken it. Claim looks at it anew.
func (b *Bucket) Release() {
	b.wire.token <- struct{}{}
	defer b.wire.release()
	b.taken, b.wire.version = false, ""
	b.head, b.version, b.put, b.gone, b.silent = Head{}, "", 0, map[SnapshotKey]bool{}, time.Time{}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.state = State{}
}

// Adopt takes the bucket with the number that Claim returned, even from a copy of this store that has taken it
// meanwhile. The same put of the head ships the whole catalog, given as for ShipSnapshot. So no head ever mixes the
// decisions of the two stores. The packs that the other store has put stay in the bucket. Until Adopt has succeeded it
// may be called again.
func (b *Bucket) Adopt(ctx context.Context, claim, epoch, seq uint64, snapshot []byte) error {
	for range maxTries {
		if err := b.fenced(); err != nil || b.taken {
			return err
		}
		ref := SnapshotRef{
			SnapshotKey: SnapshotKey{Claim: claim, Number: max(b.head.Numbered, b.put) + 1},
			Size:        int64(len(snapshot)), Checksum: object.Checksum(snapshot), Seq: seq,
		}
		next := Head{
			Store: b.store, Taker: b.taker, Claim: claim, Epoch: max(epoch, b.head.Epoch),
			Numbered: ref.Number, Snapshot: ref, Old: slices.Clone(b.head.Old), Missing: b.missing, Reach: b.reach,
			Chain: b.chain,
		}
		if !b.untold { // the bucket was compared, so the next life need not take it for a copy
			next.Place = b.place()
		}
		for number := b.head.Numbered + 1; number < ref.Number; number++ { // of tries that failed
			next.old(SnapshotKey{Claim: claim, Number: number})
		}
		for _, r := range []SnapshotRef{b.head.Former, b.head.Snapshot} {
			if !r.Zero() {
				next.old(r.SnapshotKey)
			}
		}
		b.put = ref.Number
		if err := b.putSnapshot(ctx, ref, snapshot); err != nil {
			return err
		}
		if err := b.land(ctx, next); !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("reclaim the bucket: %w; another store keeps writing to it", errMoved)
}
