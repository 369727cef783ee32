package retention_test

import (
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/fsys"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/kit"
)

// keepingOne returns a store that keeps one record of each stream. It has an order for the stream x and another server.
func keepingOne(t *testing.T) (*memfs.Mem, *aof.Store, *aof.Stream) {
	t.Helper()
	o, disk := aoftest.Small(), memfs.New(1)
	o.Retention.MaxRecords = 1
	s := kit.OpenOn(t, disk, *o)
	t.Cleanup(func() { kit.Expect(t, "close", s.Close(), nil) })
	st := kit.Create(t, s, "s")
	kit.Expect(t, "keep", s.Sending().Keep("other", []string{"x"}), nil)
	synctest.Wait()
	return disk, s, st
}

// atFirst calls do before the first operation of a kind on a name with that prefix. The operation fails with the error
// of do. The result says whether that operation has come.
func atFirst(disk *memfs.Mem, kind memfs.OpKind, prefix string, do func() error) *atomic.Bool {
	var came atomic.Bool
	disk.SetHook(func(op *memfs.Op) error {
		if op.Kind == kind && strings.HasPrefix(op.Name, prefix) && !came.Swap(true) {
			return do()
		}
		return nil
	})
	return &came
}

// The retainer has listed the orders before Keep, and goes on only after records were appended.
func TestAnOrderHoldsAgainstALookThatBeganBeforeIt(t *testing.T) {
	for _, server := range []string{centre, "other"} { // a further order, and more names in an order
		kit.Run(t, server, func(t *testing.T) {
			disk, s, st := keepingOne(t)
			goOn := make(chan struct{})
			stopped := atFirst(disk, memfs.OpOpen, "sent-", func() error { <-goOn; return nil })
			if pieces(t, s, st, 1); !stopped.Load() {
				t.Fatal("the retainer has not read the orders")
			}
			kit.Expect(t, "keep", s.Sending().Keep(server, []string{"s"}), nil)
			pieces(t, s, st, 3)
			close(goOn)
			expectSoon(t, st, 1)
		})
	}
}

func TestOrdersThatCannotBeListedTwiceInARowKeepEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, s, st := keepingOne(t)
		kit.Expect(t, "keep", s.Sending().Keep(centre, nil), nil)
		pieces(t, s, st, 3)
		noteSafe(t, s.Sending(), centre, st, 30)
		var lists atomic.Int64
		disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpList && op.Name == "." && lists.Add(1)%2 == 0 && lists.Load() < 1000 {
				return memfs.ErrIO
			}
			return nil
		})
		if plan, err := s.PlanRetention(kit.Ctx); err != nil || plan.Records != 0 {
			t.Errorf("after %d listings the plan is %+v, %v", lists.Load(), plan, err)
		}
		disk.SetHook(nil)
		expectSoon(t, st, 21)
	})
}

func TestOrdersAtTheSameMomentKeepTheNamesOfBoth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, s, st := keepingOne(t)
		v, err := aof.Inspect(kit.Ctx, "memory", &aof.Options{FS: disk}) // as another process would
		kit.Expect(t, "inspect", err, nil)
		defer func() { kit.Expect(t, "close the view", v.Close(), nil) }()
		goOn, kept := make(chan struct{}), make(chan error)
		atFirst(disk, memfs.OpRemove, "send-", func() error { <-goOn; return nil })
		for _, to := range []struct {
			*aof.Sending
			name string
		}{{v.Sending(), "y"}, {s.Sending(), "s"}} {
			go func() { kept <- to.Keep(centre, []string{to.name}) }()
			synctest.Wait()
		}
		close(goOn)
		kit.Expect(t, "one keep", <-kept, nil)
		kit.Expect(t, "the other keep", <-kept, nil)
		pieces(t, s, st, 4)
		expectSoon(t, st, 1)
	})
}

func TestKeepGivesUpBehindACallThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, s, _ := keepingOne(t)
		goOn, kept := make(chan struct{}), make(chan error)
		atFirst(disk, memfs.OpCreate, "send-", func() error { <-goOn; return nil })
		go func() { kept <- s.Sending().Keep(centre, nil) }()
		synctest.Wait()
		kit.ExpectSays(t, "the second keep", s.Sending().Keep(centre, nil), fsys.ErrLocked, "has not ended within 10s")
		close(goOn)
		kit.Expect(t, "the first keep", <-kept, nil)
	})
}

func TestKeepRemovesALockThatRootHasLeftBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, s, _ := keepingOne(t)
		var lock string
		disk.SetHook(func(op *memfs.Op) error {
			if op.Kind == memfs.OpRemove && strings.HasSuffix(op.Name, fsys.LockSuffix) {
				lock = op.Name
				return memfs.ErrIO
			}
			return nil
		})
		kit.Expect(t, "keep that leaves its lock", s.Sending().Keep(centre, nil), nil)
		removed := false
		disk.SetHook(func(op *memfs.Op) error {
			if op.Name == lock && !removed {
				if removed = op.Kind == memfs.OpRemove; !removed {
					return fs.ErrPermission
				}
			}
			return nil
		})
		if kit.Expect(t, "keep", s.Sending().Keep(centre, nil), nil); !removed {
			t.Errorf("%q was not removed", lock)
		}
	})
}

func TestAnOrderWithMoreNamesFailsOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, s, _ := keepingOne(t)
		atFirst(disk, memfs.OpCreate, "send-", func() error { return fsys.ErrNoSpace })
		if s.Sending().Keep("other", []string{"s"}) == nil {
			t.Error("Keep has returned nil for a name that is in no order")
		}
	})
}

func TestAnOrderThatIsRepeatedAfterAFailureIsDurable(t *testing.T) {
	refused := map[string][]memfs.OpKind{"with room": nil, "on a full disk": {memfs.OpCreate}, "no inode": {memfs.OpLock}}
	for name, kinds := range refused {
		kit.Run(t, name, func(t *testing.T) {
			disk, s, _ := keepingOne(t)
			atFirst(disk, memfs.OpSyncDir, ".", func() error { return memfs.ErrIO })
			if s.Sending().Keep(centre, nil) == nil {
				t.Fatal("Keep has ignored a failed sync")
			}
			for _, kind := range kinds {
				atFirst(disk, kind, "send-", func() error { return fsys.ErrNoSpace })
			}
			kit.Expect(t, "keep again", s.Sending().Keep(centre, nil), nil)
			for seed := range uint64(20) {
				after := disk.Crash(rand.New(rand.NewPCG(seed, 1)), memfs.Loss{Ordered: true})
				next := kit.OpenOn(t, after, *aoftest.Small())
				servers, err := next.Sending().Servers()
				if kit.Expect(t, "close", next.Close(), nil); err != nil || len(servers) != 2 {
					t.Fatalf("after a power cut the orders are %+v, %v", servers, err)
				}
			}
		})
	}
}
