package tail

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/aof2/aof/internal/tier/cold"
	"github.com/aof2/aof/object"
)

// The most requests at a time, and the most bytes that are fetched ahead.
const (
	atOnce     = 16
	aheadBytes = 32 << 20
)

// Bucket reads chains. Any number of goroutines may use it.
type Bucket struct {
	Objects   object.Store
	Patiently func(ctx context.Context, do func() error) error // repeats a request that got no answer
	Held      []*Piece                                         // consecutive pieces that Get returns without a request
}

// AbsentError says that a piece has no object, or an empty one. Either the chain ends there, or the owner has deleted
// the object after a later head, or the object is lost.
type AbsentError struct{ Key string }

func (e *AbsentError) Error() string { return e.Key + " is not in the bucket" }

// Get returns one verified piece. The errors to tell apart are *AbsentError, cold.ErrDamaged and cold.ErrVersion.
func (b Bucket) Get(ctx context.Context, claim, name uint64) (p *Piece, err error) {
	if len(b.Held) > 0 && b.Held[0].Claim == claim && name-b.Held[0].Name < uint64(len(b.Held)) {
		return b.Held[name-b.Held[0].Name], nil
	}
	key := cold.TailObject(claim, name).Key()
	for range 2 { // a bit may have flipped in transit
		var raw []byte
		err = b.Patiently(ctx, func() (err error) {
			raw, _, err = object.ReadAll(ctx, b.Objects, key, headerBytes+maxPiece)
			if errors.Is(err, object.ErrChecksum) || errors.Is(err, object.ErrRange) {
				err = fmt.Errorf("%w: %w", cold.ErrDamaged, err)
			}
			return err
		})
		switch {
		case errors.Is(err, object.ErrNotFound), err == nil && len(raw) == 0:
			return nil, &AbsentError{key}
		case errors.Is(err, object.ErrArchived):
			err = fmt.Errorf("%w: %w", cold.ErrUnavailable, err)
		case err == nil:
			if p, err = decode(raw, claim, name); err == nil {
				return p, nil
			}
		}
		if !errors.Is(err, cold.ErrDamaged) {
			break
		}
	}
	return nil, fmt.Errorf("read %s: %w", key, err)
}

// Listing is the objects that a chain had at one moment.
type Listing struct {
	cold.Chain                  // End is not 0
	sizes      map[uint64]int64 // by name; -1 for an object that was looked up and is absent
}

// List finds the end of a chain: behind its last object that is not empty, unless the head has said where. The bucket's
// listing may lack the newest objects, so the end and the first hole are confirmed by lookups. Held pieces count as
// present.
func (b Bucket) List(ctx context.Context, c cold.Chain) (*Listing, error) {
	l := &Listing{Chain: c, sizes: map[uint64]int64{}}
	if c.Claim == 0 || c.End == c.First {
		return l, nil
	}
	var all []cold.Listed
	err := b.Patiently(ctx, func() (err error) { all, err = cold.ListTail(ctx, b.Objects, c.Claim); return err })
	for _, p := range b.Held {
		all = append(all, cold.Listed{Object: cold.TailObject(p.Claim, p.Name), Size: int64(len(p.Frames))})
	}
	l.End = max(c.End, c.First)
	for _, o := range all {
		if o.Claim != c.Claim {
			continue
		}
		if l.sizes[o.Name()] = o.Size; c.End == 0 && o.Size > 0 {
			l.End = max(l.End, o.Name()+1)
		}
	}
	// One lookup is usually enough. Further ones run in parallel, so that they catch up with a writer.
	for name, n := l.First, uint64(1); err == nil && (name < l.End || c.End == 0); {
		switch size, known := l.sizes[name]; {
		case !known:
			err, n = b.lookUp(ctx, l, name, name+n), atOnce
		case size <= 0:
			return l, nil
		default:
			name++
			l.End = max(l.End, name)
		}
	}
	return l, err
}

// lookUp adds the sizes that l lacks of the objects from first to before end.
func (b Bucket) lookUp(ctx context.Context, l *Listing, first, end uint64) error {
	var names []uint64
	var keys []string
	for name := first; name < end; name++ {
		if _, known := l.sizes[name]; !known {
			names, keys = append(names, name), append(keys, cold.TailObject(l.Claim, name).Key())
		}
	}
	return b.Patiently(ctx, func() error {
		sizes, err := cold.Lookup(ctx, b.Objects, keys)
		for i, size := range sizes {
			l.sizes[names[i]] = size
		}
		return err
	})
}

// Bytes returns the size of all pieces, and of the largest. A piece that is not held counts with the size of its
// object, which may be compressed.
func (l *Listing) Bytes() (all, largest int64) {
	for name, size := range l.sizes {
		if l.First <= name && name < l.End && size > 0 {
			all, largest = all+size, max(largest, size)
		}
	}
	return all, largest
}

// Size returns the size of a piece's object, -1 if there is none.
func (l *Listing) Size(name uint64) int64 {
	if size, listed := l.sizes[name]; listed {
		return size
	}
	return -1
}

// Hole returns the name of the first piece that the listing lacks, or 0.
func (l *Listing) Hole() uint64 {
	for name := l.First; name < l.End; name++ {
		if l.sizes[name] <= 0 {
			return name
		}
	}
	return 0
}

// Read calls each with the pieces of a listing, in their order. It returns the name of the first piece for which each
// has not succeeded. The errors are those of Get and each.
func (b Bucket) Read(ctx context.Context, l *Listing, each func(*Piece) error) (next uint64, err error) {
	for next = l.First; next < l.End; {
		var pieces [atOnce]*Piece
		var errs [atOnce]error
		var gets sync.WaitGroup
		n := uint64(0)
		for bytes := int64(0); n < atOnce && next+n < l.End && bytes < aheadBytes; n++ {
			i, name := n, next+n
			bytes += l.sizes[name]
			gets.Go(func() { pieces[i], errs[i] = b.Get(ctx, l.Claim, name) })
		}
		gets.Wait()
		for i := range n {
			if err = errs[i]; err == nil {
				err = each(pieces[i])
			}
			if err != nil {
				return next, err
			}
			next++
		}
	}
	return next, nil
}

// Close puts an empty object at the end of a chain whose life has lost the bucket. So a put that this life had begun
// cannot bring records there that have been forgotten meanwhile. No record depends on it, and a failure is ignored.
func (b Bucket) Close(ctx context.Context, claim, end uint64) {
	_, _ = b.Objects.Put(ctx, cold.TailObject(claim, end).Key(), object.Bytes(nil), object.PutOptions{IfAbsent: true})
}
