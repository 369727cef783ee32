package aof_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
)

// What was trimmed, deleted and limited before an Upload is so after a restore, also where no record came since the last one.
// Where nothing was decided Upload sends nothing.
func TestUploadTellsOfEveryDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := active(t, cold(bucket))
		fill(t, st, 10, 100)
		fill(t, create(t, s, "gone"), 10, 100)
		expect(t, "upload", s.Upload(ctx), nil)

		limits := aof.Retention{MaxRecords: 8}
		expect(t, "trim", st.TrimBefore(ctx, 5), nil)
		expect(t, "limit", st.SetRetention(ctx, &limits), nil)
		expect(t, "delete", s.DeleteStream(ctx, "gone"), nil)
		create(t, s, "empty")
		expect(t, "upload", s.Upload(ctx), nil)

		before := bucket.Requests()
		expect(t, "upload", s.Upload(ctx), nil)
		if now := bucket.Requests(); now != before {
			t.Errorf("nothing has changed, and the requests are %v, then %v", before, now)
		}
		expect(t, "close", s.Close(), nil)

		d, _ := restored(t, bucket)
		s = d.Open(cold(bucket))
		st = stream(t, s, "s")
		if got, own := st.Retention(); !slices.Equal(streamNames(s), []string{"empty", "s"}) || st.Bounds().First != 5 || !own || got != limits {
			t.Errorf("restored: %q, %+v, %+v %v", streamNames(s), st.Bounds(), got, own)
		}
	})
}

// Without an Upload the bucket knows within a minute, by one request for all that was decided.
func TestTheBucketIsToldOfStreamsWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := active(t, cold(bucket))
		fill(t, st, 10, 100)
		expect(t, "upload", s.Upload(ctx), nil)
		before := bucket.Requests()
		for first := aof.Seq(2); first < 7; first++ {
			expect(t, "trim", st.TrimBefore(ctx, first), nil)
		}
		create(t, s, "empty")
		<-time.After(time.Hour)
		synctest.Wait()
		told := bucket.Requests()
		if before[objecttest.Put]++; told != before {
			t.Errorf("the requests are %v, not %v", told, before)
		}
		expect(t, "close", s.Close(), nil)
		d, _ := restored(t, bucket)
		s = d.Open(cold(bucket))
		if first := stream(t, s, "s").Bounds().First; first != 6 || !slices.Equal(streamNames(s), []string{"empty", "s"}) {
			t.Errorf("restored: %q, first %d", streamNames(s), first)
		}
	})
}

// Also of what is decided in a store in which nothing else happens.
func TestTheBucketIsToldBesideAnIdleStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := active(t, cold(bucket))
		fill(t, st, 10, 100)
		expect(t, "upload", s.Upload(ctx), nil)
		want := bucket.Requests()
		for first := aof.Seq(2); first < 7; first++ {
			<-time.After(time.Hour)
			expect(t, "trim", st.TrimBefore(ctx, first), nil)
			<-time.After(2 * time.Minute)
			synctest.Wait()
			want[objecttest.Put]++
			if got := bucket.Requests(); got != want {
				t.Errorf("trimmed to %d: the requests are %v, not %v", first, got, want)
			}
		}
	})
}

func streamNames(s *aof.Store) []string { return slices.Sorted(maps.Keys(maps.Collect(s.Streams()))) }

// An Upload ends although there is always more to be uploaded, and what was appended before it can be restored.
func TestUploadDoesNotWaitForWhatComesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := active(t, cold(bucket))
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if r.Op == objecttest.Put {
				return objecttest.Fault{Delay: time.Second}
			}
			return objecttest.Fault{}
		})
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for {
				select {
				case <-stop:
					return
				default:
					fill(t, st, 10, 800) // waits for room, which comes with each upload
				}
			}
		}()
		<-time.After(time.Minute)
		before := st.Bounds().Durable
		ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
		defer cancel()
		expect(t, "upload", s.Upload(ctx), nil)
		close(stop)
		<-stopped
		d, _ := restored(t, bucket)
		s = d.Open(cold(bucket))
		if last := stream(t, s, "s").Bounds().Durable; last < before {
			t.Errorf("restored up to %d, and %d had been appended before the upload", last, before)
		}
	})
}

// A pack that is damaged before it was uploaded keeps nothing else from the bucket, not what lies in the open file either.
func TestDamageKeepsNothingElseFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := active(t, aoftest.Small())
		for s.Stats().Recycled < 2 {
			fill(t, st, 20, 700)
			synctest.Wait()
		}
		p := s.Packs()[0]
		expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		d.FlipBit(p.Path, 8*p.Bytes/2)
		bucket := objecttest.NewMemory()
		s = d.Open(cold(bucket))
		st = stream(t, s, "s")
		fill(t, st, 1, 10)
		for range 2 {
			expect(t, "upload", s.Upload(ctx), aof.ErrCorrupt)
		}
		d, _ = restored(t, bucket)
		d.ExpectDamage()
		last := st.Bounds().Durable
		expectSeqs(t, read(t, stream(t, d.Open(cold(bucket)), "s"), aof.ReaderOptions{From: p.Runs[0].Last + 1}), p.Runs[0].Last+1, last)
	})
}

// Who gives up sealing is told no more than that: it leaves nobody's records in doubt.
func TestSealLeavesNothingInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := active(t, aoftest.Small())
		fill(t, st, 1, 800)
		synctest.Wait()
		hold := d.HoldSyncs()
		ending, stop := context.WithTimeout(ctx, time.Second)
		defer stop()
		err := s.Seal(ending)
		if expect(t, "seal", err, context.DeadlineExceeded); errors.Is(err, aof.ErrUnsettled) {
			t.Errorf("seal: %v", err)
		}
		hold.Release()
		expect(t, "seal again", s.Seal(ctx), nil)
	})
}

// A bucket that refuses every put is in trouble, however often somebody has that tried again, and although it can be read.
func TestABucketThatTakesNothingIsInTrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := active(t, cold(bucket))
		fill(t, st, 10, 100)
		expect(t, "upload", s.Upload(ctx), nil)
		for _, fault := range []objecttest.Kind{objecttest.Refuse, objecttest.Deny} {
			bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
				if r.Op == objecttest.Put {
					f.Kind = fault
				}
				return f
			})
			fill(t, st, 10, 100)
			well := 0
			for i := range 60 {
				soon, cancel := context.WithTimeout(ctx, time.Second)
				_ = s.Upload(soon) // as `upload_every = "1s"` does
				cancel()
				expect(t, "check", ignoreAway(s.CheckBucket(ctx)), nil)
				if i > 30 && s.Stats().UploadErr == nil {
					well++
				}
			}
			if well > 0 {
				t.Errorf("%v: %d of 30 times all was well", fault, well)
			}
			bucket.SetScript(nil)
			<-time.After(2 * time.Minute)
			expect(t, "upload", s.Upload(ctx), nil)
			expect(t, "trouble", s.Stats().UploadErr, nil)
		}
	})
}

func ignoreAway(err error) error {
	if errors.Is(err, aof.ErrUnavailable) {
		return nil
	}
	return err
}

// Each kind of request can fail alone. That another kind works does not clear its error, and that it fails keeps no other kind from working.
func TestWhatABucketCanDoIsJudgedApart(t *testing.T) {
	for op, failed := range map[objecttest.Op]int{objecttest.Put: 0, objecttest.Get: 1, objecttest.List: 2, objecttest.Delete: 3} {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			_, s, st := active(t, cold(bucket))
			use := func(name string) (errs [4]error) {
				fill(t, create(t, s, name), 10, 100)
				for range 12 { // more failures than make a bucket count as away
					_ = s.Upload(ctx)
				}
				_, _ = s.Verify(ctx, aof.VerifyOptions{Cold: true})
				_, _ = s.MissingObjects(ctx)
				expect(t, "delete", s.DeleteStream(ctx, name), nil)
				_ = s.Upload(ctx)
				<-time.After(10 * time.Minute)
				synctest.Wait()
				now := s.Stats()
				return [4]error{now.UploadErr, now.ReadErr, now.ListErr, now.EraseErr}
			}
			fill(t, st, 10, 100)
			expect(t, "upload", s.Upload(ctx), nil)
			bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
				if r.Op == op && (op == objecttest.Put || strings.HasPrefix(r.Key, "packs/")) {
					f.Kind = objecttest.Deny
				}
				return f
			})
			for i, err := range use("first") {
				if (err != nil) != (i == failed) {
					t.Errorf("%v is denied, and error %d is %v", op, i, err)
				}
			}
			bucket.SetScript(nil)
			if errs := use("second"); errs != [4]error{} {
				t.Errorf("%v is allowed again: %v", op, errs)
			}
		})
	}
}
