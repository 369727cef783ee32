package cold

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/object"
)

// Empty replaces the object of a pack with one without bytes, once its erasure has been decided. While the empty object
// exists, the content cannot come back: a late put is refused, because its condition is that no object exists. Erase
// deletes the empty object when Lands says that no put can arrive any more.
//
// If puts without a condition may still arrive, Empty returns false and changes nothing: see upload.
func (t *Tier) Empty(ctx context.Context, o Object) (bool, error) {
	ctx, done := t.within(ctx)
	defer done()
	keeps, err := t.keepsOut(ctx)
	if err == nil && keeps {
		err = t.empty(ctx, o, o.Key())
	}
	if err != nil {
		return false, fmt.Errorf("empty %s: %w", o.Key(), err)
	}
	return keeps, nil
}

func (t *Tier) empty(ctx context.Context, o Object, key string) error {
	if err := t.leave(ctx, o.Pack, key); err != nil {
		return err
	}
	for turn := (retry{begin: time.Now()}); ; {
		info, err := t.remote.head(ctx, key)
		opts := object.PutOptions{IfMatch: info.Version}
		switch {
		case errors.Is(err, object.ErrNotFound):
			opts = object.PutOptions{IfAbsent: true}
		case err != nil:
			return err
		case info.Size == 0:
			return nil
		}
		unknown, err := t.remote.put(ctx, key, object.Bytes(nil), opts)
		if unknown {
			t.unanswered(o)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, object.ErrExists), errors.Is(err, object.ErrChanged): // a late put has just arrived
			err = fmt.Errorf("%w: %w", ErrUnavailable, err)
		case !temporary(err):
			return err
		}
		if err := t.remote.again(ctx, &turn, err); err != nil {
			return err
		}
	}
}

// keepsOut reports whether an existing object keeps out every late put of a pack, from any life. That holds if each put
// has the condition that no object exists. In a bucket where deleted objects keep their keys, some puts have no
// condition. The probe of this life has deleted an object: if its key is not free, this is such a bucket, or it is not
// known.
func (t *Tier) keepsOut(ctx context.Context) (bool, error) {
	select {
	case t.asking <- struct{}{}: // two calls at once would each find the object of the other
		defer func() { <-t.asking }()
	case <-ctx.Done():
		return false, ctxerr.Error(ctx)
	}
	t.mu.Lock()
	known := t.mu.puts
	t.mu.Unlock()
	if known != putsUnknown {
		return known == putsBound, nil
	}
	p, found := patient{t.remote.store, t.objects.Store, t.remote}, putsBound
	_, err := p.Put(ctx, probeKey, object.Bytes(nil), object.PutOptions{IfAbsent: true})
	switch {
	case err == nil:
		err = p.Delete(ctx, probeKey)
	case errors.Is(err, object.ErrExists):
		found, err = putsLoose, nil
	}
	if err != nil {
		return false, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.puts = max(t.mu.puts, found)
	return t.mu.puts == putsBound, nil
}

// puts is what is known of the conditions under which packs are put.
type puts uint8

const (
	putsUnknown puts = iota
	putsBound        // each put has a condition
	putsLoose        // some puts may have none
)

// loosen notes that a pack is about to be put without a condition.
func (t *Tier) loosen() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.puts = putsLoose
}
