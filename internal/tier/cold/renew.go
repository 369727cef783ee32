package cold

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/object"
)

// A lease is renewed by putting the head again with the next serial. A renewal runs beside the goroutine that ships,
// and waits for nothing but another put of the head. So the two share only what is in wire.

// ErrAlive says that the head is no longer the one that was to be replaced: its owner has put it again, or another
// machine has taken over.
var ErrAlive = fmt.Errorf("%w: the manifest has changed since it was last seen", ErrFenced)

// Tenancy is the terms on which a life holds the bucket. The zero Tenancy has no lease.
type Tenancy struct {
	Lease    Lease // stands in every head that this life puts
	Replaces *Head // if not nil, the bucket is taken only by replacing this very head
	// Succeeds is the bucket with which this machine has restored the store. It renews the lease until this life has put
	// its first head. It may be nil.
	Succeeds *Bucket

	// Putting is called when a put of the head begins. Its result is called once that put is known to have succeeded.
	Putting func() (landed func())
	// Deposed is called when another life is found to have taken the bucket, with the lease of that life.
	Deposed func(by Lease)
}

// wire is the state of the puts of the head. The holder of token may use the other fields.
type wire struct {
	token   chan struct{}
	serial  uint64            // the last serial that a put was tried with
	head    Head              // the newest head of this life that is known to have landed
	version string            // of that head, "" before the bucket is taken
	pending map[uint64]func() // the results of Tenancy.Putting for puts that may still land, by serial

	own atomic.Value // version, for goroutines without the token
}

// maxPending is for how many unanswered puts the beginning is remembered. An older one that lands renews nothing.
const maxPending = 16

func (w *wire) acquire(ctx context.Context) error {
	select {
	case w.token <- struct{}{}:
		return nil
	default:
	}
	select {
	case w.token <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
}

func (w *wire) release() { <-w.token }

// landed notes that the bucket has h, which this life has put.
func (w *wire) landed(h *Head, version string) {
	w.head, w.version = *h, version
	w.own.Store(version)
	if renew := w.pending[h.Serial]; renew != nil {
		renew()
	}
	maps.DeleteFunc(w.pending, func(serial uint64, _ func()) bool { return serial <= h.Serial })
}

// Under sets the terms on which the bucket is held. It is called before any other method.
func (b *Bucket) Under(t Tenancy) { b.tenancy = t }

// Is reports whether two heads come from the same put.
func (h *Head) Is(other *Head) bool { return h.Taker == other.Taker && h.Serial == other.Serial }

// renews reports whether two heads differ in nothing but their serials.
func (h *Head) renews(other *Head) bool {
	same := *h
	same.Serial = other.Serial
	return bytes.Equal(same.Encode(nil), other.Encode(nil))
}

// putHead gives next its serial, and puts it over the head with that version. The caller holds the token.
func (b *Bucket) putHead(ctx context.Context, next *Head, version string) (info object.Info, err error) {
	w := &b.wire
	w.serial = max(w.serial, next.Serial) + 1
	next.Serial = w.serial
	if b.tenancy.Putting != nil {
		w.pending[next.Serial] = b.tenancy.Putting()
		delete(w.pending, next.Serial-maxPending)
	}
	err = b.promptly(ctx, func(ctx context.Context) (err error) {
		condition := object.PutOptions{IfAbsent: version == "", IfMatch: version}
		if version != "" && b.objects.matchesAbsent.Load() { // the put would hide that the bucket was emptied
			if _, err := b.objects.Head(ctx, headKey); errors.Is(err, object.ErrNotFound) {
				return &object.Error{Op: "put", Key: headKey, Kind: object.ErrChanged}
			} else if err != nil {
				return err
			}
		}
		info, err = b.objects.Put(ctx, headKey, object.Bytes(next.Encode(nil)), condition)
		return err
	})
	if err == nil {
		b.noteHead(next, nil)
	}
	return info, err
}

// noteHead sets State.Gone from a read of the head, once the bucket is taken. Other failures say nothing about it.
func (b *Bucket) noteHead(h *Head, err error) {
	var refusal *object.Error
	b.mu.Lock()
	defer b.mu.Unlock()
	switch s := &b.mu.state; {
	case s.Claim == 0:
	case errors.Is(err, ErrNoHead), errors.As(err, &refusal) && refusal.Code == "NoSuchBucket":
		s.Gone = true
	case err == nil:
		s.Gone = h.Store != s.Head.Store
	}
}

// succeed keeps Tenancy.Succeeds from renewing until release is called, and continues from its newest head. Otherwise
// its renewals could overtake every attempt to take the bucket.
func (b *Bucket) succeed(ctx context.Context) (release func(), err error) {
	before := b.tenancy.Succeeds
	if before == nil || b.taken {
		return func() {}, nil
	}
	if err := before.wire.acquire(ctx); err != nil {
		return nil, err
	}
	if w := &before.wire; b.head.Taker == before.taker && w.head.Serial > b.head.Serial {
		b.head.Serial, b.version = w.head.Serial, w.version // a renewal changes nothing else
	}
	return before.wire.release, nil
}

// promptly makes a request for the head. With a lease it waits for half of the lease at most, so that a request that
// stalls leaves time for another.
func (b *Bucket) promptly(ctx context.Context, request func(context.Context) error) error {
	within := b.tenancy.Lease.Length / 2
	if within == 0 {
		return request(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	err := request(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: no response within %v, which is half of the lease", object.ErrUnavailable, within)
	}
	return err
}

// catchUp takes in the renewals since the last put of the goroutine that ships. The error is errMoved if a renewal
// has found that an earlier head came late. The caller holds the token.
func (b *Bucket) catchUp() error {
	if err := b.fenced(); err != nil || !b.taken || b.wire.version == b.version {
		return err
	}
	same := b.head.renews(&b.wire.head)
	if b.adopt(b.wire.head, b.wire.version); !same {
		return errMoved
	}
	return nil
}

// Renew puts the head again, unchanged but for its serial. Any goroutine may call it. ErrFenced says that another
// life has taken the bucket.
func (b *Bucket) Renew(ctx context.Context) error { return b.putAgain(ctx, false) }

// GiveBack is Renew with a head that lets another machine take over at once. This life must acknowledge nothing from
// the call on, whatever it returns.
func (b *Bucket) GiveBack(ctx context.Context) error { return b.putAgain(ctx, true) }

// Replaced returns ErrFenced if a look at the head shows that another life has taken the bucket, and otherwise nil. It
// is for an owner that does not renew. Any goroutine may call it.
func (b *Bucket) Replaced(ctx context.Context) error {
	own := b.State().Head
	if h, err := b.Look(ctx); err == nil && h.Taker != b.taker && h.Serial > own.Serial {
		return b.deposed(&h, own.Claim)
	}
	return nil
}

func (b *Bucket) putAgain(ctx context.Context, givenBack bool) error {
	w := &b.wire
	if err := w.acquire(ctx); err != nil {
		return err
	}
	defer w.release()
	if err := b.fenced(); err != nil {
		return err
	}
	if w.version == "" {
		return ErrNotTaken
	}
	for range maxTries {
		if err := b.putOnceMore(ctx, givenBack); !errors.Is(err, errMoved) {
			return err
		}
	}
	return fmt.Errorf("renew the lease: %w", errMoved)
}

func (b *Bucket) putOnceMore(ctx context.Context, givenBack bool) error {
	w := &b.wire
	next := w.head
	next.Lease.GivenBack = givenBack
	info, put := b.putHead(ctx, &next, w.version)
	if put == nil {
		w.landed(&next, info.Version)
		return nil
	}
	h, version, err := b.look(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("renew the lease: %w; and read the manifest: %w", put, err)
	case h.Serial <= w.head.Serial && version != w.version && errors.Is(put, object.ErrChanged) && h.renews(&w.head):
		// The head is still this life's, under another version: the server or a person has rewritten the object.
		w.landed(&w.head, version)
		return errMoved
	case h.Store == next.Store && h.Serial <= w.head.Serial: // the put has not arrived, or the answer is an old one
		return fmt.Errorf("renew the lease: %w", put)
	case h.Taker != b.taker:
		return b.deposed(&h, next.Claim)
	}
	if w.landed(&h, version); h.Serial != next.Serial {
		return errMoved
	}
	return nil
}

// deposed fences this life, which took the bucket with claim and has found the head h of another life there.
func (b *Bucket) deposed(h *Head, claim uint64) error {
	err := b.fence(fmt.Sprintf("it has fencing token %016x, and this instance claimed it with %016x", h.Claim, claim))
	if b.tenancy.Deposed != nil {
		b.tenancy.Deposed(h.Lease)
	}
	return err
}
