package bucket_test

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
)

// A server that does not honour the conditions of puts gets nothing but probes: of two stores, each could delete
// objects that the other needs. Appends go on until the budgets are used up, and every error about the bucket says why.
// Everything is uploaded once the server is another one, in the same life.
func TestAServerThatIgnoresConditionsGetsNothing(t *testing.T) {
	for says, server := range map[string]objecttest.Server{
		"honours If-None-Match": {IgnoresConditions: true},
		"honours If-Match":      {IgnoresIfMatch: true},
	} {
		kit.Run(t, says, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			bucket.Behave(server)
			bucket.Watch(func(r objecttest.Request, _ objecttest.Moment) {
				if r.Op.Changes() && !strings.HasPrefix(r.Key, "probe/") {
					t.Errorf("%s of %s", r.Op, r.Key)
				}
			})
			o := kit.Cold(bucket)
			events := kit.Events(o, aof.EventProbed, aof.EventFailed)
			_, s, st := kit.Active(t, o)
			var err error
			for err == nil {
				_, err = st.Append(kit.Ctx, kit.Noise(uint64(st.Bounds().Next), 2000))
			}
			var full *aof.FullError
			if !errors.As(err, &full) || !strings.Contains(err.Error(), says) {
				t.Fatalf("append: %v", err)
			}
			kit.ExpectSays(t, "what is full", full.UploadErr, aof.ErrUnavailable, says)
			kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), aof.ErrUnavailable, says)
			kit.ExpectSays(t, "stats", s.Stats().UploadErr, aof.ErrUnavailable, says)
			last := st.Bounds().Durable
			kit.ExpectSeqs(t, readTo(t, kit.Reader(t, st, aof.ReaderOptions{}), last), 1, last)
			expectKeys(t, bucket, nil)
			if slices.ContainsFunc(events(), func(e aof.Event) bool { return e.Kind == aof.EventProbed }) ||
				!slices.ContainsFunc(events(), func(e aof.Event) bool { return errors.Is(e.Err, aof.ErrUnavailable) }) {
				t.Errorf("events %+v", events())
			}

			bucket.Watch(nil)
			bucket.Behave(objecttest.Server{})
			kit.PassTime(10 * time.Minute)
			if got := s.Stats(); got.Uploaded == 0 || got.UploadErr != nil {
				t.Errorf("behind a change of the server: %+v", got)
			}
			kit.Append(t, st, kit.Noise(1, 2000))
		})
	}
}

// The bucket is probed once in each life that changes it, because its server may be another one since; and in no other.
func TestEachLifeProbesTheBucketOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		o := kit.Cold(bucket)
		probed := kit.Events(o, aof.EventProbed)
		d, s, _, last := kit.Frozen(t, o)
		if found := probed(); len(found) != 1 {
			t.Errorf("the first life: %+v", found)
		}
		s, st := kit.Reopen(t, d, s, o)
		kit.ExpectRecords(t, st, 1, last)
		kit.Fill(t, st, 1, 100)
		kit.PassTime(time.Hour)
		if found := probed(); len(found) != 1 {
			t.Errorf("a life that only reads: %+v", found)
		}
		kit.Expect(t, "close", s.Close(), nil)
		bucket.Behave(objecttest.Server{IgnoresIfMatch: true})
		s = d.Open(o)
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 100)
		before := bucket.Keys()
		kit.Expect(t, "upload to a server that honours less than before", s.Upload(kit.Ctx), aof.ErrUnavailable)
		expectKeys(t, bucket, before)
	})
}

// A store that may not delete may upload: objects of dropped packs stay, and so does the object of each probe.
func TestUploadsGoOnWhereNothingMayBeDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.Behave(objecttest.Server{NoDelete: true})
		o := kit.Cold(bucket)
		probed := kit.Events(o, aof.EventProbed)
		d, s, st, last := kit.Frozen(t, o)
		for range 2 {
			s, st = kit.Reopen(t, d, s, o)
			upload(t, s, 1, 100)
			last++
		}
		kit.ExpectRecords(t, st, 1, last)
		left := len(keysOf(bucket, "probe/"))
		if found := probed(); left != 3 || len(found) != 3 ||
			!strings.Contains(found[2].Detail, "objects of dropped packs stay") {
			t.Errorf("%d objects of probes, found %+v", left, found)
		}
		bucket.Behave(objecttest.Server{})
		s, _ = kit.Reopen(t, d, s, o)
		kit.Expect(t, "trim", kit.Stream(t, s, "s").TrimBefore(kit.Ctx, last), nil)
		synctest.Wait()
		expectNone(t, "left", keysOf(bucket, "probe/"))
	})
}

// Where something on the way drops deletes, which then get no answer, uploads go on, if slowly.
func TestUploadsGoOnWhereDeletesGetNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.SetScript(func(r objecttest.Request) (f objecttest.Fault) {
			if r.Op == objecttest.Delete {
				f.Kind, f.Delay = objecttest.Refuse, time.Minute // when a client gives up
			}
			return f
		})
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		for range 2 {
			var st *aof.Stream
			s, st = kit.Reopen(t, d, s, kit.Cold(bucket))
			kit.FillRounds(t, s, st, 3)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next-1), nil)
			<-time.After(time.Hour) // in which objects are to be erased
			kit.FillRounds(t, s, st, 3)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			if left := s.Stats().OnlyHere.Records; left > 0 {
				t.Errorf("%d records are not in the bucket", left)
			}
		}
	})
}

// Where a server takes wrong checksums everything that is to stay is fetched before it counts as put.
func TestAllIsReadBackWhereChecksumsAreBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		bucket.Behave(objecttest.Server{BelievesChecksums: true})
		var mu sync.Mutex
		put, got := map[string]bool{}, map[string]bool{}
		bucket.Watch(func(r objecttest.Request, at objecttest.Moment) {
			mu.Lock()
			defer mu.Unlock()
			stays := strings.HasPrefix(r.Key, "packs/") || strings.HasPrefix(r.Key, "snapshots/")
			switch {
			case at == objecttest.Before && r.Op == objecttest.Put && stays:
				put[r.Key] = true
			case at == objecttest.Before && r.Op == objecttest.Put && r.Key == "owner" && len(got) < len(put):
				t.Errorf("the bucket is told of what was not read back: %d of %d objects were", len(got), len(put))
			case at == objecttest.After && r.Op == objecttest.Get && put[r.Key]:
				got[r.Key] = true
			}
		})
		d, _ := packedHere(t) // so much was decided that a restore needs a snapshot
		o := kit.Tiered(kit.LeastBudget)
		o.Cold = bucket
		s := d.Open(o)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		mu.Lock()
		defer mu.Unlock()
		kinds := map[string]int{}
		for key := range put {
			kind, _, _ := strings.Cut(key, "/")
			kinds[kind]++
		}
		if kinds["packs"] == 0 || kinds["snapshots"] == 0 {
			t.Errorf("put were %v", kinds)
		}
	})
}

// Of two stores that are given the same empty bucket one has it, however their probes come into each other's way.
func TestTwoStoresProbeOneBucketAtOnce(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			var mu sync.Mutex
			rng := rand.New(rand.NewPCG(seed, 0))
			bucket.SetScript(func(objecttest.Request) objecttest.Fault {
				mu.Lock()
				defer mu.Unlock()
				return objecttest.Fault{Delay: time.Duration(rng.IntN(20)) * time.Millisecond}
			})
			ends := make(chan error)
			for range 2 {
				_, s, st := kit.Active(t, kit.Cold(bucket))
				kit.Fill(t, st, 1, 100)
				go func() {
					err := s.Upload(kit.Ctx)
					for errors.Is(err, aof.ErrUnavailable) {
						err = s.Upload(kit.Ctx)
					}
					ends <- err
				}()
			}
			one, other := <-ends, <-ends
			if (one == nil) == (other == nil) || !errors.Is(errors.Join(one, other), aof.ErrFenced) {
				t.Errorf("seed %d: %v, and %v", seed, one, other)
			}
		})
	}
}

// While a probe gets no answer records are read, from the bucket too, and Close ends it.
func TestAProbeKeepsNobodyWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, last := kit.Frozen(t, kit.Cold(bucket))
		kit.Expect(t, "close", s.Close(), nil)
		asked := make(chan struct{})
		var once sync.Once
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			if !strings.HasPrefix(r.Key, "probe/") {
				return objecttest.Fault{}
			}
			once.Do(func() { close(asked) })
			return objecttest.Fault{Delay: time.Hour}
		})
		s, st := kit.Open(t, d, kit.Cold(bucket))
		kit.Fill(t, st, 1, 100)
		kit.Expect(t, "seal", s.Seal(kit.Ctx), nil)
		<-asked
		begin := time.Now()
		kit.ExpectRecords(t, st, 1, last+1)
		kit.Expect(t, "close", s.Close(), nil)
		if took := time.Since(begin); took > time.Second { // virtual; a request is given up after twenty
			t.Errorf("reads and Close took %s beside it", took)
		}
	})
}

// What the first upload of a life sends: for the probe, and for all else.
func TestWhatAFirstUploadCosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := kit.Active(t, o)
		for life, want := range []objecttest.Counts{
			{objecttest.Put: 13 + 3, objecttest.Get: 5 + 2, objecttest.Head: 3 + 1, objecttest.Delete: 2},
			// Of a snapshot that the former life may have left.
			{objecttest.Put: 13 + 3, objecttest.Get: 5 + 2, objecttest.Head: 3 + 1, objecttest.Delete: 2 + 1},
		} {
			want[objecttest.List] = 2
			before := bucket.Requests()
			upload(t, s, 1, 100)
			got := bucket.Requests()
			for op := range got {
				got[op] -= before[op]
			}
			if got != want {
				t.Errorf("life %d: %v requests, want %v", life+1, got, want)
			}
			s, _ = kit.Reopen(t, d, s, o)
		}
	})
}

func TestALimitationOfTheBucketIsLoggedAsAWarning(t *testing.T) {
	t.Parallel()
	for _, limited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			bucket, o := kit.WithBucket()
			bucket.Behave(objecttest.Server{ForgetsChecksums: limited})
			var log strings.Builder
			o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			_, s, _ := kit.Active(t, o)
			upload(t, s, 1, 100)
			kit.Expect(t, "close", s.Close(), nil)
			if strings.Contains(log.String(), "usable, with limitations") != limited {
				t.Errorf("limited is %t, and the warnings are %q", limited, &log)
			}
		})
	}
}

// versioned is a bucket whose server creates no object where one was deleted.
func versioned() *objecttest.Memory {
	bucket := objecttest.NewMemory()
	bucket.Behave(objecttest.Server{MarksCount: true})
	return bucket
}

// Each life uploads, although those before it have deleted their probes, packs and snapshots. So does a restored store.
func TestEachLifeUploadsWhereDeletedObjectsKeepTheirKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := versioned()
		d, s, st := kit.Active(t, kit.Cold(bucket))
		for life := 1; life <= 5; life++ {
			for range 10 {
				kit.Fill(t, st, 20, 800)
				synctest.Wait()
			}
			kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Next-100), nil)
			kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
			first, last := st.Bounds().First, st.Bounds().Durable
			kit.Expect(t, "close", s.Close(), nil)
			if life == 3 {
				d, _ = kit.Restored(t, bucket)
			}
			s, st = kit.Open(t, d, kit.Cold(bucket))
			kit.ExpectRecords(t, st, first, last)
		}
		if n := bucket.Requests()[objecttest.Delete]; n < 20 {
			t.Errorf("only %d objects were deleted", n)
		}
	})
}

// A bucket that somebody has emptied cannot be taken while its head keeps its key, because of two stores each could
// take it then. The error says what to do.
func TestAnEmptiedBucketWhoseHeadKeepsItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := versioned()
		_, s, _ := kit.Active(t, kit.Cold(bucket))
		upload(t, s, 20, 800)
		kit.Expect(t, "close", s.Close(), nil)
		for _, key := range bucket.Keys() {
			deleted(bucket, key)
		}
		_, s, st := kit.Active(t, kit.Cold(bucket))
		kit.Fill(t, st, 20, 800)
		err := s.Upload(kit.Ctx)
		if says := object.Advice(err); !strings.Contains(says, "delete all versions and delete markers") ||
			len(bucket.Keys()) > 0 {
			t.Errorf("%v; advice %q; %q is there", err, says, bucket.Keys())
		}
		bucket.Behave(objecttest.Server{}) // as it is once the markers are deleted
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	})
}
