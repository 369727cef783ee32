package pair_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// restore restores onto the machine's disk as the command does.
func (m *machine) restore(dryRun bool) (*aof.Restored, error) {
	o := &aof.RestoreOptions{FS: m.disk, RespectLease: true, DryRun: dryRun}
	return aof.Restore(m.w.Context(), m.opts.Name, m.line, o)
}

func TestARestoreRefusesALiveLeader(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, _ := w.pair()
		dir := filepath.Join(w.TempDir(), "new")
		_, err := aof.Restore(w.Context(), dir, w.bucket, &aof.RestoreOptions{RespectLease: true})
		kit.ExpectSays(w.T, "restore", err, aof.ErrFenced, "a is the leader and is renewing its lease")
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			w.Errorf("the refused restore has created its directory: %v", err)
		}
		if r, err := w.machine("c").restore(true); err != nil || !r.LeaseRenewed || r.Leader != "a" || r.Lease != term {
			w.Errorf("dry run: %+v, %v", r, err)
		}
		a.append(aof.AckBucket, "two").has("one", "two")
	})
}

func TestARestoreWaitsOutTheLeaseOfADeadLeader(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).append(aof.AckBucket, "one").dies()
		c := w.machine("c")
		if r, err := c.restore(true); err != nil || r.LeaseRenewed || r.Leader != "a" {
			w.Errorf("dry run: %+v, %v", r, err)
		}
		began := time.Now()
		if _, err := c.restore(false); err != nil || time.Since(began) < waits {
			w.Fatalf("after %v: %v", time.Since(began), err)
		}
		c.start().leads(0).has("one")
	})
}

func TestARestoreDoesNotWaitForALeaseThatWasGivenBack(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		w.machine("a").start().leads(0).append(aof.AckBucket, "one").end()
		began := time.Now()
		if _, err := w.machine("c").restore(false); err != nil || time.Since(began) >= term {
			w.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestARestoreLeavesTheFailoverToTheFollower(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, b := w.pair()
		a.dies()
		pass(3 * looks)
		_, err := w.machine("c").restore(false)
		kit.ExpectSays(w.T, "restore", err, aof.ErrFenced, "b is the leader")
		b.leads(term).append(aof.AckBucket, "two").has("one", "two")
	})
}

// The leader is cut off for longer than its lease, and returns while the restore's claim is on its way.
func TestARestoreDoesNotFenceALeaderThatRenewsAtTheLastMoment(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		a, c := w.machine("a").start().leads(0).append(aof.AckBucket, "one"), w.machine("c")
		a.line.wrap(func(context.Context, objecttest.Op, string, func() error) error { return object.ErrUnavailable })
		back := sync.OnceFunc(func() {
			a.line.wrap(func(_ context.Context, _ objecttest.Op, _ string, do func() error) error { return do() })
			pass(term)
		})
		c.line.wrap(func(_ context.Context, op objecttest.Op, key string, do func() error) error {
			if op == objecttest.Put && strings.HasPrefix(key, "owner") {
				back()
			}
			return do()
		})
		_, err := c.restore(false)
		kit.ExpectSays(w.T, "restore", err, aof.ErrFenced, "a is the leader")
		a.append(aof.AckBucket, "two").has("one", "two")
	})
}
