package cold

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/object"
)

const (
	// probeKey is the prefix of every probe's key. Each probe has a key of its own, so that several can run at once.
	probeKey = "probe/claim"
	// maxLeftovers is how many objects of earlier probes one probe deletes.
	maxLeftovers = 8
	// listWithin limits a listing of the probe, with its retries.
	listWithin = 5 * time.Second
	// Limited begins the result of Probe for a bucket that has limitations.
	Limited = "the bucket is usable, with limitations: "
	// maxProbeBytes is an upper bound of the bytes that are read of a probe's object.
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
	p := t.inherited
	if !p.Consistent() {
		p, err = t.Examine(ctx)
	}
	switch {
	case err != nil:
		return "", fmt.Errorf("probe the bucket: %w", err)
	case p.Consistent():
		t.probed = p
		t.objects.sumless.Store(!p.Checksum)
		t.objects.matchesAbsent.Store(p.MatchesAbsent)
		if p.MarksCount || !p.Delete {
			t.loosen() // deleted objects keep their keys, or the probe could not tell
		}
		if limits := p.Limitations(); len(limits) > 0 {
			return Limited + strings.Join(limits, "; "), nil
		}
		return p.String(), nil
	case p.Err == nil:
		err = fmt.Errorf("%w: %s", ErrUnavailable, p.Advice)
	case temporary(p.Err):
		err = p.Err
	default:
		err = fmt.Errorf("%w: %w", ErrUnavailable, p.Err)
	}
	return "", fmt.Errorf("probe the bucket: %s does not work: %w", p.Step, err)
}

// ProbedBy makes Probe use the result that another tier of this program has got for the same bucket. A follower probes
// in advance, and a second probe would add seconds to its failover. It is called before Probe; other may be nil.
func (t *Tier) ProbedBy(other *Tier) {
	if other != nil {
		t.inherited = other.probed
	}
}

// Examine runs the probe and returns its findings. Requests are retried like those for packs. An error means that the
// bucket stayed unavailable, which says nothing about what it supports.
func (t *Tier) Examine(ctx context.Context) (p object.Probe, err error) {
	ctx, done := t.within(ctx)
	defer done()
	s := &probing{patient: patient{t.remote.store, t.objects.Store, t.remote}}
	others := s.others(ctx)
	for range 2 { // a bit may have flipped, or another probe may have mistaken a stalled one for a leftover
		s.silent = false
		p, err = object.ProbeKey(ctx, s, fmt.Sprintf("%s-%016x", probeKey, t.remote.random()))
		if s.silent && ctx.Err() == nil {
			p.Delete, p.Step, p.Advice, err = false, cmp.Or(p.Step, "delete"), cmp.Or(p.Advice, dropped), nil
		}
		if err != nil {
			return p, err
		}
		if p.Consistent() || errors.Is(p.Err, object.ErrDenied) {
			break
		}
	}
	// A policy may allow only the listings that a log needs.
	p.ListFails = p.ListFails && MayList(ctx, s) != nil
	if p.Delete {
		s.sweep(ctx, others)
	}
	if ctx.Err() != nil {
		return p, ctxerr.Error(ctx)
	}
	return p, nil
}

// others returns the objects of other probes, with their versions. A probe leaves its object behind if it is
// interrupted, if its requests arrive late, or if it may not delete.
func (s *probing) others(ctx context.Context) (found []object.Info) {
	for listed, err := range s.List(ctx, probeKey) {
		if err != nil {
			break
		}
		info, err := s.Head(ctx, listed.Key)
		if err != nil && !errors.Is(err, object.ErrNotFound) {
			break
		}
		found = append(found, object.Info{Key: listed.Key, Version: info.Version})
	}
	return found
}

// sweep deletes the objects that have not changed during a whole probe: a running probe would have replaced its own.
func (s *probing) sweep(ctx context.Context, others []object.Info) {
	for _, was := range others {
		if now, err := s.Head(ctx, was.Key); err == nil && now.Version == was.Version {
			_ = s.Delete(ctx, was.Key) // the next probe tries again
		}
	}
}

// objects is the bucket as the log uses it. It hides unreliable checksums, so that callers read the object instead. It
// pauses between two puts of an object if the server requires that.
type objects struct {
	object.Store
	sumless atomic.Bool // set by Probe
	turns   turns
	expires func(key string, at time.Time) // see Config; may be nil
	told    sync.Once

	matchesAbsent atomic.Bool // set by Probe: a put with IfMatch succeeds although the object is gone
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

// probing is a patient store for which deletes and listings may fail alone. No upload depends on them, and a probe
// makes them just after the bucket has answered its other requests.
type probing struct {
	patient
	silent bool // the last delete got no response
}

const dropped = "deletes get no response: check whether a proxy or firewall drops DELETE requests"

// Delete implements object.Store.
func (s *probing) Delete(ctx context.Context, key string) error {
	err := s.patient.Delete(ctx, key)
	s.silent = temporary(err) && !object.Refused(err)
	return err
}

// List implements object.Store. It yields at most maxLeftovers objects. A listing that keeps failing is ErrDenied, and
// does not count against the bucket's health.
func (s *probing) List(ctx context.Context, prefix string) iter.Seq2[object.Info, error] {
	return func(yield func(object.Info, error) bool) {
		limited, cancel := context.WithTimeout(ctx, listWithin)
		defer cancel()
		var page []object.Info
		err := s.remote.patiently(limited, func(err error) bool { return !object.Refused(err) }, func() error {
			page = nil
			for info, err := range s.Store.List(limited, prefix) {
				if err != nil || len(page) == maxLeftovers {
					return err
				}
				page = append(page, info)
			}
			return nil
		})
		for _, info := range page {
			if !yield(info, nil) {
				return
			}
		}
		if err != nil {
			yield(object.Info{}, &object.Error{Op: "list", Key: prefix, Kind: object.ErrDenied})
		}
	}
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
