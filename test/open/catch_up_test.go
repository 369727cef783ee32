package open_test

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// inherits opens a store in which files wait to be cut. The creation of each pack calls packs first.
func inherits(t *testing.T, packs func() error) (s *aof.Store, waiting int) {
	disk := memfs.New(1)
	s = kit.OpenOn(t, disk, aof.Options{HotFileSize: 16 << 10, HotOnly: true})
	kit.Fill(t, kit.Create(t, s, "s"), 60, 800)
	kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
	kit.Expect(t, "close", s.Close(), nil)
	disk.SetHook(func(op *memfs.Op) error {
		if op.Kind == memfs.OpCreate && strings.HasPrefix(op.Name, "warm/") {
			return packs()
		}
		return nil
	})
	s = kit.OpenOn(t, disk, aof.Options{HotFileSize: 16 << 10})
	if waiting = s.Stats().Queues.Cut.Waiting; waiting < 2 {
		t.Fatalf("%d files wait to be cut", waiting)
	}
	return s, waiting
}

func TestCatchUpWaitsForInheritedFilesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		allowed := make(chan struct{})
		s, waiting := inherits(t, func() error { <-allowed; return nil })
		interrupted, interrupt := context.WithCancel(kit.Ctx)
		ended := make(chan error, 2)
		go func() { ended <- s.CatchUp(kit.Ctx) }()
		go func() { ended <- s.CatchUp(interrupted) }()
		kit.Fill(t, kit.Stream(t, s, "s"), 60, 800)
		synctest.Wait()
		interrupt()
		kit.Expect(t, "the interrupted call", <-ended, context.Canceled)
		for range waiting {
			if synctest.Wait(); len(ended) > 0 {
				t.Error("the call ended before the last cut")
			}
			allowed <- struct{}{}
		}
		kit.Expect(t, "catch up", <-ended, nil)
		close(allowed)
		kit.Expect(t, "close", s.Close(), nil)
		kit.Expect(t, "behind Close", s.CatchUp(kit.Ctx), aof.ErrClosed)
	})
}

func TestCatchUpDoesNotWaitForTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(kit.Fails(objecttest.Put, "packs/", objecttest.Fault{Delay: 24 * time.Hour}))
		disk, o := memfs.New(1), *kit.Cold(bucket)
		o.HotBudget, o.HotOnly = 0, true
		s := kit.OpenOn(t, disk, o)
		st := kit.Create(t, s, "s")
		for i := range uint64(kit.LeastWarmBudget / 400) {
			_, err := st.Append(kit.Ctx, kit.Noise(i, 800))
			kit.Expect(t, "append", err, nil)
		}
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil) // CatchUp waits only for files that were sealed before Open
		kit.Expect(t, "close", s.Close(), nil)
		o.HotOnly = false
		s = kit.OpenOn(t, disk, o)
		ctx, cancel := context.WithTimeout(kit.Ctx, time.Second) // it ends only when all goroutines wait
		defer cancel()
		kit.Expect(t, "catch up", s.CatchUp(ctx), fsys.ErrNoSpace)
		kit.Expect(t, "close", s.Close(), nil)
	})
}

func TestCatchUpEndsWhenACutFails(t *testing.T) {
	for _, cause := range []error{fsys.ErrNoSpace, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := inherits(t, func() error { return cause })
			kit.Expect(t, "catch up", s.CatchUp(kit.Ctx), cause)
			kit.Expect(t, "close", s.Close(), nil)
		})
	}
}
