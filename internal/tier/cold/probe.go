package cold

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/object"
)

const (
	// probeKey is the key of every probe's object. A probe leaves the object behind if it is interrupted, if its requests
	// arrive late, or if it may not delete. The next probe takes the object over. If deleted objects keep their keys,
	// further keys with this prefix are used.
	probeKey = "probe/claim"
	// maxProbeBytes is an upper bound of the bytes that are read of that object.
	maxProbeBytes = 16 << 10
)

// Probe tests the bucket, and returns its findings and their consequences. ErrUnavailable says that the bucket cannot
// be reached, written or read, gives old answers, or does not honour the conditions of a put. Then it must not be
// changed: if two stores took themselves for its owner, each could delete the other's last copies.
// A later probe may succeed.
//
// If the bucket accepts bytes that do not match their checksum, its checksums are ignored from then on, and objects are
// read back after their puts.
func (t *Tier) Probe(ctx context.Context) (found string, err error) {
	ctx, done := t.within(ctx)
	defer done()
	var p object.Probe
	for range 2 { // a bit may have flipped, or an old request may have arrived in between
		asked := &deleting{patient: patient{t.remote.store, t.objects.Store, t.remote}}
		p, err = object.ProbeKey(ctx, asked, probeKey)
		if asked.silent && ctx.Err() == nil {
			p.Step, p.Advice, err = cmp.Or(p.Step, "delete"), cmp.Or(p.Advice, dropped), nil
		}
		if err != nil {
			return "", fmt.Errorf("probe the bucket: %w", err)
		}
		if reliable(p) || errors.Is(p.Err, object.ErrDenied) {
			break
		}
	}
	switch {
	case reliable(p):
		t.objects.sumless.Store(!p.Checksum)
		return conclude(p), nil
	case p.Err == nil:
		err = fmt.Errorf("%w: %s", ErrUnavailable, p.Advice)
	case temporary(p.Err):
		err = p.Err
	default:
		err = fmt.Errorf("%w: %w", ErrUnavailable, p.Err)
	}
	return "", fmt.Errorf("probe the bucket: %s does not work: %w", p.Step, err)
}

// reliable reports whether a bucket with this probe result may be changed.
func reliable(p object.Probe) bool {
	return p.Write && p.Read && p.IfAbsent && p.IfMatch && p.Step != "fresh"
}

// conclude describes the consequences of a reliable bucket's probe result.
func conclude(p object.Probe) string {
	if p.OK() {
		return p.String()
	}
	follows := []string{"conditions of puts are honoured"}
	if !p.Checksum {
		follows = append(follows, "checksums do not count, so that each pack is read back before it counts as uploaded")
	}
	if !p.Delete {
		follows = append(follows, "deletes do not work, so that the objects of dropped packs stay until they do")
	}
	return strings.Join(append(follows, p.Advice), "; ")
}

// objects is the bucket as the log uses it. It hides unreliable checksums, so that callers read the object instead. It
// pauses between two puts of an object if the server requires that.
type objects struct {
	object.Store
	sumless atomic.Bool // set by Probe
	turns   turns
	expires func(key string, at time.Time) // see Config; may be nil
	told    sync.Once
}

// Put implements object.Store.
func (o *objects) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (info object.Info, err error) {
	err = o.turns.take(ctx, key, func() error {
		info, err = o.Store.Put(ctx, key, body, opts)
		return err
	})
	if err == nil && !info.Expires.IsZero() && !strings.HasPrefix(key, probeKey) && o.expires != nil {
		o.told.Do(func() { o.expires(key, info.Expires) })
	}
	return info, err
}

// Head implements object.Store.
func (o *objects) Head(ctx context.Context, key string) (object.Info, error) {
	info, err := o.Store.Head(ctx, key)
	info.HasChecksum = info.HasChecksum && !o.sumless.Load()
	return info, err
}

// patient is an object store whose requests are made like those for packs: retried, counted, and held back while the
// bucket is away.
type patient struct {
	object.Store
	bare   object.Store // the same store, without pauses between puts
	remote *remote
}

// Put implements object.Store.
func (p patient) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (info object.Info, err error) {
	err = p.remote.persist(ctx, p.put(p.Store, &info, key, body, opts))
	return info, err
}

// put is the request that puts an object.
func (p patient) put(s object.Store, info *object.Info, key string, body object.Body, opts object.PutOptions) request {
	return request{&p.remote.counters.Put, key, body.Size, func(ctx context.Context) (err error) {
		if *info, err = s.Put(ctx, key, body, opts); err == nil {
			p.remote.counters.BytesWritten.Add(uint64(body.Size))
		}
		return err
	}}
}

// deleting is a patient store that notes whether a delete got no answer. A probe deletes just after the bucket has
// answered all its other requests. So the network may be dropping deletes only, and no upload depends on them.
type deleting struct {
	patient
	silent bool
}

const dropped = "deletes get no answer: look for what drops DELETE requests between this machine and the store"

// Delete implements object.Store.
func (d *deleting) Delete(ctx context.Context, key string) error {
	err := d.patient.Delete(ctx, key)
	d.silent = temporary(err)
	return err
}

// Once returns the store for puts that are meant to race at the server: each is one request, sent at once.
func (p patient) Once() object.Store { return hasty{p} }

type hasty struct{ patient }

// Put implements object.Store.
func (h hasty) Put(ctx context.Context, key string, body object.Body, opts object.PutOptions) (info object.Info, err error) {
	err = h.remote.once(ctx, h.put(h.bare, &info, key, body, opts))
	return info, err
}

// Get implements object.Store. It returns at most the first maxProbeBytes of the range.
func (p patient) Get(ctx context.Context, key string, r object.Range) (_ io.ReadCloser, info object.Info, err error) {
	var b []byte
	err = p.remote.persist(ctx, request{&p.remote.counters.Get, key, maxProbeBytes, func(ctx context.Context) error {
		body, got, err := p.Store.Get(ctx, key, r)
		if err != nil {
			return err
		}
		info = got
		b, err = io.ReadAll(io.LimitReader(body, maxProbeBytes))
		p.remote.counters.BytesRead.Add(uint64(len(b)))
		return errors.Join(err, body.Close())
	}})
	return io.NopCloser(bytes.NewReader(b)), info, err
}

// Head implements object.Store.
func (p patient) Head(ctx context.Context, key string) (object.Info, error) {
	return p.remote.head(ctx, key)
}

// Delete implements object.Store.
func (p patient) Delete(ctx context.Context, key string) error { return p.remote.delete(ctx, key) }
