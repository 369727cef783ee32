package consume_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestOnlyTheOptionsOfTheActiveProcessApply(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		wide := on("a", "b")
		wide.Hold = true
		active := s.run("c", wide, copyTo("out"))
		standby := s.run("c", on("a"), copyTo("out"))
		s.add("b", "1")
		equal(t, "hold", s.info("c").Hold, true)
		kit.Expect(t, "change", s.SetConsumer(t.Context(), "c", on("a")), nil)
		s.add("b", "2")
		s.add("a", "3")
		kit.Expect(t, "consume", active(), nil)
		s.add("b", "x")
		s.add("a", "4")
		kit.Expect(t, "consume", standby(), nil)
		s.has("out", "1 2 3 4")
	})
}

func TestAHandlerThatOutlastsItsContextKeepsTheStandbyWaiting(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1")
		slow := s.run("c", on("in"), func(_ context.Context, d *aof.Delivery) error {
			<-time.After(time.Minute)
			d.Append("out", d.Entry())
			return nil
		})
		standby := s.run("c", on("in"), copyTo("again"))
		kit.Expect(t, "consume", errors.Join(slow(), standby()), nil)
		s.has("out", "1")
		s.has("again", "")
	})
}

// deaf is a Log that swallows its first fetch, and every sign of life.
type deaf struct {
	aof.Log
	fetches atomic.Int32
}

func (l *deaf) Fetch(ctx context.Context, sn aof.Session) (aof.Fetched, error) {
	if l.fetches.Add(1) == 1 {
		<-ctx.Done()
		return aof.Fetched{}, ctx.Err()
	}
	return l.Log.Fetch(ctx, sn)
}

func (*deaf) KeepAlive(ctx context.Context, _ aof.Session) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAnUnansweredCallIsRepeatedAndAnUnreachableStoreEndsTheHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		s.add("in", "1")
		s.Log = &deaf{Log: s.Log}
		stop := s.run("c", on("in"), func(ctx context.Context, d *aof.Delivery) error {
			<-ctx.Done()
			d.Append("out", d.Entry())
			return nil
		})
		kit.PassTime(3 * time.Minute)
		s.has("out", "1")
		kit.Expect(t, "consume", stop(), nil)
	})
}

func TestABatchThatWasRolledBackIsFetchedAgain(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("in")), nil)
		before := s.disk.Crash(1)
		s.add("in", "1", "2", "3")
		sn := aof.Session{Consumer: "c", ID: "id"}
		got, err := s.Fetch(t.Context(), sn)
		kit.Expect(t, "fetch", err, nil)
		s.open(before)
		late := &aof.Commit{Progress: &aof.Progress{Session: sn, From: got.From, To: got.To}}
		kit.Expect(t, "commit", second(s.Commit(t.Context(), late)), aof.ErrReplaced)
	})
}

func TestLeaveEndsTheWaitingFetchOfItsSession(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("in")), nil)
		sn, fetched := aof.Session{Consumer: "c", ID: "id"}, make(chan error)
		go func() { fetched <- second(s.Fetch(t.Context(), sn)) }()
		synctest.Wait()
		kit.Expect(t, "leave", s.Leave(t.Context(), sn), nil)
		kit.Expect(t, "fetch", <-fetched, aof.ErrReplaced)
		equal(t, "active", s.info("c").Active, false)
	})
}

func TestNewOptionsDoNotReviveAnExpiredSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("a")), nil)
		kit.Expect(t, "fetch", second(s.Fetch(t.Context(), aof.Session{Consumer: "c", ID: "dead", Wait: 1})), nil)
		kit.PassTime(2 * aof.DefaultSessionTimeout)
		kit.Expect(t, "change", s.SetConsumer(t.Context(), "c", on("b")), nil)
		equal(t, "active", s.info("c").Active, false)
	})
}

func TestAConsumerGetsTheDefaultOfAPairWhenItsStoreBecomesOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := withBucket()
		s := newSite(t, o, false)
		for _, lease := range []time.Duration{0, time.Minute} {
			o.Lease, o.UploadEvery = lease, time.Second
			s.open(s.disk)
			stop := s.run("c", on("in"), copyTo("out"))
			kit.PassTime(time.Minute)
			equal(t, "in bucket", s.info("c").InBucket, lease > 0)
			kit.Expect(t, "consume", stop(), nil)
		}
	})
}

func TestAConsumerOnAFollowerWaitsWithoutComplaint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, _ := kit.WithBucket()
		member := func(name string) *aof.Store {
			d := aoftest.NewDisk(t)
			o := d.Options(&aof.Options{Cold: bucket, Lease: time.Minute, Name: name})
			s, err := aof.OpenOrFollow(t.Context(), d.Path(), o)
			kit.Expect(t, "open", err, nil)
			kit.PassTime(time.Minute)
			return s
		}
		leader, follower, o := member("a"), member("b"), on("in")
		o.OnError = func(err error) { t.Error(err) }
		s := &site{t: t, Log: follower, store: leader}
		stop := s.run("c", o, copyTo("out"))
		s.add("in", "1")
		kit.PassTime(5 * time.Minute)
		kit.Expect(t, "close", leader.Close(), nil)
		kit.PassTime(2 * time.Minute)
		s.store = follower
		s.has("out", "1")
		kit.Expect(t, "stop", errors.Join(stop(), follower.Close()), nil)
	})
}
