package tail

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/aof2/aof/internal/tier/cold"
)

// This file deletes objects. They are found by a listing, so those that a former owner put late are among them.

// sweepAgain is the pause after a sweep that has failed.
const sweepAgain = time.Minute

// superfluous reports whether a head with chain c reads nothing from an object of its own claim or an earlier one. No
// later head does either.
func superfluous(o cold.Object, c cold.Chain) bool {
	return o.Claim != c.Claim || o.Name() < c.First || c.End != 0 && o.Name() >= c.End
}

// Run deletes superfluous objects until ctx ends. It sends no request until a head has made some superfluous.
func (w *Writer) Run(ctx context.Context) {
	var again <-chan time.Time
	for told := uint64(0); ; {
		select {
		case <-w.told.Reached(told + 1):
		case <-again:
		case <-ctx.Done():
			return
		}
		told, again = w.told.At(), nil
		if left, err := w.sweep(ctx, false); err != nil {
			again = time.After(sweepAgain)
		} else if !left.Until.IsZero() {
			again = time.After(time.Until(left.Until))
		}
	}
}

// Left is the objects that may hold, or may yet get, bytes that are to be gone.
type Left struct {
	Keys  []string
	Until time.Time // from then on no put of them can arrive; zero if none is awaited
}

// sweep deletes the superfluous objects. An object of which a put may still arrive stays, because it keeps that put
// out. With empties, such an object is replaced by an empty one.
func (w *Writer) sweep(ctx context.Context, empties bool) (left Left, err error) {
	give, err := take(ctx, w.sweeps)
	if err != nil {
		return left, err
	}
	defer give()
	w.mu.Lock()
	w.mu.doubted = slices.DeleteFunc(w.mu.doubted, func(o cold.Object) bool { return w.packs.Lands(o).IsZero() })
	chain, former, doubted := w.mu.chain, w.mu.former, slices.Clone(w.mu.doubted)
	w.mu.Unlock()
	claim := w.head.State().Claim
	if chain.Claim == 0 || claim == 0 {
		return left, nil
	}
	var all []cold.Listed
	err = w.packs.Patiently(ctx, func() (err error) { all, err = cold.ListTail(ctx, w.packs.Objects(), 0); return err })
	ends := []cold.Object{cold.TailObject(chain.Claim, chain.First), cold.TailObject(former.Claim, former.End)}
	for _, end := range ends {
		if err == nil && empties { // other sweeps leave an unlisted object to the next one
			all, err = w.bucket().addUnlisted(ctx, all, end)
		}
	}
	if err != nil {
		return left, err
	}
	for _, o := range doubted {
		if !slices.ContainsFunc(all, func(l cold.Listed) bool { return l.Object == o }) {
			all = append(all, cold.Listed{Object: o, Size: -1})
		}
	}
	all = slices.DeleteFunc(all, func(o cold.Listed) bool {
		begunSince := o.Claim == claim && chain.Claim != claim // the listing may be much younger than chain
		return o.Claim > claim || begunSince || !superfluous(o.Object, chain)
	})
	stay := uint64(0)
	for batch := range slices.Chunk(all, atOnce) {
		var errs [atOnce]error
		var bare [atOnce]bool
		var requests sync.WaitGroup
		for i, o := range batch {
			until := w.packs.Lands(o.Object)
			if until.After(left.Until) {
				left.Until = until
			}
			if !until.IsZero() && o.Claim == chain.Claim {
				stay++
			}
			requests.Go(func() { bare[i], errs[i] = w.remove(ctx, o, !until.IsZero(), empties) })
		}
		requests.Wait()
		for i, o := range batch {
			if err = cmp.Or(err, errs[i]); !bare[i] {
				left.Keys = append(left.Keys, o.Key())
			}
		}
		if err != nil {
			return left, err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if chain.Claim == w.mu.chain.Claim {
		w.mu.deleted = chain.First - 1 - min(stay, chain.First-1)
	}
	return left, nil
}

// addUnlisted adds the objects before end that a listing lacks. These can only be the newest of their chain, so it
// looks backwards until it finds no more.
func (b Bucket) addUnlisted(ctx context.Context, all []cold.Listed, end cold.Object) ([]cold.Listed, error) {
	l := &Listing{Chain: cold.Chain{Claim: end.Claim}, sizes: map[uint64]int64{}}
	for _, o := range all {
		if o.Claim == end.Claim {
			l.sizes[o.Name()] = o.Size
		}
	}
	listed := maps.Clone(l.sizes)
	for name, found := end.Name(), true; found && name > 1; {
		first := name - min(name-1, atOnce)
		if err := b.lookUp(ctx, l, first, name); err != nil {
			return nil, err
		}
		for found = false; name > first; name-- {
			size := l.sizes[name-1]
			if _, known := listed[name-1]; !known && size >= 0 {
				all = append(all, cold.Listed{Object: cold.TailObject(end.Claim, name-1), Size: size})
			}
			found = found || size >= 0
		}
	}
	return all, nil
}

// remove deletes or empties one object, and reports whether it has no bytes from now on. awaited says that a put of it
// may still arrive.
func (w *Writer) remove(ctx context.Context, o cold.Listed, awaited, empties bool) (bare bool, err error) {
	switch {
	case !awaited:
		err = w.packs.DeleteTail(ctx, o.Object)
		return err == nil, err
	case !empties:
		return false, nil
	}
	return w.packs.EmptyListed(ctx, o)
}

// Bar keeps the bytes of the hot files before file out of all later objects. It waits for a running put.
func (w *Writer) Bar(ctx context.Context, file uint64) error {
	give, err := take(ctx, w.turn)
	if err != nil {
		return err
	}
	defer give()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.floor = max(w.mu.floor, file)
	return nil
}

// ErrNeeded says that the head still needs objects of the tail, because no uploaded pack has their records.
var ErrNeeded = errors.New("the journal tail in the bucket has records that could not be uploaded as packs")

// Clear removes the bytes of the hot files before file from the tail, and of all earlier lives. Bar and an upload of
// packs come first. Objects are left if the error is not nil, or if a put of them may arrive and cannot be kept out.
func (w *Writer) Clear(ctx context.Context, file uint64) (Left, error) {
	if err := w.Bar(ctx, file); err != nil { // a pending object may be put once more
		return Left{}, err
	}
	left, err := w.sweep(ctx, true)
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.mu.chain
	for _, l := range w.mu.links {
		if l.file < file {
			c.End = l.name + 1
		}
	}
	for name := c.First; name < c.End; name++ {
		left.Keys, err = append(left.Keys, cold.TailObject(c.Claim, name).Key()), cmp.Or(err, ErrNeeded)
	}
	return left, err
}
