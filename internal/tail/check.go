package tail

import (
	"context"
	"errors"
	"slices"

	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// This file finds objects of a chain that were deleted, cut or archived. A restore cannot pass such an object.

// Lost is an object of a chain that cannot be read.
type Lost struct {
	cold.Object
	Want int64 // bytes; 0 if that is not known, and as many as Has if the object is damaged or archived
	Has  int64 // -1 if there is no such object
}

// Check returns the lost objects of the chain that look returns. It takes a listing, and one look at the oldest object,
// which a rule of the bucket archives first. With reads, it reads all objects. w is the writer of the store, or nil:
// only that knows the sizes of the objects, and whether the newest ones are missing.
func (b Bucket) Check(ctx context.Context, w *Writer, reads bool, look func() (cold.Chain, error)) ([]Lost, error) {
	c, err := look()
	if err != nil {
		return nil, err
	}
	sizes := w.expect(&c)
	l, err := b.List(ctx, c)
	if err != nil {
		return nil, err
	}
	var lost []Lost
	for name := l.First; name < l.End; name++ {
		o := Lost{cold.TailObject(c.Claim, name), sizes[name], l.Size(name)}
		if o.Has > 0 && (o.Want == 0 || o.Want == o.Has) {
			if err := b.try(ctx, o.Object, reads, name == l.First); err == nil {
				continue
			} else if !isLost(err) {
				return nil, err
			}
			o.Want = o.Has
		}
		lost = append(lost, o)
	}
	if len(lost) == 0 {
		return nil, nil
	}
	if c, err = look(); err != nil { // the owner deletes objects after a later head
		return nil, err
	}
	return slices.DeleteFunc(lost, func(o Lost) bool { return superfluous(o.Object, c) }), nil
}

// try reads an object, or looks whether it is archived, or does neither.
func (b Bucket) try(ctx context.Context, o cold.Object, reads, looks bool) (err error) {
	var info object.Info
	switch {
	case reads:
		_, err = b.Get(ctx, o.Claim, o.Name())
	case looks:
		err = b.Patiently(ctx, func() (err error) { info, err = b.Objects.Head(ctx, o.Key()); return err })
	}
	switch {
	case errors.Is(err, object.ErrNotFound):
		return &AbsentError{o.Key()}
	case info.Archived:
		return object.ErrArchived
	}
	return err
}

// expect ends this life's chain behind its newest confirmed piece, and returns the sizes of its objects.
func (w *Writer) expect(c *cold.Chain) (sizes map[uint64]int64) {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.Claim == 0 || c.Claim != w.mu.chain.Claim || c.End != 0 {
		return nil
	}
	c.End, sizes = max(c.First, w.mu.sure.name+1), map[uint64]int64{}
	for _, l := range w.mu.links {
		sizes[l.name] = l.size
	}
	return sizes
}

// Check is Bucket.Check, without reading, for the pieces that this life has put. It calls Loses.
func (w *Writer) Check(ctx context.Context) error {
	w.mu.Lock()
	none := len(w.mu.links) == 0
	w.mu.Unlock()
	if none {
		return nil
	}
	lost, err := w.bucket().Check(ctx, w, false, func() (cold.Chain, error) { return w.head.State().Chain, nil })
	for _, o := range lost {
		w.Loses(o.Object)
	}
	return err
}

// Loses notes that an object cannot be read. Its records and the later ones of its chain do not count any more, and the
// chain does not go on before packs have them.
func (w *Writer) Loses(o cold.Object) {
	c := w.head.State().Chain
	w.mu.Lock()
	defer w.mu.Unlock()
	if was := w.mu.lost; !counts(o, c) || counts(was, c) && was.Name() <= o.Name() {
		return
	}
	if w.mu.lost = o; o.Claim != w.mu.chain.Claim || c.End != 0 {
		w.mu.recalled = nil // Recall reads up to the object
	}
	w.countLocked()
}

// Broken reports whether the head's chain has a lost object.
func (w *Writer) Broken() bool {
	c := w.head.State().Chain
	w.mu.Lock()
	defer w.mu.Unlock()
	return counts(w.mu.lost, c)
}

// counts reports whether an object may be in a chain. The chain is zero until this life has seen a head.
func counts(o cold.Object, c cold.Chain) bool {
	return o.Claim != 0 && (c.Claim == 0 || !superfluous(o, c))
}

// reachedLocked reports whether no lost object keeps a restore from a piece of this life's chain.
func (w *Writer) reachedLocked(l link) bool {
	return superfluous(w.mu.lost, w.mu.chain) || l.name < w.mu.lost.Name()
}

// countLocked finds the records of the confirmed links.
func (w *Writer) countLocked() {
	w.mu.has = map[uint32]span{}
	for _, l := range w.mu.links {
		for ordinal, s := range l.records {
			if l.name <= w.mu.sure.name && w.reachedLocked(l) {
				extend(w.mu.has, ordinal, s)
			}
		}
	}
}
