package cold

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/packs"
	"github.com/aof2/aof/internal/segment"
	"github.com/aof2/aof/object"
)

// readBackBytes is fetched at a time when an object is compared.
const readBackBytes = 1 << 20

// Upload makes an object of a pack, whose stored bytes are in data. After a success the object exists, has the pack's
// size and checksum, and can be read.
//
// An existing object is replaced if it is in doubt, because only this pack is ever put under the key. Otherwise it is
// left as it is: if it is the pack, an earlier put has succeeded, and if not, the error is ErrForeign. ErrUnreadable
// and object.ErrChecksum say that the object is not there, and that data is not the pack.
//
// After an error the object may exist, now or later. It is safe to upload the same pack again.
func (t *Tier) Upload(ctx context.Context, k Known, data io.ReaderAt) error {
	ctx, done := t.within(ctx)
	defer done()
	if err := t.upload(ctx, Object{Pack: k.ID, Claim: k.Claim}, object.Body{Data: data, Size: k.Size, Checksum: k.Checksum}); err != nil {
		return fmt.Errorf("upload pack %d: %w", k.ID, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch p := t.mu.packs[k.ID]; {
	case t.mu.closed:
		return fmt.Errorf("upload pack %d: %w", k.ID, ErrClosed)
	case p == nil || p.known != k:
		t.mu.packs[k.ID] = newPack(t, k)
	}
	t.doubts.Set(k.ID, false)
	return nil
}

// upload puts the object and checks it. It puts again only if no object is there, or the one in doubt still is.
func (t *Tier) upload(ctx context.Context, o Object, body object.Body) error {
	key := o.Key()
	replaces := !t.Sound(o.Pack)
	turn, opts := retry{begin: time.Now()}, object.PutOptions{IfAbsent: true}
	for marked := false; ; {
		if replaces && opts != (object.PutOptions{}) { // a bucket policy may refuse a put without a condition
			info, err := t.remote.head(ctx, key)
			if err != nil && !errors.Is(err, object.ErrNotFound) {
				return err
			}
			opts = object.PutOptions{IfAbsent: err != nil, IfMatch: info.Version}
		}
		unknown, put := t.remote.put(ctx, key, body, opts)
		if unknown {
			t.unanswered(o)
		}
		switch {
		case put == nil && o.Pack&inTail != 0 && !t.objects.sumless.Load(): // an append may be waiting
			return nil
		case put == nil, errors.Is(put, object.ErrExists), errors.Is(put, object.ErrChanged):
		case temporary(put) && !errors.Is(put, object.ErrDenied): // the put may have taken effect
		case errors.Is(put, object.ErrChecksum): // the put had no effect; the bytes may have been damaged in transit
			if t.remote.again(ctx, &turn, put) == nil {
				continue
			}
		case errors.Is(put, ErrUnreadable):
		default:
			return put
		}
		there, err := t.look(ctx, key, body, replaces && put != nil)
		// the object in doubt is still there
		if replaces && errors.Is(err, ErrForeign) && !errors.Is(err, object.ErrArchived) {
			there, err = false, nil
		}
		if err != nil {
			return err
		}
		if there {
			return nil
		}
		switch {
		case errors.Is(put, ErrUnreadable):
			return put
		case errors.Is(put, object.ErrChecksum) && sound(body): // as often as patience allows
			return fmt.Errorf("%s: %w: %w", key, ErrUnavailable, put)
		case errors.Is(put, object.ErrChecksum):
			return fmt.Errorf("on the local disk: %w: %w", packs.ErrDamaged, put)
		case errors.Is(put, object.ErrExists) && marked:
			// The object was deleted, and the server takes its delete marker for an object. Only this pack is ever put under the
			// key, so the put needs no condition.
			t.loosen()
			opts = object.PutOptions{}
		case errors.Is(put, object.ErrExists): // the object may just have been deleted: then the next put meets the condition
			marked = true
		}
		if !temporary(put) {
			put = fmt.Errorf("%s: %w: it was uploaded, but is missing", key, ErrUnavailable)
		}
		if err := t.remote.again(ctx, &turn, put); err != nil {
			return err
		}
	}
}

// sound reports whether a body matches its checksum. If it does, a mismatch at the server arose in transit.
func sound(body object.Body) bool {
	b := make([]byte, min(body.Size, readBackBytes))
	sum := uint64(0)
	for off := int64(0); off < body.Size; off += int64(len(b)) {
		b = b[:min(int64(len(b)), body.Size-off)]
		if n, _ := body.Data.ReadAt(b, off); n < len(b) {
			return false
		}
		sum = segment.Checksum(sum, b)
	}
	return sum == body.Checksum
}

// look reports whether the object is there. A different object is ErrForeign. If reads is set, the object is read: it
// was found damaged, and the server may only know its original checksum.
func (t *Tier) look(ctx context.Context, key string, body object.Body, reads bool) (bool, error) {
	info, err := t.remote.head(ctx, key)
	switch {
	case errors.Is(err, object.ErrNotFound):
		return false, nil
	case err != nil:
		return false, err
	case info.Size != body.Size:
		return false, fmt.Errorf("%s: %w: it has %d bytes, the pack %d", key, ErrForeign, info.Size, body.Size)
	case info.Archived: // put by an earlier life; an archived object does not count as a copy
		return false, fmt.Errorf("%s: %w: %w", key, ErrForeign, object.ErrArchived)
	}
	if info.HasChecksum && !reads {
		return info.Checksum == body.Checksum, foreign(key, info.Checksum, body.Checksum)
	}
	err = t.compare(ctx, key, info.Size, body.Checksum)
	if errors.Is(err, ErrMissing) {
		return false, nil
	}
	return err == nil, err
}

// foreign returns ErrForeign if sum is not want, else nil.
func foreign(key string, sum, want uint64) error {
	if sum == want {
		return nil
	}
	return fmt.Errorf("%s: %w: its checksum is %016x, the pack's %016x", key, ErrForeign, sum, want)
}

// compare reads an object and compares it with the checksum of a pack. A bit may flip in transit unnoticed, so the
// object counts as different only after two mismatches.
func (t *Tier) compare(ctx context.Context, key string, size int64, want uint64) error {
	sum, err := t.sum(ctx, key, size)
	if err == nil && sum != want {
		sum, err = t.sum(ctx, key, size)
	}
	if err != nil {
		return err
	}
	return foreign(key, sum, want)
}

// sum reads a whole object and returns its checksum.
func (t *Tier) sum(ctx context.Context, key string, size int64) (sum uint64, err error) {
	b := make([]byte, min(size, readBackBytes))
	for off := int64(0); off < size; {
		part := b[:min(int64(len(b)), size-off)]
		n, _, err := t.remote.get(ctx, key, part, off)
		if err == nil && n < len(part) {
			err = fmt.Errorf("%s: %w: it got shorter while it was read", key, ErrForeign)
		}
		if err != nil {
			return 0, err
		}
		sum = segment.Checksum(sum, part)
		off += int64(n)
	}
	return sum, nil
}

// Erase deletes the object of a pack, once that has been decided. It gives out no more leases, and waits for the
// existing ones. After a success the store has confirmed that the object is gone. After an error Erase is called again.
func (t *Tier) Erase(ctx context.Context, id, claim uint64) error {
	ctx, done := t.within(ctx)
	defer done()
	if err := t.erase(ctx, id, Key(claim, id)); err != nil {
		return fmt.Errorf("erase pack %d: %w", id, err)
	}
	return nil
}

func (t *Tier) erase(ctx context.Context, id uint64, key string) error {
	if err := t.leave(ctx, id, key); err != nil {
		return err
	}
	if err := t.remote.delete(ctx, key); err != nil && !errors.Is(err, object.ErrNotFound) {
		return err
	}
	switch _, err := t.remote.head(ctx, key); {
	case err == nil:
		return fmt.Errorf("%s: %w", key, ErrStays)
	case !errors.Is(err, object.ErrNotFound):
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.erased, id)
	return nil
}

// leave returns when a pack is not read any more.
func (t *Tier) leave(ctx context.Context, id uint64, key string) error {
	p, err := t.takeOut(id, key)
	if p == nil || err != nil {
		return err
	}
	select {
	case <-p.Ended():
	case <-ctx.Done():
		return ctxerr.Error(ctx)
	}
	p.copy.ForgetPack()
	t.spans.drop(p, 0, p.known.Size)
	return nil
}

// takeOut stops new reads of a pack. It returns nil if no reader can be using the pack.
func (t *Tier) takeOut(id uint64, key string) (*Pack, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.closed {
		return nil, ErrClosed
	}
	if p := t.mu.packs[id]; p != nil && p.key == key {
		delete(t.mu.packs, id)
		t.mu.erased[id] = p
		p.Retire()
	}
	if p := t.mu.erased[id]; p != nil && p.key == key {
		return p, nil
	}
	return nil, nil
}
