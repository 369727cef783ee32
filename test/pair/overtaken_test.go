package pair_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// This file has the cases in which a machine acts on a head that the bucket has replaced since.

func TestAFollowerThatLastSawAnEmptyBucketCallsAPositionStale(t *testing.T) {
	inWorld(t, func(w *world) {
		b := w.machine("b")
		b.line.wrap(func(_ context.Context, op objecttest.Op, _ string, do func() error) error {
			if op.Changes() {
				return errCut
			}
			return do()
		})
		b.follow().line.cut.Store(true)
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		for _, want := range []error{aof.ErrStale, nil} {
			_, err := b.store.Reader(kit.Ctx, aof.StoreReaderOptions{After: a.store.End()})
			kit.Expect(w, "a position", err, want)
			b.line.cut.Store(false)
			pass(near)
		}
	})
}

func TestALeaderThatComesBackDuringATakeoverIsNoDamage(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.append(aof.AckBucket, "two", "three")
		var back atomic.Bool
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.List && strings.HasPrefix(key, "tail/") && !back.Swap(true) {
				a.line.cut.Store(false)
				<-time.After(2 * looks)
				kit.Expect(w, "upload", a.store.Upload(kit.Ctx), nil) // the pieces are deleted
				a.append(aof.AckBucket, "four")
				<-time.After(looks)
			}
			return do()
		})
		a.line.cut.Store(true)
		b.follows(3 * term)
		for _, e := range b.told(aof.EventWaiting) {
			if errors.Is(e.Err, aof.ErrCorrupt) {
				w.Errorf("b says: %v", e.Err)
			}
		}
		if !back.Load() {
			w.Error("b has not tried to take over")
		}
	})
}

func TestANewViewShowsTheTailWhileATakeoverIsUnfinished(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.followed()
		a.fill(1)
		a.fill(1)
		a.dies()
		b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Put && key == "owner" {
				b.line.cut.Store(true)
			}
			return do()
		})
		pass(2 * term)
		v, err := aof.InspectBucket(kit.Ctx, w.bucket, nil)
		if err != nil || !b.line.cut.Load() {
			w.Fatalf("the view: %v; b has taken the bucket: %t", err, b.line.cut.Load())
		}
		defer v.Close()
		shows(w, v, 11) // nothing proves that the last piece was put before the takeover
	})
}
