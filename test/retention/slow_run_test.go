package retention_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/internal/fsys/memfs"
	"github.com/aof2/aof/test/kit"
)

// heldUpRun begins RunRetention, and holds it up after it has read the clock and before it looks at the streams. finish
// lets it go on, and returns its result.
func heldUpRun(t *testing.T, disk *memfs.Mem, s *aof.Store, r aof.RetentionRun) (finish func() aof.RetentionPlan) {
	t.Helper()
	synctest.Wait()
	goOn, ended := make(chan struct{}), make(chan error)
	stopped := atFirst(disk, memfs.OpList, ".", func() error { <-goOn; return nil })
	var plan aof.RetentionPlan
	go func() {
		var err error
		plan, err = s.RunRetention(kit.Ctx, r)
		ended <- err
	}()
	if synctest.Wait(); !stopped.Load() {
		t.Fatal("the run has not listed the directory")
	}
	return func() aof.RetentionPlan {
		close(goOn)
		kit.Expect(t, "run", <-ended, nil)
		return plan
	}
}

func TestARunConfirmsNoLimitThatIsSetAfterItBegan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memfs.New(1)
		s := kit.OpenOn(t, disk, *keeping(30 * day))
		defer func() { kit.Expect(t, "close", s.Close(), nil) }()
		st := kit.Create(t, s, "s")
		pieces(t, s, st, 4)
		kit.PassTime(2 * time.Hour)
		finish := heldUpRun(t, disk, s, aof.RetentionRun{Confirmed: true})
		kit.PassTime(time.Second)
		kit.Expect(t, "set", st.SetRetention(kit.Ctx, &aof.Retention{MaxAge: 30 * time.Minute}), nil)
		synctest.Wait()
		atFirst(disk, memfs.OpList, ".", func() error { return memfs.ErrIO }) // so the run plans a second time
		if plan := finish(); plan.Records != 0 || plan.Held == nil {
			t.Errorf("the run reports %+v", plan)
		}
		kit.PassTime(time.Minute)
		expectHeld(t, s, st)
		_, err := s.RunRetention(kit.Ctx, aof.RetentionRun{Confirmed: true})
		kit.Expect(t, "the next run", err, nil)
		expectExpired(t, s, st, 41)
	})
}

// withClock returns a store that trims only in runs, and by how much its clock is ahead.
func withClock(t *testing.T, disk *memfs.Mem, o *aof.Options) (s *aof.Store, ahead *atomic.Int64) {
	t.Helper()
	ahead = new(atomic.Int64)
	o.RetentionManual = true
	o.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	s = kit.OpenOn(t, disk, *o)
	t.Cleanup(func() { kit.Expect(t, "close", s.Close(), nil) })
	return s, ahead
}

// The limit in records still counts in that run.
func TestARunKeepsWhatWasAppendedAfterTheClockWasPutBack(t *testing.T) {
	for _, step := range []time.Duration{50 * time.Second, 365 * day} {
		kit.Run(t, step.String(), func(t *testing.T) {
			o, disk := keeping(30*time.Second), memfs.New(1)
			o.RetentionShare, o.Retention.MaxRecords = 1, 20
			s, ahead := withClock(t, disk, o)
			st := kit.Create(t, s, "s")
			ahead.Store(int64(step))
			finish := heldUpRun(t, disk, s, aof.RetentionRun{})
			ahead.Store(0)
			pieces(t, s, st, 3)
			finish()
			expectFirst(t, st, 11)
		})
	}
}

func TestAClockThatWasPutBackDuringARunIsNotTrustedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := memfs.New(1)
		first := kit.OpenOn(t, disk, *keeping(30 * day))
		hours(t, first, kit.Create(t, first, "s"), 4)
		kit.Expect(t, "close", first.Close(), nil)
		kit.PassTime(time.Hour)
		s, ahead := withClock(t, disk, keeping(30*day))
		ahead.Store(int64(365 * day))
		finish := heldUpRun(t, disk, s, aof.RetentionRun{})
		ahead.Store(0)
		finish()
		kit.PassTime(time.Hour)
		ahead.Store(int64(365 * day))
		_, err := s.RunRetention(kit.Ctx, aof.RetentionRun{})
		kit.Expect(t, "the next run", err, nil)
		expectFirst(t, kit.Stream(t, s, "s"), 1)
	})
}
