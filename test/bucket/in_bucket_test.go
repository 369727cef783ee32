package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// appendAcked appends the stream's next record with AckBucket.
func appendAcked(ctx context.Context, st *aof.Stream) (aof.Seq, error) {
	return st.AppendBatch(ctx, kit.Batch(aof.AckBucket, kit.Padded(st.Bounds().Next, 100)))
}

// restorable returns the last record of the first stream that a restore would bring back at this moment.
func restorable(t *testing.T, bucket *objecttest.Memory) aof.Seq {
	t.Helper()
	r, err := aof.Restore(kit.Ctx, "", bucket.Clone(), &aof.RestoreOptions{DryRun: true})
	if errors.Is(err, aof.ErrNotFound) || err == nil && len(r.Streams) == 0 {
		return 0
	}
	kit.Expect(t, "restore", err, nil)
	return r.Streams[0].Last
}

// expectOnlyHere fails unless err says that record seq is durable and not in the bucket, for a reason.
func expectOnlyHere(t *testing.T, err error, seq aof.Seq, reason error) {
	t.Helper()
	var u *aof.UnsettledError
	if !errors.As(err, &u) || !u.Durable || u.Last != seq || !errors.Is(err, reason) || aof.Retryable(err) {
		t.Fatalf("got %v; want record %d durable here, and %v", err, seq, reason)
	}
}

// expectHeld fails unless the reader waits. It returns the channel to wait for.
func expectHeld(t *testing.T, r *aof.Reader) <-chan struct{} {
	t.Helper()
	_, err := kit.TryNext(r)
	return kit.Blocked(t, err, aof.BlockTail).Ready()
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(kit.Ctx, d)
	t.Cleanup(cancel)
	return ctx
}

// The bucket loses answers, and applies puts late or twice. Packs are merged, and the store loses power now and then.
// At no moment is a record acknowledged, or given to a reader, that a restore would not bring back.
func TestNoTakeoverTakesBackWhatIsSaidToBeInTheBucket(t *testing.T) {
	faults := []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Late, objecttest.Twice}
	for seed := range uint64(testsize.Pick(t, 4, 60)) {
		kit.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d := aoftest.NewDisk(t)
			s := openMerging(t, d, o)
			st, acked := kit.Create(t, s, "s"), 0
			bucket.SetScript(objecttest.Random(seed, 6, faults...))
			for i := range 30 {
				seq, err := appendAcked(within(t, time.Duration(1+i%7*i%5)*400*time.Millisecond), st)
				if err == nil {
					acked++
				} else {
					expectOnlyHere(t, err, seq, context.DeadlineExceeded)
					seq = 0
				}
				if i%10 == 9 {
					d, bucket = kit.BothNow(d, bucket, seed)
					kit.Expect(t, "close", s.Close(), nil)
					o.Cold = bucket
					s = openMerging(t, d, o)
					st = kit.Stream(t, s, "s")
				}
				read := kit.Read(t, st, aof.ReaderOptions{InBucket: true, ToNewest: true})
				if has := restorable(t, bucket); seq > has || aof.Seq(len(read)) > has || aof.Seq(len(read)) < seq {
					t.Fatalf("record %d is acknowledged and %d are read; a restore ends with %d", seq, len(read), has)
				}
				if i%10 == 9 {
					bucket.SetScript(objecttest.Random(seed+uint64(i), 6, faults...))
				}
			}
			bucket.SetScript(nil)
			kit.Expect(t, "wait", st.WaitInBucket(kit.Ctx, 30), nil)
			kit.Expect(t, "close", s.Close(), nil)
			if expectRestored(t, o, 30); acked == 0 {
				t.Error("no append was acknowledged")
			}
		})
	}
}

func TestAnObjectCountsOnlyOnceTheHeadNamesIt(t *testing.T) {
	for _, restart := range []bool{false, true} {
		kit.Run(t, fmt.Sprint("restart ", restart), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			_, err := appendAcked(kit.Ctx, st)
			kit.Expect(t, "append", err, nil)
			bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
				if isTail(r.Key) && r.Op == objecttest.Put {
					return objecttest.Fault{Kind: objecttest.Deny}
				}
				return kit.Fails(objecttest.Put, "owner", refused)(r)
			})
			_, err = appendAcked(within(t, time.Minute), st)
			expectOnlyHere(t, err, 2, aof.ErrUnavailable)
			if n := len(keysOf(bucket, "packs/")); n != 2 {
				t.Fatalf("the bucket has %d packs", n)
			}
			if restart {
				s, st = kit.Reopen(t, d, s, o)
			}
			kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{InBucket: true, ToNewest: true}), 1, 1)
			if n := s.Stats().OnlyHere.Records; n != 1 {
				t.Errorf("%d records are only here", n)
			}
			kit.Expect(t, "the first record", st.WaitInBucket(kit.Ctx, 1), nil)
			expectOnlyHere(t, st.WaitInBucket(within(t, time.Minute), 2), 2, context.DeadlineExceeded)
			bucket.SetScript(nil)
			kit.Expect(t, "the second record", st.WaitInBucket(kit.Ctx, 2), nil)
			expectRestored(t, o, 2)
		})
	}
}

func TestAppendsShareAnUploadEachSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.HotFileSize = 1 << 20
		s := aoftest.Memory(t, o)
		bucket.SetScript(kit.Slow(30 * time.Millisecond))
		began := time.Now()
		var clients sync.WaitGroup
		for i := range 50 {
			clients.Go(func() {
				<-time.After(time.Duration(i) * 7 * time.Millisecond)
				st, err := s.BeginStream(kit.Ctx, kit.StreamName(i), nil, kit.Batch(aof.AckBucket, kit.Padded(1, 0)))
				if err == nil && len(kit.Read(t, st, aof.ReaderOptions{InBucket: true, ToNewest: true})) != 1 {
					t.Error("a stream was begun, and its record is not in the bucket")
				}
				for n := 0; n < 4 && err == nil; n++ {
					_, err = appendAcked(kit.Ctx, st)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
		took, packs := time.Since(began), len(keysOf(bucket, "packs/"))
		if took > 6*time.Second || packs > int(took/time.Second)+1 {
			t.Errorf("five appends of each of 50 clients took %v of virtual time, and %d packs", took, packs)
		}
	})
}

func TestAWaitForTheBucketEndsWithItsReason(t *testing.T) {
	for name, row := range map[string]struct {
		then func(*testing.T, *aof.Store, *aoftest.Disk, *objecttest.Memory)
		want error
	}{
		"the bucket stays away": {func(*testing.T, *aof.Store, *aoftest.Disk, *objecttest.Memory) {}, aof.ErrUnavailable},
		"the store is closed": {func(t *testing.T, s *aof.Store, _ *aoftest.Disk, _ *objecttest.Memory) {
			kit.Expect(t, "close", s.Close(), nil)
		}, aof.ErrClosed},
		"another store takes the bucket": {func(t *testing.T, _ *aof.Store, _ *aoftest.Disk, b *objecttest.Memory) {
			b.SetScript(nil)
			kit.Restored(t, b)
		}, aof.ErrFenced},
		"the record is damaged": {func(_ *testing.T, s *aof.Store, d *aoftest.Disk, b *objecttest.Memory) {
			flip(d, s, "the third")
			b.SetScript(nil)
		}, aof.ErrCorrupt},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			upload(t, s, 1, 100)
			bucket.SetScript(kit.Away)
			_, err := appendAcked(within(t, time.Minute), st) // its pack holds up the next upload
			expectOnlyHere(t, err, 2, context.DeadlineExceeded)
			ended := make(chan error)
			go func() {
				seq, err := st.AppendBatch(within(t, time.Hour), kit.Batch(aof.AckBucket, []byte("the third")))
				if seq != 3 {
					t.Errorf("the seq is %d", seq)
				}
				ended <- err
			}()
			synctest.Wait()
			row.then(t, s, d, bucket)
			expectOnlyHere(t, <-ended, 3, row.want)
			switch seq, err := appendAcked(within(t, time.Minute), st); {
			case errors.Is(row.want, aof.ErrCorrupt):
				kit.Expect(t, "the next append", err, nil)
			case !errors.Is(err, row.want), seq != 0 && !errors.Is(err, aof.ErrUnavailable):
				t.Errorf("the next append: %d, %v", seq, err)
			}
		})
	}
}

func TestARecordThatIsGoneCountsOnceTheBucketKnows(t *testing.T) {
	for name, remove := range map[string]func(*aof.Stream) error{
		"trimmed": func(st *aof.Stream) error { return st.TrimBefore(kit.Ctx, 3) },
		"deleted": func(st *aof.Stream) error { return st.Delete(kit.Ctx) },
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			_, s, st := kit.Active(t, o)
			upload(t, s, 1, 100)
			bucket.SetScript(kit.Away)
			kit.Fill(t, st, 1, 100)
			kit.Expect(t, "remove", remove(st), nil)
			expectOnlyHere(t, st.WaitInBucket(within(t, time.Minute), 2), 2, context.DeadlineExceeded)
			bucket.SetScript(nil)
			kit.Expect(t, "wait", st.WaitInBucket(kit.Ctx, 2), nil)
			if streams := kit.DryRestored(t, bucket).Streams; len(streams) > 0 && streams[0].First != 3 {
				t.Errorf("a restore would give the seq again: %+v", streams)
			}
		})
	}
}

func TestReadersWaitForTheBucketAndAskForNoUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, st := kit.Active(t, o)
		upload(t, s, 3, 100)
		kit.Fill(t, st, 2, 100)
		r := kit.Reader(t, st, aof.ReaderOptions{InBucket: true, Last: 2})
		all, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{InBucket: true})
		kit.Expect(t, "reader", err, nil)
		defer all.Close()
		expectNext := func(first, last aof.Seq) {
			t.Helper()
			for want := first; want <= last; want++ {
				if rec, err := all.Next(kit.Ctx); err != nil || rec.Seq != want {
					t.Fatalf("got %d, %v; want %d", rec.Seq, err, want)
				}
			}
			_, err := all.Next(within(t, time.Hour))
			kit.Expect(t, "the next of all streams", err, context.DeadlineExceeded)
		}
		kit.ExpectSeqs(t, readTo(t, r, 3), 2, 3)
		ready := expectHeld(t, r)
		expectNext(1, 3)
		if newest, err := st.InBucket(kit.Ctx); newest != 3 || err != nil || r.Buffered() {
			t.Fatalf("in the bucket: %d, %v; buffered: %v", newest, err, r.Buffered())
		}
		ends, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{InBucket: true, ToNewest: true, After: all.Position()})
		kit.Expect(t, "reader", err, nil)
		defer ends.Close()
		if _, err = ends.Next(kit.Ctx); !errors.Is(err, io.EOF) || ends.Position() != all.Position() {
			t.Fatalf("a reader with an end: %v at %v", err, ends.Position())
		}

		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		<-ready
		kit.ExpectSeqs(t, readTo(t, r, 5), 4, 5)
		expectNext(4, 5)

		kit.Fill(t, st, 1, 100)
		ready = expectHeld(t, r)
		kit.Restored(t, bucket)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrFenced)
		<-ready
		kit.Expect(t, "next", nextErr(r), aof.ErrFenced)
	})
}

func TestTheBucketIsBehindByUploadEveryAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, st := kit.Active(t, o)
		kit.Fill(t, st, 1, 100)
		o.UploadEvery = time.Minute
		s, st = kit.Reopen(t, d, s, o)
		expectAfter := func(what string, wait time.Duration, want aof.Seq) {
			t.Helper()
			if kit.PassTime(wait); restorable(t, bucket) != want {
				t.Fatalf("%s: the bucket ends with %d, want %d", what, restorable(t, bucket), want)
			}
		}
		expectAfter("a record of the last life", time.Second, 1)
		kit.Fill(t, st, 1, 100)
		expectAfter("before the time", 58*time.Second, 1)
		expectAfter("after the time", 2*time.Second, 2)

		requests := bucket.Requests()
		kit.PassTime(24 * time.Hour)
		expectRequests(t, bucket, requests)
		kit.Fill(t, st, 1, 100)
		expectAfter("after a rest", time.Second, 3)

		bucket.SetScript(kit.Away)
		kit.Fill(t, st, 1, 100)
		kit.PassTime(time.Hour)
		bucket.SetScript(nil)
		expectAfter("after an outage", 3*time.Minute, 4)
		kit.Create(t, s, "t")
		if kit.PassTime(time.Second); len(kit.DryRestored(t, bucket).Streams) != 2 {
			t.Error("a stream that is created after a rest is not shipped")
		}

		s, _ = kit.Reopen(t, d, s, o)
		kit.PassTime(time.Hour) // packs take the place of the last life's tail
		requests = bucket.Requests()
		kit.Reopen(t, d, s, o)
		kit.PassTime(time.Hour)
		if more := bucket.Requests().Total() - requests.Total(); more > 2 {
			t.Errorf("a life without appends has sent %d requests", more)
		}
	})
}

func TestPromisesOfABucketNeedOne(t *testing.T) {
	d, s, st := kit.Active(t, aoftest.Small())
	kit.Fill(t, st, 1, 100)
	opens := func(o aof.Options) error { _, err := o.Effective(); return err }
	_, acked := appendAcked(kit.Ctx, st)
	_, begun := s.BeginStream(kit.Ctx, "t", nil, kit.Batch(aof.AckBucket, nil))
	_, newest := st.InBucket(kit.Ctx)
	_, one := st.Reader(aof.ReaderOptions{InBucket: true})
	_, all := s.Reader(kit.Ctx, aof.StoreReaderOptions{InBucket: true})
	_, viewed := d.Inspect(nil).Reader("s", aof.ReaderOptions{InBucket: true})
	bucket := objecttest.NewMemory()
	for says, errs := range map[string][]error{
		"needs a bucket":    {acked, begun, newest, one, all, st.WaitInBucket(kit.Ctx, 1)},
		"a view":            {viewed},
		"no bucket":         {opens(aof.Options{UploadEvery: time.Second})},
		"leave out HotOnly": {opens(aof.Options{UploadEvery: time.Second, Cold: bucket, HotOnly: true})},
		"5*time.Second":     {opens(aof.Options{UploadEvery: 5, Cold: bucket})},
		"negative":          {opens(aof.Options{UploadEvery: -time.Second, Cold: bucket})},
	} {
		for i, err := range errs {
			kit.ExpectSays(t, fmt.Sprint(says, " ", i), err, aof.ErrInvalid, says)
		}
	}
	if next, names := st.Bounds().Next, kit.StreamNames(s); next != 2 || len(names) != 1 {
		t.Errorf("a refused append had an effect: next is %d, streams %q", next, names)
	}
}

// The reader ends before its first record. The next one must not begin with the oldest, nor with a record left out.
func TestAReaderOfAllStreamsKeepsItsBeginningWhileItIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, o := kit.WithBucket()
		_, s, st := kit.Active(t, o)
		_, err := appendAcked(kit.Ctx, st)
		kit.Expect(t, "append", err, nil)
		since := <-time.After(time.Second)
		_, err = st.Append(kit.Ctx, []byte("two"), []byte("three"))
		kit.Expect(t, "append", err, nil)
		for want, o := range map[uint64]aof.StoreReaderOptions{1: {FromTime: since}, 2: {Last: 1}} {
			o.InBucket, o.ToNewest = true, true
			r, err := s.Reader(kit.Ctx, o)
			kit.Expect(t, "reader", err, nil)
			if _, err := r.Next(kit.Ctx); !errors.Is(err, io.EOF) || r.Position().Place != want {
				t.Errorf("%+v: %v at place %d", o, err, r.Position().Place)
			}
			kit.Expect(t, "close", r.Close(), nil)
		}
	})
}
