package aofclient_test

import (
	"testing"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aofclient"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// restoreFrom replaces the server's store with one that is restored from a copy of the bucket.
func (s *site) restoreFrom(bucket *objecttest.Memory) {
	bucket = bucket.Clone()
	bucket.SetScript(nil)
	disk, _ := kit.Restored(s.t, bucket)
	s.store = disk.Open(&aof.Options{Cold: bucket})
	s.restart(s.store)
}

func TestAWaitNeverConfirmsASeqThatWasGivenToAnotherRecord(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		ack    aof.Ack
		commit bool
		want   error
	}{
		{aof.AckDurable, false, aof.ErrDiverged},
		{aof.AckDurable, true, aof.ErrDiverged},
		{aof.AckAccepted, false, aof.ErrClosed},
	} {
		withBucket(t, aofclient.Options{}, func(s *site, b *objecttest.Memory, c *aofclient.Client) {
			t, ctx, x := s.t, s.t.Context(), c.Stream("x")
			_, err := x.AppendBatch(ctx, kit.Batch(aof.AckBucket, []byte("two")))
			check(t, err)
			b.SetScript(kit.Away)
			if three := kit.Batch(row.ack, []byte("three")); row.commit {
				_, err = c.Commit(ctx, &aof.Commit{Append: []aof.Part{{Stream: "x", Records: three.Records}}})
			} else {
				_, err = x.AppendBatch(ctx, three)
			}
			check(t, err)
			s.restoreFrom(b)
			acknowledge(s, "another")
			is(t, x.WaitInBucket(ctx, 3), row.want)
			is(t, x.WaitInBucket(ctx, 3), row.want)
			check(t, x.WaitInBucket(ctx, 2)) // this record has survived
		})
	}
}

func TestASeqThatTheClientGotTwiceIsFirstReportedAsLost(t *testing.T) {
	t.Parallel()
	withBucket(t, aofclient.Options{}, func(s *site, b *objecttest.Memory, c *aofclient.Client) {
		t, ctx, x := s.t, s.t.Context(), c.Stream("x")
		b.SetScript(kit.Away)
		for _, text := range []string{"lost", "two"} {
			seq, err := x.Append(ctx, []byte(text))
			check(t, err)
			if equal(t, seq, 2); text == "lost" {
				s.restoreFrom(b)
			}
		}
		is(t, x.WaitInBucket(ctx, 2), aof.ErrDiverged)
		check(t, x.WaitInBucket(ctx, 2))
	})
}

func TestAWaitConfirmsADurableRecordAfterARestart(t *testing.T) {
	t.Parallel()
	withBucket(t, aofclient.Options{}, func(s *site, _ *objecttest.Memory, c *aofclient.Client) {
		seq, err := c.Stream("x").Append(s.t.Context(), []byte("two"))
		check(s.t, err)
		s.restart(s.store)
		check(s.t, c.Stream("x").WaitInBucket(s.t.Context(), seq))
	})
}
