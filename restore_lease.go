package aof

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aof2/aof/internal/ctxerr"
	"github.com/aof2/aof/internal/lease"
	"github.com/aof2/aof/internal/tier/cold"
)

// leaseWatch implements RestoreOptions.RespectLease. It applies the rules by which a follower takes over.
type leaseWatch struct {
	lease.Watch
	zero time.Time // of the steady clock
	head cold.Head // the manifest that was read last
}

// held reports whether the manifest has a lease that was not given back.
func (w *leaseWatch) held() bool { return w.head.Lease.Length > 0 && !w.head.Lease.GivenBack }

// watchLease reads the manifest until no lease protects it, the lease is renewed, or enough returns true. It reports
// whether the lease was renewed. A later call continues the same observation.
func (r *restore) watchLease(ctx context.Context, enough func() bool) (renewed bool, err error) {
	w := &r.watch
	for {
		head, err := r.source.Look(ctx)
		if err != nil {
			return false, err
		}
		changed := !w.zero.IsZero() && !head.Is(&w.head)
		if w.zero.IsZero() {
			w.zero = time.Now()
		}
		w.head = head
		w.Saw(&head, time.Since(w.zero))
		if !w.held() || changed || enough() {
			return w.held() && changed, nil
		}
		select {
		case <-time.After(w.Pause()):
		case <-ctx.Done():
			return false, ctxerr.Error(ctx)
		}
	}
}

// awaitLease returns once the lease in the bucket, if any, has run out. It fails if the lease is being renewed.
func (r *restore) awaitLease(ctx context.Context) error {
	if !r.opts.RespectLease {
		return nil
	}
	renewed, err := r.watchLease(ctx, r.watch.MayTake)
	if renewed {
		return fmt.Errorf("%w: %s is the leader and is renewing its lease", ErrFenced, r.watch.head.Lease.Name)
	}
	return err
}

// foreseeLease adds the state of the lease to the result of a dry run. It does not wait for the lease to run out.
func (r *restore) foreseeLease(ctx context.Context) (err error) {
	if !r.opts.RespectLease {
		return nil
	}
	if r.result.LeaseRenewed, err = r.watchLease(ctx, r.watch.Quiet); r.watch.held() {
		r.result.Leader, r.result.Lease = r.watch.head.Lease.Name, r.watch.head.Lease.Length
	}
	return err
}

// claim takes the bucket. With RespectLease it replaces only the very manifest that awaitLease has accepted, so a
// leader that renews its lease at the last moment is not fenced.
func (r *restore) claim(ctx context.Context) (taken cold.Head, err error) {
	if !r.opts.RespectLease {
		return r.takeOver(ctx)
	}
	for range maxLooks {
		if err := r.awaitLease(ctx); err != nil {
			return taken, err
		}
		r.leased = cold.NewBucket(r.objects, r.random)
		r.leased.Under(cold.Tenancy{Replaces: new(r.watch.head)})
		if taken, err = r.takeOver(ctx); !errors.Is(err, cold.ErrAlive) {
			break
		}
	}
	return taken, err
}
