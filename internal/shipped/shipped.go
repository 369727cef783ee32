// Package shipped reads the decisions that a store has shipped to its bucket, without that store. It hides how a head
// and a snapshot add up to a catalog, and how the tail continues it. It puts and deletes nothing.
package shipped

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/catalog"
	"github.com/aof2/aof/internal/tail"
	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// Source is a bucket whose head and snapshots are read. It belongs to one goroutine at a time.
type Source struct {
	// Incomplete makes Fold use the former snapshot if the newest is missing or damaged.
	Incomplete bool
	// Hasty makes each request only twice. It is for a caller that asks again soon.
	Hasty bool
	// Held is pieces of the tail that need not be read again: see Mirror.Held.
	Held []*tail.Piece

	objects object.Store
	bucket  *cold.Bucket
	random  func() uint64

	// The snapshot that was read last. Many heads in a row name the same.
	ref      cold.SnapshotRef
	snapshot *catalog.Catalog
	at       catalog.Position
}

// NewSource returns a source that has sent no request yet.
func NewSource(objects object.Store, random func() uint64) *Source {
	return &Source{objects: objects, bucket: cold.NewBucket(objects, random), random: random}
}

// patience is that of a running store, except for the total time. No restore is retried automatically, so a request
// that stalls until its timeout of a minute is made once more.
var patience = cold.Patience{Total: 2 * time.Minute}

// Patiently calls do until the bucket answers or patience ends. do must be safe to repeat.
func (s *Source) Patiently(ctx context.Context, do func() error) error {
	if s.Hasty {
		return cold.Patiently(ctx, cold.Patience{Attempts: 2}, s.random, do)
	}
	return cold.Patiently(ctx, patience, s.random, do)
}

// Tail returns the reader of the bucket's tail.
func (s *Source) Tail() tail.Bucket {
	return tail.Bucket{Objects: s.objects, Patiently: s.Patiently, Held: s.Held}
}

// Look reads the head.
func (s *Source) Look(ctx context.Context) (head cold.Head, err error) {
	err = s.Patiently(ctx, func() (err error) { head, err = s.bucket.Look(ctx); return err })
	return head, err
}

// Known is the state of a store as its bucket knows it.
type Known struct {
	Catalog *catalog.Catalog
	Epoch   uint64
	Newest  uint64 // of the hot files that were ever heard of
	Lost    uint64 // decisions that nobody knows any more, the last ones
}

// Fold makes the catalog that a head tells of.
func (s *Source) Fold(ctx context.Context, h *cold.Head) (*Known, error) {
	k := &Known{Catalog: catalog.New(), Epoch: h.Epoch}
	if h.LastSeq() == 0 {
		return nil, fmt.Errorf("%w: the bucket has been claimed, but nothing has been uploaded to it yet", cold.ErrNoHead)
	}
	behind := h.Decisions
	if !h.Snapshot.Zero() {
		err := s.load(ctx, h, h.Snapshot, k)
		if unusable(err) && !h.Former.Zero() {
			if !s.Incomplete {
				return nil, fmt.Errorf("%w; an incomplete restore uses the previous one, which has metadata changes up to %d of %d",
					err, h.Former.Seq, h.LastSeq())
			}
			if e := s.load(ctx, h, h.Former, k); e != nil {
				return nil, errors.Join(err, e)
			}
			behind, k.Lost = nil, h.LastSeq()-h.Former.Seq // those between the two are in neither
			k.Catalog.Lose(h.LastSeq())
		} else if err != nil {
			return nil, err
		}
	}
	for i, b := range behind {
		seq := h.Snapshot.Seq + uint64(i) + 1
		d, err := catalog.Decode(b)
		if err == nil {
			err = k.Catalog.Apply(seq, d)
		}
		if err != nil {
			return nil, fmt.Errorf("metadata change %d in the bucket's manifest: %w", seq, err)
		}
	}
	for f := range k.Catalog.Files() {
		k.Newest = max(k.Newest, f.File)
	}
	for p := range k.Catalog.Packs() {
		k.Newest = max(k.Newest, p.File)
	}
	return k, nil
}

// load takes a snapshot for the catalog.
func (s *Source) load(ctx context.Context, h *cold.Head, ref cold.SnapshotRef, k *Known) error {
	if ref != s.ref {
		if err := s.read(ctx, h, ref); err != nil {
			return err
		}
	}
	k.Catalog, k.Epoch, k.Newest = s.snapshot.Clone(), max(k.Epoch, s.at.Epoch), s.at.File
	return nil
}

func (s *Source) read(ctx context.Context, h *cold.Head, ref cold.SnapshotRef) error {
	var raw []byte
	err := s.Patiently(ctx, func() (err error) { raw, err = s.bucket.ReadSnapshot(ctx, ref); return err })
	if err != nil {
		return err
	}
	c, at, store, err := catalog.DecodeSnapshot(raw)
	if err == nil && (store != h.Store || at.Seq != ref.Seq) {
		err = fmt.Errorf("%w: it is not the one that the manifest names", catalog.ErrMalformed)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", ref.SnapshotKey, err)
	}
	s.ref, s.snapshot, s.at = ref, c, at
	return nil
}

// unusable reports whether a snapshot is missing or damaged, and not only out of reach.
func unusable(err error) bool {
	return errors.Is(err, cold.ErrDamaged) || errors.Is(err, catalog.ErrMalformed)
}
