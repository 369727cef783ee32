package consume_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/test/kit"
)

func TestAConsumerGetsItsRecordsInOrderAndResumes(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		o := aof.ConsumerOptions{Names: []string{"in-*", "exact"}, Types: aof.Types("t")}
		s.add("in-1", "t:1", "other:x")
		s.add("unselected", "t:x")
		s.add("exact", "t:2")
		stop := s.run("c", o, copyTo("out"))
		s.add("in-2", "t:3")
		kit.Expect(t, "consume", stop(), nil)
		s.add("in-1", "t:4")
		s.open(s.disk.Crash(1))
		kit.Expect(t, "consume", s.drain("c", o), nil)
		s.has("out", "t:1 t:2 t:3 t:4")
	})
}

func TestAConsumerStartsWhereItIsToldAndCanBeResetAndDeleted(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1")
		kit.PassTime(time.Minute)
		since := time.Now()
		s.add("in", "2")
		o := on("in")
		o.Start.End = true
		stop := s.run("c", o, copyTo("out"))
		s.add("in", "3")
		for _, to := range []aof.Start{{Time: since}, {}, {Time: since.Add(time.Second)}} {
			synctest.Wait()
			kit.Expect(t, "reset", s.ResetConsumer(t.Context(), "c", to), nil)
		}
		kit.Expect(t, "future", s.ResetConsumer(t.Context(), "c", aof.Start{Time: since.Add(time.Hour)}), aof.ErrInvalid)
		foreign := s.store.End()
		foreign.Store++
		kit.Expect(t, "reset", s.ResetConsumer(t.Context(), "c", aof.Start{After: foreign}), aof.ErrDiverged)
		kit.Expect(t, "delete", s.DeleteConsumer(t.Context(), "c"), nil)
		kit.Expect(t, "consume", stop(), aof.ErrNotFound)
		kit.Expect(t, "delete again", s.DeleteConsumer(t.Context(), "c"), aof.ErrNotFound)
		s.has("out", "3 2 3 1 2 3")
	})
}

func TestPositionsAreCommittedInBatchesAndAnIdleConsumerWritesNothing(t *testing.T) {
	both(t, func() *aof.Options { o := withBucket(); o.UploadEvery = time.Second; return o }, func(t *testing.T, s *site) {
		for range 5 {
			s.add("in", strings.Fields(strings.Repeat("x ", 500))...)
		}
		before, handled := s.store.End().Place, 0
		stop := s.run("c", on("in"), func(context.Context, *aof.Delivery) error { handled++; return nil })
		standby := s.run("c", on("in"), copyTo("out"))
		kit.PassTime(2 * time.Minute)
		equal(t, "records handled, and state records", fmt.Sprint(handled, s.store.End().Place-before), "2500 4")
		requests, syncs := kit.Asked(s.bucket(), nil), s.store.Stats().Syncs
		kit.PassTime(10 * time.Minute)
		equal(t, "idle", fmt.Sprint(requests(), s.store.Stats().Syncs-syncs, s.info("c").Active), "map[] 0 true")
		kit.Expect(t, "consume", errors.Join(standby(), stop()), nil)
	})
}

func TestAStandbyTakesOverAndTheReplacedSessionCannotCommit(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1")
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("in")), nil)
		hung := aof.Session{Consumer: "c", ID: "hung"}
		got, err := s.Fetch(t.Context(), hung)
		kit.Expect(t, "fetch", err, nil)
		stop := s.run("c", on("in"), func(_ context.Context, d *aof.Delivery) error {
			<-time.After(time.Minute) // a slow handler stays active
			d.Append("out", d.Entry())
			return nil
		})
		kit.PassTime(aof.DefaultSessionTimeout - time.Second)
		kit.Expect(t, "still active", s.KeepAlive(t.Context(), hung), nil)
		kit.PassTime(2 * aof.DefaultSessionTimeout)
		late := commitOf("", "out", "late")
		late.Progress = &aof.Progress{Session: hung, From: got.From, To: got.To}
		kit.Expect(t, "commit", second(s.Commit(t.Context(), late)), aof.ErrReplaced)
		third := s.run("c", on("in"), copyTo("third"))
		kit.PassTime(time.Minute)
		kit.Expect(t, "consume", stop(), nil)
		s.add("in", "2") // without any wait for a timeout
		kit.Expect(t, "consume", third(), nil)
		s.has("out", "1")
		s.has("third", "2")
	})
}

func TestACommitOfProgressIsAppliedOnce(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1", "2")
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("in")), nil)
		sn := aof.Session{Consumer: "c", ID: "id"}
		got, err := s.Fetch(t.Context(), sn)
		kit.Expect(t, "fetch", err, nil)
		move := func(stream string, to aof.Position) *aof.Commit {
			c := commitOf("", stream, "x")
			c.Progress = &aof.Progress{Session: sn, From: got.From, To: to}
			return c
		}
		foreign, future := got.To, got.To
		foreign.Store, future.Place = 1, 100
		kit.Expect(t, "another store", second(s.Commit(t.Context(), move("out", foreign))), aof.ErrDiverged)
		kit.Expect(t, "the future", second(s.Commit(t.Context(), move("out", future))), aof.ErrDiverged)
		kit.Expect(t, "its own stream", second(s.Commit(t.Context(), move("in", got.To))), aof.ErrInvalid)
		for _, repeated := range []bool{false, true} {
			equal(t, "repeated", s.commit(move("out", got.Records[0].Position())).Repeated, repeated)
		}
		kit.Expect(t, "an old position", second(s.Commit(t.Context(), move("out", got.To))), aof.ErrReplaced)
		got, err = s.Fetch(t.Context(), sn)
		equal(t, "the rest", fmt.Sprint(len(got.Records), got.Records[0].Seq, err), "1 2 <nil>")
		s.has("out", "x")
	})
}

func TestAFailedRecordIsRetriedAndThenBecomesADeadLetter(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1", "flaky", "panics", "huge", "5")
		o, failures := on("in"), 0
		o.MaxAttempts, o.DeadLetter, o.OnError = 3, "dead", func(error) { failures++ }
		stop := s.run("c", o, func(_ context.Context, d *aof.Delivery) error {
			d.Append("out", aof.Entry{Data: fmt.Appendf(nil, "%s/%d", d.Data, d.Attempt)})
			switch text := string(d.Data); {
			case text == "flaky" && d.Attempt < 3:
				return errors.New("not yet")
			case text == "panics":
				panic("boom")
			case text == "huge":
				d.Append("out", aof.Entry{Data: make([]byte, aoftest.SmallFile)})
			}
			return nil
		})
		s.has("out", "1/1") // the retry waits
		kit.PassTime(time.Minute)
		kit.Expect(t, "consume", stop(), nil)
		s.has("out", "1/1 flaky/3 5/1")
		s.has("dead", "panics huge")
		equal(t, "failures", failures, 2+3+3)
		equal(t, "headers", fmt.Sprint(s.records("dead")[0].Headers),
			"[{aof-consumer c} {aof-stream in} {aof-seq 3} {aof-error panic: boom}]")
	})
}

func TestADeadLetterThatIsTooLargeKeepsOnlyItsKey(t *testing.T) {
	const most = 1 << 10
	both(t, func() *aof.Options { o := aoftest.Small(); o.MaxRecord = most; return o }, func(t *testing.T, s *site) {
		s.commit(&aof.Commit{Append: []aof.Part{{Stream: "in", Records: []aof.Entry{
			{Key: []byte("k"), Data: make([]byte, most-16)}, {Key: make([]byte, most-16)},
		}}}})
		o := on("in")
		o.MaxAttempts, o.DeadLetter = 1, "dead"
		stop := s.run("c", o, func(context.Context, *aof.Delivery) error { return errors.New("no") })
		kit.PassTime(time.Minute)
		kit.Expect(t, "consume", stop(), nil)
		var got []string
		for _, r := range s.records("dead") {
			got = append(got, fmt.Sprintf("%q %q %v", r.Key, r.Data, r.Headers[len(r.Headers)-1]))
		}
		equal(t, "dead letters", got, `["k" "" {aof-omitted true} "" "" {aof-omitted true}]`)
	})
}

func TestARecordThatKeepsFailingIsNeverSkipped(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1", "2")
		failing := func(_ context.Context, d *aof.Delivery) error {
			if d.Seq == 2 {
				return aof.ErrReplaced // an error of the handler is not one of the consumer
			}
			return nil
		}
		stop := s.run("c", on("in"), failing)
		kit.PassTime(4 * time.Minute)
		equal(t, "stalled", s.info("c").Stalled, false)
		kit.Expect(t, "consume", stop(), nil)
		s.open(s.disk.Copy())
		o := on("in")
		o.MaxAttempts = 1
		kit.ExpectSays(t, "without a dead letter stream", s.run("c", o, failing)(), aof.ErrReplaced, "record 2 of stream")
		kit.PassTime(time.Minute)
		info := s.info("c")
		equal(t, "after a restart", fmt.Sprint(info.Stalled, info.Active, info.Lag.Round(time.Minute)), "true false 5m0s")
		kit.Expect(t, "consume", s.drain("c", on("in")), nil)
		info = s.info("c")
		equal(t, "caught up", fmt.Sprint(info.Stalled, info.Lag), "false 0s")
		s.has("out", "2")
	})
}

func TestBadConsumersAreRefused(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.add("in", "1")
		for name, o := range map[string]aof.ConsumerOptions{
			"": on("in"), strings.Repeat("n", aof.MaxConsumerName+1): on("in"), "a\nb": on("in"), "no stream": on(""),
			"own output": on("*"), "own dead letters": {Names: []string{"d*"}, MaxAttempts: 1, DeadLetter: "dead"},
			"no attempts": {Names: []string{"in"}, DeadLetter: "dead"}, "no bucket": {InBucket: new(true)},
			"two starts": {Start: aof.Start{End: true, Time: time.Now()}}, "no unit": {Timeout: 10},
		} {
			kit.Expect(t, name, s.drain(name, o), aof.ErrInvalid)
		}
		s.has("out", "")
	})
}

func TestAFloodOfConsumersIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, nil, false)
		for i := range aof.MaxConsumers {
			kit.Expect(t, "create", s.SetConsumer(t.Context(), fmt.Sprint(i), on("in")), nil)
		}
		kit.Expect(t, "one more", s.drain("more", on("in")), aof.ErrTooMany)
		kit.Expect(t, "an existing one", s.drain("0", on("other")), nil)
	})
}

func TestInAPairAConsumerSeesOnlyUploadedRecordsByDefault(t *testing.T) {
	both(t, inPair, func(t *testing.T, s *site) {
		eager := on("in")
		eager.InBucket = new(false)
		stops := []func() error{s.run("safe", on("in"), copyTo("safe")), s.run("eager", eager, copyTo("eager"))}
		kit.PassTime(time.Minute)
		s.add("in", "1")
		kit.PassTime(time.Minute)
		s.has("safe", "")
		s.has("eager", "1")
		kit.Expect(t, "upload", kit.Stream(t, s.store, "in").WaitInBucket(t.Context(), 1), nil)
		kit.Expect(t, "consume", errors.Join(stops[0](), stops[1]()), nil)
		s.has("safe", "1")
	})
}
