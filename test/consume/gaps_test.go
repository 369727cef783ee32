package consume_test

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestATrimOfUnhandledRecordsStopsAConsumerUntilItIsReset(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		s.add("in", "0", "1")
		s.trim("in", 2) // before the consumer exists
		kit.Expect(t, "consume", s.drain("c", on("in")), nil)
		s.add("unselected", "x")
		s.add("in", "2", "3")
		s.trim("unselected", 2)
		s.trim("in", 3) // it has handled these
		kit.Expect(t, "info", s.info("c").Err, nil)
		s.trim("in", 4)
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		for _, between := range []func(){func() {}, func() { s.open(s.disk.Crash(1)) }, s.restore} {
			between()
			kit.Expect(t, "consume", s.drain("c", on("in")), aof.ErrTrimmed)
		}
		info := s.info("c")
		kit.Expect(t, "info", info.Err, aof.ErrTrimmed)
		equal(t, "stalled", info.Stalled, true)
		kit.Expect(t, "reset", s.ResetConsumer(t.Context(), "c", aof.Start{After: info.Position}), nil)
		kit.Expect(t, "consume", s.drain("c", on("in")), nil)
		s.has("out", "1 3")
	})
}

// The pack has later records of other streams, so only the record itself shows that the consumer has handled it.
func TestATrimOfHandledRecordsInTheBucketStopsNoConsumer(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		s.add("in", "1")
		kit.Expect(t, "consume", s.drain("c", on("in")), nil)
		s.add("later", "x")
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		kit.Evict(t, s.store)
		s.open(s.disk)
		s.trim("in", 2)
		kit.Expect(t, "consume", s.drain("c", on("in")), nil)
	})
}

func TestAConsumerThatAcceptsGapsCountsThem(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		o := on("in")
		o.AcceptGaps = true
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", o), nil)
		s.add("in", "1", "2")
		s.trim("in", 2)
		reports := 0
		o.OnError = func(err error) { reports++; kit.Expect(t, "report", err, aof.ErrTrimmed) }
		for range 2 {
			kit.Expect(t, "consume", s.drain("c", o), nil)
			equal(t, "gaps and reports", fmt.Sprint(s.info("c").Gaps, reports), "1 1")
			s.open(s.disk.Copy())
			s.add("in", "3")
		}
		s.has("out", "2 3")
	})
}

func TestATrimOfOtherTypesDoesNotStopARunningConsumer(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		o := on("in")
		o.Types = aof.Types("t")
		stop := s.run("c", o, copyTo("out"))
		s.add("in", "other:x")
		synctest.Wait()
		s.trim("in", 2)
		s.add("in", "t:1")
		kit.Expect(t, "consume", stop(), nil)
		s.has("out", "t:1")
	})
}

func TestDeletingATrimmedStreamLeavesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("in")), nil)
		s.add("in", "1")
		s.trim("in", 2)
		kit.Expect(t, "delete", s.store.DeleteStream(t.Context(), "in"), nil)
		equal(t, "gaps", s.info("c").Gaps, 1)
	})
}

func TestDeletingOrErasingIsReportedAndStopsNoConsumer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		events := kit.Events(o, aof.EventSkipped)
		s := newSite(t, o, false)
		s.add("in-handled", "1")
		kit.Expect(t, "consume", s.drain("c", on("in-*")), nil)
		s.add("in-deleted", "x")
		s.add("in-erased", "x", "2")
		equal(t, "lag", s.info("c").Lag > 0, true)
		for _, name := range []string{"in-handled", "in-deleted"} {
			kit.Expect(t, "delete", s.store.DeleteStream(t.Context(), name), nil)
		}
		kit.Expect(t, "erase", s.store.Forget(t.Context(), "in-erased", aof.ForgetOptions{Before: 2}), nil)
		s.open(s.disk)
		kit.Expect(t, "consume", s.drain("c", on("in-*")), nil)
		equal(t, "gaps and events", fmt.Sprint(s.info("c").Gaps, len(events())), "2 2")
		s.has("out", "1 2")
	})
}

// fill appends n records of noise, each a quarter of a journal file.
func (s *site) fill(n int) {
	s.t.Helper()
	st, err := s.store.OpenStream(s.t.Context(), "in", nil)
	for i := 0; i < n && err == nil; i++ {
		_, err = st.Append(s.t.Context(), kit.Noise(uint64(i), aoftest.SmallFile/4))
	}
	kit.Expect(s.t, "append", err, nil)
	kit.PassTime(10 * time.Second)
}

func (s *site) first() aof.Seq { return kit.Stream(s.t, s.store, "in").Bounds().First }

func TestAConsumerHoldsBackRetention(t *testing.T) {
	for name, o := range map[string]*aof.Options{"packs": aoftest.Small(), "hot only": kit.HotOnly()} {
		kit.Run(t, name, func(t *testing.T) {
			o.Retention.MaxRecords = 1
			s := newSite(t, o, false)
			holds := on("in")
			holds.Hold = true
			kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", holds), nil)
			s.open(s.disk.Copy())
			s.fill(24)
			equal(t, "first", s.first(), 1)
			equal(t, "planned by a view", s.disk.Inspect(o).PlanRetention().Records, 0)
			stop := s.run("c", holds, func(_ context.Context, d *aof.Delivery) error {
				if d.Seq > 12 {
					return context.DeadlineExceeded
				}
				return nil
			})
			if kit.PassTime(10 * time.Second); s.first() == 1 || s.first() > 13 {
				t.Errorf("after 12 records, the stream begins at %d", s.first())
			}
			kit.Expect(t, "consume", stop(), nil)
			kit.Expect(t, "info", s.info("c").Err, nil)
			kit.Expect(t, "delete", s.DeleteConsumer(t.Context(), "c"), nil)
			if kit.PassTime(10 * time.Second); s.first() <= 13 {
				t.Errorf("without the consumer, the stream begins at %d", s.first())
			}
		})
	}
}

func TestAHoldGivesWayAtTheBudget(t *testing.T) {
	for name, o := range map[string]*aof.Options{"packs": aoftest.Small(), "hot only": kit.HotOnly()} {
		kit.Run(t, name, func(t *testing.T) {
			o.Retention.MaxRecords, o.HotBudget, o.WarmBudget = 1, 16*aoftest.SmallFile, 8*aoftest.SmallFile
			s := newSite(t, o, false)
			kit.Watch(t, s.disk, o.HotBudget+o.WarmBudget)
			holds := on("in")
			holds.Hold = true
			kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", holds), nil)
			s.fill(200)
			kit.Expect(t, "consume", s.drain("c", holds), aof.ErrTrimmed)
		})
	}
}

// The hold comes when the trim has been planned: the retainer reads the clock once more at that moment.
func TestAHoldIsCheckedWithinTheTrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.Retention.MaxRecords, o.RetentionManual = 1, true
		var planned func()
		o.Now = func() time.Time {
			if call := planned; call != nil && calledBy("retention.(*Retainer).look", "retention.(*Retainer).guard") {
				planned = nil
				call()
			}
			return time.Now()
		}
		s := newSite(t, o, false)
		s.fill(12)
		planned = func() {
			kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", aof.ConsumerOptions{Hold: true}), nil)
		}
		kit.Expect(t, "retention", second(s.store.RunRetention(t.Context(), aof.RetentionRun{})), nil)
		equal(t, "the hold came, and the first record", fmt.Sprint(planned == nil, s.first()), "true 1")
	})
}

// calledBy reports whether the stack has one function, and not another.
func calledBy(function, not string) bool {
	stack := string(debug.Stack())
	return strings.Contains(stack, function) && !strings.Contains(stack, not)
}

func TestASendersHoldAndItsEndSurviveAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := inPair()
		o.Retention.MaxRecords = 1
		s := newSite(t, o, false)
		one, two := s.disk, aoftest.NewDisk(t)
		handOver := func(to *aoftest.Disk, name string) {
			o.Name = name
			s.open(to)
		}
		s.fill(1)
		kit.Expect(t, "keep", one.Inspect(nil).Sending().Keep("centre", []string{"in"}), nil)
		handOver(two, "two")
		s.fill(12)
		servers, err := s.store.Sending().Servers()
		if err != nil || len(servers) != 1 || fmt.Sprint(servers[0].Names, servers[0].Kept, s.first()) != "[in] 13 1" {
			t.Fatalf("the stream begins at %d: %+v, %v", s.first(), servers, err)
		}
		kit.Expect(t, "stop", s.store.Sending().Stop("centre"), nil)
		handOver(one, "one")
		s.fill(4)
		if servers, err = s.store.Sending().Servers(); err != nil || len(servers) != 0 || s.first() == 1 {
			t.Errorf("after the stop, the stream begins at %d: %+v, %v", s.first(), servers, err)
		}
	})
}

func TestAHoldLastsUntilThePositionIsInTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := heldAndHandled(t)
		kit.PassTime(time.Minute)
		equal(t, "first record", s.first(), 1)
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		if kit.PassTime(time.Minute); s.first() == 1 {
			t.Error("the hold has outlasted the upload")
		}
	})
}

// heldAndHandled returns a store whose consumer "c" holds 12 records and has handled them. The bucket has the records,
// but not that position.
func heldAndHandled(t *testing.T) *site {
	t.Helper()
	o := withBucket()
	o.Retention.MaxRecords = 1
	s, holds := newSite(t, o, false), on("in")
	holds.Hold = true
	kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", holds), nil)
	s.fill(12)
	kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
	kit.Expect(t, "consume", s.run("c", holds, func(context.Context, *aof.Delivery) error { return nil })(), nil)
	return s
}

func TestAResetMovesAHoldBackBeforeItIsUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := heldAndHandled(t)
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "other", aof.ConsumerOptions{Hold: true}), nil)
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		kit.PassTime(time.Minute) // only the other consumer holds the records now
		kit.Expect(t, "reset", s.ResetConsumer(t.Context(), "c", aof.Start{}), nil)
		kit.Expect(t, "delete", s.DeleteConsumer(t.Context(), "other"), nil)
		kit.PassTime(time.Minute)
		equal(t, "first record", s.first(), 1)
	})
}

func TestAHoldLastsInAStoreThatIsOpenedWithoutItsBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := heldAndHandled(t)
		disk, without := s.disk.Copy(), *s.opts
		without.Cold = nil
		s.opts = &without
		s.open(disk)
		s.fill(4)
		kit.PassTime(time.Minute)
		equal(t, "first record", s.first(), 1)
	})
}
