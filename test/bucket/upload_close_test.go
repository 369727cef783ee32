package bucket_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

func TestCloseUploadsTheBacklog(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"as packs", "into the tail", "of an earlier run"} {
		kit.Run(t, how, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			o.UploadOnClose = how != "of an earlier run"
			failures := kit.Events(o, aof.EventFailed)
			d, s, st := kit.Active(t, o)
			if how == "into the tail" {
				kit.Fill(t, st, 1, 100)
				kit.Expect(t, "wait", st.WaitInBucket(kit.Ctx, st.Bounds().Durable), nil)
			}
			kit.Fill(t, st, 5, 100)
			last := st.Bounds().Durable
			kit.Expect(t, "close", s.Close(), nil)
			if !o.UploadOnClose {
				expectKeys(t, bucket, nil)
				o.UploadOnClose = true
				kit.Expect(t, "close again", d.Open(o).Close(), nil)
			}
			r := kit.DryRestored(t, bucket)
			if r.Streams[0].Last != last || (r.FromTail > 0) != (how == "into the tail") || len(failures()) > 0 {
				t.Errorf("of %d records, the bucket has %+v, after %+v", last, r, failures())
			}
		})
	}
}

func TestCloseSaysHowManyRecordsRemainOnTheDisk(t *testing.T) {
	t.Parallel()
	for _, lease := range []time.Duration{0, time.Hour} {
		kit.Run(t, lease.String(), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			o.UploadOnClose, o.Lease = true, lease
			failures := kit.Events(o, aof.EventFailed)
			_, s, st := kit.Active(t, o)
			upload(t, s, 3, 100)
			bucket.SetScript(kit.Slow(time.Hour))
			kit.Fill(t, st, 7, 100)
			began := time.Now()
			kit.Expect(t, "close", s.Close(), nil)
			said := slices.ContainsFunc(failures(), func(e aof.Event) bool {
				return e.Err != nil && strings.Contains(e.Detail, "only on this disk: 7;")
			})
			if !said || time.Since(began) > 2*aof.DefaultCloseTimeout {
				t.Errorf("after %v: %+v", time.Since(began), failures())
			}
		})
	}
}

func TestClosingACopyThatWasOnlyReadLeavesTheBucketAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, st := kit.Active(t, o)
		upload(t, s, 3, 100)
		kit.Fill(t, st, 2, 100)
		kit.Expect(t, "close", s.Close(), nil)
		puts := bucket.Requests()[objecttest.Put]
		o.UploadOnClose = true
		kit.Expect(t, "close the copy", d.Copy().Open(o).Close(), nil)
		if more := bucket.Requests()[objecttest.Put] - puts; more > 0 {
			t.Errorf("the copy has made %d puts", more)
		}
	})
}
