package cold

import (
	"context"
	"fmt"

	"github.com/aof2/aof/object"
)

// This file has the requests for the objects of the tail. Package tail knows their content, and which should exist.

const (
	tailPrefix = "tail/"
	tailFormat = tailPrefix + "%016x-%016x"
	// inTail is set in Object.Pack for an object of the tail. The other bits are its name in its chain.
	inTail = 1 << 63
)

// TailObject names an object of the tail. Lands and Empty treat it as they treat the object of a pack.
func TailObject(claim, name uint64) Object { return Object{Pack: name | inTail, Claim: claim} }

// Name is the name of an object of the tail in its chain.
func (o Object) Name() uint64 { return o.Pack &^ inTail }

// Key is where the object lies in the bucket.
func (o Object) Key() string {
	if o.Pack&inTail != 0 {
		return fmt.Sprintf(tailFormat, o.Claim, o.Name())
	}
	return Key(o.Claim, o.Pack)
}

// ParseTail returns the object of the tail that has a key, and false for any other key.
func ParseTail(key string) (Object, bool) {
	var claim, name uint64
	_, _ = fmt.Sscanf(key, tailFormat, &claim, &name) // another key fails the comparison
	o := TailObject(claim, name)
	return o, o.Key() == key
}

// Listed is an object that a listing has shown.
type Listed struct {
	Object
	Size int64
}

// ListTail lists the objects of the tail under a claim, or under all claims if it is 0. It leaves out other keys.
func ListTail(ctx context.Context, objects object.Store, claim uint64) (all []Listed, err error) {
	prefix := tailPrefix
	if claim != 0 {
		prefix += fmt.Sprintf("%016x-", claim)
	}
	for info, err := range objects.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list the journal tail in the bucket: %w", err)
		}
		if o, is := ParseTail(info.Key); is {
			all = append(all, Listed{o, info.Size})
		}
	}
	return all, nil
}

// PutTail makes an object of the tail, with one request if the bucket verifies checksums. The errors are those of
// Upload.
func (t *Tier) PutTail(ctx context.Context, o Object, b []byte) error {
	ctx, done := t.within(ctx)
	defer done()
	return t.upload(ctx, o, object.Bytes(b))
}

// EmptyListed is Empty. It asks nothing about an object that the listing has shown to be empty already.
func (t *Tier) EmptyListed(ctx context.Context, o Listed) (bool, error) {
	if o.Size != 0 {
		return t.Empty(ctx, o.Object)
	}
	ctx, done := t.within(ctx)
	defer done()
	return t.keepsOut(ctx)
}

// DeleteTail deletes an object of the tail.
func (t *Tier) DeleteTail(ctx context.Context, o Object) error { return t.remote.delete(ctx, o.Key()) }

// Successor looks whether the head is still under the claim of this life. If it is not, Successor returns that head.
// It waits for no put of the head, and usually reads no more than the head's version.
func (t *Tier) Successor(ctx context.Context, b *Bucket, claim uint64) (other *Head, err error) {
	if info, err := t.remote.head(ctx, headKey); err == nil && b.wire.own.Load() == info.Version {
		return nil, nil
	}
	var h Head
	if err := t.Patiently(ctx, func() (err error) { h, err = b.Look(ctx); return err }); err != nil || h.Claim == claim {
		return nil, err
	}
	return &h, nil
}

// Chains sets the chain from the next shipped decisions or snapshot on. Until it is called, the head keeps its chain.
func (b *Bucket) Chains(c Chain) { b.chain = c }

// Fence forbids this life any further change to the bucket, and returns an ErrFenced that says why.
func (b *Bucket) Fence(why string) error { return b.fence(why) }
