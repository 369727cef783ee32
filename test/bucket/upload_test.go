package bucket_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aof2/aof"
	"github.com/aof2/aof/aoftest"
	"github.com/aof2/aof/internal/journal"
	"github.com/aof2/aof/internal/mark"
	"github.com/aof2/aof/object"
	"github.com/aof2/aof/object/objecttest"
	"github.com/aof2/aof/test/kit"
	"github.com/aof2/aof/test/kit/testsize"
)

// What was trimmed, deleted and limited before an Upload is so after a restore, also where no record came since the
// last one. Where nothing was decided Upload sends nothing.
func TestUploadTellsOfEveryDecision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := kit.Active(t, kit.Cold(bucket))
		kit.Fill(t, st, 10, 100)
		kit.Fill(t, kit.Create(t, s, "gone"), 10, 100)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)

		limits := aof.Retention{MaxRecords: 8}
		kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, 5), nil)
		kit.Expect(t, "limit", st.SetRetention(kit.Ctx, &limits), nil)
		kit.Expect(t, "delete", s.DeleteStream(kit.Ctx, "gone"), nil)
		kit.Create(t, s, "empty")
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)

		before := bucket.Requests()
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		expectRequests(t, bucket, before)
		kit.Expect(t, "close", s.Close(), nil)

		d, _ := kit.Restored(t, bucket)
		s, st = kit.Open(t, d, kit.Cold(bucket))
		if got, own := st.Retention(); !slices.Equal(kit.StreamNames(s), []string{"empty", "s"}) || st.Bounds().First != 5 ||
			!own || got != limits {
			t.Errorf("restored: %q, %+v, %+v %v", kit.StreamNames(s), st.Bounds(), got, own)
		}
	})
}

// Without an Upload the bucket is told of decisions within a minute, by one request for all of them.
func TestTheBucketIsToldOfStreamsWithinAMinute(t *testing.T) {
	for name, apart := range map[string]bool{"decided together": false, "decided in an idle store": true} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			_, s, st := kit.Active(t, kit.Cold(bucket))
			upload(t, s, 10, 100)
			want := bucket.Requests()
			onePutWithin := func(wait time.Duration) {
				kit.PassTime(wait)
				want[objecttest.Put]++
				expectRequests(t, bucket, want)
			}
			for first := aof.Seq(2); first < 7; first++ {
				if apart {
					<-time.After(time.Hour)
				}
				if kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, first), nil); apart {
					onePutWithin(2 * time.Minute)
				}
			}
			kit.Create(t, s, "empty")
			onePutWithin(time.Hour)

			kit.Expect(t, "close", s.Close(), nil)
			d, _ := kit.Restored(t, bucket)
			s, st = kit.Open(t, d, kit.Cold(bucket))
			if first := st.Bounds().First; first != 6 || !slices.Equal(kit.StreamNames(s), []string{"empty", "s"}) {
				t.Errorf("restored: %q, first %d", kit.StreamNames(s), first)
			}
		})
	}
}

// An Upload ends although there is always more to be uploaded, and what was appended before it can be restored.
func TestUploadDoesNotWaitForWhatComesLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := kit.Active(t, kit.Cold(bucket))
		bucket.SetScript(kit.Fails(objecttest.Put, "", objecttest.Fault{Delay: time.Second}))
		stop, stopped := make(chan struct{}), make(chan struct{})
		go func() {
			defer close(stopped)
			for !kit.IsClosed(stop) {
				kit.Fill(t, st, 10, 800) // waits for room, which comes with each upload
			}
		}()
		<-time.After(time.Minute)
		before := st.Bounds().Durable
		ctx, cancel := context.WithTimeout(kit.Ctx, 10*time.Minute)
		defer cancel()
		kit.Expect(t, "upload", s.Upload(ctx), nil)
		close(stop)
		<-stopped
		d, _ := kit.Restored(t, bucket)
		s = d.Open(kit.Cold(bucket))
		if last := kit.Stream(t, s, "s").Bounds().Durable; last < before {
			t.Errorf("restored up to %d, and %d had been appended before the upload", last, before)
		}
	})
}

// A pack that is damaged before it was uploaded keeps nothing else from the bucket, not what lies in the open file
// either.
func TestDamageKeepsNothingElseFromTheBucket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		for s.Stats().Recycled < 2 {
			kit.Fill(t, st, 20, 700)
			synctest.Wait()
		}
		p := s.Packs()[0]
		kit.Expect(t, "close", s.Close(), nil)
		d.ExpectDamage()
		kit.HarmPack(d, p.Path)
		bucket := objecttest.NewMemory()
		s, st = kit.Open(t, d, kit.Cold(bucket))
		kit.Fill(t, st, 1, 10)
		for range 2 {
			kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrCorrupt)
		}
		d, _ = kit.Restored(t, bucket)
		d.ExpectDamage()
		last := st.Bounds().Durable
		kit.ExpectSeqs(t, kit.Read(t, kit.Stream(t, d.Open(kit.Cold(bucket)), "s"),
			aof.ReaderOptions{From: p.Runs[0].Last + 1}), p.Runs[0].Last+1, last)
	})
}

// A Seal whose context ends leaves no record in doubt.
func TestSealLeavesNothingInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, aoftest.Small())
		kit.Fill(t, st, 1, 800)
		synctest.Wait()
		hold := d.HoldSyncs()
		ending, stop := context.WithTimeout(kit.Ctx, time.Second)
		defer stop()
		err := s.Seal(ending)
		if kit.Expect(t, "seal", err, context.DeadlineExceeded); errors.Is(err, aof.ErrUnsettled) {
			t.Errorf("seal: %v", err)
		}
		hold.Release()
		kit.Expect(t, "seal again", s.Seal(kit.Ctx), nil)
	})
}

// Uploads of a store to which nothing is appended make no files.
func TestUploadLeavesAnIdleStoreAlone(t *testing.T) {
	bucket := objecttest.NewMemory()
	_, s, _ := kit.Active(t, kit.Cold(bucket))
	upload(t, s, 3, 0)
	files := s.Stats().Files
	for range 3 {
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	}
	if now := s.Stats().Files; now != files {
		t.Errorf("%d hot files, and %d after three uploads of nothing", files, now)
	}
	kit.Create(t, s, "later") // is only decided
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	upload(t, s, 1, 0)
	kit.Expect(t, "close", s.Close(), nil)
	back := aoftest.NewDisk(t)
	back.Restore(bucket, nil)
	s = back.Open(kit.Cold(bucket))
	kit.ExpectRecords(t, kit.Stream(t, s, "s"), 1, 4)
	kit.Stream(t, s, "later")
}

// A file that could not be sealed is not in the bucket, also when the open one behind it is empty.
func TestUploadSaysThatAFileIsNotSealed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, s, st := kit.Active(t, kit.Cold(objecttest.NewMemory()))
		kit.Fill(t, st, 3, 0)
		path := s.Files()[0].Path
		d.Fail(func(kind, name string) bool { return kind == "truncate" && name == path })
		if err := s.Seal(kit.Ctx); err == nil {
			t.Fatal("the file is sealed")
		}
		if err := s.Upload(kit.Ctx); err == nil {
			t.Error("uploaded, with 3 records in a file that is not sealed")
		}
		synctest.Wait() // or an attempt that has begun by now would fail the next call
		d.Fail(nil)
		kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
		if n := s.Stats().OnlyHere.Records; n != 0 {
			t.Errorf("%d records are only here", n)
		}
	})
}

// What was accepted and never got to the disk is not in the bucket.
func TestUploadSaysThatRecordsWereGivenUp(t *testing.T) {
	d, s, st := kit.Active(t, kit.Cold(objecttest.NewMemory()))
	kit.Expect(t, "upload", s.Upload(kit.Ctx), nil)
	held := d.HoldSyncs()
	_, err := st.AppendBatch(kit.Ctx, &aof.Batch{Records: []aof.Entry{{Data: []byte("a")}}, Ack: aof.AckAccepted})
	kit.Expect(t, "append", err, nil)
	d.FailSyncs(1000)
	held.Release()
	for s.Writable() == nil { // the record is on its way from one file into the next
		if err := s.Upload(kit.Ctx); err == nil {
			t.Fatal("uploaded, with a record that no file has")
		}
	}
	kit.Expect(t, "upload from a store that is read-only", s.Upload(kit.Ctx), aof.ErrReadOnly)
	kit.Expect(t, "close", s.Close(), aof.ErrReadOnly)
}

// roomless is a bucket whose packs meet what the decision about an upload meets when the journal has no room for it,
// and is about to get some.
type roomless struct {
	*objecttest.Memory
	block atomic.Pointer[journal.BlockError] // nil when there is room
}

func (b *roomless) Put(ctx context.Context, key string, body object.Body, o object.PutOptions) (object.Info, error) {
	if block := b.block.Load(); block != nil && strings.HasPrefix(key, "packs/") {
		return object.Info{}, block
	}
	return b.Memory.Put(ctx, key, body, o)
}

// An upload that cannot be decided because the journal has no room yet is no failure: Upload waits, and goes on at the
// moment when there is some, not when the next attempt would be due.
func TestUploadWaitsUntilTheJournalHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := &roomless{Memory: objecttest.NewMemory()}
		o := kit.Cold(nil)
		o.Cold = bucket
		_, s, st := kit.Active(t, o)
		upload(t, s, 3, 100)

		var room mark.Mark
		bucket.block.Store(&journal.BlockError{Block: journal.Admission, Mark: &room, Target: 1})
		kit.Fill(t, st, 3, 100)
		ended := make(chan error, 1)
		go func() { ended <- s.Upload(kit.Ctx) }()
		kit.PassTime(time.Hour + time.Second) // attempts are five minutes apart by then
		if len(ended) > 0 {
			t.Fatalf("without room: %v", <-ended)
		}
		bucket.block.Store(nil)
		begun, before := time.Now(), bucket.Requests()[objecttest.Put]
		room.Advance(1)
		kit.Expect(t, "upload", <-ended, nil)
		if took, puts := time.Since(begun), bucket.Requests()[objecttest.Put]-before; took != 0 || puts != 2 {
			t.Errorf("with room it took %v and %d puts, not those of a pack and of the head", took, puts)
		}
	})
}

// One request that fails keeps nobody waiting: whichever it is, an upload sends it again and succeeds.
func TestAnUploadPassesOverAFault(t *testing.T) {
	for _, kind := range []objecttest.Kind{objecttest.Refuse, objecttest.Lose, objecttest.Twice} {
		for n := 1; n < 12; n += testsize.Pick(t, 3, 1) {
			kit.Run(t, fmt.Sprintf("%s, request %d", kind, n), func(t *testing.T) {
				bucket := objecttest.NewMemory()
				_, s, st := kit.Active(t, kit.Cold(bucket))
				kit.Fill(t, st, 5, 800)
				bucket.SetScript(objecttest.Nth(n, objecttest.Fault{Kind: kind, Later: 2}))
				for range 3 {
					upload(t, s, 20, 800)
				}
			})
		}
	}
	kit.Run(t, "a bucket that was away is asked at once", func(t *testing.T) {
		bucket := objecttest.NewMemory()
		_, s, st := kit.Active(t, kit.Cold(bucket))
		upload(t, s, 20, 800)
		bucket.SetScript(kit.Away)
		kit.Fill(t, st, 20, 800)
		for range 3 {
			kit.Expect(t, "upload", s.Upload(kit.Ctx), aof.ErrUnavailable)
		}
		synctest.Wait() // a request that was refused before is no failure of the next upload
		bucket.SetScript(nil)
		kit.Expect(t, "upload into a bucket that is back", s.Upload(kit.Ctx), nil)
	})
}

// While the head of the bucket cannot be written packs are put on, and the bucket is told of them soon after it can be
// written again, although there is more to put: before that none may go from the disk.
func TestTheBucketIsToldWhileUploadsGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, packs := packedHere(t)
		var heads, untold int // attempts to write the head, packs that were put while the bucket had not been told
		told := true
		bucket.SetScript(func(r objecttest.Request) objecttest.Fault {
			switch {
			case r.Op != objecttest.Put:
			case r.Key == "owner":
				heads++
				if told = heads < 3 || untold >= 3; !told {
					return kit.Away(r)
				}
			case !told:
				untold++
			}
			return objecttest.Fault{Delay: time.Second}
		})
		o := kit.Tiered(kit.LeastBudget)
		o.Cold = bucket
		s := d.Open(o)
		kit.Fill(t, kit.Stream(t, s, "s"), 1, 100)
		kit.PassTime(10 * time.Minute)
		if got := s.Stats(); got.Uploaded < uint64(len(packs)) || untold < 3 || untold > 8 {
			t.Errorf("%d uploads of %d packs, %d of them before the bucket was told: %+v", got.Uploaded, len(packs), untold, got)
		}
	})
}

// A pack that cannot be read keeps no other from the bucket, and the bucket is not taken for one that is away. Once its
// records are trimmed, nothing is missing.
func TestAPackThatCannotBeReadIsPassedOver(t *testing.T) {
	for name, harm := range map[string]func(*aoftest.Disk, aof.PackInfo){
		"missing": func(d *aoftest.Disk, p aof.PackInfo) { d.Remove(p.Path) },
		"unreadable": func(d *aoftest.Disk, p aof.PackInfo) {
			d.Fail(func(kind, name string) bool { return kind == "read" && name == p.Path })
		},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			d, packs := packedHere(t)
			d.ExpectDamage()
			harm(d, packs[0])
			o := kit.Tiered(kit.LeastBudget)
			o.Cold = bucket
			s := d.Open(o)
			kit.ExpectSays(t, "upload", s.Upload(kit.Ctx), nil, "pack 1")
			for _, p := range s.Packs() {
				if (p.Key == "") != (p.ID == packs[0].ID) {
					t.Errorf("pack %d: key %q", p.ID, p.Key)
				}
			}
			for _, name := range []string{"s", "other"} {
				st := kit.Stream(t, s, name)
				kit.Expect(t, "trim", st.TrimBefore(kit.Ctx, st.Bounds().Durable), nil)
			}
			synctest.Wait()
			kit.Expect(t, "upload when nobody needs it", s.Upload(kit.Ctx), nil)
		})
	}
}

// Upload reports its own failures, and none of a request that began before it was called.
func TestUploadForgetsOlderFailures(t *testing.T) {
	var away atomic.Bool
	for name, c := range map[string]struct{ before, then objecttest.Script }{
		"a request has just failed": {func(r objecttest.Request) (f objecttest.Fault) {
			if away.Load() || r.Op == objecttest.Put && r.Key == "owner" {
				away.Store(true)
				f = refused
			}
			return f
		}, kit.Slow(time.Second)},
		"a request is about to fail": {func(objecttest.Request) objecttest.Fault {
			return objecttest.Fault{Kind: objecttest.Refuse, Delay: 10 * time.Second}
		}, nil},
	} {
		kit.Run(t, name, func(t *testing.T) {
			bucket := objecttest.NewMemory()
			_, s, st, _ := kit.Frozen(t, kit.Cold(bucket))
			bucket.SetScript(c.before)
			kit.Fill(t, st, 80, 800)
			<-time.After(10 * time.Minute)
			for before := bucket.Requests(); bucket.Requests() == before; { // until one more has begun
				kit.PassTime(time.Second)
			}
			bucket.SetScript(c.then)
			kit.Expect(t, "upload when the bucket is back", s.Upload(kit.Ctx), nil)
		})
	}
}

// When nothing changes nothing is sent, for as long as one likes and in every further
// life but for one look.
func TestAnIdleStoreSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket := objecttest.NewMemory()
		d, s, _, _ := kit.Frozen(t, kit.Cold(bucket))
		before := bucket.Requests()
		kit.PassTime(24 * time.Hour)
		expectRequests(t, bucket, before)
		_, st := kit.Reopen(t, d, s, kit.Cold(bucket))
		kit.Fill(t, st, 1, 10)
		kit.PassTime(24 * time.Hour)
		if n := bucket.Requests().Total() - before.Total(); n > 1 {
			t.Errorf("%d requests in a life in which nothing was to be done: %v", n, bucket.Requests())
		}
	})
}

// The first file of a life fails while Upload still looks at the bucket. Only its next step needs that file.
func TestUploadHearsThatTheLifeCannotBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, o := kit.WithBucket()
		d, s, _ := kit.Active(t, o)
		upload(t, s, 1, 100)
		bucket.SetScript(kit.Away)
		kit.Create(t, s, "unshipped")
		s, _ = kit.Reopen(t, d, s, o)
		d.Fail(func(_, name string) bool { return strings.Contains(name, "journal") })
		defer d.Fail(nil)
		bucket.SetScript(kit.Slow(time.Second))
		for range 200 { // the failure has to come between two steps
			if err := s.Upload(within(t, time.Hour)); err == nil || errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("upload: %v", err)
			}
		}
	})
}
