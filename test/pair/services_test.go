package pair_test

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// This file has the limits of real services, and disks that fail under a machine that lives on.

// Cloudflare R2 takes one put of an object in a second. A takeover and a restore put the head twice in a row.
func TestATakeoverAndARestoreWaitBetweenPutsOfTheHead(t *testing.T) {
	inWorld(t, func(w *world) {
		w.bucket.Behave(objecttest.Server{PutPause: time.Second})
		a := w.machine("a").start().leads(term).append(aof.AckBucket, "one", "two")
		b := w.machine("b").start().follows(term)
		a.dies()
		b.leads(waits+term).has("one", "two").end()
		_, err := aof.Restore(kit.Ctx, "c", w.bucket, &aof.RestoreOptions{FS: memfs.New(9)})
		kit.Expect(w, "restore", err, nil)
	})
}

func TestAFollowerThatMayNotListSaysSoInTime(t *testing.T) {
	for _, prefix := range []string{"packs/", "tail/"} {
		inWorld(t, func(w *world) {
			a, b := w.machine("a").start().leads(0).append(aof.AckBucket, "one", "two"), w.machine("b")
			b.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
				if op == objecttest.List && strings.HasPrefix(key, prefix) {
					return object.ErrDenied
				}
				return do()
			})
			b.start().follows(term)
			if all := a.store.Turn().Followers; len(all) != 1 || !strings.Contains(all[0].Problem, prefix) {
				w.Errorf("without a listing of %s: %+v", prefix, all)
			}
		})
	}
}

// syncs makes each sync of the machine's disk end as do says.
func (m *machine) syncs(do func() error) {
	m.disk.SetHook(func(op *memfs.Op) error {
		if op.Kind == memfs.OpSync {
			return do()
		}
		return nil
	})
}

func TestALeaderWhoseDiskHasFailedIsTakenOver(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.syncs(func() error { return syscall.EIO })
		kit.Expect(w, "append", <-a.later("two"), aof.ErrReadOnly)
		b.leads(waits + looks).has("one")
		pass(term)
		kit.Expect(w, "the turn of a", a.store.Turn().Lost, aof.ErrFenced)
		if told := a.told(aof.EventLapsed); len(told) != 1 || !strings.Contains(told[0].Err.Error(), "read-only") {
			w.Errorf("%+v", told)
		}
	})
}

func TestALeaderWhoseDiskHangsIsTakenOver(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		release := make(chan struct{})
		a.syncs(func() error { <-release; return nil })
		done := a.later("two")
		took := b.returns(2*term + waits)
		if close(release); !took {
			w.Fatal("b does not take over")
		}
		kit.Expect(w, "append", <-done, aof.ErrUnsettled)
		b.has("one")
	})
}

func TestALeaderWhoseDiskIsSlowStays(t *testing.T) {
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.syncs(func() error { <-time.After(term - time.Second); return nil })
		a.append(aof.AckDurable, "two", "three", "four", "five")
		a.disk.SetHook(nil)
		if b.follows(2 * term); len(a.told(aof.EventLapsed)) > 0 {
			w.Errorf("%+v", a.told(aof.EventLapsed))
		}
	})
}

func TestALeaderWithoutAFollowerGoesOnWhenItsDiskDoes(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.machine("a").start().leads(0).append(aof.AckBucket, "one")
		release := make(chan struct{})
		a.syncs(func() error { <-release; return nil })
		done := a.later("two")
		pass(10 * term)
		close(release)
		kit.Expect(w, "append", <-done, nil)
		a.append(aof.AckBucket, "three").has("one", "two", "three")
	})
}
