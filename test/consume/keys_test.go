package consume_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func withBucket() *aof.Options {
	_, o := kit.WithBucket()
	return o
}

func (s *site) bucket() *objecttest.Memory {
	bucket, _ := s.opts.Cold.(*objecttest.Memory)
	return bucket
}

// restore replaces the store by one that is restored from a copy of its bucket.
func (s *site) restore() {
	s.t.Helper()
	_, bucket := kit.BothNow(s.disk, s.bucket(), 1)
	d, _ := kit.Restored(s.t, bucket)
	o := *s.opts
	o.Cold, s.opts = bucket, &o
	s.open(d)
}

func TestARepeatGetsTheFirstReceiptBeforeItsConditionsAreChecked(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		s.add("a", "0")
		c := commitOf("k", "a", "1", "2")
		c.If, c.Ack = []aof.Condition{{Stream: "a", Next: 2}}, aof.AckBucket
		c.Append = append(c.Append, aof.Part{Stream: "b", Records: entries("t:3")},
			aof.Part{Stream: "a", Records: entries("4")})
		first := s.commit(c)
		equal(t, "repeated", first.Repeated, false)
		for _, between := range []func(){func() {}, func() { s.open(s.disk.Crash(1)) }, s.restore} {
			between()
			equal(t, "receipt", s.commit(c), aof.Receipt{Parts: first.Parts, Repeated: true})
			s.has("a", "0 1 2 4")
		}
		equal(t, "cursor", first.Parts[2].Cursor, s.records("a")[3].Cursor())
		equal(t, "commit", s.records("b")[0].Commit, aof.CommitRef{Place: 3, Index: 2, Records: 4})
	})
}

func TestAKeyWithOtherContentsIsRefused(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		s.commit(commitOf("k", "a", "1", "2"))
		typed, asked := commitOf("k", "a", "1", "2"), commitOf("k", "a", "1", "2")
		typed.Append[0].Records[1].Type, asked.Request = "t", []byte("12")
		for _, c := range []*aof.Commit{commitOf("k", "a", "12"), commitOf("k", "b", "1", "2"), typed, asked} {
			_, err := s.Commit(t.Context(), c)
			kit.Expect(t, "commit", err, aof.ErrKeyReused)
		}
		s.has("a", "1 2")
	})
}

func TestBadKeysAreRefused(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		keyless := commitOf("", "a", "1")
		keyless.Request = []byte("r")
		for _, c := range []*aof.Commit{commitOf(strings.Repeat("k", aof.MaxIdempotencyKey+1), "a", "1"), keyless} {
			_, err := s.Commit(t.Context(), c)
			kit.Expect(t, "commit", err, aof.ErrInvalid)
		}
		for _, key := range []string{"k", " k", "k\n", `"k"`, "\xff\x00", strings.Repeat("k", aof.MaxIdempotencyKey)} {
			equal(t, key, s.commit(commitOf(key, "a", "1")).Repeated, false)
			equal(t, key, s.commit(commitOf(key, "a", "1")).Repeated, true)
		}
	})
}

func TestARepeatWaitsUntilTheFirstCommitHasReachedItsOwnAck(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		s.add("a", "0")
		s.commit(commitOf("loads the table", "b", "0"))
		s.bucket().SetScript(kit.Away)
		hold := s.disk.HoldSyncs()
		repeat := func(ack aof.Ack) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			c := commitOf("k", "a", "1")
			c.Ack = ack
			_, err := s.Commit(ctx, c)
			return err
		}
		kit.Expect(t, "first", repeat(aof.AckAccepted), nil)
		kit.Expect(t, "accepted", repeat(aof.AckAccepted), nil)
		kit.Expect(t, "not durable", repeat(aof.AckDurable), aof.ErrUnsettled)
		hold.Release()
		kit.Expect(t, "durable", repeat(aof.AckDurable), nil)
		kit.Expect(t, "not uploaded", repeat(aof.AckBucket), aof.ErrUnsettled)
		s.bucket().SetScript(nil)
		kit.PassTime(10 * time.Minute)
		kit.Expect(t, "uploaded", repeat(aof.AckBucket), nil)
		s.has("a", "0 1")
	})
}

func TestAKeyIsRolledBackWithItsRecords(t *testing.T) {
	both(t, withBucket, func(t *testing.T, s *site) {
		s.commit(commitOf("uploaded", "a", "1"))
		kit.Expect(t, "upload", s.store.Upload(t.Context()), nil)
		s.commit(commitOf("lost", "a", "2"))
		s.restore()
		equal(t, "uploaded", s.commit(commitOf("uploaded", "a", "1")).Repeated, true)
		equal(t, "lost", s.commit(commitOf("lost", "a", "2")).Repeated, false)
		s.has("a", "1 2")
	})
}

func TestKeysAreRefusedAtTheLimitAndNeverForgottenEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.MaxKeys = 2
		var offset atomic.Int64
		o.Now = func() time.Time { return time.Now().Round(0).Add(time.Duration(offset.Load())) }
		s := newSite(t, o, false)
		s.commit(commitOf("old", "a", "1"))
		kit.PassTime(30 * time.Minute)
		s.commit(commitOf("new", "a", "2"))
		for _, jump := range []time.Duration{48 * time.Hour, -96 * time.Hour, 48 * time.Hour} {
			offset.Add(int64(jump))
			kit.PassTime(2 * time.Minute)
			_, err := s.Commit(t.Context(), commitOf("third", "a", "3"))
			if kit.Expect(t, "at the limit", err, aof.ErrTooMany); !aof.Retryable(err) {
				t.Errorf("%v is not retryable", err)
			}
			equal(t, "old", s.commit(commitOf("old", "a", "1")).Repeated, true)
		}
		kit.PassTime(26 * time.Minute)
		equal(t, "keys", s.store.Stats().Keys, 1)
		s.open(s.disk.Crash(1))
		equal(t, "new", s.commit(commitOf("new", "a", "2")).Repeated, true)
		equal(t, "expired", s.commit(commitOf("old", "a", "4")).Repeated, false)
		kit.PassTime(30 * time.Minute)
		equal(t, "expired after a restart", s.commit(commitOf("new", "a", "5")).Repeated, false)
	})
}

func TestBatchesHaveKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, aoftest.Small(), false)
		first := &aof.Batch{Records: entries("1", "2"), IdempotencyKey: "first"}
		next := &aof.Batch{Records: entries("3"), IdempotencyKey: "next", ExpectNext: 3}
		for range 2 {
			st, err := s.store.BeginStream(t.Context(), "a", nil, first)
			kit.Expect(t, "begin", err, nil)
			seq, err := st.AppendBatch(t.Context(), next)
			equal(t, "append", fmt.Sprint(seq, err), "3 <nil>")
		}
		_, err := s.store.BeginStream(t.Context(), "a", nil, &aof.Batch{Records: entries("x"), IdempotencyKey: "other"})
		kit.Expect(t, "begin again", err, aof.ErrExists)
		s.open(s.disk.Copy())
		st := kit.Stream(t, s.store, "a")
		seq, err := st.TryAppendBatch(next)
		for blocked := (*aof.WouldBlockError)(nil); errors.As(err, &blocked); seq, err = st.TryAppendBatch(next) {
			<-blocked.Ready()
		}
		equal(t, "try", fmt.Sprint(seq, err), "3 <nil>")
		_, err = st.AppendBatch(t.Context(), &aof.Batch{Records: entries("x"), IdempotencyKey: "late", ExpectNext: 3})
		equal(t, "mismatch", err, &aof.MismatchError{Stream: "a", Expected: 3, Next: 4})
		s.has("a", "1 2 3")
		equal(t, "commit", s.records("a")[0].Commit, aof.CommitRef{})
	})
}

func TestARepeatMayHaveItsHeadersInAnotherOrder(t *testing.T) {
	both(t, aoftest.Small, func(t *testing.T, s *site) {
		a, b := aof.Header{Name: "a"}, aof.Header{Name: "b"}
		for i, headers := range [][]aof.Header{{a, b}, {b, a}} {
			c := commitOf("k", "s", "x")
			c.Append[0].Records[0].Headers = headers
			equal(t, "repeated", s.commit(c).Repeated, i == 1)
		}
	})
}

func TestOnlyAnExplicitKeyAgeShortensTheTimeOfEarlierKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := aoftest.Small()
		o.KeyAge = 24 * time.Hour
		s := newSite(t, o, false)
		s.commit(commitOf("k", "a", "1"))
		for _, age := range []time.Duration{0, 2 * time.Hour} {
			o.KeyAge = age
			s.open(s.disk)
			s.add("a", "2")
			kit.PassTime(90 * time.Minute)
			equal(t, "repeated", s.commit(commitOf("k", "a", "1")).Repeated, age == 0)
		}
	})
}
