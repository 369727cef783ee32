package bucket_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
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

// tailOf returns the keys of the objects of the tail that are not empty.
func tailOf(bucket *objecttest.Memory) []string {
	return slices.DeleteFunc(bucket.Keys(), func(key string) bool {
		b, _ := bucket.Data(key)
		return !strings.HasPrefix(key, "tail/") || len(b) == 0
	})
}

// tailed returns a store with one record in a pack, and n more that are only in the tail, each in its own object.
func tailed(t *testing.T, o *aof.Options, n int) (*aoftest.Disk, *aof.Store, *aof.Stream) {
	t.Helper()
	d, s, st := kit.Active(t, o)
	for range n + 1 {
		_, err := appendAcked(kit.Ctx, st)
		kit.Expect(t, "append", err, nil)
	}
	if got := tailOf(o.Cold.(*objecttest.Memory)); len(got) != n {
		t.Fatalf("the tail has %v, want %d objects", got, n)
	}
	return d, s, st
}

// contents describes every stream and record of a store, with the cursors of the records.
func contents(t *testing.T, s *aof.Store) string {
	t.Helper()
	var b strings.Builder
	for _, name := range kit.StreamNames(s) {
		st := kit.Stream(t, s, name)
		fmt.Fprintln(&b, name, st.Bounds(), string(st.Info().Metadata))
		r := kit.Reader(t, st, aof.ReaderOptions{ToNewest: true})
		for rec, err := r.Next(kit.Ctx); err == nil; rec, err = r.Next(kit.Ctx) {
			fmt.Fprintln(&b, rec.Seq, rec.Time.UnixMilli(), rec.EventTime.Unix(), len(rec.Data), r.Cursor())
		}
	}
	return b.String()
}

// changeAtRandom appends to a stream, or trims or deletes it.
func changeAtRandom(t *testing.T, s *aof.Store, random *rand.Rand) {
	t.Helper()
	name := kit.StreamName(random.IntN(5))
	st, err := s.OpenStream(kit.Ctx, name, &aof.StreamOptions{Metadata: []byte(name)})
	kit.Expect(t, "open", err, nil)
	switch b := st.Bounds(); random.IntN(12) {
	case 0:
		err = st.Delete(kit.Ctx)
	case 1, 2:
		err = st.TrimBefore(kit.Ctx, b.First+aof.Seq(random.IntN(int(b.Next-b.First)+1)))
	default:
		batch := &aof.Batch{}
		for range 1 + random.IntN(4) {
			batch.Records = append(batch.Records, aof.Entry{Data: make([]byte, random.IntN(900)), EventTime: time.Unix(7, 0)})
		}
		_, err = st.AppendBatch(kit.Ctx, batch)
	}
	kit.Expect(t, "change", err, nil)
}

// A store is restored, or loses power, again and again, also before its first upload. The bucket loses answers and
// applies puts late or twice. Each restored store has the streams, records and cursors of the one before.
func TestARestoreHasEverythingThatTheTailHas(t *testing.T) {
	faults := []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Late, objecttest.Twice}
	for seed := range uint64(testsize.Pick(t, 6, 200)) {
		kit.Run(t, fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			bucket, o := kit.WithBucket()
			o.UploadEvery = time.Second
			d := aoftest.NewDisk(t)
			s, tails := openMerging(t, d, o), 0
			for life := range 8 {
				bucket.SetScript(objecttest.Random(seed+uint64(life), 12, faults...))
				for range []int{40, 0, 9, 25}[(life+int(seed))%4] + 1 {
					changeAtRandom(t, s, random)
					kit.PassTime(time.Duration(random.IntN(3)) * 600 * time.Millisecond)
				}
				bucket.SetScript(nil)
				kit.PassTime(70 * time.Second)
				want := contents(t, s)
				if tails += len(tailOf(bucket)); s.Stats().OnlyHere.Records != 0 {
					t.Fatalf("only here: %+v", s.Stats().OnlyHere)
				}
				old := s
				if random.IntN(3) == 0 {
					d, bucket = kit.BothNow(d, bucket, seed)
					o.Cold = bucket
				} else {
					for range 1 + random.IntN(2) {
						d, _ = kit.Restored(t, bucket)
					}
				}
				s = openMerging(t, d, o)
				kit.Expect(t, "close", old.Close(), nil)
				if got := contents(t, s); got != want {
					t.Fatalf("life %d has\n%s\nwant\n%s", life+1, got, want)
				}
			}
			report, err := s.Verify(kit.Ctx, aof.VerifyOptions{})
			if err != nil || len(report.Damage) > 0 || tails == 0 {
				t.Errorf("verify: %v, %+v; the tails had %d objects", err, report, tails)
			}
			before, _ := bucket.Data("owner")
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			after, _ := bucket.Data("owner")
			claimed := string(after) != string(before) // a store with nothing to upload leaves the bucket as it is
			if kit.PassTime(5 * time.Minute); claimed && slices.ContainsFunc(bucket.Keys(), isTail) {
				t.Errorf("packs have everything, and the bucket has %v", bucket.Keys())
			}
			kit.Expect(t, "close", s.Close(), nil)
		})
	}
}

func isTail(key string) bool { return strings.HasPrefix(key, "tail/") }

func TestAckBucketTakesOnePutAndOneLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, st := tailed(t, o, 1)
		kit.PassTime(time.Hour)
		before := bucket.Requests()
		seq, err := appendAcked(kit.Ctx, st)
		kit.Expect(t, "append", err, nil)
		kit.PassTime(time.Hour)
		after := bucket.Requests()
		if after[objecttest.Put]-before[objecttest.Put] != 1 || after.Total()-before.Total() != 2 {
			t.Errorf("requests went from %v to %v", before, after)
		}
		if in, err := st.InBucket(kit.Ctx); in != seq || err != nil || restorable(t, bucket) != seq {
			t.Errorf("record %d: in the bucket %d, %v; a restore has %d", seq, in, err, restorable(t, bucket))
		}
		kit.Fill(t, st, 2, 100)
		if got := s.Stats().OnlyHere.Records; got != 2 {
			t.Errorf("%d records are only here, want 2", got)
		}
	})
}

func TestAnHourAtOneRecordASecondIsCheap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(kit.Slow(30 * time.Millisecond))
		s := aoftest.Memory(t, &aof.Options{Cold: bucket, UploadEvery: time.Second})
		var streams []*aof.Stream
		for i := range testsize.Pick(t, 3, 20_000) {
			streams = append(streams, kit.Create(t, s, kit.StreamName(i)))
		}
		seconds, most := testsize.Pick(t, 1200, 3600), 0
		for i := range seconds {
			kit.Append(t, streams[i%len(streams)], []byte("record"))
			if kit.PassTime(time.Second); i%50 == 0 {
				most = max(most, len(tailOf(bucket)))
			}
		}
		puts := bucket.Requests()[objecttest.Put]
		if t.Logf("%d puts, at most %d objects", puts, most); puts > seconds*37/36+20 || most > 1100 || most < 800 {
			t.Errorf("%d seconds took %d puts, and the tail had up to %d objects", seconds, puts, most)
		}
	})
}

// The owner's put lands after the restore has read the chain, or just before.
func TestAPutOfTheTailCountsOnlyBeforeATakeover(t *testing.T) {
	for _, moment := range []objecttest.Moment{objecttest.Before, objecttest.After} {
		kit.Run(t, fmt.Sprint(moment), func(t *testing.T) {
			bucket, o := kit.WithBucket()
			_, _, st := tailed(t, o, 2)
			var d *aoftest.Disk
			var restored *aof.Restored
			bucket.Watch(func(r objecttest.Request, m objecttest.Moment) {
				if r.Op == objecttest.Put && isTail(r.Key) && m == moment {
					bucket.Watch(nil)
					d, restored = kit.Restored(t, bucket)
					bucket.Tamper(r.Key, func(b []byte) []byte { // as if the empty object had been deleted since
						if len(b) == 0 {
							return nil
						}
						return b
					})
				}
			})
			seq, err := appendAcked(kit.Ctx, st)
			expectOnlyHere(t, err, seq, aof.ErrFenced)
			want := map[objecttest.Moment]aof.Seq{objecttest.Before: 3, objecttest.After: 4}[moment]
			got := restored.Streams[0].Last
			if got != want || restorable(t, bucket) != want || len(tailOf(bucket)) != int(want)-1 {
				t.Errorf("restored up to %d, then up to %d, want %d: %v", got, restorable(t, bucket), want, tailOf(bucket))
			}
			_, st = kit.Open(t, d, o)
			kit.ExpectRecords(t, st, 1, want)
		})
	}
}

func TestAnOlderCopyLeavesTheTailAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, _, st := tailed(t, o, 1)
		older, _ := kit.BothNow(d, bucket, 1)
		_, err := appendAcked(kit.Ctx, st)
		kit.Expect(t, "append", err, nil)
		copied, _ := kit.Open(t, older, o)
		kit.Fill(t, kit.Stream(t, copied, st.Name()), 3, 100)
		kit.ExpectSays(t, "upload of the copy", copied.Upload(kit.Ctx), aof.ErrFenced, "older copy")
		if seq, err := appendAcked(kit.Ctx, st); err != nil || restorable(t, bucket) != seq {
			t.Errorf("the original appends %d, %v; a restore has %d", seq, err, restorable(t, bucket))
		}
	})
}

func TestARestoreNamesAnObjectOfTheTailThatIsLost(t *testing.T) {
	for name, harm := range map[string]func([]byte) []byte{
		"deleted": func([]byte) []byte { return nil }, "cut": func(b []byte) []byte { return b[:len(b)-9] },
		"emptied": func([]byte) []byte { return []byte{} }, "flipped": kit.Flipped,
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			tailed(t, o, 3)
			key := tailOf(bucket)[1]
			bucket.Tamper(key, harm)
			d := aoftest.NewDisk(t)
			for _, dry := range []bool{true, false} {
				_, err := aof.Restore(kit.Ctx, "", bucket, &aof.RestoreOptions{DryRun: dry, FS: d.Options(nil).FS})
				kit.ExpectSays(t, "restore", err, aof.ErrCorrupt, key)
			}
			r, err := aof.Restore(kit.Ctx, "", bucket, &aof.RestoreOptions{Incomplete: true, FS: d.Options(nil).FS})
			if err != nil || len(r.Missing) != 1 || r.Missing[0].Key != key {
				t.Fatalf("an incomplete restore: %+v, %v", r, err)
			}
			_, st := kit.Open(t, d, o)
			kit.ExpectRecords(t, st, 1, 2)
		})
	}
}

func TestPacksGoOnWhereTheTailIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		events := kit.Events(o, aof.EventFailed)
		_, _, st := tailed(t, o, 0)
		bucket.SetScript(kit.Fails(objecttest.Put, "tail/", objecttest.Fault{Kind: objecttest.Deny}))
		for range 4 {
			if seq, err := appendAcked(kit.Ctx, st); err != nil || restorable(t, bucket) != seq {
				t.Fatalf("record %d, %v; a restore has %d", seq, err, restorable(t, bucket))
			}
		}
		if got := events(); len(got) != 1 || !strings.Contains(got[0].Detail, "tail/") {
			t.Errorf("events: %v", got)
		}
	})
}

// holds reports whether an object has a secret. It is noise, which no compression changes.
func holds(bucket *objecttest.Memory, secret []byte) (keys []string) {
	return slices.DeleteFunc(bucket.Keys(), func(key string) bool {
		b, _ := bucket.Data(key)
		return !bytes.Contains(b, secret[100:116])
	})
}

// A put with the secret is still on its way during Forget: it was sent twice, or its answer never came, or the machine
// that sent it has been replaced.
func TestForgetClearsTheTailOfPutsThatLandLater(t *testing.T) {
	for _, how := range []string{"twice", "unanswered", "replaced", "killed"} {
		kit.Run(t, how, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			d, s, _ := tailed(t, o, 1)
			secret, person := kit.Noise(7, 3000), kit.Create(t, s, "person")
			var once sync.Once
			bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
				if r.Op == objecttest.Put && isTail(r.Key) {
					if how != "twice" {
						f = refused
					}
					once.Do(func() { f = objecttest.Fault{Kind: objecttest.Late, Later: 1 << 30} })
				}
				return f
			})
			_, err := person.AppendBatch(within(t, 10*time.Second), kit.Batch(aof.AckBucket, secret))
			if (err == nil) != (how == "twice") || (len(holds(bucket, secret)) > 0) != (how == "twice") {
				t.Fatalf("append: %v; the secret is in %v", err, holds(bucket, secret))
			}
			if how == "replaced" || how == "killed" {
				d, _ = kit.BothNow(d, bucket, 1)
				kit.Expect(t, "close", s.Close(), nil)
			}
			if bucket.SetScript(nil); how == "replaced" {
				d, _ = kit.Restored(t, bucket)
			}
			if how == "replaced" || how == "killed" {
				s, _ = kit.Open(t, d, o)
			}
			err = s.Forget(within(t, time.Minute), "person", aof.ForgetOptions{})
			if how != "replaced" { // the restored store has never heard of the stream
				kit.Expect(t, "forget", err, nil)
			}
			if bucket.Settle(); len(holds(bucket, secret)) > 0 {
				t.Errorf("the secret is in %v", holds(bucket, secret))
			}
			kit.PassTime(5 * time.Minute)
			if len(keysOf(bucket, "tail/")) > len(tailOf(bucket)) || restorable(t, bucket) != 2 { // empty objects go too
				t.Errorf("a restore has %d records, and the bucket %v", restorable(t, bucket), bucket.Keys())
			}
		})
	}
}

func TestANewBucketHasEachRecordASecondLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, st := kit.Active(t, &aof.Options{Cold: bucket})
		for seq := range aof.Seq(4) {
			kit.Fill(t, st, 1, 100)
			if kit.PassTime(1100 * time.Millisecond); restorable(t, bucket) != seq+1 {
				t.Fatalf("the bucket ends with %d, want %d", restorable(t, bucket), seq+1)
			}
		}
		kit.PassTime(time.Hour)
		requests := bucket.Requests()
		kit.PassTime(24 * time.Hour)
		expectRequests(t, bucket, requests)

		kit.Fill(t, st, 1, 100)
		synctest.Wait()
		kit.Fill(t, st, 1, 100)
		s, _ = kit.Reopen(t, d, s, &aof.Options{Cold: bucket})
		if kit.PassTime(1100 * time.Millisecond); restorable(t, bucket) != 6 {
			t.Errorf("the next life leaves the bucket at %d", restorable(t, bucket))
		}
		kit.PassTime(time.Hour)
		requests = bucket.Requests()
		kit.Reopen(t, d, s, &aof.Options{Cold: bucket})
		kit.PassTime(time.Hour)
		expectRequests(t, bucket, requests)
	})
}

// takenOverWithATail returns a store that was restored from a tail of several objects, with a stream to forget.
func takenOverWithATail(t *testing.T, server objecttest.Server) *aof.Store {
	bucket, o := kit.WithBucket()
	bucket.Behave(server)
	_, s, _ := tailed(t, o, 4)
	kit.Expect(t, "close", s.Close(), nil)
	d, _ := kit.Restored(t, bucket)
	bucket.SetScript(kit.Slow(30 * time.Millisecond))
	s, _ = kit.Open(t, d, o)
	kit.Append(t, kit.Create(t, s, "person"), []byte("secret"))
	return s
}

// Forget empties the objects all at once. Each request first asks whether an empty object keeps a late put out.
// Only the packs of the former owner, whose keys are not known, are waited for.
func TestForgetAfterATakeoverClearsTheTailAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := takenOverWithATail(t, objecttest.Server{})
		var left *aof.RemainsError
		err := s.Forget(within(t, time.Minute), "person", aof.ForgetOptions{})
		if !errors.As(err, &left) || !slices.Equal(left.Objects, []string{"packs/"}) || !left.Until.IsZero() {
			t.Errorf("forget: %v", err)
		}
		kit.ExpectSays(t, "forget", err, context.DeadlineExceeded, "may arrive until")
	})
}

func TestCloseEndsAForgetThatWaitsOutLatePuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := takenOverWithATail(t, objecttest.Server{MarksCount: true})
		time.AfterFunc(30*time.Second, func() { kit.Expect(t, "close", s.Close(), nil) })
		kit.Expect(t, "forget", s.Forget(within(t, time.Minute), "person", aof.ForgetOptions{}), aof.ErrClosed)
		kit.PassTime(time.Minute)
	})
}

// The head is put while the last sealed file is being recycled, or after that.
func TestTheTailBeginsBehindAFileThatIsRecycled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		o.LocalAge = time.Millisecond
		_, s, st := tailed(t, o, 0)
		for range 3 {
			kit.Fill(t, st, 1, 100)
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next), nil)
			kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
			kit.PassTime(kit.Settling)
		}
		before := s.Files()[0].ID
		if _, err := appendAcked(kit.Ctx, st); err != nil || len(tailOf(bucket)) != 1 || s.Files()[0].ID != before {
			t.Errorf("append: %v; the bucket has %v", err, bucket.Keys())
		}
	})
}

func TestCloseEndsAForgetThatWaitsForAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		_, s, st := tailed(t, o, 1)
		bucket.SetScript(kit.Fails(objecttest.List, "packs/", objecttest.Fault{Delay: time.Hour}))
		time.AfterFunc(time.Minute, func() { kit.Expect(t, "close", s.Close(), nil) })
		kit.Expect(t, "forget", s.Forget(within(t, 10*time.Minute), st.Name(), aof.ForgetOptions{}), aof.ErrClosed)
		kit.PassTime(time.Minute)
	})
}
