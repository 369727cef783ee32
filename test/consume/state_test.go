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

func TestStateIsInvisibleAndItsFirstUseIsAnUpgrade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.Retention = aof.Retention{MaxRecords: 1}
		events := kit.Events(o, aof.EventUpgraded, aof.EventCreated)
		s := newSite(t, o, true)
		s.add("_aof.keys", "mine")
		synctest.Wait()
		before := len(events())
		s.commit(commitOf("k", "_aof.keys", "keyed"))
		s.commit(commitOf("", "_aof.keys", "numbered"))
		kit.Expect(t, "consumer", s.SetConsumer(t.Context(), "c", aof.ConsumerOptions{}), nil)
		if synctest.Wait(); len(events()) != before+1 || events()[before].Kind != aof.EventUpgraded {
			t.Errorf("events: %+v", events()[before:])
		}
		s.has("_aof.keys", "mine keyed numbered")
		stats := s.store.Stats()
		equal(t, "listed", fmt.Sprint(kit.StreamNames(s.store), s.store.StreamNames(""), stats.Streams, stats.Records),
			"[_aof.keys] [_aof.keys] 1 3")
		const hidden = "_aof.keys\x00"
		named := aof.StoreReaderOptions{Names: []string{"*", hidden}, ToNewest: true}
		for rec, err := range s.store.Read(t.Context(), named) {
			equal(t, "read", fmt.Sprint(rec.Stream, " ", err), "_aof.keys <nil>")
		}
		_, err := s.store.Stream(t.Context(), hidden)
		kit.Expect(t, "stream", err, aof.ErrNotFound)
		_, err = s.store.Commit(t.Context(), commitOf("", hidden, "x"))
		kit.Expect(t, "commit", err, aof.ErrInvalid)
		kit.Expect(t, "delete", s.store.DeleteStream(t.Context(), hidden), aof.ErrNotFound)
		kit.Expect(t, "forget", s.store.Forget(t.Context(), "", aof.ForgetOptions{ID: 2}), aof.ErrNotFound)
		s.commit(commitOf("later", "_aof.keys", "x"))
		kit.Expect(t, "seal", s.store.Seal(t.Context()), nil)
		kit.Expect(t, "forget all", s.store.ForgetAll(t.Context(), func(string, uint32) bool { return true }), nil)
		s.open(s.disk.Copy())
		_, err = s.Commit(t.Context(), commitOf("k", "b", "other"))
		kit.Expect(t, "the key is still known", err, aof.ErrKeyReused)
		s.info("c")
	})
}

func TestTheBacklogCountsOnlyUsersRecordsButCloseUploadsTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.UploadOnClose = true
		s := newSite(t, o, false)
		s.commit(commitOf("first", "a", "1"))
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		s.commit(commitOf("second", "a", "2", "3"))
		equal(t, "backlog", s.store.Stats().OnlyHere.Records, 2)
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		kit.Expect(t, "create", s.SetConsumer(t.Context(), "c", on("a")), nil)
		equal(t, "backlog", s.store.Stats().OnlyHere.Records, 0)
		kit.Expect(t, "close", s.store.Close(), nil)
		restored, _ := kit.Restored(t, bucket)
		s.open(restored)
		equal(t, "restored", s.info("c").Name, "c")
	})
}

func TestForgetLeavesNoNameOrKeyInTheState(t *testing.T) {
	both(t, func() *aof.Options { return kit.HotOnly() }, func(t *testing.T, s *site) {
		const secret = "ann@example.com"
		s.commit(commitOf(secret, secret, secret))
		kit.Expect(t, "consumer", s.SetConsumer(t.Context(), "c", on(secret, "b*")), nil)
		equal(t, "names", s.info("c").Names, []string{secret, "b*"})
		s.opts.HotOnly = false // Forget moves the other records into packs
		s.open(s.disk)
		kit.Expect(t, "forget", s.store.Forget(t.Context(), secret, aof.ForgetOptions{}), nil)
		for name, content := range s.disk.Contents() {
			if strings.Contains(content, secret) {
				t.Errorf("%s has the name", name)
			}
		}
		equal(t, "names", s.info("c").Names, []string{"b*"})
		equal(t, "repeat", s.commit(commitOf(secret, secret, secret)).Repeated, true)
		s.has(secret, "")
	})
}

// Without packs, a single live record would keep its journal file from being reused.
func TestStateDoesNotFillAStoreWithoutPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := kit.HotOnly()
		o.HotBudget, o.KeyAge = 16*aoftest.SmallFile, time.Second
		s := newSite(t, o, true)
		kit.Expect(t, "consumer", s.SetConsumer(t.Context(), "c", on("other")), nil)
		for i := range 64 {
			s.commit(commitOf(fmt.Sprint(i), "a", "keyed"))
			s.trim("a", s.commit(commitOf("", "a", strings.Repeat("x", aoftest.SmallFile/2))).Parts[0].Last+1)
			kit.PassTime(time.Minute)
		}
		s.open(s.disk.Crash(1))
		s.info("c")
	})
}

// Otherwise DeletedAge would have each pack of a store's history rewritten.
func TestTrimmedStateDoesNotAgeAPack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		s.commit(commitOf("k", "a", strings.Repeat("x", 8<<10)))
		kit.Expect(t, "seal", s.store.Seal(t.Context()), nil)
		kit.PassTime(2 * time.Hour)
		packs := s.store.Packs()
		if len(packs) != 1 || packs[0].LiveBytes == packs[0].DataBytes || !packs[0].DeadSince.IsZero() {
			t.Errorf("want one pack with a trimmed key and no DeadSince: %+v", packs)
		}
	})
}

func TestDamagedStateIsReportedUntilItIsMarkedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		s.add("a", "0")
		kit.Expect(t, "consumer", s.SetConsumer(t.Context(), "victim", on("a")), nil)
		s.add("a", "1")
		kit.Expect(t, "close", s.store.Close(), nil)
		s.disk.ExpectDamage()
		for name, content := range s.disk.Contents() {
			if at := strings.Index(content, "victim"); at >= 0 {
				s.disk.Write(name, []byte("VICTIM"), int64(at))
			}
		}
		s.open(s.disk)
		_, err := s.Consumers(t.Context())
		kit.ExpectSays(t, "list", err, aof.ErrCorrupt, "aof repair")
		if _, err = s.store.Mend(t.Context(), nil, aof.VerifyOptions{}); !errors.Is(err, aof.ErrCorrupt) {
			kit.Expect(t, "repair", err, nil)
		}
		err = s.store.GiveUp(t.Context(), s.store.Missing())
		kit.Expect(t, "give up", err, nil)
		kit.Expect(t, "consumer", s.drain("new", on("a")), nil)
		s.has("out", "0 1")
	})
}

func TestTheCursorAndPositionOfAnyRecordResumeAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		s.add("a", kit.Text(1), kit.Text(2), kit.Text(3))
		all, err := s.store.Reader(t.Context(), aof.StoreReaderOptions{})
		kit.Expect(t, "reader", err, nil)
		earlier, _ := all.Next(t.Context())
		_, _ = all.Next(t.Context())
		one, _ := kit.Reader(t, kit.Stream(t, s.store, "a"), aof.ReaderOptions{}).Next(t.Context())
		at, cursor := earlier.Position(), one.Cursor()
		kit.Expect(t, "close", all.Close(), nil)
		s.open(s.disk.Copy())
		var seqs []aof.Seq
		for rec, err := range s.store.Read(t.Context(), aof.StoreReaderOptions{After: at, ToNewest: true}) {
			kit.Expect(t, "read", err, nil)
			seqs = append(seqs, rec.Seq)
		}
		kit.ExpectSeqs(t, seqs, 2, 3)
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, s.store, "a"), aof.ReaderOptions{FromCursor: cursor}), 2, 3)
	})
}

func TestTheRecordsOfConsumersDoNotFillASmallStore(t *testing.T) {
	for consumers, o := range map[int]*aof.Options{
		1: {HotBudget: 1 << 20, WarmBudget: 1 << 20}, 300: {HotBudget: 4 << 20, HotOnly: true},
	} {
		kit.Run(t, fmt.Sprint(consumers), func(t *testing.T) {
			o.Retention.MaxRecords = 5
			s := newSite(t, o, false)
			for i := range consumers {
				kit.Expect(t, "create", s.SetConsumer(t.Context(), fmt.Sprint(i), on("in")), nil)
			}
			stop := s.run("0", on("in"), func(context.Context, *aof.Delivery) error { return nil })
			for range 160 {
				s.add("in", strings.Repeat("x", 50_000))
				kit.PassTime(time.Second)
			}
			kit.Expect(t, "consume", stop(), nil)
		})
	}
}
