package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// expectNotKept fails if record seq is said to be in the bucket, or is given to a reader with InBucket.
func expectNotKept(t *testing.T, st *aof.Stream, seq aof.Seq) {
	t.Helper()
	if st.WaitInBucket(within(t, time.Minute), seq) == nil {
		t.Errorf("record %d is acknowledged", seq)
	}
	r := kit.Reader(t, st, aof.ReaderOptions{InBucket: true})
	for _, from := range []aof.Seq{seq + 1, seq - 1} { // its neighbours must not open the gate
		if r.Seek(from) == nil {
			_, _ = r.Next(within(t, time.Second))
		}
	}
	kit.Expect(t, "seek", r.Seek(seq), nil)
	if _, err := r.Next(within(t, time.Minute)); err == nil {
		t.Errorf("record %d is read", seq)
	}
}

// flip damages the record with a text in its hot file.
func flip(d *aoftest.Disk, s *aof.Store, text string) (undo func()) {
	d.ExpectDamage()
	for _, f := range s.Files() {
		if at := bytes.Index(d.Read(f.Path), []byte(text)); at >= 0 {
			undo = func() { d.FlipBit(f.Path, int64(at)*8) }
			undo()
		}
	}
	return undo
}

// The second of three records is damaged when its file is cut. The pack is uploaded without it.
func TestARecordThatItsObjectLacksIsNotInTheBucket(t *testing.T) {
	for _, refuses := range []string{"packs/", "owner"} {
		kit.Run(t, refuses, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			kit.Fill(t, st, 3, 100)
			backup, bo := kit.BackupInto(t, func() {})
			_, err := s.Backup(kit.Ctx, backup.Path(), bo)
			kit.Expect(t, "backup", err, nil)
			undo := flip(d, s, kit.Text(2))
			expectOnlyHere(t, st.WaitInBucket(kit.Ctx, 2), 2, aof.ErrCorrupt)
			kit.Expect(t, "the third record", st.WaitInBucket(kit.Ctx, 3), nil)
			r := kit.Reader(t, st, aof.ReaderOptions{InBucket: true, From: 2})
			kit.Expect(t, "a reader at the damage", nextErr(r), aof.ErrCorrupt)
			kit.ExpectSeqs(t, readTo(t, r, 3), 3, 3)

			bucket.SetScript(kit.Fails(objecttest.Put, refuses, refused))
			undo() // the disk reads it right again
			expectNotKept(t, st, 2)
			_, _ = s.Mend(within(t, time.Hour), backup.Inspect(nil), aof.VerifyOptions{})
			expectNone(t, "missing records", s.Missing())
			expectNotKept(t, st, 2)
			kit.Expect(t, "the third record, during the mending", st.WaitInBucket(kit.Ctx, 3), nil)
			bucket.SetScript(nil)
			kit.Expect(t, "the mended record", st.WaitInBucket(kit.Ctx, 2), nil)
			expectRestored(t, o, 3)
		})
	}
}

func TestAckBucketAnswersForItsWholeBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.UploadEvery = time.Hour
		d, s, st := kit.Active(t, o)
		_, err := appendAcked(within(t, 2*time.Second), st)
		kit.Expect(t, "an append does not wait for UploadEvery", err, nil)
		bucket.SetScript(kit.Slow(time.Second))
		_, err = appendAcked(within(t, time.Millisecond), st) // the next batch waits for this put
		expectOnlyHere(t, err, 2, context.DeadlineExceeded)
		ended := make(chan error)
		go func() {
			_, err := st.AppendBatch(kit.Ctx, kit.Batch(aof.AckBucket, []byte("a"), []byte("the middle"), []byte("c")))
			ended <- err
		}()
		synctest.Wait()
		flip(d, s, "the middle")
		expectOnlyHere(t, <-ended, 5, aof.ErrCorrupt)
		if _, err = appendAcked(kit.Ctx, st); err != nil || len(tailOf(bucket)) == 0 {
			t.Errorf("behind the damage: %v, with a tail of %v", err, tailOf(bucket))
		}
	})
}

func TestAnObjectThatWasLostDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st, _ := kit.Frozen(t, kit.Cold(bucket))
		d.ExpectDamage()
		kit.Expect(t, "delete", bucket.Delete(kit.Ctx, s.Packs()[0].Key), nil)
		kit.Expect(t, "read", nextErr(kit.Reader(t, st, aof.ReaderOptions{InBucket: true})), aof.ErrCorrupt)
		expectOnlyHere(t, st.WaitInBucket(kit.Ctx, 1), 1, aof.ErrCorrupt)
	})
}

func TestMergesTakeNoRecordOutOfTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d := aoftest.NewDisk(t)
		s := openMerging(t, d, o)
		st := kit.Create(t, s, "s")
		defer func() { _ = s.Close() }()
		first := s
		merged := func() bool {
			return slices.ContainsFunc(first.Packs(), func(p aof.PackInfo) bool { return p.OldestFile != p.File })
		}
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if r.Op == objecttest.Put && isPack(r.Key) && merged() {
				return refused
			}
			return objecttest.Fault{}
		})
		for !merged() {
			kit.Fill(t, st, 1, 100)
			_ = s.Upload(kit.Ctx)
			kit.PassTime(time.Minute)
		}
		kit.Create(t, s, "t")
		kit.PassTime(10 * time.Minute) // the head tells of the new stream, and of the merge
		last := restorable(t, bucket)
		if last < 4 || s.Packs()[0].Key != "" {
			t.Fatalf("%d records are in the bucket, and no merged pack waits for its upload", last)
		}
		for range 2 {
			kit.ExpectSeqs(t, kit.Read(t, st, aof.ReaderOptions{InBucket: true, ToNewest: true}), 1, last)
			kit.Expect(t, "close", s.Close(), nil)
			s = openMerging(t, d, o)
			st = kit.Stream(t, s, "s")
		}
	})
}

func TestAReaderThatWaitsForTheBucketHearsWhyNothingComes(t *testing.T) {
	for want, then := range map[error]func(*aoftest.Disk, *aof.Store, *aof.Stream){
		aof.ErrTrimmed:  func(_ *aoftest.Disk, _ *aof.Store, st *aof.Stream) { _ = st.TrimBefore(kit.Ctx, 3) },
		aof.ErrNotFound: func(_ *aoftest.Disk, _ *aof.Store, st *aof.Stream) { _ = st.Delete(kit.Ctx) },
		aof.ErrClosed:   func(_ *aoftest.Disk, s *aof.Store, _ *aof.Stream) { _ = s.Close() },
		aof.ErrReadOnly: func(d *aoftest.Disk, _ *aof.Store, st *aof.Stream) {
			d.FailSyncs(1000)
			_, _ = st.Append(kit.Ctx, nil)
		},
	} {
		kit.Run(t, want.Error(), func(t *testing.T) {
			_, o := kit.WithBucket()
			d, s, st := kit.Active(t, o)
			kit.Fill(t, st, 3, 100)
			r := kit.Reader(t, st, aof.ReaderOptions{InBucket: true})
			all, err := s.Reader(kit.Ctx, aof.StoreReaderOptions{InBucket: true})
			kit.Expect(t, "reader", err, nil)
			defer all.Close()
			_, err = all.Next(within(t, time.Second)) // it holds the first record
			kit.Expect(t, "next", err, context.DeadlineExceeded)
			ready := expectHeld(t, r)
			then(d, s, st)
			<-ready
			kit.Expect(t, "the reader of the stream", nextErr(r), want)
			if _ = s.Upload(kit.Ctx); errors.Is(want, aof.ErrNotFound) {
				want = context.DeadlineExceeded // this reader passes over deleted streams
			}
			_, err = all.Next(within(t, time.Second))
			kit.Expect(t, "the reader of all streams", err, want)
			_ = s.Close() // a read-only store reports its failure
		})
	}
}

func TestUploadEveryDoesNotPressABucketInVain(t *testing.T) {
	kit.Run(t, "a pack cannot be read", func(t *testing.T) {
		d, packs := packedHere(t)
		d.ExpectDamage()
		bucket, o := kit.WithBucket()
		o.UploadEvery = time.Second
		bucket.SetScript(kit.Away)
		_, st := kit.Open(t, d, o)
		d.Fail(func(_, name string) bool { return strings.HasSuffix(name, packs[0].Path) })
		defer d.Fail(nil)
		bucket.SetScript(nil)
		kit.PassTime(5 * time.Minute)
		requests := bucket.Requests()
		kit.PassTime(10 * time.Minute)
		expectRequests(t, bucket, requests)
		_, err := kit.Reader(t, st, aof.ReaderOptions{InBucket: true}).Next(within(t, time.Minute))
		if err == nil || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a reader at that pack: %v", err)
		}
	})
	kit.Run(t, "puts are refused", func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.UploadEvery = time.Second
		bucket.SetScript(kit.Fails(objecttest.Put, "packs/", refused))
		_, _, st := kit.Active(t, o)
		kit.Fill(t, st, 1, 100)
		if kit.PassTime(time.Hour); bucket.Requests()[objecttest.Put] > 3600 {
			t.Errorf("%d puts in an hour", bucket.Requests()[objecttest.Put])
		}
	})
}

// A new bucket knows of all packs before it has their objects.
func TestANewBucketHasOnlyWhatWasUploadedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, o := kit.WithBucket()
		d, s, _ := kit.Active(t, o)
		upload(t, s, 1, 100)
		upload(t, s, 1, 100)
		bucket := objecttest.NewMemory()
		bucket.SetScript(kit.Fails(objecttest.Put, "packs/", refused))
		o.Cold, o.NewBucket = bucket, true
		_, st := kit.Reopen(t, d, s, o)
		expectNotKept(t, st, 2)
		bucket.SetScript(nil)
		kit.Expect(t, "wait", st.WaitInBucket(kit.Ctx, 2), nil)
		expectRestored(t, o, 2)
	})
}
